import t from 'tap';
import { start } from '../../fixtures/database-cluster.js';
import { Nodes } from '../../fixtures/nodes.js';
import { talkTo } from '../../fixtures/redis-connections.js';
import { run, script } from '../../fixtures/replica/scripts.js';
import { encodeRequest, RawClient } from '../../fixtures/resp-wire.js';
import { basic } from '../../fixtures/users.js';

t.setTimeout(120_000);

const RUNAWAY = ['EVAL_RO', 'while true do end', '0'];
const TIME_LIMIT = /limits\.commandTimeMs/;

for (const keyspace of [
  { reads: 'linearizable' },
  { reads: 'stale' },
  { partitions: 2 },
  { engine: 'semisync', writeQuorum: 0, allowAsync: true },
]) {
  t.test(`${JSON.stringify(keyspace)}: other clients have their turn after a slow request`, async (t) => {
    const timing = { requestTimeoutMs: 30_000, heartbeatMs: 100 };
    const nodes = await Nodes.create(t, { keyspaces: { default: keyspace }, limits: { commandTimeMs: 600 }, timing }, [
      'n1',
    ]);
    await nodes.start('n1');
    const port = Number(nodes.node('n1').endpoints.redis?.split(':')[1]);
    const open = async (): Promise<RawClient> => {
      const client = await RawClient.open(port);
      t.teardown(() => client.close());
      return client;
    };
    const other = await open();
    await other.ask('RPUSH', 'l', 'x');
    const readers = await Promise.all([1, 2, 3, 4, 5].map(open));
    let ended = 0;
    for (const reader of readers) reader.send(Buffer.concat([encodeRequest(...RUNAWAY), encodeRequest('GET', 'k')]));
    const answers = readers.map((reader) => reader.replies(2).finally(() => ended++));
    await Promise.race(answers);
    t.strictSame(
      [await other.ask('SET', 'k', 'v'), await other.ask('LRANGE', 'l', '0', '-1')],
      ['+OK\r\n', '*1\r\n$1\r\nx\r\n'],
    );
    t.ok(ended < readers.length, `answered after ${ended} scripts`);
    const replies = await Promise.all(answers);
    t.ok(
      replies.every(([script = '']) => TIME_LIMIT.test(script)),
      'each script has had its time',
    );
    if (!('partitions' in keyspace))
      t.ok(
        replies.some(([, value]) => value === '$1\r\nv\r\n'),
        'a read stays behind the postponed one of its pipeline',
      );
  });
}

t.test('runaway scripts end, and do not hold the log for the sum of their limits', async (t) => {
  const nodes = await Nodes.create(t, { limits: { commandTimeMs: 1000 }, timing: { requestTimeoutMs: 30_000 } }, [
    'n1',
  ]);
  await nodes.start('n1');
  const client = await RawClient.open(Number(nodes.node('n1').endpoints.redis?.split(':')[1]));
  t.teardown(() => client.close());
  const sources = ['while true do end', 'while true do end', 'return 7', 'while true do end'];
  const { defaultKeyspace } = nodes.node('n1').router;
  const replies = await Promise.all(sources.map((source) => run(defaultKeyspace, script(source))));
  t.matchStrict(replies, [TIME_LIMIT, /^busy$/, /^7$/, TIME_LIMIT]);

  await client.ask('SELECT', '3');
  client.send(Buffer.concat([['MULTI'], RUNAWAY, ['EXEC']].map((words) => encodeRequest(...words))));
  t.matchStrict((await client.replies(3))[2], TIME_LIMIT, 'in an unwritten database');
});

t.test("a write waits for no sum of a reader's transactions, and the reader gets every answer", async (t) => {
  const cluster = await start(t, { default: {} }, 1, { limits: { commandTimeMs: 600 } });
  const password = 'a-long-password';
  await cluster.client('n1').createUser({ name: 'root', password, role: 'admin' });
  await cluster.client('n1', { user: 'root', password }).createUser({ name: 'reader', password, role: 'read' });
  const writer = await talkTo(t, cluster, 'n1', `AUTH root ${password}`);
  const login = `AUTH reader ${password}`;
  const readers = await Promise.all([1, 2, 3, 4, 5].map(() => talkTo(t, cluster, 'n1', login, 'MULTI')));
  for (const reader of readers) await reader('EVAL_RO repeat(type)(1)until(nil) 0');
  let ended = 0;
  const answers = readers.map((reader) => reader('EXEC').finally(() => ended++));
  await Promise.race(answers);
  t.strictSame(await writer('SET k v'), ['+OK']);
  t.ok(ended < readers.length, `answered after ${ended} transactions`);
  const body = {
    commands: [
      ['GET', 'k'],
      ['STRLEN', 'k'],
    ],
  };
  const overHttp = [1, 2, 3].map(() => cluster.ask('n1', 'POST', '/commands', body, basic('reader', password)));
  t.ok((await Promise.all(answers)).flat().every((reply) => TIME_LIMIT.test(reply)));
  t.strictSame(
    (await Promise.all(overHttp)).map(({ status }) => status),
    [200, 200, 200],
  );
});
