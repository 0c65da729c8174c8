import { chmodSync, statSync } from 'node:fs';
import { open, type Database, type RootDatabase, type Transaction } from 'lmdb';
import { assert, assertDefined } from '../../base/assert.js';
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import { messageOf } from '../../base/errors/is-error.js';
import { LIMITS } from '../../base/limits.js';
import { errorCode } from '../file-system.js';
import type { CheckpointChange, CheckpointMark, CheckpointReader } from '../storage.js';
import { Attempts, compressWell } from '../../base/snappy/index.js';
import { checkAddressSpace, mapBytesFor } from './address-space.js';
import { reserveLockFile } from '../lock/lock-file.js';
import { decodeMark, encodeMark } from '../checkpoint/mark.js';
import { copyRecord, damaged, openRecord, sealRecord } from './record.js';
import { inSlices } from '../checkpoint/time-slices.js';
import { checkKeyFits, LMDB_KEY_BYTES_MAX } from './long-keys.js';

/** Size of LMDB's reader table: one slot per snapshot stream and reader, far above the number of followers. */
const MAX_READERS = 126;
/** Owner-only permissions, since a checkpoint holds all values, password hashes and secrets of its group. */
const FILE_MODE = 0o600;
const MARK_KEY = 'mark';
/** Name of the state database. It includes the format version, so that another format's data is never read. */
const STATE_NAME = 'state.2';
/** The lowest possible key, since keys are never empty. */
const FIRST_KEY = '\0';

/** LMDB key encoder for byte strings: one character is one byte, and LMDB compares bytes. */
const byteStringKeys = {
  writeKey: (key: string, target: Buffer, at: number): number => at + target.write(key, at, 'latin1'),
  readKey: (source: Buffer, start: number, end: number): string => source.toString('latin1', start, end),
};

/** Restricts a file that an earlier release left world-readable. Skipped if this user may not change its mode. */
function makePrivate(path: string): void {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined || (stats.mode & 0o077) === 0) return;
  try {
    chmodSync(path, FILE_MODE);
  } catch (error) {
    if (!['EPERM', 'ENOTSUP'].includes(errorCode(error))) throw error;
  }
}

/** An lmdb-js read transaction with its reference counting, which the published types omit. */
type SharedTransaction = Transaction & { use(): void };

/** The lmdb-js environment's untyped `writeTxn` field, which Generation.write clears. */
interface Environment {
  writeTxn: unknown;
}

/** Read options that select the pinned read transaction. */
interface Pin {
  readonly transaction: SharedTransaction;
}

type Store = Database<Buffer, string>;

/** Minimum size of a value for which compression is attempted. */
const COMPRESSED_BYTES_MIN = 1024;

/** The number of pairs in a file, and the size of the pages that hold them. */
export interface Contents {
  readonly pairs: number;
  readonly bytes: number;
}

type Pair = readonly [key: string, value: Uint8Array];
export type Pairs = Iterator<Pair>;

interface GenerationSnapshot {
  readonly mark: CheckpointMark;
  readonly pairs: Pairs;
  readonly pinned: CheckpointReader;
  readonly close: () => void;
}

/**
 * One checkpoint file: an LMDB environment with the databases `state.2` (the pairs, see record.ts) and `mark`. All
 * reads use one pinned read transaction, which is renewed when a write has resolved; until then readers see the old
 * state.
 */
export class Generation {
  readonly path: string;
  /** Whether later writes compress values, where that saves enough space. */
  compresses = false;
  readonly #mapBytes: number;
  readonly #root: RootDatabase;
  readonly #state: Store;
  readonly #marks: Store;
  readonly #attempts = new Attempts();
  #pin: Pin;
  #mark: CheckpointMark | null;
  /** The contents of the pinned transaction, against whose count full scans are checked. */
  #contents: Contents;
  #writing = false;
  /** Number of open range scans and snapshots. */
  #readers = 0;
  #onUnused: (() => void) | null = null;
  #closing: Promise<void> | null = null;

  /** Opens the file. Without `durable`, commits skip the fsync, for a file that is synced as a whole before use. */
  constructor(path: string, durable: boolean, mapBytes?: number) {
    this.path = path;
    this.#mapBytes = mapBytesFor(path, mapBytes);
    reserveLockFile(path);
    makePrivate(path);
    const mode = { permissionsMode: FILE_MODE }; // The option is missing from the types of lmdb-js.
    this.#root = open({
      ...mode,
      path,
      noSubdir: true,
      mapSize: this.#mapBytes,
      maxDbs: 2,
      maxReaders: MAX_READERS,
      // A commit resolves, and becomes visible, only once it is on disk.
      overlappingSync: false,
      noSync: !durable,
      // Without batching, a failed commit rejects only the promise that this class holds.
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
    this.#contents = contentsOf(this.#state);
  }

  get mark(): CheckpointMark | null {
    return this.#mark;
  }

  get contents(): Contents {
    return this.#contents;
  }

  get bytes(): number {
    return fileBytes(this.path);
  }

  /** True while a write, range scan or snapshot prevents closing the file. */
  get inUse(): boolean {
    return this.#writing || this.#readers > 0;
  }

  /** Calls `then` once no range scan or snapshot reads the file, which may be at once. */
  whenUnused(then: () => void): void {
    if (this.#readers === 0) then();
    else this.#onUnused = then;
  }

  /** Returns a copy of the value of `key`. Like all reads, throws checkpoint_corrupt on damage. */
  get(key: string, pin = this.#pin): Uint8Array | undefined {
    const reads = this.#reads;
    const record = this.#find(key, pin);
    if (record === undefined) return undefined;
    // lmdb-js returns all short records in one shared buffer, so the value must be copied.
    if (record.isGlobal === true) return copyRecord(this.path, key, record, reads.lastSize);
    const copy = this.#guard(() => reads.getBinary(key, pin));
    return copy === undefined ? undefined : openRecord(this.path, key, copy);
  }

  has(key: string): boolean {
    return this.#find(key) !== undefined;
  }

  /** Looks up the stored record without copying; the result is valid until the next read. */
  #find(key: string, pin = this.#pin): SharedRecord | undefined {
    if (key.length >= LMDB_KEY_BYTES_MAX) return undefined;
    try {
      return this.#reads.getBinaryFast(key, pin);
    } catch (error) {
      throw this.#damage(error);
    }
  }

  /** Scans [from, to). The file stays in use until the iterator is exhausted or its `return` is called. */
  range(from: string, to: string | null, isReverse = false, pin = this.#pin): IterableIterator<Pair> {
    // No stored key is this long, so the cut bounds enclose the same keys.
    const [start, end] = [from.slice(0, LMDB_KEY_BYTES_MAX), to?.slice(0, LMDB_KEY_BYTES_MAX) ?? null];
    const low = start === '' ? FIRST_KEY : start;
    const bounds = isReverse
      ? { ...(end !== null && { start: end, exclusiveStart: true }), end: low, inclusiveEnd: true, reverse: true }
      : { start: low, ...(end !== null && { end }) };
    const whole = start === '' && end === null && pin === this.#pin;
    if (end !== null && end <= low) return [].values();
    const entries = this.#guard(() => this.#state.getRange({ ...bounds, ...pin })[Symbol.iterator]());
    const pairs = this.#checked(entries, start, whole ? this.#contents.pairs : null, isReverse);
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

  /** Opens a consistent view of the whole checkpoint, unaffected by later writes. The caller must call `close`. */
  snapshot(): GenerationSnapshot {
    const pin = this.#pin;
    const { transaction } = pin;
    transaction.use();
    const entries = this.#guard(() => this.#state.getRange({ start: FIRST_KEY, transaction })[Symbol.iterator]());
    const pairs = this.#checked(entries, FIRST_KEY, this.#contents.pairs);
    let isOpen = true;
    const close = this.#beginReading(() => {
      isOpen = false;
      entries.return?.();
      transaction.done();
    });
    const openPin = (): Pin => {
      assert(isOpen, 'a closed snapshot is not read');
      return pin;
    };
    const pinned: CheckpointReader = {
      get: (key) => this.get(key, openPin()),
      has: (key) => this.#find(key, openPin()) !== undefined,
      range: (start, end, isReverse) => this.range(start, end, isReverse, openPin()),
    };
    return { mark: assertDefined(this.#mark, 'there is a checkpoint to stream'), pairs, pinned, close };
  }

  #beginReading(end: () => void): () => void {
    this.#readers++;
    return () => {
      this.#readers--;
      end();
      if (this.#readers === 0) this.#onUnused?.();
    };
  }

  /**
   * Wraps a cursor to verify each record's checksum and, against damaged B-tree pages, the key order and the record
   * count. A plain iterator takes a third less time per pair than a generator.
   */
  #checked(
    entries: Iterator<{ key: string; value: Buffer }>,
    start: string,
    expected: number | null,
    isReverse = false,
  ): Pairs {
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
        if (key < start || (previous !== null && (isReverse ? key >= previous : key <= previous)))
          throw damaged(this.path, key, 'is out of order');
        previous = key;
        count++;
        return { done: false, value: [key, openRecord(this.path, key, value)] };
      },
    };
  }

  get #reads(): TransactionalReads {
    return this.#state as Store & TransactionalReads;
  }

  /** Runs a read, and reports LMDB's own errors (wrong page type, page out of range) as checkpoint_corrupt. */
  #guard<T>(read: () => T): T {
    try {
      return read();
    } catch (error) {
      throw this.#damage(error);
    }
  }

  #damage(error: unknown): KvorumError {
    if (isKvorumError(error)) return error;
    const reason = messageOf(error);
    return new KvorumError('checkpoint_corrupt', `${this.path} cannot be read: ${reason}`, { cause: error });
  }

  /**
   * Writes the changes and the mark in one transaction that spans many event loop turns: puts run on this thread in
   * time slices, the commit and its two fsyncs on LMDB's. It is a child transaction because only those roll back when
   * the iterable throws. `isInterrupted` aborts the write with an error.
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
        // Hide the write transaction: lmdb-js would read through it on this thread, exposing uncommitted changes.
        (this.#state as unknown as { env: Environment }).env.writeTxn = null;
        await inSlices(changes, (change) => {
          if (isInterrupted())
            throw new KvorumError('storage_failed', `${this.path}: the checkpoint write was interrupted`);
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

  /** Writes pairs synchronously in their own transaction, leaving the mark unchanged. */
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

  /** Closes the file; idempotent. All snapshots must be closed first, and no read may follow. */
  close(): Promise<void> {
    assert(!this.#writing, 'a write has ended before its file is closed');
    if (this.#closing === null) {
      this.#pin.transaction.done();
      this.#closing = this.#root.close();
    }
    return this.#closing;
  }

  /** Checks that address space remains for a write that remaps the file at twice its grown size. */
  #checkAddresses(): void {
    const { bytes } = this;
    if (2 * bytes > this.#mapBytes) checkAddressSpace(this.path, 4 * bytes);
  }

  #change([key, value]: CheckpointChange): void {
    assert(key.length > 0, 'a key is not empty');
    checkKeyFits(this.path, key);
    // Inside a transaction, put and remove take effect at once and their promises carry no result.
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
    this.#contents = contentsOf(this.#state);
  }
}

type SharedRecord = Buffer & { readonly isGlobal?: boolean };

/** Read methods of lmdb-js that its published types omit. */
interface TransactionalReads {
  /** Length of the record that `getBinaryFast` last found. */
  readonly lastSize: number;
  getBinary(key: string, options: Pin): Buffer | undefined;
  getBinaryFast(key: string, options: Pin): SharedRecord | undefined;
}

/** LMDB's statistics as of the last commit; accurate only while no write is in progress. */
function contentsOf(store: Store): Contents {
  const stats = store.getStats() as Record<'entryCount' | 'pageSize' | 'treeLeafPageCount' | 'overflowPages', number>;
  return { pairs: stats.entryCount, bytes: stats.pageSize * (stats.treeLeafPageCount + stats.overflowPages) };
}

function fileBytes(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}
