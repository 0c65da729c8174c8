import t from 'tap';
import {
  compareWithRedis,
  compareWithValkey,
  sorted,
  type Draw,
  type Family,
  type Tree,
  type Words,
} from '../fixtures/compare-types.js';

/** Times in the year 2100, and times to live of about a year, so that no field expires during a sequence. */
const AT_SECONDS = ['4102444800', '4102444801', '4102444900'];
const AT_MS = ['4102444800000', '4102444800001', '4102444800500', '4102444800999'];
const ODD = ['0', '-1', 'x', '', '1.5', '9223372036854775807', '9223372036854775808'];

const short = (d: Draw): string => d.one('f', 'g', 'h', '', 'fields', 'nx');
const mixed = (d: Draw): string => d.one(short(d), short(d), 'x'.repeat(65), d.one('y', 'z').repeat(2500));
const rarely = <T>(d: Draw, odd: T, usual: T): T => (d.prng.between(0, 9) === 0 ? odd : usual);

/** An expiry option with a time that is the same on both sides: absolute, or 0. */
function expiry(d: Draw): readonly [option: string, time: string] {
  const [option, time] = d.one<[string, string]>(['EXAT', d.one(...AT_SECONDS, '1')], ['PXAT', d.one(...AT_MS, '1')]);
  // The largest time in milliseconds is valid, and Kvorum clamps it.
  return rarely(d, [d.one('EX', 'PX', 'EXAT'), d.one(...ODD)], [option, time]);
}

const SETTERS: Readonly<Record<string, string>> = {
  EX: 'HEXPIRE',
  PX: 'HPEXPIRE',
  EXAT: 'HEXPIREAT',
  PXAT: 'HPEXPIREAT',
};

function shapes(field: (d: Draw) => string): Family['shapes'] {
  const fields = (d: Draw, each: () => Words = () => [field(d)]): Words => {
    const list = Array.from({ length: d.prng.between(1, 3) }, each);
    // The surplus of a count that is too low must not look like the trailing options of Redis.
    const count = rarely(d, d.one('0', '-1', 'x', '4', '9223372036854775807'), String(list.length));
    return [rarely(d, d.one('fields', 'other'), 'FIELDS'), count, ...list.flat()];
  };
  const options = (d: Draw, ...choices: Words): Words =>
    d.times(0, rarely(d, 3, 1), () => d.one<Words>(expiry(d), [d.one(...choices)]));
  const pair = (d: Draw) => (): Words => [field(d), d.one('1', 'text')];
  const expire = (d: Draw): Words => {
    const [option, time] = expiry(d);
    return [
      SETTERS[option] ?? '',
      d.key(),
      time,
      ...d.times(0, rarely(d, 2, 1), () => rarely(d, 'x', d.one('NX', 'XX', 'GT', 'LT'))),
      ...fields(d),
    ];
  };
  return [
    expire,
    expire,
    (d) => [d.one('HPERSIST', 'HGETDEL', 'HEXPIRETIME', 'HPEXPIRETIME', 'HTTL', 'HPTTL'), d.key(), ...fields(d)],
    (d) => [d.one('HPERSIST', 'HEXPIRETIME', 'HPEXPIRETIME'), d.key(), ...fields(d)],
    (d) => ['HGETEX', d.key(), ...options(d, 'PERSIST', 'PERSIST', 'KEEPTTL'), ...fields(d)],
    (d) => ['HSETEX', d.key(), ...options(d, 'KEEPTTL', 'KEEPTTL', 'PERSIST'), ...fields(d, pair(d))],
    (d) => [
      'HSETEX',
      d.key(),
      ...d.times(1, 2, () => d.one('FNX', 'FXX', 'NX', 'XX')),
      ...d.maybe(...expiry(d)),
      ...fields(d, pair(d)),
    ],
    (d) => ['HSET', d.key(), ...d.times(1, 4, pair(d))],
    (d) => [d.one('HINCRBY', 'HINCRBYFLOAT', 'HSETNX'), d.key(), field(d), '2'],
    (d) => d.one(['HDEL', d.key(), field(d)], ['HLEN', d.key()], ['HGETALL', d.key()], ['HRANDFIELD', d.key(), '2']),
    (d) => [
      'HSCAN',
      d.key(),
      '0',
      'COUNT',
      '1000',
      ...d.times(0, 2, () => d.one<Words>(['NOVALUES'], ['NOSCORES'], ['MATCH', d.one('f*', 'novalues')])),
    ],
  ];
}

/** Keeps of a time to live its first digits, and sorts a page of HSCAN, whose order is undefined once a field expires. */
function normalise(name: string, reply: Tree): Tree {
  const { head, items } = reply;
  if (name === 'hscan') return { head, items: items.map((item) => sorted(item)) };
  if (name !== 'httl' && name !== 'hpttl') return reply;
  return { head, items: items.map((item) => ({ head: `${item.head.slice(0, 3)} of ${item.head.length}`, items: [] })) };
}

const inspect = (key: string): Words[] => [['HPEXPIRETIME', key, 'FIELDS', '6', 'f', 'g', 'h', '', 'fields', 'nx']];

const OF_VALKEY_ONLY = /^(?:HGETDEL|HGETEX|HSETEX)$/;
const SETTER = /^HP?EXPIRE(?:AT)?$/;
const READER = /^(?:HPERSIST|HP?EXPIRETIME|HP?TTL)$/;

/** Leaves out what Redis 7.4 refuses, but Valkey and Kvorum accept: a wrong keyword of a read, and several conditions. */
function isForRedis(words: Words): boolean {
  const [name = '', , keyword] = words;
  if (OF_VALKEY_ONLY.test(name) || words.includes('NOSCORES')) return false;
  if (READER.test(name)) return keyword !== 'other';
  return !SETTER.test(name) || words.slice(3, 5).filter((word) => /^(?:NX|XX|GT|LT)$/.test(word)).length < 2;
}

/** Leaves out where Valkey differs from Redis 7.4: rounding to seconds, and the event of a time in the past. */
function isForValkey([name = '', , time]: Words): boolean {
  return name !== 'HTTL' && name !== 'HEXPIRETIME' && !(SETTER.test(name) && (time === '0' || time === '1'));
}

/** The commands of Redis 7.4 have its wording of errors. */
function withoutWording(name: string, reply: Tree): Tree {
  const isOfRedis = SETTER.test(name.toUpperCase()) || READER.test(name.toUpperCase());
  return isOfRedis && reply.head.startsWith('-') ? { head: '-', items: [] } : normalise(name, reply);
}

t.test('expiring fields behave as in Redis', (t) =>
  compareWithRedis(t, {
    'small hashes': { shapes: shapes(short), length: 250, normalise, inspect, accepts: isForRedis },
    'large hashes': { shapes: shapes(mixed), length: 100, normalise, inspect, accepts: isForRedis },
  }),
);

t.test('the later commands behave as in Valkey', (t) =>
  compareWithValkey(t, {
    'small hashes': { shapes: shapes(short), length: 250, normalise: withoutWording, inspect, accepts: isForValkey },
    'large hashes': { shapes: shapes(mixed), length: 100, normalise: withoutWording, inspect, accepts: isForValkey },
    NOSCORES: {
      shapes: [
        (d) => ['ZADD', d.key(), '1', short(d)],
        (d) => [
          'ZSCAN',
          d.key(),
          '0',
          ...d.times(0, 2, () => d.one<Words>(['NOSCORES'], ['NOVALUES'], ['COUNT', d.one('5', '0')])),
        ],
      ],
      length: 30,
    },
  }),
);
