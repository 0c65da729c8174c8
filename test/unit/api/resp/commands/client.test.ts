import t from 'tap';
import { exactly } from '../../../../fixtures/patterns.js';
import { openRespSession } from '../../../../fixtures/resp-session.js';
import { RawClient } from '../../../../fixtures/resp-wire.js';
import { until } from '../../../../fixtures/until.js';

t.test('CLIENT and its subcommands', async (t) => {
  const { expect } = await openRespSession(t);
  await expect([
    ['CLIENT ID', ':1\r\n'],
    ['CLIENT GETNAME', '$-1\r\n'],
    ['CLIENT SETNAME app', '+OK\r\n'],
    ['client getname', '$3\r\napp\r\n'],
    ['CLIENT SETINFO LIB-NAME lib', '+OK\r\n'],
    ['CLIENT SETINFO LIB-VER 1.2', '+OK\r\n'],
    ['CLIENT SETINFO LIB-NOPE 1', "-ERR Unrecognized option 'LIB-NOPE'\r\n"],
    [
      'CLIENT INFO',
      /^\$\d+\r\nid=1 addr=127\.0\.0\.1:\d+ .*name=app .*cmd=client\|info .*lib-name=lib lib-ver=1\.2 tot-net-in=\d+ tot-net-out=\d+ tot-cmds=\d+\n\r\n$/,
    ],
    ['CLIENT LIST', /^\$\d+\r\nid=1 [^\n]*\n\r\n$/],
    ['CLIENT LIST ID 1 2', /^\$\d+\r\nid=1 /],
    ['CLIENT LIST ID 2', '$0\r\n\r\n'],
    ['CLIENT LIST TYPE normal', /id=1/],
    ['CLIENT LIST TYPE pubsub', '$0\r\n\r\n'],
    ['CLIENT LIST TYPE x', "-ERR Unknown client type 'x'\r\n"],
    ['CLIENT NO-EVICT on', '+OK\r\n'],
    ['CLIENT REPLY ON', '+OK\r\n'],
    ['CLIENT REPLY sometimes', '-ERR syntax error\r\n'],
    ['CLIENT LIST ID 0 -5', '$0\r\n\r\n'],
    ['CLIENT LIST ID x', '-ERR Invalid client ID\r\n'],
    ['CLIENT GETREDIR', ':-1\r\n'],
    ['CLIENT HELP', /^\*\d+\r\n\+CLIENT <subcommand> [^\n]*\n\+GETNAME\r\n\+ {4}Return the name/],
    ['CLIENT NOPE', "-ERR unknown subcommand 'NOPE'. Try CLIENT HELP.\r\n"],
    ['CLIENT NO-TOUCH on', '+OK\r\n'],
    ['CLIENT ID x', "-ERR wrong number of arguments for 'client|id' command\r\n"],
  ]);
});

t.test('CLIENT LIST shows which command came last, and what the connection does', async (t) => {
  const { client, server } = await openRespSession(t);
  const other = await RawClient.open(server.address.port);
  t.teardown(() => other.close());
  const listed = async (): Promise<string> => (await client.ask('CLIENT', 'LIST', 'ID', '2')).split('\n')[1] ?? '';
  await other.ask('PING');
  t.matchStrict(await listed(), / flags=N .* cmd=ping /);
  await other.ask('CONFIG', 'GET', 'save');
  t.matchStrict(await listed(), / cmd=config\|get /);
  await other.ask('NOSUCH');
  t.matchStrict(await listed(), / cmd=NULL /);
  await other.ask('READONLY');
  await other.ask('CLIENT', 'NO-EVICT', 'ON');
  t.matchStrict(await listed(), / flags=re .* cmd=client\|no-evict /);
  t.matchStrict(await listed(), / fd=[1-9]\d* /);
});

t.test('CLIENT KILL ends connections', async (t) => {
  const { client, expect, server } = await openRespSession(t);
  const others = await Promise.all([1, 2, 3].map(() => RawClient.open(server.address.port)));
  const [one, two, three] = others as [RawClient, RawClient, RawClient];
  for (const other of others) await other.ask('PING');
  const address = ({ socket }: RawClient): string => `127.0.0.1:${socket.localPort ?? 0}`;
  await expect([
    ['CLIENT KILL nowhere', '-ERR No such client\r\n'],
    ['CLIENT KILL ID 0', '-ERR client-id should be greater than 0\r\n'],
    ['CLIENT KILL TYPE x', "-ERR Unknown client type 'x'\r\n"],
    ['CLIENT KILL USER x', "-ERR No such user 'x'\r\n"],
    ['CLIENT KILL ID 1 ADDR', '-ERR syntax error\r\n'],
    ['CLIENT KILL ID 99', ':0\r\n'],
    [`CLIENT KILL ${address(one)}`, '+OK\r\n'],
    [`CLIENT KILL ADDR ${address(two)}`, ':1\r\n'],
  ]);
  t.equal(await one.untilClosed(), '');
  t.equal(await two.untilClosed(), '');
  t.equal(await three.ask('PING'), '+PONG\r\n');
  await expect([['CLIENT KILL TYPE normal', ':1\r\n']]);
  t.equal(await three.untilClosed(), '');
  client.send('CLIENT KILL TYPE normal SKIPME no\r\nPING\r\n');
  t.equal(await client.untilClosed(), ':1\r\n', 'the one that asks gets its answer');
});

t.test('CLIENT PAUSE lets commands wait, all or those that write, until CLIENT UNPAUSE', async (t) => {
  const { client, expect, server } = await openRespSession(t);
  const other = await RawClient.open(server.address.port);
  t.teardown(() => other.close());
  const blocked = async (count: number): Promise<void> => {
    await until(`${count} blocked clients`, async () =>
      (await client.ask('INFO', 'clients')).includes(`blocked_clients:${count}\r\n`),
    );
  };
  await client.ask('CLIENT', 'PAUSE', '100000', 'WRITE');
  t.strictSame(await other.ask('GET', 'a'), '$-1\r\n');
  other.send('SET a b\r\nGET a\r\n');
  await blocked(1);
  t.matchStrict(await client.ask('CLIENT', 'LIST', 'ID', '2'), / flags=b /);
  t.equal(await client.ask('GET', 'a'), '$-1\r\n');
  t.equal(await client.ask('CLIENT', 'UNBLOCK', '2'), ':0\r\n', 'only the end of the pause lets it go on');
  await client.ask('CLIENT', 'UNPAUSE');
  t.strictSame(await other.replies(2), ['+OK\r\n', '$1\r\nb\r\n']);
  // A transaction waits as a whole, if it writes.
  await expect([
    ['MULTI', '+OK\r\n'],
    ['GET a', '+QUEUED\r\n'],
  ]);
  await other.ask('MULTI');
  await other.ask('SET', 'a', 'c');
  await client.ask('CLIENT', 'PAUSE', '100000', 'WRITE');
  t.strictSame(await client.ask('EXEC'), '*2\r\n$1\r\nb\r\n+OK\r\n');
  other.send('EXEC\r\n');
  await blocked(1);
  await client.ask('CLIENT', 'UNPAUSE');
  t.equal(await other.reply(), '*1\r\n+OK\r\n');
  // All commands wait until the time is over, also that which would end it.
  t.equal(await client.ask('CLIENT', 'PAUSE', '20'), '+OK\r\n');
  t.strictSame(await Promise.all([client.ask('CLIENT', 'UNPAUSE'), other.ask('PING')]), ['+OK\r\n', '+PONG\r\n']);
  // A killed client no longer counts as blocked.
  await client.ask('CLIENT', 'PAUSE', '100000', 'WRITE');
  other.send('SET a b\r\n');
  await blocked(1);
  t.equal(await client.ask('CLIENT', 'KILL', 'ID', '2'), ':1\r\n');
  await blocked(0);
});

t.test('CLIENT UNBLOCK ends a WAIT', async (t) => {
  const { client, server } = await openRespSession(t);
  const other = await RawClient.open(server.address.port);
  t.teardown(() => other.close());
  for (const [how, reply] of [
    ['TIMEOUT', ':0\r\n'],
    ['ERROR', '-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n'],
  ] as const) {
    other.send('WAIT 9 0\r\nPING\r\n');
    await until('an unblocked client', async () => (await client.ask('CLIENT', 'UNBLOCK', '2', how)) === ':1\r\n');
    t.matchStrict(await other.replies(2), [how === 'ERROR' ? exactly(reply) : /^:\d\r\n$/, exactly('+PONG\r\n')]);
    t.equal(await client.ask('CLIENT', 'UNBLOCK', '2', how), ':0\r\n');
  }
});
