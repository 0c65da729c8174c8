import { Redis } from 'ioredis';
import t from 'tap';
import { FakeFeed } from '../../../../fixtures/fake-feed.js';
import { openRespSession } from '../../../../fixtures/resp-session.js';
import { encodeRequest, RawClient } from '../../../../fixtures/resp-wire.js';
import { until } from '../../../../fixtures/until.js';

const OK = '+OK\r\n';
const QUEUED = '+QUEUED\r\n';
const ABORTED = '-EXECABORT Transaction discarded because of previous errors.\r\n';
const ALL_ENGINES = { leaderless: true, semisync: true } as const;

t.test('commands are queued, and run together by EXEC', async (t) => {
  const { client, expect, router } = await openRespSession(t, ALL_ENGINES);
  for (const keyspace of ['default', 'feed']) {
    await expect([
      [`SELECT ${keyspace}`, OK],
      ['MULTI', OK],
      ['SET x 1', QUEUED],
      ['INCR x', QUEUED],
      ['PING hello', QUEUED],
      ['INCR y', QUEUED],
      ['SET y z', QUEUED],
      ['INCR y', QUEUED],
      ['GET none', QUEUED],
      [
        'EXEC',
        '*7\r\n+OK\r\n:2\r\n$5\r\nhello\r\n:1\r\n+OK\r\n-ERR value is not an integer or out of range\r\n$-1\r\n',
      ],
      ['MULTI', OK],
      ['EXEC', '*0\r\n'],
      ['MULTI', OK],
      ['ECHO x', QUEUED],
      ['EXEC', '*1\r\n$1\r\nx\r\n'],
    ]);
  }
  t.equal(router.defaultKeyspace.store.revision, 1, 'one command of the log');
  t.matchStrict(await client.ask('COMMAND', 'INFO', 'exec'), /^\*1\r\n\*10\r\n\$4\r\nexec\r\n:1\r\n/);
});

t.test('WATCH notices changes, also of a key that was absent', async (t) => {
  const { expect, server } = await openRespSession(t);
  const other = await RawClient.open(server.address.port);
  t.teardown(() => other.close());
  for (const [change, reply] of [
    [['SET', 'x', '2'], '*-1\r\n'],
    [['DEL', 'x'], '*-1\r\n'],
    [['SET', 'new', '1'], '*-1\r\n'],
    [['FLUSHDB'], '*-1\r\n'],
    [['SET', 'else', '1'], '*1\r\n:2\r\n'],
  ] as const) {
    await expect([
      ['DEL new', /^:/],
      ['SET x 1', OK],
      ['WATCH x new', OK],
      ['MULTI', OK],
      ['WATCH y', '-ERR WATCH inside MULTI is not allowed\r\n'],
      ['INCR x', QUEUED],
    ]);
    await other.ask(...change);
    await expect([
      ['EXEC', reply],
      ['MULTI', OK],
      ['SET x 5', QUEUED],
      ['EXEC', '*1\r\n+OK\r\n'],
    ]);
  }
});

t.test('WATCH notices an absent key that was created and deleted again', async (t) => {
  const { client, expect, router } = await openRespSession(t);
  const feed = new FakeFeed();
  router.defaultKeyspace.feed = feed;
  const comeAndGo = (key: string): void => {
    feed.put(key);
    feed.apply({ operations: [{ op: 'delete', key }] });
  };
  comeAndGo('a'); // Before it is watched.
  for (const [key, reply] of [
    ['b', '*1\r\n+PONG\r\n'],
    ['a', '*-1\r\n'],
    ['b', '*1\r\n+PONG\r\n'],
  ] as const) {
    await expect([['WATCH a', OK]]);
    comeAndGo(key);
    await expect([
      ['MULTI', OK],
      ['PING', QUEUED],
      ['EXEC', reply],
    ]);
    t.equal(feed.listeners, 0, 'nothing is watched any more');
  }
  await expect([['WATCH a', OK]]);
  feed.replace();
  await expect([
    ['MULTI', OK],
    ['EXEC', '*-1\r\n'],
    ['WATCH a', OK],
  ]);
  client.close();
  await until('the end of the watch', () => feed.listeners === 0);
});

t.test('WATCH, what follows it and EXEC in one piece', async (t) => {
  const { client } = await openRespSession(t);
  client.send(
    'SET x 1\r\nWATCH x\r\nSET x 2\r\nMULTI\r\nINCR x\r\nEXEC\r\nWATCH x\r\nMULTI\r\nINCR x\r\nEXEC\r\nGET x\r\n',
  );
  t.strictSame(await client.replies(11), [
    OK, OK, OK, OK, QUEUED, '*-1\r\n', OK, OK, QUEUED, '*1\r\n:3\r\n', '$1\r\n3\r\n',
  ]); // prettier-ignore
});

t.test('a command that is refused aborts the transaction; DISCARD, RESET and QUIT end it', async (t) => {
  const { client, expect } = await openRespSession(t, ALL_ENGINES);
  await expect([
    ['EXEC', '-ERR EXEC without MULTI\r\n'],
    ['DISCARD', '-ERR DISCARD without MULTI\r\n'],
    ['MULTI now', "-ERR wrong number of arguments for 'multi' command\r\n"],
  ]);
  for (const refused of ['NOSUCH x', 'GET', 'SELECT likes', 'DISCARD now']) {
    await expect([
      ['MULTI', OK],
      ['MULTI', '-ERR MULTI calls can not be nested\r\n'],
      ['SET x 1', QUEUED],
      [refused, /^-ERR/],
      ['EXEC', ABORTED],
      ['EXISTS x', ':0\r\n'],
    ]);
  }
  await expect([
    ['MULTI', OK],
    ['SET x 2', QUEUED],
    ['EXEC now', "-EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command\r\n"],
    ['MULTI', OK],
    ['SET x 3', QUEUED],
    ['DISCARD', OK],
    ['MULTI', OK],
    ['RESET', '+RESET\r\n'],
    ['EXISTS x', ':0\r\n'],
    ['HELLO 3', /^%/],
    ['WATCH x', OK],
    ['SET x 1', OK],
    ['MULTI', OK],
    ['EXEC', '_\r\n'],
  ]);
  client.send('MULTI\r\nSET x 4\r\nQUIT\r\nSET x 5\r\n');
  t.equal(await client.untilClosed(), '+OK\r\n+QUEUED\r\n+OK\r\n');
});

t.test('without a leader, nothing runs of a transaction that does more than read keys', async (t) => {
  const { client, expect } = await openRespSession(t, ALL_ENGINES);
  for (const keyspace of ['likes']) {
    await expect([
      [`SELECT ${keyspace}`, OK],
      ['SET x 10', OK],
    ]);
    for (const [end, reply] of [
      ['EXEC', ABORTED],
      ['DISCARD', OK],
    ] as const) {
      t.equal(await client.ask('MULTI'), OK);
      for (const command of [
        'SET x 1', 'SET x 1 GET', 'DEL x', 'MSET x 1', 'DECR x', 'DBSIZE', 'PING', 'SELECT 1', 'CLIENT SETNAME other', 'HELLO 3',
        'WATCH x', 'NOSUCH', 'SET', 'CLIENT REPLY OFF', 'READONLY', 'WAIT 0 0', 'INFO',
      ]) {
        t.matchStrict(await client.ask(...command.split(' ')), /^-ERR (unsupported_by_engine|WATCH inside|unknown command|wrong number)/, command);
      } // prettier-ignore
      await expect([
        ['MULTI', '-ERR MULTI calls can not be nested\r\n'],
        [end, reply],
        ['GET x', '$2\r\n10\r\n'],
        ['CLIENT GETNAME', '$-1\r\n'],
        ['SET x 10', OK],
      ]);
    }
  }
});

/** The bytes that redis-py sends for `pipeline().incr('n').getrange('n', 0, 0).execute()`: a transaction, in one piece. */
const REDIS_PY = Buffer.concat([
  encodeRequest('MULTI'),
  encodeRequest('INCR', 'n'),
  encodeRequest('GETRANGE', 'n', '0', '0'),
  encodeRequest('EXEC'),
]);

t.test('a transaction in one piece, or cut anywhere', async (t) => {
  const { client, router, server } = await openRespSession(t);
  await client.ask('SET', 'n', '5');
  for (let at = 1; at <= REDIS_PY.length; at++) {
    const other = await RawClient.open(server.address.port);
    await other.sendSplit([REDIS_PY.subarray(0, at), REDIS_PY.subarray(at), encodeRequest('GET', 'n')]);
    const replies = await other.replies(5);
    other.close();
    const sum = `${5 + at}`;
    if (replies[3] === `*2\r\n:${sum}\r\n$1\r\n${sum[0]}\r\n` && replies[4]?.endsWith(`\n${sum}\r\n`)) continue;
    t.fail(`cut at ${at}`, { replies });
  }
  t.equal(router.defaultKeyspace.store.size, 1);
});

t.test('transactions of ioredis', async (t) => {
  const { server } = await openRespSession(t);
  const redis = new Redis({ ...server.address });
  t.teardown(() => redis.disconnect());
  await redis.set('stock', '10');
  t.strictSame(await redis.multi().decr('stock').set('sold', '1').get('stock').exec(), [
    [null, 9],
    [null, 'OK'],
    [null, '9'],
  ]);
  await redis.watch('stock');
  await redis.set('stock', '1');
  t.equal(await redis.multi().decr('stock').exec(), null);
  t.equal(await redis.get('stock'), '1');
});
