import t from 'tap';
import { BlockCache } from '../../../../src/storage/runs/block-cache.js';

/** A table whose blocks are filled with its serial and their number. */
function tableOf(serial: number, id: number) {
  return {
    serial,
    info: { id },
    reads: 0,
    isDamaged: false,
    readBlock(block: number, target: Uint8Array) {
      this.reads++;
      target.fill(this.isDamaged ? 255 : 16 * serial + (block % 16));
      if (this.isDamaged) throw new Error('a wrong checksum');
      return target;
    },
  };
}

t.test('the records of a hundred blocks share one read for each block', async (t) => {
  const [cache, table] = [new BlockCache(), tableOf(1, 7)];
  const firstBytes = () => Array.from({ length: 100 }, (_, block) => cache.read(table, block, 4200)[0]);
  t.strictSame(firstBytes(), firstBytes());
  t.equal(table.reads, 100);
});

t.test('tables of two stores with one id do not get the blocks of each other', async (t) => {
  const cache = new BlockCache();
  for (const length of [4200, 30_000, 100_000]) {
    const bytes = [tableOf(1, 7), tableOf(2, 7)].map((table) => [...new Set(cache.read(table, 3, length))]);
    t.strictSame(bytes, [[19], [35]], `${length} bytes`);
  }
});

t.test('a failed read leaves no block in its slot', async (t) => {
  const [cache, healthy, damaged] = [new BlockCache(), tableOf(1, 7), { ...tableOf(2, 7), isDamaged: true }];
  cache.read(healthy, 3, 4200);
  for (const attempt of [1, 2]) t.throws(() => cache.read(damaged, 3, 4200), /a wrong checksum/, `attempt ${attempt}`);
  t.equal(cache.read(healthy, 3, 4200)[0], 19);
});
