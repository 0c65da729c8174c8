import { constants, openSync, writeSync } from 'node:fs';
import { isatty } from 'node:tty';
import { isMainThread } from 'node:worker_threads';
import { clearTimeout, setTimeout } from '../base/timers.js';

/** Log bytes buffered per thread while the reader is stalled: minutes of warnings, or a second of debug output. */
const WAITING_BYTES_MAX = 1024 * 1024;
/** The retry interval for a full pipe. */
const RETRY_MS = 20;
/** The time an exiting thread waits for a stalled reader. */
const LAST_WAIT_MS = 2000;

export interface LogOutputOptions {
  /** A non-blocking write that returns the number of bytes written. Throws like fs.writeSync. */
  readonly write?: (bytes: Uint8Array) => number;
  /** Reports the number of dropped lines once the buffer has drained. */
  readonly onDropped: (lines: number) => void;
}

/**
 * Non-blocking log output to stderr. Each line is written immediately, so that it survives a crash of its thread and
 * does not interleave with other threads. While the pipe is full, lines are buffered up to a bound, then dropped and
 * counted: a replica never waits for its log reader.
 */
export class LogOutput {
  readonly #options: LogOutputOptions;
  readonly #write: (bytes: Uint8Array) => number;
  #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #dropped = 0;
  #timer: NodeJS.Timeout | null = null;

  constructor(options: LogOutputOptions) {
    this.#options = options;
    this.#write = options.write ?? writerToStderr();
  }

  write(line: string): void {
    const bytes = Buffer.from(line);
    if (this.#waitingBytes + bytes.length > WAITING_BYTES_MAX) {
      this.#dropped++;
      return;
    }
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    if (this.#timer === null) this.#advance();
  }

  /** Flushes before the thread exits, blocking as long as the reader makes progress. */
  end(): void {
    let remainingMs = LAST_WAIT_MS;
    for (let left = this.#waitingBytes; left > 0 && remainingMs > 0; left = this.#waitingBytes) {
      this.#advance();
      if (this.#waitingBytes < left) remainingMs = LAST_WAIT_MS;
      else remainingMs -= sleep(RETRY_MS);
    }
    if (this.#timer !== null) clearTimeout(this.#timer);
  }

  /** Writes buffered lines until the pipe is full, then schedules a retry. */
  #advance(): void {
    while (this.#waitingBytes > 0) {
      const [first = Buffer.alloc(0)] = this.#waiting;
      const written = this.#attempt(first);
      this.#waitingBytes -= written;
      if (written < first.length) {
        this.#waiting[0] = first.subarray(written);
        return this.#scheduleRetry();
      }
      this.#waiting.shift();
      if (this.#dropped > 0 && this.#waitingBytes === 0) this.#reportDropped();
    }
  }

  #reportDropped(): void {
    const lines = this.#dropped;
    this.#dropped = 0;
    this.#options.onDropped(lines);
  }

  #attempt(bytes: Buffer): number {
    try {
      return this.#write(bytes);
    } catch (error) {
      // Any other error means that stderr has no reader, which is no reason to stop serving.
      return (error as NodeJS.ErrnoException).code === 'EAGAIN' ? 0 : bytes.length;
    }
  }

  #scheduleRetry(): void {
    if (this.#timer !== null) return;
    this.#timer = setTimeout(() => {
      this.#timer = null;
      this.#advance();
    }, RETRY_MS).unref();
  }
}

/**
 * Returns a non-blocking writer to stderr. Pipes and sockets become non-blocking once the main thread has accessed
 * `process.stderr`; a terminal, which Ctrl-S can stall, is reopened with O_NONBLOCK; files never block.
 */
function writerToStderr(): (bytes: Uint8Array) => number {
  const stderr = isMainThread ? process.stderr.fd : 2;
  const descriptor = isatty(stderr) ? openAgain(stderr) : stderr;
  return (bytes) => writeSync(descriptor, bytes);
}

function openAgain(descriptor: number): number {
  try {
    return openSync(`/proc/self/fd/${descriptor}`, constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
  } catch {
    return descriptor; // Reopening fails outside Linux, or on another user's terminal.
  }
}

/** Sleeps synchronously. Only for a thread that is exiting. */
function sleep(milliseconds: number): number {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds);
  return milliseconds;
}
