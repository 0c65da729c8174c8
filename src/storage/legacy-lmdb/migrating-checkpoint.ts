import { RunStore, type BottomLayer, type RunHost } from '../runs/index.js';
import type {
  CheckpointBranch,
  CheckpointMark,
  CheckpointStore,
  SnapshotSink,
  SnapshotSource,
  Spool,
} from '../storage.js';
import type { LmdbCheckpoint } from './lmdb-checkpoint.js';
import { LongKeyError } from './long-keys.js';
import { Scratch } from './scratch.js';

/**
 * The checkpoint store of a group that may have an LMDB file. LMDB serves reads and writes until `migrate`. From then on
 * a RunStore does, with the LMDB file as its read-only bottom layer until the RunStore has copied it.
 */
export class MigratingCheckpoint implements CheckpointStore {
  readonly dir: string;
  readonly #host: RunHost;
  readonly #lmdb: LmdbCheckpoint;
  readonly #scratch: Scratch;
  #active: CheckpointStore;
  /** Resolves when the last write or install has ended; null if none is running. */
  #work: Promise<void> | null = null;
  #isStopped = false;
  /** Ends the promise of `migrate`. */
  #onEnded: (isMigrated: boolean) => void = () => undefined;

  /** Called when LMDB has refused a key, so that nothing can be stored before the migration. */
  onLongKey: () => void = () => undefined;

  constructor(host: RunHost, dir: string, lmdb: LmdbCheckpoint) {
    this.dir = dir;
    this.#host = host;
    this.#lmdb = lmdb;
    this.#scratch = new Scratch(host, dir);
    this.#active = lmdb;
  }

  /** True if there is nothing to copy, and no write that could change that. */
  get isEmpty(): boolean {
    return this.#lmdb.mark === null && this.#work === null;
  }

  /** An upper bound on the size of the copy. */
  get liveBytes(): number {
    return this.#lmdb.contents.bytes;
  }

  /** Like `switchNow`, after the write or install that LMDB may be running. */
  async migrate(): Promise<boolean> {
    while (this.#work !== null) await this.#work;
    return !this.#isStopped && this.switchNow();
  }

  /**
   * Switches to runs. Resolves to true once the LMDB file is no longer needed, and to false if the store is closed
   * first. Throws like the constructor of RunStore.
   */
  switchNow(): Promise<boolean> {
    const ended = new Promise<boolean>((resolve) => (this.#onEnded = resolve));
    const { mark } = this.#lmdb;
    this.#active = new RunStore(this.#host, this.dir, mark === null ? undefined : this.#bottom(mark));
    if (mark === null) this.#retire(); // Version 0.1 created a file for every group, also without a checkpoint.
    return ended;
  }

  #bottom(mark: CheckpointMark): BottomLayer {
    const lmdb = this.#lmdb;
    return {
      mark,
      bytes: lmdb.bytes,
      get: (key) => lmdb.get(key),
      has: (key) => lmdb.has(key),
      range: (start, end, isReverse) => lmdb.range(start, end, isReverse),
      remove: async () => this.#retire(),
      // The file is closed with this store, because a snapshot from before the switch may still read it.
      close: async () => undefined,
    };
  }

  #retire(): void {
    this.#lmdb.retire();
    this.#onEnded(true);
  }

  get mark(): CheckpointMark | null {
    return this.#active.mark;
  }

  get bytes(): number {
    return this.#active.bytes;
  }

  get(key: string): Uint8Array | undefined {
    return this.#active.get(key);
  }

  peek(key: string): Uint8Array | undefined {
    const active = this.#active;
    return active.peek === undefined ? active.get(key) : active.peek(key);
  }

  has(key: string): boolean {
    return this.#active.has(key);
  }

  range(...bounds: Parameters<CheckpointStore['range']>): ReturnType<CheckpointStore['range']> {
    return this.#active.range(...bounds);
  }

  async write(...checkpoint: Parameters<CheckpointStore['write']>): Promise<void> {
    const end = this.#beginWork();
    try {
      await this.#active.write(...checkpoint);
    } catch (error) {
      throw this.#noted(error);
    } finally {
      end();
    }
  }

  openSnapshot(...format: Parameters<CheckpointStore['openSnapshot']>): SnapshotSource {
    return this.#active.openSnapshot(...format);
  }

  openSpool(): Spool {
    return this.#active.openSpool?.() ?? this.#scratch.openSpool();
  }

  openBranch(): CheckpointBranch {
    return this.#active.openBranch?.() ?? this.#scratch.openBranch(this);
  }

  openInstall(): SnapshotSink {
    const sink = this.#active.openInstall();
    const end = this.#beginWork();
    return {
      write: (chunk) => {
        try {
          sink.write(chunk);
        } catch (error) {
          throw this.#noted(error);
        }
      },
      finish: async () => {
        const mark = await sink.finish();
        end();
        return mark;
      },
      abort: () => {
        sink.abort();
        end();
      },
    };
  }

  #noted(error: unknown): unknown {
    if (error instanceof LongKeyError) this.onLongKey();
    return error;
  }

  /** Notes a write or install, and returns the function that ends it. */
  #beginWork(): () => void {
    let resolve: () => void;
    const work = new Promise<void>((done) => (resolve = done));
    this.#work = work;
    return () => {
      if (this.#work === work) this.#work = null;
      resolve();
    };
  }

  setPaced(isPaced: boolean): void {
    this.#active.setPaced?.(isPaced);
  }

  interrupt(): void {
    this.#isStopped = true;
    this.#active.interrupt?.();
  }

  async close(): Promise<void> {
    this.#isStopped = true;
    try {
      if (this.#active !== this.#lmdb) await this.#active.close();
    } finally {
      await this.#lmdb.close();
      this.#onEnded(false);
    }
    this.#scratch.remove();
  }
}
