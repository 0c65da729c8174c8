import { MessageChannel } from 'node:worker_threads';
import type { ErrorCode } from '../../base/errors/catalogue.js';
import { toKvorumError } from '../../base/errors/error.js';
import { nextTurn, performance, sleep } from '../../base/timers.js';
import { errorCode } from '../file-system.js';
import { nodeFileSystem } from '../node-file-system.js';
import { respect } from '../pinned-directory.js';
import { interrupted, storageError } from './errors.js';
import { runJob, type Job, type JobResult } from './jobs.js';
import { rest } from './pacer.js';

/** A job's error as plain data, because an Error loses its class and its code between threads. */
export interface JobFailure {
  readonly code: ErrorCode;
  readonly message: string;
  /** The operating system's error code, or ''. */
  readonly systemCode: string;
}

// V8 discards all optimised code for typed arrays when a thread first detaches a buffer, so that happens at once.
free(new ArrayBuffer(1));

/** The entry point of the job thread, which piscina calls. Jobs interleave at their pauses. */
export async function run(job: Job): Promise<JobResult | JobFailure> {
  let dueMs = performance.now();
  let resumedMs = dueMs;
  const endPin = job.pin === undefined ? null : respect(job.pin);
  try {
    return await runJob(job, {
      fs: nodeFileSystem,
      async pause(bytes) {
        await rest(job.paced, performance.now() - resumedMs);
        dueMs += (1000 * bytes) / job.bytesPerSecond;
        const aheadMs = dueMs - performance.now();
        await (aheadMs >= 1 ? sleep(aheadMs) : nextTurn());
        resumedMs = performance.now();
        if (Atomics.load(job.stopped, 0) !== 0) throw interrupted(job.dir);
      },
      // A blocking fsync leaves libuv's pool, which all threads share, to the WAL.
      sync: async (file) => file.syncSync(),
    });
  } catch (error) {
    const { cause, code, message } = toKvorumError(storageError(job.dir, error));
    return { code, message, systemCode: errorCode(cause) };
  } finally {
    endPin?.();
    if (job.kind === 'flush') free(job.batch.buffer);
  }
}

/** Frees a buffer now instead of at some garbage collection, by transferring it to a closed port. */
function free(buffer: ArrayBuffer): void {
  const { port1 } = new MessageChannel();
  port1.close();
  port1.postMessage(null, [buffer]);
}
