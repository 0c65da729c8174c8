import t from 'tap';
import { compareMerging } from '../fixtures/compare-merging.js';
import { compareWithRedis, type Draw, type Family, type Tree, type Words } from '../fixtures/compare-types.js';
import { effort } from '../fixtures/effort.js';

interface Elements {
  readonly member: (d: Draw) => string;
  readonly score: (d: Draw) => string;
  /** The largest number of members in one ZADD. */
  readonly added: number;
}

const ODD_SCORES = ['inf', '-inf', '+Infinity', '-0', '0.1', '0.2', '1e308', '-1e308', '5e-324', '1e18', '0x10', '.5'];
const BAD_SCORES = ['nan', '', ' 1', '1 ', '1e999', '1e-999', 'x', '(1', 'nx'];

function anyScore(d: Draw): string {
  const kind = d.prng.between(0, 39);
  if (kind === 0) return d.one(...BAD_SCORES);
  return kind < 14 ? d.one(...ODD_SCORES) : String(d.prng.between(-3, 3));
}

function limit(d: Draw, { added }: Elements): Words {
  return d.maybe('LIMIT', d.integer(-1, added), d.integer(-2, added));
}

function memberShapes(elements: Elements): Family['shapes'] {
  const { added, member, score } = elements;
  const pairs = (d: Draw, max: number): Words => d.times(1, max, () => [score(d), member(d)]);
  return [
    (d) => ['ZADD', d.key(), ...pairs(d, added)],
    (d) => ['ZADD', d.key(), ...d.maybe('CH'), ...pairs(d, added)],
    (d) => ['ZADD', d.key(), ...d.times(1, 2, () => d.one('NX', 'xx', 'GT', 'LT', 'CH')), ...pairs(d, added)],
    (d) => ['ZREM', d.key(), ...d.times(1, added, () => member(d))],
    (d) => [d.one('ZSCORE', 'ZRANK', 'ZREVRANK'), d.key(), member(d)],
    (d) => d.one<Words>(['ZCARD', d.key()], ['ZMSCORE', d.key(), ...d.times(1, 3, () => member(d))]),
    (d) => [d.one('ZPOPMIN', 'ZPOPMAX'), d.key(), ...d.maybe(d.integer(-1, 3))],
    (d) => {
      const keys = d.times(1, 3, () => d.key());
      const count = d.one(String(keys.length), String(keys.length), d.integer(0, 4));
      const options = d.times(0, 2, () => d.maybe('COUNT', d.integer(0, 3)));
      return ['ZMPOP', count, ...keys, d.one('MIN', 'max', d.one('MAX', 'LEFT')), ...options];
    },
    (d) => ['ZRANDMEMBER', d.key(), ...d.maybe(d.one('-3', '0', '2', '1000', 'x'), ...d.maybe('WITHSCORES'))],
  ];
}

function scoreShapes(elements: Elements): Family['shapes'] {
  const { added, member, score } = elements;
  const rank = (d: Draw): string => d.integer(-2 * added, 2 * added);
  const bound = (d: Draw): string => d.one('', '', '(') + d.one(score(d), anyScore(d), d.one('-inf', '+inf'));
  const option = (d: Draw): Words => d.one(['REV'], ['WITHSCORES'], ['BYSCORE'], limit(d, elements));
  const options = (d: Draw): Words => d.times(0, 3, () => option(d));
  return [
    (d) => ['ZINCRBY', d.key(), anyScore(d), member(d)],
    (d) => ['ZADD', d.key(), ...d.maybe(d.one('NX', 'XX', 'GT', 'LT')), 'INCR', anyScore(d), member(d)],
    (d) => [d.one('ZRANGE', 'ZREVRANGE'), d.key(), rank(d), rank(d), ...options(d)],
    (d) => ['ZRANGE', d.key(), bound(d), bound(d), 'byscore', ...options(d)],
    (d) => [d.one('ZRANGEBYSCORE', 'ZREVRANGEBYSCORE'), d.key(), bound(d), bound(d), ...d.maybe(...option(d))],
    (d) => [d.one('ZCOUNT', 'ZCOUNT', 'ZREMRANGEBYSCORE'), d.key(), bound(d), bound(d)],
    (d) => ['ZREMRANGEBYRANK', d.key(), rank(d), rank(d)],
    (d) => ['ZRANGESTORE', d.key(), d.key(), ...d.one([rank(d), '-1'], [bound(d), bound(d), 'BYSCORE']), ...options(d)],
  ];
}

function lexShapes(elements: Elements): Family['shapes'] {
  const bound = (d: Draw): string =>
    d.one(`[${elements.member(d)}`, `(${elements.member(d)}`, d.one('-', '+', '-', '+', d.one('', 'a', '+a', '-\0a')));
  const range = (d: Draw): Words => d.one([bound(d), bound(d)], ['-', bound(d)], ['+', bound(d)], [bound(d), '+']);
  const options = (d: Draw): Words => [...d.maybe('REV'), ...limit(d, elements)];
  return [
    (d) => [d.one('ZRANGEBYLEX', 'ZREVRANGEBYLEX'), d.key(), ...range(d), ...limit(d, elements)],
    (d) => ['ZRANGE', d.key(), ...range(d), 'BYLEX', ...options(d), ...d.maybe(...d.maybe('WITHSCORES'))],
    (d) => ['ZRANGESTORE', d.key(), d.key(), ...range(d), 'BYLEX', ...options(d)],
    (d) => [d.one('ZLEXCOUNT', 'ZLEXCOUNT', 'ZREMRANGEBYLEX'), d.key(), ...range(d)],
  ];
}

function algebraShapes({ member }: Elements): Family['shapes'] {
  const inputs = (d: Draw): Words => {
    const keys = d.times(1, 4, () => d.one(d.key(), d.key(), 'set'));
    const option = (): Words =>
      d.one(
        ['WEIGHTS', ...keys.map(() => anyScore(d))],
        ['weights', ...keys.map(() => d.one('0', '-1', '0.1', '3'))],
        ['AGGREGATE', d.one('SUM', 'min', 'MAX', d.one('MAX', 'MEAN'))],
        d.one(['WITHSCORES'], ['LIMIT', d.integer(-1, 2)]),
      );
    const count = d.prng.between(0, 9) === 0 ? d.integer(-1, 6) : String(keys.length);
    return [count, ...keys, ...d.maybe(...d.times(1, 2, option))];
  };
  return [
    (d) => [d.one('SADD', 'SADD', 'SREM'), 'set', ...d.times(1, 3, () => member(d))],
    (d) => [d.one('ZUNION', 'ZINTER', 'ZDIFF'), ...inputs(d), ...d.maybe('WITHSCORES')],
    (d) => [d.one('ZUNION', 'ZINTER'), ...inputs(d), 'WITHSCORES'],
    (d) => [d.one('ZUNIONSTORE', 'ZINTERSTORE', 'ZDIFFSTORE'), d.key(), ...inputs(d)],
    (d) => ['ZINTERCARD', ...inputs(d), ...d.maybe('LIMIT', d.integer(0, 2))],
  ];
}

function zscan(d: Draw): Words {
  const options = d.times(0, 2, () => d.one(['MATCH', d.one('*', 'a*', '?')], ['COUNT', d.integer(0, 2)]));
  return ['ZSCAN', d.key(), d.one('0', '0', '7', 'x'), ...options];
}

const SMALL: Elements = {
  member: (d) => d.one('', 'a', 'a\0', 'ab', 'b', 'c', '1', '10', '\xff'),
  score: anyScore,
  added: 4,
};

const LARGE: Elements = {
  member: (d) => 'm'.repeat(d.one(0, 0, 50, 100, d.one(100, 2000))) + d.prng.between(0, 60),
  score: (d) => d.one(String(d.prng.between(-20, 20)), d.one('0', '-0', '0.1', 'inf')),
  added: 40,
};

const EQUAL_SCORES: Elements = { ...LARGE, score: () => '7' };

const inspect = (key: string): readonly Words[] => [['OBJECT', 'ENCODING', key]];

/** A wrong `numkeys` can make an empty word a key, which commands that store refuse here. */
const accepts = ([name = '', ...args]: Words): boolean => !name.endsWith('STORE') || !args.includes('');

/** ZRANGESTORE of Redis loses the sign of the zeros that it copies before its result outgrows a listpack. */
function withoutSignedZeros({ head, items }: Tree): Tree {
  return {
    head: head.replace(/^\$2\r\n-0\r/, '$$1\r\n0\r').replace(/^,-0\r/, ',0\r'),
    items: items.map(withoutSignedZeros),
  };
}

const FAMILIES: Readonly<Record<string, Family>> = {
  'small sets': {
    shapes: [...memberShapes(SMALL), ...scoreShapes(SMALL), ...lexShapes(SMALL), zscan],
    inspect,
    length: 400,
    sequences: effort(1, 3),
  },
  'unions of small sets': { shapes: [...memberShapes(SMALL).slice(0, 4), ...algebraShapes(SMALL)], inspect, accepts },
  'sets of many leaves': {
    shapes: [...memberShapes(LARGE), ...scoreShapes(LARGE), ...algebraShapes(LARGE)],
    normalise: (_, reply) => withoutSignedZeros(reply),
    accepts,
    inspect,
    length: 80,
  },
  'equal scores': { shapes: [...memberShapes(EQUAL_SCORES), ...lexShapes(EQUAL_SCORES)], length: 50 },
};

t.test('sorted sets behave as in redis-server', (t) => compareWithRedis(t, FAMILIES));

t.test('so they do in a merging keyspace', (t) => compareMerging(t, FAMILIES));
