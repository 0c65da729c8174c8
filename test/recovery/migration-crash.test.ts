// The simulated disk holds all files, but LMDB maps its own from the same real paths. The migration never writes to those,
// and the simulated names decide whether they exist.
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { createPrng } from '../../src/base/prng.js';
import { readIdentity } from '../../src/storage/identity.js';
import { openStorage, type StorageOptions } from '../../src/storage/index.js';
import type { Survives } from '../../src/storage/memory/simulated-file.js';
import { SimulatedFileSystem, type Fault } from '../../src/storage/memory/simulated-file-system.js';
import { unpackArchive } from '../compat/pinned/archive.js';
import { LMDB_RECORDING, STATES, WAITING } from '../compat/pinned/lmdb-groups.js';
import { createLegacyDirectory, formatOf, optionsAt, statesIn } from '../fixtures/data-directory.js';
import { effort } from '../fixtures/effort.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { TestScheduler } from '../unit/storage/runs/fixture.js';

t.setTimeout(600_000);

const dir = testDirectory(t);
unpackArchive(LMDB_RECORDING, dir);
const FILES = readdirSync(dir, { recursive: true, encoding: 'utf8' })
  .map((name) => join(dir, name))
  .filter((path) => statSync(path).isFile())
  .map((path) => [path, path.includes('/gen-') ? Buffer.of() : readFileSync(path)] as const);

function optionsOn(fs: SimulatedFileSystem): StorageOptions {
  return { ...optionsAt(dir), fs, scheduler: new TestScheduler() };
}

/** Opens the directory until `fault` hits the operation number `failAt`. Resolves to null if the start has fewer operations. */
async function migrateUntil(failAt: number, fault: Fault): Promise<SimulatedFileSystem | null> {
  let left = Number.POSITIVE_INFINITY;
  let onCrash: () => void;
  const crash = new Promise<void>((resolve) => (onCrash = resolve));
  const hit = (): Fault | null => {
    if (--left !== 0) return null;
    if (fault === 'crash after') setImmediate(onCrash);
    return fault;
  };
  const later = (complete: () => () => void): void => queueMicrotask(() => complete()());
  const fs = new SimulatedFileSystem({ hooks: { fault: hit, later, onDurable: () => undefined } });
  await createLegacyDirectory(optionsOn(fs));
  for (const [path, bytes] of FILES) fs.replace(path, bytes);
  left = failAt;
  // A crash swallows the callbacks of fsyncs, so the start may never end.
  const opening = openStorage(optionsOn(fs)).catch((error: unknown) => {
    if (!fs.crashed) assert.equal((error as { readonly code?: string }).code, 'storage_failed', String(error));
  });
  const storage = await Promise.race([opening, crash]);
  const isHit = left <= 0;
  left = Number.POSITIVE_INFINITY;
  if (storage !== undefined && !fs.crashed) assert.deepEqual(statesIn(storage, STATES.keys()), STATES);
  return isHit ? fs : null;
}

/** Starts on what a failure has left. */
async function restart(fs: SimulatedFileSystem): Promise<void> {
  const hasRuns = fs.existsSync(join(dir, 'checkpoint', encodeURIComponent(WAITING), 'MANIFEST'));
  assert.ok(!hasRuns || readIdentity(fs, dir)?.formatVersion === 3, 'older versions refuse a directory with runs');
  const storage = await openStorage(optionsOn(fs));
  assert.deepEqual(statesIn(storage, STATES.keys()), STATES);
  await storage.close();
  for (const group of STATES.keys()) assert.doesNotMatch(formatOf(dir, group, fs), /lmdb/, 'the migration has ended');
}

const FAULTS: readonly Fault[] = ['crash after', 'ENOSPC', 'EIO'];

t.test('a power loss, kill -9, full disk or I/O error at any operation of a migration loses nothing', async (t) => {
  for (const fault of FAULTS) {
    let failAt = 1;
    for (; ; failAt += effort(fault === 'EIO' ? 7 : 1, 1)) {
      const prng = createPrng(failAt);
      const losses: Survives[] = [() => prng.between(0, 1) === 0, (what) => what === 'name', () => false];
      try {
        const fs = await migrateUntil(failAt, fault);
        if (fs === null) break;
        for (const survives of losses.slice(0, effort(1, 3))) await restart(fs.crash({ survives }));
        // What a start has recovered after kill -9 must survive a power loss.
        const killed = fs.release();
        await restart(killed);
        if (effort(failAt % 4, 0) === 0) await restart(killed.crash({ survives: () => false }));
      } catch (error) {
        t.error(error, `${fault} at operation ${failAt}`);
        return;
      }
    }
    t.ok(failAt > 60, `${fault}: ${failAt} operations`);
  }
});
