import { latin1Slice } from '../../native-like/bytes/index.js';
import { assert, assertDefined } from '../base/assert.js';
import type { Revision } from '../base/brand.js';
import { LIMITS } from '../base/limits.js';
import { BatchReader } from './batch-reader.js';
import { summaryOf } from './collections/header.js';
import type { Item, KeyNotice, KeyString, Operation } from './types.js';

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

type Changes = ReadonlyMap<KeyString, Item | null>;

/** Consecutive revisions: the plain puts of one entry, or the single revision of another command. */
interface Run {
  /**
   * The source of the run's changes: the entry's payload, the command's changes, or the key of its only change, which
   * saves a Map.
   */
  readonly source: Uint8Array | Changes | KeyString;
  /** The new item of a run whose `source` is a single key. */
  readonly item: Item | null;
  readonly first: Revision;
  readonly bytes: number;
  hasExpired: boolean;
  cause: Cause | null;
}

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
/** Heap overhead of a change besides its key and value. */
const CHANGE_BYTES = 128;
/** Bytes of changes that may accumulate between two calls of `trim`: one request of the largest size. */
const UNTRIMMED_BYTES_MAX = LIMITS.requestBytes;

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
  /** The runs in revision order. Those before `#oldest` are trimmed. */
  #runs: Run[] = [];
  #oldest = 0;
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
   * Callback between two commands after the history has grown by UNTRIMMED_BYTES_MAX. The owner should read the changes
   * and trim.
   */
  onCrowded: () => void = () => undefined;
  /** Total bytes of all changes ever added, except plain puts, whose values stay in their entries. */
  addedBytes = 0;
  #addedBytesAtTrim = 0;
  /** The ring slot of revision `last`. */
  #lastSlot = FIRST_CAPACITY - 1;
  #bytes = 0;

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
      this.#begin(payload, null, payload === this.#counted ? 0 : payload.length);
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

  /** Records one revision. `committed` is retained and must not change. */
  commit(committed: Changes): void {
    const changes = withSummaries(committed);
    const bytes = bytesOf(changes);
    this.addedBytes += bytes;
    if (changes.size === 1) for (const [key, item] of changes) this.#begin(key, item, bytes);
    else this.#begin(changes, null, bytes);
    this.#payload = null;
    this.#next();
  }

  /**
   * Asks the owner to trim if the history has grown too much: an entry may hold thousands of small commands that each
   * copy a large value.
   */
  afterCommand(): void {
    if (this.addedBytes - this.#addedBytesAtTrim > UNTRIMMED_BYTES_MAX) this.onCrowded();
  }

  /** Marks the last revision as the removal of expired keys. */
  markExpired(): void {
    const last = this.#runs.at(-1);
    if (last !== undefined) last.hasExpired = true;
  }

  /** Records the cause of the last revision. */
  explain(cause: Cause): void {
    const last = this.keepsCauses ? this.#runs.at(-1) : undefined;
    if (last !== undefined) last.cause = cause;
  }

  /** Returns the cause of a revision; null for a put without expiry, for an expiry, and if it was not kept. */
  causeOf(revision: Revision): Cause | null {
    const { cause, source } = this.#runOf(revision);
    const at = this.#slotOf(revision) * NUMBERS;
    if (!(source instanceof Uint8Array) || this.#numbers[at + EXPIRES_AT_MS] === 0) return cause;
    const { item, key } = this.#putAt(source, at, revision);
    const { end, expiresAtMs = 0, start } = item;
    return { operations: [{ op: 'put', key, value: source.subarray(start, end), expiresAtMs }] };
  }

  /** Skips a revision with too many changes to list, and drops all earlier ones. */
  skip(): void {
    this.#next();
    this.trim(0, 0);
  }

  /** Skips the revisions up to `revision`. The history has no gaps, so it drops all earlier ones. */
  jump(revision: Revision): void {
    this.last = revision;
    this.trim(0, 0);
  }

  #begin(source: Run['source'], item: Item | null, bytes: number): void {
    this.#runs.push({ source, item, first: (this.last + 1) as Revision, bytes, hasExpired: false, cause: null });
    this.#bytes += bytes;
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
    const { hasExpired, item: only, source } = this.#runOf(revision);
    if (source instanceof Uint8Array) return [this.#putAt(source, this.#slotOf(revision) * NUMBERS, revision)];
    const changes: Iterable<readonly [KeyString, Item | null]> = typeof source === 'string' ? [[source, only]] : source;
    return Array.from(changes, ([key, item]) => ({ key, revision, item, ...(hasExpired && { hasExpired }) }));
  }

  /** The run that contains `revision`. */
  #runOf(revision: Revision): Run {
    let low = this.#oldest;
    for (let high = this.#runs.length - 1; low < high;) {
      const middle = Math.ceil((low + high) / 2);
      if ((this.#runs[middle]?.first ?? 0) <= revision) low = middle;
      else high = middle - 1;
    }
    return assertDefined(this.#runs[low], 'each revision has its changes');
  }

  #putAt(payload: Uint8Array, at: number, revision: Revision): Change & { readonly item: Item } {
    const reader = new BatchReader(payload, this.#numbers[at + START]);
    const form = reader.next();
    assert(form === 'put' || reader.matchExpiringPut(), 'the recorded offset points to a plain put');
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
    for (;;) {
      const run = this.#runs[this.#oldest];
      if (run === undefined) break;
      const end = this.#runs[this.#oldest + 1]?.first ?? ((this.last + 1) as Revision);
      if (end > this.first && this.#bytes <= bytesMax) break;
      this.first = Math.max(this.first, end) as Revision;
      this.#bytes -= run.bytes;
      this.#oldest++;
    }
    if (this.#oldest === this.#runs.length) this.#payload = this.#counted = null;
    // Compacting only when half of the runs are trimmed moves each run once on average.
    if (this.#oldest * 2 <= this.#runs.length) return;
    this.#runs = this.#runs.slice(this.#oldest);
    this.#oldest = 0;
  }
}

/** Replaces the items of collections, whose packed records no watch shows and whose headers pin slabs. */
function withSummaries(changes: Changes): Changes {
  let copy: Map<KeyString, Item | null> | null = null;
  for (const [key, item] of changes)
    if (item?.type !== undefined) (copy ??= new Map(changes)).set(key, summaryOf(item));
  return copy ?? changes;
}

function bytesOf(changes: Changes): number {
  let bytes = 0;
  for (const [key, item] of changes) {
    bytes += CHANGE_BYTES + key.length + (item === null ? 0 : item.end - item.start);
  }
  return bytes;
}
