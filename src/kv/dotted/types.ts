import type { OriginId, Revision } from '../../base/brand.js';
import type { Dot, Vector } from '../../base/dot.js';
import type { FrozenState } from '../records.js';
import type { KeyNotice, KeyString, KeyVersion, KvReader, ResultSink } from '../types.js';
import type { Timestamp } from '../../base/dot.js';

/**
 * The contract of the state machine of leaderless keyspaces. Each item records its write's dot and Lamport timestamp
 * (counter and origin). Any order of batches that preserves each origin's order gives the same state. The state machine
 * has no clock: readers supply the time by which values expire.
 */

/** The fields of a batch (engines/leaderless/types.ts) that apply needs. */
export interface AppliedBatch extends Dot {
  readonly boot: number;
  readonly counter: number;
  readonly commands: number;
  readonly wallMs: number;
  readonly dependencies: readonly Dot[];
  readonly payload: Uint8Array;
}

/** A value that last-writer-wins discarded in favour of a concurrent write. */
export interface Overwritten {
  readonly key: KeyString;
  readonly winner: Dot & { readonly counter: number; readonly wallMs: number };
  readonly loser: Dot & { readonly counter: number; readonly wallMs: number };
  /** The first LIMITS.conflictValueBytes of the lost value; null if the loser was a delete. */
  readonly value: Uint8Array | null;
  readonly valueBytes: number;
}

export interface DottedOptions {
  /**
   * The conflict resolution. With `siblings`, concurrent values are kept until a write that has seen them replaces them
   * (dotted version vectors).
   */
  readonly conflicts: 'lww' | 'siblings';
  /** The capacity of the conflict log, in entries. */
  readonly conflictLog: number;
}

/** The contents of a checkpoint's meta. */
export interface DottedMeta {
  readonly vector: Vector;
  readonly boots: Vector;
  readonly counter: number;
  readonly collectedTo: number;
  readonly retired: readonly OriginId[];
  readonly size: number;
  readonly tombstones: number;
}

export interface DottedStateMachine {
  /** The read interface of the applied state. */
  readonly reader: DottedReader;
  /** The version vector of the applied batches. A live view: copy it to keep it. */
  readonly vector: Vector;
  /** The boot number of each origin's last applied batch; 0 if unknown. A live view. */
  readonly boots: Vector;
  /** The highest Lamport counter applied. */
  readonly counter: number;
  readonly collectedTo: number;
  readonly retired: ReadonlySet<OriginId>;
  /** The number of writes ignored because they claimed another write's timestamp: an origin was used twice. */
  readonly quarantined: number;
  /**
   * Applies the next batch of an origin, and advances the vector whether its writes win or lose. The payload must have
   * passed `validateDottedBatch`; it is retained and must not change.
   */
  apply(batch: AppliedBatch, sink: ResultSink | null): void;
  /**
   * Garbage-collects about `limit` tombstones and expired items with counters up to `counter` (rule G6), and raises
   * `collectedTo` accordingly. Items that expire later, or expired up to `fromMs`, are left to a later call. Returns
   * true when no work is left.
   */
  collect(counter: number, nowMs: number, limit: number, fromMs?: number): boolean;
  /** True if any tombstone or expiring value awaits `collect`. Opens cursors, so it is not for the hot path. */
  readonly hasGarbage: boolean;
  /** Marks an origin that writes no more and whose batches every member has. */
  retire(origin: OriginId): void;
  /** Undoes `retire`, for an origin whose owner has become a member since. */
  reinstate(origin: OriginId): void;

  /** Opens a stream of the items that `have` does not cover, in key order. The state must not change meanwhile. */
  openItems(have: Vector): ItemSource;
  /**
   * Joins the pieces of another member's `openItems`, and raises the vector (rule G5). A received item that the local
   * vector covers but the local state lacks was deleted here, and is dropped; otherwise the newer item wins.
   *
   * The generator yields after each record. Until its end the state may be flushed, but neither read nor written, so this
   * is for a branch. A malformed piece throws `checkpoint_corrupt`, after which the state must be discarded.
   */
  join(pieces: Iterable<Uint8Array>, end: SyncEnd): Generator<void>;

  /**
   * The range hash over all versions (rule G7), in constant time. Members with equal vectors and `collectedTo` get
   * equal hashes.
   */
  root(): { readonly hash: string; readonly collectedTo: number };
  /** Returns all leaves of the range hash, 8 bytes each. */
  leaves(): Uint8Array;
  /** Encodes the items in these leaves of the range hash, tombstones included, as one piece of a full sync. */
  itemsOfLeaves(leaves: readonly number[]): Uint8Array;
  /**
   * Repairs this state with the newer items of a member at the same vector, and returns their number. Throws
   * `checkpoint_corrupt`.
   */
  mergeItems(items: Uint8Array): number;

  overwritten(limit: number): { readonly total: number; readonly entries: readonly Overwritten[] };
  readonly tombstones: { readonly count: number; readonly bytes: number };

  /** The number of changes in the memtables. */
  readonly changes: number;
  /** An estimate of the heap that the memtables hold. */
  readonly heapBytes: number;
  /** An upper estimate of the bytes that flushing the memtables writes. */
  readonly flushBytes: number;
  /** True if the active memtable holds a delete, or the removal of a collected tombstone or expired value. */
  readonly hasDeletes: boolean;
  freeze(): FrozenState;
  thaw(): void;
  abandonFreeze(): void;
  /**
   * Hashes all state that affects later results, by a full scan. Members with equal vectors and `collectedTo` get equal
   * digests. Pass a higher `collectedTo` to compare with a member that has collected more.
   */
  digest(collectedTo?: number): string;
}

export type Presence = 'absent' | 'expired' | 'present';

/** A write that has changed the values of a plain item. */
export interface ItemWrite extends Timestamp {
  /** `sibling` is a deletion that concurrent values have survived. */
  readonly kind: 'delete' | 'expiring put' | 'put' | 'sibling';
}

/** Follows the changes of a state, for watches and keyspace events. */
export interface ChangeObserver {
  /** Called after each command of a merge batch, and without events after a full sync. */
  onCommand(keys: Iterable<KeyString>, events: readonly KeyNotice[] | null, stamp?: Timestamp): void;
  /** Precedes the report of a key that a full sync has changed, with the writes behind the change if they are known. */
  onJoined?(key: KeyString, writes: readonly Timestamp[]): void;
  /** Called before a plain item is written or collected. A merging keyspace has such items from before its switch. */
  onItem(key: KeyString, before: Presence, stamp?: Timestamp): void;
  /** Called after `onItem`, except in a full sync. `write` is null if the item, with that deadline, is removed without one. */
  onWrite?(key: KeyString, before: Presence, write: ItemWrite | null, deadlineMs: number): void;
  /** Called when a reader looks up a key of which some data expires, with the next such time. */
  readonly onExpiring?: ((key: KeyString, deadlineMs: number) => void) | undefined;
  /** Called after a full sync whose changes are not reported, and for a write that damage keeps from being applied. */
  onGap(): void;
}

export interface DottedReader extends KvReader {
  /** The time by which reads judge expiry. The driver sets it before each turn's reads. */
  nowMs: number;
  version(key: KeyString): KeyVersion | null;
  readonly revision: Revision;
}

export interface ItemSource {
  readonly vector: Vector;
  readonly boots: Vector;
  readonly counter: number;
  readonly collectedTo: number;
  /**
   * Encodes the next piece of the full sync; null at the end. A piece may be empty if the receiver has many items
   * already.
   */
  next(maxBytes: number): Uint8Array | null;
  close(): void;
}

/** The position of the state that a full sync has sent. */
export interface SyncEnd extends Pick<ItemSource, 'boots' | 'collectedTo' | 'counter' | 'vector'> {
  /**
   * True if the pieces are the sender's entire state, so that a local item that the sender has seen but not sent is
   * deleted. A member whose data directory was outside the group may have missed tombstones that are collected by now.
   */
  readonly whole?: boolean;
}
