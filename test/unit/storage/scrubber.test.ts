import { EventEmitter, once } from 'node:events';
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import { logIndex, term } from '../../../src/base/brand.js';
import { isDirectoryDamage, openStorage, type StorageOptions } from '../../../src/storage/index.js';
import type { SimulatedFileSystem } from '../../../src/storage/memory/simulated-file-system.js';
import { nodeFileSystem } from '../../../src/storage/node-file-system.js';
import { encodeManifest } from '../../../src/storage/runs/manifest.js';
import type { Reclaimable, Scrubbing, Storage } from '../../../src/storage/storage.js';
import { containing, exactly } from '../../fixtures/patterns.js';
import { virtualTime, type TestTime } from '../../fixtures/replica/test-time.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import {
  append,
  AREA,
  crashingDisk,
  DIR,
  entryAt,
  FILES,
  filledDisk,
  flip,
  GROUP,
  IDENTITY,
  LAST,
  markAt,
  nextDamage,
  optionsOn,
  ORIGIN_LOG,
  OTHER,
  pairs,
  pathsIn,
  restartsOf,
  segmentsOf,
  tablesOf,
} from './damage-fixture.js';

const good = await filledDisk();
const MANIFEST = `${FILES}/MANIFEST`;
const TABLES = tablesOf(good);
const SEGMENTS = segmentsOf(good);
const NO_DAMAGE = { identity: 0, segment: 0, manifest: 0, table: 0 };

interface Scrubbed extends TestTime {
  readonly fs: SimulatedFileSystem;
  readonly storage: Storage;
  readonly scrubber: Scrubbing;
  /** Resolves to the fields of the next event of that name. */
  readonly logged: (event: string) => Promise<unknown>;
  /** Resolves when so many more passes are complete. */
  readonly passes: (count: number) => Promise<void>;
}

async function scrubbed(t: Test, overrides: Partial<StorageOptions> = {}, fs = good.clone()): Promise<Scrubbed> {
  const time = virtualTime();
  const events = new EventEmitter();
  const logger = (event: string, fields: object): void => void events.emit(event, fields);
  const storage = await openStorage(optionsOn(fs, { ...time, logger, scrubRateBytes: 1_000_000, ...overrides }));
  storage.onFailed((error) => fs.crashed || t.error(error));
  for (const group of [GROUP, OTHER]) storage.checkpoint(group);
  const scrubber = assertDefined(storage.scrubber, 'scrubbing is on');
  const passes = async (count: number): Promise<void> => {
    for (const last = scrubber.stats.passes + count; scrubber.stats.passes < last && !fs.crashed;) {
      await new Promise<void>((resolve) => void time.scheduler.after(500, resolve));
    }
  };
  return { ...time, fs, storage, scrubber, passes, logged: async (event) => (await once(events, event))[0] as unknown };
}

/** The ways to damage a file: flips at its start, middle and end, a truncation and a deletion. */
function damagesOf(path: string): ((fs: SimulatedFileSystem) => void)[] {
  const bytes = good.content(path);
  return [
    ...[0, bytes.length >> 1, bytes.length - 1].map((at) => (fs: SimulatedFileSystem) => flip(fs, path, at)),
    (fs) => fs.replace(path, bytes.subarray(0, -1)),
    (fs) => fs.replace(path, null),
  ];
}

/** Stands in for the members, whose checkpoints cover their logs. */
function watchLogs({ scrubber, storage: { log } }: Scrubbed): void {
  const memberOf = (id: typeof GROUP): Reclaimable => ({
    reclaim: async ({ logBytes }) => log.cut(id, logIndex(log.heldBeyond(id, logBytes)), term(1)),
  });
  scrubber.watch(new Map([GROUP, OTHER, ORIGIN_LOG].map((id) => [id, memberOf(id)])));
}

/** Opens the directory again, and checks that it has lost nothing. */
async function expectWhole(t: Test, fs: SimulatedFileSystem): Promise<void> {
  const { passes, scrubber, storage } = await scrubbed(t, {}, fs);
  const log = storage.log.recovered.get(GROUP);
  t.strictSame([log?.hardState?.vote, (log?.baseIndex ?? 0) + (log?.entries.length ?? 0)], ['n2', LAST]);
  t.equal([...storage.checkpoint(GROUP).range('', null)].length, 40);
  await passes(1);
  t.strictSame(scrubber.stats.damaged, NO_DAMAGE);
  await storage.close();
}

t.test('a pass reads every byte at the given rate, changes nothing, and is followed by a rest', async (t) => {
  const { clock, fs, passes, scrubber, storage } = await scrubbed(t, { scrubRateBytes: 1000 });
  const { operations } = fs;
  const paths = [IDENTITY, ...SEGMENTS, ...pathsIn(fs, `${DIR}/checkpoint`).flatMap((dir) => pathsIn(fs, dir))];
  const bytes = paths.reduce((sum, path) => sum + fs.content(path).length, 0);
  await passes(1);
  t.equal(scrubber.stats.bytes, bytes);
  const passMs = clock.monotonicMs();
  t.ok(passMs >= bytes);
  await passes(1);
  t.ok(clock.monotonicMs() >= 2.5 * passMs);
  t.equal(fs.operations, operations);
  await storage.close();
  t.equal((await openStorage(optionsOn(fs))).scrubber, undefined, 'off by default');
});

t.test('appends, rollovers, flushes, merges and log compaction are not damage', async (t) => {
  const { passes, scheduler, scrubber, storage } = await scrubbed(t, { scrubRateBytes: 40_000 });
  for (const log of [OTHER, ORIGIN_LOG]) storage.log.cut(log, logIndex(LAST), term(1));
  for (let index = LAST + 1; scrubber.stats.passes < 3; index++) {
    await append(storage, entryAt(GROUP, index));
    storage.recordPeerHeaps({ n2: index });
    if (index % 3 === 0) await storage.checkpoint(GROUP).write(markAt(index), pairs(String(index)));
    if (index % 3 === 0) storage.log.cut(GROUP, logIndex(index), term(1));
    await new Promise<void>((resolve) => void scheduler.after(100, resolve));
  }
  await storage.forget(OTHER);
  await passes(1);
  t.strictSame(scrubber.stats.damaged, NO_DAMAGE);
  await storage.close();
});

t.test('records and blocks larger than one read are verified', async (t) => {
  const { fs, logged, passes, scrubber, storage } = await scrubbed(t, { segmentBytes: 1e6 });
  const payload = Buffer.alloc(300_000, 'large');
  await append(storage, {
    kind: 'entry',
    group: GROUP,
    entry: { index: logIndex(LAST + 1), term: term(1), kind: 'noop', payload },
  });
  await storage.checkpoint(GROUP).write(markAt(LAST + 1), [['large', payload]]);
  await passes(1);
  t.strictSame(scrubber.stats.damaged, NO_DAMAGE);
  const large = [...segmentsOf(fs), ...pathsIn(fs, FILES)].filter((path) => fs.content(path).length > payload.length);
  t.equal(large.length, 2);
  for (const file of large) {
    flip(fs, file, 290_000);
    t.hasStrict(await logged('damage_found'), { file });
  }
  await storage.close();
});

t.test('a damaged or missing table is reported once, although it is open and its index is in memory', async (t) => {
  for (const path of [TABLES[0] ?? '', TABLES.at(-1) ?? '']) {
    for (const damage of damagesOf(path)) {
      const { fs, passes, scrubber, storage } = await scrubbed(t);
      t.equal([...storage.checkpoint(GROUP).range('', null)].length, 40);
      damage(fs);
      const error = { code: exactly('checkpoint_corrupt'), message: containing(path) };
      t.matchStrict(await nextDamage(storage), { group: exactly(GROUP), foundBy: exactly('scrubber'), error });
      await passes(2);
      t.strictSame(scrubber.stats.damaged, { ...NO_DAMAGE, table: 1 });
      await storage.close();
    }
  }
});

t.test('a missing file is found within seconds, however slow the passes are', async (t) => {
  for (const file of [IDENTITY, MANIFEST, ...SEGMENTS, TABLES.at(-1) ?? '']) {
    const { clock, fs, logged, storage } = await scrubbed(t, { scrubRateBytes: 1 });
    fs.replace(file, null);
    t.hasStrict(await logged('damage_found'), { file });
    t.ok(clock.monotonicMs() < 3000);
    await storage.close();
  }
});

t.test('IDENTITY and a manifest are rewritten, and the damaged file is kept', async (t) => {
  for (const file of [IDENTITY, MANIFEST]) {
    for (const damage of damagesOf(file)) {
      const { fs, logged, storage } = await scrubbed(t);
      storage.onDamaged(() => t.fail('no peer is needed'));
      damage(fs);
      const damagedBytes = fs.existsSync(file) ? fs.content(file).length : 0;
      t.hasStrict(await logged('damage_repaired'), { file });
      t.equal(storage.setAsideBytes, damagedBytes);
      await expectWhole(t, fs.crash({ survives: () => false }));
      await storage.close();
    }
  }
});

t.test('the manifest that a crash has left before the first checkpoint is rewritten too', async (t) => {
  const crashed = good.clone();
  const empty = Buffer.from(encodeManifest({ mark: null, runs: [], hasBottom: false }));
  crashed.replace(MANIFEST, empty);
  const { fs, passes, storage } = await scrubbed(t, {}, crashed);
  flip(fs, MANIFEST, 5);
  await passes(2);
  t.strictSame(fs.content(MANIFEST), empty);
  await storage.close();
});

t.test('of the files that were repaired from memory, the newest 8 are kept', async (t) => {
  const { fs, logged, storage } = await scrubbed(t);
  fs.replace(`${AREA}/20200101T000000.000Z-all/REASON`, Buffer.of());
  for (let count = 0; count < 10; count++) {
    flip(fs, IDENTITY, count);
    await logged('damage_repaired');
  }
  t.matchStrict(fs.listSync(AREA), { length: 9, 0: /-all$/ });
  await storage.close();
});

t.test('a segment is set aside once all groups have compacted past it, and is damage until then', async (t) => {
  const cases = SEGMENTS.flatMap(damagesOf);
  for (const damage of [...cases, (fs: SimulatedFileSystem) => fs.removeDirSync(`${DIR}/log`)]) {
    const running = await scrubbed(t);
    const { fs, logged, passes, scrubber, storage } = running;
    damage(fs);
    await passes(1);
    t.ok(scrubber.damagedSegments > 0);
    t.ok((await openStorage(optionsOn(fs.crash({ survives: () => false }))).catch(isDirectoryDamage)) === true);
    watchLogs(running);
    while (scrubber.damagedSegments > 0) await logged('log_segment_removed');
    await expectWhole(t, fs.crash({ survives: () => false }));
    await storage.close();
  }
});

t.test('a crash at any step of that repair leaves the WAL damaged or whole', async (t) => {
  const seen = new Set<string>();
  for (const damage of damagesOf(SEGMENTS.at(-1) ?? '').filter((_, at) => at === 1 || at === 4)) {
    for (let step = 1, hasCrashed = true; hasCrashed; step++) {
      const { crashesIn, fs } = await crashingDisk();
      const running = await scrubbed(t, {}, fs);
      watchLogs(running);
      damage(fs);
      hasCrashed = await crashesIn(step, () => running.passes(2));
      if (hasCrashed) void running.storage.close().catch(() => undefined);
      else await running.storage.close();
      for (const restarted of restartsOf(fs)) {
        const isDamaged = (await openStorage(optionsOn(restarted.clone())).catch(isDirectoryDamage)) === true;
        seen.add(`${hasCrashed ? 'crashed' : 'ended'} ${isDamaged ? 'damaged' : 'whole'}`);
        if (!isDamaged) await expectWhole(t, restarted);
      }
    }
  }
  t.strictSame(seen, new Set(['crashed damaged', 'crashed whole', 'ended whole']));
});

t.test('a data directory that is renamed or replaced as a whole is left alone', async (t) => {
  const { fs, passes, scrubber, storage } = await scrubbed(t);
  fs.renameSync(DIR, `${DIR}-away`);
  await passes(1);
  t.notOk(fs.existsSync(DIR));
  fs.replace(IDENTITY, (await filledDisk()).content(IDENTITY));
  await passes(1);
  t.strictSame(fs.listSync(DIR), ['IDENTITY']);
  fs.replace(IDENTITY, null);
  fs.renameSync(`${DIR}-away`, DIR);
  await passes(1);
  t.strictSame(scrubber.stats.damaged, NO_DAMAGE);
  await storage.close();
});

/** The entries that fill several segments. */
const ENTRIES = 100;

/** Opens a storage with several segments on the real file system, since the simulated one has no directories. */
async function onDisk(t: Test): Promise<{ dir: string; storage: Storage; events: EventEmitter }> {
  const [dir, events] = [join(testDirectory(t), 'data'), new EventEmitter()];
  const logger = (event: string, fields: object): void => void events.emit(event, fields);
  const overrides = { dir, fs: nodeFileSystem, logger, scrubRateBytes: 1_000_000 };
  const storage = await openStorage(optionsOn(good, overrides));
  // The scrubber's timers do not keep the process alive.
  const keepAlive = setInterval(() => undefined, 1000);
  t.teardown(() => clearInterval(keepAlive));
  t.teardown(() => storage.close());
  storage.onFailed((error) => events.emit('error', error));
  for (let index = 1; index <= ENTRIES; index++) await append(storage, entryAt(GROUP, index));
  return { dir, storage, events };
}

t.test('a rollover or log compaction that meets a deleted directory before the scrubber goes on', async (t) => {
  await t.test('rollover', async (t) => {
    const { dir, events, storage } = await onDisk(t);
    rmSync(join(dir, 'log'), { recursive: true });
    for (let index = ENTRIES + 1; index <= 2 * ENTRIES; index++)
      storage.log.append([entryAt(GROUP, index)], true, () => {});
    t.matchStrict(await once(events, 'log_segment_begun'), [{ file: /segment-/ }]);
    t.hasStrict(await once(events, 'damage_found'), [{ detail: 'the file is missing' }]);
  });
  await t.test('log compaction', async (t) => {
    const { dir, events, storage } = await onDisk(t);
    rmSync(join(dir, 'log'), { recursive: true });
    storage.log.cut(GROUP, logIndex(ENTRIES), term(1));
    t.matchStrict(await once(events, 'log_segment_removed'), [{ file: /segment-/ }]);
  });
  await t.test('a data directory that is gone as a whole is not created again', async (t) => {
    const { dir, events, storage } = await onDisk(t);
    rmSync(dir, { recursive: true });
    storage.log.cut(GROUP, logIndex(ENTRIES), term(1));
    await t.rejects(once(events, 'log_segment_removed'), /ENOENT/);
    t.notOk(existsSync(dir));
  });
});
