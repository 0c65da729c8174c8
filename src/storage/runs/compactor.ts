import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import { isMachineCode, withMachineCause } from '../machine-failure.js';
import { isCorrupt, storageError } from './errors.js';
import { shareTables } from './jobs.js';
import { fullTier, garbageBytes, isGarbageDue, stepsBehind } from './merge-policy.js';
import { UNBOUNDED } from './record.js';
import { tablesOf, type Run } from './run.js';
import { tableBytesFor } from './tuning.js';
import type { VersionSet } from './version-set.js';

/** The merge of a tier takes at most half of the headroom that is left. */
const TIER_PEAKS_IN_HEADROOM = 2;

/** A merge in progress. It is not persisted: each step leaves a valid version, from which a restart plans anew. */
interface Merge {
  /** The adjacent runs being merged, as they are in the current version. */
  inputs: readonly Run[];
  /** The key below which only the oldest input has records. */
  position: string;
  /** True if the merge began with all runs of the store. */
  readonly isWhole: boolean;
  /** True if the merge drops the garbage of the store, or makes room for the one that does. */
  readonly freesSpace: boolean;
}

/**
 * Runs the merges of one store one step at a time. New runs can be merged
 * while a long merge of older ones is under way; the newest merge goes first.
 */
export class Compactor {
  /** The newest run while a write replaces it, which keeps it out of merges. */
  absorbed: Run | null = null;
  readonly #versions: VersionSet;
  /** The merges in progress, oldest runs first. */
  #merges: Merge[] = [];
  #running: Promise<void> | null = null;
  /** The writes that wait for the end of the current step. */
  #waiting: (() => void)[] = [];
  #stopRetryTimer: (() => void) | null = null;
  /** Ends the wait for the steps of other stores, so that a store closes promptly; null while it does not wait. */
  #leaveQueue: (() => void) | null = null;
  #hasFailed = false;
  /** True from `urge` until no work is left. */
  #isUrged = false;

  constructor(versions: VersionSet) {
    this.#versions = versions;
  }

  isMerging(run: Run): boolean {
    return this.#merges.some(({ inputs }) => inputs.includes(run));
  }

  /** Starts the work that is due, even if a retry is not: a new version may have brought deletes that free space. */
  start(): void {
    if (this.#running !== null) return;
    this.#stopRetryTimer?.();
    this.#stopRetryTimer = null;
    this.#merges = [];
    if (this.#hasWork()) this.#running = this.#work();
  }

  /** True while a merge that frees space is under way. */
  get isFreeing(): boolean {
    return this.#running !== null && this.#merges[0]?.freesSpace === true;
  }

  /** Merges as if the disk were short of space, which it is for a large request before it is for all. */
  urge(): void {
    this.#isUrged = true;
    if (this.#stopRetryTimer === null) this.start();
  }

  /** Resolves when no step is running, and none is due or can run now. */
  async idle(): Promise<void> {
    while (this.#running !== null) await this.#running;
  }

  /** Applies backpressure: waits for as many merge steps as the store is behind, but not for merges that cannot run. */
  async throttle(): Promise<void> {
    const { host } = this.#versions;
    const behind = (): number =>
      this.#running === null || this.#merges.length === 0 ? 0 : stepsBehind(this.#versions.current.runs, host.tuning);
    if (behind() > 0) host.counters.stalls++;
    for (let steps = 0; steps < behind(); steps++) {
      this.#versions.throwIfStopped();
      await new Promise<void>((resolve) => void this.#waiting.push(resolve));
    }
  }

  /** Cancels all jobs of the store, for good. */
  stop(): void {
    this.#versions.stop();
    this.#stopRetryTimer?.();
    this.#leaveQueue?.();
    this.#wakeWrites();
  }

  /** Waits for the cancelled step. */
  async close(): Promise<void> {
    this.stop();
    await this.idle();
  }

  /** Plans the next merge, and returns true if there is a step to run. */
  #hasWork(): boolean {
    const { current, directory, host, inherited, isStopped } = this.#versions;
    if (isStopped || this.#hasFailed || directory.poison !== null || host.options.jobs === 'none') return false;
    // An installed snapshot replaces the inputs of all merges.
    this.#merges = this.#merges.filter(({ inputs }) => current.runs.includes(inputs[0] as Run));
    // A branch merges only its own runs: its trunk would keep the inputs of any other merge on disk.
    const runs = current.runs.filter((run) => run !== this.absorbed && inherited?.includes(run) !== true);
    const isShortOfSpace = this.#isUrged || host.options.isShortOfSpace?.() === true;
    // Merging a tier frees little, so on a full disk it gives way to the merge that drops the garbage.
    const mayMergeAll = isShortOfSpace ? this.#merges[0]?.isWhole !== true : this.#merges.length === 0;
    if (inherited === null && mayMergeAll && isGarbageDue(runs, isShortOfSpace, host.tuning)) {
      this.#planGarbageMerge(runs);
    } else {
      const newest = this.#merges.at(-1)?.inputs[0];
      const tier = fullTier(newest === undefined ? runs : runs.slice(0, runs.indexOf(newest)), host.tuning);
      if (tier !== null) this.#merges.push({ inputs: tier, position: '', isWhole: false, freesSpace: false });
    }
    this.#isUrged &&= this.#merges.length > 0;
    return this.#merges.length > 0;
  }

  /**
   * Plans the merge of all runs. If its peak does not fit on the disk, it first merges as many of the newest runs as do
   * fit, since the peak grows with the number of runs.
   */
  #planGarbageMerge(runs: readonly Run[]): void {
    const mergeOf = (count: number): Merge => {
      return { inputs: runs.slice(0, count), position: '', isWhole: count === runs.length, freesSpace: true };
    };
    const whole = mergeOf(runs.length);
    if (this.#hasRoom(whole)) this.#merges = [whole];
    else if (this.#merges[0]?.freesSpace !== true) {
      let count = runs.length - 1;
      while (count >= 2 && !this.#hasRoom(mergeOf(count))) count--;
      this.#merges = [count >= 2 ? mergeOf(count) : whole];
    }
  }

  async #work(): Promise<void> {
    const { host } = this.#versions;
    try {
      do {
        await host.pause();
        await this.#takeTurn();
      } while (this.#hasWork());
    } catch (error) {
      this.#onError(storageError(this.#versions.directory.path, error));
    }
    this.#running = null;
    this.#wakeWrites();
  }

  #takeTurn(): Promise<void> {
    return new Promise((resolve, reject) => {
      const turn = (): Promise<void> => {
        this.#leaveQueue = null;
        return this.#runTurn();
      };
      if (this.#versions.isStopped) return resolve();
      this.#leaveQueue = resolve;
      this.#versions.host.mergeTurns.run(turn).then(resolve, reject);
    });
  }

  /**
   * Runs as many steps as write one table of the largest size. A small store thus completes its merge in one turn, and
   * partitions of equal size do not all hold their partly consumed inputs at once.
   */
  async #runTurn(): Promise<void> {
    const { current, host } = this.#versions;
    let steps = host.tuning.tableBytesMax / tableBytesFor(host.tuning, current.bytes);
    do {
      await this.#step();
      this.#wakeWrites();
    } while (--steps > 0 && this.#merges.length > 0);
  }

  async #step(): Promise<void> {
    if (!this.#hasWork()) return;
    const { directory } = this.#versions;
    const merge = this.#merges.at(-1) as Merge;
    if (!this.#hasRoom(merge)) {
      const cause = Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' });
      throw new KvorumError('storage_failed', `${directory.path}: no room for a merge`, { cause });
    }
    await this.#mergeStep(merge);
  }

  /**
   * True if the next step fits on the disk. A merge that frees space begins only with room for its peak, because one that stalls
   * halfway keeps the space that later deletes would need. A tier may use the headroom if its peak is small: the flushes
   * on a full disk would otherwise pile up runs, each of which raises the peak of the whole merge.
   */
  #hasRoom(merge: Merge): boolean {
    const { current, host } = this.#versions;
    const { freeBytes } = host.options;
    if (freeBytes === undefined) return true;
    const tableBytes = tableBytesFor(host.tuning, current.bytes);
    const { freesSpace, inputs, isWhole, position } = merge;
    // Slices, because the tables of an abandoned merge also hold records that it has copied already.
    const inputBytes = inputs.flat().reduce((sum, { bytes }) => sum + bytes, 0);
    // Records that the inputs hide may lie in older runs, so only a whole merge is certain to drop them.
    const liveBytes = Math.max(0, inputBytes - (isWhole ? garbageBytes(inputs) : 0));
    const largest = inputs.map((run) => Math.max(...run.map(({ bytes }) => bytes)));
    const leftBytes = inputs.flat().reduce((sum, { bytes, end }) => (end > position ? sum + bytes : sum), 0);
    // A large value at its end takes a table beyond its size.
    const stepBytes = Math.min(liveBytes, leftBytes, Math.max(tableBytes, ...largest));
    // Each input run retains the part of one table that is already copied, which excludes such a value.
    const heldBytes = largest.reduce((sum, bytes) => sum + Math.min(bytes, host.tuning.tableBytesMax), 0);
    const peakBytes = Math.min(liveBytes, stepBytes + (heldBytes * liveBytes) / Math.max(1, inputBytes));
    if (freesSpace) return freeBytes(true) >= (position === '' ? peakBytes : stepBytes);
    return freeBytes(false) >= stepBytes || freeBytes(true) >= TIER_PEAKS_IN_HEADROOM * peakBytes;
  }

  async #mergeStep(merge: Merge): Promise<void> {
    const versions = this.#versions;
    const { directory, host, stopped } = versions;
    const { tuning } = host;
    const { inputs } = merge;
    const version = versions.pin();
    const isUrgent = stepsBehind(version.runs, tuning) > 0 || version.runs.length > (2 * tuning.runsMax) / 3;
    let outputs: readonly Run[] = [];
    try {
      const { position, runs } = await versions.runJob(1, version.bytes, (firstId) => ({
        kind: 'merge',
        dir: directory.path,
        tuning,
        tableBytes: tableBytesFor(tuning, version.bytes),
        firstId,
        older: shareTables(version.runs.slice(version.runs.indexOf(inputs.at(-1) as Run) + 1)),
        bytesPerSecond: isUrgent ? Number.POSITIVE_INFINITY : tuning.mergeBytesPerSecond,
        stopped,
        inputs: shareTables(inputs),
        position: merge.position,
      }));
      outputs = runs;
      host.counters.mergeSteps++;
      for (const table of tablesOf(runs)) if (!version.tables.has(table)) host.counters.mergedBytes += table.bytes;
      await versions.commit(
        ({ mark, runs: all }) => {
          const from = all.indexOf(inputs[0] as Run);
          return from === -1 ? null : { mark, runs: all.toSpliced(from, inputs.length, ...runs) };
        },
        () => {
          merge.inputs = runs.filter((run) => run.length > 0);
          merge.position = position;
          if (position === UNBOUNDED) this.#merges = this.#merges.filter((other) => other !== merge);
        },
      );
    } finally {
      versions.discard(outputs);
      versions.unpin(version);
    }
  }

  #onError(error: Error): void {
    const { directory, host, isStopped } = this.#versions;
    if (isStopped || directory.poison !== null) return;
    host.counters.mergesFailed++;
    if (!isKvorumError(error) || !isMachineCode(withMachineCause(error).code)) {
      this.#hasFailed = true;
      if (isCorrupt(error)) host.options.onDamaged?.(directory.path, error, 'compaction');
      else host.options.onFailed?.(error);
      return;
    }
    this.#stopRetryTimer = host.timers.after(host.tuning.retryMs, () => this.start());
    host.options.onMergeFailed?.(error);
  }

  #wakeWrites(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const wake of waiting) wake();
  }
}
