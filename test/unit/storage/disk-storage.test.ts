import { spawn } from 'node:child_process';
import { readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { KvorumError } from '../../../src/base/errors/error.js';
import { groupId, logIndex, replicaId, term } from '../../../src/base/brand.js';
import { openStorage, type StorageOptions } from '../../../src/storage/index.js';
import { SimulatedFileSystem } from '../../../src/storage/memory/simulated-file-system.js';
import type { Storage } from '../../../src/storage/storage.js';
import { formedBy } from '../../fixtures/membership.js';
import { exactly } from '../../fixtures/patterns.js';
import { testDirectory } from '../../fixtures/test-directory.js';

const GROUP = groupId('default', 0);

function options(t: Test): StorageOptions {
  return {
    dir: join(testDirectory(t), 'deep', 'n1'),
    identity: { cluster: 'demo', replica: replicaId('n1') },
    segmentBytes: 1_000_000,
    fsync: true,
  };
}

async function withEntries(options: StorageOptions, count: number): Promise<Storage> {
  const storage = await openStorage(options);
  for (let at = 1; at <= count; at++) {
    const entry = { index: logIndex(at), term: term(1), kind: 'noop', payload: Buffer.alloc(0) } as const;
    await new Promise<void>((resolve) => storage.log.append([{ kind: 'entry', group: GROUP, entry }], true, resolve));
  }
  return storage;
}

t.test('a directory of a lower feature level has the lowest one on disk once it is open', async (t) => {
  const wanted = options(t);
  const older = await withEntries(wanted, 1);
  older.recordFeatureLevel(3);
  await older.close();
  const storage = await openStorage(wanted);
  t.equal(storage.featureLevel, 9);
  t.hasStrict(identityOf(wanted), { featureLevel: 9 });
  await storage.close();
});

t.test('the data directory is private, names its replica, and is checked at the next start', async (t) => {
  const wanted = options(t);
  await (await openStorage(wanted)).close();
  t.equal(statSync(wanted.dir).mode & 0o777, 0o700);
  const identity = identityOf(wanted);
  t.hasStrict(identity, { formatVersion: 3, cluster: 'demo', replica: 'n1' });
  const other = { ...wanted, identity: { cluster: 'prod', replica: replicaId('n2') } };
  await t.rejects(openStorage(other), {
    code: exactly('data_dir_mismatch'),
    message: /'n1' of cluster 'demo'.*'n2' of cluster 'prod'/,
  });
  writeFileSync(join(wanted.dir, 'IDENTITY'), JSON.stringify({ ...identity, formatVersion: 99, createdBy: '7.0.0' }));
  await t.rejects(openStorage(wanted), { code: exactly('data_dir_newer'), message: /99.*7\.0\.0/ });
  writeFileSync(join(wanted.dir, 'IDENTITY'), 'nonsense');
  await t.rejects(openStorage(wanted), { code: exactly('data_dir_mismatch') });
  writeFileSync(join(wanted.dir, 'IDENTITY'), JSON.stringify(identity));
  await (await openStorage(wanted)).close();
});

t.test('a log that vanished is refused, not begun anew', async (t) => {
  const wanted = options(t);
  await (await withEntries(wanted, 2)).close();
  const log = join(wanted.dir, 'log');
  renameSync(log, `${log}-away`);
  await t.rejects(openStorage(wanted), { code: exactly('log_corrupt'), message: /the log is missing/ });
  rmSync(log, { recursive: true, force: true });
  renameSync(`${log}-away`, log);
  const storage = await openStorage(wanted);
  t.equal(storage.log.recovered.get(GROUP)?.entries.length, 2);
  await storage.close();
});

/** The fields of IDENTITY without the checksum, so that they can be edited. */
function identityOf(wanted: StorageOptions): Record<string, unknown> {
  const { checksum: _, ...fields } = JSON.parse(readFileSync(join(wanted.dir, 'IDENTITY'), 'utf8')) as Record<
    string,
    unknown
  >;
  return fields;
}

t.test('a data directory has a name that is never used again (rule M4)', async (t) => {
  const wanted = options(t);
  const first = await openStorage(wanted);
  const { folder } = first;
  t.matchStrict(folder, /^[0-9a-f]{32}$/);
  t.equal(first.formation, null);
  await first.close();
  const again = await openStorage(wanted);
  t.equal(again.folder, folder, 'it stays');
  await again.close();
  rmSync(wanted.dir, { recursive: true });
  const wiped = await openStorage({ ...wanted, mintDirectoryId: () => 'ab'.repeat(16) });
  t.equal(wiped.folder, 'ab'.repeat(16));
  await wiped.close();
});

t.test('a bootstrap record is durable when it was written, and never undone', async (t) => {
  const wanted = options(t);
  const storage = await openStorage(wanted);
  const prepared = [
    { id: replicaId('n1'), folder: storage.folder },
    { id: replicaId('n2'), folder: null },
  ];
  storage.recordBootstrap({ prepared, formed: false, joining: false });
  t.hasStrict(identityOf(wanted), { folder: storage.folder, formation: { prepared, formed: false } });
  storage.recordBootstrap({ prepared, formed: true, joining: false });
  const other = { prepared: prepared.slice(1), formed: true, joining: false };
  t.throws(() => storage.recordBootstrap(other), { name: exactly('InvariantViolation') });
  t.throws(() => storage.recordBootstrap({ ...other, prepared, formed: false }), {
    name: exactly('InvariantViolation'),
  });
  t.throws(() => storage.recordBootstrap({ ...other, prepared, joining: true }), {
    name: exactly('InvariantViolation'),
  });
  await storage.close();
  const again = await openStorage(wanted);
  t.strictSame(again.formation, { prepared, formed: true, joining: false });
  await again.close();
  for (const formation of [{ formed: true }, 'yes', { prepared: [{ id: 7 }], formed: true, joining: false }]) {
    writeFileSync(join(wanted.dir, 'IDENTITY'), JSON.stringify({ ...identityOf(wanted), formation }));
    await t.rejects(openStorage(wanted), { code: exactly('data_dir_mismatch'), message: /invalid bootstrap record/ });
  }
});

t.test('a checkpoint that cannot be opened is a storage failure that names its path (rule F2)', async (t) => {
  const wanted = options(t);
  const full = Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC' });
  const refusing = (error: Error) => ({
    ...wanted,
    wrapCheckpoint: () => {
      throw error;
    },
  });
  const storage = await openStorage(refusing(full));
  t.throws(() => storage.checkpoint(GROUP), {
    code: exactly('storage_failed'),
    message: /checkpoint.default%2F0 cannot be opened: ENOSPC/,
    cause: full,
  });
  await storage.close();
  const damaged = await openStorage(refusing(new KvorumError('checkpoint_corrupt', 'damaged')));
  t.throws(
    () => damaged.checkpoint(GROUP),
    { code: exactly('checkpoint_corrupt'), message: exactly('damaged') },
    'that is known already',
  );
  await damaged.close();
  // For real: a file is where the folder of the checkpoints belongs.
  rmSync(join(wanted.dir, 'checkpoint'), { recursive: true });
  writeFileSync(join(wanted.dir, 'checkpoint'), '');
  const real = await openStorage(wanted);
  t.throws(() => real.checkpoint(GROUP), {
    code: exactly('storage_failed'),
    message: /checkpoint.default%2F0 cannot be opened/,
  });
  await real.close();
});

t.test(
  'a bootstrap record is written whole or not at all, and a disk that refuses it is a storage failure',
  async (t) => {
    const dir = '/data/n1';
    const wanted = {
      dir,
      identity: { cluster: 'demo', replica: replicaId('n1') },
      segmentBytes: 1_000_000,
      fsync: true,
    };
    const record = { prepared: [{ id: replicaId('n1'), folder: 'f' }], formed: false, joining: false };
    const operations = async (fs: SimulatedFileSystem): Promise<[number, number]> => {
      const storage = await openStorage({ ...wanted, fs });
      const before = fs.operations;
      storage.recordBootstrap(record);
      return [before, fs.operations];
    };
    const [first, last] = await operations(new SimulatedFileSystem());
    const seen = new Set<boolean>();
    for (let failAt = first + 1; failAt <= last; failAt++) {
      for (const fault of ['EIO', 'short write', 'crash before', 'crash after'] as const) {
        for (const survives of [() => true, () => false]) {
          const fs = new SimulatedFileSystem({ failAt, fault });
          const storage = await openStorage({ ...wanted, fs });
          t.throws(() => storage.recordBootstrap(record), { code: exactly('storage_failed') });
          t.equal(storage.formation, null, 'not claimed');
          const after = await openStorage({ ...wanted, fs: fs.crash({ survives }) });
          t.equal(after.folder, storage.folder);
          if (after.formation !== null) t.strictSame(after.formation, record);
          seen.add(after.formation === null);
        }
      }
    }
    t.strictSame(seen, new Set([true, false]), 'both happen');
  },
);

t.test(
  'the data directory of an older version gets a name; one that was in use belongs to a formed cluster',
  async (t) => {
    for (const used of [false, true]) {
      const wanted = { ...options(t), dir: join(testDirectory(t), String(used)) };
      await (await withEntries(wanted, used ? 2 : 0)).close();
      const { folder: _folder, formation: _formation, ...old } = identityOf(wanted);
      writeFileSync(join(wanted.dir, 'IDENTITY'), JSON.stringify(old));
      const storage = await openStorage(wanted);
      t.matchStrict(storage.folder, /^[0-9a-f]{32}$/);
      t.strictSame(storage.formation, used ? { prepared: [], formed: true, joining: false } : null);
      t.hasStrict(identityOf(wanted), { ...old, folder: storage.folder }, 'durable at once');
      await storage.close();
    }
  },
);

t.test('a log in use without an IDENTITY is refused: the others knew us by it', async (t) => {
  const wanted = options(t);
  await (await withEntries(wanted, 0)).close();
  rmSync(join(wanted.dir, 'IDENTITY'));
  await (await withEntries(wanted, 2)).close(); // As after a crash during the very first start.
  rmSync(join(wanted.dir, 'IDENTITY'));
  await t.rejects(openStorage(wanted), { code: exactly('data_dir_mismatch'), message: /no file IDENTITY/ });
});

t.test('two openings of one data directory: the second is refused with the holder, also in one process', async (t) => {
  const wanted = options(t);
  const first = await openStorage(wanted);
  await t.rejects(openStorage(wanted), { code: exactly('data_dir_locked'), message: /held by this process/ });
  await first.close();
  await (await openStorage(wanted)).close();
});

const HOLDER = `
  import { openStorage } from ${JSON.stringify(new URL('../../../src/storage/index.js', import.meta.url).href)};
  const storage = await openStorage({ dir: process.argv[1], identity: { cluster: 'demo', replica: 'n1' }, segmentBytes: 1e6, fsync: true });
  console.log('open');
  setInterval(() => storage, 1000);
`;

t.test('the lock of another process is named by its pid and dies with it', async (t) => {
  const wanted = options(t);
  const child = spawn(process.execPath, ['--input-type=module', '-e', HOLDER, wanted.dir], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = new Promise((resolve) => child.once('exit', resolve));
  await new Promise((resolve) => child.stdout.once('data', resolve));
  await t.rejects(openStorage(wanted), {
    code: exactly('data_dir_locked'),
    message: new RegExp(`process ${child.pid}`),
  });
  child.kill('SIGKILL');
  await ended;
  await (await openStorage(wanted)).close();
});

t.test('a checkpoint ahead of the log is recorded in it, so that later entries leave no gap', async (t) => {
  const wanted = options(t);
  const storage = await withEntries(wanted, 3);
  const mark = { index: logIndex(50), term: term(4), membership: formedBy('n1'), meta: Buffer.alloc(0) };
  await storage.checkpoint(GROUP).write(mark, []);
  await storage.close(); // As if the power went before the record was appended.
  const after = await openStorage(wanted);
  t.equal(after.log.recovered.get(GROUP)?.entries.length, 3);
  after.checkpoint(GROUP);
  const entry = { index: logIndex(51), term: term(4), kind: 'noop', payload: Buffer.alloc(0) } as const;
  await new Promise<void>((resolve) => after.log.append([{ kind: 'entry', group: GROUP, entry }], true, resolve));
  await after.close();
  const again = await openStorage(wanted);
  t.matchStrict(again.log.recovered.get(GROUP), { baseIndex: 50, baseTerm: 4, entries: [{ index: 51 }] });
  await again.close();
});

t.test('also when the checkpoint was opened for itself before, as half of a group that is split', async (t) => {
  const wanted = options(t);
  const storage = await openStorage(wanted);
  const mark = { index: logIndex(1), term: term(1), membership: formedBy('n1'), meta: Buffer.alloc(0) };
  await storage.checkpoint(GROUP, 'none').write(mark, []);
  await storage.close();
  const after = await openStorage(wanted);
  const half = after.checkpoint(GROUP, 'none');
  t.equal(after.checkpoint(GROUP), half);
  const entry = { index: logIndex(2), term: term(1), kind: 'noop', payload: Buffer.alloc(0) } as const;
  await t.resolves(
    new Promise<void>((resolve) => after.log.append([{ kind: 'entry', group: GROUP, entry }], true, resolve)),
  );
  t.equal(after.checkpoint(GROUP), half);
  await after.close();
  const again = await openStorage(wanted);
  t.matchStrict(again.log.recovered.get(GROUP), { baseIndex: 1, baseTerm: 1, entries: [{ index: 2 }] });
  await again.close();
});

t.test(
  'a checkpoint of another history behind the log: recorded where the log was being replaced, nowhere else',
  async (t) => {
    const open = async (rebuilding: boolean): Promise<Storage> => {
      const wanted = { ...options(t), dir: join(testDirectory(t), String(rebuilding)) };
      const storage = await withEntries(wanted, 6);
      const hardState = { term: term(130), vote: rebuilding ? null : replicaId('n2'), commit: logIndex(6) };
      storage.log.append([{ kind: 'hardState', group: GROUP, hardState, memberships: null }], true, () => undefined);
      storage.log.cut(GROUP, logIndex(5), term(1));
      const quorum = { index: logIndex(0), writeQuorum: 1, forcedTerm: term(130) };
      const mark = { index: logIndex(2), term: term(130), membership: formedBy('n1'), quorum, meta: Buffer.alloc(0) };
      await storage.checkpoint(GROUP).write(mark, []);
      await storage.close(); // As if the power went before the record was appended.
      const after = await openStorage(wanted);
      after.checkpoint(GROUP);
      if (rebuilding) {
        const entry = { index: logIndex(3), term: term(130), kind: 'noop', payload: Buffer.alloc(0) } as const;
        await new Promise<void>((resolve) => after.log.append([{ kind: 'entry', group: GROUP, entry }], true, resolve));
      }
      await after.close();
      return openStorage(wanted);
    };
    const replaced = await open(true);
    t.matchStrict(replaced.log.recovered.get(GROUP), { baseIndex: 2, baseTerm: 130, entries: [{ index: 3 }] });
    await replaced.close();
    const lacking = await open(false);
    t.matchStrict(
      lacking.log.recovered.get(GROUP),
      { baseIndex: 5, entries: [{ index: 6 }] },
      'it lacks a checkpoint: left as it is',
    );
    await lacking.close();
  },
);

t.test('groups have directories of their own; other files are left alone', async (t) => {
  const wanted = options(t);
  const storage = await openStorage(wanted);
  const mark = { index: logIndex(1), term: term(1), membership: formedBy('n1'), meta: Buffer.alloc(0) };
  for (const partition of [0, 12]) await storage.checkpoint(groupId('default', partition)).write(mark, []);
  await storage.close();
  t.strictSame(readdirSync(join(wanted.dir, 'checkpoint')), ['default%2F0', 'default%2F12']);
  writeFileSync(join(wanted.dir, 'log', 'notes.txt'), 'mine');
  await (await openStorage(wanted)).close();
  t.equal(readFileSync(join(wanted.dir, 'log', 'notes.txt'), 'utf8'), 'mine');
});

t.test('a directory that cannot be made is a storage error', async (t) => {
  const wanted = options(t);
  writeFileSync(join(t.testdirName, 'deep'), 'a file');
  await t.rejects(openStorage(wanted), { code: exactly('storage_failed'), message: /cannot be opened/ });
});

t.test('without fsync everything works, and survives the process', async (t) => {
  const wanted = { ...options(t), fsync: false };
  const storage = await withEntries(wanted, 5);
  await storage.close();
  const again = await openStorage(wanted);
  t.equal(again.log.recovered.get(GROUP)?.entries.length, 5);
  await again.close();
});

t.test('a checkpoint of origins is ahead of no log: nothing is recorded under the name of its group', async (t) => {
  const wanted = options(t);
  const storage = await openStorage(wanted);
  const mark = { index: logIndex(3), term: term(0), membership: formedBy(), meta: Buffer.alloc(0) };
  await storage.checkpoint(GROUP, 'none').write(mark, []);
  await storage.close();
  const after = await openStorage(wanted);
  after.checkpoint(GROUP, 'none');
  await after.close();
  const again = await openStorage(wanted);
  t.equal(again.log.recovered.size, 0);
  await again.close();
});

t.test('the incarnation is in IDENTITY only where there are writes; older files open', async (t) => {
  const wanted = options(t);
  await (await openStorage(wanted)).close();
  t.notOk('writing' in identityOf(wanted));
  const storage = await openStorage(wanted);
  const { incarnation } = storage.beginWriting();
  t.strictSame(identityOf(wanted)['writing'], { incarnation, boot: 1, whole: true }, 'durable at once');
  storage.recordBootstrap({ prepared: [], formed: false, joining: true });
  await storage.close();
  const again = await openStorage(wanted);
  t.strictSame(again.formation, { prepared: [], formed: false, joining: true }, 'neither forgets the other');
  t.strictSame(again.beginWriting(), { incarnation, boot: 2, fresh: false });
  await again.close();
  for (const writing of [
    7,
    'yes',
    {},
    { incarnation: 'x', boot: 1, whole: true },
    { incarnation, boot: 0, whole: true },
  ]) {
    writeFileSync(join(wanted.dir, 'IDENTITY'), JSON.stringify({ ...identityOf(wanted), writing }));
    await t.rejects(openStorage(wanted), { code: exactly('data_dir_mismatch'), message: /invalid writer identity/ });
  }
});
