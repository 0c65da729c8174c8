import { readdirSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { logIndex, term } from '../../../../src/base/brand.js';
import type { Scheduler } from '../../../../src/base/scheduler.js';
import { LmdbCheckpoint } from '../../../../src/storage/legacy-lmdb/lmdb-checkpoint.js';
import { OpenFiles, type OpenFile } from '../../../../src/storage/legacy-lmdb/open-files.js';
import { nodeFileSystem } from '../../../../src/storage/node-file-system.js';
import type { CheckpointChange, CheckpointMark } from '../../../../src/storage/storage.js';
import { formedBy } from '../../../fixtures/membership.js';
import { testDirectory } from '../../../fixtures/test-directory.js';

/** Runs what was scheduled when the test says so. */
class Timers implements Scheduler {
  #tasks = new Set<() => void>();

  nextTurn(): void {
    throw new Error('not used');
  }

  every(): () => void {
    throw new Error('not used');
  }

  after(_delayMs: number, task: () => void): () => void {
    this.#tasks.add(task);
    return () => this.#tasks.delete(task);
  }

  get pending(): number {
    return this.#tasks.size;
  }

  run(): void {
    const tasks = this.#tasks;
    this.#tasks = new Set();
    for (const task of tasks) task();
  }
}

class Reader implements OpenFile {
  isOpen = false;
  isNeeded = false;
  opened = 0;
  #isRead = false;
  readonly #files: OpenFiles;

  constructor(files: OpenFiles) {
    this.#files = files;
  }

  read(): void {
    this.#isRead = true;
    if (this.isOpen) return;
    this.isOpen = true;
    this.opened++;
    this.#files.add(this);
  }

  takeUse(): boolean {
    const isRead = this.#isRead;
    this.#isRead = false;
    return isRead;
  }

  tryClose(): boolean {
    if (!this.isNeeded) this.isOpen = false;
    return !this.isNeeded;
  }
}

function readers(count: number, max?: number): { timers: Timers; files: OpenFiles; all: readonly Reader[] } {
  const timers = new Timers();
  const files = new OpenFiles(max, timers);
  return { timers, files, all: Array.from({ length: count }, () => new Reader(files)) };
}

t.test('files that are read once, as a start does, are not all open at a time', async (t) => {
  const { all, files, timers } = readers(200);
  for (const reader of all) reader.read();
  t.equal(files.size, 16);
  t.equal(all.filter(({ isOpen }) => isOpen).length, 16);
  timers.run();
  t.equal(timers.pending, 0, 'nothing is left to close');
});

t.test(
  'files that are read again and again stay open, up to the limit, and are closed when nothing reads them',
  async (t) => {
    const { all, files, timers } = readers(200);
    for (let round = 0; round < 4; round++) for (const reader of all) reader.read();
    t.equal(files.size, 200);
    const opened = all.reduce((sum, reader) => sum + reader.opened, 0);
    for (let round = 0; round < 4; round++) for (const reader of all) reader.read();
    t.equal(
      all.reduce((sum, reader) => sum + reader.opened, 0),
      opened,
      'none is opened any more',
    );
    timers.run();
    t.equal(files.size, 200, 'they were read since the last look');
    for (const reader of all.slice(0, 30)) reader.read();
    timers.run();
    t.equal(files.size, 30);
    timers.run();
    t.equal(files.size, 16);
    const few = readers(200, 50);
    for (let round = 0; round < 4; round++) for (const reader of few.all) reader.read();
    t.equal(few.files.size, 50);
  },
);

t.test('a file that a write or a snapshot needs stays open', async (t) => {
  const { all, files, timers } = readers(60);
  for (const reader of all.slice(0, 20)) {
    reader.isNeeded = true;
    reader.read();
  }
  for (const reader of all) reader.read();
  timers.run();
  timers.run();
  t.ok(all.slice(0, 20).every(({ isOpen }) => isOpen));
  t.equal(files.size, 20);
});

const MARK: CheckpointMark = { index: logIndex(1), term: term(1), membership: formedBy('n1'), meta: Buffer.alloc(0) };

async function written(t: Test, count: number, values: number): Promise<LmdbCheckpoint[]> {
  const files = new OpenFiles();
  const stores = Array.from(
    { length: count },
    (_, at) => new LmdbCheckpoint(nodeFileSystem, join(t.testdirName, String(at)), files),
  );
  for (const [at, store] of stores.entries()) {
    const changes = Array.from({ length: values }, (_, key): CheckpointChange => [`k${key}`, Buffer.alloc(1000, at)]);
    await store.write(MARK, changes);
  }
  return stores;
}

/** The open descriptors of files in the test's directory only: other tests of this process open and close theirs meanwhile. */
function descriptors(t: Test): number {
  const isOwn = (fd: string): boolean => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`).startsWith(t.testdirName);
    } catch {
      return false; // Closed since it was listed.
    }
  };
  return readdirSync('/proc/self/fd').filter(isOwn).length;
}

const skip = process.platform !== 'linux' && 'counts descriptors in /proc';

t.test('checkpoints that are empty or small hold no file open', { skip }, async (t) => {
  testDirectory(t);
  const before = descriptors(t);
  const empty = new LmdbCheckpoint(nodeFileSystem, join(t.testdirName, 'empty'));
  t.strictSame([...empty.range('', null)], []);
  t.equal(nodeFileSystem.existsSync(join(t.testdirName, 'empty')), false, 'nor have they one');
  const stores = await written(t, 20, 10);
  for (const [at, store] of stores.entries()) t.strictSame(store.get('k7'), Buffer.alloc(1000, at));
  t.equal(descriptors(t), before);
  for (const store of [empty, ...stores]) await store.close();
});

t.test('a large one is closed and opened again without a reader noticing', { skip }, async (t) => {
  testDirectory(t);
  const before = descriptors(t);
  const stores = await written(t, 24, 300);
  t.ok(descriptors(t) - before <= 16 * 3);
  const [first, second] = stores as [LmdbCheckpoint, LmdbCheckpoint];
  const walk = first.range('', null)[Symbol.iterator]();
  const snapshot = second.openSnapshot();
  t.equal((walk.next().value as [string])[0], 'k0');
  snapshot.next(1000);
  for (const [at, store] of stores.entries()) t.strictSame(store.get('k7'), Buffer.alloc(1000, at));
  t.equal(first.tryClose(), false, 'a range needs it');
  t.equal(second.tryClose(), false, 'a snapshot needs it');
  let count = 1;
  while (walk.next().done !== true) count++;
  t.equal(count, 300);
  t.equal(first.tryClose(), true);
  while (snapshot.next(100_000) !== null);
  snapshot.close();
  t.equal(second.tryClose(), true);
  t.strictSame(first.get('k299'), Buffer.alloc(1000, 0));
  await first.write({ ...MARK, index: logIndex(2) }, [['k299', null]]);
  t.equal(first.has('k299'), false);
  for (const store of stores) await store.close();
  t.equal(descriptors(t), before);
});
