// Migrates LMDB checkpoints in a real process: under kills, on a small file system, and with little memory.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { groupId, type GroupId } from '../../src/base/brand.js';
import { openStorage } from '../../src/storage/index.js';
import { isDiskFull } from '../../src/storage/machine-failure.js';
import type { CheckpointChange } from '../../src/storage/storage.js';
import { markAt } from '../contract/storage-fixture.js';
import { checkpointDir, createLegacyDirectory, formatOf, puts } from '../fixtures/data-directory.js';
import { writeLmdb } from '../fixtures/lmdb-file.js';
import { SmallDisk } from '../fixtures/small-disk.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { writerOptions } from './checkpoint-rounds.js';

t.setTimeout(600_000);

const MIB = 1024 * 1024;
const VALUE_BYTES = 1000;
const GROUPS = [0, 1, 2].map((partition) => groupId('default', partition));

/** Opens a directory. Prints a line before that, and afterwards the most memory of JavaScript that it has seen, in MiB. */
const STARTER = `
  import { openStorage } from ${JSON.stringify(new URL('../../src/storage/index.js', import.meta.url).href)};
  import { writerOptions } from ${JSON.stringify(new URL('checkpoint-rounds.js', import.meta.url).href)};
  await import(${JSON.stringify(new URL('../../src/storage/legacy-lmdb/migration.js', import.meta.url).href)});
  let peakBytes = 0;
  const timer = setInterval(() => {
    gc();
    const { external, heapUsed } = process.memoryUsage();
    peakBytes = Math.max(peakBytes, external + heapUsed);
  }, 100);
  console.log('starting');
  await (await openStorage(writerOptions(process.argv[1]))).close();
  clearInterval(timer);
  console.log(peakBytes / 2 ** 20);
`;

function* pairsOf(group: GroupId, keys: number): Generator<CheckpointChange> {
  for (let at = 0; at < keys; at++) yield* puts(at, at + 1, group, VALUE_BYTES);
}

async function fill(dir: string, groups: readonly GroupId[], keys: number): Promise<void> {
  await createLegacyDirectory(writerOptions(dir));
  for (const group of groups)
    await writeLmdb(join(checkpointDir(dir, group), 'gen-1.mdb'), markAt(1), pairsOf(group, keys));
}

async function holdsAll(t: Test, dir: string, groups: readonly GroupId[], keys: number): Promise<void> {
  const storage = await openStorage(writerOptions(dir));
  for (const group of groups) {
    const expected = pairsOf(group, keys);
    let equal = 0;
    for (const [key, value] of storage.checkpoint(group, 'none').range('', null)) {
      const [wantedKey, wanted] = (expected.next().value ?? []) as CheckpointChange;
      equal += key === wantedKey && Buffer.compare(value, wanted ?? Buffer.of()) === 0 ? 1 : Number.NaN;
    }
    t.strictSame([equal, formatOf(dir, group)], [keys, 'runs'], group);
  }
  await storage.close();
}

/** Resolves to the last line of a start, or to null if the kill came first. */
async function start(dir: string, killAfterMs: number | null): Promise<string | null> {
  const words = ['--expose-gc', '--input-type=module', '-e', STARTER, dir];
  const child = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'] });
  let output = '';
  child.stdout.on('data', (text: Buffer) => (output += text.toString()));
  if (killAfterMs !== null) child.stdout.once('data', () => setTimeout(() => child.kill('SIGKILL'), killAfterMs));
  const [code, signal] = (await once(child, 'close')) as [number | null, string | null];
  if (signal === 'SIGKILL') return null;
  if (code !== 0) throw new Error(`the start has ended with ${code ?? signal}`);
  return output.trim().split('\n').at(-1) ?? '';
}

t.test('starts that are killed later and later complete the migration', async (t) => {
  const dir = testDirectory(t);
  await fill(dir, GROUPS, 10_000);
  const seen = new Set<string>();
  for (let delayMs = 10; (await start(dir, delayMs)) === null; delayMs *= 1.3) {
    for (const group of GROUPS) seen.add(formatOf(dir, group));
  }
  t.ok(seen.has('lmdb and runs'), 'a kill has interrupted a copy');
  await holdsAll(t, dir, GROUPS, 10_000);
});

t.test('a partition of 200 MB is copied with a fraction of that memory', async (t) => {
  const dir = testDirectory(t);
  await fill(dir, GROUPS.slice(0, 1), 200_000);
  const peakMiB = Number(await start(dir, null));
  t.ok(peakMiB > 0 && peakMiB < 50, `${peakMiB} MiB`);
  await holdsAll(t, dir, GROUPS.slice(0, 1), 200_000);
});

t.test('a full disk refuses the start, also in the middle of a copy, and loses nothing', async (t) => {
  const missing = SmallDisk.missing();
  if (missing !== null) return t.plan(0, missing);
  const disk = new SmallDisk(join(testDirectory(t), 'disk'), 24);
  t.teardown(() => disk.unmount());
  const dir = join(disk.path, 'n1');
  await fill(dir, GROUPS, 3000);
  const freeBytes = (): number => statfsSync(disk.path).bavail * statfsSync(disk.path).bsize;
  disk.fill(Math.floor(freeBytes() / MIB) - 1);
  const failureOf = (options: object): Promise<unknown> =>
    openStorage({ ...writerOptions(dir), ...options }).catch((error: unknown) => error);
  const hasBegun = (): boolean => GROUPS.some((group) => existsSync(join(checkpointDir(dir, group), 'MANIFEST')));
  t.strictSame([isDiskFull(await failureOf({})), hasBegun()], [true, false], 'before the first copy');

  // As if another program filled the disk after it was measured.
  const before = freeBytes();
  const failure = await failureOf({ measure: () => ({ freeBytes: 1024 * MIB, totalBytes: 0 }) });
  t.strictSame([isDiskFull(failure), hasBegun()], [true, true], 'during a copy');
  t.ok(freeBytes() > before - MIB / 4, 'the tables of the failed copy are deleted');

  disk.makeRoom();
  await holdsAll(t, dir, GROUPS, 3000);
});
