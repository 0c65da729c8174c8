import t from 'tap';
import { FullHeap } from '../../../src/host/full-heap.js';
import { heapSizes, memoryShortage, threadLimits } from '../../../src/host/heap.js';
import { CHANGE_BYTES } from '../../../src/kv/overlay.js';
import { exactly } from '../../fixtures/patterns.js';
import { until } from '../../fixtures/until.js';

const MIB = 1024 * 1024;

t.test('writes end before the heap does, and begin again when there is room', async (t) => {
  const events: string[] = [];
  const log = (event: string): void => void events.push(event);
  let count = 0;
  const heap = new FullHeap({ debug: log, info: log, warn: log, error: log }, 1000 * MIB);
  t.teardown(() => heap.close());
  heap.watch({ count: () => count, heapBytes: () => count * CHANGE_BYTES, write: async () => undefined });
  heap.check();
  count = (700 * MIB) / CHANGE_BYTES;
  heap.check();
  t.equal(heap.refusal, null);
  count = (790 * MIB) / CHANGE_BYTES;
  heap.check();
  t.matchStrict(
    heap.refusal,
    { code: exactly('memory_full'), message: /heap of 1000 MiB is 83 % full, with 33135[\d.]+ changes/ },
    'before anything was collected',
  );
  heap.onCollected(600 * MIB);
  heap.check();
  t.equal(heap.refusal, null, 'the changes were smaller than estimated');
  count += (250 * MIB) / CHANGE_BYTES;
  heap.check();
  t.hasStrict(heap.refusal, { code: 'memory_full' });
  count -= (80 * MIB) / CHANGE_BYTES;
  heap.check();
  t.hasStrict(heap.refusal, { code: 'memory_full' }, 'a little room is not enough');
  count -= (50 * MIB) / CHANGE_BYTES;
  heap.check();
  t.equal(heap.refusal, null);
  t.strictSame(events, ['memory_full', 'memory_has_room', 'memory_full', 'memory_has_room']);
});

t.test(
  'changes that a checkpoint has taken over leave a full heap although V8 collects nothing by itself',
  async (t) => {
    const log = (): void => {};
    let count = (790 * MIB) / CHANGE_BYTES;
    let collections = 0;
    const heap = new FullHeap({ debug: log, info: log, warn: log, error: log }, 1000 * MIB, () => collections++);
    t.teardown(() => heap.close());
    heap.watch({ count: () => count, heapBytes: () => count * CHANGE_BYTES, write: async () => undefined });
    // V8's last collection was while the checkpoint was written, when they were in use still.
    heap.check(0);
    count -= (300 * MIB) / CHANGE_BYTES;
    heap.onCollected(790 * MIB);
    heap.check(1000);
    t.hasStrict([heap.refusal, collections], [{ code: 'memory_full' }, 1]);
    // So was this one: a request that is in progress holds its memory, too.
    heap.onCollected(850 * MIB);
    heap.check(2000);
    t.equal(collections, 1, 'the same changes are not counted at each check');
    heap.check(4000);
    t.equal(collections, 2, 'but again');
    heap.check(7000);
    t.equal(collections, 2, 'after a longer pause each time');
    count--;
    heap.check(8000);
    t.equal(collections, 2, 'also when a few changes left: a collection stops the thread');
    count -= (60 * MIB) / CHANGE_BYTES;
    heap.check(8000);
    t.equal(collections, 3, 'and soon when many were');
    heap.onCollected(530 * MIB);
    heap.check(9000);
    t.equal(heap.refusal, null);
  },
);

t.test('a checkpoint makes room before writes are refused, one at a time', async (t) => {
  const log = (): void => {};
  let count = 0;
  const written: (() => void)[] = [];
  const heap = new FullHeap({ debug: log, info: log, warn: log, error: log }, 1000 * MIB);
  t.teardown(() => heap.close());
  heap.watch({
    count: () => count,
    heapBytes: () => count * CHANGE_BYTES,
    write: () => new Promise((resolve) => written.push(resolve)),
  });
  count = (500 * MIB) / CHANGE_BYTES;
  heap.check();
  t.equal(written.length, 0, 'there is room');
  count = (600 * MIB) / CHANGE_BYTES;
  heap.check();
  heap.check();
  t.matchStrict([heap.refusal, written.length], [null, 1]);
  written[0]?.();
  await Promise.resolve();
  heap.check();
  t.equal(written.length, 2, 'another one, as there are as many changes still');
  count = 100;
  heap.onCollected(700 * MIB);
  written[1]?.();
  await Promise.resolve();
  heap.check();
  t.equal(written.length, 2, 'none where something else fills the heap');
});

t.test('a burst of writes is refused before the timer checks again', async (t) => {
  const log = (): void => {};
  let count = 0;
  const heap = new FullHeap({ debug: log, info: log, warn: log, error: log }, 1000 * MIB);
  t.teardown(() => heap.close());
  heap.watch({ count: () => count, heapBytes: () => count * CHANGE_BYTES, write: async () => undefined });
  t.equal(heap.refusal, null);
  count = (790 * MIB) / CHANGE_BYTES;
  while (heap.refusal === null); // No timer runs meanwhile.
  t.hasStrict(heap.refusal, { code: 'memory_full' });
});

t.test('the heap of this thread is collected, and its size read again', async (t) => {
  const log = (): void => {};
  // Earlier test files of this process may have left data on its heap.
  const heapBytes = 100 * MIB + 2 * process.memoryUsage().heapUsed;
  let count = Math.ceil((0.9 * heapBytes) / CHANGE_BYTES);
  const heap = new FullHeap({ debug: log, info: log, warn: log, error: log }, heapBytes);
  t.teardown(() => heap.close());
  heap.watch({ count: () => count, heapBytes: () => count * CHANGE_BYTES, write: async () => undefined });
  heap.check();
  count = 0;
  heap.onCollected(0.9 * heapBytes);
  heap.check();
  t.hasStrict(heap.refusal, { code: 'memory_full' });
  await until('room in the heap', () => {
    heap.check();
    return heap.refusal === null;
  });
});

t.test('heaps follow from the memory that there is', async (t) => {
  const [memory, none] = [16_384 * MIB, ['']];
  t.strictSame(heapSizes(1, memory, none), { firstMiB: 8192, lastMiB: 12_288 });
  t.strictSame(heapSizes(4, memory, none), { firstMiB: 2048, lastMiB: 3072 });
  t.strictSame(heapSizes(3, 100 * MIB, none), { firstMiB: 128, lastMiB: 128 });
  t.equal(heapSizes(1, memory, ['--max-old-space-size=200']), null, 'the option of node wins');
  t.equal(heapSizes(1, memory, ['--no-warnings --max_old_space_size=200']), null);
});

t.test('a small heap gets a small young generation, whatever the default of Node.js', async (t) => {
  t.strictSame(threadLimits(128), { maxOldGenerationSizeMb: 128, maxYoungGenerationSizeMb: 48 });
});

t.test('a process whose heaps cannot fit its memory is warned', async (t) => {
  t.matchStrict(memoryShortage(3, 512 * MIB, []), /has 512 MiB of memory, and needs 688 MiB .* fewer replicas/);
  t.matchStrict(memoryShortage(1, 256 * MIB, []), /needs 336 MiB .* more memory$/);
  t.strictSame([memoryShortage(1, 512 * MIB, []), memoryShortage(3, 688 * MIB, [])], [null, null]);
  const options = ['--max-old-space-size=128', '--max_old_space_size=2048'];
  t.matchStrict(memoryShortage(1, 2048 * MIB, options), /needs 2256 MiB .* lower --max-old-space-size$/);
  t.equal(memoryShortage(1, 2048 * MIB, options.toReversed()), null, 'the last option counts');
});
