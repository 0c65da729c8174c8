import { latin1Slice, latin1ToBytes, varintSize, writeVarint } from '../../native-like/bytes/index.js';
import { assert, assertDefined } from '../base/assert.js';
import { LIMITS } from '../base/limits.js';
import type { Hasher } from '../kv/hasher.js';
import { decodeRecord, PREFIX, PREFIX_END, type KvBase, type KvChange, type KvMeta } from '../kv/records.js';
import { decodeResult } from './result-codec.js';
import type { KeyString } from '../kv/types.js';

/**
 * The bounds of the session table. Replicas with different bounds would evict differently and diverge (rule X1), so
 * only tests override them.
 */
export interface SessionBounds {
  readonly sessions: number;
  readonly evictedSessions: number;
  readonly sessionBytes: number;
}

export const SESSION_BOUNDS: SessionBounds = {
  sessions: LIMITS.sessions,
  evictedSessions: LIMITS.evictedSessions,
  sessionBytes: LIMITS.sessionBytes,
};

/** A client's last command and result. Immutable: the next command replaces it. */
interface KeptSession {
  /** The value of the table's logical clock at the last use. */
  readonly touched: number;
  readonly seq: number;
  /** The hash of the last command, which tells a retry from another request with the same sequence number. */
  readonly digest: number;
  readonly result: Uint8Array;
  /** What the prefixes of all rewinds since the command have in common; absent if there was none. */
  readonly rewound?: KeyString;
}

/** The verdict on a command with a session. */
export type Admission =
  | { readonly verdict: 'execute' }
  /** The command is a retry, and is answered with the cached result. */
  | { readonly verdict: 'duplicate'; readonly result: Uint8Array }
  | { readonly verdict: 'stale_seq' | 'session_evicted' | 'session_conflict' | 'session_rewound' };

/** The number of sessions that one step of the state digest hashes. */
const HASHED_PER_STEP = 500;
/** Memory of a session besides its result: the object, its Map entry, its id. */
const SESSION_OVERHEAD_BYTES = 256;

/**
 * At-most-once execution (rule F6; Raft thesis §6.3): the last result of each client, by client id. The table is
 * replicated state and part of every checkpoint.
 *
 * It is bounded in sessions and bytes, and evicts the session that was least recently executed or answered as a
 * duplicate, in log order. A bounded set of evicted ids lets a late retry be refused instead of executed again. Once
 * that set has dropped an id, an unknown client that starts with seq > 1 may be such a retry, and is refused too.
 *
 * A retry is also refused if a rewind has covered one of its keys since. The cached result may tell of a write that is gone.
 * Executing it again is no remedy: the write may be older than the rewind's time, or be brought back by another rewind.
 */
export class Sessions {
  /** The live sessions by client id (a byte string), least recently used first. */
  readonly #live = new Map<KeyString, KeptSession>();
  /** The ids of evicted sessions, each with the ordinal of its eviction, in that order. */
  readonly #evicted = new Map<KeyString, number>();
  /**
   * Long-lived iterators to the oldest entries. A new iterator would have to skip every hole that deletions left at the
   * front of the Map.
   */
  readonly #oldestLive = this.#live.keys();
  readonly #oldestEvicted = this.#evicted.keys();
  readonly #bounds: SessionBounds;
  #clock = 0;
  #evictions = 0;
  #hasForgotten = false;
  #bytes = 0;
  /** Records changed since the last freeze; `#frozen` holds those that a checkpoint is writing. */
  #dirty = new Map<string, KeptSession | number | null>();
  #frozen: Map<string, KeptSession | number | null> | null = null;

  constructor(bounds: SessionBounds) {
    assert(bounds.sessions >= 1 && bounds.evictedSessions >= 0, 'a session table has room for one session');
    this.#bounds = bounds;
  }

  get size(): number {
    return this.#live.size;
  }

  /** The table's part of the checkpoint meta. */
  get meta(): Pick<KvMeta, 'sessionClock' | 'evictions' | 'hasForgotten'> {
    return { sessionClock: this.#clock, evictions: this.#evictions, hasForgotten: this.#hasForgotten };
  }

  /** Decides whether a command executes. `digest` distinguishes a retry from another request with the same seq. */
  admit(client: KeyString, seq: number, digest: number, keysOf: () => readonly KeyString[] = () => []): Admission {
    const kept = this.#live.get(client);
    if (kept === undefined) {
      const isLate = this.#evicted.has(client) || (this.#hasForgotten && seq > 1);
      return { verdict: isLate ? 'session_evicted' : 'execute' };
    }
    if (seq > kept.seq) return { verdict: 'execute' };
    if (seq < kept.seq) return { verdict: 'stale_seq' };
    if (digest !== kept.digest) return { verdict: 'session_conflict' };
    this.#keep(client, { ...kept, touched: ++this.#clock });
    if (kept.rewound !== undefined && mayCover(kept.rewound, keysOf())) return { verdict: 'session_rewound' };
    return { verdict: 'duplicate', result: kept.result };
  }

  /** Notes a rewind of the keys with `prefix` in every session. The order of use stays. */
  onRewind(prefix: KeyString): void {
    for (const [client, kept] of this.#live) {
      const { rewound: earlier = prefix } = kept;
      let length = 0;
      while (length < earlier.length && earlier[length] === prefix[length]) length++;
      const session = { ...kept, rewound: earlier.slice(0, length) };
      this.#live.set(client, session);
      this.#dirty.set(PREFIX.session + client, session);
    }
  }

  /** Caches the result of an admitted command, and evicts other sessions to stay within the bounds. */
  remember(client: KeyString, seq: number, digest: number, result: Uint8Array): void {
    assert(!this.#evicted.has(client), 'an evicted session executes nothing');
    const before = this.#live.get(client);
    assert(before === undefined || seq > before.seq, 'sequence numbers of a session rise');
    this.#bytes += bytesOf(client, result) - (before === undefined ? 0 : bytesOf(client, before.result));
    this.#keep(client, { touched: ++this.#clock, seq, digest, result });
    while (this.#isOverBounds()) this.#evictOldest();
    assert(this.#live.has(client), 'the session just used is not evicted');
  }

  #isOverBounds(): boolean {
    if (this.#live.size <= 1) return false;
    return this.#live.size > this.#bounds.sessions || this.#bytes > this.#bounds.sessionBytes;
  }

  #keep(client: KeyString, session: KeptSession): void {
    this.#live.delete(client);
    this.#live.set(client, session);
    this.#dirty.set(PREFIX.session + client, session);
  }

  #evictOldest(): void {
    const client = assertDefined(this.#oldestLive.next().value, 'there is an oldest session');
    const session = assertDefined(this.#live.get(client), 'the oldest session is live');
    this.#bytes -= bytesOf(client, session.result);
    this.#live.delete(client);
    this.#dirty.set(PREFIX.session + client, null);
    this.#evicted.set(client, ++this.#evictions);
    this.#dirty.set(PREFIX.evicted + client, this.#evictions);
    if (this.#evicted.size > this.#bounds.evictedSessions) this.#forgetOldest();
  }

  #forgetOldest(): void {
    const client = assertDefined(this.#oldestEvicted.next().value, 'there is an oldest evicted session');
    assert(this.#evicted.delete(client), 'the oldest evicted session is remembered');
    this.#dirty.set(PREFIX.evicted + client, null);
    this.#hasForgotten = true;
  }

  /** Returns the records changed since the last freeze. */
  freeze(): () => IterableIterator<KvChange> {
    assert(this.#frozen === null, 'one checkpoint at a time');
    const frozen = this.#dirty;
    this.#frozen = frozen;
    this.#dirty = new Map();
    return () => changesOf(frozen);
  }

  thaw(): void {
    assert(this.#frozen !== null, 'only frozen sessions thaw');
    this.#frozen = null;
  }

  abandonFreeze(): void {
    assert(this.#frozen !== null, 'only frozen sessions are merged back');
    const merged = this.#frozen;
    for (const [key, value] of this.#dirty) merged.set(key, value);
    this.#dirty = merged;
    this.#frozen = null;
  }

  /** Restores the table from a checkpoint. Throws `checkpoint_corrupt`. */
  load(base: KvBase, meta: KvMeta): void {
    assert(this.#clock === 0, 'sessions are loaded once, before they are used');
    const sessions: [KeyString, KeptSession][] = [];
    for (const [key, record] of base.range(PREFIX.session, PREFIX_END.session)) {
      sessions.push([key.slice(PREFIX.session.length), decodeSession(key, record)]);
    }
    for (const [client, session] of sessions.sort(([, left], [, right]) => left.touched - right.touched)) {
      assert(session.touched <= meta.sessionClock, 'a session was used before the checkpoint');
      this.#live.set(client, session);
      this.#bytes += bytesOf(client, session.result);
    }
    const evicted: [KeyString, number][] = [];
    for (const [key, record] of base.range(PREFIX.evicted, PREFIX_END.evicted)) {
      evicted.push([key.slice(PREFIX.evicted.length), decodeRecord('an evicted session', record, (r) => r.varint())]);
    }
    for (const [client, ordinal] of evicted.sort(([, left], [, right]) => left - right)) {
      this.#evicted.set(client, ordinal);
    }
    this.#clock = meta.sessionClock;
    this.#evictions = meta.evictions;
    this.#hasForgotten = meta.hasForgotten;
  }

  /** Adds the whole table to `hasher`. */
  hash(hasher: Hasher): void {
    const steps = this.hashing(hasher);
    while (steps.next().done !== true);
  }

  /**
   * Adds the session table to `hasher` in steps. It hashes the table as of this call, whatever is applied in between.
   */
  hashing(hasher: Hasher): Iterator<undefined, void> {
    return hashImage(hasher, [this.#clock, this.#evictions, Number(this.#hasForgotten), this.#bytes], {
      live: [...this.#live],
      evicted: [...this.#evicted],
    });
  }
}

interface SessionsImage {
  readonly live: readonly (readonly [KeyString, KeptSession])[];
  readonly evicted: readonly (readonly [KeyString, number])[];
}

function* hashImage(
  hasher: Hasher,
  numbers: readonly number[],
  { live, evicted }: SessionsImage,
): Generator<undefined, void> {
  let count = 0;
  for (const value of numbers) hasher.number(value);
  for (const [client, { touched, seq, digest, result, rewound }] of live) {
    hasher.text(client);
    if (rewound !== undefined) hasher.text(`rewound ${rewound}`);
    for (const value of [touched, seq, digest]) hasher.number(value);
    hasher.bytes(result);
    if (++count % HASHED_PER_STEP === 0) yield;
  }
  for (const [client, ordinal] of evicted) {
    hasher.text(client);
    hasher.number(ordinal);
    if (++count % HASHED_PER_STEP === 0) yield;
  }
}

function mayCover(prefix: KeyString, keys: readonly KeyString[]): boolean {
  return keys.length === 0 || keys.some((key) => key.startsWith(prefix));
}

function bytesOf(client: KeyString, result: Uint8Array): number {
  return SESSION_OVERHEAD_BYTES + client.length + result.length;
}

function* changesOf(dirty: ReadonlyMap<string, KeptSession | number | null>): IterableIterator<KvChange> {
  for (const [key, value] of dirty) {
    if (value === null) yield [key, null];
    else yield [key, typeof value === 'number' ? encodeNumber(value) : encodeSession(value)];
  }
}

function encodeNumber(value: number): Uint8Array {
  const record = new Uint8Array(varintSize(value));
  writeVarint(record, 0, value);
  return record;
}

/** A record with `rewound` begins with a zero, which `touched` never is, and with that prefix behind its length. */
function encodeSession({ touched, seq, digest, result, rewound }: KeptSession): Uint8Array {
  const mark = rewound === undefined ? [] : [0, ...encodeNumber(rewound.length), ...latin1ToBytes(rewound)];
  const head = mark.length + varintSize(touched) + varintSize(seq) + varintSize(digest);
  const record = new Uint8Array(head + result.length);
  record.set(mark);
  let at = writeVarint(record, mark.length, touched);
  at = writeVarint(record, at, seq);
  at = writeVarint(record, at, digest);
  record.set(result, at);
  return record;
}

function decodeSession(key: string, record: Uint8Array): KeptSession {
  return decodeRecord(`session ${JSON.stringify(key)}`, record, (reader) => {
    const first = reader.varint();
    const mark = first === 0 && { rewound: latin1Slice(record, reader.take(reader.varint()), reader.at) };
    const touched = first === 0 ? reader.varint() : first;
    const seq = reader.varint();
    const digest = reader.varint();
    const result = record.slice(reader.at);
    decodeResult(result);
    return { touched, seq, digest, result, ...mark };
  });
}
