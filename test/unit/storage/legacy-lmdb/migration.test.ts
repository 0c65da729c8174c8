import { EventEmitter, once } from 'node:events';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { groupId, type GroupId } from '../../../../src/base/brand.js';
import { systemScheduler } from '../../../../src/base/scheduler.js';
import { StoppedDirectory } from '../../../../src/replica/control/offline/directory.js';
import { CheckpointDirectory } from '../../../../src/storage/checkpoint-directory.js';
import { readIdentity, writeIdentity } from '../../../../src/storage/identity.js';
import { openStorage, type StorageOptions } from '../../../../src/storage/index.js';
import { Generation } from '../../../../src/storage/legacy-lmdb/generation.js';
import { LmdbCheckpoint } from '../../../../src/storage/legacy-lmdb/lmdb-checkpoint.js';
import { MigratingCheckpoint } from '../../../../src/storage/legacy-lmdb/migrating-checkpoint.js';
import { MemoryCheckpoint } from '../../../../src/storage/memory/memory-checkpoint.js';
import { nodeFileSystem as fs } from '../../../../src/storage/node-file-system.js';
import { RunHost } from '../../../../src/storage/runs/index.js';
import type { CheckpointChange, CheckpointStore, SnapshotSource, Storage } from '../../../../src/storage/storage.js';
import { prepareLeaderless } from '../../../fixtures/replica/engine-clusters.js';
import { markAt } from '../../../contract/storage-fixture.js';
import {
  checkpointDir,
  createLegacyDirectory,
  deletes,
  formatOf,
  keyOf,
  optionsAt,
  puts,
  stateAfter,
  stateOf,
  textOf,
} from '../../../fixtures/data-directory.js';
import { exactly } from '../../../fixtures/patterns.js';
import { testDirectory } from '../../../fixtures/test-directory.js';
import { until } from '../../../fixtures/until.js';

const [LARGE, SMALL, LATE] = [0, 1, 2].map((partition) => groupId('default', partition)) as [GroupId, GroupId, GroupId];
/** More than an LMDB checkpoint copies into memory, so that its file stays open. */
const LARGE_PAIRS = puts(0, 1000, 'old', 200);
const SMALL_PAIRS = puts(0, 10, 'old');

/** A data directory of 0.2 with a large and a small checkpoint. */
class Upgrade extends EventEmitter {
  readonly options: StorageOptions;
  /** The groups in the order in which their migration has ended. */
  readonly migrated: unknown[] = [];

  constructor(t: Test) {
    super();
    this.options = {
      ...optionsAt(join(testDirectory(t), 'n1')),
      runTuning: { batchBytes: 64 * 1024, embeddedBytes: 1024 },
      logger: (event, { group }) => {
        if (event === 'checkpoint_migrated') this.migrated.push(group);
        this.emit(event);
      },
    };
  }

  async open(): Promise<Storage> {
    await createLegacyDirectory(this.options);
    const storage = await openStorage(this.options);
    await storage.checkpoint(LARGE, 'none').write(markAt(1), LARGE_PAIRS);
    await storage.checkpoint(SMALL, 'none').write(markAt(1), SMALL_PAIRS);
    return storage;
  }

  /** Leaves the directory as a restart does that interrupts the migration of LARGE, with `changes` in a run. */
  async interrupt(changes: readonly CheckpointChange[]): Promise<void> {
    await (await this.open()).close();
    const storage = await openStorage(this.options);
    storage.recordFeatureLevel(1);
    await storage.close();
    const dir = checkpointDir(this.options.dir, LARGE);
    const store = new MigratingCheckpoint(new RunHost({ fs, jobs: 'none' }), dir, new LmdbCheckpoint(fs, dir));
    void store.switchNow();
    await store.write(markAt(2), changes);
    await store.close();
  }

  async untilMigrated(count: number): Promise<void> {
    while (this.migrated.length < count) await once(this, 'checkpoint_migrated');
  }

  formats(...groups: readonly GroupId[]): readonly string[] {
    return groups.map((group) => formatOf(this.options.dir, group));
  }

  get identityFormat(): number | undefined {
    return readIdentity(fs, this.options.dir)?.formatVersion;
  }
}

async function install(store: CheckpointStore, source: SnapshotSource): Promise<void> {
  const sink = store.openInstall();
  for (let chunk = source.next(4096); chunk !== null; chunk = source.next(4096)) sink.write(chunk);
  source.close();
  await sink.finish();
}

t.test('a branch of an LMDB store is promoted without a migration', async (t) => {
  const upgrade = new Upgrade(t);
  const storage = await upgrade.open();
  for (const [group, pairs] of [
    [LARGE, LARGE_PAIRS],
    [LATE, []],
  ] as const) {
    const store = storage.checkpoint(group, 'none');
    const [branch, spool] = [store.openBranch!(), store.openSpool!()];
    const changes = [...deletes(0, 100), ...puts(900, 1100, 'branch')];
    spool.push(Buffer.alloc(2000));
    await branch.write(markAt(3), changes);
    await store.write(markAt(2), puts(500, 600, 'store'));
    t.equal(spool.shift()?.length, 2000);
    await branch.promote();
    await branch.close();
    t.strictSame([stateOf(store), store.mark?.index], [stateAfter(pairs, changes), 3]);
  }
  await storage.close();
  t.strictSame(upgrade.formats(LARGE, LATE), ['lmdb', 'lmdb']);
});

t.test('a new data directory has runs from the start', async (t) => {
  const { dir } = optionsAt(testDirectory(t));
  const storage = await openStorage(optionsAt(dir));
  await storage.checkpoint(SMALL).write(markAt(1), SMALL_PAIRS);
  await storage.close();
  t.strictSame([readIdentity(fs, dir)?.formatVersion, storage.featureLevel, formatOf(dir, SMALL)], [3, 0, 'runs']);
});

t.test('below feature level 1 a directory of 0.2 gets only LMDB files, also for new groups', async (t) => {
  const upgrade = new Upgrade(t);
  await (await upgrade.open()).close();
  const storage = await openStorage(upgrade.options);
  await storage.checkpoint(LARGE).write(markAt(2), deletes(0, 10));
  await install(storage.checkpoint(LATE), storage.checkpoint(SMALL).openSnapshot());
  t.equal(stateOf(storage.checkpoint(LATE)), stateAfter(SMALL_PAIRS));
  await storage.close();
  t.strictSame([upgrade.identityFormat, upgrade.formats(LARGE, SMALL, LATE)], [1, ['lmdb', 'lmdb', 'lmdb']]);
});

t.test('at feature level 1 the groups migrate without a restart, one at a time, busy or idle', async (t) => {
  const upgrade = new Upgrade(t);
  const storage = await upgrade.open();
  const [large, late] = [LARGE, LATE].map((group) => storage.checkpoint(group)) as [CheckpointStore, CheckpointStore];
  let whenFirstEnded: readonly string[] = [];
  upgrade.once('checkpoint_migrated', () => (whenFirstEnded = upgrade.formats(LARGE)));
  storage.recordFeatureLevel(1);
  t.equal(upgrade.identityFormat, 3);
  await late.write(markAt(1), SMALL_PAIRS);
  t.strictSame(upgrade.formats(LATE), ['runs'], 'an empty group does not wait for its turn');
  const history = [LARGE_PAIRS];
  for (let round = 0; upgrade.migrated.length < 2; round++) {
    const from = (round * 37) % 1000;
    history.push([...puts(from, from + 20, `round ${round}`), ...deletes(from + 20, from + 30)]);
    await large.write(markAt(2 + round), history.at(-1) ?? []);
    if (stateOf(large) !== stateAfter(...history)) t.fail(`the state after round ${round}`);
  }
  t.strictSame([upgrade.migrated, whenFirstEnded], [[SMALL, LARGE], ['lmdb']], 'the smallest goes first');
  await storage.close();
  t.strictSame(upgrade.formats(LARGE, SMALL), ['runs', 'runs']);
  const again = await openStorage(upgrade.options);
  t.equal(stateOf(again.checkpoint(LARGE)), stateAfter(...history));
  t.strictSame([stateOf(again.checkpoint(SMALL)), again.checkpoint(SMALL).mark?.index], [stateAfter(SMALL_PAIRS), 1]);
  await again.close();
});

t.test('a write and an install that LMDB has begun are part of the copy', async (t) => {
  const upgrade = new Upgrade(t);
  const storage = await upgrade.open();
  const [large, late] = [LARGE, LATE].map((group) => storage.checkpoint(group)) as [CheckpointStore, CheckpointStore];
  const work = [large.write(markAt(2), deletes(5, 1000)), install(late, storage.checkpoint(SMALL).openSnapshot())];
  storage.recordFeatureLevel(1);
  await Promise.all([...work, upgrade.untilMigrated(3)]);
  t.strictSame([stateOf(large), large.mark?.index], [stateAfter(LARGE_PAIRS, deletes(5, 1000)), 2]);
  t.equal(stateOf(late), stateAfter(SMALL_PAIRS));
  await storage.close();
  t.strictSame(upgrade.formats(LARGE, LATE), ['runs', 'runs']);
});

t.test('a scan and a snapshot that began on LMDB outlast the migration', async (t) => {
  const upgrade = new Upgrade(t);
  const storage = await upgrade.open();
  const store = storage.checkpoint(LARGE);
  const source = store.openSnapshot();
  const scan = store.range(keyOf(990), null);
  storage.recordFeatureLevel(1);
  await upgrade.untilMigrated(2);
  await store.write(markAt(2), [], [['', null]]);
  const receiver = new MemoryCheckpoint();
  await install(receiver, source);
  t.equal(stateOf(receiver), stateAfter(LARGE_PAIRS));
  t.strictSame(upgrade.formats(LARGE), ['lmdb and runs'], 'the scan still holds the file');
  t.equal(textOf(scan), stateAfter(LARGE_PAIRS.slice(990)));
  await until('the removal of the file', () => upgrade.formats(LARGE)[0] === 'runs');
  await storage.close();
});

t.test('a stopped directory is read as it is; the next start migrates the groups that were left', async (t) => {
  const upgrade = new Upgrade(t);
  await upgrade.interrupt(deletes(1, 500));
  const expected = [stateAfter(LARGE_PAIRS, deletes(1, 500)), stateAfter(SMALL_PAIRS)];
  const stopped = await StoppedDirectory.open(upgrade.options.dir);
  t.strictSame([stateOf(stopped.storeOf(LARGE)), stateOf(stopped.storeOf(SMALL))], expected);
  await stopped.close();
  t.strictSame(upgrade.formats(LARGE, SMALL), ['lmdb and runs', 'lmdb']);
  const again = await openStorage(upgrade.options);
  const stores = [LARGE, SMALL].map((group) => again.checkpoint(group));
  await upgrade.untilMigrated(2);
  t.strictSame(stores.map(stateOf), expected);
  await again.close();
  t.strictSame(upgrade.formats(LARGE, SMALL), ['runs', 'runs']);
});

t.test('a stopped directory of a later format is refused', async (t) => {
  const { dir } = optionsAt(testDirectory(t));
  await (await openStorage(optionsAt(dir))).close();
  const identity = readIdentity(fs, dir);
  if (identity !== null) writeIdentity(fs, dir, { ...identity, formatVersion: 4 });
  await t.rejects(StoppedDirectory.open(dir), { code: exactly('data_dir_newer') });
});

t.test('groups that are dropped before or during their migration leave no file and hold up no other', async (t) => {
  const upgrade = new Upgrade(t);
  const storage = await upgrade.open();
  await storage.checkpoint(LATE).write(markAt(1), puts(0, 2000, 'old', 200));
  storage.recordFeatureLevel(1);
  await Promise.all([storage.forget(SMALL), storage.forget(LARGE)]);
  while (!upgrade.migrated.includes(LATE)) await once(upgrade, 'checkpoint_migrated');
  await storage.close();
  t.strictSame(fs.listSync(join(upgrade.options.dir, 'checkpoint')), [encodeURIComponent(LATE)]);
});

t.test('the empty file that 0.1 created for a group without a checkpoint is removed', async (t) => {
  const upgrade = new Upgrade(t);
  await createLegacyDirectory(upgrade.options);
  const dir = checkpointDir(upgrade.options.dir, LATE);
  mkdirSync(dir, { recursive: true });
  await new Generation(join(dir, 'gen-1.mdb'), true).close();
  const storage = await openStorage(upgrade.options);
  t.equal(storage.checkpoint(LATE).mark, null);
  storage.recordFeatureLevel(1);
  await storage.checkpoint(LATE).write(markAt(1), SMALL_PAIRS);
  await storage.close();
  t.strictSame(upgrade.formats(LATE), ['runs']);
});

t.test('an LMDB file that vanishes during its migration is reported', async (t) => {
  const upgrade = new Upgrade(t);
  await upgrade.interrupt(SMALL_PAIRS);
  for (const name of ['gen-1.mdb', 'gen-1.mdb-lock']) rmSync(join(checkpointDir(upgrade.options.dir, LARGE), name));
  const again = await openStorage(upgrade.options);
  t.throws(() => again.checkpoint(LARGE), {
    code: exactly('checkpoint_corrupt'),
    message: /being migrated is missing/,
  });
  await again.close();
});

t.test('a group stays on LMDB, and takes writes, until the disk has room for its copy', async (t) => {
  const upgrade = new Upgrade(t);
  await (await upgrade.open()).close();
  let [roomBytes, retry] = [100_000, (): void => undefined];
  const directory = await CheckpointDirectory.open({
    fs,
    dir: join(upgrade.options.dir, 'checkpoint'),
    allowsRuns: true,
    jobs: 'thread',
    scheduler: { ...systemScheduler, after: (_delayMs, task) => ((retry = task), () => undefined) },
    freeBytes: () => roomBytes,
    logger: upgrade.options.logger ?? (() => undefined),
    onFailed: (error) => t.error(error),
  });
  const [large, small] = [LARGE, SMALL].map((group) => directory.open(group)) as [CheckpointStore, CheckpointStore];
  await once(upgrade, 'checkpoint_migration_postponed');
  await large.write(markAt(2), deletes(0, 10));
  t.strictSame([upgrade.migrated, upgrade.formats(LARGE)], [[SMALL], ['lmdb']]);
  roomBytes = 1_000_000;
  retry();
  await upgrade.untilMigrated(2);
  t.equal(stateOf(large), stateAfter(LARGE_PAIRS.slice(10)));
  for (const each of [large, small, directory]) await each.close();
});

t.test('a cluster of leaderless keyspaces reaches feature level 1 once all its replicas have met', async (t) => {
  const cluster = prepareLeaderless(t, { hasDisks: true });
  const levels = (): number[] => cluster.running.map(({ storage }) => storage.featureLevel);
  const [first = '', ...others] = cluster.ids;
  await cluster.start(first);
  t.strictSame(levels(), [0]);
  for (const id of others) await cluster.start(id);
  await cluster.until('the rise', () => !levels().includes(0));
});

t.test('a long key is absent from LMDB, and makes its group migrate out of turn', async (t) => {
  const upgrade = new Upgrade(t);
  const storage = await upgrade.open();
  t.teardown(() => storage.close());
  const store = storage.checkpoint(LARGE, 'none');
  const long = `${keyOf(5)}${'k'.repeat(65_000)}`;
  t.strictSame([store.get(long), store.has(long)], [undefined, false]);
  t.strictSame(
    [...store.range(long, `${keyOf(7)}${long}`)].map(([key]) => key),
    [keyOf(6), keyOf(7)],
  );
  t.strictSame(
    [...store.range(keyOf(4), long, true)].map(([key]) => key),
    [keyOf(5), keyOf(4)],
  );
  const changes: CheckpointChange[] = [...deletes(0, 3), [long, Buffer.from('long')]];
  const refused = t.rejects(store.write(markAt(2), changes), /cannot hold a long key/);
  storage.recordFeatureLevel(4);
  await refused;
  t.equal(stateOf(store), stateAfter(LARGE_PAIRS));
  await store.write(markAt(2), changes);
  await upgrade.untilMigrated(2);
  t.equal(stateOf(store), stateAfter(LARGE_PAIRS, changes));
});
