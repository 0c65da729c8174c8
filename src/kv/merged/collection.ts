import { assertDefined } from '../../base/assert.js';
import { ByteWriter } from '../byte-writer.js';
import type { Collection } from '../collections/collection.js';
import { Hash } from '../collections/hash.js';
import { PACKED } from '../collections/header.js';
import { ELEMENT_BYTES_MAX_FIELD, MemberTable, type Entry, type EntryPage } from '../collections/member-table.js';
import { OpenCollection, type ElementAccess } from '../collections/open-collection.js';
import { detach } from '../collections/record-slabs.js';
import { MemberSet } from '../collections/set.js';
import { SortedSet } from '../collections/sorted-set.js';
import { decodeRecord } from '../records.js';
import type { KeyString } from '../types.js';
import { NO_BYTES, scoreOf, valueOfScore } from './fields.js';
import { SHOWN, type KeyCodec } from './key-codec.js';
import type { ElementType, StoredCollection } from './generation.js';
import { combined, EMPTY_REGISTER, isEmptyRegister, shownValue, type Register } from './register.js';

/** The first byte of the sub-keys of registers, which no type uses for its own records. */
const REGISTER_PREFIX = 0xfe;
/** Likewise for the combined registers of the guests of a union. */
const BORROWED_PREFIX = 0xfd;
const PAGE_ELEMENTS = 1024;
/** The elements that are added in one pass, within some ten milliseconds. */
const PENDING_MAX = 4096;

/** The element map of a merged state. */
export interface MergedElements extends ElementAccess {
  readonly codec: KeyCodec;
  /** Deletes the records of an unpacked collection. */
  release(id: number): void;
  /** Called for each element of a long pass. */
  onStep(): void;
}

export interface CollectionObserver {
  onElement(type: ElementType, member: Uint8Array, isFirst: boolean): void;
  onCleared(type: ElementType): void;
}

export type RegisterEntry = readonly [member: Uint8Array, register: Register];

type Element = Pick<Entry, 'member' | 'value'>;

const writer = new ByteWriter();

/** The value of an element as a register holds it; null if the element is absent. */
export function elementValue(collection: Collection, member: Uint8Array): Uint8Array | null {
  if (collection.type === 'hash') return new Hash(collection).get(member);
  if (collection.type === 'set') return new MemberSet(collection).has(member) ? NO_BYTES : null;
  const score = new SortedSet(collection).scoreOf(member);
  return score === null ? null : valueOfScore(score);
}

function addMembers(collection: Collection, elements: readonly Element[]): void {
  if (collection.type === 'set') new MemberSet(collection).add(elements.map(({ member }) => member));
  else new SortedSet(collection).add(elements.map(({ member, value }) => ({ member, score: scoreOf(value) })));
}

function removeElement(collection: Collection, member: Uint8Array): void {
  if (collection.type === 'hash') new Hash(collection).delete(member);
  else if (collection.type === 'set') new MemberSet(collection).delete([member]);
  else new SortedSet(collection).remove([member]);
}

/**
 * A collection of one generation. Invariant: its layout has an element exactly if that has an own or a borrowed register
 * (union.ts), with the value that both show together.
 */
export class MergedCollection {
  readonly type: ElementType;
  observer: CollectionObserver | null = null;
  readonly #elements: MergedElements;
  #collection: OpenCollection;
  #registers: MemberTable;
  #hasCounters: boolean;
  /** See StoredCollection. */
  #borrowed: number;
  #foreign: number;
  /** Elements whose registers are written. Adding them together copies each tree node and page of slots once. */
  #pending: Element[] = [];

  constructor(elements: MergedElements, key: KeyString, type: ElementType, stored?: StoredCollection) {
    const header = stored === undefined ? null : { source: stored.header, start: 0, end: stored.header.length };
    this.type = type;
    this.#elements = elements;
    this.#collection = new OpenCollection(elements, key, type, header);
    this.#registers = new MemberTable(this.#collection, REGISTER_PREFIX);
    this.#hasCounters = stored?.hasCounters === true;
    this.#borrowed = stored?.borrowed ?? 0;
    this.#foreign = stored?.foreign ?? 0;
  }

  /** Adds the pending elements, which may read the checkpoint. */
  flush(): OpenCollection {
    const pending = this.#pending;
    if (pending.length === 0) return this.#collection;
    this.#pending = [];
    addMembers(this.#collection, pending);
    return this.#collection;
  }

  /** The number of the generation's own elements. */
  get length(): number {
    return this.flush().length - this.#foreign;
  }

  get borrows(): boolean {
    return this.#borrowed > 0;
  }

  /** The bytes of the longest member or value that the layout has had. */
  get elementBytesMax(): number {
    return this.flush().field(ELEMENT_BYTES_MAX_FIELD);
  }

  get #borrowedTable(): MemberTable {
    return new MemberTable(this.#collection, BORROWED_PREFIX);
  }

  /** A short string that identifies a member. */
  identityOf(member: Uint8Array): string {
    return this.#registers.subKeyOf(member);
  }

  /** A member's register, whose assignment may have the value SHOWN. */
  registerOf(member: Uint8Array): Register {
    const record = this.#registers.get(member);
    return record === null ? EMPTY_REGISTER : this.#decode(record);
  }

  #decode(record: Uint8Array): Register {
    return decodeRecord('a register', record, (reader) => this.#elements.codec.readRegister(reader));
  }

  /** As `valueOf`, for a copy that may be wrong; null if the element is missing. */
  find(member: Uint8Array): Uint8Array | null {
    if (isEmptyRegister(this.borrowedOf(member))) return elementValue(this.flush(), member);
    const own = this.registerOf(member);
    if (isEmptyRegister(own)) return null;
    return this.type === 'zset' ? valueOfScore(scoreOf(shownValue(own))) : shownValue(own);
  }

  /** The value that an element has in this generation. */
  valueOf(member: Uint8Array): Uint8Array {
    return assertDefined(this.find(member), 'a register has its element');
  }

  /** Replaces SHOWN by the value that it stands for. */
  resolved(member: Uint8Array, register: Register): Register {
    const { assignments, shares } = register;
    const first = assignments[0];
    if (first?.value !== SHOWN) return register;
    return { assignments: assignments.with(0, { ...first, value: this.valueOf(member) }), shares };
  }

  /** Reads a page as MemberTable does, in an order that is the same at all members. */
  page(cursor: number, count = PAGE_ELEMENTS): EntryPage<RegisterEntry> {
    const page = this.#registers.page(cursor, count);
    return { cursor: page.cursor, entries: page.entries.map(({ member, value }) => [member, this.#decode(value)]) };
  }

  /** Yields all registers. The caller may replace those that it has been given. */
  *entries(): Generator<RegisterEntry> {
    let cursor = 0;
    do {
      const page = this.page(cursor);
      for (const entry of page.entries) {
        this.#elements.onStep();
        yield entry;
      }
      ({ cursor } = page);
    } while (cursor !== 0);
  }

  /** Replaces a member's current register `before`. An assignment that is kept must stay the first one. */
  replace(member: Uint8Array, before: Register, after: Register): void {
    if (after === before) return;
    if (isEmptyRegister(after) && this.length === 1) return this.clear();
    const isFirst = this.#collection.length + this.#pending.length === 0;
    const borrowed = this.borrowedOf(member);
    if (!isEmptyRegister(borrowed)) this.#foreign += Number(isEmptyRegister(after)) - Number(isEmptyRegister(before));
    if (isEmptyRegister(after)) this.#registers.delete(member);
    this.#store(member, this.resolved(member, after), borrowed, isEmptyRegister(before) && isEmptyRegister(borrowed));
    this.observer?.onElement(this.type, member, isFirst);
  }

  #store(member: Uint8Array, own: Register, borrowed: Register, isNew: boolean): void {
    const { assignments, shares } = own;
    const isAlone = isEmptyRegister(borrowed);
    if (!isEmptyRegister(own)) {
      this.#hasCounters ||= shares.length > 0;
      this.#elements.codec.writeRegister(writer, own, isAlone && assignments.length === 1 && shares.length === 0);
      this.#registers.set(member, writer.lend());
    } else if (isAlone) return removeElement(this.flush(), member);
    if (!isNew && this.type === 'set') return;
    const value = shownValue(isAlone ? own : combined([own, borrowed]));
    if (this.type === 'hash') new Hash(this.#collection).set(member, value);
    else if (this.#pending.push({ member, value }) >= PENDING_MAX) this.flush();
  }

  borrowedOf(member: Uint8Array): Register {
    const record = this.borrows ? this.#borrowedTable.get(member) : null;
    return record === null ? EMPTY_REGISTER : this.#decode(record);
  }

  /** Sets what other generations add to an element. */
  borrow(member: Uint8Array, register: Register): void {
    const own = this.resolved(member, this.registerOf(member));
    const added = Number(isEmptyRegister(this.borrowedOf(member))) - Number(isEmptyRegister(register));
    this.#borrowed += added;
    if (isEmptyRegister(own)) this.#foreign += added;
    if (isEmptyRegister(register)) this.#borrowedTable.delete(member);
    else {
      this.#elements.codec.writeRegister(writer, register);
      this.#borrowedTable.set(member, writer.lend());
    }
    this.#store(member, own, register, added > 0 && isEmptyRegister(own));
  }

  /** Calls `onMember` for a page of a table, and returns the next cursor, as MemberTable does. */
  visit(table: 'borrowed' | 'own', cursor: number, count: number, onMember: (member: Uint8Array) => void): number {
    const page = (table === 'own' ? this.#registers : this.#borrowedTable).page(cursor, count);
    for (const { member } of page.entries) {
      this.#elements.onStep();
      onMember(member);
    }
    return page.cursor;
  }

  /** Copies the own elements to a new layout, at a cost that does not depend on the borrowed ones. */
  dropBorrowed(): void {
    const old = new MergedCollection(this.#elements, this.#collection.key, this.type, this.encode());
    this.#reset();
    for (const [member, register] of old.entries())
      this.#store(member, old.resolved(member, register), EMPTY_REGISTER, true);
    old.clear();
  }

  /** Removes all elements in constant time. */
  clear(): void {
    const { id } = this.#collection;
    if (id !== PACKED) this.#elements.release(id);
    this.#reset();
    this.observer?.onCleared(this.type);
  }

  #reset(): void {
    this.#collection = new OpenCollection(this.#elements, this.#collection.key, this.type, null);
    this.#registers = new MemberTable(this.#collection, REGISTER_PREFIX);
    this.#hasCounters = false;
    this.#borrowed = this.#foreign = 0;
    this.#pending = [];
  }

  encode(): StoredCollection {
    const header = detach(this.flush().encode());
    return {
      type: this.type,
      hasCounters: this.#hasCounters,
      borrowed: this.#borrowed,
      foreign: this.#foreign,
      header,
    };
  }
}
