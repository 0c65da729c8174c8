import { KvorumError } from '../../base/errors/error.js';
import { backgroundScheduler, systemScheduler, type Scheduler } from '../../base/scheduler.js';
import { Semaphore } from '../../base/semaphore.js';
import { inSlices } from '../checkpoint/time-slices.js';
import type { File, FileSystem } from '../file-system.js';
import type { Damage } from '../storage.js';
import { DescriptorCache, KEPT } from './descriptor-cache.js';
import { interrupted } from './errors.js';
import { pinOf } from '../pinned-directory.js';
import { JobPool } from './job-pool.js';
import { runJob, type Job, type JobResult } from './jobs.js';
import type { RunStore } from './run-store.js';
import type { RunCounters, RunStats } from './stats.js';
import { DEFAULT_TUNING, type RunTuning } from './tuning.js';
import { Pacer, rest } from './pacer.js';

/** Default bound on open table files; 64 GiB of tables fit. */
const FILES_MAX = 1024;
/** Batches that a replica fills or flushes at once, which bounds their memory when a split writes many groups. */
const BATCHES_MAX = 4;
/** Size of a store up to which its jobs stay on the replica's thread: they cost less than starting another. */
const LOCAL_BYTES_MAX = 1024 * 1024;

export interface RunHostOptions {
  readonly fs: FileSystem;
  readonly scheduler?: Scheduler | undefined;
  /**
   * Where flushes and merges run. `thread` needs the real file system. `inline` runs them in steps on the calling
   * thread, uses only `fs` and `scheduler`, and is deterministic. `none` is `inline` without merges,
   * for tools that work on a stopped directory.
   */
  readonly jobs: 'thread' | 'inline' | 'none';
  readonly tuning?: Partial<RunTuning> | undefined;
  /** Maximum number of open table files; at least 32 are allowed. */
  readonly filesMax?: number | undefined;
  /** Whether large values are compressed. */
  readonly compresses?: boolean | undefined;
  /** The disk space that a merge may take. Only one that frees space may use the headroom kept for that purpose. */
  readonly freeBytes?: ((usesHeadroom: boolean) => number) | undefined;
  /** True while the disk is so full that merges must free even small amounts of garbage; asked after each write. */
  readonly isShortOfSpace?: (() => boolean) | undefined;
  /** Called whenever damage is met in the store in `dir`, within the call that fails. */
  readonly onDamaged?: ((dir: string, error: KvorumError, foundBy: Damage['foundBy']) => void) | undefined;
  /** Called when a merge meets an I/O error, or a commit has an unknown outcome. The replica must stop. */
  readonly onFailed?: ((error: Error) => void) | undefined;
  /** Called when a merge lacks disk space or descriptors; it is retried later. */
  readonly onMergeFailed?: ((error: Error) => void) | undefined;
}

/** The resources shared by a replica's run stores: descriptors, the job thread, the merge queue and metrics. */
export class RunHost {
  readonly options: RunHostOptions;
  readonly fs: FileSystem;
  readonly tuning: RunTuning;
  readonly descriptors: DescriptorCache;
  /** The scheduler of timers that must not keep the process alive. */
  readonly timers: Scheduler;
  readonly pacer: Pacer;
  readonly batches = new Semaphore(BATCHES_MAX);
  /** The stores merge in turns, so that the pace holds for the whole replica. */
  readonly mergeTurns = new Semaphore(1);
  readonly stores = new Set<RunStore>();
  readonly counters: RunCounters = { flushedBytes: 0, mergedBytes: 0, mergeSteps: 0, mergesFailed: 0, stalls: 0 };
  readonly #pool: JobPool;

  constructor(options: RunHostOptions) {
    this.options = options;
    this.fs = options.fs;
    this.tuning = { ...DEFAULT_TUNING, ...options.tuning };
    this.timers = options.scheduler ?? backgroundScheduler;
    this.pacer = new Pacer(this.timers);
    this.descriptors = new DescriptorCache(options.fs, Math.max(KEPT, options.filesMax ?? FILES_MAX), this.timers);
    this.#pool = new JobPool({ jobsMax: BATCHES_MAX + 1, timers: this.timers });
  }

  get stats(): RunStats {
    const sum = { runs: 0, tables: 0, memoryBytes: 0, garbageBytes: 0 };
    for (const { gauges } of this.stores) {
      sum.runs += gauges.runs;
      sum.tables += gauges.tables;
      sum.memoryBytes += gauges.memoryBytes;
      sum.garbageBytes += gauges.garbageBytes;
    }
    return { ...sum, ...this.counters, openFiles: this.descriptors.size };
  }

  /** Yields to the event loop. */
  pause(): Promise<void> {
    const { jobs, scheduler = systemScheduler } = this.options;
    return new Promise((resolve) => {
      if (jobs === 'thread') scheduler.nextTurn(resolve);
      else scheduler.after(this.tuning.pauseMs, resolve);
    });
  }

  /** Calls `take` for each item, in time slices. */
  async inSlices<T>(items: Iterable<T>, take: (item: T) => void, paced?: Int32Array): Promise<void> {
    if (this.options.jobs === 'thread') return inSlices(items, take, (sliceMs) => rest(paced, sliceMs));
    let count = 0;
    for (const item of items) {
      take(item);
      if (++count % this.tuning.sliceChanges === 0) await this.pause();
    }
  }

  /** Runs a job of a store that has `storeBytes`, including a batch to flush. */
  async run(job: Job, storeBytes: number): Promise<JobResult> {
    if (this.options.jobs !== 'thread' || storeBytes <= LOCAL_BYTES_MAX) {
      const pause = async (): Promise<void> => {
        await this.pause();
        if (job.stopped[0] !== 0) throw interrupted(job.dir);
      };
      return runJob(job, { fs: this.fs, pause, sync: syncFile });
    }
    const outcome = await this.#pool.run({ ...job, pin: pinOf(job.dir) });
    if ('runs' in outcome) return outcome;
    const { code, message, systemCode } = outcome;
    throw new KvorumError(code, message, { cause: Object.assign(new Error(message), { code: systemCode }) });
  }

  /** Ends the job thread. The stores must be closed first. */
  async close(): Promise<void> {
    this.descriptors.close();
    await this.#pool.close();
  }
}

export function syncFile(file: File): Promise<void> {
  return new Promise((resolve, reject) => {
    file.sync((error) => (error === null ? resolve() : reject(error)));
  });
}
