/** The logs that record.ts writes. Each starts from an empty group. */
import { latin1Slice, latin1ToBytes } from '../../../native-like/bytes/index.js';
import { assertDefined } from '../../../src/base/assert.js';
import { ADD, expiryValue, PATCH, patchArguments, type Patch } from '../../../src/commands/undo-calls.js';
import { encodeValue, entryName, EXPIRY_NAME, type NamedType } from '../../../src/kv/collections/named-elements.js';
import type { Revision } from '../../../src/base/brand.js';
import { createPrng } from '../../../src/base/prng.js';
import type { ReadChunk, ReadPlace } from '../../../src/commands/chunks.js';
import { COLLECTION_TYPES, type CollectionType } from '../../../src/kv/types.js';
import { drawCommands, FAMILIES, type Words } from '../../fixtures/call-commands.js';
import {
  callsOf,
  COLLECTION_CALLS,
  FIELD_EXPIRY_CALLS,
  GEO_CALLS,
  LATER_CALLS,
  HYPERLOGLOG_CALLS,
  STREAM_REFERENCE_CALLS,
  STRING_CALLS,
  WHOLE_KEY_CALLS,
} from './calls.js';
import { callOf, START_MS, VALUE_BYTES, type Recorder } from './recorder.js';

export interface Scenario {
  readonly name: string;
  /** The first and the last feature level at which the scenario is recorded. */
  readonly levels: readonly [number, number];
  readonly record: (log: Recorder) => void;
}

const PCALL = 'return redis.pcall(unpack(ARGV))';
/** Elements of a packed collection, and of one with several tree nodes, stream segments and chunks. */
const SIZES = { packed: 24, large: 1100 } as const;

function times<T>(length: number, make: (at: number) => T): T[] {
  return Array.from({ length }, (_, at) => make(at));
}

function adding(type: CollectionType, key: string, at: number, value = String(at)): Words {
  const element = `m${at}`;
  return {
    hash: ['HSET', key, element, value],
    list: ['RPUSH', key, element],
    set: ['SADD', key, element],
    zset: ['ZADD', key, String((at % 17) / 2), element],
    stream: ['XADD', key, `${at + 1}-1`, element, value],
  }[type];
}

function fill(log: Recorder, type: CollectionType, size: number): void {
  log.multi(...times(size, (at) => adding(type, 'a', at)), ...times(size / 2, (at) => adding(type, 'b', 2 * at)));
}

function restoreDump(log: Recorder, key: string): void {
  const payload = log.reply(callOf(['DUMP', key])) as Uint8Array;
  log.multi(['RESTORE', 'restored', '5000', latin1Slice(payload, 0, payload.length), 'REPLACE']);
}

/** Copies `a` as MOVE and a restore do. Each chunk is delivered twice. */
function copyInChunks(log: Recorder): void {
  const { loadCall, readChunkCall, readChunkOf } = log.build;
  const target = { key: 'loaded', staging: 'staging', id: 77, replaces: true };
  let place: ReadPlace | null = null;
  for (let index = 0; ; index++) {
    const chunk: ReadChunk = assertDefined(readChunkOf(log.reply(readChunkCall('a', place))), 'the collection exists');
    const load = log.command([loadCall(target, { ...chunk, index })]);
    log.entry(load, load);
    if (chunk.isLast) return;
    place = chunk.next;
  }
}

function collectionScenarios(type: CollectionType): readonly Scenario[] {
  const calls = [...COLLECTION_CALLS[type], ...WHOLE_KEY_CALLS];
  const sized = Object.entries(SIZES).flatMap(([size, count]): Scenario[] => [
    {
      name: `${size} ${type}`,
      levels: [2, Infinity],
      record(log) {
        fill(log, type, count);
        for (const words of calls) log.multi(words);
        restoreDump(log, 'a');
        copyInChunks(log);
        log.multi(['DEL', 'a'], ['FLUSHDB'], adding(type, 'a', 0));
      },
    },
    {
      name: `${size} ${type} in one transaction, and in scripts`,
      levels: [2, Infinity],
      record(log) {
        fill(log, type, count);
        log.multi(...calls, ['FLUSHALL']);
        fill(log, type, count);
        for (const words of calls) log.script(PCALL, ...words);
      },
    },
  ]);
  const growing = (log: Recorder): void => {
    for (let at = 0; at < 600; at += 20) log.multi(...times(20, (step) => adding(type, 'a', at + step)));
  };
  return [...sized, { name: `a growing ${type}`, levels: [2, Infinity], record: growing }];
}

function expiringFields(log: Recorder): void {
  for (const count of Object.values(SIZES)) {
    fill(log, 'hash', count);
    log.multi(...times(count / 2, (at) => ['HPEXPIRE', 'b', String(7 * (at % 90)), 'FIELDS', '1', `m${2 * at}`]));
    for (const words of FIELD_EXPIRY_CALLS) log.multi(words);
    copyInChunks(log);
    for (const limit of ['2', '4096'])
      log.entry(log.command([callOf(['hash.reclaim', limit, 'a', 'z', 'b', 'loaded'])]));
    log.nowMs += 1000;
    log.entry();
    log.multi(['FLUSHDB']);
  }
}

/** The order of small sets, the times of consumers, and the counters of a group behind a trim. */
function redis74(log: Recorder): void {
  const lines = `SADD s 3 1 2; SADD s c a b; SREM s 1 c; SPOP s; SSCAN s 0 COUNT 1; OBJECT ENCODING s; RPUSH l x; OBJECT ENCODING l;
    HSET h f v g v; HPEXPIRE h 1001 FIELDS 1 f; HTTL h FIELDS 1 f; HEXPIRE h 0 FIELDS 1 g; OBJECT ENCODING h;
    XGROUP CREATE a g 0 MKSTREAM ENTRIESREAD 0; XREADGROUP GROUP g idle STREAMS a >; XADD a 1 f v; XADD a 2 f v; XADD a 3 f v;
    XTRIM a MAXLEN 2; XINFO GROUPS a; XREADGROUP GROUP g busy STREAMS a >; XAUTOCLAIM a g busy 9999 0; XDEL a 3; XSETID a 2;
    XINFO CONSUMERS a g`;
  for (const line of lines.split(/;\s+/)) log.multi(line.split(' '));
  log.multi(['SADD', 's', ...times(130, (at) => `m${at}`)], ['SREM', 's', 'b', '3'], ['SMEMBERS', 's']);
  copyInChunks(log);
}

/** Victims that are absent, persistent, unpacked, or written since the leader's choice. */
function eviction(log: Recorder): void {
  log.multi(['SET', 'a', '1'], ['SET', 'b', '1', 'EX', '99'], ['SET', 'c', '1'], ['RPUSH', 'd', 'v'.repeat(5000)]);
  log.multi(['SET', 'c', '2', 'EX', '99']);
  for (const scope of ['volatile', 'allkeys'])
    log.entry(log.command([callOf(['key.evict', scope, ...['a', 'b', 'c', 'd', 'e'].flatMap((key) => [key, '1'])])]));
}

/** Puts that ask for the mark, that have the form of a released client's lease, and that only resemble one. */
function lockMarks(log: Recorder): void {
  log.multi(['SET', 'a', '1']);
  const lease = { op: 'put', value: latin1ToBytes('v'), ttlMs: 9000, condition: { kind: 'absent' } } as const;
  for (const key of ['asked', 'election:{a}:0123456789_-', 'lock:{a}:0123456789_-']) {
    log.entry({ operations: [{ ...lease, key, isLock: key === 'asked' }] });
  }
}

/** Leases of each kind: their renewals, a downtime that only the registration outlasts, and their expiry. */
function leases(log: Recorder): void {
  const put = { op: 'put', value: latin1ToBytes('v'), ttlMs: 9000, isLock: true } as const;
  const { level } = log;
  log.multi(['SET', 'a', '1']);
  log.entry({ operations: [{ ...put, key: 'plain' }], level });
  log.entry({ operations: [{ ...put, key: 'lock:{a}:~0000000000000000', lease: 'queued' }], level });
  log.entry({ operations: [{ ...put, key: 'service', lease: 'registered' }], level });
  const keys = ['a', 'plain', 'lock:{a}:~0000000000000003', 'service'];
  const read = (): unknown => log.multi(...keys.map((key) => ['PTTL', key]), ['DBSIZE']);
  for (const offset of [0, 1]) {
    log.nowMs += 2000;
    const renewals = keys.map(
      (key, at) => ({ op: 'renew', key, revision: (at + offset) as Revision, ttlMs: 8000 }) as const,
    );
    log.entry({ operations: renewals, level });
    read();
  }
  log.nowMs += 20_000;
  log.entry({ operations: [], downtimeMs: 19_000, level });
  read();
  log.nowMs += 20_000;
  read();
}

/** Private values of each kind, failed conditions, and an import that outlasts its expiries. */
function privateRecords(log: Recorder): void {
  const run = (lines: string): unknown => log.entry(log.command(callsOf(lines).map(callOf)));
  run('SET a 1; import.begin {0} 0; import.begin {0} 1');
  run(`SET s 1 PXAT 5; HSET h f v; HPEXPIREAT h 5 FIELDS 1 f; RPUSH a ${'v'.repeat(5000)}; import.count {0}`);
  run('private.set group:m{0} 1; private.get group:m{1}; private.store value:s v 5; private.copy transit:h h');
  for (const value of ['2', '1'])
    run(`private.check group:m{0} ${value}; private.take value:a a; private.dump value:a`);
  run('private.check group:m{0} 1; INCR s; INCR h');
  run('private.live value:a; private.give value:a a');
  const chunk = assertDefined(log.build.readChunkOf(log.reply(log.build.readChunkCall('a', null))), 'the list exists');
  const target = { key: 'value:b', staging: 'staging', id: 7, replaces: false, isPrivate: true };
  log.entry(log.command([log.build.loadCall(target, { ...chunk, index: 0 })]));
  run('import.end {0}');
  run('private.give value:s t; private.reclaim value:s; private.reclaim value:b; private.del group:m{0}');
  run('FLUSHDB');
}

/** The conditions of an undo, and the requests that a rewind's fence refuses and admits. */
function reverts(log: Recorder): void {
  const run = (lines: string): unknown => log.entry(log.command(callsOf(lines).map(callOf)));
  const put = { op: 'put', key: 'a', value: latin1ToBytes('plain') } as const;
  run(`SET s 1; RPUSH a ${'v'.repeat(5000)}`);
  const chunk = assertDefined(log.build.readChunkOf(log.reply(log.build.readChunkCall('a', null))), 'the list exists');
  const loadOf = (index: number) => ({
    ...log.build.loadCall({ key: 'b', staging: 'staging', id: 7, replaces: true }, { ...chunk, index }),
    name: 'revert.load',
  });
  for (const revision of [7, 1]) run(`revert.check s ${revision}; revert.check t 0; revert.put s 2 0; DEL t`);
  run(`revert.put s 3 5; revert.put t 3 ${START_MS + 60_000}`);
  for (const index of [1, 0]) log.entry(log.command([loadOf(index)]));
  run('rewind.close group:rewind 5');
  log.entry({ operations: [put] }, { operations: [{ ...put, ttlMs: 9000 }] }, log.command([callOf(['INCR', 'n'])]));
  for (const id of [4, 5]) run(`rewind.hold a ${id}; DEL a`);
  for (const step of ['open group:rewind 4', 'open group:rewind 5', 'close group:rewind 5']) {
    run(`rewind.${step}`);
    run('INCR n');
  }
  run('rewind.hold b 5; DEL b');
}

/** One call with several strings, of which one replaces a list and one has expired. */
function restoredStrings(log: Recorder): void {
  for (const lines of ['RPUSH a 1; SET b 1', `revert.put a 2 0 b 2 5 c 2 ${START_MS + 60_000}`])
    log.entry(log.command(callsOf(lines).map(callOf)));
}

/** The writes of COPY from another keyspace, to keys that exist and that do not. */
function copiedKeys(log: Recorder): void {
  const run = (lines: string): unknown => log.entry(log.command(callsOf(lines).map(callOf)));
  run(`RPUSH a ${'v'.repeat(5000)}; copy.put s 1 0 0; copy.put s 2 0 0; copy.put t 1 0 5`);
  run(`copy.put s 3 1 ${START_MS + 60_000}`);
  const chunk = assertDefined(log.build.readChunkOf(log.reply(log.build.readChunkCall('a', null))), 'the list exists');
  for (const replaces of [false, true]) {
    const target = { key: 's', staging: 'staging', id: 7, replaces, isCopy: true };
    log.entry(log.command([log.build.loadCall(target, { ...chunk, index: 0 })]));
  }
}

/** The patches and additions of an undo, of each type, with conditions that hold and that fail. */
function undoneElements(log: Recorder): void {
  const run = (lines: string): unknown => log.entry(log.command(callsOf(lines).map(callOf)));
  const [x, one] = ['x', '1'].map(latin1ToBytes) as [Uint8Array, Uint8Array];
  const patch = (key: string, type: NamedType, ...elements: Patch['elements']): unknown =>
    log.entry(log.command([{ name: PATCH, args: patchArguments({ key, type, createdUntilMs: 0, elements }) }]));
  const entry = (ms: number): Patch['elements'][number] => {
    const id = { ms, seq: 0 };
    return [entryName(id), null, encodeValue([{ kind: 'entry', id, fields: [x, one] }])];
  };
  run('HSET h n 1 y 2; ZADD z 1 n; SET n 1; XADD x 5-0 a 1; XADD x 9-0 a 2; XGROUP CREATE x g 0');
  const field = encodeValue([{ kind: 'field', field: x, value: one, expiresAtMs: START_MS + 60_000 }]);
  patch('h', 'hash', ['mx', null, field], [EXPIRY_NAME, null, expiryValue(START_MS + 90_000)]);
  patch('h', 'hash', ['mx', field, null], ['my', field, null]);
  patch('s', 'set', ['mx', null, encodeValue([{ kind: 'value', value: x }])]);
  patch('z', 'zset', ['mx', null, encodeValue([{ kind: 'scored', member: x, score: -0 }])]);
  const group = { kind: 'group', group: x, lastDeliveredId: { ms: 5, seq: 0 }, entriesRead: null } as const;
  patch('x', 'stream', ...[1, 7, 12].map(entry), ['gx', null, encodeValue([group])]);
  for (const [key, type, name] of [
    ['n', 'string', ''],
    ['h', 'hash', 'mn'],
    ['z', 'zset', 'mn'],
  ] as const) {
    const args = [key, type, name, '-2.5', '1', '2', String(START_MS), `mark{${key}}`].map(latin1ToBytes);
    for (const _ of times(2, String)) log.entry(log.command([{ name: ADD, args }]));
  }
  run('HGETALL h; ZRANGE z 0 -1 WITHSCORES; GET n; XRANGE x - +');
}

/** Hashes whose sizes differ by one byte, on both sides of the packing bound. */
function packingBound(log: Recorder): void {
  log.multi(...times(64, (at) => ['HSET', `h${at}`, 'f', 'v'.repeat(4050 + at)]));
}

function strings(log: Recorder): void {
  for (const words of STRING_CALLS) log.multi(words);
  log.multi(...STRING_CALLS);
  for (const words of STRING_CALLS) log.script(PCALL, ...words);
  log.multi(['SET', 'a', 'text'.repeat(20)], ['HSET', 'hash', 'f', '1'], ['NOSUCH']);
  restoreDump(log, 'a');
  log.script("redis.call('INCR', 'n') redis.call('SETEX', 't', 1, redis.call('TIME')[2]) redis.call('INCR', 'a')");
  for (const value of ['1', '2']) {
    const guards = [{ key: 'n', condition: { kind: 'value', value: latin1ToBytes(value) } }] as const;
    log.entry({ ...log.command([callOf(['APPEND', 'a', value])]), guards });
  }
  log.entry(log.command([callOf(['SORT', 'none', 'BY', 'w_*', 'STORE', 'a'])], { isPartition: true }));
  log.nowMs += 10_000;
  log.entry();
}

/** Calls with odd and malformed arguments. */
function drawn(log: Recorder): void {
  const prng = createPrng(log.level);
  for (const family of Object.values(FAMILIES)) {
    for (let entry = 0; entry < 20; entry++) {
      log.entry(...drawCommands(prng, family, START_MS, 10).map((words) => log.command([callOf(words)])));
    }
    log.multi(['FLUSHDB']);
  }
}

/** A call that meets a size limit fails alone, and the rest of its transaction takes effect. */
function sizeLimits(log: Recorder): void {
  const [fits, over] = ['v'.repeat(100), 'v'.repeat(101)];
  const calls = callsOf(`
    SET a 1; SET b ${fits}; SET c ${over}; APPEND b v; SETRANGE a 100 v; SETBIT a 800 1; MSET d 1 e ${over}; SET ${over} 1
    RENAME a ${over}; HSET h f ${fits}; HSET h g 1 f ${over}; RPUSH l 1 ${over}; SADD s ${over}; ZADD z 1 ${over}
    XADD x * f ${over}; PFADD p 1; PFDEBUG TODENSE p; INCR a
  `);
  const list = [...calls, ['SET', '', '1']].map(callOf);
  log.entry(log.command(list, { keyBytes: 100, valueBytes: 100 }));
  log.entry(log.command(list, { keyBytes: 100, valueBytes: 100, isEffects: true }));
}

/** The size is the number of bytes whose bits are counted. */
function workBudget(log: Recorder): void {
  log.multi(['MSET', 'a', 'ab'.repeat(500), 'b', 'ba'.repeat(500)], ['SETRANGE', 'large', '1000000', 'v']);
  const calls = (size: number): Words[] => [
    ['INCR', 'before'],
    ['LCS', 'a', 'b', 'LEN'],
    ...times(Math.floor(size / 1_000_000), () => ['BITCOUNT', 'large', '1', '-1']),
    ['BITCOUNT', 'large', '0', String(size % 1_000_000)],
    ['INCR', 'after'],
  ];
  log.aroundBudget(calls, 400_000_000);
}

function stagingBudget(log: Recorder): void {
  log.multi(['SETRANGE', 'large', String(VALUE_BYTES - 2000), 'v']);
  const calls = (size: number): Words[] => [
    ['HSET', 'hash', ...times(500, (at) => [`f${at}`, 'v']).flat()],
    ...times(128, (at) => ['COPY', 'large', `c${at}`]),
    ['SETRANGE', 'rest', String(size), 'v'],
  ];
  log.aroundBudget(calls, VALUE_BYTES - 1, ['DEL', 'hash', 'rest', ...times(128, (at) => `c${at}`)]);
}

/** The bounds of a reply decide how many elements a pop removes, and how much a read is charged. */
function replyBounds(log: Recorder): void {
  const push = ['RPUSH', 'list', ...times(25_000, () => 'v')];
  log.entry(...[...times(10, () => push), ['LPOP', 'list', '250000']].map((words) => log.command([callOf(words)])));
  log.multi(['LPOP', 'list', '240000'], ['LLEN', 'list'], ['DEL', 'list']);
  log.multi(['SADD', 'set', 'v'.repeat(100_000)], ['SRANDMEMBER', 'set', '-1000'], ['DEL', 'set']);
}

export const SCENARIOS: readonly Scenario[] = [
  { name: 'strings and keys', levels: [1, Infinity], record: strings },
  { name: 'drawn calls', levels: [1, Infinity], record: drawn },
  ...COLLECTION_TYPES.flatMap(collectionScenarios),
  { name: 'expiring hash fields', levels: [3, Infinity], record: expiringFields },
  { name: 'the packing bound', levels: [2, Infinity], record: packingBound },
  {
    name: 'HyperLogLog',
    levels: [2, Infinity],
    record: (log) => HYPERLOGLOG_CALLS.forEach((words) => log.multi(words)),
  },
  { name: 'geo', levels: [3, Infinity], record: (log) => GEO_CALLS.forEach((words) => log.multi(words)) },
  { name: 'later options', levels: [3, Infinity], record: (log) => LATER_CALLS.forEach((words) => log.multi(words)) },
  { name: 'Redis 7.4', levels: [4, Infinity], record: redis74 },
  { name: 'eviction', levels: [4, Infinity], record: eviction },
  {
    name: 'stream references',
    levels: [5, Infinity],
    record: (log) => STREAM_REFERENCE_CALLS.forEach((words) => log.multi(words)),
  },
  { name: 'lock marks', levels: [5, Infinity], record: lockMarks },
  { name: 'private records', levels: [5, Infinity], record: privateRecords },
  { name: 'leases', levels: [7, Infinity], record: leases },
  { name: 'undo and rewind', levels: [9, Infinity], record: reverts },
  { name: 'restored strings', levels: [10, Infinity], record: restoredStrings },
  { name: 'copied keys', levels: [10, Infinity], record: copiedKeys },
  { name: 'undone elements', levels: [10, Infinity], record: undoneElements },
  { name: 'size limits', levels: [1, 2], record: sizeLimits },
  { name: 'the work budget', levels: [1, 2], record: workBudget },
  { name: 'the staging budget', levels: [1, 2], record: stagingBudget },
  { name: 'the bounds of replies', levels: [2, 2], record: replyBounds },
];
