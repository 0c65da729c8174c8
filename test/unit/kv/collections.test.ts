import { isDeepStrictEqual } from 'node:util';
import t from 'tap';
import { latin1Slice } from '../../../native-like/bytes/index.js';
import { createPrng, type Prng } from '../../../src/base/prng.js';
import { readCollection } from '../../../src/commands/read.js';
import type { StagedTransaction } from '../../../src/commands/transaction.js';
import { BatchReader } from '../../../src/kv/batch-reader.js';
import type { Collection, RecordRange } from '../../../src/kv/collections/collection.js';
import { collectionId, collectionLength } from '../../../src/kv/collections/header.js';
import { collectionIn, PACKED_BYTES_MAX } from '../../../src/kv/collections/open-collection.js';
import { keysOfRecords, recordsOfPart, updateOfPart } from '../../../src/kv/split.js';
import { CollectionState } from '../../fixtures/collection-state.js';
import { effort } from '../../fixtures/effort.js';
import { batchOf, bytes, MapBase, put } from './support.js';

type Model = Map<string, Map<string, string>>;

const KEYS = ['a', 'b', 'c'];
const ALL: RecordRange = { start: '', end: null, limit: Number.POSITIVE_INFINITY };
const LARGE = 'x'.repeat(PACKED_BYTES_MAX);

function text(value: Uint8Array | null): string | null {
  return value === null ? null : latin1Slice(value, 0, value.length);
}

function recordsOf(collection: Collection | null, range = ALL): (string | null)[][] {
  return (collection?.scan(range) ?? []).map(([subKey, value]) => [subKey, text(value)]);
}

function expected(records: Map<string, string> | undefined, { end, limit, reverse, start } = ALL): string[][] {
  const found = [...(records ?? [])].filter(([key]) => key >= start && (end === null || key < end));
  found.sort(([one], [other]) => (one < other !== (reverse === true) ? -1 : 1));
  return found.slice(0, limit);
}

function same(found: unknown, wanted: unknown, what: string): void {
  if (!isDeepStrictEqual(found, wanted)) throw new Error(`${what} differs from the model`);
}

function copyOf(model: Model): Model {
  return new Map([...model].map(([key, records]) => [key, new Map(records)]));
}

function subKeyOf(prng: Prng): string {
  return ['\0', 'k', 'kk', '\xff'][prng.between(0, 3)] + `${prng.between(0, 12)}`.repeat(prng.between(0, 1));
}

function edit(prng: Prng, tx: StagedTransaction, model: Model, key: string): void {
  const old = prng.between(0, 9) === 0 || tx.get(key)?.type === undefined ? null : tx.collection(key, 'set');
  const collection = old ?? tx.create(key, 'set');
  const records = (old === null ? undefined : model.get(key)) ?? new Map<string, string>();
  for (let left = prng.between(1, 12); left > 0; left--) {
    const subKey = subKeyOf(prng);
    same(text(collection.get(subKey)), records.get(subKey) ?? null, 'a record');
    if (prng.between(0, 2) === 0) {
      collection.delete(subKey);
      records.delete(subKey);
    } else {
      const value = `${left}`.repeat([0, 3, 200, 1500][prng.between(0, 3)] ?? 0);
      collection.set(subKey, bytes(value));
      records.set(subKey, value);
    }
    const end = prng.between(0, 1) === 0 ? null : subKeyOf(prng);
    const range = { start: subKeyOf(prng), end, limit: prng.between(1, 5), reverse: prng.between(0, 1) === 0 };
    same(recordsOf(collection, range), expected(records, range), 'a scan');
  }
  collection.length = records.size;
  tx.store(collection);
  if (records.size === 0) model.delete(key);
  else model.set(key, records);
}

function call(prng: Prng, tx: StagedTransaction, model: Model): void {
  const key = KEYS[prng.between(0, 2)] ?? '';
  const other = KEYS[prng.between(0, 2)] ?? '';
  const records = key === other ? undefined : model.get(key);
  const kind = prng.between(0, 19);
  if (kind > 5) return edit(prng, tx, model, key);
  if (kind < 3) {
    if (records === undefined) return;
    model.set(other, new Map(records));
    if (kind === 0) return tx.copy(key, other);
    tx.rename(key, other);
  } else if (kind === 3) tx.delete(key);
  else if (kind === 4) tx.put(key, bytes('string'), null);
  else {
    tx.clear();
    model.clear();
  }
  model.delete(key);
}

t.test('collections behave like maps through rollbacks, checkpoints and restarts, and leak no record', async (t) => {
  let unpacked = 0;
  for (let seed = 1; seed <= effort(40, 200); seed++) {
    const prng = createPrng(seed);
    const group = new CollectionState();
    let model: Model = new Map();
    for (let step = 0; step < 60; step++) {
      const frozen = prng.between(0, 7) === 0 ? group.state.freeze() : null;
      group.transact((tx) => {
        for (let left = prng.between(1, 3); left > 0; left--) {
          const before = copyOf(model);
          tx.save(false);
          call(prng, tx, model);
          if (prng.between(0, 5) > 0) continue;
          tx.rollBack();
          model = before;
        }
      });
      if (frozen !== null && prng.between(0, 2) === 0) group.state.abandonFreeze();
      else if (frozen !== null) {
        group.base.flush(frozen);
        group.state.thaw();
      } else if (prng.between(0, 9) === 0) group.restart();
      for (const key of KEYS) same(recordsOf(readCollection(group.state, key)), expected(model.get(key)), key);
    }
    const stored = group.storedElements();
    let owned = 0;
    for (const [key, records] of model) {
      const item = group.state.find(key);
      if (item === null) throw new Error(`${key} is missing`);
      same(collectionLength(item), records.size, 'the length');
      same(recordsOf(collectionIn(group.base, key, item)), expected(records), 'the checkpoint');
      if (collectionId(item) !== 0) owned += 1 + records.size;
    }
    same(stored, owned, `the number of records of seed ${seed}`);
    unpacked += Number(owned > 0);
  }
  t.ok(unpacked > 10, 'many seeds end with unpacked collections');
});

t.test('the children of a split have exactly their own collections, whatever happened during the copy', async (t) => {
  let moves = 0;
  for (let seed = 1; seed <= effort(30, 150); seed++) {
    const prng = createPrng(seed);
    const group = new CollectionState();
    const { base } = group;
    const model: Model = new Map();
    const children = [new MapBase(), new MapBase()];
    for (let pass = 0; pass < 10; pass++) {
      const before = new Map(base.records);
      for (let left = prng.between(1, 8); left > 0; left--) group.transact((tx) => call(prng, tx, model));
      group.checkpoint();
      const records = [...before.keys(), ...base.records.keys()];
      const written = new Set(records.filter((record) => before.get(record) !== base.get(record)));
      for (const [at, child] of children.entries()) {
        const part = { keyOf: keysOfRecords(base), belongs: (key: string) => (key === 'a') === (at === 0) };
        const { changes, dropped } = updateOfPart(base, child, written, part);
        moves += dropped.filter(([owner]) => base.has(owner)).length;
        child.flush({ dropped, changes: () => changes });
        same([...child.range('', null)], [...recordsOfPart(base, part)], `the copy of seed ${seed}`);
        for (const key of model.keys()) {
          const item = group.state.find(key);
          if (item === null || collectionId(item) === 0) continue;
          same(recordsOf(collectionIn(child, key, item)), part.belongs(key) ? expected(model.get(key)) : [], key);
        }
      }
    }
  }
  t.ok(moves > 0, 'a collection was renamed from one child to the other');
});

function withLarge(expiresInMs?: number): CollectionState {
  const group = new CollectionState();
  group.transact((tx) => {
    const collection = tx.create('k', 'list');
    collection.set('only', bytes(LARGE));
    collection.length = 1;
    tx.store(collection);
    if (expiresInMs !== undefined) tx.setExpiry('k', tx.nowMs + expiresInMs);
  });
  return group;
}

function plainPut(): BatchReader {
  const reader = new BatchReader(batchOf({ operations: [put('k', 'v')] }));
  reader.next();
  return reader;
}

const REPLACEMENTS: Record<string, (group: CollectionState) => void> = {
  'a plain put': ({ state }) => void state.put(plainPut(), 0, 0),
  'a blind put': ({ state }) => {
    state.defers = true;
    state.putBlind(plainPut(), 0);
    state.settle(Number.POSITIVE_INFINITY);
  },
};
const AFTER_EXPIRY: typeof REPLACEMENTS = {
  'the removal of an expired key': ({ state }) => state.removeExpired(10),
  'a write to an expired key': (group) => group.transact((tx) => tx.put('k', bytes('v'), null)),
};

for (const [name, replace] of Object.entries({ ...REPLACEMENTS, ...AFTER_EXPIRY })) {
  t.test(`${name} releases the records of a collection`, async (t) => {
    for (const place of ['memtable', 'checkpoint'] as const) {
      const group = withLarge(name in AFTER_EXPIRY ? 10 : undefined);
      if (place === 'checkpoint') group.restart();
      group.state.begin(group.state.timeMs + 20);
      replace(group);
      t.equal(group.state.find('k')?.type, undefined);
      t.ok(group.state.hasDeletes);
      t.equal(group.storedElements(), 0, `in the ${place}`);
    }
  });
}

t.test('deleting, renaming and expiring a collection visit none of its records', async (t) => {
  const group = withLarge();
  group.restart();
  const { visited } = group.base;
  group.transact((tx) => tx.rename('k', 'other'));
  group.transact((tx) => tx.setExpiry('other', tx.nowMs + 1000));
  t.strictSame(text(readCollection(group.state, 'other')?.get('only') ?? null), LARGE);
  group.transact((tx) => tx.delete('other'));
  t.equal(group.base.visited, visited);
  t.equal(group.storedElements(), 0);
});

t.test('a collection that never reached the checkpoint leaves no range tombstone', async (t) => {
  const group = withLarge();
  group.transact((tx) => tx.delete('k'));
  t.strictSame(group.state.freeze().dropped, []);
});

t.test('events: new, the command, and del for a collection that it has emptied', async (t) => {
  const group = new CollectionState();
  const eventsOf = (length: number, event: string): string[] =>
    group.transact((tx) => {
      const collection = tx.collection('k', 'zset') ?? tx.create('k', 'zset');
      collection.length = length;
      tx.store(collection, event);
      return (tx.events ?? []).map(([{ name, type }]) => `${type} ${name}`);
    });
  t.strictSame(eventsOf(1, 'zadd'), ['n new', 'z zadd']);
  t.strictSame(eventsOf(0, 'zrem'), ['z zrem', 'g del']);
  t.strictSame(eventsOf(0, 'zinterstore'), []);
});
