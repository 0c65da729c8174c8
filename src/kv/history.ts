import { latin1Slice } from '../../native-like/bytes/index.js';
import { assert } from '../base/assert.js';
import type { Revision } from '../base/brand.js';
import { LIMITS } from '../base/limits.js';
import { BatchReader } from './batch-reader.js';
import { ChangeRows } from './change-rows.js';
import { summarySize } from './collections/header.js';
import type { FlushedKeys, PinnedBase } from './flushed-keys.js';
import { KeptStrings } from './kept-strings.js';
import type { Item, KeyEvent, KeyNotice, KeyString, Operation } from './types.js';

/** One command's change to one key. */
export interface Change {
  readonly key: KeyString;
  /** The revision of the change, shared by all changes of one command. */
  readonly revision: Revision;
  /** The new item, of a collection only its summary; null for a deletion. */
  readonly item: Item | null;
  /** True if the key was deleted because it had expired. */
  readonly hasExpired?: true;
}

/** The origin of one revision's changes, from which keyspace events are named. */
export type Cause = { readonly operations: readonly Operation[] } | { readonly events: readonly KeyNotice[] };

/** The note on the last row of a revision that has removed expired keys. */
interface Expired {
  /** The hashes among the keys that have ended with their last field. */
  readonly emptied: ReadonlySet<KeyString>;
}

const ONLY_KEYS: Expired = { emptied: new Set() };

export const EXPIRED_EVENT: KeyEvent = { type: 'x', name: 'expired' };

/** The keyspace events of a hash whose last field has expired. */
const EMPTIED: readonly KeyEvent[] = [
  { type: 'h', name: 'hexpired' },
  { type: 'g', name: 'del' },
];

/**
 * The ring's fields for a plain put: the offset of its command in the payload, and the metadata that the payload lacks.
 * A blind put (KvState) has version 0, and CREATE_REVISION links to the key's previous blind put, or is 0.
 */
const START = 0;
const CREATE_REVISION = 1;
const VERSION = 2;
const EXPIRES_AT_MS = 3;
const NUMBERS = 4;
const FIRST_CAPACITY = 16;
/** The memory of a change besides its key and value, or of a payload of plain puts besides its bytes. */
const CHANGE_BYTES = 128;
/** Bytes of changes that may accumulate between two calls of `trim`: one request of the largest size. */
const UNTRIMMED_BYTES_MAX = LIMITS.requestBytes;
/**
 * The unchanged bytes of edited large strings that a history may hold, as a multiple of its bound. The memtables mostly hold the
 * same bytes.
 */
const SHARED_FACTOR = 4;
/** The revisions that are searched between two progress reports. */
const PROGRESS_REVISIONS = 1024;
/** The most deletions that are listed for a flush of all keys; listing them takes a few milliseconds. */
export const LISTED_MAX = 10_000;

/**
 * The recent changes of a state machine by revision, without gaps, for watches and keyspace events. The log cannot
 * serve as history, because the effect of an increment or a conditional write depends on the state.
 *
 * A plain put, with or without a time to live, costs four numbers plus one reference per entry to a payload that the log holds anyway; Change objects
 * are built on demand. Only `trim` drops changes.
 */
export class ChangeHistory {
  /** The oldest retained revision; above `last` if the history is empty. */
  first: Revision;
  last: Revision;
  /** The revision of the last flush of all keys; 0 if there was none. */
  flushed = 0;
  listedMax = LISTED_MAX;
  /** Callback before a flush with too many keys to list. Without a pinned checkpoint, nobody can list them later. */
  pinBase: () => PinnedBase | null = () => null;
  /** Callback that takes over the keys of such a flush, and closes them. */
  onUnlisted: (keys: FlushedKeys | null) => void = (keys) => keys?.close();
  /**
   * One row for each change of a command, in revision order; the last one notes the revision's cause. A row without a
   * key stands for a run of plain puts, whose payload is its source, or else for a revision without changes.
   */
  readonly #rows = new ChangeRows<Cause | Expired>();
  readonly #strings = new KeptStrings();
  /** The log entry payload that the newest run of plain puts points into; null if the newest run is of another kind. */
  #payload: Uint8Array | null = null;
  /** The payload counted last in `bytes`. Other commands may split an entry's plain puts into several runs. */
  #counted: Uint8Array | null = null;
  /** The fields of plain puts, in a ring indexed by revision. Its capacity is a power of two. */
  #numbers = new Float64Array(FIRST_CAPACITY * NUMBERS);
  #capacity = FIRST_CAPACITY;
  /** Whether the cause of each revision is recorded, which only keyspace events need. */
  keepsCauses = false;
  /** Callback that looks up a key whose last puts were blind, which leads to a call of `settle`. */
  onBlind: (key: KeyString) => void = () => undefined;
  /**
   * Callback between two commands after the history has grown by UNTRIMMED_BYTES_MAX, and before a jump. The owner should read the changes
   * and trim.
   */
  onCrowded: () => void = () => undefined;
  /** Total bytes of all changes ever added, except plain puts, whose values stay in their entries. */
  addedBytes = 0;
  #addedBytesAtTrim = 0;
  /** The ring slot of revision `last`. */
  #lastSlot = FIRST_CAPACITY - 1;
  #bytes = 0;
  /** The revision of the last flush whose deletions are not listed; 0 if there was none. */
  #unlisted = 0;
  /** The revisions that the last jump has left out. */
  #unused = { after: 0, last: 0 };

  /** Creates an empty history that continues from `revision`, the state's current one. */
  constructor(revision: Revision) {
    this.last = revision;
    this.first = (revision + 1) as Revision;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Records a plain put, on the hot path. `start` is the offset of the command's field in `payload`. */
  put(payload: Uint8Array, start: number, createRevision: Revision, version: number, expiresAtMs: number): void {
    if (payload !== this.#payload) {
      const bytes = payload === this.#counted ? 0 : CHANGE_BYTES + payload.length;
      this.#rows.push(this.last + 1, bytes, null, payload);
      this.#bytes += bytes;
      this.#payload = this.#counted = payload;
    }
    const at = this.#next() * NUMBERS;
    this.#numbers[at + START] = start;
    this.#numbers[at + CREATE_REVISION] = createRevision;
    this.#numbers[at + VERSION] = version;
    this.#numbers[at + EXPIRES_AT_MS] = expiresAtMs;
  }

  /** Records a blind put, whose metadata is not known yet. `before` is the revision of the key's previous blind put. */
  putBlind(payload: Uint8Array, start: number, before: Revision | null): void {
    this.put(payload, start, (before ?? 0) as Revision, 0, 0);
  }

  /** Fills in the metadata of a key's blind puts, once its item is known. */
  settle({ createRevision, modRevision, version }: Pick<Item, 'createRevision' | 'modRevision' | 'version'>): void {
    let revision: number = modRevision;
    for (let count = 0; revision >= this.first; count++) {
      const at = this.#slotOf(revision) * NUMBERS;
      revision = this.#numbers[at + CREATE_REVISION] ?? 0;
      this.#numbers[at + CREATE_REVISION] = createRevision;
      this.#numbers[at + VERSION] = version - count;
    }
  }

  /** Records one revision, which is the `modRevision` of its items. */
  commit(changes: ReadonlyMap<KeyString, Item | null>): void {
    if (changes.size === 0) this.#rows.push(this.last + 1, 0, null, null);
    else changes.forEach(this.addChange);
    this.endRevision();
  }

  /** Records a flush without its deletions. `changes` are those that its command has made afterwards. */
  commitUnlisted(keys: FlushedKeys | null, changes: ReadonlyMap<KeyString, Item | null>): void {
    this.commit(changes);
    this.#unlisted = this.last;
    this.onUnlisted(keys);
  }

  /** Ends the revision whose changes `addChange` has recorded. */
  endRevision(): void {
    this.#payload = null;
    this.#next();
  }

  readonly addChange = (item: Item | null, key: KeyString): void => {
    let bytes = CHANGE_BYTES + key.length;
    if (item === null) this.#rows.push(this.last + 1, bytes, key, null);
    else if (item.pages !== undefined) {
      const version = this.#strings.add(key, item.pages, this.last + 1);
      bytes += version.bytes;
      this.addedBytes += version.sharedBytes;
      this.#rows.pushItem(this.last + 1, bytes, key, item, version.kept);
    } else {
      bytes += item.type === undefined ? item.end - item.start : summarySize(item);
      this.#rows.pushItem(this.last + 1, bytes, key, item);
    }
    this.#bytes += bytes;
    this.addedBytes += bytes;
  };

  /**
   * Asks the owner to trim if the history has grown too much: an entry may hold thousands of small commands that each
   * copy a large value.
   */
  afterCommand(): void {
    if (this.addedBytes - this.#addedBytesAtTrim > UNTRIMMED_BYTES_MAX) this.onCrowded();
  }

  /** Marks the last revision as the removal of expired keys. */
  markExpired(emptied: ReadonlySet<KeyString>): void {
    const expired = emptied.size === 0 ? ONLY_KEYS : { emptied };
    if (this.#rows.length > 0) this.#rows.setNote(this.#rows.length - 1, expired);
  }

  /** Records the cause of the last revision. */
  explain(cause: Cause): void {
    if (this.keepsCauses && this.#rows.length > 0) this.#rows.setNote(this.#rows.length - 1, cause);
  }

  /** Returns the cause of a revision; null for a put without expiry, for expired keys alone, and if it was not kept. */
  causeOf(revision: Revision): Cause | null {
    const row = this.#lastRowOf(revision);
    const source = this.#payloadAt(row);
    if (source === null) {
      const note = this.#rows.noteAt(row);
      if (note === null || !('emptied' in note)) return note;
      if (note === ONLY_KEYS) return null;
      const noticesOf = ({ key }: Change): KeyNotice[] =>
        (note.emptied.has(key) ? EMPTIED : [EXPIRED_EVENT]).map((event) => [event, key]);
      return { events: this.at(revision).flatMap(noticesOf) };
    }
    const at = this.#slotOf(revision) * NUMBERS;
    if (this.#numbers[at + EXPIRES_AT_MS] === 0) return null;
    const { item, key } = this.#putAt(source, at, revision);
    const { end, expiresAtMs = 0, start } = item;
    return { operations: [{ op: 'put', key, value: source.subarray(start, end), expiresAtMs }] };
  }

  /** Skips the revisions up to `revision`. The history has no gaps, so the owner reads the earlier ones, which are then dropped. */
  jump(revision: Revision): void {
    this.onCrowded();
    this.#unused = { after: this.last === this.#unused.last ? this.#unused.after : this.last, last: revision };
    this.last = revision;
    this.trim(0, 0);
  }

  /** The first revision from `next` on that the last jump has not left out. */
  resumeAt(next: number): Revision {
    const { after, last } = this.#unused;
    return (next > after && next <= last ? last + 1 : next) as Revision;
  }

  #slotOf(revision: number): number {
    return (this.#lastSlot - (this.last - revision)) & (this.#capacity - 1);
  }

  #next(): number {
    if (this.last - this.first + 1 === this.#capacity) this.#grow();
    this.last = (this.last + 1) as Revision;
    this.#lastSlot = (this.#lastSlot + 1) & (this.#capacity - 1);
    return this.#lastSlot;
  }

  /** Doubles the full ring, and moves the oldest revision to its start. */
  #grow(): void {
    const oldest = this.#slotOf(this.first);
    const numbers = new Float64Array(this.#capacity * 2 * NUMBERS);
    numbers.set(this.#numbers.subarray(oldest * NUMBERS));
    numbers.set(this.#numbers.subarray(0, oldest * NUMBERS), (this.#capacity - oldest) * NUMBERS);
    this.#numbers = numbers;
    this.#lastSlot = this.#capacity - 1;
    this.#capacity *= 2;
  }

  /** The changes of a retained revision, in command order. */
  at(revision: Revision): readonly Change[] {
    assert(revision >= this.first && revision <= this.last, 'a revision that is read is in the history');
    const rows = this.#rows;
    const last = this.#lastRowOf(revision);
    const payload = this.#payloadAt(last);
    if (payload !== null) return [this.#putAt(payload, this.#slotOf(revision) * NUMBERS, revision)];
    const note = rows.noteAt(last);
    const hasExpired = note !== null && 'emptied' in note;
    const changes: Change[] = [];
    for (let row = last; row >= 0 && rows.revisionAt(row) === revision; row--) {
      const key = rows.keyAt(row);
      const item = rows.itemAt(row);
      if (key !== null) changes.push(hasExpired ? { key, revision, item, hasExpired } : { key, revision, item });
    }
    return changes.reverse();
  }

  /** The changed keys of a retained revision, without the deletions of the last flush. Unlike `at`, looks up no blind put. */
  keysAt(revision: Revision): readonly KeyString[] {
    const payload = this.#payloadAt(this.#lastRowOf(revision));
    if (payload === null)
      return this.at(revision).flatMap(({ item, key }) => (item === null && revision === this.flushed ? [] : key));
    const reader = this.#readPut(payload, this.#slotOf(revision) * NUMBERS);
    return [latin1Slice(payload, reader.keyStart, reader.keyEnd)];
  }

  /**
   * False if no revision from its own on has written any of the keys. The removal of an expired key is no write. True also
   * if the history lacks some of those revisions.
   */
  mayHaveWritten(keys: ReadonlyMap<KeyString, Revision>, onProgress: () => void): boolean {
    const from = this.resumeAt(Math.min(...keys.values()));
    if (from < this.first || from <= this.#unlisted) return true;
    for (let revision = from; revision <= this.last; revision++) {
      if (revision % PROGRESS_REVISIONS === 0) onProgress();
      const isWatched = (key: KeyString): boolean => revision >= (keys.get(key) ?? Infinity);
      if (this.keysAt(revision).some(isWatched) && this.at(revision)[0]?.hasExpired !== true) return true;
    }
    return false;
  }

  #readPut(payload: Uint8Array, at: number): BatchReader {
    const reader = new BatchReader(payload, this.#numbers[at + START]);
    assert(reader.next() === 'put' || reader.matchExpiringPut(), 'the recorded offset points to a plain put');
    return reader;
  }

  /** The last row that begins at or before `revision`. */
  #lastRowOf(revision: Revision): number {
    assert(this.#rows.length > 0, 'each revision has its changes');
    let low = 0;
    for (let high = this.#rows.length - 1; low < high;) {
      const middle = (low + high + 1) >>> 1;
      if (this.#rows.revisionAt(middle) <= revision) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** The payload of a row that stands for plain puts; null for any other. */
  #payloadAt(row: number): Uint8Array | null {
    return this.#rows.keyAt(row) === null ? this.#rows.sourceAt(row) : null;
  }

  #putAt(payload: Uint8Array, at: number, revision: Revision): Change & { readonly item: Item } {
    const reader = this.#readPut(payload, at);
    const key = latin1Slice(payload, reader.keyStart, reader.keyEnd);
    if (this.#numbers[at + VERSION] === 0) this.onBlind(key);
    const item = {
      source: payload,
      start: reader.valueStart,
      end: reader.valueEnd,
      createRevision: (this.#numbers[at + CREATE_REVISION] ?? 0) as Revision,
      modRevision: revision,
      version: this.#numbers[at + VERSION] ?? 0,
    };
    const expiresAtMs = this.#numbers[at + EXPIRES_AT_MS] ?? 0;
    return { key, revision, item: expiresAtMs === 0 ? item : { ...item, expiresAtMs } };
  }

  /** Drops the oldest revisions until at most `changesMax` of them, with at most `bytesMax`, are left. */
  trim(changesMax: number, bytesMax: number): void {
    this.#addedBytesAtTrim = this.addedBytes;
    this.first = Math.max(this.first, this.last + 1 - Math.floor(changesMax)) as Revision;
    const rows = this.#rows;
    let sharedBytes = this.#strings.isEmpty ? 0 : this.#strings.sharedBytesFrom(this.first);
    while (rows.length > 0) {
      // A revision loses all of its rows: the first one moves `first` past the others.
      const end = Math.max(rows.revisionAt(0) + 1, rows.length > 1 ? rows.revisionAt(1) : this.last + 1);
      if (end > this.first && this.#bytes <= bytesMax && sharedBytes <= SHARED_FACTOR * bytesMax) return;
      this.first = Math.max(this.first, end) as Revision;
      this.#bytes -= rows.bytesAt(0);
      if (rows.hasPagesAt(0)) sharedBytes = this.#strings.sharedBytesFrom(this.first);
      rows.shift();
    }
    this.#payload = this.#counted = null;
  }
}
