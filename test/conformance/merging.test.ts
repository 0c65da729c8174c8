/** Counters, strings and expiry at one replica of merging keyspaces. The test of each other type covers them too. */
import t from 'tap';
import { answersOf, compareFamilies } from '../fixtures/compare-commands.js';
import { compareMerging, isMergeable } from '../fixtures/compare-merging.js';
import type { Draw, Family } from '../fixtures/compare-types.js';
import { effort } from '../fixtures/effort.js';
import { LEADERLESS_ENGINES, MERGING, startMerging } from '../fixtures/merging-api.js';
import { talkTo } from '../fixtures/redis-connections.js';

const float = (d: Draw): string =>
  d.one('0.1', '-0.3', '1e17', '3.0e3', '1e-17', '0', '-0', '007', '1.50', '0x10', 'inf');
const number = (d: Draw): string => d.one(d.integer(-5, 5), d.integer(-5, 5), float(d));
/** A time in the year 2100. */
const time = (d: Draw): string => `410244480${d.prng.between(0, 9)}000`;

const EXPIRY: Family['shapes'] = [
  (d) => ['PEXPIREAT', d.key(), time(d), ...d.maybe(d.one('NX', 'XX', 'GT', 'LT'))],
  (d) => [d.one('PERSIST', 'PEXPIRETIME', 'PEXPIRETIME', 'DEL'), d.key()],
];

const COUNTERS: Family['shapes'] = [
  (d) => ['SET', d.key(), number(d), ...d.one([], ['KEEPTTL'], ['PXAT', time(d)])],
  (d) => d.one(['MSET', d.key(), number(d), d.key(), '1'], ['MGET', d.key(), d.key()]),
  (d) => [d.one('INCR', 'DECR'), d.key()],
  (d) => [d.one('INCRBY', 'DECRBY'), d.key(), d.integer(-5, 5)],
  (d) => ['INCRBYFLOAT', d.key(), number(d)],
  (d) => ['GETEX', d.key(), ...d.one([], ['PERSIST'], ['PXAT', time(d)])],
];

const ELEMENT_COUNTERS: Family['shapes'] = [
  (d) => [d.one('HSET', 'HINCRBY', 'HINCRBYFLOAT'), d.key(), d.one('f', 'g'), number(d)],
  (d) => [d.one('ZADD', 'ZINCRBY', 'ZINCRBY'), d.key(), number(d), d.one('f', 'g')],
  (d) => [d.one('HDEL', 'ZREM', 'HGET', 'ZSCORE'), d.key(), d.one('f', 'g')],
];

t.test('counters and their expiry behave as in Valkey', (t) =>
  compareMerging(t, {
    counters: { shapes: [...COUNTERS, ...EXPIRY] },
    'counters in collections': { shapes: [...ELEMENT_COUNTERS, ...ELEMENT_COUNTERS, ...EXPIRY] },
    'changing types': { shapes: [...COUNTERS, ...ELEMENT_COUNTERS, ...EXPIRY], keys: ['a', 'b'] },
  }),
);

for (const engine of LEADERLESS_ENGINES.slice(effort(1, 0))) {
  t.test(`${engine}: the commands of strings and keys behave as in redis-server`, async (t) => {
    const { client } = await talkTo(t, await startMerging(t, { default: MERGING[engine] }), 'n1');
    await compareFamilies(t, {
      sequences: effort(1, 40),
      ours: answersOf(client),
      has: (_, words) => isMergeable(words),
    });
  });
}
