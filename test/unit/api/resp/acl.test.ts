import t from 'tap';
import { assertDefined } from '../../../../src/base/assert.js';
import { openRespSession } from '../../../fixtures/resp-session.js';
import { accessWith, tokenOf, USERS, userWith } from '../../../fixtures/users.js';
import { connectTo, startVirtualRedis, type VirtualSocket } from '../../../fixtures/virtual-redis.js';

const PASSWORD = 'correct-horse';
const NOAUTH = '-NOAUTH Authentication required.\r\n';

const NO_KEY = '-NOPERM No permissions to access a key\r\n';
const NO_CHANNEL = '-NOPERM No permissions to access a channel\r\n';

function denied(what: string): string {
  return `-NOPERM User part has no permissions to ${what}\r\n`;
}

t.test('commands need a user with the role', async (t) => {
  const { text, token } = tokenOf('part');
  const reading = tokenOf('reader');
  const access = accessWith({ users: USERS, tokens: [token, reading.token] });
  const { client, expect, router } = await openRespSession(t, { access });
  await expect([
    ['PING', NOAUTH],
    ['GET x', NOAUTH],
    ['HELLO 3', /^-NOAUTH HELLO must be called/],
    ['NOPE', /^-ERR unknown command/],
    [`AUTH ${PASSWORD}`, '-WRONGPASS invalid username-password pair or user is disabled.\r\n'],
    [`AUTH part ${reading.text}`, '-WRONGPASS invalid username-password pair or user is disabled.\r\n'],
    [`AUTH part ${text}`, '+OK\r\n'],
    ['ACL WHOAMI', '$4\r\npart\r\n'],
    ['SET part-1 1', '+OK\r\n'],
    ['MGET part-1 part-2', '*2\r\n$1\r\n1\r\n$-1\r\n'],
    ['MGET part-1 x', NO_KEY],
    ['MSET part-1 1 x 2', NO_KEY],
    ['WATCH x', NO_KEY],
    ['MEMORY USAGE part-1', /^:\d+\r\n$/],
    ['MEMORY USAGE x', NO_KEY],
    ['MEMORY DOCTOR', /^\$/],
    ['MULTI', '+OK\r\n'],
    ['SET x 1', NO_KEY],
    ['EXEC', /^-EXECABORT/],
    ['DBSIZE', denied("run the 'dbsize' command")],
    ['SCAN 0', denied("run the 'scan' command")],
    ['SCAN http', '-ERR invalid cursor\r\n'],
    ['CONFIG GET *', denied("run the 'config|get' command")],
    ['ACL LIST', denied("run the 'acl|list' command")],
    ['PUBLISH part-1 x', NO_CHANNEL],
    ['SELECT 1', '+OK\r\n'],
    ['GET x', '$-1\r\n'],
    ['SET part-1 1', denied("run the 'set' command")],
    ['RESET', '+RESET\r\n'],
    ['GET part-1', NOAUTH],
    [`AUTH ${reading.text}`, '+OK\r\n'],
    ['GET x', '$-1\r\n'],
  ]);
  t.equal(router.refused.get('forbidden'), 11);
  // Commands behind an AUTH wait for it.
  client.send(
    'RESET\r\nAUTH root "correct horse"\r\nACL WHOAMI\r\nHELLO 3 AUTH writer "correct horse"\r\nACL WHOAMI\r\n',
  );
  const [, , root, , writer] = await client.replies(5);
  t.strictSame([root, writer], ['$4\r\nroot\r\n', '$6\r\nwriter\r\n']);
  access.follow({ users: USERS.filter(({ name }) => name !== 'writer'), tokens: [], secret: null });
  t.equal(await client.untilClosed(), '');
});

t.test('channels are as keys of no keyspace, and end with the right to them', async (t) => {
  const user = userWith('app', { role: 'read', prefix: 'app-' });
  const { text, token } = tokenOf('app');
  const access = accessWith({ users: [user], tokens: [token] });
  const { client, expect } = await openRespSession(t, { access });
  await expect([
    [`AUTH app ${text}`, '+OK\r\n'],
    ['SUBSCRIBE other', NO_CHANNEL],
    ['PSUBSCRIBE a*', NO_CHANNEL],
    ['PUBLISH app-1 x', "-NOPERM User app has no permissions to run the 'publish' command\r\n"],
    ['PSUBSCRIBE app-*', /psubscribe/],
  ]);
  access.follow({ users: [userWith('app', { role: 'read' })], tokens: [token], secret: null });
  await expect([['SUBSCRIBE app-1', /subscribe/]]);
  access.follow({ users: [userWith('app', { role: 'read', prefix: 'b' })], tokens: [token], secret: null });
  await t.rejects(client.ask('PING'), /closed/);
});

t.test('a key prefix covers keyspace events only if it names their channels', async (t) => {
  const { text, token } = tokenOf('app');
  for (const [prefix, subscribed] of [
    ['_', NO_CHANNEL],
    ['__key', NO_CHANNEL],
    ['__keyevent@0__:', /subscribe/],
  ] as const) {
    const access = accessWith({ users: [userWith('app', { role: 'write', prefix })], tokens: [token] });
    const { expect } = await openRespSession(t, { access });
    await expect([
      [`AUTH app ${text}`, '+OK\r\n'],
      [`SET ${prefix}own 1`, '+OK\r\n'],
      ['SUBSCRIBE __keyevent@0__:set', subscribed],
      [`PSUBSCRIBE ${prefix}*`, subscribed],
    ]);
  }
});

t.test('MONITOR ends with the role admin', async (t) => {
  const root = userWith('root', { role: 'admin' });
  const { text, token } = tokenOf('root');
  const access = accessWith({ users: [root], tokens: [token] });
  const { client, expect } = await openRespSession(t, { access });
  await expect([
    [`AUTH root ${text}`, '+OK\r\n'],
    ['MONITOR', '+OK\r\n'],
  ]);
  access.follow({ users: [userWith('root', { role: 'read' })], tokens: [token], secret: null });
  await t.rejects(client.reply(), /closed/);
});

t.test('ACL without users', async (t) => {
  const { expect } = await openRespSession(t);
  await expect([
    ['ACL WHOAMI', '$7\r\ndefault\r\n'],
    ['ACL LIST', /user default on nopass sanitize-payload ~\* &\* \+@all\r/],
    ['ACL USERS', '*1\r\n$7\r\ndefault\r\n'],
    ['ACL GETUSER nobody', '$-1\r\n'],
    ['ACL CAT', /^\*21\r\n\$8\r\nkeyspace/],
    ['ACL CAT string', /\r\nget\r\n/],
    ['ACL CAT nope', "-ERR Unknown category 'nope'\r\n"],
    ['ACL GENPASS', /^\$64\r\n[0-9a-f]{64}\r\n$/],
    ['ACL GENPASS 5', /^\$2\r\n[0-9a-f]{2}\r\n$/],
    ['ACL GENPASS 0', /^-ERR ACL GENPASS argument must be/],
    ['ACL DRYRUN default GET x', '+OK\r\n'],
    ['ACL DRYRUN no GET x', "-ERR User 'no' not found\r\n"],
    ['ACL DELUSER default', "-ERR The 'default' user cannot be removed\r\n"],
    ['ACL SETUSER', "-ERR wrong number of arguments for 'acl|setuser' command\r\n"],
    ['ACL SAVE', '+OK\r\n'],
    ['ACL LOAD', /^-ERR This instance is not configured to use an ACL file.* kvorum user load/],
    ['AUTH default x', '+OK\r\n'],
    ['AUTH nobody x', /^-WRONGPASS/],
    ['ACL LOG', /^\*1\r\n\*20\r\n\$5\r\ncount\r\n:1\r\n\$6\r\nreason\r\n\$4\r\nauth\r\n/],
    [
      'ACL LOG',
      /entry-id\r\n:0\r\n\$17\r\ntimestamp-created\r\n:\d{13}\r\n\$22\r\ntimestamp-last-updated\r\n:\d{13}\r\n$/,
    ],
    ['HELLO 2 SETNAME app AUTH nobody x', /^-WRONGPASS/],
    ['CLIENT GETNAME', '$-1\r\n'],
    ['WATCH a b', '+OK\r\n'],
    ['CLIENT INFO', / multi=-1 watch=2 /],
    [
      'INFO clients stats',
      /watching_clients:1\r\ntotal_watched_keys:2\r\n[^]*acl_access_denied_auth:2\r\nacl_access_denied_cmd:0/,
    ],
    ['ACL LOG RESET', '+OK\r\n'],
    ['ACL LOG', '*0\r\n'],
  ]);
});

t.test('the role backup gives no command on keys or channels', async (t) => {
  const archiver = userWith('archiver', { role: 'backup' });
  const { text, token } = tokenOf('archiver');
  const { expect } = await openRespSession(t, { access: accessWith({ users: [...USERS, archiver], tokens: [token] }) });
  const refused = [
    'GET x',
    'SET x 1',
    'FLUSHALL',
    'PUBLISH news 1',
    'SUBSCRIBE news',
    'EVAL return 0',
    'ACL SETUSER x',
  ];
  await expect([[`AUTH archiver ${text}`, '+OK\r\n'], ...refused.map((line) => [line, /^-NOPERM/] as const)]);
});

t.test('rules hold in transactions and scripts, and a subscriber ends with its channels', async (t) => {
  const { cluster, sleep } = await startVirtualRedis(t, { replicas: 3 });
  const { users } = assertDefined(cluster.node('n1').router.system, 'a keyspace votes');
  const [root, app] = [tokenOf('root'), tokenOf('app')];
  await users.add([userWith('root', { role: 'admin' }), userWith('app', { role: 'write' })], [root.token, app.token]);
  const login = (
    id: string,
    { text }: typeof root,
  ): ((...commands: string[]) => Promise<string[]>) & { socket: VirtualSocket } => {
    const socket = connectTo(cluster.node(id));
    const ask = async (...commands: string[]): Promise<string[]> => {
      socket.send(`AUTH ${text}`, ...commands);
      await sleep(500);
      return socket.take().slice(1);
    };
    return Object.assign(ask, { socket });
  };
  const [admin, subscriber] = [login('n1', root), login('n2', app)];
  await subscriber('SUBSCRIBE news');
  t.strictSame(await admin('ACL SETUSER app resetchannels &own* -del -xgroup|create -time'), ['+OK']);
  t.ok(subscriber.socket.isClosed);
  for (const id of ['n1', 'n2', 'n3']) {
    const ask = login(id, app);
    t.matchStrict(await ask('MULTI', 'DEL k', 'EXEC', 'PUBLISH own1 x'), [/OK/, /^-NOPERM/, /^-EXECABORT/, /^:0/]);
    for (const call of ["'del','k'", "'xgroup','create','k','g','0'", "'time'", "'publish','news','x'"])
      t.matchStrict(await ask(`EVAL redis.call(${call}) 0`), [/^-ERR ACL failure in script/], call);
    t.strictSame(await ask("EVAL return(redis.call('set','k','v')) 0"), ['+OK']);
  }
});
