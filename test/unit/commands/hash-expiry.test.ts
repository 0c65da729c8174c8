import { deepStrictEqual, ok } from 'node:assert/strict';
import t from 'tap';
import { eventsOf } from '../../../src/commands/events.js';
import { createPrng } from '../../../src/base/prng.js';
import { limitsOf } from '../../../src/commands/budget.js';
import { loadCall, readChunkCall, readChunkOf, type ReadChunk } from '../../../src/commands/chunks.js';
import { readCall } from '../../../src/commands/read.js';
import { callNamed } from '../../../src/commands/table.js';
import { stageCalls } from '../../../src/commands/execute.js';
import { timeBatch, withTime } from '../../../src/kv/batch-time.js';
import { ChunkBuilder, elementsOf, type Element } from '../../../src/kv/collections/chunk.js';
import { PREFIX, PREFIX_END, type FrozenState } from '../../../src/kv/records.js';
import type { KvState } from '../../../src/kv/state.js';
import type { CallRequest, Command, CommandResult } from '../../../src/kv/types.js';
import type { Reply } from '../../../src/lua/reply.js';
import { KvStateMachine } from '../../../src/state-machine/index.js';
import { Draw, type Words } from '../../fixtures/compare-types.js';
import { effort, FIRST_SEED } from '../../fixtures/effort.js';
import { applyAll, batchOf, bytes, MapBase, put } from '../kv/support.js';
import { plain } from '../lua/support.js';
import { callsOf } from './large-calls.js';

const START_MS = 1_800_000_000_000;

const callOf = ([name = '', ...args]: Words): CallRequest => ({ name, args: args.map(bytes) });
const names = (count: number, from = 0): string[] => Array.from({ length: count }, (_, at) => `f${from + at}`);
const fields = (list: Words): Words => ['fields', String(list.length), ...list];
const pairs = (list: Words, value = 'v'): Words => ['fields', String(list.length), ...list.flatMap((f) => [f, value])];

/** A state machine whose time the test sets. */
class Group {
  readonly base = new MapBase();
  kv = KvStateMachine.open(this.base, null);
  nowMs = START_MS;
  #frozen: FrozenState | null = null;

  apply(command: Command): CommandResult {
    return applyAll(this.kv, withTime(batchOf(command), this.nowMs))[0] as CommandResult;
  }

  call(call: CallRequest, level = 3): Reply {
    return this.apply({ operations: [], calls: { ...callsOf([call]), level } }).replies?.[0] ?? null;
  }

  write(words: Words | string): unknown {
    return plain(this.call(callOf(typeof words === 'string' ? words.split(' ') : words)));
  }

  read(words: Words | string): unknown {
    const { args, name } = callOf(typeof words === 'string' ? words.split(' ') : words);
    return plain(readCall(this.kv.reader, callNamed(name), args));
  }

  pass(ms: number): void {
    this.kv.applyBatch(timeBatch((this.nowMs += ms)), null);
  }

  /** Applies what a leader would log. Returns the number of reclaimed fields; null if there was nothing to log. */
  reclaim(): unknown {
    const command = this.kv.reclaimCommand();
    return command && this.apply(command).replies?.[0];
  }

  /** Begins a checkpoint, or ends the one that has begun in the given way. */
  advanceCheckpoint(end: 'thaw' | 'abandon'): void {
    const frozen = this.#frozen;
    this.#frozen = frozen === null ? this.kv.freeze() : null;
    if (frozen === null) return;
    if (end === 'abandon') return this.kv.abandonFreeze();
    this.base.flush(frozen);
    this.kv.thaw();
  }

  restart(): void {
    if (this.#frozen !== null) this.advanceCheckpoint('thaw');
    const frozen = this.kv.freeze();
    this.base.flush(frozen);
    this.kv = KvStateMachine.open(this.base, frozen.meta);
  }

  /** The keyspace events that `work` causes. */
  eventsOf(work: () => unknown): string[] {
    const history = this.kv.keepHistory();
    history.keepsCauses = true;
    const found: string[] = [];
    let at = history.last;
    for (work(); at++ < history.last;) {
      for (const [{ name }, key] of eventsOf(history.at(at), history.causeOf(at))) found.push(`${name} ${key}`);
    }
    return found;
  }
}

t.test('each expired field is counted once, however it is removed', async (t) => {
  const counted = (...steps: (string | number | ((group: Group) => unknown))[]): unknown => {
    const group = new Group();
    group.write('hsetex h px 10 fields 2 a 1 b 2');
    for (const step of steps) {
      if (typeof step === 'string') group.write(step);
      else if (typeof step === 'number') group.pass(step);
      else step(group);
    }
    group.pass(1000);
    group.reclaim();
    return [group.kv.reader.expiredFields, group.kv.reader.expiredKeys];
  };
  t.strictSame(counted(), [2, 0], 'with their hash, which is no expired key');
  t.strictSame(
    counted((group) => group.restart()),
    [2, 0],
    'with a hash in the checkpoint',
  );
  t.strictSame(counted('hset h kept 1'), [2, 0], 'by the leader');
  t.strictSame(counted('hset h kept 1', 10, 'hset h a 3'), [2, 0], 'by a write');
  t.strictSame(counted('hset h kept 1', 10, 'hdel h kept'), [2, 0], 'with the last live field');
  t.strictSame(
    counted('hpexpire h 0 fields 3 a a none', 'hgetex h pxat 1 fields 1 b'),
    [2, 0],
    'by a time in the past',
  );
  t.strictSame(counted('hsetex h pxat 1 fields 2 a 1 c 3'), [3, 0], 'as they are set');
  t.strictSame(counted('hdel h a', 'hpersist h fields 1 b'), [0, 0], 'deleted and persistent fields do not count');
  t.strictSame(counted('pexpire h 5'), [0, 1], 'nor do those of a key that expires first');
});

t.test('a field is absent from the millisecond of its expiry, before it is reclaimed', async (t) => {
  const group = new Group();
  group.write('hset h kept 1 gone 2');
  t.strictSame(group.write('hpexpire h 100 fields 2 gone none'), [1, -2]);
  t.equal(group.kv.nextExpiryMs, START_MS + 100);
  group.pass(99);
  t.strictSame([group.read('hpttl h fields 2 gone kept'), group.read('hlen h'), group.reclaim()], [[1, -1], 2, null]);
  group.pass(1);
  const reads = ['hget h gone', 'hexists h gone', 'hstrlen h gone', 'hlen h', 'hkeys h', 'httl h fields 1 gone'];
  t.strictSame(
    reads.map((line) => group.read(line)),
    [null, 0, 0, 1, ['kept'], [-2]],
  );
  t.strictSame(group.read('hrandfield h -3'), ['kept', 'kept', 'kept']);
  t.strictSame(group.read('hscan h 0 novalues'), ['0', ['kept']]);
  group.write('rpush l h');
  t.strictSame(group.read('sort_ro l by nosort get *->gone get *->kept'), [null, '1']);
  t.equal(group.kv.nextExpiryMs, group.nowMs + 1, 'reads log the time, since a later expiry of this hash is unknown');
  const { modRevision } = group.kv.reader.get('h') ?? {};
  t.strictSame(
    group.eventsOf(() => t.equal(group.reclaim(), 1)),
    ['hexpired h'],
  );
  t.not(group.kv.reader.get('h')?.modRevision, modRevision, 'WATCH, watches and incremental backups see it');
  t.strictSame([group.kv.nextExpiryMs, group.reclaim(), group.read('object encoding h')], [null, null, 'listpackex']);
});

t.test('a write over an expired field starts anew, and publishes the expiry first', async (t) => {
  const group = new Group();
  group.write('hset h kept 1');
  group.write('hsetex h px 10 fields 2 a 5 b 5');
  t.strictSame([group.write('hincrby h a 1'), group.read('hpttl h fields 1 a')], [6n, [10]]);
  group.pass(10);
  t.strictSame(
    group.eventsOf(() => t.equal(group.write('hincrby h a 1'), 1n)),
    ['hexpired h', 'hincrby h'],
  );
  t.strictSame([group.read('httl h fields 2 a b'), group.reclaim()], [[-1, -2], null]);
});

t.test('expired keys and emptied hashes are removed under one revision, each with its own events', async (t) => {
  const group = new Group();
  for (const line of ['set a v px 10', 'hsetex b px 10 fields 1 f v', 'set c v px 10']) group.write(line);
  const { revision } = group.kv.reader;
  t.strictSame(
    group.eventsOf(() => group.pass(10)),
    ['expired a', 'hexpired b', 'del b', 'expired c'],
  );
  t.equal(group.kv.reader.revision, revision + 1);
});

t.test('a hash ends with its last field', async (t) => {
  const group = new Group();
  for (const key of ['h', 'other']) group.write(['hsetex', key, 'px', '10', ...pairs(names(500))]);
  group.write('hpexpire h 20 fields 1 f0');
  t.equal(group.read('pttl h'), -1);
  t.strictSame(
    group.eventsOf(() => group.pass(10)),
    ['hexpired other', 'del other'],
  );
  t.ok(group.kv.keepHistory().at(group.kv.reader.revision)[0]?.hasExpired, 'a watch shows it as an expiry');
  group.kv.hideUntil(START_MS + 20);
  t.strictSame([group.read('exists h'), group.read('type h'), group.read('keys *')], [0, { status: 'none' }, []]);
  group.nowMs += 10;
  t.strictSame([group.write('rpush h x'), group.read('dbsize')], [1, 1]);
  group.restart();
  t.equal([...group.base.range(PREFIX.expiry, PREFIX_END.element)].length, 1, 'only the counter of ids is left');
});

t.test('no request grows with the number of expired fields', async (t) => {
  const group = new Group();
  const count = effort(10_000, 50_000);
  group.write('hset h kept 1');
  for (let at = 0; at < count; at += 5000) group.write(['hsetex', 'h', 'px', '10', ...pairs(names(5000, at))]);
  group.write('hsetex h px 99 fields 1 later 2');
  group.pass(10);
  const limits = { ...limitsOf({ timeMs: 1000, heapBytes: 2 ** 30 }), work: 100_000 };
  const replyOf = (line: string): unknown => {
    const state = group.kv.projectionBase as KvState;
    return plain(
      stageCalls(state, callsOf([callOf(line.split(' '))]), { wantsReplies: true, limits }).replies[0] ?? null,
    );
  };
  const lines = ['hlen h', 'hkeys h', 'hrandfield h 5', 'hdel h kept later', 'hset h f1 v', 'copy h c'];
  t.strictSame(lines.map(replyOf), [2, ['kept', 'later'], ['kept', 'later'], 2, 1, 1]);
  t.matchStrict(replyOf('hrandfield h'), /^(kept|later)$/);
  t.type(replyOf('dump h'), 'string');
  t.matchStrict(replyOf('hscan h 0'), [/^[1-9]/, Array]);
  const batches: unknown[] = [];
  for (let reclaimed = group.reclaim(); reclaimed !== null; reclaimed = group.reclaim()) batches.push(reclaimed);
  t.strictSame(batches, [...Array.from({ length: count >> 12 }, () => 4096), count % 4096]);
});

t.test('HSCAN returns a field that gains or loses its expiry during the iteration', async (t) => {
  const group = new Group();
  const all = names(700);
  group.write(['hsetex', 'h', ...pairs(all)]);
  const seen: string[] = [];
  for (let [cursor, round] = ['', 0]; cursor !== '0'; round++) {
    group.write(['hexpire', 'h', '100', ...fields(all.filter((_, at) => (at + round) % 3 === 0))]);
    group.write(['hpersist', 'h', ...fields(all.filter((_, at) => (at + round) % 3 === 1))]);
    const [next, page] = group.read(['hscan', 'h', cursor || '0', 'count', '100', 'novalues']) as [string, string[]];
    seen.push(...page);
    cursor = next;
  }
  t.strictSame(seen.toSorted(), all.toSorted());
});

t.test('chunks carry expiries, and a staged hash outlives its fields', async (t) => {
  const group = new Group();
  const load = (index: number, isLast: boolean, list: readonly (readonly [string, number?])[], level = 3): unknown => {
    const builder = new ChunkBuilder();
    for (const [name, inMs] of list) {
      const element: Element = { kind: 'field', field: bytes(name), value: bytes('v') };
      builder.add(inMs === undefined ? element : { ...element, expiresAtMs: group.nowMs + inMs });
    }
    const chunk = { type: 'hash', index, isLast, expiresAtMs: null, elements: builder.take() } as const;
    return group.call(loadCall({ key: 'h', staging: 's', id: group.nowMs, replaces: true }, chunk), level);
  };
  t.matchStrict(load(0, true, [['a', 5]], 2), { error: /need feature level 3/ });
  t.strictSame(load(0, false, [['past', -5], ['soon', 5]]), { status: 'staged' }); // prettier-ignore
  group.pass(10);
  t.equal(group.reclaim(), null);
  t.strictSame(load(1, true, [['later', 50]]), { status: 'loaded' });
  t.strictSame([group.read('hkeys h'), group.read('hpttl h fields 1 later'), group.reclaim()], [['later'], [50], 2]);
  const chunk = readChunkOf(group.call(readChunkCall('h', null))) as ReadChunk;
  t.matchStrict(elementsOf(chunk), [{ expiresAtMs: START_MS + 60 }]);
  t.strictSame([load(0, true, [['past', 0]]), group.read('hlen h')], [{ status: 'expired' }, 1]);
});

t.test('options may follow the fields, as in Redis 8', async (t) => {
  const group = new Group();
  t.equal(group.write('hsetex h fields 2 a 1 px 2 px 50 fnx'), 1);
  t.strictSame(group.write('hpexpire h 70 fields 2 a px lt'), [0, 0]);
  t.strictSame([group.write('hgetex h fields 1 px persist'), group.read('hpttl h fields 2 a px')], [['2'], [50, -1]]);
});

t.test('NOVALUES and NOSCORES are syntax errors in entries of level 2', async (t) => {
  const group = new Group();
  group.write('hset h f v');
  group.write('zadd z 1 m');
  for (const line of ['hscan h 0 novalues', 'zscan z 0 noscores']) {
    t.strictSame(group.call(callOf(line.split(' ')), 2), { error: 'ERR syntax error' });
  }
});

/** The fields of each hash, with their values and expiries. */
type Model = Map<string, Map<string, readonly [value: string, atMs: number]>>;

const KEYS = ['a', 'b', 'c'];
const NEVER = Number.POSITIVE_INFINITY;

/** Applies a random write to the group and to the model. */
function change(d: Draw, group: Group, model: Model): void {
  const [key, other] = [d.key(), d.key()];
  const hash = model.get(key) ?? new Map<string, readonly [string, number]>();
  const list =
    d.one(0, 0, 0, 0, 0, 1) === 1 && key === 'a'
      ? names(520)
      : d.times(1, 4, () => `${'f'.repeat(d.one(1, 1, 70))}${d.prng.between(0, 5)}`);
  const [value, ttlMs] = ['v'.repeat(list.length > 4 ? 1 : d.one(1, 2, 1500)), d.one(1, 5, 20, 60)];
  const present = list.filter((name) => hash.has(name));
  const setAll = (of: Words, entryOf: (name: string) => readonly [string, number]): void => {
    for (const name of of) model.set(key, hash.set(name, entryOf(name)));
  };
  const valueOf = (name: string): string => hash.get(name)?.[0] ?? '';
  const writes: readonly (readonly [Words, () => unknown])[] = [
    [['hset', key, ...pairs(list, value).slice(2)], () => setAll(list, () => [value, NEVER])],
    [['hsetex', key, 'px', `${ttlMs}`, ...pairs(list, value)], () => setAll(list, () => [value, group.nowMs + ttlMs])],
    [['hsetex', key, 'keepttl', ...pairs(list, value)], () => setAll(list, (f) => [value, hash.get(f)?.[1] ?? NEVER])],
    [['hpexpire', key, `${ttlMs}`, ...fields(list)], () => setAll(present, (f) => [valueOf(f), group.nowMs + ttlMs])],
    [['hpersist', key, ...fields(list)], () => setAll(present, (f) => [valueOf(f), NEVER])],
    [['hgetdel', key, ...fields(list)], () => list.forEach((name) => hash.delete(name))],
  ];
  const rare: typeof writes = [
    [['flushdb'], () => model.clear()],
    [['del', key], () => model.delete(key)],
    [['copy', key, other, 'replace'], () => hash.size > 0 && model.set(other, new Map(hash))],
    [['rename', key, other], () => model.delete(key) && model.set(other, hash)],
  ];
  if (d.prng.between(0, 40) === 0) {
    group.apply({ operations: [put(key, 'string')] });
    group.write(['del', key]);
    model.delete(key);
    return;
  }
  const [words, effect] = d.one(...(d.prng.between(0, 9) === 0 ? rare : [...writes, ...writes.slice(1, 2)]));
  group.write(words);
  effect();
}

function compare(group: Group, model: Model, key: string): void {
  const hash = model.get(key) ?? new Map<string, readonly [string, number]>();
  const wanted = [...hash.keys()].toSorted();
  deepStrictEqual((group.read(['hkeys', key]) as string[]).toSorted(), wanted);
  deepStrictEqual([group.read(['hlen', key]), group.read(['exists', key])], [hash.size, Number(hash.size > 0)]);
  if (hash.size === 0) return;
  const some = wanted.slice(0, 20);
  const entries = some.map((name) => hash.get(name) ?? ['', 0]);
  deepStrictEqual(
    group.read(['hmget', key, ...some]),
    entries.map(([value]) => value),
  );
  deepStrictEqual(
    group.read(['hpexpiretime', key, ...fields(some)]),
    entries.map(([, atMs]) => (atMs === NEVER ? -1 : atMs)),
  );
  const drawn = group.read(['hrandfield', key, '3']) as string[];
  ok(new Set(drawn).size === Math.min(3, hash.size) && drawn.every((name) => hash.has(name)));
}

function runSeed(seed: number): void {
  const d = new Draw(createPrng(seed), KEYS);
  const group = new Group();
  const model: Model = new Map();
  for (let step = 0; step < 200; step++) {
    // The time passes with an entry of its own, or with the next write.
    const passedMs = d.one(0, 1, 3, 10);
    if (d.one(true, false)) group.pass(passedMs);
    else group.nowMs += passedMs;
    for (const [key, hash] of model) {
      for (const [name, [, atMs]] of hash) if (atMs <= group.nowMs) hash.delete(name);
      if (hash.size === 0) model.delete(key);
    }
    change(d, group, model);
    if (d.prng.between(0, 5) === 0) group.advanceCheckpoint(d.one('thaw', 'thaw', 'abandon'));
    if (d.prng.between(0, 25) === 0) group.restart();
    compare(group, model, d.key());
    if (d.prng.between(0, 3) > 0) continue;
    while (group.reclaim() !== null);
    const hashes = [...model.values()].filter(({ size }) => size > 0);
    const nextMs = Math.min(...hashes.flatMap((hash) => [...hash.values()].map(([, atMs]) => atMs)));
    deepStrictEqual([group.kv.nextExpiryMs ?? NEVER, group.read('dbsize')], [nextMs, hashes.length]);
  }
  group.pass(100);
  while (group.reclaim() !== null);
  group.restart();
  deepStrictEqual([...group.base.range(PREFIX.expiry, PREFIX_END.fieldExpiry)], [], 'no mark is left');
}

t.test('hashes follow a model through checkpoints and restarts, and the index knows their next expiry', async (t) => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(5, 30); seed++)
    t.doesNotThrow(() => runSeed(seed), `seed ${seed}`);
});
