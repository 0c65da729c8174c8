import t from 'tap';
import { ChunkCutter } from '../../../../src/transfer/backup/format/chunks.js';
import { StoredSize } from '../../../../src/transfer/import/stored-size.js';
import type { Element } from '../../../../src/kv/collections/chunk.js';
import type { CollectionType } from '../../../../src/kv/types.js';

function sizeOf(type: CollectionType, elements: readonly Element[]): number {
  const [cutter, size] = [new ChunkCutter('k', type), new StoredSize()];
  return [...cutter.add(elements), cutter.end(null)].reduce((sum, item) => sum + size.add(item), 0);
}

t.test('a collection that is sized in parts grows in proportion', async (t) => {
  const hash = (length: number): Element[] =>
    Array.from({ length }, (_, at) => ({
      kind: 'field',
      field: Buffer.from(String(1e6 + at)),
      value: Buffer.alloc(1000),
    }));
  t.equal((sizeOf('hash', hash(5000)) / sizeOf('hash', hash(500))).toFixed(1), '10.0');
});

t.test('pending entries beyond the part of their group are not underrated', async (t) => {
  const name = Buffer.from('g');
  const stream = (length: number): Element[] => [
    { kind: 'group', group: name, lastDeliveredId: { ms: length, seq: 1 }, entriesRead: null },
    ...Array.from({ length }, (_, ms): Element => ({
      kind: 'pending',
      group: name,
      consumer: name,
      id: { ms, seq: 1 },
      deliveredMs: 1,
      deliveries: 1,
    })),
  ];
  const ratio = sizeOf('stream', stream(50_000)) / sizeOf('stream', stream(1000));
  t.ok(ratio > 50 && ratio < 100, String(ratio));
});
