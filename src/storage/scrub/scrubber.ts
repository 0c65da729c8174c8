import { isError } from '../../base/errors/is-error.js';
import type { Scheduler } from '../../base/scheduler.js';
import { errorCode, readAt, type FileSystem } from '../file-system.js';
import type { ScrubStats } from '../storage.js';
import type { StorageLogger } from '../wal/recovery.js';
import type { Fault, StoredFile } from './stored-file.js';
import { Verifier } from './verify.js';

/** Size of one read, which bounds the time of verifying it: about 2 ms for the smallest WAL records. */
const PIECE_BYTES = 128 * 1024;
/** The least that a read counts towards the rate, for opening its file. */
const READ_BYTES_MIN = 4096;
/** Reads are paid for by a pause once they have used up this time, or two pieces. */
const PAUSE_MS = 100;
const FIRST_PASS_MS = 5000;
/** The rest after a pass is as long as the pass, but at least this long. */
const REST_MS_MIN = 10_000;
/** The interval of the checks for missing files, and the checkpoint files that each one covers. */
const PROBE_MS = 2000;
const PROBE_FILES_MAX = 256;
/** The delay before damage is acted on. A data directory that is being removed looks damaged until it is gone. */
const CONFIRM_MS = 500;

const MISSING: Fault = { offset: 0, what: 'the file is missing' };

/** The state of one sequence of checks. */
interface Pass {
  readonly verifier: Verifier;
  readonly buffer: Buffer;
  readonly isPaced: boolean;
}

function createPass(isPaced: boolean): Pass {
  return { verifier: new Verifier(PIECE_BYTES), buffer: Buffer.allocUnsafeSlow(PIECE_BYTES), isPaced };
}

export interface ScrubberOptions {
  readonly fs: FileSystem;
  readonly scheduler: Scheduler;
  /** Bytes per second; positive. */
  readonly rateBytes: number;
  readonly logger: StorageLogger;
  /** IDENTITY and the WAL, which concern all groups. */
  sharedFiles(): Iterable<StoredFile>;
  /** The manifests and tables. The iterator is consumed slowly, while the stores change. */
  checkpointFiles(): IterableIterator<StoredFile>;
  /** True while the data directory is removed, renamed or replaced as a whole. */
  isGone(): boolean;
  /** Receives an error that is not the operating system's. The scrubber has stopped. */
  onFailed(error: Error): void;
}

/**
 * Finds damage before a reader does. Passes read all stored bytes at a limited rate, and frequent probes look for
 * missing files. Each read opens the file by its name, so that it also notices a deleted or replaced one.
 */
export class Scrubber {
  readonly stats: ScrubStats = { bytes: 0, passes: 0, damaged: { identity: 0, segment: 0, manifest: 0, table: 0 } };
  readonly #options: ScrubberOptions;
  readonly #paced = createPass(true);
  readonly #timers = new Set<() => void>();
  /** The files whose damage is being handled, so that a pass and a probe do not both do that. */
  readonly #handling = new Set<string>();
  /** The bytes read since the last pause, and the pauses of this pass. */
  #unpaidBytes = 0;
  #passMs = 0;
  #isClosed = false;

  constructor(options: ScrubberOptions) {
    this.#options = options;
    for (const loop of [this.#runPasses(), this.#runProbes()]) {
      loop.catch((error: unknown) => {
        if (!this.#isClosed) options.onFailed(isError(error) ? error : new Error(String(error)));
        this.close();
      });
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const stop of this.#timers) stop();
  }

  /** Scrubs the files without the rate limit, beside the running pass. */
  async scrubNow(files: readonly StoredFile[]): Promise<void> {
    const pass = createPass(false);
    for (const file of files) await this.#scrub(file, pass);
  }

  async #runPasses(): Promise<void> {
    for (let restMs = FIRST_PASS_MS; ; restMs = Math.max(REST_MS_MIN, this.#passMs)) {
      await this.#sleep(restMs);
      this.#passMs = 0;
      for (const file of this.#options.sharedFiles()) await this.#scrub(file);
      for (const file of this.#options.checkpointFiles()) await this.#scrub(file);
      this.stats.passes++;
    }
  }

  async #runProbes(): Promise<void> {
    const { fs } = this.#options;
    for (let rest = this.#options.checkpointFiles(); ;) {
      await this.#sleep(PROBE_MS);
      const files = [...this.#options.sharedFiles()];
      for (let count = 0; count < PROBE_FILES_MAX; count++) {
        const next = rest.next();
        if (next.done === true) {
          rest = this.#options.checkpointFiles();
          break;
        }
        files.push(next.value);
      }
      const missing = files.filter((file) => file.isLive() && !fs.existsSync(file.path));
      if (missing.length > 0) await this.#sleep(CONFIRM_MS);
      // `existsSync` is false for any error, such as a lack of permission, so only a failed open is proof.
      for (const file of missing)
        if ((await this.#read(file, 0, Buffer.alloc(0))) === MISSING) await this.#handle(file, MISSING);
    }
  }

  async #scrub(file: StoredFile, pass = this.#paced): Promise<void> {
    const fault = await this.#verify(file, pass);
    if (fault === null) return;
    await this.#sleep(CONFIRM_MS);
    if (fault !== MISSING || !this.#options.fs.existsSync(file.path)) await this.#handle(file, fault);
  }

  /** Returns null if the file is sound, no longer live, or cannot be read now. */
  async #verify(file: StoredFile, { buffer, isPaced, verifier }: Pass): Promise<Fault | null> {
    const check = verifier.check(file);
    let step = check.next();
    while (step.done !== true) {
      if (isPaced) await this.#pace(step.value.bytes);
      const piece = await this.#read(file, step.value.position, buffer.subarray(0, step.value.bytes));
      if (!Buffer.isBuffer(piece)) return piece;
      this.stats.bytes += piece.length;
      step = check.next(piece);
    }
    return step.value;
  }

  async #pace(bytes: number): Promise<void> {
    const pauseMs = (1000 * this.#unpaidBytes) / this.#options.rateBytes;
    if (pauseMs >= PAUSE_MS || this.#unpaidBytes >= 2 * PIECE_BYTES) {
      this.#unpaidBytes = 0;
      this.#passMs += pauseMs;
      await this.#sleep(Math.ceil(pauseMs));
    }
    this.#unpaidBytes += Math.max(READ_BYTES_MIN, bytes);
  }

  /** Returns null if the file is no longer live, or the machine lacks something, such as a descriptor. */
  async #read(stored: StoredFile, position: number, piece: Buffer): Promise<Buffer | Fault | null> {
    if (this.#isClosed || !stored.isLive()) return null;
    try {
      const file = this.#options.fs.openSync(stored.path, 'read');
      try {
        const size = file.sizeSync();
        const mayGrow = stored.content.kind === 'segment' && stored.content.mayGrow;
        const isSized = mayGrow ? size >= stored.bytes : size === stored.bytes;
        if (isSized && (await readAt(file, piece, position)) === piece.length) return piece;
        return { offset: Math.min(size, stored.bytes), what: `the file should have ${stored.bytes} bytes` };
      } finally {
        file.closeSync();
      }
    } catch (error) {
      const code = errorCode(error);
      if (code === '') throw error;
      if (code === 'EIO') return { offset: position, what: 'the disk cannot read it (EIO)' };
      return code === 'ENOENT' ? MISSING : null;
    }
  }

  async #handle(file: StoredFile, fault: Fault): Promise<void> {
    const { content, path } = file;
    const { logger } = this.#options;
    if (this.#isClosed || this.#handling.has(path) || !file.isLive()) return;
    this.#handling.add(path);
    try {
      if (this.#options.isGone()) return;
      this.stats.damaged[content.kind]++;
      logger('damage_found', { file: path, offset: fault.offset, detail: fault.what });
      await file.onDamaged(fault);
      if (content.kind === 'identity' || content.kind === 'manifest') logger('damage_repaired', { file: path });
    } catch (error) {
      if (errorCode(error) === '') throw error;
      logger('damage_repair_postponed', { file: path, reason: (error as Error).message });
    } finally {
      this.#handling.delete(path);
    }
  }

  /** Never resolves once the scrubber is closed, which ends its loops. */
  #sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      if (this.#isClosed) return;
      const stop = this.#options.scheduler.after(delayMs, () => {
        this.#timers.delete(stop);
        resolve();
      });
      this.#timers.add(stop);
    });
  }
}
