/** The string, bitmap and generic commands on keys of every type, compared with redis-server. */
import t from 'tap';
import { compareMerging } from '../fixtures/compare-merging.js';
import { compareWithRedis, sorted, type Family, type Words } from '../fixtures/compare-types.js';

const CREATING = ['HSET f 1', 'RPUSH 1', 'SADD 1', 'SADD x', 'ZADD 1 m', 'XADD 1-* f v', 'SET 1', 'SET text'];

const READING_OR_WRITING =
  `GET, STRLEN, GETRANGE 0 -1, SUBSTR 0 1, GETDEL, GETEX, GETEX PERSIST, GETEX EX x, GETSET v, SET v NX,
  SET v XX, SET v GET, SET v NX GET, SET v KEEPTTL, SET v GET EX 0, SETNX v, APPEND x, SETRANGE 0 x, SETRANGE -1 x, INCR, DECR,
  INCRBY x, DECRBY 2, INCRBYFLOAT 1.5, INCRBYFLOAT x, SETBIT 1 1, SETBIT x 1, GETBIT 1, GETBIT x, BITCOUNT, BITCOUNT x,
  BITPOS 1, BITPOS 2, BITFIELD GET u8 0, BITFIELD SET u8 0 1, BITFIELD x, BITFIELD_RO GET u8 0, TOUCH, EXPIRETIME,
  EXPIRE -1, EXPIREAT 4102444800 NX, EXPIREAT 4102444900 GT`.split(/,\s+/);

function onKey(line: string, key: string): Words {
  const [name = '', ...rest] = line.split(' ');
  return [name, key, ...rest];
}

const MIXED: Family = {
  length: 600,
  keys: ['a', 'b', 'c', 'd'],
  shapes: [
    (d) => onKey(d.one(...CREATING), d.key()),
    (d) => onKey(d.one(...CREATING), d.key()),
    (d) => onKey(d.one(...READING_OR_WRITING), d.key()),
    (d) => onKey(d.one(...READING_OR_WRITING), d.key()),
    (d) => d.one(['MGET', d.key(), d.key()], ['LCS', d.key(), d.key()], ['DEL', d.key(), d.key()]),
    (d) => d.one(['MSETNX', d.key(), 'v', d.key(), 'w'], ['BITOP', 'OR', d.key(), d.key(), d.key()], ['DEL', d.key()]),
    (d) => ['SCAN', '0', 'COUNT', '100', 'TYPE', d.one('string', 'HASH', 'list', 'set', 'zset', 'stream', 'none')],
  ],
  normalise: (name, reply) => (name === 'scan' ? { ...reply, items: reply.items.map((part) => sorted(part)) } : reply),
};

const LONG = 'x'.repeat(64);

/** Sizes around the default limits of the compact encodings. No key holds a string, whose encoding is not logged. */
const ENCODINGS: Family = {
  length: 60,
  accepts: ([name]) => name !== 'SET',
  shapes: [
    (d) => ['HSET', d.key(), d.one('f', LONG, `${LONG}x`), d.one('v', 'v', LONG, `${LONG}x`)],
    (d) => ['HSET', d.key(), ...numbered(d.one(511, 512, 513)).flatMap((field) => [field, 'v'])],
    (d) => ['SADD', d.key(), ...d.one(['1'], ['x'], numbered(512), numbered(513))],
    (d) => [
      'ZADD',
      d.key(),
      ...d.one(['m'], [LONG], [`${LONG}x`], numbered(128), numbered(129)).flatMap((m) => ['1', m]),
    ],
    (d) => d.one(['RPUSH', d.key(), 'x'], ['XADD', d.key(), '1-*', 'f', 'v'], ['DEL', d.key()], ['DEL', d.key()]),
    (d) => [d.one('HDEL', 'SREM', 'ZREM'), d.key(), '0', '1', 'x', `${LONG}x`],
    (d) => ['OBJECT', 'ENCODING', d.key()],
    (d) => ['OBJECT', d.one('ENCODING', 'ENCODING', 'REFCOUNT'), d.key()],
  ],
};

function numbered(count: number): Words {
  return Array.from({ length: count }, (_, at) => String(at));
}

t.test('commands treat keys of every type as redis-server does', (t) =>
  compareWithRedis(t, { 'strings and keys': MIXED, encodings: ENCODINGS }),
);

/** RENAME and COPY write a merging collection anew, so the result has the encoding of its present elements. */
const MERGING_ENCODINGS: Family = {
  ...ENCODINGS,
  accepts: ([name = '']) => !/^(SET|RENAME|RENAMENX|COPY)$/.test(name),
};

t.test('so they do in a merging keyspace', (t) =>
  compareMerging(t, { 'strings and keys': MIXED, encodings: MERGING_ENCODINGS }),
);
