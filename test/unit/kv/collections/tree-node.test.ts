import t from 'tap';
import { readCount, readId, writeCount, writeId } from '../../../../src/kv/collections/tree-node.js';

for (const [name, width, write, read] of [
  ['a count', 5, writeCount, readCount],
  ['an id', 6, writeId, readId],
] as const) {
  t.test(`${name} is stored in ${width} bytes, big-endian`, async (t) => {
    for (const value of [0, 1, 0x1_0203, 2 ** 31, 2 ** 32 - 1, 2 ** 32, 0x81_8283_8485, 2 ** (8 * width) - 1]) {
      const [found, expected] = [Buffer.alloc(8, 0xaa), Buffer.alloc(8, 0xaa)];
      write(found, 1, value);
      expected.writeUIntBE(value, 1, width);
      t.strictSame([found.toString('hex'), read(expected, 1)], [expected.toString('hex'), value]);
    }
  });
}
