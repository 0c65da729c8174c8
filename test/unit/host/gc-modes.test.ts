import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { AllocationWatch } from '../../../src/host/allocation-watch.js';
import { GcModes, QUIET_MS, type GcModesOptions } from '../../../src/host/gc-modes.js';

const MIB = 1024 * 1024;
const QUIET = ['--incremental-marking-soft-trigger=4', '--semi-space-growth-factor=1'];
const BUSY = ['--incremental-marking-soft-trigger=0', '--semi-space-growth-factor=2'];

/** The modes in virtual time. */
function stage(options: GcModesOptions): { modes: GcModes; pass: (ms: number) => void } {
  const timers = new Set<{ leftMs: number; task: () => void }>();
  const after = (leftMs: number, task: () => void): (() => void) => {
    const timer = { leftMs, task };
    timers.add(timer);
    return () => timers.delete(timer);
  };
  const pass = (ms: number): void => {
    for (const timer of timers) if ((timer.leftMs -= ms) <= 0 && timers.delete(timer)) timer.task();
  };
  return { modes: new GcModes({ scheduler: { after }, given: [], nodeVersion: '24.0.0', ...options }), pass };
}

t.test('the collector favours memory at first, and after no replica has been busy for a while', async (t) => {
  const flags: string[] = [];
  const { modes, pass } = stage({ setFlag: (flag) => flags.push(flag) });
  modes.beforeThreads();
  t.strictSame(flags.splice(0), ['--no-memory-reducer', '--min-semi-space-size=4', '--semi-space-growth-factor=1']);
  modes.onBusy();
  pass(QUIET_MS);
  t.strictSame(flags, [], 'no flag changes while threads load their code');
  modes.apply(3, 2);
  t.strictSame(flags.splice(0), ['--heap-growing-percent=300', '--no-parallel-scavenge', ...QUIET]);
  modes.onBusy();
  t.strictSame(flags.splice(0), BUSY);
  pass(QUIET_MS - 1);
  modes.onBusy();
  pass(QUIET_MS - 1);
  t.strictSame(flags, []);
  pass(1);
  t.strictSame(flags.splice(0), QUIET);
  modes.onBusy();
  modes.onBusy();
  t.strictSame(flags.splice(0), BUSY);
  pass(QUIET_MS);
  t.strictSame(flags, QUIET);
});

t.test('the flags are set again for the current mode, since the start of a thread resets one', async (t) => {
  const flags: string[] = [];
  const { modes, pass } = stage({ setFlag: (flag) => flags.push(flag) });
  const applied = (): string[] => {
    flags.length = 0;
    modes.apply(1, 2);
    return flags.splice(0);
  };
  t.strictSame(applied(), ['--heap-growing-percent=300', ...QUIET]);
  modes.onBusy();
  t.strictSame(applied(), ['--heap-growing-percent=300', ...BUSY]);
  pass(QUIET_MS);
  t.strictSame(applied(), ['--heap-growing-percent=300', ...QUIET]);
});

t.test("a small application's leader gets more slack than its followers, and no larger young generation", async (t) => {
  const flags: string[] = [];
  const { modes, pass } = stage({ setFlag: (flag) => flags.push(flag) });
  const flagsAt = (mibPerSecond: number): string[] => {
    const watch = new AllocationWatch((part) => modes.onBusy(part));
    for (let nowMs = 0; nowMs < 10_000; nowMs += 100) watch.onCollected((mibPerSecond * MIB) / 10, 0, nowMs);
    return flags.splice(0);
  };
  modes.apply(1, 2);
  flags.length = 0;
  t.strictSame(flagsAt(13), []);
  t.strictSame(flagsAt(45), ['--incremental-marking-soft-trigger=16']);
  t.strictSame(flagsAt(500), BUSY);
  pass(QUIET_MS);
  t.strictSame(new Set(flags.slice(-2)), new Set(QUIET));
});

t.test("the user's flags are left alone, in any spelling", async (t) => {
  const flags: string[] = [];
  const given = ['--heap_growing_percent=50', '--incremental-marking-soft-trigger=5', '--parallel-scavenge'];
  const { modes, pass } = stage({ setFlag: (flag) => flags.push(flag), given });
  modes.apply(3, 2);
  pass(QUIET_MS);
  t.strictSame(flags, QUIET.slice(1));
});

t.test('versions of Node.js that count buffers as growth let the quiet heap grow further', async (t) => {
  const flags: string[] = [];
  stage({ setFlag: (flag) => flags.push(flag), nodeVersion: '22.12.0' }).modes.apply(1, 2);
  t.strictSame(flags.slice(1), ['--incremental-marking-soft-trigger=10', '--semi-space-growth-factor=1']);
});

t.test('Node.js 20 gets no flag before its threads that their start would reset', async (t) => {
  const flags: string[] = [];
  stage({ setFlag: (flag) => flags.push(flag), nodeVersion: '20.15.0' }).modes.beforeThreads();
  t.strictSame(flags, ['--no-memory-reducer', '--min-semi-space-size=4']);
});

t.test('Node.js 20 optimizes later in the quiet mode', async (t) => {
  const flags: string[] = [];
  const { modes } = stage({ setFlag: (flag) => flags.push(flag), nodeVersion: '20.15.0' });
  modes.apply(1, 2);
  t.strictSame(flags.slice(-2), ['--ticks-before-optimization=64', '--max-bytecode-size-for-early-opt=0']);
  modes.onBusy();
  t.strictSame(flags.slice(-2), ['--ticks-before-optimization=3', '--max-bytecode-size-for-early-opt=81']);
});

t.test('a thread that works but allocates little gets the compiler, and keeps its small heap', async (t) => {
  const flags: string[] = [];
  const { modes, pass } = stage({ setFlag: (flag) => flags.push(flag), nodeVersion: '20.15.0' });
  const watch = new AllocationWatch((part) => modes.onBusy(part));
  modes.apply(1, 2);
  const quiet = flags.splice(0).slice(-2);
  watch.onLoopTimes({ active: 900, idle: 0 });
  watch.onLoopTimes({ active: 1200, idle: 100 });
  watch.onLoopTimes({ active: 1400, idle: 9000 });
  t.strictSame(flags, [], 'neither a burst nor a trickle counts');
  watch.onLoopTimes({ active: 3400, idle: 12_000 });
  t.strictSame(flags.splice(0), ['--ticks-before-optimization=3', '--max-bytecode-size-for-early-opt=81']);
  pass(QUIET_MS);
  t.strictSame(flags, quiet);
});

/** The times of the reports within 10 s, with a collection every 100 ms and a full one every 3 s. */
function reportsOf(youngMiBPerSecond: number, retainedMiBAt: (seconds: number) => number): number[] {
  const reports: number[] = [];
  let nowMs = 0;
  const watch = new AllocationWatch((part) => part === 'collector' && reports.push(nowMs));
  for (; nowMs < 10_000; nowMs += 100) {
    if (nowMs % 3000 === 0) watch.onFullCollection();
    watch.onCollected((youngMiBPerSecond * MIB) / 10, retainedMiBAt(nowMs / 1000) * MIB, nowMs);
  }
  return reports;
}

t.test('a thread is busy while it allocates or retains fast, and says so once a second', async (t) => {
  const eachSecondFrom = (firstMs: number): number[] => Array.from({ length: 10 }, (_, at) => firstMs + 1000 * at);
  t.strictSame(
    reportsOf(45, (seconds) => 80 + 2 * seconds),
    [],
    "a small application's leader",
  );
  t.strictSame(
    reportsOf(45, (seconds) => 80 + 6 * (Math.round(10 * seconds) % 2)),
    [],
    'dead buffers that are swept late',
  );
  t.strictSame(
    reportsOf(10, (seconds) => (seconds < 5 ? 80 : 86)),
    [],
    'a small flush',
  );
  t.strictSame(
    reportsOf(500, () => 80),
    eachSecondFrom(500),
    'reads, which retain nothing',
  );
  t.strictSame(
    reportsOf(0, (seconds) => 80 + 40 * (seconds % 3)),
    eachSecondFrom(1500).slice(0, -1),
    'a follower, which retains buffers',
  );
  t.strictSame(
    reportsOf(10, (seconds) => (seconds < 5 ? 80 : 500)),
    [5000],
    'a burst is not reported after its end',
  );
});

t.test('long work gets the compiler, and a larger heap only if it retains much', async (t) => {
  const parts: string[] = [];
  const watch = new AllocationWatch((part) => parts.push(part));
  for (let nowMs = 0; nowMs < 2000; nowMs += 10) watch.onLongWork(nowMs);
  t.strictSame(parts.splice(0), ['compiler', 'compiler'], 'a thread that only waits for a core');
  const retained = [Buffer.allocUnsafeSlow(128 * MIB)];
  watch.onLongWork(2000);
  t.strictSame(parts, ['collector', 'compiler']);
  retained.length = 0;
});

// The hook also gives this file a process of its own: after other files, Node 24 may not shrink the young generation.
t.teardown(() => setFlagsFromString('--no-optimize-for-size'));

t.test("V8's young generation follows the modes, and the watch sees real collections", async (t) => {
  const youngMiB = (): number =>
    (getHeapSpaceStatistics().find(({ space_name: name }) => name === 'new_space')?.space_size ?? 0) / MIB;
  const log: number[][] = [];
  let count = 0;
  /** Allocates up to about 400 MiB that outlive the young generation, as log entries do. */
  const allocateUntil = async (isDone: () => boolean, turns = 500): Promise<boolean> => {
    for (let turn = 0; turn < turns && !isDone(); turn++) {
      for (let at = 0; at < 1000; at++) log[count++ % 20_000] = entry.slice();
      await nextTurn();
    }
    return isDone();
  };
  const entry = Array.from({ length: 100 }, () => 0);
  const isLarge = (): boolean => youngMiB() >= 16;
  const { modes } = stage({});
  modes.apply(1);
  // Other tests of this process may have grown the young generation.
  setFlagsFromString('--optimize-for-size');
  await allocateUntil(() => youngMiB() <= 4);
  setFlagsFromString('--no-optimize-for-size');
  t.notOk(await allocateUntil(isLarge, 50), 'it stays small');
  new AllocationWatch((part) => modes.onBusy(part)).start();
  t.ok(await allocateUntil(isLarge), 'it grows');
});
