import { execFileSync } from 'node:child_process';
import t from 'tap';

const MODULE = new URL('../../../src/base/heap-limit.js', import.meta.url).href;
const PRINT = `import('${MODULE}').then((it) => console.log(it.oldSpaceBytes() / 2 ** 20, it.heapLimitBytes() / 2 ** 20))`;

/** The old space and the heap in MiB, of a main thread or of a thread with `limits`. */
function limitsWith(options: string, limits?: object): number[] {
  const inThread = `new (require('node:worker_threads').Worker)(${JSON.stringify(PRINT)}, { eval: true, resourceLimits: ${JSON.stringify(limits)} })`;
  const env = { ...process.env, NODE_OPTIONS: options };
  const printed = execFileSync(process.execPath, ['-e', limits === undefined ? PRINT : inThread], { env });
  return printed.toString().split(' ').map(Number);
}

t.test('a large young generation does not count as room', async (t) => {
  const own = { maxOldGenerationSizeMb: 200, maxYoungGenerationSizeMb: 48 };
  t.strictSame(limitsWith('--max-old-space-size=128 --max-semi-space-size=128'), [128, 176]);
  t.strictSame(limitsWith('--max_old_space_size=128 --max_semi_space_size=128', own), [128, 176]);
  t.strictSame(limitsWith('--max-semi-space-size=128', own), [200, 248]);
  t.strictSame(limitsWith('', own), [200, 248]);
});
