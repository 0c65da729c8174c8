import t from 'tap';
import { Nodes } from '../../fixtures/nodes.js';
import { encodeRequest, RawClient } from '../../fixtures/resp-wire.js';

const RUNAWAY = ['EVAL_RO', 'while true do end', '0'];
const TIME_LIMIT = /limits\.commandTimeMs/;

for (const keyspace of [
  { reads: 'linearizable' },
  { reads: 'stale' },
  { partitions: 2 },
  { engine: 'semisync', writeQuorum: 0, allowAsync: true },
]) {
  t.test(`${JSON.stringify(keyspace)}: other clients have their turn after a slow request`, async (t) => {
    const timing = { requestTimeoutMs: 30_000, heartbeatMs: 100, electionTimeoutMs: [500, 1000] };
    const nodes = await Nodes.create(t, { keyspaces: { default: keyspace }, limits: { commandTimeMs: 400 }, timing }, [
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
    t.same(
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

t.test('runaway transactions end, and do not hold the log for the sum of their limits', async (t) => {
  const nodes = await Nodes.create(t, { limits: { commandTimeMs: 300 }, timing: { requestTimeoutMs: 30_000 } }, ['n1']);
  await nodes.start('n1');
  const client = await RawClient.open(Number(nodes.node('n1').endpoints.redis?.split(':')[1]));
  t.teardown(() => client.close());
  const inTransaction = (words: readonly string[]): Buffer[] =>
    [['MULTI'], words, ['EXEC']].map((each) => encodeRequest(...each));
  const bodies = [RUNAWAY, RUNAWAY, ['EVAL', 'return 7', '0'], RUNAWAY];
  client.send(Buffer.concat(bodies.flatMap(inTransaction)));
  const [first, second, fast, last] = (await client.replies(12)).filter((_, at) => at % 3 === 2);
  t.match([first, second, fast, last], [TIME_LIMIT, /^-BUSY/, /^\*1\r\n:7/, TIME_LIMIT]);

  await client.ask('SELECT', '3');
  client.send(Buffer.concat(inTransaction(RUNAWAY)));
  t.match((await client.replies(3))[2], TIME_LIMIT, 'in an unwritten database');
});
