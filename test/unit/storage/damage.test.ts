import t from 'tap';
import { replicaId } from '../../../src/base/brand.js';
import { isDirectoryDamage, openStorage, type StorageOptions } from '../../../src/storage/index.js';
import type { SimulatedFileSystem } from '../../../src/storage/memory/simulated-file-system.js';
import type { CheckpointStore, Damage } from '../../../src/storage/storage.js';
import { containing, exactly } from '../../fixtures/patterns.js';
import {
  append,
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
  OTHER,
  pairs,
  pathsIn,
  segmentsOf,
  tablesOf,
} from './damage-fixture.js';

const good = await filledDisk();
const [TABLE = ''] = tablesOf(good);

/** Opens a changed copy of the good directory, and returns `damage`, the code of another refusal, or the contents. */
async function outcomeOf(
  change: (fs: SimulatedFileSystem) => void,
  options: Partial<StorageOptions> = {},
): Promise<string> {
  const fs = good.clone();
  change(fs);
  try {
    const storage = await openStorage(optionsOn(fs, options));
    await storage.close();
    return `${storage.log.recovered.get(GROUP)?.entries.length} entries`;
  } catch (error) {
    return isDirectoryDamage(error) ? 'damage' : (error as { code: string }).code;
  }
}

const WHOLE = `${LAST} entries`;

function editIdentity(fs: SimulatedFileSystem, changes: object): void {
  const fields = { ...(JSON.parse(fs.content(IDENTITY).toString()) as object), checksum: undefined, ...changes };
  fs.replace(IDENTITY, Buffer.from(JSON.stringify(fields)));
}

t.test('every flipped bit of IDENTITY is damage', async (t) => {
  const outcomes = new Set<string>();
  for (let offset = 0; offset < good.content(IDENTITY).length; offset++) {
    for (let bit = 0; bit < 8; bit++) outcomes.add(await outcomeOf((fs) => flip(fs, IDENTITY, offset, 1 << bit)));
  }
  t.strictSame(outcomes, new Set(['damage']));
});

t.test('an IDENTITY without a checksum opens, and gets one', async (t) => {
  const fs = good.clone();
  editIdentity(fs, {});
  await (await openStorage(optionsOn(fs))).close();
  t.strictSame(fs.content(IDENTITY), good.content(IDENTITY));
});

t.test('a missing IDENTITY, WAL or segment is damage', async (t) => {
  t.ok(segmentsOf(good).length >= 3);
  for (const path of [IDENTITY, ...segmentsOf(good)])
    t.equal(await outcomeOf((fs) => fs.replace(path, null)), 'damage', path);
  t.equal(await outcomeOf((fs) => fs.removeDirSync(`${DIR}/log`)), 'damage');
  const onlyCheckpoints = (fs: SimulatedFileSystem): void => {
    fs.removeDirSync(`${DIR}/log`);
    fs.replace(IDENTITY, null);
  };
  t.equal(await outcomeOf(onlyCheckpoints), 'damage');
  const [marker = ''] = pathsIn(good, `${DIR}/log`, /^newest-/);
  t.equal(await outcomeOf((fs) => fs.replace(marker, null)), WHOLE, 'the marker holds no data');
});

t.test('the loss of the newest segment is damage also after a power loss', async (t) => {
  const fs = good.clone();
  for (const marker of pathsIn(fs, `${DIR}/log`, /^newest-/)) fs.replace(marker, null); // The start must write it.
  const storage = await openStorage(optionsOn(fs));
  for (let index = LAST + 1; segmentsOf(fs).length < segmentsOf(good).length + 2; index++) {
    await append(storage, entryAt(GROUP, index));
    const crashed = fs.crash({ survives: () => false });
    crashed.replace(segmentsOf(crashed).at(-1) ?? '', null);
    await t.rejects(openStorage(optionsOn(crashed)), { message: /the newest segment is missing/ }, `entry ${index}`);
  }
  await storage.close();
});

t.test('a marker that a full disk has refused is written before a later append', async (t) => {
  for (const restarts of [false, true]) {
    const fs = good.clone();
    const rename = fs.renameSync.bind(fs);
    fs.renameSync = (from, to) => {
      if (to.includes('newest-')) throw Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' });
      rename(from, to);
    };
    let storage = await openStorage(optionsOn(fs));
    let index = LAST;
    while (segmentsOf(fs).length === segmentsOf(good).length) await append(storage, entryAt(GROUP, ++index));
    if (restarts) {
      await storage.close();
      storage = await openStorage(optionsOn(fs));
    }
    await append(storage, entryAt(GROUP, ++index));
    fs.renameSync = rename;
    await append(storage, entryAt(GROUP, index + 1));
    const crashed = fs.crash({ survives: () => false });
    crashed.replace(segmentsOf(crashed).at(-1) ?? '', null);
    await t.rejects(openStorage(optionsOn(crashed)), { message: /the newest segment is missing/ });
    await storage.close();
  }
});

t.test('a flipped byte of a cleanly stopped WAL is damage, except in the final sync mark', async (t) => {
  const segments = segmentsOf(good);
  for (const path of segments) {
    const markAt = good.content(path).length - (path === segments.at(-1) ? 32 : 0);
    const outcomes = new Set<string>();
    for (let offset = markAt - 1; offset >= 0; offset -= 7)
      outcomes.add(await outcomeOf((fs) => flip(fs, path, offset)));
    t.strictSame(outcomes, new Set(['damage']), path);
    if (path === segments.at(-1)) t.equal(await outcomeOf((fs) => flip(fs, path, markAt + 9)), WHOLE);
  }
});

t.test('other refusals are not damage', async (t) => {
  const other = { identity: { cluster: 'demo', replica: replicaId('n2') } };
  t.equal(await outcomeOf(() => undefined, other), 'data_dir_mismatch');
  t.equal(await outcomeOf((fs) => flip(fs, IDENTITY, 0), other), 'data_dir_mismatch', 'the WAL names the owner');
  t.equal(await outcomeOf((fs) => fs.replace(IDENTITY, null), other), 'data_dir_mismatch');
  t.equal(await outcomeOf((fs) => editIdentity(fs, { formatVersion: 99 })), 'data_dir_newer');
  t.equal(await outcomeOf((fs) => editIdentity(fs, { formatVersion: 99, formation: 1 })), 'data_dir_mismatch');
  t.equal(await outcomeOf((fs) => void fs.lockSync(`${DIR}/LOCK`)), 'data_dir_locked');
  t.equal(await outcomeOf(() => undefined, { layouts: [{ name: 'default', partitions: 7 }] }), 'data_dir_mismatch');
  t.equal(await outcomeOf((fs) => void (fs.crashed = true)), 'storage_failed');
});

function stream(store: CheckpointStore, format: 'pairs' | 'runs'): void {
  const source = store.openSnapshot(format);
  try {
    while (source.next(1000) !== null);
  } finally {
    source.close();
  }
}

const READS: Readonly<Record<string, (store: CheckpointStore) => unknown>> = {
  get: (store) => store.get('key00'),
  scan: (store) => [...store.range('', null)],
  'snapshot of pairs': (store) => stream(store, 'pairs'),
  'snapshot of runs': (store) => stream(store, 'runs'),
};

t.test('a read reports a damaged table once, after it has thrown', async (t) => {
  for (const [name, read] of Object.entries(READS)) {
    for (const offset of [5, good.content(TABLE).length - 1]) {
      const fs = good.clone();
      const storage = await openStorage(optionsOn(fs));
      const store = storage.checkpoint(GROUP);
      const reports: Damage[] = [];
      storage.onDamaged((damage) => reports.push(damage));
      flip(fs, TABLE, offset);
      for (const _ of [1, 2]) t.throws(() => read(store), { code: exactly('checkpoint_corrupt') }, name);
      t.equal(reports.length, 0);
      t.matchStrict(await nextDamage(storage), {
        group: exactly(GROUP),
        foundBy: exactly('read'),
        error: { message: containing(TABLE) },
      });
      t.equal(reports.length, 1);
      await storage.close();
    }
  }
});

t.test('damage belongs to the store that has it, not to one that copies from it', async (t) => {
  const fs = good.clone();
  flip(fs, TABLE, 5);
  const storage = await openStorage(optionsOn(fs));
  const groups: string[] = [];
  storage.onDamaged(({ group }) => groups.push(group));
  const copy = storage.checkpoint(OTHER).write(markAt(LAST), storage.checkpoint(GROUP).range('', null));
  await t.rejects(copy, { code: exactly('checkpoint_corrupt') });
  await storage.close();
  t.strictSame(groups, [GROUP]);
});

t.test('a flush reports a missing checkpoint directory, and setting it aside ends the report', async (t) => {
  const fs = good.clone();
  const storage = await openStorage(optionsOn(fs));
  const store = storage.checkpoint(GROUP);
  fs.removeDirSync(FILES);
  await t.rejects(store.write(markAt(LAST), pairs('new')), { code: exactly('checkpoint_corrupt') });
  t.hasStrict(await nextDamage(storage), { group: GROUP });
  await storage.closeCheckpoint(GROUP);
  storage.setAside(GROUP);
  storage.onDamaged(() => t.fail('the group is new'));
  await append(storage);
  await storage.close();
});

t.test('a data directory that is gone as a whole is not damage', async (t) => {
  const fs = good.clone();
  const storage = await openStorage(optionsOn(fs));
  const store = storage.checkpoint(GROUP);
  storage.onDamaged(() => t.fail('nothing may be set aside'));
  flip(fs, TABLE, 5);
  fs.renameSync(DIR, `${DIR}-away`);
  t.throws(() => store.get('key00'), { code: exactly('checkpoint_corrupt') });
  await storage.close();
});
