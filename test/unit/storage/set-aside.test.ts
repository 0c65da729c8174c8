import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { logIndex, term } from '../../../src/base/brand.js';
import { openStorage, setAsideDirectory } from '../../../src/storage/index.js';
import { SimulatedFileSystem } from '../../../src/storage/memory/simulated-file-system.js';
import { nodeFileSystem } from '../../../src/storage/node-file-system.js';
import type { Storage } from '../../../src/storage/storage.js';
import { arrayWith, containing, exactly } from '../../fixtures/patterns.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import {
  append,
  AREA,
  crashingDisk,
  DIR,
  entryAt,
  FILES,
  fill,
  filledDisk,
  GROUP,
  IDENTITY,
  LAST,
  markAt,
  optionsOn,
  ORIGIN_LOG,
  OTHER,
  pairs,
  pathsIn,
  restartsOf,
  segmentsOf,
} from './damage-fixture.js';

function stateOf(storage: Storage): string {
  try {
    const value = storage.checkpoint(GROUP).get('key00');
    const { recovered } = storage.log;
    const log = recovered.get(GROUP);
    const origin = recovered.get(ORIGIN_LOG)?.entries.length ?? 0;
    const text = value === undefined ? 'no' : Buffer.from(value).toString().slice(0, 3);
    return `${text} checkpoint, vote ${log?.hardState?.vote ?? '-'}, entries ${log?.entries.length ?? 0} and ${origin}`;
  } catch (error) {
    return (error as { code: string }).code;
  }
}

const OLD = `old checkpoint, vote n2, entries ${LAST} and ${LAST}`;
const EMPTY = 'no checkpoint, vote -, entries 0 and 0';

t.test('a group that is set aside is new under the same id, at once and after a restart', async (t) => {
  const fs = await filledDisk();
  const before = pathsIn(fs, FILES).map((path) => fs.content(path));
  const storage = await openStorage(optionsOn(fs));
  t.equal(stateOf(storage), OLD);
  t.throws(() => storage.setAside(GROUP), { name: exactly('InvariantViolation') }, 'not while its store is open');
  await storage.closeCheckpoint(GROUP);
  void append(storage, entryAt(GROUP, LAST + 1));
  void append(storage, entryAt(ORIGIN_LOG, LAST + 1));
  storage.setAside(GROUP);
  t.equal(stateOf(storage), EMPTY);
  const [entry = ''] = pathsIn(fs, AREA);
  t.matchStrict(entry, /\/\d{8}T\d{6}\.\d{3}Z-default%2F0$/);
  t.strictSame(
    pathsIn(fs, entry).map((path) => fs.content(path)),
    before,
  );
  t.equal(storage.setAsideBytes, Buffer.concat(before).length);
  await append(storage, entryAt(GROUP, 1, 'new'));
  await storage.checkpoint(GROUP).write(markAt(1), pairs('new'));
  await storage.close();
  const again = await openStorage(optionsOn(fs));
  t.equal(stateOf(again), 'new checkpoint, vote -, entries 1 and 0');
  t.hasStrict(again.log.recovered.get(OTHER), { hardState: { vote: 'n2' }, entries: arrayWith({ length: LAST }) });
  await again.close();
});

t.test('the entries of a group that was set aside keep no segment', async (t) => {
  for (const restarts of [false, true]) {
    const fs = await filledDisk();
    let storage = await openStorage(optionsOn(fs));
    storage.setAside(GROUP);
    await append(storage, entryAt(GROUP, 1, 'new'));
    if (restarts) storage = await storage.close().then(() => openStorage(optionsOn(fs)));
    storage.log.cut(OTHER, logIndex(LAST), term(1));
    await storage.close();
    t.ok(segmentsOf(fs).length <= 2);
    const again = await openStorage(optionsOn(fs));
    t.equal(stateOf(again), 'no checkpoint, vote -, entries 1 and 0');
    await again.close();
  }
});

t.test('a group whose checkpoint is missing altogether is set aside with its store open', async (t) => {
  const fs = await filledDisk();
  fs.removeDirSync(FILES);
  const storage = await openStorage(optionsOn(fs));
  t.equal(storage.checkpoint(GROUP).mark, null);
  storage.setAside(GROUP);
  storage.setAside(GROUP);
  t.equal(stateOf(storage), EMPTY);
  await storage.close();
  t.equal(stateOf(await openStorage(optionsOn(fs))), EMPTY);
});

t.test('a crash at any step leaves the group as it was, damaged or empty', async (t) => {
  const seen = new Set<string>();
  for (const fsync of [true, false]) {
    for (let step = 1, hasCrashed = true; hasCrashed; step++) {
      const { crashesIn, fs } = await crashingDisk();
      const storage = await openStorage(optionsOn(fs, { fsync }));
      hasCrashed = await crashesIn(step, async () => {
        storage.setAside(GROUP);
        await append(storage);
      });
      for (const restarted of restartsOf(fs)) {
        const after = await openStorage(optionsOn(restarted));
        const state = stateOf(after);
        seen.add(state);
        if (!hasCrashed) t.equal(state, EMPTY);
        if (state === 'checkpoint_corrupt') after.setAside(GROUP);
        await after.close();
        const again = await openStorage(optionsOn(restarted));
        t.equal(stateOf(again), state === OLD ? OLD : EMPTY);
        await again.close();
      }
    }
  }
  t.strictSame(seen, new Set([OLD, 'checkpoint_corrupt', EMPTY]));
});

t.test('a directory that is set aside opens as a new one, and other files stay', async (t) => {
  const dir = join(testDirectory(t), 'n1');
  const options = optionsOn(new SimulatedFileSystem(), { dir, fs: nodeFileSystem });
  const storage = await openStorage(options);
  await fill(storage);
  t.throws(() => setAsideDirectory({ dir, reason: 'none' }), { code: exactly('data_dir_locked') });
  await storage.close();
  mkdirSync(join(dir, 'lost-writes'), { recursive: true });
  for (const name of ['CLOCK', 'RESERVE', 'notes.txt']) writeFileSync(join(dir, name), name);
  const entry = setAsideDirectory({ dir, reason: 'a flipped byte' });
  t.matchStrict(entry, /set-aside.[\dT.]+Z-all$/);
  t.strictSame(readdirSync(entry), ['CLOCK', 'IDENTITY', 'REASON', 'checkpoint', 'log']);
  t.matchStrict(readFileSync(join(entry, 'REASON'), 'utf8'), containing('a flipped byte'));
  t.strictSame(
    readdirSync(dir).filter((name) => !name.startsWith('LOCK')),
    ['RESERVE', 'lost-writes', 'notes.txt', 'set-aside'],
  );
  const again = await openStorage(options);
  t.not(again.folder, storage.folder);
  t.strictSame(again.groups(), []);
  t.ok(again.setAsideBytes > 8000);
  await again.close();
  const inspected = await openStorage({ ...options, dir: entry });
  t.equal(stateOf(inspected), OLD, 'the entry is a whole data directory');
  await inspected.close();
});

t.test('a crash at any step leaves the old directory or a new one', async (t) => {
  const seen = new Set<string>();
  const { operations } = await filledDisk();
  for (let failAt = operations + 1, hasCrashed = true; hasCrashed; failAt++) {
    const fs = await filledDisk({ failAt, fault: 'crash after' });
    const identity = fs.content(IDENTITY);
    try {
      setAsideDirectory({ dir: DIR, fs, reason: 'test' });
    } catch (error) {
      t.hasStrict(error, { code: 'storage_failed' });
    }
    hasCrashed = fs.crashed;
    for (const restarted of restartsOf(fs)) {
      const after = await openStorage(optionsOn(restarted));
      const isOld = identity.includes(after.folder ?? '');
      seen.add(stateOf(after));
      t.equal(stateOf(after), isOld && hasCrashed ? OLD : EMPTY);
      const kept = pathsIn(restarted, AREA).map((entry) => restarted.listSync(entry));
      t.strictSame(kept, isOld ? [] : [['IDENTITY', 'REASON', 'checkpoint', 'log']]);
      await after.close();
    }
    if (!hasCrashed) break;
  }
  t.strictSame(seen, new Set([OLD, EMPTY]));
});

t.test('pruning keeps 8 entries within a tenth of the disk, and the newest while there is room', async (t) => {
  const fs = new SimulatedFileSystem();
  const space = { freeBytes: 1e9, totalBytes: 1e9 };
  const storage = await openStorage(optionsOn(fs, { measure: () => space }));
  for (let day = 10; day < 20; day++) fs.replace(`${AREA}/202601${day}T000000.000Z-all/log/a`, Buffer.alloc(1000));
  fs.replace(`${AREA}/notes.txt`, Buffer.from('mine'));
  const daysAfterPruning = (): string => {
    storage.pruneSetAside();
    return fs
      .listSync(AREA)
      .map((name) => name.slice(6, 8))
      .join(' ');
  };
  t.equal(storage.setAsideBytes, 10_000);
  t.equal(daysAfterPruning(), '12 13 14 15 16 17 18 19 tx');
  space.totalBytes = 25_000;
  t.equal(daysAfterPruning(), '18 19 tx');
  space.totalBytes = 1000;
  t.equal(daysAfterPruning(), '19 tx');
  space.freeBytes = 0;
  t.equal(daysAfterPruning(), 'tx');
  t.equal(storage.setAsideBytes, 0);
  await storage.close();
});
