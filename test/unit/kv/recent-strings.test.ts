import t from 'tap';
import { createPrng } from '../../../src/base/prng.js';
import { RECENT_BYTES_MAX, recentString } from '../../../src/kv/recent-strings.js';

t.test('a recent string has the bytes of its range, whatever shares its slot', async (t) => {
  const prng = createPrng(1);
  // Three byte values make many ranges equal, and many differ in one byte or in their length alone.
  const bytes = Buffer.from(Array.from({ length: 200 }, () => [0, 0x61, 0xff][prng.between(0, 2)] as number));
  const wrong: string[] = [];
  for (let round = 0; round < 50_000; round++) {
    const start = prng.between(0, 100);
    const end = start + prng.between(0, round % 2 === 0 ? 8 : RECENT_BYTES_MAX + 2);
    if (recentString(bytes, start, end) !== bytes.toString('latin1', start, end)) wrong.push(`${start}..${end}`);
    bytes[prng.between(0, bytes.length - 1)] = [0, 0x61, 0xff][prng.between(0, 2)] as number;
  }
  t.strictSame(wrong, []);
});
