import { chmodSync, statSync } from 'node:fs';
import { open, type Database, type RootDatabase, type Transaction } from 'lmdb';
import { assert, assertDefined } from '../../base/assert.js';
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import { LIMITS } from '../../base/limits.js';
import { errorCode } from '../file-system.js';
import type { CheckpointChange, CheckpointMark } from '../storage.js';
import { Attempts, compressWell } from '../../base/snappy/index.js';
import { checkAddressSpace, mapBytesFor } from './address-space.js';
import { reserveLockFile } from './lock-file.js';
import { decodeMark, encodeMark } from './mark.js';
import { copyRecord, damaged, openRecord, sealRecord } from './record.js';
import { inSlices } from './slices.js';

/** Snapshot streams of one group at a time, plus readers' own: far above the number of followers. */
const MAX_READERS = 126;
/** A checkpoint holds all values, password hashes and secrets of its group. */
const FILE_MODE = 0o600;
const MARK_KEY = 'mark';
/** Part of the name, so that a file of another format is seen to have none of our databases. */
const STATE_NAME = 'state.2';
/** Keys are never empty: every key is at or after this. */
const FIRST_KEY = '\0';

/** Keys are byte strings: one char is one byte, and LMDB compares bytes. */
const byteStringKeys = {
  writeKey: (key: string, target: Buffer, at: number): number => at + target.write(key, at, 'latin1'),
  readKey: (source: Buffer, start: number, end: number): string => source.toString('latin1', start, end),
};

/** Earlier releases made the file readable by all. Only its owner may change the mode; another user who may write it leaves it as it is. */
function makePrivate(path: string): void {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined || (stats.mode & 0o077) === 0) return;
  try {
    chmodSync(path, FILE_MODE);
  } catch (error) {
    if (!['EPERM', 'ENOTSUP'].includes(errorCode(error))) throw error;
  }
}

/** lmdb-js counts the users of a read transaction; its types show only half of that. */
type SharedTransaction = Transaction & { use(): void };

/** The environment behind a database, as far as `writeTxn` goes: see Generation.write. */
interface Environment {
  writeTxn: unknown;
}

/** Reads of the pinned transaction. */
interface Pin {
  readonly transaction: SharedTransaction;
}

type Store = Database<Buffer, string>;

/** Shorter values are left as they are. */
const COMPRESSED_BYTES_MIN = 1024;

type Pair = readonly [key: string, value: Uint8Array];
export type Pairs = Iterator<Pair>;

/**
 * One checkpoint file: an LMDB environment with the databases `state.2` (the pairs, see record.ts) and `mark`. All reads go through one
 * pinned read transaction, which is renewed when a write has resolved: until then readers see the old state.
 */
export class Generation {
  readonly path: string;
  /** Whether values that are put from now on are compressed where that pays. */
  compresses = false;
  readonly #mapBytes: number;
  readonly #root: RootDatabase;
  readonly #state: Store;
  readonly #marks: Store;
  readonly #attempts = new Attempts();
  #pin: Pin;
  #mark: CheckpointMark | null;
  /** Pairs that the pinned transaction should have, by LMDB's own count. */
  #pairCount: number;
  #writing = false;
  /** Ranges and snapshots that have not ended. */
  #readers = 0;
  #closing: Promise<void> | null = null;

  /** `durable` false: commits do not sync; for a file that is synced as a whole before anyone relies on it. */
  constructor(path: string, durable: boolean, mapBytes?: number) {
    this.path = path;
    this.#mapBytes = mapBytesFor(path, mapBytes);
    reserveLockFile(path);
    makePrivate(path);
    const mode = { permissionsMode: FILE_MODE }; // Missing in the types of lmdb-js.
    this.#root = open({
      ...mode,
      path,
      noSubdir: true,
      mapSize: this.#mapBytes,
      maxDbs: 2,
      maxReaders: MAX_READERS,
      // A commit has resolved when it is on disk, and is not visible before.
      overlappingSync: false,
      noSync: !durable,
      // A failed commit rejects one promise that we hold, and no other one.
      eventTurnBatching: false,
      compression: false,
      encoding: 'binary',
      keyEncoder: byteStringKeys,
    });
    const options = { encoding: 'binary', keyEncoder: byteStringKeys, compression: false } as const;
    this.#state = this.#root.openDB<Buffer, string>(STATE_NAME, options);
    this.#marks = this.#root.openDB<Buffer, string>('mark', options);
    this.#pin = { transaction: this.#root.useReadTransaction() as SharedTransaction };
    const bytes = this.#marks.getBinary(MARK_KEY);
    this.#mark = bytes === undefined ? null : decodeMark(openRecord(path, MARK_KEY, bytes));
    this.#pairCount = entryCount(this.#state);
  }

  get mark(): CheckpointMark | null {
    return this.#mark;
  }

  get bytes(): number {
    return fileBytes(this.path);
  }

  /** It may not be closed. */
  get inUse(): boolean {
    return this.#writing || this.#readers > 0;
  }

  /** Throws checkpoint_corrupt, as all reads do. */
  get(key: string): Uint8Array | undefined {
    const reads = this.#reads;
    const record = this.#find(key);
    if (record === undefined) return undefined;
    // lmdb-js has one buffer for all short records.
    if (record.isGlobal === true) return copyRecord(this.path, key, record, reads.lastSize);
    const copy = this.#guard(() => reads.getBinary(key, this.#pin));
    return copy === undefined ? undefined : openRecord(this.path, key, copy);
  }

  has(key: string): boolean {
    return this.#find(key) !== undefined;
  }

  /** Good until the next read. */
  #find(key: string): SharedRecord | undefined {
    try {
      return this.#reads.getBinaryFast(key, this.#pin);
    } catch (error) {
      throw this.#damage(error);
    }
  }

  /** In use until it has ended, or `return` was called. */
  range(start: string, end: string | null): IterableIterator<Pair> {
    const options = { start: start === '' ? FIRST_KEY : start, ...this.#pin };
    const whole = start === '' && end === null;
    const entries = this.#guard(() =>
      this.#state.getRange(end === null ? options : { ...options, end })[Symbol.iterator](),
    );
    const pairs = this.#checked(entries, start, whole ? this.#pairCount : null);
    const close = this.#beginReading(() => void entries.return?.());
    let isOpen = true;
    const finish = (): { done: true; value: undefined } => {
      if (isOpen) close();
      isOpen = false;
      return { done: true, value: undefined };
    };
    return {
      [Symbol.iterator]() {
        return this;
      },
      next: () => {
        if (!isOpen) return finish();
        let isDone: boolean | undefined = true;
        try {
          const pair = pairs.next();
          isDone = pair.done;
          return pair;
        } finally {
          if (isDone === true) finish();
        }
      },
      return: finish,
    };
  }

  /** A consistent reading of everything, unmoved by later writes. `close` must be called. */
  snapshot(): { readonly mark: CheckpointMark; readonly pairs: Pairs; readonly close: () => void } {
    const { transaction } = this.#pin;
    transaction.use();
    const entries = this.#guard(() => this.#state.getRange({ start: FIRST_KEY, transaction })[Symbol.iterator]());
    const pairs = this.#checked(entries, FIRST_KEY, this.#pairCount);
    const close = this.#beginReading(() => {
      entries.return?.();
      transaction.done();
    });
    return { mark: assertDefined(this.#mark, 'there is a checkpoint to stream'), pairs, close };
  }

  #beginReading(end: () => void): () => void {
    this.#readers++;
    return () => {
      this.#readers--;
      end();
    };
  }

  /**
   * Checks every record and, against damage to the pages between them, that keys ascend from `start` and that there are
   * as many as there should be. Plain calls instead of a generator: a third less time per pair.
   */
  #checked(entries: Iterator<{ key: string; value: Buffer }>, start: string, expected: number | null): Pairs {
    let previous: string | null = null;
    let count = 0;
    return {
      next: () => {
        const entry = this.#guard(() => entries.next());
        if (entry.done === true) {
          if (expected === null || count === expected) return { done: true, value: undefined };
          throw new KvorumError('checkpoint_corrupt', `${this.path}: ${count} records where ${expected} belong`);
        }
        const { key, value } = entry.value;
        if (previous === null ? key < start : key <= previous) throw damaged(this.path, key, 'is out of order');
        previous = key;
        count++;
        return { done: false, value: [key, openRecord(this.path, key, value)] };
      },
    };
  }

  get #reads(): TransactionalReads {
    return this.#state as Store & TransactionalReads;
  }

  /** What LMDB itself notices (a page of the wrong kind, a page number beyond the end) is damage as well. */
  #guard<T>(read: () => T): T {
    try {
      return read();
    } catch (error) {
      throw this.#damage(error);
    }
  }

  #damage(error: unknown): KvorumError {
    if (isKvorumError(error)) return error;
    const reason = error instanceof Error ? error.message : String(error);
    return new KvorumError('checkpoint_corrupt', `${this.path} cannot be read: ${reason}`, { cause: error });
  }

  /**
   * One transaction over many turns of the event loop: puts run on this thread in slices, the commit with its two
   * syncs on lmdb's. A child transaction, because only that is undone when the iterable throws. `isInterrupted` ends it early, with an error.
   */
  async write(
    mark: CheckpointMark,
    changes: Iterable<CheckpointChange>,
    isInterrupted: () => boolean = () => false,
  ): Promise<void> {
    assert(!this.#writing, 'one write at a time');
    this.#checkAddresses();
    this.#writing = true;
    try {
      await this.#state.childTransaction(async () => {
        // lmdb-js reads through an open write transaction of the same thread: readers would see what is half done.
        (this.#state as unknown as { env: Environment }).env.writeTxn = null;
        await inSlices(changes, (change) => {
          if (isInterrupted()) throw new KvorumError('storage_failed', `${this.path}: the checkpoint was given up`);
          this.#change(change);
        });
        void this.#marks.put(MARK_KEY, sealRecord(MARK_KEY, encodeMark(mark)));
      });
    } finally {
      this.#writing = false;
    }
    this.#renew();
    this.#mark = { ...mark, meta: Uint8Array.from(mark.meta) };
  }

  /** Puts pairs at once, in a transaction of their own, without touching the mark. */
  putAll(pairs: Iterable<readonly [key: string, value: Buffer]>): void {
    assert(!this.#writing, 'one write at a time');
    this.#checkAddresses();
    this.#state.transactionSync(() => {
      for (const pair of pairs) this.#change(pair);
    });
  }

  putMark(mark: CheckpointMark): void {
    this.#marks.transactionSync(() => void this.#marks.put(MARK_KEY, sealRecord(MARK_KEY, encodeMark(mark))));
  }

  /** Nothing may be read afterwards; snapshots must have been closed. May be called again. */
  close(): Promise<void> {
    assert(!this.#writing, 'a write has ended before its file is closed');
    if (this.#closing === null) {
      this.#pin.transaction.done();
      this.#closing = this.#root.close();
    }
    return this.#closing;
  }

  /** A write may map the file anew, twice as large as it has become by then. */
  #checkAddresses(): void {
    const { bytes } = this;
    if (2 * bytes > this.#mapBytes) checkAddressSpace(this.path, 4 * bytes);
  }

  #change([key, value]: CheckpointChange): void {
    assert(key.length > 0, 'a key is not empty');
    // Within a transaction both act at once; the promise carries nothing.
    if (value === null) void this.#state.remove(key);
    else void this.#state.put(key, this.#seal(key, value));
  }

  #seal(key: string, value: Uint8Array): Buffer {
    const isTried = this.compresses && value.length >= COMPRESSED_BYTES_MIN && value.length <= LIMITS.frameBytes;
    const block = isTried ? this.#attempts.run(() => compressWell(value)) : null;
    return block === null ? sealRecord(key, value) : sealRecord(key, block, true);
  }

  #renew(): void {
    this.#pin.transaction.done();
    this.#root.resetReadTxn();
    this.#pin = { transaction: this.#root.useReadTransaction() as SharedTransaction };
    this.#pairCount = entryCount(this.#state);
  }
}

type SharedRecord = Buffer & { readonly isGlobal?: boolean };

/** What lmdb-js does but its types do not say. */
interface TransactionalReads {
  /** Of what `getBinaryFast` has found. */
  readonly lastSize: number;
  getBinary(key: string, options: Pin): Buffer | undefined;
  getBinaryFast(key: string, options: Pin): SharedRecord | undefined;
}

/** LMDB's own count, as of the last commit: only right while nothing is being written. */
function entryCount(store: Store): number {
  const { entryCount: count } = store.getStats() as { entryCount: number };
  return count;
}

function fileBytes(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}
