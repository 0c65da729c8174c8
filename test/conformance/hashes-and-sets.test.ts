import t from 'tap';
import { compareMerging } from '../fixtures/compare-merging.js';
import { compareWithRedis, shapeOf, sorted, type Draw, type Family, type Tree } from '../fixtures/compare-types.js';

const FLOATS = ['1.5', '-0.25', '1e3', '0x10', '3', ' 1', 'inf', 'nan', '', '0.1'];
const CURSORS = ['0', '0', '0', '0', '', 'x', '18446744073709551616'];

/** Long members are stored under a digest, and a few of them move the collection out of its key's value. */
const short = (d: Draw): string => d.one('f', 'g', 'h', 'field', '', '1', '\0\xff', 'x'.repeat(64));
const mixed = (d: Draw): string => d.one(short(d), short(d), 'x'.repeat(65), d.one('y', 'z', 'w').repeat(2000));
const integers = (d: Draw): string => d.one(d.integer(-9, 9), String(d.prng.between(-40_000, 40_000) % 12));
const count = (d: Draw): string => d.one(String(d.prng.between(-6, 12)), d.one('0', 'x', '-9223372036854775808'));

function scanOptions(d: Draw): readonly string[] {
  return [
    d.one(...CURSORS),
    ...d.maybe('MATCH', d.one('*', '**', '', 'f*', '?', '[0-4g]*')),
    'COUNT',
    d.one('1000', '1000', '1000', '0', 'x'),
    ...d.one([], [], [], ['TYPE', 'string'], ['MATCH']),
  ];
}

function sortedScan({ head, items }: Tree, width: number): Tree {
  return { head, items: items.map((item) => sorted(item, width)) };
}

function hashShapes(field: (d: Draw) => string): Family['shapes'] {
  const value = (d: Draw): string => d.one(field(d), d.integer(-5, 5), d.one(...FLOATS));
  return [
    (d) => [d.one('HSET', 'HMSET'), d.key(), ...d.times(1, 4, () => [field(d), value(d)])],
    (d) => ['HSET', d.key(), field(d), value(d)],
    (d) => ['HSETNX', d.key(), field(d), value(d)],
    (d) => [d.one('HDEL', 'HMGET'), d.key(), ...d.times(1, 6, () => field(d))],
    (d) => [d.one('HGET', 'HEXISTS', 'HSTRLEN'), d.key(), field(d)],
    (d) => ['HINCRBY', d.key(), field(d), d.integer(-5, 5)],
    (d) => ['HINCRBYFLOAT', d.key(), field(d), d.one(...FLOATS)],
    (d) => [d.one('HLEN', 'HGETALL', 'HKEYS', 'HVALS'), d.key()],
    (d) => ['HRANDFIELD', d.key(), ...d.maybe(count(d), ...d.maybe('withvalues'))],
    // With a huge negative count and without WITHVALUES, Redis would fill its memory with the reply.
    (d) => ['HRANDFIELD', d.key(), '4611686018427387904', 'WITHVALUES'],
    (d) => ['HSCAN', d.key(), ...scanOptions(d)],
  ];
}

function setShapes(member: (d: Draw) => string): Family['shapes'] {
  const keys = (d: Draw): readonly string[] => d.times(1, 3, () => d.key());
  return [
    (d) => ['SADD', d.key(), ...d.times(1, 8, () => member(d))],
    (d) => ['SADD', d.key(), ...d.times(1, 3, () => member(d))],
    (d) => [d.one('SREM', 'SMISMEMBER'), d.key(), ...d.times(1, 5, () => member(d))],
    (d) => d.one(['SISMEMBER', d.key(), member(d)], ['SCARD', d.key()], ['SMEMBERS', d.key()]),
    (d) => ['SMOVE', d.key(), d.key(), member(d)],
    (d) => [d.one('SINTER', 'SUNION', 'SDIFF'), ...keys(d)],
    (d) => [d.one('SINTERSTORE', 'SUNIONSTORE', 'SDIFFSTORE'), d.key(), ...keys(d)],
    (d) => ['SINTERCARD', d.one('2', d.integer(0, 3)), d.key(), d.key(), ...d.maybe('LIMIT', d.integer(-1, 3))],
    (d) => ['SRANDMEMBER', d.key(), ...d.maybe(count(d))],
    (d) => ['SPOP', d.key(), d.one('0', '1000', '-1', 'x')],
    (d) => ['SSCAN', d.key(), ...scanOptions(d)],
  ];
}

/** A pop of some members would leave different sets on the two sides. */
const popsNoneOrAll: Family['accepts'] = ([name, , amount]) => name !== 'SPOP' || amount !== undefined;

const elements = (d: Draw, most: number): readonly string[] =>
  d.times(0, most, () => d.prng.uint32().toString(36).repeat(d.prng.between(1, 3)));
/** A sparse header with a stale cache. */
const SPARSE = 'HYLL\x01\0\0\0\0\0\0\0\0\0\0\x80';

const FAMILIES: Readonly<Record<string, Family>> = {
  // HSCAN is not sorted here, so it shows the order of insertion.
  'small hashes': { shapes: hashShapes(short), length: 120, inspect: (key) => [['HSCAN', key, '0']] },
  'large hashes': {
    shapes: hashShapes(mixed),
    length: 120,
    normalise: (name, reply) => (name === 'hscan' ? sortedScan(reply, 2) : reply),
  },
  'sets of integers': {
    shapes: setShapes((d) => d.one(String(d.prng.between(-9, 9)), '70000', '-9223372036854775808')),
    length: 120,
    accepts: (words) => popsNoneOrAll(words) && !(words[0] === 'SADD' && words.at(-1) === 'x'),
    // Lua returns the members of a RESP3 set in the order of its table.
    normalise: (name, reply) => (name === 'spop' && reply.head.startsWith('~') ? sorted(reply) : reply),
  },
  sets: {
    shapes: setShapes((d) => d.one(mixed, integers)(d)),
    length: 120,
    accepts: popsNoneOrAll,
    normalise: (name, reply) => (name === 'sscan' ? sortedScan(reply, 1) : name === 'spop' ? sorted(reply) : reply),
  },
  'single pops': {
    shapes: [(d) => ['SADD', d.key(), d.prng.uint32().toString()], (d) => ['SPOP', d.key(), ...d.maybe('2')]],
    length: 60,
    accepts: ([name, ...args]) => name !== 'SADD' || args.length <= 2,
    normalise: (name, reply) => (name === 'spop' || name === 'smembers' ? shapeOf(reply) : reply),
  },
  // PFCOUNT of one key is left to the next family, because Redis writes its result into the string.
  'HyperLogLog strings': {
    shapes: [
      (d) => ['PFADD', d.key(), ...elements(d, d.one(2, 20, 900))],
      (d) => ['PFADD', d.key(), ...elements(d, 300)],
      (d) => ['PFMERGE', ...d.times(1, 3, () => d.key())],
      (d) => ['PFCOUNT', d.key(), d.key(), d.key()],
      (d) => ['PFDEBUG', d.one('DECODE', 'ENCODING', 'ENCODING', 'other'), d.key()],
      (d) => d.one(['GET', d.key()], ['DEL', d.key()]),
    ],
    length: 50,
  },
  'HyperLogLog counts': {
    shapes: [
      (d) => ['PFADD', d.key(), ...elements(d, 100)],
      (d) => ['PFCOUNT', d.key()],
      (d) => ['PFDEBUG', 'TODENSE', d.key()],
      (d) => d.one(['SADD', d.key(), 'x'], ['DEL', d.key()]),
    ],
    length: 40,
    normalise: (name, reply) => (name === 'get' ? shapeOf(reply) : reply),
  },
  'corrupt HyperLogLogs': {
    shapes: [
      (d) => [
        'SET',
        d.key(),
        d.one(SPARSE, SPARSE, 'HYLL\0', 'HYLL\x02') +
          d.one('', '\x7f\xff', '\x7f\xfe\x83', '\x7f\xfe\x80', '\x7f\xff\0'),
      ],
      (d) => ['PFCOUNT', d.key(), d.key(), d.key()],
      (d) => ['PFMERGE', d.key(), d.key()],
    ],
    length: 40,
  },
};

t.test('hashes, sets and HyperLogLogs behave as in Redis', (t) => compareWithRedis(t, FAMILIES));

t.test('so they do in a merging keyspace', (t) => compareMerging(t, FAMILIES));
