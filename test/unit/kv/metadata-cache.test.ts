import { isDeepStrictEqual } from 'node:util';
import t from 'tap';
import { KeyProbe } from '../../../native-like/key-table/index.js';
import type { Revision } from '../../../src/base/brand.js';
import { createPrng, type Prng } from '../../../src/base/prng.js';
import { withTime } from '../../../src/kv/batch-time.js';
import { CacheBudget, CachedWhole } from '../../../src/kv/cache.js';
import { PACKED_BYTES_MAX } from '../../../src/kv/collections/open-collection.js';
import { LEASES_LEVEL } from '../../../src/kv/feature-level.js';
import { MetadataCache } from '../../../src/kv/metadata-cache.js';
import { PREFIX } from '../../../src/kv/records.js';
import type { Command, Item } from '../../../src/kv/types.js';
import { KvStateMachine, type FrozenState } from '../../../src/state-machine/index.js';
import { effort, FIRST_SEED } from '../../fixtures/effort.js';
import { call, calls } from '../../fixtures/replica/scripts.js';
import { plainResult } from './model.js';
import { applyAll, batchOf, bytes, MapBase, put } from './support.js';

const MIB = 1024 * 1024;
const level = LEASES_LEVEL;

class CountingBase extends MapBase {
  itemReads = 0;

  override get(key: string): Uint8Array | undefined {
    if (key.startsWith(PREFIX.data)) this.itemReads++;
    return super.get(key);
  }
}

function itemOf(version: number, more: Partial<Item> = {}): Item {
  const createRevision = (2 ** 52 + (version % 1000)) as Revision;
  return { source: bytes(''), start: 0, end: 0, createRevision, modRevision: createRevision, version, ...more };
}

const probeOf = (key: string): KeyProbe => new KeyProbe().setText(key);

t.test('the cache keeps plain strings exactly, and forgets a key that holds anything else', async (t) => {
  const cache = new MetadataCache(new CacheBudget(MIB));
  for (const key of ['', '\0\xff', 'k'.repeat(255)]) {
    const expiring = itemOf(2 ** 32 - 1, { expiresAtMs: Number.MAX_SAFE_INTEGER });
    for (const item of [expiring, itemOf(1)]) {
      cache.set(key, item);
      t.strictSame(cache.get(probeOf(key)), item);
    }
    for (const other of [null, itemOf(2 ** 32 + 1), itemOf(2, { type: 'hash' }), itemOf(2, { isLock: true })]) {
      cache.set(key, itemOf(1));
      cache.set(key, other);
      t.equal(cache.get(probeOf(key)), undefined);
    }
  }
  cache.set('k'.repeat(256), itemOf(1));
  t.equal(cache.get(probeOf('k'.repeat(256))), undefined);
});

t.test('the cache stays within its budget, and gives all of it back', async (t) => {
  const KEYS = 20_000;
  for (const [maxBytes, hitsMin, hitsMax] of [
    [0, 0, 0],
    [MIB / 4, KEYS / 10, KEYS / 2],
    [1.25 * MIB, KEYS, KEYS],
  ] as const) {
    const budget = new CacheBudget(maxBytes);
    const cache = new MetadataCache(budget);
    let peakBytes = 0;
    for (let key = 1; key <= KEYS; key++) {
      cache.set(`key:${key}`, itemOf(key));
      peakBytes = Math.max(peakBytes, budget.bytes);
    }
    const found = Array.from({ length: KEYS + 1 }, (_, key) => cache.get(probeOf(`key:${key}`)));
    t.ok(found.every((item, key) => item === undefined || isDeepStrictEqual(item, itemOf(key))));
    const hits = found.filter((item) => item !== undefined).length;
    t.ok(hits >= hitsMin && hits <= hitsMax, `${hits} hits in ${maxBytes} bytes`);
    t.ok(peakBytes <= maxBytes, `a peak of ${peakBytes} bytes`);
    cache.clear();
    t.equal(budget.bytes, 0);
  }
});

t.test('puts read no checkpoint while they overwrite, and new keys alone fill no cache', async (t) => {
  const [base, budget] = [new CountingBase(), new CacheBudget(MIB / 4)];
  const machine = KvStateMachine.open(base, null, undefined, budget);
  /** Writes and flushes 100 keys, whose memtable is too large for the budget. Returns the number of reads. */
  const write = (prefix: string): number => {
    base.itemReads = 0;
    const puts = Array.from({ length: 100 }, (_, key) => ({ operations: [put(prefix + key, 'v'.repeat(4000))] }));
    machine.applyBatch(batchOf(...puts), null);
    base.flush(machine.freeze());
    machine.thaw();
    return base.itemReads;
  };
  t.strictSame(['a', 'b'].map(write), [100, 100]);
  const idleBytes = budget.bytes;
  t.strictSame(['a', 'b', 'a', 'b'].map(write), [100, 100, 0, 0]);
  t.strictSame([write('c'), budget.bytes], [100, idleBytes]);
  t.hasStrict(machine.reader.get('a7'), { createRevision: 8, version: 3 });
});

t.test('the records of deleted keys do not pile up', async (t) => {
  const budget = new CacheBudget(MIB);
  const cache = new MetadataCache(budget);
  for (let key = 0; key < 50_000; key++) {
    cache.set(`session:${key}`, itemOf(2));
    cache.set(`session:${key - 200}`, null);
  }
  t.ok(budget.bytes < 40_000, `${budget.bytes} bytes`);
});

t.test('a flushed memtable evicts the data of an idle group, also while puts overwrite', async (t) => {
  const [base, budget] = [new CountingBase(), new CacheBudget(MIB)];
  const machine = KvStateMachine.open(base, null, undefined, budget);
  const keys = Array.from({ length: 50 }, (_, key) => `k${key}`);
  for (let round = 0; round < 3; round++) {
    machine.applyBatch(batchOf(...keys.map((key) => ({ operations: [put(key, 'v'.repeat(1000))] }))), null);
    base.flush(machine.freeze());
    new CachedWhole(budget).set({ bytes: MIB - 20_000 });
    machine.thaw();
  }
  base.itemReads = 0;
  t.strictSame([keys.every((key) => machine.reader.get(key)?.version === 3), base.itemReads], [true, 0]);
});

function commandOf(prng: Prng): Command {
  const key = `k${prng.between(0, 11)}`;
  const expiring = { op: 'put', key, value: bytes('v'), ttlMs: prng.between(1, 300) } as const;
  const others: readonly Command[] = [
    { operations: [{ op: 'delete', key }] },
    { operations: [{ op: 'append', key, value: bytes('a'), maxBytes: MIB }] },
    { operations: [{ ...expiring, isLock: true, lease: 'registered' }], level },
    { operations: [], level, downtimeMs: 10 },
    calls(call('hset', key, 'field', 'x'.repeat(PACKED_BYTES_MAX + 1))),
    calls(call('persist', key)),
    calls(call('rename', key, `k${prng.between(0, 11)}`)),
  ];
  const kind = prng.between(0, 99);
  if (kind === 0) return calls(call('flushdb'));
  if (kind < 35) return others[kind % others.length] as Command;
  return { operations: [kind < 55 ? expiring : put(key, 'plain')] };
}

t.test('a state with the cache equals one without, through flushes, evictions and abandoned freezes', async (t) => {
  let savedReads = 0;
  for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(30, 500); seed++) {
    const prng = createPrng(seed);
    const [cached, plain] = [new CacheBudget(seed % 3 === 0 ? 3000 : 8000), undefined].map((budget) => {
      const base = new CountingBase();
      return { base, machine: KvStateMachine.open(base, null, undefined, budget), frozen: null as FrozenState | null };
    });
    if (cached === undefined || plain === undefined) throw new Error('there are two states');
    for (let step = 0; step < 150; step++) {
      const commands = Array.from({ length: prng.between(1, 4) }, () => commandOf(prng));
      const payload = withTime(batchOf({ operations: [], level }, ...commands), 1_000_000 + 10 * step);
      const action = prng.between(0, 5);
      const [found, wanted] = [cached, plain].map((side) => {
        const { base, frozen, machine } = side;
        const results = applyAll(machine, payload).map((each) => ('operations' in each ? plainResult(each) : each));
        if (frozen === null) side.frozen = action > 1 ? machine.freeze() : null;
        else if (action > 1) {
          side.frozen = null;
          if (action > 2) base.flush(frozen);
          else Array.from(frozen.changes()); // A flush that fails after it has listed its records.
          if (action > 2) machine.thaw();
          else machine.abandonFreeze();
        }
        return [results, machine.reader.size, [...base.records].toSorted(([a], [b]) => (a < b ? -1 : 1))];
      });
      if (!isDeepStrictEqual(found, wanted)) {
        t.strictSame(found, wanted, `seed ${seed}, step ${step}`);
        return;
      }
    }
    savedReads += plain.base.itemReads - cached.base.itemReads;
  }
  t.ok(savedReads > 1000, `${savedReads} reads were saved`);
});
