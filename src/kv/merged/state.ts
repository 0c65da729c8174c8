import { assert, assertDefined } from '../../base/assert.js';
import type { OriginId } from '../../base/brand.js';
import { LIMITS } from '../../base/limits.js';
import { Cache, type CacheBudget } from '../cache.js';
import { ElementStore } from '../collections/element-store.js';
import { encodeNextId, NEXT_ID_KEY } from '../collections/elements.js';
import { UNMETERED } from '../collections/meter.js';
import { renewSlabs } from '../collections/record-slabs.js';
import type { ConflictLog } from '../dotted/conflict-log.js';
import type { Version } from '../dotted/item.js';
import type { LeafSums } from '../dotted/leaf-sums.js';
import type { Origins } from '../dotted/origins.js';
import type { DottedState } from '../dotted/state.js';
import { REDIS_7_4_LEVEL } from '../feature-level.js';
import { allOf, Layers } from '../layers.js';
import { markKey, parseMark } from '../marks.js';
import { ObjectMemtable } from '../memtable.js';
import { PROGRESS_CHANGES } from '../overlay.js';
import type { FrozenRecords, KvBase } from '../records.js';
import type { Item, KeyNotice, KeyString } from '../types.js';
import { MergedCollection, type MergedElements } from './collection.js';
import { recordHiddenTypes, versionOf } from './conflicts.js';
import { cutLogKey, cutRecords, type LoggedCuts } from './cut-log.js';
import { DeadlineIndex } from './deadline-index.js';
import { KeyDraft, type DraftHost } from './draft.js';
import type { Settled } from './effects.js';
import { NO_BYTES, numberedOrigins } from './fields.js';
import { lapsedAt, type StoredCollection, type StringVersion } from './generation.js';
import { KeyCodec } from './key-codec.js';
import {
  earlyDeadlineOf,
  generation0Of,
  lastDeadlineOf,
  latestWrite,
  NO_KEY,
  shownItem,
  valueBytesOf,
  type MergedKey,
} from './key.js';
import { OVERLAP, Overlaps } from './overlaps.js';
import { EMPTY_KEYS, EXPIRING_KEYS, keyRecords, PARTLY_EXPIRING_KEYS, type MergedMeta } from './records.js';
import { Stragglers } from './stragglers.js';
import type { Timestamp } from '../../base/dot.js';

/** The bytes of a key's record besides its values, and the heap of its objects beyond those of a plain item. */
const KEY_OVERHEAD = { bytes: 48, heapBytes: 490 } as const;
/** The most open drafts. */
const DRAFTS_MAX = 1024;

/** The elements of a step that arranges a key, and the written bytes that cost as much as one element. */
const STEP = { elements: 128, bytesPerElement: 4096 } as const;

/** The parts that a merged state shares with the dotted state of its group. */
export interface SharedParts {
  readonly base: KvBase;
  readonly origins: Origins;
  readonly plain?: DottedState;
  readonly leaves: LeafSums;
  readonly conflicts: ConflictLog;
  readonly cacheBudget?: CacheBudget | undefined;
}

function recordBytesOf(key: MergedKey | null): number {
  return key === null ? 0 : KEY_OVERHEAD.bytes + valueBytesOf(key);
}

function cachedBytesOf(key: MergedKey): number {
  return KEY_OVERHEAD.heapBytes + valueBytesOf(key);
}

/** The keys of a merging group, with their counts, indexes and share of the range hash. */
export class MergedState implements DraftHost {
  /** True once the group has applied a merge batch, or a full sync of a state that has. */
  isUsed: boolean;
  /** See MergedMeta. */
  hasGenerations: boolean;
  /** Called after each command with its keys and keyspace events, and after a full sync with the keys that it may have changed, and null. */
  onCommand: ((keys: ReadonlySet<KeyString>, events: readonly KeyNotice[] | null, stamp?: Timestamp) => void) | null =
    null;
  /** Callback for every few milliseconds of long work, so that the replica keeps sending heartbeats. */
  onProgress: (() => void) | undefined;
  /** Arranges a key for a reader, or throws KeyBusy. Without this callback, a read runs the whole pass. */
  onUnarranged: ((key: KeyString, nowMs: number) => void) | undefined;
  /** See MergedMeta. */
  readonly orphans: number[];
  readonly settledOrigins: Set<OriginId>;
  readonly cutLog: Layers<LoggedCuts>;
  readonly stragglers: Stragglers;
  readonly elements: MergedElements;
  readonly #shared: SharedParts;
  readonly #keys: Layers<MergedKey>;
  readonly #expiring: DeadlineIndex;
  readonly #partlyExpiring: DeadlineIndex;
  readonly #empty: Layers<true>;
  readonly #overlaps: Overlaps;
  /** Opened on demand, since that reads the checkpoint. */
  #store: ElementStore | null = null;
  #isStoreFrozen = false;
  /** The keys that the running batch has changed. A key that it writes repeatedly is encoded and indexed once. */
  readonly #drafts = new Map<KeyString, KeyDraft>();
  readonly #counts: { size: number; tombstones: number; tombstoneBytes: number };
  #settledTo: number;
  #active = { hasDeletes: false, valueBytes: 0 };
  #frozen = this.#active;
  #steps = 0;

  constructor(shared: SharedParts, meta: MergedMeta | null) {
    const { base, cacheBudget, origins } = shared;
    const { settled, size = 0, tombstoneBytes = 0, tombstones = 0 } = meta ?? {};
    this.isUsed = meta !== null;
    this.hasGenerations = meta?.hasGenerations === true;
    this.orphans = [...(meta?.orphans ?? [])];
    this.settledOrigins = new Set(settled?.origins);
    this.cutLog = new Layers(base, cutRecords(origins), ObjectMemtable<LoggedCuts>);
    this.#shared = shared;
    this.#keys = new Layers(
      base,
      keyRecords(origins),
      ObjectMemtable<MergedKey>,
      cacheBudget && new Cache(cacheBudget, cachedBytesOf),
    );
    this.#expiring = new DeadlineIndex(base, EXPIRING_KEYS);
    this.#partlyExpiring = new DeadlineIndex(base, PARTLY_EXPIRING_KEYS);
    this.#empty = new Layers(base, EMPTY_KEYS, ObjectMemtable<true>);
    this.#overlaps = new Overlaps(base, this.#keys, shared.plain);
    if (this.isUsed) this.#overlaps.follow();
    this.stragglers = new Stragglers(base, this.#keys, shared.plain);
    this.#counts = { size, tombstones, tombstoneBytes };
    this.#settledTo = settled?.counter ?? 0;
    this.elements = this.#createAccess();
  }

  #createAccess(): MergedElements {
    return {
      codec: new KeyCodec(numberedOrigins(this.#shared.origins)),
      budget: UNMETERED,
      level: REDIS_7_4_LEVEL,
      nowMs: () => 0,
      chargeRead: () => undefined,
      get: (record) => this.store.get(record),
      scan: (range) => this.store.scan(range),
      set: (record, value) => this.store.set(record, value),
      allocate: () => {
        const id = this.store.nextId;
        this.store.commit(new Map([[NEXT_ID_KEY, encodeNextId(id + 1)]]));
        return id;
      },
      release: (id) => this.store.release(id),
      onStep: () => {
        if (++this.#steps % PROGRESS_CHANGES === 0) this.onProgress?.();
      },
    };
  }

  get store(): ElementStore {
    return (this.#store ??= new ElementStore(this.#shared.base, () => this.onProgress?.(), this.#shared.cacheBudget));
  }

  /** The stored keys, with all drafts written. */
  get keys(): Layers<MergedKey> {
    this.#writeDrafts();
    return this.#keys;
  }

  get counts(): Pick<MergedMeta, 'size' | 'tombstoneBytes' | 'tombstones'> {
    this.#writeDrafts();
    return this.#counts;
  }

  get settled(): Settled {
    return { counter: this.#settledTo, origins: [...this.settledOrigins] };
  }

  get meta(): MergedMeta {
    return { ...this.counts, hasGenerations: this.hasGenerations, settled: this.settled, orphans: this.orphans };
  }

  /** The item that a key shows at `nowMs`. This may change the key's layout, and so invalidates open cursors. Throws KeyBusy. */
  itemAt(key: KeyString, nowMs: number): Item | null {
    const item = this.#shownItem(key, nowMs);
    if (item !== undefined) return item;
    this.onUnarranged?.(key, nowMs);
    while (!this.isArranged(key, nowMs)) this.arrange(key, nowMs);
    return assertDefined(this.#shownItem(key, nowMs), 'an unarranged key is live');
  }

  #shownItem(key: KeyString, nowMs: number): Item | null | undefined {
    const stored = this.keys.find(key);
    return stored && shownItem(stored, nowMs);
  }

  isArranged(key: KeyString, nowMs: number): boolean {
    return this.#shownItem(key, nowMs) !== undefined;
  }

  /** Takes one step for a key that is not arranged, and returns its cost in elements. Anything may happen between two steps. */
  arrange(key: KeyString, nowMs: number, limit: number = STEP.elements): number {
    const [steps, bytes] = [this.#steps, this.valueBytes];
    let isDone: boolean;
    try {
      isDone = this.draft(key).arrange(nowMs, limit);
    } catch (error) {
      this.discard(key);
      throw error;
    }
    this.commit();
    assert(!isDone || this.isArranged(key, nowMs), 'a key can be read after its pass');
    return Math.max(1, this.#steps - steps, (this.valueBytes - bytes) / STEP.bytesPerElement);
  }

  /** Opens a collection for reading. */
  open(key: KeyString, stored: StoredCollection): MergedCollection {
    return new MergedCollection(this.elements, key, stored.type, stored);
  }

  /** The draft of a key, valid until the next call of a method. */
  draft(key: KeyString, isForBatch = false): KeyDraft {
    const known = this.#drafts.get(key);
    if (known !== undefined) {
      if (!known.isCrowded) return known;
      known.flush();
      this.#drafts.delete(key);
      this.replace(key, known.before, known.finish());
    }
    if (this.#drafts.size >= DRAFTS_MAX || key.length > LIMITS.hashedChars) this.#writeDrafts();
    const stored = this.#keys.peek(key);
    const draft = new KeyDraft(this, key, isForBatch && this.#collectLapsed(key, stored) ? null : stored);
    if (draft.before === null) this.#overlaps.beforeCreate(key);
    this.#drafts.set(key, draft);
    return draft;
  }

  /**
   * Collects a settled key that is empty only by a lapsed deadline, and returns whether it did. A writer that has collected
   * the key sends no clear, and its SET would replace that deadline and so uncover the hidden increments.
   */
  #collectLapsed(key: KeyString, stored: MergedKey | null): boolean {
    if (stored === null || lapsedAt(generation0Of(stored)) === 0) return false;
    if (lastDeadlineOf(stored) !== null || latestWrite(stored).counter > this.#settledTo) return false;
    this.replace(key, stored, null);
    return true;
  }

  /** Whether a key has no state, stored or drafted. */
  isNew(key: KeyString): boolean {
    return this.#drafts.get(key)?.isNew ?? this.#keys.peek(key) === null;
  }

  /** Numbers received origins. A checkpoint encodes its table of origins before its keys. */
  adopt(origins: readonly OriginId[]): void {
    for (const origin of origins) this.#shared.origins.number(origin);
  }

  /** Forgets a draft that a damaged block has left half-written. */
  discard(key: KeyString): void {
    this.#drafts.delete(key);
  }

  /** Calls `onCommand`. The drafts are written first, so that a failure to do so is not the observer's. */
  report(keys: ReadonlySet<KeyString>, events: readonly KeyNotice[], stamp: Timestamp): void {
    this.#writeDrafts();
    this.onCommand?.(keys, events, stamp);
  }

  /** Ends a batch or a full sync. */
  commit(): void {
    this.isUsed = true;
    this.#overlaps.follow();
    this.#writeDrafts();
    this.#store?.detach();
    renewSlabs();
  }

  #writeDrafts(): void {
    if (this.#drafts.size === 0) return;
    const drafts = [...this.#drafts.values()];
    this.#drafts.clear();
    for (const draft of drafts) this.replace(draft.key, draft.before, draft.finish());
  }

  /** Replaces the key's current state `before`. */
  replace(key: KeyString, before: MergedKey | null, after: MergedKey | null): void {
    if (before === null && after === null) return;
    this.#set(key, after);
    const beforeMs = before === null ? 0 : this.#account(key, before, -1);
    const afterMs = after === null ? 0 : this.#account(key, after, 1);
    this.#expiring.move(key, beforeMs, afterMs);
    this.#partlyExpiring.move(key, earlyDeadlineOf(before ?? NO_KEY), earlyDeadlineOf(after ?? NO_KEY));
    if (after !== null) recordHiddenTypes(this.#shared.conflicts, key, before, after);
  }

  /** Counts the memtable's growth, which the log does not bound: a short effect copies a sketch or a packed collection. */
  #set(key: KeyString, state: MergedKey | null): void {
    const { active, probe } = this.#keys;
    const found = active.find(probe.setText(key));
    const replaced = found < 0 ? null : active.valueAt(found);
    const growth = Math.max(0, recordBytesOf(state) - recordBytesOf(replaced));
    active.store(found < 0 ? active.add(probe) : found, state);
    active.writtenBytes += growth;
    this.#active.valueBytes += growth;
  }

  /** Adds or subtracts a key's part of the counts and the range hash. Returns the deadline under which it is indexed. */
  #account(key: KeyString, state: MergedKey, sign: 1 | -1): number {
    if (lastDeadlineOf(state) === null) {
      // Members drop empty keys at different times, so the range hash does not include them.
      this.#countTombstone(2 * key.length, sign);
      this.#empty.set(markKey(latestWrite(state).counter, key), sign > 0 ? true : null);
      return 0;
    }
    const version = this.hashedVersion(state);
    if (sign > 0) this.#shared.leaves.add(version);
    else this.#shared.leaves.subtract(version);
    this.#counts.size += sign;
    return version.expiresAtMs;
  }

  /** The input of the range hash for a key with a value: its latest write and its deadline. */
  hashedVersion(state: MergedKey): Version {
    const { origins } = this.#shared;
    const { counter, origin, seq } = latestWrite(state);
    const write = origins.write(origins.number(origin), seq, 0);
    return { source: NO_BYTES, start: 0, end: 0, write, counter, expiresAtMs: lastDeadlineOf(state) ?? 0 };
  }

  #countTombstone(bytes: number, sign: 1 | -1): void {
    this.#counts.tombstones += sign;
    this.#counts.tombstoneBytes += sign * (KEY_OVERHEAD.bytes + bytes);
    this.#active.hasDeletes = true;
  }

  onOverwritten(key: KeyString, winner: StringVersion, loser: StringVersion): void {
    if (loser.ranksAfter !== undefined) return; // No client has written an adopted value anew.
    this.#shared.conflicts.record(key, versionOf(winner.stamp, winner.value), versionOf(loser.stamp, loser.value));
  }

  logCuts(key: KeyString, logged: LoggedCuts): void {
    const record = cutLogKey(key, logged, this.#shared.origins);
    this.cutLog.set(record, logged);
    this.cutLog.active.writtenBytes += logged.cuts.length;
    this.#countTombstone(record.length + logged.cuts.length, 1);
  }

  settle({ counter, origins }: Settled): void {
    this.#settledTo = Math.max(this.#settledTo, counter);
    for (const origin of origins) this.settledOrigins.add(origin);
  }

  /** Drops about `limit` settled empty keys and cuts with counters up to `counter`. Returns true when no work is left. */
  collect(counter: number, limit: number): boolean {
    if (this.#counts.tombstones + this.orphans.length === 0) return true;
    for (const id of this.orphans.splice(0)) this.store.release(id);
    const to = Math.min(counter, this.#settledTo);
    const marks = marksIn(this.#empty, 0, to, limit);
    for (const { key } of marks.map(parseMark)) this.replace(key, this.#keys.peek(key), null);
    const records = marksIn(this.cutLog, 0, to, limit);
    for (const record of records) {
      this.#countTombstone(record.length + (this.cutLog.peek(record)?.cuts.length ?? 0), -1);
      this.cutLog.set(record, null);
    }
    return !this.#hasTombstonesIn(0, to);
  }

  #hasTombstonesIn(after: number, to: number): boolean {
    if (this.#counts.tombstones === 0) return false;
    return marksIn(this.#empty, after, to, 1).length + marksIn(this.cutLog, after, to, 1).length > 0;
  }

  /** Whether settling `counter` would let members drop something. */
  hasUnsettled(counter: number): boolean {
    return this.#hasTombstonesIn(this.#settledTo, counter);
  }

  /** About `limit` keys whose first or last generation has its deadline in (`afterMs`, `toMs`]. */
  expiredKeys(afterMs: number, toMs: number, limit: number): KeyString[] {
    this.#writeDrafts();
    const whole = marksIn(this.#expiring.marks, afterMs, toMs, limit);
    const partly = marksIn(this.#partlyExpiring.marks, afterMs, toMs, limit);
    return [...new Set([...whole, ...partly].map((mark) => parseMark(mark).key))];
  }

  /** The number of keys with a live generation. */
  sizeAt(nowMs: number): number {
    return this.counts.size - this.#expiring.countUpTo(nowMs, () => this.elements.onStep());
  }

  /** About `limit` keys that may also have a value in the dotted state. */
  overlappingKeys(limit: number): KeyString[] {
    return marksIn(this.#overlaps.index, 0, OVERLAP, limit).map((mark) => parseMark(mark).key);
  }

  get hasGarbage(): boolean {
    return (
      this.#counts.tombstones + this.orphans.length > 0 ||
      this.expiredKeys(0, Number.MAX_SAFE_INTEGER - 1, 1).length > 0
    );
  }

  #sum(field: 'changes' | 'flushBytes' | 'heapBytes'): number {
    if (!this.isUsed) return 0;
    return (
      this.#keys[field] +
      this.#expiring.marks[field] +
      this.#partlyExpiring.marks[field] +
      this.#empty[field] +
      this.#overlaps.index[field] +
      this.stragglers.index[field] +
      this.cutLog[field] +
      (this.#store?.[field] ?? 0)
    );
  }

  get changes(): number {
    return this.#sum('changes');
  }

  get heapBytes(): number {
    return this.#sum('heapBytes') + this.#keys.changes * KEY_OVERHEAD.heapBytes;
  }

  get flushBytes(): number {
    return this.#sum('flushBytes');
  }

  /** The bytes of the keys' records and of the elements in the active memtables. */
  get valueBytes(): number {
    return this.#active.valueBytes + (this.#store?.valueBytes ?? 0);
  }

  get hasDeletes(): boolean {
    return this.#active.hasDeletes || this.#store?.hasDeletes === true;
  }

  get #frozenParts(): readonly Pick<ElementStore, 'abandonFreeze' | 'freeze' | 'thaw'>[] {
    return [
      this.#keys,
      this.#expiring.marks,
      this.#partlyExpiring.marks,
      this.#empty,
      this.#overlaps.index,
      this.stragglers.index,
      this.cutLog,
      ...(this.#isStoreFrozen ? [this.store] : []),
    ];
  }

  freeze(): FrozenRecords {
    this.#frozen = this.#active;
    this.#active = { hasDeletes: false, valueBytes: 0 };
    this.#isStoreFrozen = this.#store !== null;
    return allOf(this.#frozenParts.map((part) => part.freeze()));
  }

  thaw(): void {
    for (const part of this.#frozenParts) part.thaw();
  }

  abandonFreeze(): void {
    this.#active.hasDeletes ||= this.#frozen.hasDeletes;
    this.#active.valueBytes += this.#frozen.valueBytes;
    for (const part of this.#frozenParts) part.abandonFreeze();
  }
}

/** The first marks whose numbers are in (`after`, `to`]. A long key counts as several, so that `limit` bounds their bytes. */
function marksIn<T>(index: Layers<T>, after: number, to: number, limit: number): KeyString[] {
  const marks: KeyString[] = [];
  if (to <= after) return marks;
  const cursor = index.cursor(markKey(after + 1, ''), markKey(to + 1, ''));
  try {
    for (let left = limit; cursor.key !== null; cursor.advance()) {
      marks.push(cursor.key);
      if ((left -= Math.ceil(cursor.key.length / LIMITS.shortKeyBytes)) <= 0) break;
    }
    return marks;
  } finally {
    cursor.close();
  }
}
