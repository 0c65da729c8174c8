/** Random commands on large strings, between checkpoints, restarts and reads of old versions, against a map of buffers. */
import assert from 'node:assert/strict';
import t from 'tap';
import type { Revision } from '../../../src/base/brand.js';
import { createPrng, type Prng } from '../../../src/base/prng.js';
import { valueOf } from '../../../src/commands/arguments.js';
import { Budget, UNLIMITED } from '../../../src/commands/budget.js';
import { callNamed, runCall } from '../../../src/commands/table.js';
import { StagedTransaction, type KeysBelow } from '../../../src/commands/transaction.js';
import { CacheBudget } from '../../../src/kv/cache.js';
import { ChangeHistory } from '../../../src/kv/history.js';
import { PREFIX, PREFIX_END, type FrozenRecords } from '../../../src/kv/records.js';
import { KvState } from '../../../src/kv/state.js';
import { pageCount, pageRecord, STORED_PAGE_BYTES, UNPAGED_BYTES_MAX } from '../../../src/kv/stored-string.js';
import type { Item } from '../../../src/kv/types.js';
import { Projection } from '../../../src/replica/groups/execution/projection.js';
import { SUPPORTED_LEVEL } from '../../../src/state-machine/supported-level.js';
import { FIRST_SEED } from '../../fixtures/effort.js';
import { MapBase } from './support.js';

const KEYS = ['a', 'a\0', 'a\0\0', 'b'];
const LENGTHS = [3, 5000, UNPAGED_BYTES_MAX, UNPAGED_BYTES_MAX + 1, 3 * STORED_PAGE_BYTES, 70_000, 100_000];
const NONE = Buffer.alloc(0);
const TIME_MS = 1_800_000_000_000;

type Values = ReadonlyMap<string, Buffer>;

interface Call {
  readonly words: readonly (string | number | Buffer)[];
  /** Absent for a reply that the test ignores. */
  readonly reply?: Buffer | number | null;
  readonly after: Values;
}

function pick<T>(random: Prng, choices: readonly T[]): T {
  return choices[random.between(0, choices.length - 1)] as T;
}

function drawCall(random: Prng, before: Values): Call {
  const [key, other] = [pick(random, KEYS), pick(random, KEYS)];
  const old = before.get(key);
  const value = old ?? NONE;
  const after = new Map(before);
  const fresh = (length: number): Buffer => Buffer.alloc(length, `${random.uint32()}.`);
  const anywhere = random.between(0, value.length + pick(random, [0, 0, 0, 100, 40_000]));
  const at = pick(random, [anywhere, anywhere, Math.max(0, anywhere - (anywhere % STORED_PAGE_BYTES) - 2)]);
  const write = (offset: number, bytes: Buffer): number => {
    const edited = Buffer.concat([value], Math.max(value.length, offset + bytes.length));
    edited.set(bytes, offset);
    after.set(key, edited);
    return edited.length;
  };
  const part = fresh(pick(random, [1, 8, 8, 1500, 20_000]));
  const end = at + part.length;
  const kind = random.between(0, 39);
  if (kind < 4 || value.length > 200_000) {
    after.set(key, fresh(pick(random, LENGTHS)));
    return { words: ['set', key, after.get(key) as Buffer], after };
  }
  if (kind < 13) return { words: ['setrange', key, at, part], reply: write(at, part), after };
  if (kind < 17) return { words: ['append', key, part], reply: write(value.length, part), after };
  if (kind < 20) {
    const byte = value[at] ?? 0;
    write(at, Buffer.of(byte ^ 1));
    return { words: ['setbit', key, 8 * at + 7, ~byte & 1], reply: byte & 1, after };
  }
  if (kind < 24) return { words: ['expire', key, 100_000 + at], reply: Number(old !== undefined), after };
  if (kind < 29) return { words: ['getrange', key, at, end - 1], reply: value.subarray(at, end), after };
  if (kind < 31) return { words: ['getbit', key, 8 * at + 7], reply: (value[at] ?? 0) & 1, after };
  if (kind < 33) return { words: ['strlen', key], reply: value.length, after };
  if (kind === 33) return { words: ['getex', key, 'ex', 100_000], reply: old ?? null, after };
  if (kind < 38 && old !== undefined && key !== other) {
    after.set(other, old);
    if (kind === 34) return { words: ['copy', key, other, 'replace'], reply: 1, after };
    after.delete(key);
    return { words: ['rename', key, other], after };
  }
  if (kind === 39 && random.between(0, 2) === 0) return { words: ['flushdb'], after: new Map() };
  return { words: ['del', key], reply: Number(after.delete(key)), after };
}

function stage(below: KeysBelow, { reply, words: [name, ...words] }: Call): StagedTransaction {
  const tx = new StagedTransaction(below, {
    level: SUPPORTED_LEVEL,
    valueBytes: 1 << 23,
    budget: new Budget(UNLIMITED),
  });
  const args = words.map((word) => (typeof word === 'object' ? word : Buffer.from(`${word}`, 'latin1')));
  if (name === 'flushdb') tx.clear();
  else {
    const found = runCall(tx, callNamed(name as string), args);
    if (reply instanceof Buffer) assert.ok(reply.equals(found as Uint8Array), `the reply of ${name as string}`);
    else if (reply !== undefined) assert.equal(found, reply);
  }
  return tx;
}

function assertValue(item: Item | null | undefined, expected: Buffer | undefined, what: string): void {
  assert.ok(item === null || item === undefined ? expected === undefined : expected?.equals(valueOf(item)), what);
}

/** A leader that predicts each call, and applies it later. */
class World {
  readonly #random: Prng;
  readonly #base = new MapBase();
  readonly #unapplied: Call[] = [];
  readonly #versions = new Map<number, Values>();
  #state!: KvState;
  #history!: ChangeHistory;
  #projection!: Projection;
  #applied: Values = new Map();
  #index = 0;
  #frozen: { readonly records: FrozenRecords; readonly values: Values } | null = null;

  constructor(random: Prng) {
    this.#random = random;
    this.#open(0 as Revision);
  }

  #open(revision: Revision): void {
    const meta = { revision, size: this.#applied.size, timeMs: TIME_MS, level: SUPPORTED_LEVEL };
    this.#state = new KvState(this.#base, meta, new CacheBudget(pick(this.#random, [0, 0, 200_000, 10_000_000])));
    this.#history = this.#state.history = new ChangeHistory(revision);
    this.#projection = new Projection(this.#state, () => undefined);
  }

  step(): void {
    const kind = this.#random.between(0, 99);
    if (kind < 35) this.#predict();
    else if (kind < 72) this.#apply();
    else if (kind < 92) this.#advanceCheckpoint(kind === 72);
    else if (kind < 93) this.#scan();
    else if (kind < 95) this.#readVersion(this.#random.between(this.#history.first, this.#history.last + 1));
    else if (kind < 99) this.#history.trim(this.#random.between(0, 30), Infinity);
    else this.restart();
  }

  #predict(): void {
    const call = drawCall(this.#random, this.#unapplied.at(-1)?.after ?? this.#applied);
    this.#projection.begin(TIME_MS);
    this.#projection.commit(stage(this.#projection, call));
    this.#projection.end(this.#index + this.#unapplied.push(call));
  }

  #apply(): void {
    const call = this.#unapplied.shift();
    if (call === undefined) return;
    const tx = stage(this.#state, call);
    if (tx.hasChanges) this.#state.commit(tx);
    this.#versions.set(this.#state.revision, (this.#applied = call.after));
    this.#projection.dropUpTo(++this.#index);
  }

  #advanceCheckpoint(fails = false): void {
    const frozen = this.#frozen;
    this.#frozen = frozen === null ? { records: this.#state.freeze(), values: this.#applied } : null;
    if (frozen === null) return;
    if (fails) {
      Array.from(frozen.records.changes());
      return this.#state.abandonFreeze();
    }
    this.#base.flush(frozen.records);
    this.#state.thaw();
    const large = [...frozen.values].filter(([, { length }]) => length > UNPAGED_BYTES_MAX);
    const pages = large.flatMap(([key, { length }]) =>
      Array.from({ length: pageCount(length) }, (_, at) => pageRecord(key, at)),
    );
    const stored = (kind: 'page' | 'paged'): string[] =>
      Array.from(this.#base.range(PREFIX[kind], PREFIX_END[kind]), ([key]) => key);
    assert.deepEqual(stored('paged'), large.map(([key]) => PREFIX.paged + key).sort());
    assert.deepEqual(stored('page'), pages.sort());
  }

  #scan(): void {
    const { items } = this.#state.scan({ start: '', end: null, limit: KEYS.length, maxBytes: Infinity });
    assert.equal(items.length, this.#applied.size);
    for (const [key, item] of items) assertValue(item, this.#applied.get(key), 'a scanned value');
  }

  #readVersion(revision: number): void {
    if (revision > this.#history.last) return;
    for (const { item, key } of this.#history.at(revision as Revision))
      assertValue(item, this.#versions.get(revision)?.get(key), `the version of revision ${revision}`);
  }

  restart(): void {
    while (this.#unapplied.length > 0) this.#apply();
    for (let steps = this.#frozen === null ? 2 : 3; steps > 0; steps--) this.#advanceCheckpoint();
    for (let { first } = this.#history; first <= this.#history.last; first++) this.#readVersion(first);
    const stored = new KvState(this.#base, { revision: this.#state.revision, size: this.#applied.size });
    for (const key of KEYS) assertValue(stored.get(key), this.#applied.get(key), 'the stored value');
    this.#open(this.#state.revision);
  }
}

t.test('replies, old versions and the stored pages equal the model', async (t) => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + 40; seed++) {
    const world = new World(createPrng(seed));
    t.doesNotThrow(() => {
      for (let step = 0; step < 1000; step++) world.step();
      world.restart();
    }, `seed ${seed}`);
  }
});
