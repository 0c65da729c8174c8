import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import type * as piscina from 'piscina';
import { KvorumError } from '../../base/errors/error.js';
import { messageOf } from '../../base/errors/is-error.js';
import type { Scheduler } from '../../base/scheduler.js';
import { setImmediate } from '../../base/timers.js';
import type { JobFailure } from './job-thread.js';
import type { Job, JobResult } from './jobs.js';

/**
 * Idle time after which the job thread ends, and returns some 15 MiB. A new thread spends about half a second of CPU
 * time on optimising its code again, so the thread must outlast the pauses between the flushes of a light load.
 */
const THREAD_IDLE_MS = 10 * 60_000;
/** The time after which a thread that is not ready counts as failed. A start takes some 50 ms. */
const THREAD_START_MS_MAX = 60_000;
/** The job thread's garbage is short-lived and small, so a larger young generation would only take memory. */
const THREAD_YOUNG_MB = 6;

type Pool = piscina.Piscina<Job, JobResult | JobFailure>;

export interface JobPoolOptions {
  readonly jobsMax: number;
  readonly timers: Pick<Scheduler, 'after'>;
  /** Overrides of piscina's options, for tests. */
  readonly overrides?: ConstructorParameters<typeof piscina.Piscina>[0];
}

/**
 * Runs jobs on the job thread, which starts on demand. Every job settles: piscina rejects only the jobs that a failed
 * thread has received, and would keep those that wait for its start forever.
 */
export class JobPool {
  readonly #options: JobPoolOptions;
  /** The rejecters of the jobs that have not ended. */
  readonly #pending = new Set<(error: KvorumError) => void>();
  #pool: Pool | null = null;
  #isReady = false;
  #cancelDeadline: (() => void) | null = null;

  constructor(options: JobPoolOptions) {
    this.#options = options;
  }

  /** Rejects with storage_failed if the thread fails. The next job starts a new one. */
  run(job: Job): Promise<JobResult | JobFailure> {
    return new Promise((resolve, reject) => {
      const pool = (this.#pool ??= this.#create());
      this.#pending.add(reject);
      if (!this.#isReady) {
        this.#cancelDeadline ??= this.#options.timers.after(THREAD_START_MS_MAX, () => {
          this.#fail(pool, new Error(`it did not start within ${THREAD_START_MS_MAX / 1000} s`));
        });
      }
      const post = async (): Promise<void> => {
        resolve(await pool.run(job, { transferList: job.kind === 'flush' ? [job.batch.buffer] : [] }));
        this.#pending.delete(reject);
      };
      post().catch((error: unknown) => this.#fail(pool, error));
    });
  }

  #create(): Pool {
    // Piscina starts its thread from a file of its package, so it is loaded at run time and stays out of bundles.
    const { Piscina } = createRequire(import.meta.url)('piscina') as typeof piscina;
    // This code runs as a module in src/storage/runs, or as part of the replica's bundle in src/host.
    const places = ['./job-thread.js', '../storage/runs/job-thread.js'].map((place) => new URL(place, import.meta.url));
    const pool: Pool = new Piscina({
      filename: fileURLToPath(places.find((place) => existsSync(place)) ?? (places[0] as URL)),
      name: 'run',
      minThreads: 0,
      maxThreads: 1,
      idleTimeout: THREAD_IDLE_MS,
      concurrentTasksPerWorker: this.#options.jobsMax,
      atomics: 'disabled',
      recordTiming: false,
      // The flags of a program that embeds a replica, such as --input-type or a loader, do not suit this thread.
      execArgv: [],
      resourceLimits: { maxYoungGenerationSizeMb: THREAD_YOUNG_MB },
      ...this.#options.overrides,
    });
    pool.on('error', (error: unknown) => this.#fail(pool, error));
    pool.on('workerCreate', () => this.#setReady(pool, true));
    pool.on('workerDestroy', () => {
      this.#setReady(pool, false);
      // A thread that exits while it starts causes no other event. An error, which says more, is reported first.
      if (this.#pending.size > 0) setImmediate(() => this.#fail(pool, new Error('it exited')));
    });
    return pool;
  }

  #setReady(pool: Pool, isReady: boolean): void {
    if (pool !== this.#pool) return;
    this.#isReady = isReady;
    this.#cancelDeadline?.();
    this.#cancelDeadline = null;
  }

  /** Discards the pool. Its jobs are rejected once its thread has ended, and so writes no more files. */
  #fail(pool: Pool, cause: unknown): void {
    if (pool !== this.#pool) return;
    const wasReady = this.#isReady;
    const error = threadFailure(cause);
    const pending = [...this.#pending];
    const rejectAll = (): void => pending.forEach((reject) => reject(error));
    this.#setReady(pool, false);
    this.#pool = null;
    this.#pending.clear();
    // A thread that never became ready has no job, and may be stuck where it cannot be ended.
    if (!wasReady) rejectAll();
    pool.destroy().then(rejectAll, rejectAll);
  }

  /** Ends the thread. */
  async close(): Promise<void> {
    this.#cancelDeadline?.();
    await this.#pool?.destroy();
  }
}

/** Node.js names the system error of a failed start only in its message. As a code, it makes the supervisor patient. */
function threadFailure(thrown: unknown): KvorumError {
  const reason = messageOf(thrown);
  const code = /\b(?:EMFILE|ENFILE|ENOMEM)\b/.exec(reason)?.[0];
  const cause = code === undefined ? thrown : Object.assign(new Error(reason), { code });
  return new KvorumError('storage_failed', `The thread for flushes and merges failed: ${reason}`, { cause });
}
