import t, { type Test } from 'tap';
import type { Grant } from '../../../../src/access/grants.js';
import { slowWords } from '../../../../src/api/resp/shown-request.js';
import { openRespSession, type RespSession } from '../../../fixtures/resp-session.js';
import { encodeRequest, RawClient } from '../../../fixtures/resp-wire.js';
import { until } from '../../../fixtures/until.js';
import { accessWith, tokenOf, userWith } from '../../../fixtures/users.js';

interface Bench extends RespSession {
  /** Another connection, of an administrator. `client` is bob's. */
  readonly root: RawClient;
  readonly grant: (...grants: readonly Grant[]) => void;
}

async function start(t: Test, ...first: readonly Grant[]): Promise<Bench> {
  const tokens = [tokenOf('root'), tokenOf('bob')] as const;
  const access = accessWith({});
  const grant: Bench['grant'] = (...grants) =>
    access.follow({
      users: [userWith('root', { role: 'admin' }), userWith('bob', ...grants)],
      tokens: tokens.map(({ token }) => token),
      secret: null,
    });
  grant(...first);
  const session = await openRespSession(t, { access });
  const root = await RawClient.open(session.server.address.port);
  t.teardown(() => root.close());
  await root.ask('AUTH', tokens[0].text);
  await session.client.ask('AUTH', tokens[1].text);
  return { ...session, root, grant };
}

t.test('EXEC checks the rights of every queued command again', async (t) => {
  const { client, expect, grant, root } = await start(t);
  for (const command of ['SET x 1', 'GET x', 'EVAL return 0', 'CONFIG SET maxmemory 1', 'PUBLISH x 1']) {
    grant({ role: 'admin' });
    await expect([
      ['MULTI', '+OK\r\n'],
      ['SET own-1 1', '+QUEUED\r\n'],
      [command, '+QUEUED\r\n'],
    ]);
    grant({ role: 'write', prefix: 'own-' });
    t.matchStrict(await client.ask('EXEC'), /^-EXECABORT Transaction discarded because of: NOPERM /, command);
  }
  t.equal(await root.ask('DBSIZE'), ':0\r\n');
});

t.test('a command that waits does not use a right that is taken away meanwhile', async (t) => {
  for (const [words, reply] of [
    [['GET', 'x'], /^-NOPERM /],
    [['KEYS', '*'], /^-NOPERM /],
    [['COPY', 'x', 'y', 'DB', '1'], /^-NOPERM /],
  ] as const) {
    const { client, grant, root, router } = await start(t, { role: 'write' });
    await root.ask('SET', 'x', 'secret');
    const keyspace = router.defaultKeyspace;
    keyspace.held = true;
    client.send(encodeRequest(...words));
    await until('a held read', () => keyspace.consistencies.length > 0);
    grant({ role: 'write', prefix: 'own-' });
    keyspace.held = false;
    router.turn();
    t.matchStrict(await client.reply(), reply, words[0]);
    t.equal(await client.ask('GET', 'own-1'), '$-1\r\n');
  }
});

t.test('a waiting read is not disturbed by a right that is added', async (t) => {
  const { client, grant, router } = await start(t, { role: 'read' });
  router.defaultKeyspace.held = true;
  client.send(encodeRequest('GET', 'x'));
  await until('a held read', () => router.defaultKeyspace.consistencies.length > 0);
  grant({ role: 'read' }, { role: 'write', prefix: 'own-' });
  router.defaultKeyspace.held = false;
  router.turn();
  t.equal(await client.reply(), '$-1\r\n');
});

t.test('a limited user learns nothing about the channels and keyspaces of others', async (t) => {
  const { client, expect, root } = await start(
    t,
    { role: 'read', prefix: 'own-', keyspace: 'other' },
    { role: 'read', prefix: 'own-' },
  );
  await root.ask('SET', 'x', '1');
  t.matchStrict(await root.ask('INFO', 'keyspace'), /db0:keys=1/);
  await root.ask('SUBSCRIBE', '__keyspace@0__:x');
  await root.ask('SUBSCRIBE', 'own-1');
  await expect([
    ['PUBSUB CHANNELS', '*1\r\n$5\r\nown-1\r\n'],
    ['PUBSUB NUMSUB own-1 __keyspace@0__:x', /own-1\r\n:1\r\n.*\r\n__keyspace@0__:x\r\n:0\r\n$/],
    ['MEMORY STATS', /keys\.count\r\n:0\r\n/],
  ]);
  t.notMatch(await client.ask('INFO'), /db0:/);
  const other = await start(t, { role: 'read', keyspace: 'other' });
  const info = await other.client.ask('INFO', 'consensus');
  t.matchStrict(info, /keyspace_other:/);
  t.notMatch(info, /keyspace_default:/);
});

t.test('no password is shown, however the request is written', async (t) => {
  const { client, root } = await start(t, { role: 'admin' });
  await root.ask('CONFIG', 'SET', 'slowlog-log-slower-than', '0');
  const monitor = await RawClient.open(root.socket.remotePort ?? 0);
  t.teardown(() => monitor.close());
  await monitor.ask('AUTH', 'root', 'correct horse');
  await monitor.ask('MONITOR');
  // A token is refused without the cost of a password check.
  const secret = tokenOf('nobody').text;
  const requests = [
    `HELLO 2 SETNAME auth AUTH bob ${secret}\r\n`,
    '"AUTH" a b hunter2\r\n',
    '"\\x41UTH" a b hunter2\r\n',
    '*4\rx$4\rxAUTHxx$1\rxaxx$1\rxbxx$7\rxhunter2xx',
    `AUTH hunter2 ${secret}\r\n`,
    'HELLO AUTH bob hunter2\r\n',
    'HELLO 2 AUHT bob hunter2\r\n',
    'HELLO 2 AUTH hunter2\r\n',
    "ACL 'setuser' bob >hunter2\r\n",
    'ACL SETUSR bob >hunter2\r\n',
    'ACL DRYRUN bob AUTH hunter2\r\n',
    'COMMAND GETKEYS AUTH hunter2\r\n',
    'COMMAND GETKEYSANDFLAGS HELLO 2 AUTH bob hunter2\r\n',
    'COMMAND GETKEYS MIGRATE h 1 k 0 1 AUTH2 bob hunter2\r\n',
    'COMMAND GETKEYS COMMAND GETKEYS MIGRATE h AUTH hunter2\r\n',
    'CONFIG SET hz 10 masterauth hunter2\r\n',
    'CONFIG SET hz requirepass hunter2\r\n',
    `ECHO ${secret}\r\n`,
  ];
  client.send(requests.join(''));
  await client.replies(requests.length);
  await root.ask('PING', 'end');
  let shown = (await root.ask('SLOWLOG', 'GET', '100')) + (await root.ask('ACL', 'LOG'));
  for (let line = ''; !line.includes('"end"'); shown += line) line = await monitor.reply();
  t.notMatch(shown, /hunter2/);
  t.notOk(shown.includes(secret));
  t.matchStrict(shown, /"HELLO" "2" "SETNAME" "auth" "AUTH" "\(redacted\)" "\(redacted\)"/);
  t.matchStrict(shown, /hz\r\n\$2\r\n10\r\n\$10\r\nmasterauth\r\n\$10\r\n\(redacted\)/);
});

t.test('SLOWLOG shows the head of a request of which only that was kept', async (t) => {
  const request = encodeRequest('SET', 'k', 'v'.repeat(5000), 'NX');
  t.strictSame(slowWords(request.subarray(0, 1024), 0), [
    'SET',
    'k',
    `${'v'.repeat(128)}... (4872 more bytes)`,
    '... (1 more arguments)',
  ]);
  const many = slowWords(encodeRequest('DEL', ...Array.from({ length: 99 }, () => 'k')), 0);
  t.strictSame([many.length, many.at(-1)], [32, '... (69 more arguments)']);
});
