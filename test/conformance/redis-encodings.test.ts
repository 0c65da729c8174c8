/** The compact encodings of Redis 7.4: their names, and the order of a small set's members. */
import t from 'tap';
import { compareWithRedis, type Draw, type Family, type Words } from '../fixtures/compare-types.js';

const encoding = (d: Draw): Words => ['OBJECT', 'ENCODING', d.key()];
const inspect = (key: string): Words[] => [['OBJECT', 'ENCODING', key]];

/** SMEMBERS is compared without its order, so SSCAN shows it. */
function smallSets(member: (d: Draw) => string): Family {
  const shapes: Family['shapes'] = [
    (d) => ['SADD', d.key(), ...d.times(1, 6, () => member(d))],
    (d) => ['SREM', d.key(), ...d.times(1, 4, () => member(d))],
    (d) => ['SMOVE', d.key(), d.key(), member(d)],
    (d) => ['SSCAN', d.key(), '0', ...d.maybe('COUNT', '1')],
    encoding,
  ];
  return { shapes, inspect };
}

/** Collections that only grow, across the bounds of their encodings. */
function growing(add: (d: Draw) => Words, length: number): Family {
  const accepts = ([name, , last]: Words): boolean => name !== 'SET' && last !== undefined;
  return { shapes: [add, encoding], keys: ['a'], inspect, length, accepts };
}

const text = (d: Draw, bytesMax: number): string => 'e'.repeat(d.prng.between(0, bytesMax));
const integer = (d: Draw): string => String(d.one(1, -1) * d.prng.between(1, 2 ** d.one(6, 12, 15, 23, 31)));

t.test('small collections have the encodings and the order of redis-server', (t) =>
  compareWithRedis(t, {
    'sets of words': smallSets((d) => `m${d.prng.between(0, 60)}`),
    'sets of mostly integers': smallSets((d) => (d.prng.between(0, 29) === 0 ? 'word' : `${d.prng.between(-20, 20)}`)),
    'sets with many members': growing((d) => ['SADD', 'a', ...d.times(1, 20, () => `m${integer(d)}`)], 60),
    'sets with long members': growing((d) => ['SADD', 'a', text(d, 68)], 60),
    lists: growing((d) => ['RPUSH', 'a', ...d.times(0, 3, () => integer(d)), text(d, 900)], 80),
    'hashes with expiries': growing(
      (d) => d.one(['HSET', 'a', 'f', text(d, 68)], ['HEXPIREAT', 'a', '4102444800', 'FIELDS', '1', 'f']),
      60,
    ),
  }),
);
