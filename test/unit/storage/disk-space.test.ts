import { renameSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import type { Scheduler } from '../../../src/base/scheduler.js';
import { acceptsDeletes, DiskSpace } from '../../../src/storage/disk-space.js';
import { exactly } from '../../fixtures/patterns.js';
import { testDirectory } from '../../fixtures/test-directory.js';

const MIB = 1024 ** 2;
const WHOLE = { missingBytes: 0, refused: false, make: async () => undefined };

/** A disk of `totalBytes`, and time that passes when the test says so. */
function stage(totalBytes: number, dataBytes = 0) {
  const disk = { freeBytes: totalBytes, totalBytes, freeFiles: 1_000_000 };
  const refusals: (string | null)[] = [];
  const timers: { delayMs: number; task: () => void }[] = [];
  const scheduler: Scheduler = {
    nextTurn: () => t.fail('not used'),
    every: () => t.fail('not used') as never,
    after: (delayMs, task) => {
      const timer = { delayMs, task };
      timers.push(timer);
      return () => timers.splice(timers.indexOf(timer), 1);
    },
  };
  const space = new DiskSpace({
    dir: '/data/n1',
    scheduler,
    reserve: WHOLE,
    measure: () => disk,
    dataBytes: () => dataBytes,
    onChanged: (refusal) => refusals.push(refusal?.code ?? null),
  });
  /** Lets the next look at the disk happen; answers how long it was away. */
  const look = (freeBytes: number): number => {
    disk.freeBytes = freeBytes;
    const [timer] = timers.splice(0, 1);
    timer?.task();
    return timer?.delayMs ?? -1;
  };
  return { disk, look, space, timers, refusals };
}

t.test('writes stop before the disk is full, and go on by themselves when there is room', async (t) => {
  const { look, space, timers, refusals } = stage(100_000 * MIB);
  t.equal(space.refusal, null);
  t.equal(look(65 * MIB), 1000, 'once a second');
  t.equal(space.refusal, null);
  t.equal(look(63 * MIB), 50, 'sooner when it could be full by then');
  t.matchStrict(space.refusal, {
    code: exactly('disk_full'),
    message: /data\/n1 has 63\.0 MiB left.* below 64\.0 MiB/,
  });
  look(66 * MIB);
  t.matchStrict(space.refusal, { message: /66\.0 MiB left/ });
  t.hasStrict(space.refusal, { code: 'disk_full' }, 'a little room would be used up at once');
  look(90 * MIB);
  t.equal(space.refusal, null);
  t.strictSame(refusals, ['disk_full', null]);
  space.close();
  t.equal(timers.length, 0);
});

t.test('other writes stop before deletes do, by the headroom that compaction needs to free space', async (t) => {
  const accepted = (totalMib: number, dataMib: number, ...freeMib: readonly number[]): readonly string[] => {
    const { look, space } = stage(totalMib * MIB, dataMib * MIB);
    return freeMib.map((mib) => {
      look(mib * MIB);
      return space.refusal === null ? 'all' : acceptsDeletes(space.refusal) ? 'deletes' : 'none';
    });
  };
  t.strictSame(accepted(100_000, 50_000, 1089, 1087, 33, 31), ['all', 'deletes', 'deletes', 'none']);
  t.strictSame(accepted(100_000, 50_000, 31, 39, 41, 1103, 1105), ['none', 'none', 'deletes', 'deletes', 'all']);
  t.strictSame(accepted(100_000, 10, 75, 73), ['all', 'deletes'], 'no more than the data');
  t.strictSame(accepted(160, 100, 31, 29), ['all', 'deletes'], 'no more than an eighth of the disk');
  t.strictSame(accepted(64, 40, 21, 19), ['all', 'deletes'], 'but room to rewrite a large value');
});

t.test('what the memtables will write counts as used, and only once while it is being written', async (t) => {
  const { disk, look, space } = stage(160 * MIB, 100 * MIB);
  look(100 * MIB);
  space.addUnflushed(60 * MIB);
  t.equal(space.room.writeBytes, 12.5 * MIB);
  const end = space.beginFlush(60 * MIB);
  look(55 * MIB);
  t.equal(space.room.writeBytes, 12.5 * MIB);
  disk.freeBytes = 40 * MIB;
  end(-60 * MIB);
  t.equal(space.room.writeBytes, 12.5 * MIB);
  space.addUnflushed(50 * MIB);
  t.matchStrict(space.refusal, { extra: { accepts_deletes: true } }, 'a delete may be what makes the memtable fit');
});

t.test('a disk without inodes is full, however many bytes are free', (t) => {
  const { disk, look, space, refusals } = stage(1000 * MIB);
  disk.freeFiles = 63;
  look(1000 * MIB);
  t.matchStrict(space.refusal, {
    code: exactly('disk_full'),
    message: /data\/n1 has 63 inodes left.* below 64 \(df -i/,
  });
  disk.freeFiles = 70;
  look(1000 * MIB);
  t.hasStrict(space.refusal, { code: 'disk_full' });
  disk.freeFiles = 5000;
  look(1000 * MIB);
  t.equal(space.refusal, null);
  t.strictSame(refusals, ['disk_full', null]);
  t.end();
});

t.test('nothing is written to a data directory that was removed', async (t) => {
  const refusals: (string | null)[] = [];
  const timers: (() => void)[] = [];
  const dir = testDirectory(t, { n1: { IDENTITY: '{}' } });
  const after = (_delayMs: number, task: () => void): (() => void) => {
    timers.push(task);
    return () => undefined;
  };
  const scheduler: Scheduler = { nextTurn: () => t.fail(), every: () => t.fail() as never, after };
  const space = new DiskSpace({
    dir: join(dir, 'n1'),
    scheduler,
    reserve: WHOLE,
    onChanged: (refusal) => refusals.push(refusal?.code ?? null),
  });
  t.equal(space.refusal, null);
  renameSync(join(dir, 'n1'), join(dir, 'away'));
  for (let look = 0; look < 2; look++) timers.shift()?.();
  t.matchStrict(space.refusal, { code: exactly('data_dir_gone'), message: /n1 was removed while the replica runs/ });
  renameSync(join(dir, 'away'), join(dir, 'n1'));
  timers.shift()?.();
  t.equal(space.refusal, null, 'it was moved back');
  t.strictSame(refusals, ['data_dir_gone', null]);
});

t.test('the reserve is small enough for a disk of 64 MiB', async (t) => {
  const { look, space } = stage(56 * MIB);
  look(6 * MIB);
  t.equal(space.refusal, null);
  look(3 * MIB);
  t.hasStrict(space.refusal, { code: 'disk_full' });
});

t.test('a full disk at the start is noticed at once', async (t) => {
  const refusals: unknown[] = [];
  const space = new DiskSpace({
    dir: '/data/n1',
    reserve: WHOLE,
    scheduler: { nextTurn: () => undefined, every: () => () => undefined, after: () => () => undefined },
    measure: () => ({ freeBytes: 0, totalBytes: 1000 * MIB }),
    onChanged: (refusal) => refusals.push(refusal?.code),
  });
  t.strictSame(refusals, ['disk_full']);
  space.close();
});

t.test('writes stop while the file RESERVE is not whole', async (t) => {
  const reserve = { missingBytes: 0, refused: false, made: 0, make: async () => void reserve.made++ };
  const disk = { freeBytes: 100 * MIB, totalBytes: 100_000 * MIB };
  let look = (): void => undefined;
  const space = new DiskSpace({
    dir: '/data/n1',
    reserve,
    scheduler: {
      nextTurn: () => undefined,
      every: () => () => undefined,
      after: (_delayMs, task) => {
        look = task;
        return () => undefined;
      },
    },
    measure: () => disk,
    onChanged: () => undefined,
  });
  t.equal(space.refusal, null);
  t.equal(reserve.made, 1);
  Object.assign(reserve, { missingBytes: 2 * MIB });
  disk.freeBytes = 65 * MIB;
  look();
  t.matchStrict(
    space.refusal,
    { code: exactly('disk_full'), message: /has 63\.0 MiB left/ },
    'what it lacks is not free',
  );
  t.equal(reserve.made, 1);
  disk.freeBytes = 100 * MIB;
  look();
  t.equal(space.refusal, null);
  t.equal(reserve.made, 2);
  reserve.refused = true; // A quota: the file system says that there is room.
  look();
  t.matchStrict(space.refusal, { code: exactly('disk_full'), message: /has no room for the file RESERVE left/ });
  t.equal(reserve.made, 3, 'it is tried again');
  reserve.refused = false;
  look();
  t.equal(space.refusal, null);
});
