import type { Seats } from '../../base/seats.js';
import type { CollectionType, KeyString } from '../types.js';
import type { DirectWrites } from './direct-writes.js';
import type { PairSpans } from './element-sink.js';
import type { Meter } from './meter.js';
import type { RecordLoader } from './record-load.js';

/** The longest sub-key. With its prefix it stays below the store's limit for keys. */
export const SUB_KEY_BYTES_MAX = 1024;

/** The key of a record within one collection: a byte string of 1 to SUB_KEY_BYTES_MAX bytes. */
export type SubKey = string;

export type SubRecord = readonly [subKey: SubKey, value: Uint8Array];

export interface RecordRange {
  /** The inclusive start of the range; '' is the first record. */
  readonly start: SubKey;
  /** The exclusive end of the range; null is unbounded. */
  readonly end: SubKey | null;
  /** True to read the range from its highest sub-key down. */
  readonly reverse?: boolean;
  /** The largest number of records to return, at least 1. */
  readonly limit: number;
  /** A scan of the element map ends with the record at which the values reach this many bytes. */
  readonly maxBytes?: number;
  /** Announces further pages (commands/read-ahead.ts). The range must ascend, and hold no tree nodes, which are edited in place. */
  readonly readsAhead?: boolean;
}

/** Observes the writes to the elements of a hash, set or sorted set, for a merging keyspace. */
export interface ElementJournal {
  /** Precedes the write of a value or a score, also one that changes nothing. */
  beforeSet(member: Uint8Array, value: Uint8Array | number): void;
  /** Reports a removed element. A removal of all elements, which deletes the key, may report none. */
  onRemoved(member: Uint8Array): void;
}

/**
 * The storage of one hash, list, set, sorted set or stream: a few numbers, and an ordered map of records that each type
 * lays out in its own way (DESIGN.md). The map is packed into the key's value while it is small.
 *
 * A handle is valid for one call, which opens each key once and ends its writes with `Transaction.store`. Values are
 * immutable: a caller modifies neither what `get` returns nor what it has passed to `set`. All methods charge the
 * budget of the request.
 */
export interface Collection extends Meter {
  readonly key: KeyString;
  readonly type: CollectionType;
  /** The number of elements, which the type maintains. Storing an empty collection other than a stream deletes it. */
  length: number;
  journal?: ElementJournal;
  /** The time by which fields expire, in milliseconds since 1970. Reading it in a write makes the group log timestamps. */
  readonly nowMs: number;
  /** The feature level of the call that has opened the collection. */
  readonly level: number;
  /** Reads one of the type's non-negative safe integers in the header; 0 until it is set. `index` is below 16. */
  field(index: number): number;
  setField(index: number, value: number): void;
  /** A point read: a few microseconds at most, whatever was deleted before. */
  get(subKey: SubKey): Uint8Array | null;
  /** Like `get`, for a record of which the caller keeps no view. It spares the next edit in place a copy. */
  borrow(subKey: SubKey): Uint8Array | null;
  /** Opens the nodes of a tree for an edit in place; null unless the call is applied to an unpacked collection. */
  mutableNodes(prefix: SubKey, nodeBytes: number): DirectWrites | null;
  /** Charges what `get` would for a record that the caller already has. */
  chargeRead(record: Uint8Array): void;
  set(subKey: SubKey, value: Uint8Array): void;
  delete(subKey: SubKey): void;
  /**
   * Unpacks a new collection that has no records yet, and returns a faster way than `set` to add many. Returns null, and
   * changes nothing, if the call must use `set`. Only a collection that is certain to outgrow the packing bound may ask.
   */
  beginLoad(): RecordLoader | null;
  /**
   * Reads the first `limit` records of a range; fewer only at its end or at `maxBytes`. Unless the collection is packed, a
   * scan opens a cursor in each run of the store, which costs as much as ten or more point reads.
   */
  scan(range: RecordRange): readonly SubRecord[];
  /**
   * The seats of the records in [start, end). They follow the layout of this replica's store, so only a read outside the
   * log has them. The caller charges its draws.
   */
  seats?(start: SubKey, end: SubKey): Seats<SubRecord> | null;
  /** Visits the records of the member table with this prefix, in order. It reads `pageRecords` at a time. */
  visit(prefix: number, pageRecords: number, onRecord: (record: PairSpans) => void): void;
}
