import t from 'tap';
import { writeCheckpoints } from '../../../bench/macro/checkpoints.js';
import { Nodes } from '../../fixtures/nodes.js';
import { retryUntil } from '../../fixtures/until.js';

t.setTimeout(120_000);

const bulks = (reply: string): string[] => [...reply.matchAll(/\$\d+\r\n([^\r]*)/g)].map(([, text = '']) => text);
const keysOf = (prefix: string): string[] => Array.from({ length: 20 }, (_, at) => `${prefix}${10 + at}`);

for (const keyspace of [
  { engine: 'raft', partitions: 2 },
  { engine: 'semisync', writeQuorum: 0, allowAsync: true },
  { engine: 'causal' },
  { engine: 'lww', conflicts: 'merge' },
]) {
  t.test(`${JSON.stringify(keyspace)}: SCAN and KEYS find a prefix in the checkpoint and the memtable`, async (t) => {
    const nodes = await Nodes.create(t, { keyspaces: { default: keyspace }, timing: { requestTimeoutMs: 30_000 } }, [
      'n1',
    ]);
    await nodes.start('n1');
    const client = nodes.client('n1');
    // A merging keyspace takes counters once it has reached its feature level.
    if ('conflicts' in keyspace)
      await retryUntil('a counter', async () => (await client.ask('INCR', 'n')).startsWith(':'));
    const writes = ['a', 'b?', 'bb'].flatMap(keysOf).map((key) => ['SET', key, 'v'.repeat(900)]);
    t.strictSame([...new Set(await nodes.pipeline('n1', ...writes))], ['+OK\r\n']);
    for (const group of 'partitions' in keyspace ? ['default/0', 'default/1'] : ['default'])
      await writeCheckpoints([nodes.node('n1').endpoints.http ?? ''], group);
    await client.ask('DEL', 'b?10');
    await client.ask('SET', 'b?99', 'v');
    const expected = [...keysOf('b?').slice(1), 'b?99'];
    const pages: string[][] = [];
    for (let cursor = '0'; pages.length === 0 || cursor !== '0';) {
      const [next = '0', ...keys] = bulks(
        await client.ask('SCAN', cursor, 'MATCH', 'b\\?*', 'COUNT', '8', 'TYPE', 'string'),
      );
      pages.push(keys);
      cursor = next;
    }
    t.strictSame(pages.flat(), expected);
    t.ok(
      pages.every(({ length }) => length > 0),
      'no page lies outside the prefix',
    );
    t.strictSame(bulks(await client.ask('KEYS', 'b\\?*')), expected);
    t.strictSame(bulks(await client.ask('GET', 'b?11')), ['v'.repeat(900)]);
  });
}
