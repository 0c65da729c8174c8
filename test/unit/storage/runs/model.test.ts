import assert from 'node:assert/strict';
import t from 'tap';
import { createPrng, type Prng } from '../../../../src/base/prng.js';
import { SimulatedFileSystem, type Fault } from '../../../../src/storage/memory/simulated-file-system.js';
import { RunStore, TINY_TUNING } from '../../../../src/storage/runs/index.js';
import { markAt } from '../../../contract/storage-fixture.js';
import { effort, FIRST_SEED, IS_LONG } from '../../../fixtures/effort.js';
import {
  contentOf,
  CountingDisk,
  DIR,
  drawKey,
  drawRange,
  drawWrite,
  install,
  keyAt,
  listed,
  Model,
  openStore,
  text,
} from './fixture.js';

function compare(store: RunStore, model: Model, prng: Prng): void {
  assert.deepEqual(listed(store.range('', null)), model.list());
  for (let probe = 0; probe < 3; probe++) {
    const [start, end] = drawRange(prng);
    assert.deepEqual(listed(store.range(start, end)), model.list(start, end));
    assert.deepEqual(listed(store.range(start, end, true)), model.list(start, end).reverse());
  }
  for (let probe = 0; probe < 20; probe++) {
    const key = drawKey(prng);
    const value = model.pairs.get(key);
    assert.deepEqual(
      [text(store.get(key)), text(store.peek(key)), store.has(key)],
      [value, value, value !== undefined],
    );
  }
}

async function runHistory(seed: number): Promise<void> {
  const prng = createPrng(seed);
  const fs = new CountingDisk();
  const model = new Model();
  const tuning = {
    ...TINY_TUNING,
    fanIn: prng.between(2, 5),
    embeddedBytes: 2 ** prng.between(5, 11),
    adjacentTombstones: prng.between(1, 4),
  };
  const open = (jobs: 'inline' | 'none'): ReturnType<typeof openStore> => {
    return openStore(fs, { jobs, tuning, compresses: seed % 2 === 0 });
  };
  let { failures, host, store } = open('inline');
  let scan: { readonly pairs: Iterator<readonly [string, Uint8Array]>; readonly expected: string[] } | null = null;
  const endScan = (): void => {
    if (scan !== null) assert.deepEqual(listed({ [Symbol.iterator]: () => scan?.pairs ?? [].values() }), scan.expected);
    scan = null;
  };
  for (let index = 2; index < 50; index++) {
    const write = drawWrite(prng);
    await store.write(markAt(index), write.changes, write.dropped);
    model.apply(write);
    for (let turns = prng.between(0, 100); turns > 0; turns--) await Promise.resolve();
    compare(store, model, prng);
    const event = prng.between(0, 24);
    if (event <= 2) {
      endScan();
      await store.close();
      assert.deepEqual([failures, fs.openFiles], [[], 0]);
      ({ failures, host, store } = open(event === 0 ? 'none' : 'inline'));
      assert.equal(store.mark?.index, index);
    } else if (event <= 4) {
      endScan();
      scan = { pairs: store.range('', null), expected: model.list().slice(1) };
      scan.pairs.next();
    } else if (event === 5) await install(store, store, prng.between(0, 1) === 0 ? 'pairs' : 'runs');
  }
  endScan();
  await store.compacted();
  compare(store, model, prng);
  assert.deepEqual(failures, []);
  assert.ok(fs.listSync(DIR).length <= host.stats.tables + 1, 'no file outlives its last use');
  await store.close();
}

t.test('reads equal a map through writes, drops, merges, installs and restarts', async (t) => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(6, 40); seed++) {
    await runHistory(seed).catch((error: unknown) => t.error(error, `seed ${seed}`));
  }
  t.pass('all histories ended');
});

/** Runs a history until `fault` hits operation `failAt`. Returns false if the history has fewer operations. */
async function runUntilFault(seed: number, failAt: number, fault: Fault): Promise<boolean> {
  const prng = createPrng(seed);
  const fs = new SimulatedFileSystem({ failAt, fault });
  const model = new Model();
  /** The content at each mark that may have become durable. */
  const contents = new Map([[0, model.list().join('\n')]]);
  let acknowledged = 0;
  const { store } = openStore(fs);
  const history = async (): Promise<void> => {
    for (let index = 2; index < 10; index++) {
      const write = drawWrite(prng);
      model.apply(write);
      contents.set(index, model.list().join('\n'));
      await store.write(markAt(index), write.changes, write.dropped);
      acknowledged = index;
      if (index === 7) await install(store, store, seed % 4 < 2 ? 'pairs' : 'runs');
    }
    await store.compacted();
  };
  // A crash swallows the callbacks of fsyncs, so the history may never end; all its other steps are microtasks.
  history().catch(() => undefined);
  await new Promise((resolve) => setImmediate(resolve));
  if (!fs.crashed) assert.equal(contentOf(store), contents.get(acknowledged), 'a failure changes nothing');
  const chance = createPrng(failAt);
  const survives = (): boolean => chance.between(0, 1) === 0;
  const check = (disk: SimulatedFileSystem): void => {
    const again = openStore(disk, { jobs: 'none' }).store;
    const index = again.mark?.index ?? 0;
    assert.ok(index >= acknowledged, 'an acknowledged checkpoint survives');
    assert.equal(contentOf(again), contents.get(index));
    acknowledged = index;
  };
  const before = acknowledged;
  check(fs.crash({ survives }));
  acknowledged = before;
  const afterKill = fs.release();
  check(afterKill);
  check(afterKill.crash({ survives }));
  return fs.operations >= failAt;
}

t.test('a crash or an error at any operation leaves a whole checkpoint, at least the acknowledged one', async (t) => {
  const stride = effort(37, 3);
  for (let seed = FIRST_SEED; seed < FIRST_SEED + 2; seed++) {
    for (const [offset, fault] of (['crash after', 'EIO', 'ENOSPC'] as const).entries()) {
      let failAt = 1 + (offset % stride);
      try {
        while (await runUntilFault(seed, failAt, fault)) failAt += stride;
      } catch (error) {
        t.error(error, `seed ${seed}, ${fault} at operation ${failAt}`);
      }
      // Only fixed seeds assert coverage: a new one may draw few writes.
      if (!IS_LONG) t.ok(failAt > 50, `seed ${seed}, ${fault}: ${failAt} operations`);
    }
  }
});

t.test('a store whose removal crashes is whole or absent', async (t) => {
  for (let failAt = 1, isCut = true; isCut; failAt++) {
    let left = Number.POSITIVE_INFINITY;
    const fault = (): Fault | null => (--left === 0 ? 'crash after' : null);
    const later = (complete: () => () => void): void => queueMicrotask(() => complete()());
    const fs = new SimulatedFileSystem({ hooks: { fault, later, onDurable: () => undefined } });
    const { store } = openStore(fs, { jobs: 'none' });
    await store.write(
      markAt(1),
      Array.from({ length: 60 }, (_, at) => [keyAt(at), Buffer.from(`value ${at}`)] as const),
    );
    const whole = contentOf(store);
    await store.close();
    left = failAt;
    try {
      RunStore.remove(fs, DIR);
      isCut = false;
      t.strictSame(fs.listSync(DIR), []);
    } catch {
      const chance = createPrng(failAt);
      const again = openStore(fs.crash({ survives: () => chance.between(0, 1) === 0 })).store;
      t.equal(contentOf(again), again.mark === null ? '' : whole);
    }
  }
});
