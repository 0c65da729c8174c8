import t from 'tap';
import { systemScheduler } from '../../../../src/base/scheduler.js';
import { SimulatedFileSystem } from '../../../../src/storage/memory/simulated-file-system.js';
import { BatchBuilder } from '../../../../src/state-machine/index.js';
import { compressBatch } from '../../../../src/kv/compressed-batch.js';
import { readSegment } from '../../../../src/storage/wal/segment-reader.js';
import { append, entryRecord, indexes, openOn, segments } from './fixture.js';

function compressedBatch(): Uint8Array {
  const builder = new BatchBuilder();
  builder.addCommand({ operations: [{ op: 'put', key: 'a', value: Buffer.from('city: Oslo, '.repeat(200)) }] });
  const packed = compressBatch(builder.take());
  if (packed === null) throw new Error('repeated text shrinks');
  return packed;
}

function formats(fs: SimulatedFileSystem): number[] {
  return segments(fs).map((path) => readSegment(fs, path).header.formatVersion);
}

t.test('a log gets another format version with the first compressed batch, and keeps it', async (t) => {
  const fs = new SimulatedFileSystem();
  const log = openOn(fs);
  await append(log, [entryRecord(1)]);
  await append(log, [entryRecord(2, 'x'.repeat(5000))]);
  t.strictSame(formats(fs), [1], 'versions before it can read the log');
  await append(log, [entryRecord(3, compressedBatch())]);
  await append(log, [entryRecord(4)]);
  t.strictSame(formats(fs), [1, 2]);
  const after = openOn(fs.crash({ survives: () => false }));
  t.strictSame(indexes(after), [1, 2, 3, 4]);
  await append(after, [entryRecord(5, compressedBatch()), entryRecord(6)]);
  await after.close();
  t.strictSame(indexes(openOn(fs.crash({ survives: () => false }))).slice(0, 4), [1, 2, 3, 4]);
});

t.test('a compressed batch waits where there is no room for a segment of its format', async (t) => {
  let inodes = false;
  const fs = new SimulatedFileSystem({
    hooks: {
      fault: (operation) => (operation === 'create' && !inodes && segments(fs).length > 0 ? 'ENOSPC' : null),
      later: (complete) => queueMicrotask(() => complete()()),
      onDurable: () => undefined,
    },
  });
  const tried: (() => void)[] = [];
  const after = (_delayMs: number, task: () => void): (() => void) => {
    tried.push(task);
    return () => undefined;
  };
  const log = openOn(fs, { scheduler: { ...systemScheduler, after } });
  await append(log, [entryRecord(1)]);
  let done = false;
  const appended = append(log, [entryRecord(2, compressedBatch())]).then(() => (done = true));
  while (tried.length < 2) {
    await new Promise((resolve) => setImmediate(resolve));
    if (tried.length === 1) tried[0]?.();
  }
  t.strictSame([done, formats(fs)], [false, [1]]);
  inodes = true;
  tried.at(-1)?.();
  await appended;
  t.strictSame(formats(fs), [1, 2]);
  await log.close();
});
