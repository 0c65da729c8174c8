import t from 'tap';
import { SimulatedFileSystem } from '../../../../src/storage/memory/simulated-file-system.js';
import { PREALLOCATE_BYTES, SegmentWriter } from '../../../../src/storage/wal/segment-writer.js';

t.test('zeros are preallocated for small appends, and not for large ones', async (t) => {
  const path = '/log/segment';
  const file = new SimulatedFileSystem().openSync(path, 'create');
  const head = { name: 'segment', path, file, salt: 0, firstSeq: 1, endBytes: 0 };
  const writer = new SegmentWriter({
    ...head,
    targetBytes: 64 * PREALLOCATE_BYTES,
    preallocateBytes: PREALLOCATE_BYTES,
  });
  const zerosAfter = (appends: number, bytes: number): number => {
    for (let count = 0; count < appends; count++) writer.write([Buffer.alloc(bytes, 1)], bytes);
    t.equal(file.sizeSync(), writer.fileBytes);
    return writer.fileBytes - writer.endBytes;
  };
  t.equal(zerosAfter(1, 100), PREALLOCATE_BYTES);
  t.equal(zerosAfter(12, 100_000), 0);
  t.ok(zerosAfter(20, 100) > 0);
});
