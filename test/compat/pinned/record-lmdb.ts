/** Records the checkpoints of lmdb-groups.ts with the stores of 0.9: `node dist/test/compat/pinned/record-lmdb.js`. */
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeFileSystem } from '../../../src/storage/node-file-system.js';
import { TINY_TUNING, type RunHost } from '../../../src/storage/runs/index.js';
import type { CheckpointStore } from '../../../src/storage/storage.js';
import { markAt } from '../../contract/storage-fixture.js';
import { checkpointDir } from '../../fixtures/data-directory.js';
import { requireReleased } from '../build.js';
import { writeArchive } from './archive.js';
import { COPIED, DROPPED, EMPTY, HALF, IN_LMDB, IN_RUNS, LMDB_RECORDING, WAITING } from './lmdb-groups.js';

interface Stores {
  readonly RunHost: typeof RunHost;
  readonly Generation: new (path: string, isDurable: boolean) => { close(): Promise<void> };
  readonly LmdbCheckpoint: new (...args: readonly unknown[]) => CheckpointStore;
  readonly MigratingCheckpoint: new (
    ...args: readonly unknown[]
  ) => CheckpointStore & { switchNow(): Promise<boolean> };
}

const old = {} as Stores;
const LEGACY = ['generation', 'lmdb-checkpoint', 'migrating-checkpoint'].map((name) => `legacy-lmdb/${name}`);
for (const name of [...LEGACY, 'runs/index']) {
  Object.assign(old, await import(join(requireReleased('35f55927'), `dist/src/storage/${name}.js`)));
}

const out = mkdtempSync(join(tmpdir(), 'kvorum-pinned-'));
const openLmdb = (dir: string): CheckpointStore => new old.LmdbCheckpoint(nodeFileSystem, dir, undefined, () => true);

for (const group of [WAITING, HALF, COPIED]) {
  const store = openLmdb(checkpointDir(out, group));
  await store.write(markAt(1), IN_LMDB);
  await store.close();
}
for (const [group, jobs] of [
  [HALF, 'none'],
  [COPIED, 'inline'],
] as const) {
  const dir = checkpointDir(out, group);
  const host = new old.RunHost({ fs: nodeFileSystem, jobs, tuning: TINY_TUNING });
  const store = new old.MigratingCheckpoint(host, dir, openLmdb(dir));
  const migrated = store.switchNow();
  await store.write(markAt(2), IN_RUNS, [DROPPED]);
  if (group === COPIED) await migrated;
  await store.close();
  await host.close();
}
const waiting = checkpointDir(out, WAITING);
cpSync(join(waiting, 'gen-1.mdb'), join(checkpointDir(out, COPIED), 'gen-1.mdb'));
mkdirSync(join(waiting, 'scratch'));
for (const name of ['gen-2.1.tmp', 'gen-2.1.tmp-lock', 'scratch/1.part']) writeFileSync(join(waiting, name), 'torn');
mkdirSync(checkpointDir(out, EMPTY));
await new old.Generation(join(checkpointDir(out, EMPTY), 'gen-1.mdb'), true).close();

process.stdout.write(`${writeArchive(LMDB_RECORDING, out)}\n`);
rmSync(out, { recursive: true });
