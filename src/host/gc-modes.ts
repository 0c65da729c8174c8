import { availableParallelism } from 'node:os';
import { setFlagsFromString } from 'node:v8';
import { backgroundScheduler, type Scheduler } from '../base/scheduler.js';

/** The time without a busy replica after which the process favours memory over throughput. */
export const QUIET_MS = 30_000;

/**
 * The size of each half of a young generation at the start, and after V8 has shrunk it in an idle thread. The quiet mode
 * keeps that size, and with V8's own minimum a light load would cause 30 or more scavenges a second.
 */
const SEMI_SPACE_MIB_MIN = 4;

interface ModeFlag {
  readonly quiet: string;
  readonly busy: string;
}

/**
 * V8 reads these flags at each decision, so a change takes effect at once. The values for `busy` are its defaults.
 * --optimize-for-size would also shrink the heap, but each of its collections discards about 100 optimized functions.
 */
function collectorFlags(nodeMajor: number): readonly ModeFlag[] {
  // Marking starts after this percentage of the growth that --heap-growing-percent allows. Node.js 24 leaves buffers out
  // of that growth, and a follower drops twice as many bytes of buffers as of objects.
  const percent = nodeMajor < 24 ? 10 : 3;
  return [
    { quiet: `--incremental-marking-soft-trigger=${percent}`, busy: '--incremental-marking-soft-trigger=0' },
    // V8 grows the young generation by the bytes that have survived, however slowly, and every log entry survives.
    { quiet: '--semi-space-growth-factor=1', busy: '--semi-space-growth-factor=2' },
  ];
}

/**
 * At a trickle, optimizing code takes a third of the CPU time for minutes, and saves less. The quiet compiler therefore waits
 * until a function has run about 16 times as much. A larger --interrupt-budget would do that too, but each function keeps
 * its budget into the busy mode, which costs 15 % of the throughput. Later versions of Node.js lack these flags.
 */
const NODE_20_FLAGS: readonly ModeFlag[] = [
  { quiet: '--ticks-before-optimization=64', busy: '--ticks-before-optimization=3' },
  { quiet: '--max-bytecode-size-for-early-opt=0', busy: '--max-bytecode-size-for-early-opt=81' },
];

export interface GcModesOptions {
  readonly scheduler?: Pick<Scheduler, 'after'>;
  readonly setFlag?: (flag: string) => void;
  /** The flags that the user gave to Node.js, which are left alone. */
  readonly given?: readonly string[];
  readonly nodeVersion?: string;
}

/** The part of V8 that a busy replica needs tuned. A lone client keeps a thread working, but allocates little. */
export type BusyPart = 'collector' | 'compiler';

/**
 * Tunes V8 for throughput while any replica is busy, and for little memory and compiling otherwise. V8's flags apply to
 * the whole process, so the main thread sets them from the reports of each thread's `AllocationWatch`.
 */
export class GcModes {
  readonly #options: Required<GcModesOptions>;
  #isStarted = false;
  /** The busy parts, each with the function that cancels its return to the quiet mode. */
  readonly #busy = new Map<BusyPart, () => void>();

  constructor({
    scheduler = backgroundScheduler,
    setFlag = setFlagsFromString,
    given = process.execArgv,
    nodeVersion = process.versions.node,
  }: GcModesOptions = {}) {
    this.#options = { scheduler, setFlag, given, nodeVersion };
  }

  /**
   * Disables the memory reducer of the threads that start afterwards. Its collections at rest free the hidden classes
   * without a live instance, and with them about 300 optimized functions; ordinary collections retain both. The bundle's
   * code cache is written under these flags, and V8 rejects the cache without them.
   */
  beforeThreads(): void {
    this.#set('--no-memory-reducer');
    this.#set(`--min-semi-space-size=${SEMI_SPACE_MIB_MIN}`);
    // Compiling the bundle may already grow a young generation. Node.js 20 would reset this flag, and reject the cache.
    if (this.#nodeMajor >= 24) this.#set('--semi-space-growth-factor=1');
  }

  /**
   * Sets the flags of the current modes. The first call must follow the compilation of the replicas' bundle, because
   * changed flags invalidate V8's code cache (bundle.ts). Call it again after each later start of a thread, at which
   * Node.js 20 resets --semi-space-growth-factor to 2.
   */
  apply(replicas: number, cores: number = availableParallelism()): void {
    // V8 counts buffers towards a heap's growth, and by default collects a small heap several times a second under write
    // load. This lets a heap grow to four times its live size, within its limit, before the next full collection.
    this.#set('--heap-growing-percent=300');
    // Without a spare core, a scavenge would wait for helper threads that compete with the other replicas.
    if (cores <= replicas) this.#set('--no-parallel-scavenge');
    this.#isStarted = true;
    for (const part of ['collector', 'compiler'] as const) this.#enter(part, this.#busy.has(part) ? 'busy' : 'quiet');
  }

  /** A thread that keeps the collector busy also needs the compiler. */
  onBusy(part: BusyPart = 'collector'): void {
    if (!this.#isStarted) return;
    const cancelQuiet = this.#busy.get(part);
    if (cancelQuiet === undefined) this.#enter(part, 'busy');
    else cancelQuiet();
    const quiet = (): void => {
      this.#busy.delete(part);
      this.#enter(part, 'quiet');
    };
    this.#busy.set(part, this.#options.scheduler.after(QUIET_MS, quiet));
    if (part === 'collector') this.onBusy('compiler');
  }

  get #nodeMajor(): number {
    return Number.parseInt(this.#options.nodeVersion, 10);
  }

  #enter(part: BusyPart, mode: 'busy' | 'quiet'): void {
    const compilerFlags = this.#nodeMajor === 20 ? NODE_20_FLAGS : [];
    for (const flags of part === 'collector' ? collectorFlags(this.#nodeMajor) : compilerFlags) this.#set(flags[mode]);
  }

  #set(flag: string): void {
    if (!this.#options.given.some((option) => nameOf(option) === nameOf(flag))) this.#options.setFlag(flag);
  }
}

function nameOf(flag: string): string {
  return flag.replaceAll('_', '-').replaceAll(/^--(no-?)?|=.*/g, '');
}
