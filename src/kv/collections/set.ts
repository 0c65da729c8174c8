/**
 * A set is a MemberTable without values, and a dense array of slots with the sub-keys of its members. A member's tag is
 * its slot, and the last member fills the slot of a deleted one. The array is stored in chunks:
 *
 *   prefix, chunk number (4 bytes)  →  per slot: length (1 byte), sub-key
 *
 * A random slot is an exactly uniform sample. Pops and whole reads use only point reads, whereas a scan of the table
 * would pass the tombstones of all earlier pops.
 *
 * From feature level 4, a set that Redis keeps in a listpack stays in the order of insertion: the later members move down
 * to fill a slot. They keep their tags, so a tag is the highest slot in which its member can be.
 */
import { byteAt, latin1Slice, latin1ToBytes } from '../../../native-like/bytes/index.js';
import { keyHash } from '../../../native-like/key-hash/index.js';
import { assert, assertDefined } from '../../base/assert.js';
import { createPrng, type Prng } from '../../base/prng.js';
import { addNew, SegmentedMap } from '../../base/segmented-map.js';
import { REDIS_7_4_LEVEL } from '../feature-level.js';
import { parseInt64 } from '../integer.js';
import type { ValueRef } from '../types.js';
import type { Collection, SubKey } from './collection.js';
import type { ElementSink } from './element-sink.js';
import { MemberNumbers } from './member-identity.js';
import {
  chargeKept,
  ELEMENT_BYTES_MAX_FIELD,
  LENGTH_MAX_FIELD,
  loadedSubKey,
  MEMBER_AT,
  MemberTable,
  raiseHighWaterMarks,
  subKeyBytesMax,
  type EntryPage,
} from './member-table.js';
import { HEAP, mapMetered, type Meter } from './meter.js';
import { copyBytes, LOADED_MEMBERS_MIN, type RecordLoader } from './record-load.js';
import { sampleIndexes } from './sampling.js';
import { sift, type Operand, type Sieve } from './sieve.js';

export const SET_TABLE = 0;
const SLOTS_PREFIX = 1;
/** Each insertion rewrites a chunk, which this many slots keep at about 1 KiB at most. */
const CHUNK_SLOTS = 16;
/** The header field that counts pops, so that two pops in one millisecond draw different numbers. */
const POPS_FIELD = 2;
/** The default of set-max-intset-entries in Redis. */
const INTSET_MEMBERS_MAX = 512;
/** The defaults of set-max-listpack-entries and set-max-listpack-value. */
const LISTPACK_MAX = { members: 128, memberBytes: 64 } as const;
/** Bounds of a page of members. */
const PAGE_MEMBERS = 4096;
const PAGE_BYTES = 8 * 1024 * 1024;
/** Work units for decoding a slot, and for remembering a member during a union or difference. */
const SLOT_WORK = 10;
const REMEMBER_WORK = 30;
/** The measured costs beyond those. */
const SURCHARGE = { slot: 15, remember: 100 } as const;
/** The heap of a decoded chunk, and of a remembered member, besides the characters of the sub-keys. */
const CHUNK_HEAP_BYTES = 2 * HEAP.entry + CHUNK_SLOTS * (HEAP.slot + HEAP.string);
const REMEMBERED_HEAP_BYTES = HEAP.entry + HEAP.string;
const INTEGER_BYTES_MAX = 20;
const MINUS = 0x2d;
const EMPTY = new Uint8Array(0);

export type MemberPages = Generator<readonly Uint8Array[]>;

/** A chunk's record as a byte string, which is edited whole: most calls touch one or two of its slots. */
interface Chunk {
  text: string;
  count: number;
}

/** The offset of a slot's length byte in its chunk. */
function offsetOf({ count, text }: Chunk, slot: number): number {
  if (slot % CHUNK_SLOTS >= count) return text.length;
  let at = 0;
  for (let left = slot % CHUNK_SLOTS; left > 0; left--) at += 1 + byteAt(text, at);
  return at;
}

/** The slots of a set during one method call, which reads and writes each chunk at most once. */
class Slots {
  readonly #collection: Collection;
  readonly #chunks = new Map<number, Chunk>();
  readonly #changed = new Set<number>();

  constructor(collection: Collection) {
    this.#collection = collection;
  }

  at(slot: number): SubKey {
    const chunk = this.#chunkOf(slot);
    assert(slot >= 0 && slot % CHUNK_SLOTS < chunk.count, 'each slot below the length has a member');
    const at = offsetOf(chunk, slot);
    return chunk.text.slice(at + 1, at + 1 + byteAt(chunk.text, at));
  }

  /** Fills a slot, or the one after the last. */
  set(slot: number, subKey: SubKey): void {
    const chunk = this.#chunkOf(slot);
    const { text } = chunk;
    const at = offsetOf(chunk, slot);
    const entry = String.fromCharCode(subKey.length) + subKey;
    if (at === text.length) chunk.count++;
    chunk.text = at === text.length ? text + entry : text.slice(0, at) + entry + text.slice(at + 1 + byteAt(text, at));
    this.#changed.add(Math.floor(slot / CHUNK_SLOTS));
  }

  /** Removes the last slot, and returns its sub-key. */
  pop(last: number): SubKey {
    const subKey = this.at(last);
    const chunk = this.#chunkOf(last);
    chunk.text = chunk.text.slice(0, -1 - subKey.length);
    chunk.count--;
    this.#changed.add(Math.floor(last / CHUNK_SLOTS));
    return subKey;
  }

  flush(): void {
    for (const number of this.#changed) {
      const text = this.#chunks.get(number)?.text ?? '';
      if (text === '') this.#collection.delete(chunkKey(number));
      else this.#collection.set(chunkKey(number), latin1ToBytes(text));
    }
  }

  #chunkOf(slot: number): Chunk {
    const number = Math.floor(slot / CHUNK_SLOTS);
    let chunk = this.#chunks.get(number);
    if (chunk !== undefined) return chunk;
    chunk = readChunk(this.#collection, number);
    this.#collection.hold(CHUNK_HEAP_BYTES + chunk.text.length);
    this.#chunks.set(number, chunk);
    return chunk;
  }
}

function chunkKey(number: number): SubKey {
  return String.fromCharCode(SLOTS_PREFIX, number >>> 24, (number >>> 16) & 0xff, (number >>> 8) & 0xff, number & 0xff);
}

function readChunk(collection: Collection, number: number): Chunk {
  const record = collection.get(chunkKey(number)) ?? EMPTY;
  return { count: countSlots(collection, record), text: latin1Slice(record, 0, record.length) };
}

/** Counts the slots of a chunk, and charges for decoding them. */
function countSlots(collection: Collection, record: Uint8Array): number {
  let count = 0;
  for (let at = 0; at < record.length; at += 1 + (record[at] as number)) count++;
  collection.charge(SLOT_WORK * count);
  collection.chargeLocal(SURCHARGE.slot * count);
  return count;
}

function subKeysOf({ text }: Chunk): SubKey[] {
  const subKeys: SubKey[] = [];
  for (let at = 0; at < text.length;) subKeys.push(text.slice(at + 1, (at += 1 + byteAt(text, at))));
  return subKeys;
}

/** Adds a sub-key to the working set of a difference. */
function remember(meter: Meter, subKeys: Map<SubKey, true>, subKey: SubKey): void {
  meter.chargeLocal(SURCHARGE.remember);
  if (addNew(subKeys, subKey)) meter.hold(REMEMBERED_HEAP_BYTES + subKey.length);
}

export class MemberSet {
  readonly collection: Collection;
  readonly #table: MemberTable;

  constructor(collection: Collection) {
    this.collection = collection;
    this.#table = new MemberTable(collection, SET_TABLE);
  }

  get length(): number {
    return this.collection.length;
  }

  /** An upper bound for the length of a member. */
  get memberBytesMax(): number {
    return Math.max(INTEGER_BYTES_MAX, this.collection.field(ELEMENT_BYTES_MAX_FIELD));
  }

  has(member: Uint8Array): boolean {
    return this.#table.has(member);
  }

  /** Returns the number of members that were new. */
  add(members: readonly Uint8Array[]): number {
    const { collection } = this;
    const before = collection.length;
    const slots = new Slots(collection);
    for (const member of members) {
      collection.journal?.beforeSet(member, EMPTY);
      if (this.#table.has(member)) continue;
      const isInteger = integerOf(member) !== null;
      if (!isInteger && this.#isIntset && collection.level >= REDIS_7_4_LEVEL) this.#leaveIntset(slots);
      const slot = collection.length++;
      this.#table.set(member, EMPTY, slot);
      slots.set(slot, this.#table.subKeyOf(member));
      raiseHighWaterMarks(collection, isInteger ? 0 : Math.max(1, member.length));
    }
    slots.flush();
    return collection.length - before;
  }

  /** Fills an empty set with distinct members. The records equal those that `add` writes. */
  load(pages: Iterable<readonly Uint8Array[]>): void {
    let load: SetLoad | null = null;
    for (const page of pages) {
      const loader = this.length === 0 && page.length >= LOADED_MEMBERS_MIN ? this.collection.beginLoad() : null;
      if (loader !== null) load = new SetLoad(this.collection, this.#table, loader);
      if (load === null) this.add(page);
      else load.add(loader === null ? page : withLeadingIntegersSorted(page));
    }
    load?.end();
  }

  /** Prepares a set of integers for another member. Redis converts it to a listpack in numeric order, if it is small now. */
  #leaveIntset(slots: Slots): void {
    const { collection, length } = this;
    if (length === 0 || length >= LISTPACK_MAX.members) return;
    collection.setField(LENGTH_MAX_FIELD, length);
    const members = Array.from({ length }, (_, slot) => this.#table.memberAt(slots.at(slot)));
    for (const [slot, member] of inIntsetOrder(members).entries()) {
      if (member === members[slot]) continue;
      this.#table.set(member, EMPTY, slot);
      slots.set(slot, this.#table.subKeyOf(member));
    }
  }

  /** Returns the number of members that were present. */
  delete(members: readonly Uint8Array[]): number {
    const before = this.length;
    const slots = new Slots(this.collection);
    for (const member of members) {
      const tag = this.#table.tagOf(member);
      if (tag === null) continue;
      const subKey = this.#table.subKeyOf(member);
      let slot = Math.min(tag, this.length - 1);
      while (slots.at(slot) !== subKey) slot--;
      this.#remove(slots, slot, member);
    }
    slots.flush();
    return before - this.length;
  }

  /**
   * Removes `count <= length` random members, and yields them in bounded pages, all of which the caller must take. The
   * choice depends only on the stored set, its key and `nowMs`.
   */
  pop(count: number, nowMs: number): MemberPages {
    return inPages(this.#popEach(count, nowMs));
  }

  *#popEach(count: number, nowMs: number): Generator<Uint8Array> {
    const { collection } = this;
    const pops = collection.field(POPS_FIELD);
    collection.setField(POPS_FIELD, pops + 1);
    const random = createPrng(keyHash(`${pops} ${nowMs} ${collection.key}`, 0));
    const slots = new Slots(collection);
    for (let left = count; left > 0; left--) {
      const slot = random.between(0, collection.length - 1);
      const member = this.#table.memberAt(slots.at(slot));
      this.#remove(slots, slot, member);
      yield member;
    }
    slots.flush();
  }

  #remove(slots: Slots, slot: number, member: Uint8Array): void {
    this.#table.delete(member);
    this.collection.journal?.onRemoved(member);
    const last = --this.collection.length;
    const moved = slots.pop(last);
    if (slot === last) return;
    if (this.#isListpack) {
      for (let at = slot; at < last; at++) slots.set(at, at + 1 === last ? moved : slots.at(at + 1));
      return;
    }
    slots.set(slot, moved);
    this.#table.set(this.#table.memberAt(moved), EMPTY, slot);
  }

  sample(random: Prng, count: number, isDistinct: boolean): Uint8Array[] {
    const slots = new Slots(this.collection);
    const members = new SegmentedMap<number, Uint8Array>();
    const drawn = sampleIndexes(random, this.length, count, isDistinct, this.collection);
    return mapMetered(drawn, this.collection, HEAP.slot, (slot) => {
      let member = members.get(slot);
      if (member === undefined) members.set(slot, (member = this.#kept(this.#table.memberAt(slots.at(slot)))));
      return member;
    });
  }

  #kept(member: Uint8Array): Uint8Array {
    chargeKept(this.collection, member.length, HEAP.entry + HEAP.bytes);
    return member;
  }

  /** Yields all members in bounded pages; those of a small set of integers in numeric order, as Redis keeps them. */
  *pages(): MemberPages {
    for (const page of inPages(this.#members())) yield this.#isIntset ? inIntsetOrder(page) : page;
  }

  /** Passes all members to `sink`, in the order of `pages`. */
  emit(sink: ElementSink): void {
    const integers: ValueRef[] | null = this.#isIntset ? [] : null;
    this.#visitSlots((source, start, end) => {
      if (integers === null) this.#table.emitMember(source, start, end, sink);
      else integers.push({ source, start: start + MEMBER_AT, end });
    });
    for (const { end, source, start } of integers?.sort(compareDecimals) ?? []) sink.bytes(source, start, end);
  }

  #visitSlots(onSubKey: (source: Uint8Array, start: number, end: number) => void): void {
    for (let number = 0; number * CHUNK_SLOTS < this.length; number++) {
      const source = this.collection.get(chunkKey(number)) ?? EMPTY;
      for (let end = 0; end < source.length;) {
        const start = end + 1;
        end = start + (source[end] as number);
        onSubKey(source, start, end);
      }
    }
  }

  all(): Uint8Array[] {
    const members: Uint8Array[] = [];
    for (const page of this.pages()) for (const member of page) members.push(this.#kept(member));
    return members;
  }

  /** Reads a page of SSCAN. A set that Redis keeps in a listpack is one page, in its order. */
  scanPage(cursor: number, count: number): EntryPage<{ readonly member: Uint8Array }> {
    return this.#isListpack ? this.#wholePage() : this.page(cursor, count);
  }

  /** Reads about `count` members, or all of a small set of integers. */
  page(cursor: number, count: number): EntryPage<{ readonly member: Uint8Array }> {
    return this.#isIntset ? this.#wholePage() : this.#table.page(cursor, count);
  }

  #wholePage(): EntryPage<{ readonly member: Uint8Array }> {
    return { entries: this.all().map((member) => ({ member })), cursor: 0 };
  }

  get #isListpack(): boolean {
    const { collection } = this;
    const longest = collection.field(ELEMENT_BYTES_MAX_FIELD);
    const isSmall = longest <= LISTPACK_MAX.memberBytes && collection.field(LENGTH_MAX_FIELD) <= LISTPACK_MAX.members;
    return longest > 0 && isSmall && collection.level >= REDIS_7_4_LEVEL;
  }

  get #isIntset(): boolean {
    const { collection } = this;
    return collection.field(ELEMENT_BYTES_MAX_FIELD) === 0 && collection.field(LENGTH_MAX_FIELD) <= INTSET_MEMBERS_MAX;
  }

  *#subKeys(): Generator<SubKey> {
    for (let number = 0; number * CHUNK_SLOTS < this.length; number++)
      yield* subKeysOf(readChunk(this.collection, number));
  }

  *#members(): Generator<Uint8Array> {
    for (const subKey of this.#subKeys()) yield this.#table.memberAt(subKey);
  }

  // A member has the same sub-key in every set, so the operations below compare sub-keys, and never hash a member.

  /** Like `#subKeys`, as spans of the chunks, and without the `excluded` ones. */
  *#subKeySpans(excluded?: ReadonlyMap<SubKey, true>): Generator<ValueRef> {
    for (let number = 0; number * CHUNK_SLOTS < this.length; number++) {
      const source = this.collection.get(chunkKey(number)) ?? EMPTY;
      countSlots(this.collection, source);
      for (let end = 0; end < source.length;) {
        const start = end + 1;
        end = start + (source[end] as number);
        if (excluded?.has(latin1Slice(source, start, end)) !== true) yield { source, start, end };
      }
    }
  }

  /** Yields the members among `candidates` that are in all the other sets if `areCommon`, and otherwise in none. */
  *#sifted(
    candidates: Iterable<ValueRef>,
    others: readonly MemberSet[],
    areCommon: boolean,
    wanted = Infinity,
  ): Generator<Uint8Array> {
    const operands = others.map((other): Operand<ValueRef> => ({
      length: other.length,
      scoreOf: ({ end, source, start }) => (other.collection.get(latin1Slice(source, start, end)) === null ? null : 1),
      emit: (sink) => other.#visitSlots((source, start, end) => sink.bytes(source, start, end)),
    }));
    const sieve: Sieve<ValueRef> = {
      meter: this.collection,
      level: this.collection.level,
      candidates,
      length: this.length,
      bytesMax: subKeyBytesMax(this.memberBytesMax),
      wanted,
      identify: ({ end, source, start }, probe) => probe.setBytes(source, start, end),
      keeps: (_, score) => (score !== null) === areCommon,
    };
    for (const subKey of sift(sieve, operands)) yield this.#table.memberIn(subKey);
  }

  /** Yields the members of the intersection of at least one set, of which the caller takes at most `wanted`. */
  static intersection(sets: readonly MemberSet[], wanted = Infinity): Generator<Uint8Array> {
    const [smallest, ...others] = sets.toSorted((a, b) => a.length - b.length);
    const first = assertDefined(smallest, 'an intersection has an operand');
    return first.#sifted(first.#subKeySpans(), others, true, wanted);
  }

  static *union(sets: readonly MemberSet[]): Generator<Uint8Array> {
    const seen = sets.length > 1 ? new MemberNumbers((sets[0] as MemberSet).collection) : null;
    for (const set of sets) {
      for (const subKey of set.#subKeySpans()) {
        set.collection.charge(REMEMBER_WORK);
        const isNew = seen === null || seen.size === seen.numberOf(subKey.source, subKey.start, subKey.end);
        if (isNew) yield set.#table.memberIn(subKey);
      }
    }
  }

  /** Yields the members of `first` that no other set has. Remembers the sets that are smaller. */
  static difference(first: MemberSet, others: readonly MemberSet[]): Generator<Uint8Array> {
    const excluded = new SegmentedMap<SubKey, true>();
    const probed: MemberSet[] = [];
    for (const other of others) {
      if (other.length >= first.length) probed.push(other);
      else {
        other.collection.charge(REMEMBER_WORK * other.length);
        for (const subKey of other.#subKeys()) remember(other.collection, excluded, subKey);
      }
    }
    return first.#sifted(first.#subKeySpans(excluded.size === 0 ? undefined : excluded), probed, false);
  }
}

/** Writes the members and the slots of a new set in one pass. */
class SetLoad {
  readonly #collection: Collection;
  readonly #table: MemberTable;
  readonly #loader: RecordLoader;
  readonly #chunk = new Uint8Array(CHUNK_SLOTS * (1 + loadedSubKey.length));
  #chunkBytes = 0;

  constructor(collection: Collection, table: MemberTable, loader: RecordLoader) {
    this.#collection = collection;
    this.#table = table;
    this.#loader = loader;
  }

  add(members: readonly Uint8Array[]): void {
    const collection = this.#collection;
    let longest = 0;
    for (const member of members) {
      const subKeyBytes = this.#table.load(this.#loader, member, EMPTY, collection.length++);
      this.#chunk[this.#chunkBytes] = subKeyBytes;
      this.#chunkBytes = copyBytes(loadedSubKey, 0, subKeyBytes, this.#chunk, this.#chunkBytes + 1);
      if (collection.length % CHUNK_SLOTS === 0) this.#endChunk();
      const bytes = Math.max(1, member.length);
      if (bytes > longest && integerOf(member) === null) longest = bytes;
    }
    raiseHighWaterMarks(collection, longest);
  }

  end(): void {
    if (this.#chunkBytes > 0) this.#endChunk();
    this.#loader.end();
  }

  #endChunk(): void {
    const subKey = chunkKey(Math.floor((this.#collection.length - 1) / CHUNK_SLOTS));
    this.#loader.add(subKey, 0, subKey.length, this.#chunk, this.#chunkBytes);
    this.#chunkBytes = 0;
  }
}

/** The order in which `MemberSet.add` leaves the first members of a set, when it converts a small set of integers. */
function withLeadingIntegersSorted(members: readonly Uint8Array[]): readonly Uint8Array[] {
  const integers = members.slice(0, LISTPACK_MAX.members).findIndex((member) => integerOf(member) === null);
  return integers < 2 ? members : [...inIntsetOrder(members.slice(0, integers)), ...members.slice(integers)];
}

/** Groups members into bounded pages. */
export function* inPages(members: Iterable<Uint8Array>): MemberPages {
  let page: Uint8Array[] = [];
  let bytes = 0;
  for (const member of members) {
    page.push(member);
    bytes += member.length;
    if (page.length < PAGE_MEMBERS && bytes < PAGE_BYTES) continue;
    yield page;
    page = [];
    bytes = 0;
  }
  if (page.length > 0) yield page;
}

/** Sorts members numerically if Redis would keep them in an intset. Otherwise returns them as they are. */
export function inIntsetOrder(members: readonly Uint8Array[]): readonly Uint8Array[] {
  if (members.length > INTSET_MEMBERS_MAX) return members;
  const numbered: { readonly member: Uint8Array; readonly number: bigint }[] = [];
  for (const member of members) {
    const number = integerOf(member);
    if (number === null) return members;
    numbered.push({ member, number });
  }
  return numbered.sort((a, b) => (a.number < b.number ? -1 : 1)).map(({ member }) => member);
}

/** Compares integers in canonical decimal form by their value. */
function compareDecimals(one: ValueRef, other: ValueRef): number {
  const sign = one.source[one.start] === MINUS ? -1 : 1;
  if (sign < 0 !== (other.source[other.start] === MINUS)) return sign;
  const length = one.end - one.start;
  let order = length - (other.end - other.start);
  for (let at = 0; order === 0 && at < length; at++)
    order = (one.source[one.start + at] as number) - (other.source[other.start + at] as number);
  return sign * order;
}

function integerOf(member: Uint8Array): bigint | null {
  return parseInt64(member, 0, member.length);
}
