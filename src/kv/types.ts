import type { Seats } from '../base/seats.js';
import type { Revision, Term } from '../base/brand.js';
import type { Dot } from '../base/dot.js';
import type { KvorumError } from '../base/errors/error.js';
import type { Reply } from '../lua/reply.js';
import type { ElementReader } from './collections/elements.js';
import type { ScriptCaller } from './script-caller.js';
import type { RisingClock } from '../base/rising-clock.js';
import type { PagedString } from './paged-string.js';

/**
 * A key as a byte string: one character, U+0000 to U+00FF (latin1), per byte. Any bytes are a key, Map lookups are
 * fast, and `<` compares bytes.
 */
export type KeyString = string;

/** The location of a value's bytes. They never change, so `source` may be shared and retained. */
export interface ValueRef {
  readonly source: Uint8Array;
  readonly start: number;
  readonly end: number;
}

/** The value of an unconditional put. */
export interface PutValue extends ValueRef {
  /** Leader-based keyspaces: the time to live, a positive safe integer. Absent or 0, the value does not expire. */
  readonly ttlMs?: number | undefined;
}

/** The words of a light call (commands/light.ts) in a buffer that their owner reuses. Word 1 is the key. */
export interface CallWords {
  readonly buffer: Uint8Array;
  /** The number of words, including the command name. */
  readonly count: number;
  start(word: number): number;
  end(word: number): number;
}

/** The types of collections, as TYPE names them. Their positions are stored in checkpoints. */
export const COLLECTION_TYPES = ['hash', 'list', 'set', 'zset', 'stream'] as const;
export type CollectionType = (typeof COLLECTION_TYPES)[number];

/** A live key, with etcd's metadata: the revisions of its creation and last change, and the number of its writes. */
export interface Item extends ValueRef {
  readonly createRevision: Revision;
  readonly modRevision: Revision;
  /** The number of writes to the key since its creation; 1 for a key just created. */
  readonly version: number;
  /** Leaderless keyspaces: the write's identity. `modRevision` is its Lamport counter. */
  readonly dot?: Dot;
  /**
   * Keyspaces that keep siblings: all concurrent values, starting with this one, the newest. Absent if there is only
   * one.
   */
  readonly siblings?: readonly (ValueRef & { readonly dot: Dot })[];
  /** The expiry time in milliseconds since 1970; absent if the key does not expire. */
  readonly expiresAtMs?: number;
  /**
   * True if the value was modified in place, so that OBJECT ENCODING shows `raw`. It is not persisted: no logged reply
   * may depend on it.
   */
  readonly isRaw?: true;
  /** Marks the lease of a lock or election (locks.ts). Each write sets or clears the mark. */
  readonly isLock?: true;
  /** Marks a registration, which is also a lock: the group's downtime that `expiresAtMs` includes (LEASES.md). */
  readonly downtimeMs?: number;
  /** The type of a collection, whose value is an internal header (collections/header.ts); absent for a string. */
  readonly type?: CollectionType;
  /** The value of a large string that was edited, or is stored in pages. Reading `source` may then read and copy all of it. */
  readonly pages?: PagedString;
  /** Marks a large string that was read from the checkpoint as one record, and so takes memory that no memtable counts. */
  readonly isReadWhole?: true;
}

/** The precondition of a put or delete. If it fails, the result is `unmet` and nothing changes. */
export type Condition =
  | { readonly kind: 'absent' }
  | { readonly kind: 'present' }
  /** If-Match on the key's modRevision. */
  | { readonly kind: 'revision'; readonly revision: Revision }
  | { readonly kind: 'value'; readonly value: Uint8Array };

/** One read or write of a key. Its outcome depends only on the state and the command (rule X2). */
export type Operation =
  | {
      readonly op: 'put';
      readonly key: KeyString;
      readonly value: Uint8Array;
      readonly condition?: Condition;
      readonly returnPrevious?: boolean;
      /**
       * The expiry time in milliseconds since 1970. Without it, `ttlMs` or `keepsExpiry`, the value does not expire.
       */
      readonly expiresAtMs?: number;
      /** Leader-based keyspaces: the time to live, counted from the entry's time. */
      readonly ttlMs?: number;
      /** Leader-based keyspaces: keeps the expiry of the replaced value. */
      readonly keepsExpiry?: boolean;
      /** Leader-based keyspaces: marks an expiring value as a lock. A group below LOCK_MARK_LEVEL ignores it. */
      readonly isLock?: boolean;
      /** From LEASES_LEVEL, beside `isLock` and `ttlMs`: the kind of the lease (LEASES.md). */
      readonly lease?: LeaseKind;
      /** Keyspaces that keep siblings: the writes that this one has seen and supersedes. */
      readonly context?: readonly Dot[];
    }
  | {
      readonly op: 'delete';
      readonly key: KeyString;
      readonly condition?: Condition;
      readonly returnPrevious?: boolean;
      /** Keyspaces that keep siblings: the writes that this delete has seen. Other values stay. */
      readonly context?: readonly Dot[];
    }
  /** Adds to a decimal 64-bit integer, like INCRBY, and returns the sum. An absent key counts as 0. */
  | { readonly op: 'increment'; readonly key: KeyString; readonly delta: bigint }
  /** Appends bytes and returns the new length. `maxBytes` is the limit `valueBytes` in force. */
  | { readonly op: 'append'; readonly key: KeyString; readonly value: Uint8Array; readonly maxBytes: number }
  /** Reads a key, and returns its item in the result's field `previous`. */
  | { readonly op: 'get'; readonly key: KeyString }
  | Renewal;

/** The key of a `queued` lease ends in its revision. A `registered` lease outlasts the downtime of its group. */
export type LeaseKind = 'queued' | 'registered';

/**
 * Restarts the time to live of the lock that `revision` wrote, with the status `found` or else `absent`. A renewal takes no
 * revision, and stands only beside other renewals.
 */
export interface Renewal {
  readonly op: 'renew';
  readonly key: KeyString;
  readonly revision: Revision;
  readonly ttlMs: number;
}

/** A precondition of a whole command. */
export interface Guard {
  readonly key: KeyString;
  readonly condition: Condition;
  /** The first revision that must not have written the key. Only the leader that executes the command's calls checks it. */
  readonly unwrittenFrom?: Revision;
}

/** One invocation of a Redis command; `name` is in lower case. */
export interface CallRequest {
  readonly name: string;
  readonly args: readonly Uint8Array[];
  /**
   * The hash and caller with which the leader runs an `eval`, an `fcall` or their read-only forms, whose first argument
   * is the source. Never logged.
   */
  readonly script?: { readonly sha: string; readonly caller: ScriptCaller; readonly target?: FunctionTarget };
  /** Set for a read or script under CLIENT NO-TOUCH. */
  readonly noTouch?: true;
  /** On the first call of a request: asks for its footprint (commands/footprint.ts). */
  readonly wantsFootprint?: true;
}

/** The function of an `fcall` or `fcall_ro`. */
export interface FunctionTarget {
  readonly name: string;
  /**
   * The revision of the libraries in which the proposer has found the function. A leader that has reached it uses its own
   * libraries. 0: the call's source applies.
   */
  readonly revision: number;
}

/** The calls of one request, and the limits in force for the keys and values that they write. */
export interface Calls {
  readonly list: readonly CallRequest[];
  readonly keyBytes: number;
  readonly valueBytes: number;
  /** True if the keyspace has other partitions, whose keys scripts may not touch. */
  readonly isPartition?: boolean;
  /** The feature level by whose rules the calls run (feature-level.ts); 0 if absent. The group sets it, not the API. */
  readonly level?: number;
  /** True if the calls are the writes of a request that the leader has executed. They are applied without a budget. */
  readonly isEffects?: boolean;
  /** True if another replica has forwarded the calls, so that their replies must fit one frame. */
  readonly isForwarded?: boolean;
}

/** A keyspace event as Redis names it. */
export interface KeyEvent {
  /** The event's class letter in the setting notify-keyspace-events. */
  readonly type: string;
  readonly name: string;
}

export type KeyNotice = readonly [event: KeyEvent, key: KeyString];

/** A message published by a script. */
export interface ScriptMessage {
  readonly kind: 'channel' | 'shard';
  readonly channel: string;
  readonly payload: Uint8Array;
}

/**
 * The atomic unit of the log: one client request. With several operations (mput, mdelete, MSET, DEL), each sees the
 * earlier ones, and if one fails none takes effect (rule X4).
 */
export interface Command {
  /** The command's operations, 1 to LIMITS.batchOperations of them. A command with calls or guards may have none. */
  readonly operations: readonly Operation[];
  /**
   * The client session, which makes the command execute at most once (sessions.ts). `clientId` has 1 to
   * LIMITS.clientIdBytes bytes of UTF-8, and `seq` is a safe integer from 0. With several operations, `returnPrevious`
   * is not allowed, because the cached result must stay small.
   */
  readonly session?: Session;
  /** Raises the closing level of the group (closing.ts). The operations change nothing. */
  readonly closes?: number;
  /** Raises the group's revision to at least this value. It stands alone and changes no key. */
  readonly minRevision?: Revision;
  /** How much of the time since the previous entry was downtime. It stands alone in its entry, beside the level. */
  readonly downtimeMs?: number;
  /** The feature level that a command without calls needs. Applying it raises the group's level; it may stand alone. */
  readonly level?: number;
  /**
   * Redis calls, which run in order in place of operations. A call that fails changes nothing, and the others still
   * take effect. All changes share one revision. Calls are not allowed with a session, which caches no replies.
   */
  readonly calls?: Calls;
  /** The command's preconditions. If one fails, `otherwise` runs in place of `operations` or `calls`. */
  readonly guards?: readonly Guard[];
  readonly otherwise?: readonly Operation[];
}

/** The closing stage of a group that is being split: it refuses writes (1), and then also linearizable reads (2). */
export type Closing = 1 | 2;

export interface Session {
  readonly clientId: string;
  readonly seq: number;
}

export type OperationStatus =
  | 'created'
  | 'replaced'
  | 'deleted'
  /** The key to get or delete did not exist. */
  | 'absent'
  /** The operation's condition did not hold. */
  | 'unmet'
  | 'not_an_integer'
  | 'integer_overflow'
  | 'value_would_be_too_large'
  /** Another operation of the same batch failed, so this one took no effect either. */
  | 'skipped'
  /** The key to get existed. */
  | 'found'
  /** The operation needs the key's value, and the key holds a collection. */
  | 'wrong_type';

export interface OperationResult {
  readonly status: OperationStatus;
  /**
   * The item before the operation, for `get`, `returnPrevious` and `unmet`; null if the key was absent. Also null once
   * the command has read more than LIMITS.replyBytes, which no response can hold. With `unmet` and `wrong_type`, a
   * collection is shown with its type and an empty value.
   */
  readonly previous: Item | null;
  /** The sum of an `increment`, or the new length after an `append`. */
  readonly integer: bigint | number | null;
  /** The revision of the operation's change; 0 if it changed nothing. */
  readonly revision: Revision;
}

/** The result of one command. Cached results of sessions equal the first ones, `previous` bytes included. */
export interface CommandResult {
  /** The keyspace revision after this command. Commands that changed nothing take no revision. */
  readonly revision: Revision;
  /**
   * The result of each operation; empty if `error` is set. If an operation fails, its result gives the reason and none
   * took effect.
   */
  readonly operations: readonly OperationResult[];
  readonly error: 'stale_seq' | 'session_evicted' | 'session_conflict' | 'session_rewound' | null;
  /** True for the cached result of an earlier delivery. */
  readonly duplicate: boolean;
  /** Whether the guards held; absent without guards. */
  readonly held?: boolean;
  /** The reply of each call; absent if there were no calls, or the guards did not hold. */
  readonly replies?: readonly Reply[];
  /** Messages of scripts that the group does not publish itself. The replica that answers the client publishes them. */
  readonly published?: readonly ScriptMessage[];
  /** True if the command's entry has messages, which the group publishes. */
  readonly hasMessages?: true;
  /** The time for which the command was executed; absent unless the load is being sampled. */
  readonly executedMs?: number;
  /** Leaderless keyspaces: the position of the command; absent when it changed nothing. */
  readonly dot?: Dot;
  /** The result in each partition, for a command that spans several. `revision` is then the sum of theirs. */
  readonly parts?: readonly CommandPartResult[];
}

export interface CommandPartResult {
  readonly partition: number;
  readonly revision: Revision;
  readonly dot?: Dot;
  /** Keyspaces with a write quorum: the epoch when the partition answered. */
  readonly epoch?: Term;
}

/**
 * Receives the result of each command of a batch, by position. `onPut` is the allocation-free hot path for a plain put:
 * a single unconditional put without a session and without `returnPrevious`.
 */
export interface ResultSink {
  onPut(position: number, created: boolean, revision: Revision, dot?: Dot): void;
  onResult(position: number, result: CommandResult): void;
  /** Reports a command that had no effect, because a split has closed the group. */
  onClosed?(position: number): void;
  /** Reports a command that failed on every replica and had no effect (containment.ts). */
  onFailed?(position: number, error: KvorumError): void;
}

export interface ScanOptions {
  /** The inclusive start of the scanned range; '' is the first key. */
  readonly start: KeyString;
  /** The exclusive end of the scanned range; null is unbounded. */
  readonly end: KeyString | null;
  /** True to scan the range from its highest key down. */
  readonly reverse?: boolean;
  readonly limit: number;
  /** The limit for the bytes of a page's keys and values. A page has at least one item, however large. */
  readonly maxBytes: number;
  /** The number of skipped expired keys after which the page ends, even if it is empty; unbounded if absent. */
  readonly expiredMax?: number;
  /** True if the bytes of strings are not needed. Their items may then have an empty `source`, but keep their size. */
  readonly keysOnly?: boolean;
  /** The pattern of a page of SCAN, after which a transaction expects the next page (commands/read-ahead.ts). */
  readonly readsAhead?: { readonly glob: string; matches(key: KeyString): boolean };
  /** Lets a scan of keys only leave a key out, before its record is decoded. */
  readonly mayOmit?: (key: KeyString) => boolean;
  /** Reports skipped tombstones and expired keys. Their number differs between replicas. */
  readonly onSkipped?: (keys: number) => void;
}

export interface ScanPage {
  readonly items: readonly (readonly [key: KeyString, item: Item])[];
  /** The first unread key in the scan's direction (see `restOf` in scan.ts); null after the last page. */
  readonly next: KeyString | null;
}

/** The version of a live or deleted key in a leaderless keyspace, which a session token records on a read. */
export interface KeyVersion {
  readonly dots: readonly Dot[];
  readonly counter: number;
}

export interface ListedExpiries {
  /** The expiry time of each live key that has one. */
  readonly timesMs: readonly number[];
  /** The number of live hashes with an expiring field. */
  readonly hashes: number;
}

/** The state after the last applied command. Valid only during the turn in which it was handed out. */
export interface KvReader {
  /** With `isLazy`, a large string is read from disk as far as it is used, which must happen in this turn. */
  get(key: KeyString, isLazy?: boolean): Item | undefined;
  has(key: KeyString): boolean;
  scan(options: ScanOptions): ScanPage;
  /** The seats of the live keys, for a random draw; absent or null unless all are in local leader-based groups. */
  seats?(): Seats<KeyString> | null;
  /** True if some keys have expired for readers, and await removal. Absent unless it is a local leader-based group. */
  readonly hidesExpired?: boolean;
  /** The element map with the records of a key's collection; absent or undefined unless the partition is local. */
  elementsOf?(key: KeyString): ElementReader | undefined;
  /** The time by which the key and its fields expire, which may be before `nowMs`; absent unless the partition is local. */
  expiryTimeOf?(key: KeyString): number | undefined;
  /** Reads the expiry indexes; null if they have more than `limit` records. Absent unless it is a local leader-based group. */
  listExpiries?(limit: number): ListedExpiries | null;
  /** The number of keys. */
  readonly size: number;
  /** An estimate of the number of keys, in bounded time. Absent where `size` is always fast. */
  readonly sizeEstimate?: number;
  /** False while blind puts await their lookup, which makes reading `size` slow. */
  readonly isSettled?: boolean;
  /** The number of changes in the memtables. Absent unless this is the state of one local group. */
  readonly changes?: number;
  /** An estimate of the heap that the memtables hold. Absent like `changes`. */
  readonly heapBytes?: number;
  /** The number of keys that have expired since the replica started. Absent where they are not counted. */
  readonly expiredKeys?: number;
  /** The number of expired hash fields removed, counted like `expiredKeys`. */
  readonly expiredFields?: number;
  /** The number of evicted keys, counted like `expiredKeys`. */
  readonly evictedKeys?: number;
  /** The time for which another replica has run the read's call; absent unless the load is being sampled. */
  readonly executedMs?: number;
  /** The estimated size of a remote state; set when the request named no key. */
  readonly dataBytes?: number;
  readonly revision: Revision;
  /** The group's closing stage during a split; absent or 0 while it is open. */
  readonly closed?: 0 | Closing;
  /** The group's closing level, which combines the split attempt and the closing stage (closing.ts). */
  readonly closingLevel?: number;
  /** True in import mode, in which nothing expires or is evicted. Absent unless it is a local leader-based group. */
  readonly isImporting?: boolean;
  /** True while a rewind has closed the group to clients. Absent unless it is a local group. */
  readonly isRewinding?: boolean;
  /** The id of the last rewind that has closed the group. Absent like `isImporting`. */
  readonly rewindId?: number;
  /** Lists up to `limit` private records of loads and moves. Absent like `isImporting`. */
  unsettledRecords?(limit: number): readonly (readonly [name: string, item: Item])[];
  /** The feature level of the applied state (feature-level.ts). Absent unless it is a local leader-based group. */
  readonly level?: number;
  /**
   * The current time in milliseconds since 1970, for TIME in scripts and for computing a time to live independently of
   * the local clock. Null for a state without a clock in which no key expires.
   */
  readonly nowMs: number | null;
  /** The clock of the group's scripts. Absent like `level`. */
  readonly scriptClock?: RisingClock | undefined;
  /** Callback for every few milliseconds of a long read, so that the replica keeps sending heartbeats. */
  readonly onProgress?: (() => void) | undefined;
  /** Seconds since the last use of the key that this replica knows of. */
  idleSeconds?(key: KeyString): number;
  /** Leaderless keyspaces: returns a key's version; null if it was never written, or its tombstone was collected. */
  version?(key: KeyString): KeyVersion | null;
  /** The revision of one of several partitions read together; undefined if it was not read. `revision` is their sum. */
  revisionOf?(partition: number): Revision | undefined;
  /** `semisync`: the epoch of a partition's data that was fetched from another replica. */
  epochOf?(partition: number): Term | undefined;
}
