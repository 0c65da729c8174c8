/** What an undo knows about each key and element that a selected write has changed. It is on disk, since a flush selects every key. */
import { Buffer } from 'node:buffer';
import { hash } from 'node:crypto';
import type { Author } from '../../base/author.js';
import type { CollectionChunk } from '../../kv/collections/chunk.js';
import type { ElementName, NamedType } from '../../kv/collections/named-elements.js';
import type { Decimal } from '../../kv/decimal.js';
import type { KeyString } from '../../kv/types.js';
import type { CopiedKey } from '../../replica/group-admin.js';
import { ItemWriter, readItems, type BackupItem } from '../backup/format/items.js';
import type { ScratchMap } from './scratch-map.js';
import { itemsOf } from './values.js';

/** Why a key or an element stays as it is. */
export type Reason =
  /** Somebody else has written it since its first selected write. */
  | 'written'
  /** Others have only added to it since. */
  | 'counter'
  /** One of its transactions has also written a key outside the prefix. */
  | 'outside_prefix'
  /** The other half of a MOVE is not selected. */
  | 'half_move'
  /** It is a lock now. */
  | 'lock'
  /** Its keyspace has no conditional writes. */
  | 'no_leader'
  /** Another part of its transactions stays. */
  | 'transaction'
  /** The keys of its transactions are in several partitions now, or exceed the limits of a request. */
  | 'apart'
  | 'too_large';

export interface Obstacle {
  readonly reason: Reason;
  /** The write in the way, if the archive has it. */
  readonly timeMs?: number | undefined;
  readonly author?: Author | null | undefined;
}

/** The history of a key or an element since its first selected write. */
export interface Trace {
  /** The revisions of its first and last selected write. Once it is settled, `last` is that of the settling write. */
  first: number;
  last: number;
  /** Its transactions, as a member of the union-find; 0 if it has none. */
  group: number;
  /** The first write of somebody else. */
  obstacle: Obstacle | null;
  /** The sum that the selected writes have added; null unless it has held numbers throughout, and others have only added to it. */
  amount: Decimal | null;
  /** True once it has had its former value again, on which all later writes build. */
  isSettled: boolean;
}

export interface Entry extends Trace {
  readonly keyspace: string;
  readonly key: KeyString;
  /** Names the entry's saved value and elements. */
  readonly id: number;
  /** The time of the first selected write, and its number among all writes of the replay. */
  readonly firstMs: number;
  readonly firstOrdinal: number;
  /** True if the first selected write has created the key. */
  readonly isCreated: boolean;
  /** False if the key has had no `type` from the start. */
  readonly hasElements: boolean;
  /** The key's revision after the last write of anybody; 0 if the key is absent. */
  revision: number;
  /** Null if the key can only be undone as a whole. Otherwise `group` is just one of the groups of its elements. */
  type: NamedType | null;
  /** True if a selected write has replaced or deleted the key, or changed its expiry. */
  isReplaced: boolean;
  /** The expiry that the key had when it was last emptied; 0 for none. */
  leftMs: number;
  /** True if the key's first selected MOVE has taken it out of this keyspace; null before any. */
  isMovedOut: boolean | null;
}

export interface ElementEntry extends Trace {
  readonly name: ElementName;
  /** The value before its first selected write; null if it was absent. */
  readonly former: Uint8Array | null;
}

/** An obstacle for all of a group. A MOVE has one until its second half is selected. */
export interface Bar {
  readonly group: number;
  readonly obstacle: Obstacle | null;
}

/** A key, one of its elements, or an obstacle, as a part of a group. */
export type Member = { readonly entry: Entry; readonly element: ElementEntry | null } | Obstacle;

const NUMBER_DIGITS = 10;
/** A longer name of an element stands in the map as its hash. */
const NAME_CHARACTERS_MAX = 100;
const NO_BYTES = new Uint8Array(0);

function padded(number: number): string {
  return String(number).padStart(NUMBER_DIGITS, '0');
}

function encoded(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}

function decoded(bytes: Uint8Array, end = bytes.length): unknown {
  return JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, end).toString());
}

type TraceRow = [number, number, number, Obstacle | null, string | null, boolean];

function rowOf({ amount, first, group, isSettled, last, obstacle }: Trace): TraceRow {
  return [first, last, group, obstacle, amount === null ? null : String(amount), isSettled];
}

function traceOf([first, last, group, obstacle, amount, isSettled]: TraceRow): Trace {
  return { first, last, group, obstacle, amount: amount === null ? null : BigInt(amount), isSettled };
}

/** The order of an entry's own fields in its row. */
const ENTRY_FIELDS = [
  'id',
  'firstMs',
  'firstOrdinal',
  'isCreated',
  'hasElements',
  'revision',
  'type',
  'isReplaced',
  'leftMs',
  'isMovedOut',
] as const;

function decodeEntry(keyspace: string, key: KeyString, bytes: Uint8Array): Entry {
  const [trace, ...fields] = decoded(bytes) as [TraceRow, ...unknown[]];
  const entry: Record<string, unknown> = { keyspace, key, ...traceOf(trace) };
  ENTRY_FIELDS.forEach((field, at) => (entry[field] = fields[at]));
  return entry as unknown as Entry;
}

/** JSON has no NUL, which so ends it. */
function decodeElement(bytes: Uint8Array): ElementEntry {
  const end = bytes.indexOf(0);
  const [trace, name] = decoded(bytes, end) as [TraceRow, ElementName];
  return Object.assign(traceOf(trace), { name, former: end + 1 === bytes.length ? null : bytes.subarray(end + 1) });
}

function elementKey({ id }: Entry, name: ElementName): string {
  return `x${padded(id)}\0${name.length > NAME_CHARACTERS_MAX ? `#${hash('sha256', name)}` : name}`;
}

/** The map's keys begin with their kind: `e` entries, `x` elements, `v` saved values, `b` bars, and `g` the members of groups. */
export class UndoLedger {
  /** The number of keys, and the highest id. A settled key gets a new id with its next selected write. */
  keys = 0;
  lastId = 0;
  readonly #map: ScratchMap;
  readonly #items = new ItemWriter();
  /** The union-find of groups, outside the heap. */
  #parents = new Uint32Array(1024);
  #groups = 0;
  /** Tells the present list of members from the earlier ones, which cannot be deleted. */
  #listing = 0;

  constructor(map: ScratchMap) {
    this.#map = map;
  }

  has(keyspace: string, key: KeyString): boolean {
    return this.#map.get(`e\0${keyspace}\0${key}`) !== undefined;
  }

  get(keyspace: string, key: KeyString): Entry | null {
    const bytes = this.#map.get(`e\0${keyspace}\0${key}`);
    return bytes === undefined ? null : decodeEntry(keyspace, key, bytes);
  }

  set(entry: Entry): void {
    const row = [rowOf(entry), ...ENTRY_FIELDS.map((field) => entry[field])];
    this.#map.set(`e\0${entry.keyspace}\0${entry.key}`, encoded(row));
  }

  element(entry: Entry, name: ElementName): ElementEntry | null {
    const bytes = this.#map.get(elementKey(entry, name));
    return bytes === undefined ? null : decodeElement(bytes);
  }

  setElement(entry: Entry, element: ElementEntry): void {
    const parts = [encoded([rowOf(element), element.name]), Uint8Array.of(0), element.former ?? NO_BYTES];
    this.#map.set(elementKey(entry, element.name), Buffer.concat(parts));
  }

  bar(name: string): Bar | null {
    const bytes = this.#map.get(`b\0${name}`);
    return bytes === undefined ? null : (decoded(bytes) as Bar);
  }

  setBar(name: string, bar: Bar): void {
    this.#map.set(`b\0${name}`, encoded(bar));
  }

  /** Returns a promise only if the map is full. */
  flushIfFull(): Promise<void> | undefined {
    return this.#map.isFull ? this.#map.flush() : undefined;
  }

  /** The iterations below see only what was set before this. */
  flush(): Promise<void> {
    return this.#map.flush();
  }

  *entries(): Generator<Entry, void, undefined> {
    for (const [name, bytes] of this.#map.under('e\0')) {
      const end = name.indexOf('\0');
      yield decodeEntry(name.slice(0, end), name.slice(end + 1), bytes);
    }
  }

  *elementsOf({ id }: Entry): Generator<ElementEntry, void, undefined> {
    for (const [, bytes] of this.#map.under(`x${padded(id)}\0`)) yield decodeElement(bytes);
  }

  /** Saves what a key held before its first selected write. */
  async save({ id }: Entry, value: CopiedKey): Promise<void> {
    for (const item of itemsOf(value, 0)) {
      this.#items.add(item);
      this.#map.set(`v${padded(id)}${padded(item.chunk?.index ?? 0)}`, this.#items.take());
      await this.flushIfFull();
    }
  }

  #savedItem(id: number, index: number): BackupItem | undefined {
    const [item] = readItems(this.#map.get(`v${padded(id)}${padded(index)}`) ?? NO_BYTES);
    return item;
  }

  /** Returns null if the key was absent. */
  saved({ id, isCreated, key }: Entry): CopiedKey | null {
    const first = isCreated ? undefined : this.#savedItem(id, 0);
    if (first?.chunk === undefined) return first ?? null;
    const chunkAt = (index: number): CollectionChunk | undefined => this.#savedItem(id, index)?.chunk;
    function* chunks(): Generator<CollectionChunk> {
      for (let [index, chunk] = [0, chunkAt(0)]; chunk !== undefined; chunk = chunkAt(++index)) yield chunk;
    }
    return { key, revision: 0, type: first.chunk.type, expiresAtMs: first.chunk.expiresAtMs, chunks };
  }

  newGroup(): number {
    if (++this.#groups === this.#parents.length) {
      const parents = new Uint32Array(2 * this.#groups);
      parents.set(this.#parents);
      this.#parents = parents;
    }
    return this.#groups;
  }

  #rootOf(group: number): number {
    const parents = this.#parents;
    let root = group;
    while (parents[root] !== 0) root = parents[root] as number;
    if (root !== group) parents[group] = root;
    return root;
  }

  /** Joins two groups, of which 0 stands for none, and returns the joint one. */
  join(one: number, other: number): number {
    if (one === 0 || other === 0) return one + other;
    const roots = [this.#rootOf(one), this.#rootOf(other)];
    // The oldest group stays the root, so a transaction that joins a large group adds no level to it.
    const [root, child] = [Math.min(...roots), Math.max(...roots)];
    if (root !== child) this.#parents[child] = root;
    return root;
  }

  /** Begins a list of the members of each group, with the bars. No groups may be joined until the list has been read. */
  async beginListing(): Promise<void> {
    this.#listing++;
    for (const [name, bytes] of this.#map.under('b\0')) {
      const { group, obstacle } = decoded(bytes) as Bar;
      if (obstacle !== null) this.#list(group, `!${name}`, obstacle);
      await this.flushIfFull();
    }
  }

  list(entry: Entry, element: ElementEntry | null): void {
    const row = element === null ? padded(entry.id) : elementKey(entry, element.name);
    this.#list((element ?? entry).group, row, [entry.keyspace, entry.key]);
  }

  #list(group: number, row: string, value: unknown): void {
    this.#map.set(`g${this.#listing}\0${padded(this.#rootOf(group))}\0${row}`, encoded(value));
  }

  /** Yields each listed group with its members, which may be iterated several times, and need not fit in memory. */
  *groups(): Generator<readonly [root: number, members: () => Iterable<Member>], void, undefined> {
    const prefix = `g${this.#listing}\0`;
    let last = '';
    for (const [name] of this.#map.under(prefix)) {
      const root = name.slice(0, NUMBER_DIGITS);
      if (root !== last) yield [Number(root), () => this.#members(`${prefix}${root}\0`)];
      last = root;
    }
  }

  *#members(prefix: string): Generator<Member, void, undefined> {
    let entry: Entry | null = null;
    for (const [row, bytes] of this.#map.under(prefix)) {
      const value = decoded(bytes) as Obstacle | [keyspace: string, key: KeyString];
      if (!Array.isArray(value)) yield value;
      else {
        if (entry?.keyspace !== value[0] || entry.key !== value[1]) entry = this.get(...value) as Entry;
        yield { entry, element: row.startsWith('x') ? decodeElement(this.#map.get(row) as Uint8Array) : null };
      }
    }
  }
}
