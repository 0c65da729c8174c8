import t from 'tap';
import { createPrng } from '../../../src/base/prng.js';
import { PAGE_BYTES, PagedString, type Patch } from '../../../src/kv/paged-string.js';

const LENGTH_MAX = 200 * PAGE_BYTES;

t.test('every version of a paged string keeps its bytes, whichever are edited or joined later', async (t) => {
  const random = createPrng(1);
  const versions: (readonly [PagedString, Buffer])[] = [[PagedString.of(null, 1), Buffer.alloc(0)]];
  const wrong: string[] = [];
  const pick = (): readonly [PagedString, Buffer] =>
    versions[random.between(Math.max(0, versions.length - 4), versions.length - 1)] as [PagedString, Buffer];
  for (let step = 0; step < 600; step++) {
    const [string, model] = pick();
    const length = Math.min(LENGTH_MAX, model.length + random.between(step === 0 ? 5000 : 0, 5000));
    const edited = Buffer.concat([model], length);
    const patches = Array.from({ length: random.between(0, 3) }, (): Patch => {
      const at = random.between(0, Math.max(0, length - 1));
      if (random.between(0, 1) === 0) return [at, (edited[at] = step & 0xff)];
      const bytes = Uint8Array.from({ length: random.between(0, Math.min(3000, length - at)) }, (_, n) => n + step);
      edited.set(bytes, at);
      return [at, bytes];
    });
    versions.push([string.patched(length, patches, step + 1), edited]);
    const [read, expected] = pick();
    const start = random.between(0, expected.length);
    const end = random.between(start, expected.length);
    if (!expected.subarray(start, end).equals(read.slice(start, end))) wrong.push(`the slice of step ${step}`);
    if (read.at(start) !== expected[start] || read.at(expected.length) !== undefined)
      wrong.push(`a byte of step ${step}`);
    if (step % 50 === 0 && !expected.equals(read.join())) wrong.push(`the join of step ${step}`);
  }
  for (const [at, [string, model]] of versions.entries()) if (!model.equals(string.join())) wrong.push(`version ${at}`);
  t.strictSame(wrong, []);
});

t.test('an edit copies each page that it touches once, and the tally has all copies and the growth', async (t) => {
  let pages = 0;
  const patches: Patch[] = [[0, 1], [1, 1], [PAGE_BYTES - 1, Uint8Array.of(1, 1)]]; // prettier-ignore
  const string = PagedString.of(null, 1).patched(LENGTH_MAX, patches, 1, () => void pages++);
  t.strictSame([pages, string.takeNewBytes(), string.takeNewBytes()], [2, LENGTH_MAX + 2 * PAGE_BYTES, 0]);
  string.join();
  string.join();
  t.equal(string.takeNewBytes(), LENGTH_MAX);
});
