import t from 'tap';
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

t.test('a log has format 2 from its first segment, and keeps compressed batches', async (t) => {
  const fs = new SimulatedFileSystem();
  const log = openOn(fs);
  await append(log, [entryRecord(1)]);
  await append(log, [entryRecord(2, compressedBatch())]);
  t.strictSame(formats(fs), [2]);
  t.strictSame(indexes(openOn(fs.crash({ survives: () => false }))), [1, 2]);
});
