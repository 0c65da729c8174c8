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
 * V8 grows the young generation by the bytes that have survived, however slowly, and every log entry survives. The value for `busy`
 * is V8's default. --optimize-for-size would also shrink the heap, but each of its collections discards about 100 optimized functions.
 */
const YOUNG_FLAG: ModeFlag = { quiet: '--semi-space-growth-factor=1', busy: '--semi-space-growth-factor=2' };

/**
 * The percentages of the growth that --heap-growing-percent allows, after which marking starts. A full collection slows requests for
 * about 60 ms, so one every 7 s would set a leader's p99: a thread that allocates faster gets more slack. Node.js 24 leaves buffers
 * out of the growth, and a follower drops twice as many bytes of buffers as of objects.
 */
function markingPercents(nodeMajor: number): { readonly quiet: number; readonly busy: number } {
  return nodeMajor < 24 ? { quiet: 10, busy: 33 } : { quiet: 4, busy: 16 };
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

/**
 * The part of V8 that a busy replica needs tuned. A lone client needs only the compiler, since it allocates little. The leader of a
 * small application needs a later start of the marker, and a saturated replica the whole collector at V8's defaults.
 */
export type BusyPart = 'collector' | 'compiler' | 'marker';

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
    for (const part of ['collector', 'compiler'] as const) this.#setFlagsOf(part);
  }

  /** A thread that keeps the collector busy also needs the compiler. */
  onBusy(part: BusyPart = 'collector'): void {
    if (!this.#isStarted) return;
    const cancelQuiet = this.#busy.get(part);
    cancelQuiet?.();
    const quiet = (): void => {
      this.#busy.delete(part);
      this.#setFlagsOf(part);
    };
    this.#busy.set(part, this.#options.scheduler.after(QUIET_MS, quiet));
    if (cancelQuiet === undefined) this.#setFlagsOf(part);
    if (part === 'collector') this.onBusy('compiler');
  }

  get #nodeMajor(): number {
    return Number.parseInt(this.#options.nodeVersion, 10);
  }

  /** V8 reads these flags at each decision, so a change takes effect at once. */
  #setFlagsOf(part: BusyPart): void {
    const modeOf = (each: BusyPart): keyof ModeFlag => (this.#busy.has(each) ? 'busy' : 'quiet');
    if (part === 'compiler') {
      if (this.#nodeMajor === 20) for (const flag of NODE_20_FLAGS) this.#set(flag[modeOf(part)]);
      return;
    }
    // With 0, V8's default, the heap grows by all of --heap-growing-percent.
    const percent = this.#busy.has('collector') ? 0 : markingPercents(this.#nodeMajor)[modeOf('marker')];
    this.#set(`--incremental-marking-soft-trigger=${percent}`);
    if (part === 'collector') this.#set(YOUNG_FLAG[modeOf(part)]);
  }

  #set(flag: string): void {
    if (!this.#options.given.some((option) => nameOf(option) === nameOf(flag))) this.#options.setFlag(flag);
  }
}

function nameOf(flag: string): string {
  return flag.replaceAll('_', '-').replaceAll(/^--(no-?)?|=.*/g, '');
}
