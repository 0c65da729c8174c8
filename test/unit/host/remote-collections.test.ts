/** Collections through replicas that do not hold their partition. */
import t from 'tap';
import { partitionOf } from '../../../src/base/hash-slot.js';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { CALM, untilReady } from '../../fixtures/calm.js';
import { RawClient } from '../../fixtures/resp-wire.js';
import { testDirectory } from '../../fixtures/test-directory.js';

const PARTITIONS = 2;
/** Enough members for a collection that is not packed into its key. */
const MEMBERS = Array.from({ length: 100 }, (_, at) => String(at).padStart(100, 'm'));
const ELSEWHERE = ['b', 'c', 'd'].find((tag) => partitionOf(tag, PARTITIONS) !== partitionOf('a', PARTITIONS)) ?? '';

const EXPECTED: readonly (readonly [line: string, reply: RegExp])[] = [
  ['SISMEMBER {a}large 7', /^:1/],
  ['SINTER {a}large {a}small', /^\*1\r\n\$1\r\n7/],
  ['SINTERCARD 2 {a}large {a}small', /^:1/],
  ['SORT_RO {a}large ALPHA LIMIT 0 1', /^\*1\r\n\$1\r\n7/],
  ["EVAL_RO return(#redis.call('SMEMBERS',KEYS[1])) 1 {a}large", /^:101/],
  ['GET {a}large', /^-WRONGTYPE /],
  [`MGET {a}small ${ELSEWHERE}`, /^\*2\r\n\$-1\r\n\$-1/],
  [`LCS {a}small ${ELSEWHERE}`, /^-ERR The specified keys must contain string values/],
  ['OBJECT ENCODING {a}large', /^\$9\r\nhashtable/],
  ['MEMORY USAGE {a}large', /^:\d{5}\r/],
  ['MEMORY USAGE {a}uneven SAMPLES 0', /^:9\d{5}\r/],
  ['MEMORY USAGE {a}none', /^\$-1/],
  ['SCAN 0 COUNT 100 TYPE set', /\*2\r\n\$8\r\n\{a\}large\r\n\$8\r\n\{a\}small/],
  [`SUNION {a}small ${ELSEWHERE}`, /^-CROSSSLOT /],
  [`SMOVE {a}small ${ELSEWHERE} 7`, /^-CROSSSLOT /],
  [`LMPOP 2 {a}list ${ELSEWHERE} LEFT`, /^-CROSSSLOT /],
  ['LMPOP 0 {a}list LEFT', /^-ERR numkeys should be greater than 0/],
  ['SINTERCARD 3 {a}small', /^-ERR Number of keys can't be greater than number of args/],
  ['XGROUP HELP', /^\*\d+\r\n\+XGROUP /],
];

t.test('every replica gives the same replies, from the first command of a new cluster on', async (t) => {
  const ports = await portsBelowEphemeral(4);
  const replicas = [0, 1].map((at) => ({
    id: `n${at + 1}`,
    peer: `127.0.0.1:${ports[at]}`,
    redis: `127.0.0.1:${ports[2 + at]}`,
  }));
  const keyspaces = { default: { engine: 'raft', partitions: PARTITIONS, replicationFactor: 1 } };
  const text = JSON.stringify({ cluster: 'remote', dataDir: testDirectory(t), replicas, keyspaces, timing: CALM });
  await using cluster = await createCluster({ topology: loadTopology({ text }).topology });
  const clients = await Promise.all(ports.slice(2).map((port) => RawClient.open(port)));
  t.teardown(() => clients.forEach((client) => client.close()));
  const first = clients[0]?.ask('SADD', '{a}large', '7', ...MEMBERS);
  // Two election timeouts in a row, of the system group and of the partition, can outlast a request's wait for a leader.
  await untilReady(cluster.nodes);
  t.equal(await first, ':101\r\n');
  t.equal(await clients[1]?.ask('SADD', '{a}small', '7', '8'), ':2\r\n');
  t.equal(await clients[1]?.ask('RPUSH', '{a}uneven', ...MEMBERS, 'x'.repeat(900_000)), ':101\r\n');
  for (const [at, client] of clients.entries()) {
    for (const [line, reply] of EXPECTED)
      t.matchStrict(await client.ask(...line.split(' ')), reply, `n${at + 1}: ${line}`);
  }
});
