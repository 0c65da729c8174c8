// Damages the checkpoint files of a data directory in every way, one at a time, and reads all that they hold.
import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import t from 'tap';
import { isKvorumError } from '../../src/base/errors/error.js';
import { recoverLog } from '../../src/replica/groups/ordered/recover.js';
import { openStorage, type StorageOptions } from '../../src/storage/index.js';
import { SimulatedFileSystem } from '../../src/storage/memory/simulated-file-system.js';
import type { CheckpointStore, SnapshotFormat, Storage } from '../../src/storage/storage.js';
import { GROUP, markAt } from '../contract/storage-fixture.js';
import {
  checkpointDir,
  deletes,
  keyOf,
  optionsAt,
  puts,
  stateAfter,
  stateOf,
  textOf,
} from '../fixtures/data-directory.js';
import { effort } from '../fixtures/effort.js';
import { containing, exactly } from '../fixtures/patterns.js';
import { install, openStore, TestScheduler } from '../unit/storage/runs/fixture.js';

const DIR = '/data/n1';
const FILES = checkpointDir(DIR, GROUP);
const KEYS = 64;
/** An old run, one with point and range tombstones, and one inside the manifest. No merge is due. */
const WRITES = [puts(0, 60, 'old'), [...puts(10, 14, 'new'), ...deletes(20, 23), ...deletes(40, 41)], puts(62, 63, '')];

function optionsOn(fs: SimulatedFileSystem): StorageOptions {
  return { ...optionsAt(DIR), fs, scheduler: new TestScheduler() };
}

/** Writes the checkpoints, and compacts the log behind the last one. */
async function diskWith(writes: typeof WRITES): Promise<SimulatedFileSystem> {
  const fs = new SimulatedFileSystem();
  const storage = await openStorage(optionsOn(fs));
  for (const changes of writes) await storage.checkpoint(GROUP).write(markAt(9), changes);
  const { index, term } = markAt(9);
  storage.log.append([{ kind: 'checkpoint', group: GROUP, index, term }], true, () => undefined);
  await setImmediate();
  await storage.close();
  return fs;
}

/** Opens the group as a replica's start does. */
function recover(storage: Storage): CheckpointStore {
  const store = storage.checkpoint(GROUP);
  recoverLog(GROUP, storage.log.recovered.get(GROUP), store.mark);
  return store;
}

async function received(store: CheckpointStore, format: SnapshotFormat): Promise<string> {
  const receiver = openStore(new SimulatedFileSystem(), { jobs: 'none' }).store;
  await install(receiver, store, format);
  return stateOf(receiver);
}

const WAYS: Readonly<Record<string, (store: CheckpointStore) => string | Promise<string>>> = {
  get: (store) => textOf(Array.from({ length: KEYS }, (_, at) => [keyOf(at), store.get(keyOf(at)) ?? null])),
  scan: stateOf,
  'reverse scan': (store) => textOf([...store.range('', null, true)].reverse()),
  'snapshot of pairs': (store) => received(store, 'pairs'),
  'snapshot of runs': (store) => received(store, 'runs'),
};

/** Returns the ways of reading that report the damage of `name`. All others must give the right state. */
async function refusals(good: SimulatedFileSystem, name: string, bytes: Buffer | null): Promise<readonly string[]> {
  const fs = good.clone();
  fs.replace(`${FILES}/${name}`, bytes);
  const storage = await openStorage(optionsOn(fs));
  const refused: string[] = [];
  const attempt = async (way: string, read: () => unknown): Promise<void> => {
    try {
      await read();
    } catch (error) {
      if (!isKvorumError(error) || error.code !== 'checkpoint_corrupt') throw error;
      assert.ok(error.message.includes(`${FILES}/${name}`), error.message);
      refused.push(way);
    }
  };
  await attempt('start', () => recover(storage));
  for (const [way, read] of refused.length > 0 ? [] : Object.entries(WAYS)) {
    await attempt(way, async () => assert.equal(await read(storage.checkpoint(GROUP)), stateAfter(...WRITES), way));
  }
  await storage.close();
  return refused;
}

const good = await diskWith(WRITES);
const files = good.listSync(FILES).map((name) => ({ name, bytes: good.content(`${FILES}/${name}`) }));

t.test('the undamaged files are read in every way', async (t) => {
  t.ok(files.length >= 5, files.map(({ name }) => name).join());
  t.strictSame(await refusals(good, 'MANIFEST', good.content(`${FILES}/MANIFEST`)), []);
});

t.test('a flipped bit is reported with its file, and never gives a wrong or missing value', async (t) => {
  for (const { bytes, name } of files) {
    const unnoticed: number[] = [];
    for (let bit = 0; bit < 8 * bytes.length; bit += effort(163, 11)) {
      const flipped = Buffer.from(bytes);
      flipped.writeUInt8(flipped.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
      if ((await refusals(good, name, flipped)).length === 0) unnoticed.push(bit);
    }
    t.strictSame(unnoticed, [], name);
  }
});

t.test('a file that is missing or cut short is reported at the start', async (t) => {
  for (const { bytes, name } of files) {
    t.strictSame(await refusals(good, name, null), ['start'], `without ${name}`);
    for (let length = bytes.length - 1; length >= 0; length -= effort(199, 7)) {
      assert.deepEqual(await refusals(good, name, bytes.subarray(0, length)), ['start'], `${name}: ${length} bytes`);
    }
  }
});

t.test('a file of zeros, or with the content of another, is reported', async (t) => {
  for (const [at, { bytes, name }] of files.entries()) {
    const other = Buffer.concat([files.at(at - 1)?.bytes ?? Buffer.of(), bytes]).subarray(0, bytes.length);
    for (const content of [Buffer.alloc(bytes.length), other])
      t.strictNotSame(await refusals(good, name, content), [], name);
  }
});

t.test('the log exposes the loss of a checkpoint that had no file but its manifest', async (t) => {
  const fs = await diskWith(WRITES.slice(-1));
  t.strictSame(fs.listSync(FILES), ['MANIFEST']);
  fs.replace(`${FILES}/MANIFEST`, null);
  const storage = await openStorage(optionsOn(fs));
  t.throws(() => recover(storage), {
    code: exactly('checkpoint_corrupt'),
    message: /Files of the checkpoint are missing/,
  });
  await storage.close();
});

t.test('a merge that meets damage reports it, and copies nothing under a new checksum', async (t) => {
  const fs = good.clone();
  const [{ bytes, name } = { bytes: Buffer.of(), name: '' }] = files;
  fs.replace(`${FILES}/${name}`, Buffer.from(bytes).fill(0, 20, 21));
  const storage = await openStorage(optionsOn(fs));
  const failure = new Promise<Error>((resolve) =>
    storage.onDamaged(({ error, foundBy }) => foundBy === 'compaction' && resolve(error)),
  );
  const store = recover(storage);
  await store.write(markAt(10), puts(5, 6, 'new', 300), [[keyOf(30), null]]);
  t.matchStrict(await failure, { code: exactly('checkpoint_corrupt'), message: containing(`${FILES}/${name}`) });
  t.throws(() => stateOf(store), { code: exactly('checkpoint_corrupt') });
  await storage.close();
});
