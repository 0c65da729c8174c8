import { KeyProbe } from '../../native-like/key-table/index.js';
import { assertDefined } from '../base/assert.js';
import { localError } from './containment.js';
import type { ExpiryHeap } from './expiry-heap.js';
import type { ItemMemtable, MarkChange } from './item-memtable.js';
import type { Layers } from './layers.js';
import { MARK_RECORD, markKey, parseMark } from './marks.js';
import { PROGRESS_CHANGES } from './overlay.js';
import { PREFIX, PREFIX_END, type FrozenRecords, type KvBase, type KvChange } from './records.js';
import type { Item, KeyString } from './types.js';

/**
 * The number of stored marks that one seek in the checkpoint loads. A page starts short, because each checkpoint ends
 * it, and doubles while it is used up.
 */
const PAGE_MARKS_MIN = 16;
const PAGE_MARKS_MAX = 1024;

export interface Expiry {
  readonly key: KeyString;
  readonly atMs: number;
}

/** The record prefix and the memtable structures of one expiry index. */
interface Subject {
  readonly prefix: string;
  readonly prefixEnd: string;
  heapOf(memtable: ItemMemtable): ExpiryHeap;
  marksOf(memtable: ItemMemtable): Iterable<MarkChange>;
}

/** Keys, by the time from which they are absent. */
export const KEY_EXPIRIES: Subject = {
  prefix: PREFIX.expiry,
  prefixEnd: PREFIX_END.expiry,
  heapOf: (memtable) => memtable.expiring,
  marksOf: (memtable) => memtable.keyMarks(),
};

/** Hashes, by the first expiry of a stored field. */
export const FIELD_EXPIRIES: Subject = {
  prefix: PREFIX.fieldExpiry,
  prefixEnd: PREFIX_END.fieldExpiry,
  heapOf: (memtable) => memtable.expiringFields,
  marksOf: (memtable) => memtable.fieldMarks(),
};

/**
 * An expiry index: the expiring keys in the order of their times, and then of their bytes.
 *
 * The checkpoint has one mark per expiring key. A memtable has a heap of its expiring entries instead, and supersedes
 * the marks of its keys. Marks are derived from the entries at the next checkpoint, so renewing an expiry writes none.
 */
export class Expiries {
  readonly #base: KvBase;
  readonly #layers: Layers<Item, ItemMemtable>;
  readonly #subject: Subject;
  readonly #probe = new KeyProbe();
  /** The next stored marks, the earliest one last. All stored marks before them are superseded. */
  #page: Expiry[] = [];
  #pageMarks = PAGE_MARKS_MIN;
  /** A lower bound of the stored marks after the page; null if there are none. */
  #horizon: KeyString | null = '';
  /** The cached result of a seek past expired keys: `first` is the earliest stored mark after `fromMs`. */
  #later: { readonly fromMs: number; readonly first: Expiry | null } | null = null;
  #skipped = 0;

  constructor(base: KvBase, layers: Layers<Item, ItemMemtable>, subject: Subject) {
    this.#subject = subject;
    this.#base = base;
    this.#layers = layers;
  }

  /** True when no key expires. */
  get isEmpty(): boolean {
    return this.#firstChangedMs === Number.POSITIVE_INFINITY && this.#firstStored() === null;
  }

  /** False only if no key expires. Unlike `isEmpty`, it reads no checkpoint, and so cannot meet a damaged block. */
  get mayHaveKeys(): boolean {
    return this.#firstChangedMs !== Number.POSITIVE_INFINITY || this.#page.length > 0 || this.#horizon !== null;
  }

  /** The earliest expiry in the memtables; Infinity if there is none. */
  get #firstChangedMs(): number {
    const { active, frozen } = this.#layers;
    const { firstMs } = this.#heapOf(active);
    return frozen === null ? firstMs : Math.min(firstMs, this.#heapOf(frozen).firstMs);
  }

  #heapOf(memtable: ItemMemtable): ExpiryHeap {
    return this.#subject.heapOf(memtable);
  }

  /** True if a key expires at or before `timeMs`. */
  hasUntil(timeMs: number): boolean {
    return this.#firstChangedMs <= timeMs || this.#firstStored(timeMs) !== null;
  }

  /** The key that expires first, if it does so at or before `timeMs`; otherwise null. */
  firstUntil(timeMs: number): Expiry | null {
    const { active, frozen } = this.#layers;
    const first = earlier(this.#firstStored(timeMs), this.#heapOf(active), timeMs);
    return frozen === null ? first : earlier(first, this.#heapOf(frozen), timeMs);
  }

  /** Up to `limit` keys that expire at or before `timeMs`, at least one if any does. Replicas may list different ones. */
  listUntil(timeMs: number, limit: number): KeyString[] {
    const { active, frozen } = this.#layers;
    const keys: KeyString[] = [];
    if (this.#firstStored(timeMs) !== null) {
      for (const mark of this.#page.slice(-limit).reverse()) {
        if (mark.atMs <= timeMs && !this.#isSuperseded(mark)) keys.push(mark.key);
      }
    }
    if (frozen !== null) this.#heapOf(frozen).listUntil(timeMs, limit, keys);
    this.#heapOf(active).listUntil(timeMs, limit, keys);
    return keys;
  }

  /** All keys of the index with their times; null if that takes more than `limit` entries and marks. */
  all(limit: number): Map<KeyString, number> | null {
    const { active, frozen } = this.#layers;
    const heaps = (frozen === null ? [active] : [frozen, active]).map((memtable) => this.#heapOf(memtable));
    let left = heaps.reduce((rest, { size }) => rest - size, limit);
    const times = new Map<KeyString, number>();
    const first = left < 0 ? null : this.#firstStored();
    if (first !== null)
      this.#seek(markKey(first.atMs, first.key), (mark) => {
        if (!this.#isSuperseded(mark)) times.set(mark.key, mark.atMs);
        return --left < 0;
      });
    if (left < 0) return null;
    for (const heap of heaps) heap.copyTo(times);
    return times;
  }

  /** The earliest expiry after `timeMs`; null if there is none. */
  after(timeMs: number): number | null {
    const { active, frozen } = this.#layers;
    const none = Number.POSITIVE_INFINITY;
    const changedMs = Math.min(
      this.#heapOf(active).after(timeMs),
      frozen === null ? none : this.#heapOf(frozen).after(timeMs),
    );
    const first = this.#firstStored(changedMs);
    const stored = first === null || first.atMs > timeMs ? first : this.#storedAfter(timeMs);
    const atMs = Math.min(changedMs, stored?.atMs ?? none);
    return atMs === none ? null : atMs;
  }

  /** The earliest stored mark that is not superseded, if its time is at most `untilMs`; otherwise null. */
  #firstStored(untilMs = Number.POSITIVE_INFINITY): Expiry | null {
    for (;;) {
      if (this.#page.length === 0) {
        if (this.#horizon === null) return null;
        this.#fill(this.#horizon);
        continue;
      }
      const first = this.#page[this.#page.length - 1] as Expiry;
      if (first.atMs > untilMs) return null;
      if (!this.#isSuperseded(first)) return first;
      this.#page.pop();
    }
  }

  #isSuperseded({ key }: Expiry): boolean {
    if (!this.#layers.isChanged(this.#probe.setText(key))) return false;
    if (++this.#skipped % PROGRESS_CHANGES === 0) this.#layers.onProgress?.();
    return true;
  }

  #fill(from: KeyString): void {
    const page: Expiry[] = [];
    const next = this.#seek(from, (mark) => page.push(mark) > this.#pageMarks);
    if (next !== null) page.pop();
    this.#horizon = next && markKey(next.atMs, next.key);
    this.#page = page.reverse();
    this.#pageMarks = Math.min(2 * this.#pageMarks, PAGE_MARKS_MAX);
  }

  /** Seeks past the stored marks of expired keys, of which millions may await removal. */
  #storedAfter(timeMs: number): Expiry | null {
    let from = markKey(timeMs + 1, '');
    if (this.#later !== null && this.#later.fromMs <= timeMs) {
      const { first } = this.#later;
      if (first === null || (first.atMs > timeMs && !this.#isSuperseded(first))) return first;
      if (first.atMs > timeMs) from = markKey(first.atMs, first.key);
    }
    this.#later = { fromMs: timeMs, first: this.#seek(from, (mark) => !this.#isSuperseded(mark)) };
    return this.#later.first;
  }

  /** Reads the stored marks from `from` up to the first one that `isLast` accepts, and returns that; else null. */
  #seek(from: KeyString, isLast: (mark: Expiry) => boolean): Expiry | null {
    const { prefix, prefixEnd } = this.#subject;
    try {
      for (const [record] of this.#base.range(prefix + from, prefixEnd)) {
        const { key, number: atMs } = parseMark(record.slice(prefix.length));
        const mark = { key, atMs };
        if (isLast(mark)) return mark;
      }
      return null;
    } catch (error) {
      throw localError(error);
    }
  }

  /** Called before the active memtable takes over a key that expires in the layers below. */
  supersede(probe: KeyProbe): void {
    const { frozen } = this.#layers;
    const entry = frozen?.find(probe) ?? -1;
    if (frozen !== null && entry >= 0) this.#heapOf(frozen).set(entry, 0);
  }

  /** Called when all keys are deleted. */
  clear(): void {
    const { frozen } = this.#layers;
    if (frozen !== null) this.#heapOf(frozen).clear();
    this.#page = [];
    this.#horizon = this.#later = null;
  }

  /** The changes that the frozen memtable makes to the stored marks. */
  frozenMarks(): FrozenRecords {
    const frozen = assertDefined(this.#layers.frozen, 'marks are derived from a frozen memtable');
    const subject = this.#subject;
    return {
      dropped: frozen.hidesBelow ? [[subject.prefix, subject.prefixEnd]] : [],
      changes: () => marksOf(frozen, subject),
    };
  }

  /** Called when the checkpoint holds the marks of the frozen memtable, before that is dropped. */
  thaw(): void {
    const frozen = assertDefined(this.#layers.frozen, 'only a frozen state thaws');
    const first = earlier(this.#page.at(-1) ?? null, this.#heapOf(frozen), Number.MAX_SAFE_INTEGER);
    const from = first && markKey(first.atMs, first.key);
    if (from !== null && (this.#horizon === null || from < this.#horizon)) this.#horizon = from;
    this.#heapOf(frozen).clear();
    this.#page = [];
    this.#pageMarks = PAGE_MARKS_MIN;
    this.#later = null;
  }
}

/** The earlier of `other` and the first expiry of a heap, which counts only up to `untilMs`. */
function earlier(other: Expiry | null, expiring: ExpiryHeap, untilMs: number): Expiry | null {
  const atMs = expiring.firstMs;
  if (atMs > (other?.atMs ?? untilMs)) return other;
  const key = expiring.firstKey;
  return other !== null && other.atMs === atMs && other.key < key ? other : { key, atMs };
}

function* marksOf(memtable: ItemMemtable, subject: Subject): Generator<KvChange> {
  for (const [entry, oldMs, newMs] of subject.marksOf(memtable)) {
    const key = memtable.keys.keyAt(entry);
    if (oldMs > 0) yield [subject.prefix + markKey(oldMs, key), null];
    if (newMs > 0) yield [subject.prefix + markKey(newMs, key), MARK_RECORD];
  }
}
