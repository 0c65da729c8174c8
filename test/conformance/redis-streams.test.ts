import t from 'tap';
import {
  compareWithRedis,
  compareWithRedis8,
  sorted,
  type Draw,
  type Family,
  type ReplySource,
  type Tree,
  type Words,
} from '../fixtures/compare-types.js';

const MAX = '18446744073709551615';
const ODD_IDS = ['', 'x', '1-', '-1', '1-2-3', '1--1', '1--01', '+3', ' 4-+1', '007-00', '2\0x', '-', '+', '$', '>', '(', '(-', '1-*', '18446744073709551616', `0-${MAX}`, '0', '0'.repeat(128)]; // prettier-ignore
/** A duration that no test lasts. */
const LONG_MS = '500000000';

/** The ids of one family, which mostly ascend, so that most XADDs succeed and most other ids name recent entries. */
class Ids {
  #last = 0n;
  readonly #base: bigint;
  readonly #span: number;

  constructor(base: bigint, span: number) {
    this.#base = base;
    this.#span = span;
  }

  next(d: Draw): string {
    this.#last += BigInt(d.one(0, 1, 1, 1));
    return `${this.#base + this.#last}${d.one('', '-*', '-*', '-*', '-1')}`;
  }

  recent(d: Draw): string {
    if (d.prng.between(0, 24) === 0) return d.one(...ODD_IDS);
    const ms = this.#base + this.#last + 1n - BigInt(d.prng.between(0, this.#span));
    return `${ms < 0n ? 0n : ms}${d.one('', '-0', '-0', '-1')}`;
  }

  bound(d: Draw): string {
    return d.one('-', '+', this.recent(d), this.recent(d), `(${this.recent(d)}`);
  }
}

function trimOptions(d: Draw, ids: Ids, kept: number): Words {
  const operator = d.one([], ['='], ['~'], ['~']);
  const limit = operator[0] === '~' || d.prng.between(0, 9) === 0 ? d.maybe('LIMIT', d.integer(0, kept)) : [];
  const [strategy, threshold] = d.one(['MAXLEN', d.integer(-1, kept)], ['minid', ids.recent(d)]);
  return [strategy, ...operator, threshold, ...limit];
}

function add(ids: Ids, fields: (d: Draw) => Words): Family['shapes'][number] {
  return (d) => ['XADD', d.key(), ids.next(d), ...fields(d)];
}

const smallFields = (d: Draw): Words => d.times(1, 2, () => [d.one('f', 'f', 'g', ''), d.one('v', '', '1')]);

function entryShapes(ids: Ids): Family['shapes'] {
  const count = (d: Draw): Words => d.maybe('COUNT', d.integer(-1, 4));
  return [
    add(ids, smallFields),
    add(ids, smallFields),
    (d) => ['XADD', d.key(), ...d.maybe('NOMKSTREAM'), ...d.times(0, d.one(1, 1, 2), () => trimOptions(d, ids, 9)), d.one(ids.next(d), ids.next(d), ids.recent(d)), 'f', 'v'], // prettier-ignore
    (d) => ['XTRIM', d.key(), ...d.one(trimOptions(d, ids, 9), trimOptions(d, ids, 20), ['LIMIT', d.integer(0, 1)])],
    (d) => ['XDEL', d.key(), ...d.times(1, 4, () => ids.recent(d))],
    (d) => [d.one('XRANGE', 'XREVRANGE'), d.key(), ids.bound(d), ids.bound(d), ...count(d)],
    (d) => d.one(['XLEN', d.key()], ['XINFO', 'STREAM', d.key()]),
    (d) => ['XSETID', d.key(), ids.recent(d), ...d.maybe('ENTRIESADDED', d.integer(-1, 30)), ...d.maybe('MAXDELETEDID', ids.recent(d))], // prettier-ignore
    (d) => {
      const keys = d.times(1, 3, () => d.key());
      const odd = d.one([], [], [], [], [], [], ['NOACK'], ['GROUP', 'g', 'c'], ['BLOCK', d.one('-1', 'x', '0.5')]);
      return ['xread', ...count(d), ...odd, 'STREAMS', ...keys, ...keys.map(() => d.one('$', '0', ids.recent(d)))];
    },
  ];
}

function groupShapes(ids: Ids, padding: string): Family['shapes'] {
  const group = (d: Draw): string => padding + d.one('g', 'g', 'g', 'g\0', '');
  const consumer = (d: Draw): string => padding + d.one('ann', 'an', 'bob', '');
  const position = (d: Draw): Words => [d.one('$', '0', ids.recent(d)), ...d.one([], [], ['ENTRIESREAD', d.integer(-2, 9)])]; // prettier-ignore
  const idle = (d: Draw): string => d.one('0', '0', '0', '-1', LONG_MS, LONG_MS, 'x');
  const read = (d: Draw): Words => {
    const keys = d.times(1, 2, () => d.key());
    const options = [...d.maybe('COUNT', d.integer(-1, 3)), ...d.one([], [], [], ['NOACK'])];
    const after = keys.map(() => d.one('>', '>', '>', '>', '0', ids.recent(d)));
    return ['xreadgroup', 'GROUP', group(d), consumer(d), ...options, 'STREAMS', ...keys, ...after];
  };
  const claimOption = (d: Draw): Words =>
    d.one(['FORCE'], ['FORCE'], ['JUSTID'], ['IDLE', d.one(`1${LONG_MS}`, '-5', 'x')], ['TIME', d.one('7', '-1', '')], ['RETRYCOUNT', d.integer(-1, 5)], ['LASTID', ids.recent(d)]); // prettier-ignore
  return [
    ...Array.from({ length: 4 }, () => add(ids, smallFields)),
    read,
    read,
    read,
    (d) => ['XGROUP', 'CREATE', d.key(), group(d), ...position(d), ...d.maybe('MKSTREAM')],
    (d) => ['XGROUP', 'create', d.key(), group(d), '0'],
    (d) => ['XGROUP', ...d.one(['SETID', d.key(), group(d), ...position(d)], ['DESTROY', d.key(), group(d)], ['NO'])],
    (d) => ['XGROUP', d.one('CREATECONSUMER', 'DELCONSUMER'), d.key(), group(d), consumer(d)],
    (d) => d.one(['XDEL', d.key(), ids.recent(d), ids.recent(d)], ['XTRIM', d.key(), 'MAXLEN', d.integer(0, 12)]),
    (d) => ['XACK', d.key(), group(d), ...d.times(1, 4, () => ids.recent(d))],
    (d) => ['XPENDING', d.key(), group(d)],
    (d) => ['XPENDING', d.key(), group(d), ...d.maybe('IDLE', idle(d)), d.one('-', ids.bound(d)), d.one('+', ids.bound(d)), d.integer(-1, 9), ...d.maybe(consumer(d))], // prettier-ignore
    (d) => ['XCLAIM', d.key(), group(d), consumer(d), idle(d), ...d.times(1, 5, () => ids.recent(d)), ...d.times(0, 3, () => claimOption(d))], // prettier-ignore
    (d) => ['XAUTOCLAIM', d.key(), group(d), consumer(d), idle(d), d.one('0', ids.bound(d)), ...d.maybe('COUNT', d.integer(0, 3)), ...d.maybe('JUSTID')], // prettier-ignore
    (d) => ['XINFO', ...d.one(['GROUPS', d.key()], ['GROUPS', d.key()], ['CONSUMERS', d.key(), group(d)])],
    (d) => ['XINFO', 'STREAM', d.key(), 'FULL', ...d.maybe('COUNT', d.integer(-1, 3))],
  ];
}

/** Entries of all sizes and encodings, whose segments must end where the nodes of Redis end. */
function segmentShapes(ids: Ids, valueBytes: number): Family['shapes'] {
  const integers = ['5', '-5', '127', '128', '4096', '-32769', '8388608', '2147483648', '05'];
  const value = (d: Draw): string => d.one(d.one(...integers), 'v'.repeat(d.prng.between(0, valueBytes)));
  const fields = (d: Draw): Words => d.times(1, d.one(1, 1, 3), () => [d.one('f', 'f', 'f', '77'), value(d)]);
  const rare: Family['shapes'] = [
    (d) => ['XTRIM', d.key(), ...trimOptions(d, ids, 400)],
    (d) => ['XDEL', d.key(), ...d.times(1, 40, () => ids.recent(d))],
    (d) => [d.one('XRANGE', 'XREVRANGE'), d.key(), ids.bound(d), ids.bound(d)],
    (d) => ['XINFO', 'STREAM', d.key()],
  ];
  return [...Array.from({ length: 9 }, () => add(ids, fields)), (d) => d.one(...rare)(d)];
}

const MASKED: Tree = { head: ':', items: [] };
const VARYING_FIELD = /^\$\d+\r\n(radix-tree-nodes|seen-time|idle|inactive)\r\n$/;
const NEVER = ':-1\r\n';
const TIMESTAMP = /^:\d{13}\r\n$/;

function withoutTimes(reply: Tree, isReference: boolean): Tree {
  if (TIMESTAMP.test(reply.head)) return MASKED;
  const { head, items } = reply;
  // Redis keeps the empty node that an exact trim leaves if the node's last entry was deleted before.
  const isEmpty = items.some((item, at) => item.head === '$6\r\nlength\r\n' && items[at + 1]?.head === ':0\r\n');
  const masked = items.map((item, at) => {
    const field = items[at - 1]?.head ?? '';
    if (isReference && isEmpty && field.includes('radix-tree-keys')) return { ...item, head: ':0\r\n' };
    return VARYING_FIELD.test(field) && item.head !== NEVER ? MASKED : withoutTimes(item, isReference);
  });
  // The order of a map that has passed through a script is undefined.
  return head.startsWith('%') ? sorted({ head, items: masked }, 2) : { head, items: masked };
}

function normalise(name: string, reply: Tree, words: Words, { isReference, isScript }: ReplySource): Tree {
  if (name === 'xinfo') return withoutTimes(reply, isReference);
  // In RESP3 the streams of a read are a map, whose order a Lua table does not keep.
  if (name.startsWith('xread') && isScript && reply.head.startsWith('%')) return sorted(reply, 2);
  if (name !== 'xpending' || words.length === 3) return reply;
  return { ...reply, items: reply.items.map(({ head, items }) => ({ head, items: items.with(2, MASKED) })) };
}

function family(shapes: Family['shapes'], more: Partial<Family> = {}): Family {
  // For `XREAD … +`, Redis 7.4 misses the last entry if a later one was deleted. valkey-commands.test.ts compares it.
  const accepts = (words: Words): boolean => words[0] !== 'xread' || !words.includes('+');
  return { shapes, normalise, accepts, inspect: (key) => [['XINFO', 'STREAM', key, 'FULL', 'COUNT', '0']], ...more };
}

/** The segment families need long streams, which generic commands would delete. */
const KEEPS_STREAM: Partial<Family> = { keys: ['a'], accepts: ([name = '']) => name.startsWith('X') };

t.test('streams behave as in redis-server', (t) =>
  compareWithRedis(t, {
    entries: family(entryShapes(new Ids(0n, 12)), { length: 200 }),
    'ids around 2^53': family(entryShapes(new Ids(2n ** 53n - 20n, 12)), { length: 60 }),
    groups: family(groupShapes(new Ids(0n, 10), ''), { keys: ['a', 'b'], length: 400 }),
    'groups with long names': family(groupShapes(new Ids(2n ** 63n, 10), 'n'.repeat(2000)), {
      keys: ['a'],
      length: 80,
    }),
    'segments of 100 entries': family(segmentShapes(new Ids(0n, 300), 20), { ...KEEPS_STREAM, length: 400 }),
    'segments of 4 KiB': family(segmentShapes(new Ids(0n, 150), 300), { ...KEEPS_STREAM, length: 200 }),
  }),
);

/** Removals among entries that two groups have read and acknowledged in part. A few large values fill a segment. */
function referenceShapes(ids: Ids, valueBytes: number, kept: number): Family['shapes'] {
  const group = (d: Draw): string => d.one('g', 'h');
  const policy = (d: Draw): Words => d.one([], ['KEEPREF'], ['delref'], ['DELREF'], ['ACKED'], ['ACKED'], ['acked']);
  const withPolicy = (d: Draw, words: Words): Words =>
    d.prng.between(0, 5) > 0 ? [...policy(d), ...words] : [...d.maybe(...policy(d)), ...words, ...policy(d)];
  const idList = (d: Draw): Words => {
    const list = d.times(1, 5, () => ids.recent(d));
    return withPolicy(d, ['IDS', d.prng.between(0, 11) > 0 ? String(list.length) : d.integer(-1, 6), ...list]);
  };
  const fields = (d: Draw): Words => ['f', 'v'.repeat(d.prng.between(0, valueBytes))];
  const trim = (d: Draw): Words => withPolicy(d, trimOptions(d, ids, kept));
  return [
    ...Array.from({ length: 7 }, () => add(ids, fields)),
    (d) => ['XGROUP', ...d.one(['CREATE', d.key(), group(d), '0'], ['CREATE', d.key(), group(d), '$'], ['SETID', d.key(), group(d), ids.recent(d)])], // prettier-ignore
    (d) => ['XREADGROUP', 'GROUP', group(d), d.one('ann', 'bob'), 'COUNT', d.one('2', '20'), 'STREAMS', d.key(), '>'],
    (d) => ['XREADGROUP', 'GROUP', group(d), 'ann', ...d.maybe('NOACK'), 'STREAMS', d.key(), '>'],
    (d) => ['XACK', d.key(), group(d), ...d.times(1, 12, () => ids.recent(d))],
    (d) => ['XACKDEL', d.key(), group(d), ...idList(d)],
    (d) => ['XDELEX', d.key(), ...idList(d)],
    (d) => d.one(['XTRIM', d.key(), ...trim(d)], ['XADD', d.key(), ...trim(d), ids.next(d), ...fields(d)]),
    (d) => d.one(['XPENDING', d.key(), group(d)], ['XLEN', d.key()], ['XINFO', 'GROUPS', d.key()]),
  ];
}

t.test('removals treat consumer groups as in Redis 8', (t) => {
  const inspect = (key: string): Words[] => ['g', 'h'].map((group) => ['XPENDING', key, group, '-', '+', '999']);
  return compareWithRedis8(t, {
    'one segment': family(referenceShapes(new Ids(0n, 8), 2, 9), { inspect, keys: ['a', 'b'] }),
    'many segments': family(referenceShapes(new Ids(0n, 25), 1500, 40), { ...KEEPS_STREAM, inspect }),
  });
});
