import t from 'tap';
import { createPrng } from '../../../../src/base/prng.js';
import { isDiskFull } from '../../../../src/storage/machine-failure.js';
import { RunStore, TINY_TUNING, type RunTuning } from '../../../../src/storage/runs/index.js';
import type { CheckpointChange, KeyRange } from '../../../../src/storage/storage.js';
import { markAt } from '../../../contract/storage-fixture.js';
import { exactly } from '../../../fixtures/patterns.js';
import { contentOf, CountingDisk, DIR, diskBytes, keyAt, openStore } from './fixture.js';
import type { Revision } from '../../../../src/base/brand.js';
import { decodeItem, encodeItem, ITEM_HEADS } from '../../../../src/kv/records.js';
import type { Item } from '../../../../src/kv/types.js';

const VALUE = Buffer.alloc(100, 'v');
const RECORD_BYTES = 6 + keyAt(0).length + VALUE.length;
/** The production policy at a small scale. */
const SCALED: Partial<RunTuning> = {
  blockBytes: 512,
  embeddedBytes: 1024,
  tableBytesMin: 8192,
  runBytesMin: 2048,
  garbageBytesMin: 512,
  stepBytes: 8192,
};

function changesIn(from: number, end: number, value: Uint8Array | null = VALUE): CheckpointChange[] {
  return Array.from({ length: end - from }, (_, at) => [keyAt(from + at), value]);
}

function readsOf(fs: CountingDisk, action: () => unknown): number {
  const before = fs.reads;
  action();
  return fs.reads - before;
}

t.test('a small store is one file, holds no descriptor, and never merges', async (t) => {
  const fs = new CountingDisk();
  const { host, scheduler, store } = openStore(fs, { tuning: {} });
  t.strictSame(fs.listSync(DIR), [], 'an empty store has no file');
  for (let index = 1; index <= 20; index++)
    await store.write(markAt(index), [...changesIn(index, index + 50), [keyAt(index - 1), null]]);
  t.equal(
    readsOf(fs, () => contentOf(store)),
    0,
  );
  t.strictSame(fs.listSync(DIR), ['MANIFEST']);
  t.matchStrict(host.stats, { runs: 1, mergeSteps: 0, garbageBytes: 0 });
  t.strictSame([fs.openFiles, scheduler.timers.size], [0, 0]);
  await store.close();
  const { operations } = fs;
  t.equal([...openStore(fs).store.range('', null)].length, 50);
  t.equal(fs.operations, operations, 'a startup needs no fsync');
});

t.test(
  'a startup reads no table, a missing key no block, and the present keys of a block share one read',
  async (t) => {
    const fs = new CountingDisk();
    const first = openStore(fs, { tuning: SCALED }).store;
    for (let run = 0; run < 4; run++)
      await first.write(
        markAt(run + 1),
        changesIn(0, 2000).filter((_, at) => at % 8 === run),
      );
    await first.close();
    fs.reads = 0;
    const { host, store } = openStore(fs, { tuning: SCALED });
    t.strictSame([fs.reads, host.stats.memoryBytes, host.stats.runs], [1, 0, 4]);
    contentOf(store);
    const keys = changesIn(0, 2000).map(([key]) => key);
    const missed = readsOf(fs, () => keys.filter((_, at) => at % 8 >= 4).map((key) => store.get(key)));
    t.ok(missed < 50, `${missed} false positives in 4,000 probes`);
    const found = readsOf(fs, () => keys.filter((_, at) => at % 8 < 4).map((key) => store.get(key)));
    t.ok(found + missed >= 250 && found < 280, `${found} reads for 1,000 keys in 250 blocks`);
    t.equal(store.get(keyAt(0))?.buffer.byteLength, VALUE.length, 'a value pins no read buffer');
    t.ok(host.stats.memoryBytes > 0 && host.stats.memoryBytes < 0.1 * store.bytes, 'indexes are counted');
  },
);

t.test('random writes: bounded write amplification, and bounded space at every moment', async (t) => {
  const fs = new CountingDisk();
  const { host, store } = openStore(fs, { tuning: SCALED });
  const prng = createPrng(1);
  const live = new Set<string>();
  const [flushes, perFlush] = [130, 100];
  for (let index = 1; index <= flushes; index++) {
    const changes = Array.from({ length: perFlush }, (): CheckpointChange => [keyAt(prng.between(0, 10_000)), VALUE]);
    for (const [key] of changes) live.add(key);
    fs.capacityBytes = index < 20 ? Number.POSITIVE_INFINITY : 2 * live.size * RECORD_BYTES;
    await store.write(markAt(index), changes);
    await store.compacted();
  }
  const { flushedBytes, mergedBytes, mergesFailed } = host.stats;
  t.equal(mergesFailed, 0, 'twice the live data was room enough');
  const amplification = (flushedBytes + mergedBytes) / (flushes * perFlush * RECORD_BYTES);
  t.ok(amplification < 4.5, `write amplification ${amplification}`);
  t.equal([...store.range('', null)].length, live.size);
});

t.test('small partitions merge one after the other, and so need little spare room together', async (t) => {
  const fs = new CountingDisk();
  const { host } = openStore(fs, { tuning: { ...SCALED, tableBytesMax: 65_536 } });
  let endTurn = (): void => undefined;
  host.mergeTurns.run(() => new Promise<void>((resolve) => (endTurn = resolve)));
  const stores = Array.from({ length: 8 }, (_, partition) => new RunStore(host, `${DIR}-${partition}`));
  for (let run = 0; run < 6; run++) {
    for (const store of stores)
      await store.write(
        markAt(run + 1),
        changesIn(0, 300).filter((_, at) => at % 6 === run),
      );
  }
  fs.capacityBytes = 1.25 * stores.reduce((sum, { bytes }) => sum + bytes, 0);
  endTurn();
  for (const store of stores) await store.compacted();
  t.matchStrict(host.stats, { runs: stores.length, mergesFailed: 0 });
});

t.test('ascending keys are not rewritten, although each flush also changes a distant key', async (t) => {
  const { host, store } = openStore(new CountingDisk(), {
    tuning: { ...SCALED, tableBytesMin: 16_384, tableBytesMax: 16_384 },
  });
  for (let index = 0; index < 40; index++) {
    await store.write(markAt(index + 1), [...changesIn(100 * index, 100 * (index + 1)), ['session', VALUE]]);
    await store.compacted();
  }
  t.ok(host.stats.runs < 10);
  t.ok(host.stats.mergedBytes < 0.05 * host.stats.flushedBytes, `${host.stats.mergedBytes} bytes merged`);
  t.equal([...store.range('', null)].length, 4001);
});

t.test('one large hot value is not mistaken for much garbage', async (t) => {
  const { host, store } = openStore(new CountingDisk(), { tuning: { ...SCALED, tableBytesMin: 1_000_000 } });
  for (let index = 0; index < 4; index++) {
    await store.write(markAt(index + 1), [['a', Buffer.alloc(20_000)], ...changesIn(2000 * index, 2000 * (index + 1))]);
    await store.compacted();
  }
  t.equal(host.stats.mergeSteps, 0);
});

t.test('space comes back without a further write', async (t) => {
  const deletions: [string, CheckpointChange[], KeyRange[]][] = [
    ['adjacent deletes', changesIn(0, 1500, null), []],
    ['scattered deletes', changesIn(0, 2000, null).filter((_, at) => at % 4 > 0), []],
    ['shorter values', changesIn(0, 1700, new Uint8Array(0)), []],
    ['one range', [], [[keyAt(500), null]]],
    ['many small ranges', [], Array.from({ length: 500 }, (_, at) => [keyAt(4 * at + 1), keyAt(4 * at + 4)])],
  ];
  for (const [name, changes, dropped] of deletions) {
    const fs = new CountingDisk();
    const { store } = openStore(fs, { tuning: SCALED });
    await store.write(markAt(1), changesIn(0, 2000));
    const before = diskBytes(fs);
    await store.write(markAt(2), changes, dropped);
    await store.compacted();
    t.ok(diskBytes(fs) < 0.3 * before, `${name}: ${diskBytes(fs)} of ${before} bytes`);
  }
});

t.test('dropping a range reads and writes no record, and neither does its merge', async (t) => {
  const fs = new CountingDisk();
  const { host, store } = openStore(fs, { tuning: SCALED });
  await store.write(markAt(1), changesIn(0, 5000));
  const { flushedBytes } = host.stats;
  fs.readBytes = 0;
  await store.write(markAt(2), [], [['', null]]);
  t.strictSame([contentOf(store), store.has(keyAt(1))], ['', false]);
  await store.compacted();
  t.ok(host.stats.flushedBytes - flushedBytes < 200);
  t.ok(fs.readBytes < 0.1 * flushedBytes, `${fs.readBytes} bytes read`);
  t.strictSame(fs.listSync(DIR), ['MANIFEST']);
});

t.test('a seek does not walk over deleted keys', async (t) => {
  const fs = new CountingDisk();
  const { store } = openStore(fs, { tuning: { ...SCALED, embeddedBytes: 0 }, jobs: 'none' });
  await store.write(markAt(1), changesIn(0, 10_001));
  for (let pop = 0; pop < 2; pop++) {
    const ends = [
      changesIn(2500 * pop, 2500 * (pop + 1), null),
      changesIn(7501 - 2500 * pop, 10_001 - 2500 * pop, null),
    ];
    await store.write(markAt(2 + pop), ends.flat());
  }
  for (const isReverse of [false, true]) {
    const keys = (): string[] => Array.from(store.range('', null, isReverse), ([key]) => key);
    t.strictSame(keys(), [keyAt(5000)]);
    fs.readBytes = 0;
    keys();
    t.ok(fs.readBytes < 5000, `${fs.readBytes} bytes read`);
  }
});

t.test('writes wait while merges are behind, so that the number of runs is bounded', async (t) => {
  const { host, store } = openStore(new CountingDisk(), { tuning: { ...TINY_TUNING, embeddedBytes: 0 } });
  // The turn of another store keeps this one from merging.
  let endTurn = (): void => undefined;
  host.mergeTurns.run(() => new Promise<void>((resolve) => (endTurn = resolve)));
  let written = 0;
  const writing = (async (): Promise<void> => {
    for (; written < 20; written++) await store.write(markAt(written + 1), changesIn(0, 3));
  })();
  await new Promise((resolve) => setImmediate(resolve));
  t.strictSame([written, host.stats.stalls], [TINY_TUNING.runsMax + 1, 1]);
  endTurn();
  await writing;
  t.equal(store.mark?.index, 20);
});

t.test('a store closes without waiting for its turn to merge, and an interrupted write fails', async (t) => {
  const fs = new CountingDisk();
  const { failures, host, store } = openStore(fs);
  host.mergeTurns.run(() => new Promise<void>(() => undefined));
  for (let index = 1; index <= 3; index++) await store.write(markAt(index), changesIn(0, 10));
  const names = fs.listSync(DIR);
  const writing = store.write(markAt(4), changesIn(0, 500));
  while (fs.listSync(DIR).length < names.length + 5) await Promise.resolve();
  store.interrupt();
  await t.rejects(writing, { code: exactly('storage_failed') });
  await store.close();
  t.strictSame([fs.listSync(DIR), fs.openFiles, failures], [names, 0, []]);
});

t.test('a full disk fails writes and merges without a trace, and merges resume by themselves', async (t) => {
  const fs = new CountingDisk();
  const errors: Error[] = [];
  const { failures, host, scheduler, store } = openStore(fs, {
    tuning: SCALED,
    onMergeFailed: (error) => errors.push(error),
  });
  for (const index of [1, 2]) await store.write(markAt(index), changesIn(0, 500));
  const [names, content] = [fs.listSync(DIR), contentOf(store)];
  fs.capacityBytes = diskBytes(fs) + 1000;
  await store.compacted();
  t.ok(isDiskFull(await store.write(markAt(3), changesIn(0, 500)).catch((error: unknown) => error)));
  await store.compacted();
  t.ok(errors.length > 0 && errors.every(isDiskFull));
  t.strictSame([fs.listSync(DIR), contentOf(store), failures], [names, content, []]);
  fs.capacityBytes = Number.POSITIVE_INFINITY;
  scheduler.fire();
  await store.compacted();
  t.strictSame([host.stats.runs, contentOf(store)], [1, content]);
});

t.test('on a full disk a stalled merge gives way to one that frees space', async (t) => {
  const fs = new CountingDisk();
  const { host, store } = openStore(fs, { tuning: SCALED, freeBytes: () => 4096 });
  for (let run = 0; run < 6; run++)
    await store.write(
      markAt(run + 1),
      changesIn(0, 600).filter((_, at) => at % 6 === run),
    );
  await store.compacted();
  t.matchStrict(host.stats, { runs: 6, mergesFailed: 1, mergedBytes: 0 });
  await store.write(markAt(7), [], [['', null]]);
  await store.compacted();
  t.strictSame(fs.listSync(DIR), ['MANIFEST']);
});

t.test('on a full disk even a few deletes make room', async (t) => {
  for (const isShort of [false, true]) {
    const fs = new CountingDisk();
    const { store } = openStore(fs, { tuning: SCALED, isShortOfSpace: () => isShort });
    await store.write(markAt(1), changesIn(0, 1000));
    const before = diskBytes(fs);
    await store.write(
      markAt(2),
      changesIn(0, 1000, null).filter((_, at) => at % 10 === 0),
    );
    await store.compacted();
    t.equal(diskBytes(fs) < 0.95 * before, isShort);
  }
});

t.test('descriptors: few after one pass, the working set while it is read, few again when idle', async (t) => {
  const fs = new CountingDisk();
  const { host, scheduler, store } = openStore(fs, { filesMax: 60 });
  await store.write(markAt(1), changesIn(0, 900));
  t.ok(host.stats.tables > 90);
  contentOf(store);
  t.strictSame([fs.openFiles, scheduler.timers.size], [32, 0]);
  for (let pass = 0; pass < 3; pass++) contentOf(store);
  t.equal(fs.openFiles, 60);
  scheduler.fire();
  scheduler.fire();
  t.strictSame([fs.openFiles, scheduler.timers.size], [32, 0]);
});

t.test('a deleted table stays readable while it is open, and is damage otherwise', async (t) => {
  for (const keys of [100, 900]) {
    const fs = new CountingDisk();
    const reports: string[] = [];
    const { store } = openStore(fs, { onDamaged: (_path, { message }) => reports.push(message) });
    await store.write(markAt(1), changesIn(0, keys));
    for (const name of fs.listSync(DIR)) if (name.endsWith('.run')) fs.replace(`${DIR}/${name}`, null);
    if (keys === 100) t.equal([...store.range('', null)].length, keys);
    else t.throws(() => contentOf(store), { code: exactly('checkpoint_corrupt') });
    t.equal(reports.filter((message) => message.includes('the file is missing')).length, keys === 100 ? 0 : 1);
  }
});

t.test('the longest keys and largest values; large values are compressed', async (t) => {
  const fs = new CountingDisk();
  const { host, store } = openStore(fs, { tuning: {}, compresses: true });
  const large = Buffer.alloc(8 * 1024 * 1024, 'compressible ');
  const long = Array.from({ length: 300 }, (_, at): CheckpointChange => [keyAt(at).padStart(4096, 'x'), VALUE]);
  await store.write(markAt(1), [...long, ['large', large]]);
  t.ok(large.equals(store.get('large') ?? VALUE));
  t.ok(long.every(([key]) => store.has(key)));
  t.equal(store.get('x'.repeat(100_000)), undefined);
  t.equal([...store.range('x'.repeat(4000), 'x'.repeat(100_000))].length, 300);
  t.ok(store.bytes < 2_000_000);
  t.ok(host.stats.memoryBytes < 0.04 * store.bytes, 'long separators do not inflate the index');
});

t.test('a scan of keys decompresses the metadata of strings, and the whole of collections', async (t) => {
  const { store } = openStore(new CountingDisk(), { tuning: SCALED, compresses: true });
  const highest = Number.MAX_SAFE_INTEGER as Revision;
  const items = [{}, { expiresAtMs: highest }, { type: 'hash' } as const, { expiresAtMs: 5 }].map((rest, at): Item => {
    const source = Buffer.alloc(at === 1 ? 90_000 : 4000 + at, `value ${at}`);
    const revisions = { createRevision: highest, modRevision: highest, version: highest - at };
    return { source, start: 0, end: source.length, ...revisions, ...rest };
  });
  await store.write(
    markAt(1),
    items.map((item, at) => [keyAt(at), encodeItem(item)]),
  );
  const metadata = ({ end, source: _source, start, ...rest }: Item) => ({ ...rest, bytes: end - start });
  const seen = Array.from(store.range('', null, false, ITEM_HEADS), ([key, record]) => ({
    ...metadata(decodeItem(key, record)),
    isWhole: record.at(-1) !== 0,
  }));
  t.strictSame(
    seen,
    items.map((item) => Object.assign(metadata(item), { isWhole: item.type !== undefined })),
  );
});
