import t from 'tap';
import { systemScheduler, type Scheduler } from '../../../../src/base/scheduler.js';
import { SimulatedFileSystem } from '../../../../src/storage/memory/simulated-file-system.js';
import type { LogOptions } from '../../../../src/storage/wal/open-segments.js';
import type { SegmentedLog } from '../../../../src/storage/wal/segmented-log.js';
import { exactly } from '../../../fixtures/patterns.js';
import { append, entryRecord, filler, indexes, openOn, segments } from './fixture.js';

const never = { survives: () => false };

/** A log on a disk without any room, and time that passes when the test says so. */
async function stage(options: Partial<LogOptions> = {}) {
  const fs = new SimulatedFileSystem();
  let timers: (() => void)[] = [];
  const scheduler: Scheduler = {
    ...systemScheduler,
    after: (_delayMs, task) => {
      timers.push(task);
      return () => void (timers = timers.filter((other) => other !== task));
    },
  };
  const log: SegmentedLog = openOn(fs, { scheduler, onFailed: (error) => t.fail(error.message), ...options });
  await append(log, [entryRecord(1)]);
  fs.capacityBytes = 0;
  fs.capacityBytes = -fs.freeBytes;
  const passTime = (): void => {
    for (const task of timers.splice(0)) task();
  };
  return { fs, log, passTime };
}

t.test('on a full disk the log takes what fits into its zeros, and the rest waits for room (rule F1)', async (t) => {
  const { fs, log, passTime } = await stage();
  t.equal(fs.freeBytes, 0);
  await append(log, [entryRecord(2)]);
  const large = append(log, [entryRecord(3, filler(5000, 3))]);
  const small = append(log, [entryRecord(4)]);
  for (let round = 0; round < 3; round++) passTime();
  t.equal(log.failed, null);
  t.equal(log.stalledMs(), 0, 'the disk works');
  for (const disk of [fs.clone(), fs.crash(never)]) {
    const found = openOn(disk);
    t.strictSame(indexes(found), [1, 2]);
    t.equal(found.report.tornTail, null, 'a start has nothing to copy');
  }
  fs.capacityBytes += 10_000;
  passTime();
  await Promise.all([large, small]);
  t.strictSame(indexes(openOn(fs.crash(never))), [1, 2, 3, 4]);
  await log.close();
});

t.test('a write that finds no room asks for some first', async (t) => {
  let given = 0;
  const { fs, log } = await stage({
    freeSpace: () => {
      fs.capacityBytes += 3000;
      return ++given <= 2;
    },
  });
  await append(log, [entryRecord(2, filler(4500, 2))]);
  t.equal(given, 2);
  t.strictSame(indexes(openOn(fs.crash(never))), [1, 2]);
  await log.close();
});

t.test('a segment is written on when there is no room for the next one', async (t) => {
  let inodes = true;
  const fs = new SimulatedFileSystem({
    hooks: {
      fault: (operation) => (operation === 'create' && !inodes ? 'ENOSPC' : null),
      later: (complete) => queueMicrotask(() => complete()()),
      onDurable: () => undefined,
    },
  });
  const log = openOn(fs, { segmentBytes: 600 });
  await append(log, [entryRecord(1)]);
  inodes = false;
  for (const index of [2, 3, 4]) await append(log, [entryRecord(index, filler(400, index))]);
  t.equal(segments(fs).length, 1);
  inodes = true;
  await append(log, [entryRecord(5)]);
  t.equal(segments(fs).length, 2);
  await log.close();
  t.strictSame(indexes(openOn(fs.crash(never))), [1, 2, 3, 4, 5]);
});

t.test('a log that waits for room is closed without what was never durable', async (t) => {
  const failures: Error[] = [];
  const { fs, log } = await stage({ onFailed: (error) => failures.push(error) });
  void append(log, [entryRecord(2, filler(5000, 2))]).then(() => t.fail('it is not durable'));
  await log.close();
  t.matchStrict(log.failed, { code: exactly('storage_failed'), message: /ENOSPC/ });
  const after = openOn(fs.release());
  t.strictSame(indexes(after), [1]);
  t.equal(after.report.tornTail, null);
});

t.test('a sync that fails for lack of room is not repeated (rule F1)', async (t) => {
  const fs = new SimulatedFileSystem({ failAt: 7, fault: 'ENOSPC' });
  const failed = new Promise((resolve) => {
    void append(openOn(fs, { onFailed: resolve }), [entryRecord(1)]);
  });
  t.matchStrict(await failed, { code: exactly('storage_failed'), message: /ENOSPC: sync/ });
});
