import fs, {
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { groupId } from '../../../../src/base/brand.js';
import type { KvorumError } from '../../../../src/base/errors/error.js';
import { StoppedDirectory } from '../../../../src/replica/control/offline/directory.js';
import { readIdentity, writeIdentity } from '../../../../src/storage/identity.js';
import { openStorage, type StorageOptions } from '../../../../src/storage/index.js';
import { withMachineCause } from '../../../../src/storage/machine-failure.js';
import { nodeFileSystem } from '../../../../src/storage/node-file-system.js';
import type { Storage } from '../../../../src/storage/storage.js';
import { unpackArchive } from '../../../compat/pinned/archive.js';
import { COPIED, EMPTY, HALF, LMDB_RECORDING, STATES, WAITING } from '../../../compat/pinned/lmdb-groups.js';
import { markAt } from '../../../contract/storage-fixture.js';
import {
  checkpointDir,
  createLegacyDirectory,
  formatOf,
  optionsAt,
  puts,
  stateAfter,
  stateOf,
  statesIn,
} from '../../../fixtures/data-directory.js';
import { writeLmdb } from '../../../fixtures/lmdb-file.js';
import { exactly } from '../../../fixtures/patterns.js';
import { testDirectory } from '../../../fixtures/test-directory.js';

const GROUPS = [...STATES.keys()];
const CORRUPT = { code: exactly('checkpoint_corrupt') };

/** A directory in the format of 0.2, with the recorded checkpoints. */
async function oldDirectory(t: Test): Promise<string> {
  const dir = testDirectory(t);
  await createLegacyDirectory(optionsAt(dir));
  unpackArchive(LMDB_RECORDING, dir);
  return dir;
}

async function open(t: Test, dir: string, options: Partial<StorageOptions> = {}): Promise<Storage> {
  const storage = await openStorage({ ...optionsAt(dir), ...options });
  t.teardown(() => storage.close());
  return storage;
}

function formatVersionOf(dir: string): number | undefined {
  return readIdentity(nodeFileSystem, dir)?.formatVersion;
}

/** The content of IDENTITY and of the checkpoints, without the lock files of LMDB. */
function filesIn(dir: string): ReadonlyMap<string, string> {
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' }).sort();
  const files = names.filter(
    (name) => /^(IDENTITY|checkpoint).*(?<!-lock)$/.test(name) && statSync(join(dir, name)).isFile(),
  );
  return new Map(files.map((name) => [name, readFileSync(join(dir, name), 'base64')]));
}

t.test('a start copies each LMDB file into runs, also below those that 0.9 has written', async (t) => {
  const dir = await oldDirectory(t);
  t.strictSame(
    GROUPS.map((group) => formatOf(dir, group)),
    ['lmdb and runs', 'lmdb and runs', 'lmdb and runs', 'lmdb'],
  );
  writeFileSync(join(checkpointDir(dir, WAITING), 'notes'), 'of an operator');
  const migrated: unknown[] = [];
  const storage = await open(t, dir, { logger: (event, { group }) => void migrated.push(`${event} ${String(group)}`) });
  t.strictSame(
    migrated,
    [EMPTY, HALF, WAITING].map((group) => `checkpoint_migrated ${group}`),
  );
  t.equal(formatVersionOf(dir), 3);
  const others = GROUPS.flatMap((group) => readdirSync(checkpointDir(dir, group)));
  t.strictSame(
    others.filter((name) => !/^MANIFEST$|\.run$/.test(name)),
    ['notes'],
  );
  t.strictSame(statesIn(storage, GROUPS), STATES);
  const half = storage.checkpoint(HALF, 'none');
  t.strictSame(
    ['k000009', 'k000010', 'k000024', 'k000025'].map((key) => half.has(key)),
    [false, true, false, true],
    'the deletes and the dropped range hide pairs of the copy',
  );
});

t.test('a directory of 0.2 without checkpoints gets the current format before its first run', async (t) => {
  const dir = testDirectory(t);
  await createLegacyDirectory(optionsAt(dir));
  await open(t, dir);
  t.equal(formatVersionOf(dir), 3);
});

t.test('the highest generation counts', async (t) => {
  const dir = await oldDirectory(t);
  for (const number of [9, 10]) {
    await writeLmdb(join(checkpointDir(dir, WAITING), `gen-${number}.mdb`), markAt(number), puts(0, number, 'new'));
  }
  const storage = await open(t, dir);
  t.equal(statesIn(storage, [WAITING]).get(WAITING), `10 ${stateAfter(puts(0, 10, 'new'))}`);
  t.equal(formatOf(dir, WAITING), 'runs');
});

t.test(
  'a disk without room is refused while the old release can still start, and freed files count as room',
  async (t) => {
    const dir = testDirectory(t);
    await createLegacyDirectory(optionsAt(dir));
    const [small, large] = [groupId('small', 0), groupId('large', 0)];
    const fileOf = (group: typeof small): string => join(checkpointDir(dir, group), 'gen-1.mdb');
    await writeLmdb(fileOf(large), markAt(1), puts(0, 500, 'large', 4000));
    await writeLmdb(fileOf(small), markAt(1), puts(0, 100, 'small', 4000));
    const withFree = (freeBytes: number): Partial<StorageOptions> => ({
      measure: () => ({ freeBytes, totalBytes: 0 }),
    });
    const before = filesIn(dir);
    const refusal = await open(t, dir, withFree(1024 ** 2)).catch((error: unknown) => error);
    t.matchStrict(withMachineCause(refusal as KvorumError), {
      code: exactly('disk_full'),
      message: /needs 2 MiB, and 1 MiB are free/,
    });
    t.strictSame(filesIn(dir), before);

    truncateSync(fileOf(small), 3 * 1024 ** 2); // The pages of earlier checkpoints.
    const storage = await open(t, dir, withFree(1024 ** 2));
    t.equal(stateOf(storage.checkpoint(large, 'none')), stateAfter(puts(0, 500, 'large', 4000)));
  },
);

t.test('a damaged file costs only its group, is kept, and can be set aside', async (t) => {
  const original = await oldDirectory(t);
  const good = readFileSync(join(checkpointDir(original, WAITING), 'gen-1.mdb'));
  const damage = {
    empty: Buffer.alloc(0),
    garbage: Buffer.alloc(good.length, 'x'),
    'a lone page': good.subarray(0, 4096),
    'second page gone': Buffer.concat([good.subarray(0, 4096), Buffer.alloc(4096), good.subarray(8192)]),
    truncated: good.subarray(0, 12_288),
    'a changed value': Buffer.from(good.toString('latin1').replaceAll('old k000059', 'odd k000059'), 'latin1'),
  };
  for (const [name, bytes] of Object.entries(damage)) {
    await t.test(name, async (t) => {
      const dir = testDirectory(t);
      cpSync(original, dir, { recursive: true });
      const path = join(checkpointDir(dir, WAITING), 'gen-1.mdb');
      writeFileSync(path, bytes);
      await (await openStorage(optionsAt(dir))).close();
      const storage = await open(t, dir);
      t.throws(() => storage.checkpoint(WAITING, 'none'), { ...CORRUPT, message: /gen-1\.mdb/ });
      t.equal(statesIn(storage, [HALF]).get(HALF), STATES.get(HALF));
      t.ok(existsSync(path));
      storage.setAside(WAITING);
      t.equal(storage.checkpoint(WAITING, 'none').mark, null);
    });
  }
});

t.test('runs whose LMDB file is missing or empty are damaged, unless they hold its copy', async (t) => {
  for (const isEmptied of [false, true]) {
    const dir = await oldDirectory(t);
    for (const group of [HALF, COPIED]) {
      const path = join(checkpointDir(dir, group), 'gen-1.mdb');
      if (isEmptied) cpSync(join(checkpointDir(dir, EMPTY), 'gen-1.mdb'), path);
      else rmSync(path);
    }
    const storage = await openStorage(optionsAt(dir));
    t.throws(() => storage.checkpoint(HALF, 'none'), { ...CORRUPT, message: /is missing/ });
    t.equal(statesIn(storage, [COPIED]).get(COPIED), STATES.get(COPIED));
    await storage.close();
    rmSync(dir, { recursive: true });
  }
});

t.test('a stopped directory is read without a change, and migrated for a recovery', async (t) => {
  const dir = await oldDirectory(t);
  const statesOf = async (opening: Promise<StoppedDirectory>): Promise<unknown> => {
    const stopped = await opening;
    const states = statesIn({ checkpoint: (group) => stopped.storeOf(group) }, GROUPS);
    await stopped.close();
    return states;
  };
  const temporary = join(dir, 'temporary');
  nodeFileSystem.makeDirSync(temporary);
  const usual = tmpdir();
  process.env['TMPDIR'] = temporary;
  t.teardown(() => void (process.env['TMPDIR'] = usual));
  const before = filesIn(dir);
  t.strictSame(await statesOf(StoppedDirectory.read(dir)), STATES);
  t.strictSame([filesIn(dir), readdirSync(temporary)], [before, []]);

  t.strictSame(await statesOf(StoppedDirectory.open(dir)), STATES);
  t.strictSame([formatVersionOf(dir), formatOf(dir, WAITING), formatOf(dir, HALF)], [3, 'runs', 'runs']);
});

t.test('a stopped directory of a later format is refused', async (t) => {
  const dir = await oldDirectory(t);
  const identity = readIdentity(nodeFileSystem, dir);
  if (identity !== null) writeIdentity(nodeFileSystem, dir, { ...identity, formatVersion: 4 });
  await t.rejects(StoppedDirectory.open(dir), { code: exactly('data_dir_newer') });
});

t.test('an offline command without room for the copy reports a full disk, and not a failed one', async (t) => {
  const dir = testDirectory(t);
  await createLegacyDirectory(optionsAt(dir));
  await writeLmdb(join(checkpointDir(dir, groupId('small', 0)), 'gen-1.mdb'), markAt(1), puts(0, 100, 'small', 4000));
  const [before, { statfsSync }] = [filesIn(dir), fs];
  Object.assign(fs, { statfsSync: (path: string) => Object.assign(statfsSync(path), { bavail: 0 }) });
  syncBuiltinESMExports();
  t.teardown(() => {
    Object.assign(fs, { statfsSync });
    syncBuiltinESMExports();
  });
  const full = { code: exactly('disk_full'), message: /and 0 MiB are free/ };
  await t.rejects(StoppedDirectory.read(dir), full);
  await t.rejects(StoppedDirectory.open(dir), full);
  t.strictSame(filesIn(dir), before);
});
