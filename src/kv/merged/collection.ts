import { assertDefined } from '../../base/assert.js';
import { ByteWriter } from '../byte-writer.js';
import type { Collection } from '../collections/collection.js';
import { Hash } from '../collections/hash.js';
import { PACKED } from '../collections/header.js';
import { MemberTable, type Entry, type EntryPage } from '../collections/member-table.js';
import { OpenCollection, type ElementAccess } from '../collections/open-collection.js';
import { detach } from '../collections/record-slabs.js';
import { MemberSet } from '../collections/set.js';
import { SortedSet } from '../collections/sorted-set.js';
import { decodeRecord } from '../records.js';
import type { KeyString } from '../types.js';
import { NO_BYTES, scoreOf, valueOfScore } from './fields.js';
import { SHOWN, type KeyCodec } from './key-codec.js';
import type { ElementType, StoredCollection } from './key.js';
import { EMPTY_REGISTER, isEmptyRegister, shownValue, type Register } from './register.js';

/** The first byte of the sub-keys of registers, which no type uses for its own records. */
const REGISTER_PREFIX = 0xfe;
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

/** A collection with its registers. Invariant: an element exists exactly if it has a register, and has its shown value. */
export class MergedCollection {
  readonly type: ElementType;
  readonly #elements: MergedElements;
  #collection: OpenCollection;
  #registers: MemberTable;
  #hasCounters: boolean;
  /** Elements whose registers are written. Adding them together copies each tree node and page of slots once. */
  #pending: Element[] = [];

  constructor(elements: MergedElements, key: KeyString, type: ElementType, stored?: StoredCollection) {
    const header = stored === undefined ? null : { source: stored.header, start: 0, end: stored.header.length };
    this.type = type;
    this.#elements = elements;
    this.#collection = new OpenCollection(elements, key, type, header);
    this.#registers = new MemberTable(this.#collection, REGISTER_PREFIX);
    this.#hasCounters = stored?.hasCounters === true;
  }

  /** Adds the pending elements, which may read the checkpoint. */
  flush(): OpenCollection {
    const pending = this.#pending;
    if (pending.length === 0) return this.#collection;
    this.#pending = [];
    addMembers(this.#collection, pending);
    return this.#collection;
  }

  get length(): number {
    return this.flush().length;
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
    return elementValue(this.flush(), member);
  }

  /** The value that readers see of an element that exists. */
  valueOf(member: Uint8Array): Uint8Array {
    return assertDefined(elementValue(this.flush(), member), 'a register has its element');
  }

  /** Replaces SHOWN by the value that it stands for. */
  resolved(member: Uint8Array, register: Register): Register {
    const { assignments, shares } = register;
    const first = assignments[0];
    if (first?.value !== SHOWN) return register;
    return { assignments: assignments.with(0, { stamp: first.stamp, value: this.valueOf(member) }), shares };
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
    if (!isEmptyRegister(after)) return this.#store(member, this.resolved(member, after), isEmptyRegister(before));
    if (this.length === 1) return this.clear();
    this.#registers.delete(member);
    removeElement(this.#collection, member);
  }

  #store(member: Uint8Array, register: Register, isNew: boolean): void {
    const { assignments, shares } = register;
    this.#hasCounters ||= shares.length > 0;
    this.#elements.codec.writeRegister(writer, register, assignments.length === 1 && shares.length === 0);
    this.#registers.set(member, writer.lend());
    if (!isNew && this.type === 'set') return;
    const value = shownValue(register);
    if (this.type === 'hash') new Hash(this.#collection).set(member, value);
    else if (this.#pending.push({ member, value }) >= PENDING_MAX) this.flush();
  }

  /** Removes all elements in constant time. */
  clear(): void {
    const { id, key } = this.#collection;
    if (id !== PACKED) this.#elements.release(id);
    this.#collection = new OpenCollection(this.#elements, key, this.type, null);
    this.#registers = new MemberTable(this.#collection, REGISTER_PREFIX);
    this.#hasCounters = false;
    this.#pending = [];
  }

  encode(): StoredCollection {
    return { type: this.type, hasCounters: this.#hasCounters, header: detach(this.flush().encode()) };
  }
}
