/**
 * The expiring fields of a hash. They are stored apart from the persistent ones, in two structures:
 *
 *   a MemberTable   field  →  tag, varint expiry, value
 *   a CountedTree   expiry (7 bytes, big endian), the field's sub-key in the table
 *
 * An expired field stays stored until it is reclaimed. The expired fields are the first elements of the tree, so
 * counting them and reaching the live ones takes logarithmic time, however many they are.
 */
import { latin1Slice, latin1ToBytes, readVarint, varintSize, writeVarint } from '../../../native-like/bytes/index.js';
import { assertDefined } from '../../base/assert.js';
import { SegmentedMap } from '../../base/segmented-map.js';
import { markKey } from '../marks.js';
import type { Collection, SubKey } from './collection.js';
import { CountedTree, type TreeMove } from './counted-tree.js';
import { EXPIRY_FIELD } from './field-expiry.js';
import { MemberTable, type Entry, type EntryPage } from './member-table.js';
import { HEAP, sortMetered } from './meter.js';

export const EXPIRING_TABLE = 1;
const TREE_PREFIX = '\x02';
const TIME_BYTES = 7;
/** The bytes of an element that inner nodes keep: the time, the position and the start of the field. */
const SEPARATOR_BYTES = 16;
/** The measured costs of decoding a field's expiry, and of noting a move or turning it into an edit. */
const WORK = { decoded: 60, move: 250 } as const;
/** The heap of a move until its edit is applied. */
const MOVE_HEAP_BYTES = HEAP.entry + 2 * HEAP.string + 3 * HEAP.object + HEAP.bytes;

export interface ExpiringEntry extends Entry {
  readonly expiresAtMs: number;
}

/** An element of the tree, as a byte string. */
function treeElement(atMs: number, subKey: SubKey): string {
  return markKey(atMs, subKey).slice(-TIME_BYTES - subKey.length);
}

function timeIn(element: Uint8Array): number {
  let atMs = 0;
  for (let at = 0; at < TIME_BYTES; at++) atMs = atMs * 256 + (element[at] as number);
  return atMs;
}

function subKeyIn(element: Uint8Array): SubKey {
  return latin1Slice(element, TIME_BYTES, element.length);
}

/**
 * The `Hash` maintains `Collection.length`, and calls `commit` after its changes. Until then the tree is out of
 * date, and only `find`, `put` and `delete` may be used.
 */
export class ExpiringFields {
  readonly #collection: Collection;
  readonly #table: MemberTable;
  readonly #nowMs: number;
  #openTree: CountedTree | null = null;
  /** The cached result of `expired`. */
  #expired: number | null = null;
  /** The pending changes to the tree: 1 inserts an element, -1 removes it, and 0 is both. Null if there are none. */
  #moves: SegmentedMap<string, number> | null = null;

  /** Fields that expire at or before `nowMs` count as expired. */
  constructor(collection: Collection, nowMs: number) {
    this.#collection = collection;
    this.#table = new MemberTable(collection, EXPIRING_TABLE);
    this.#nowMs = nowMs;
  }

  get #tree(): CountedTree {
    return (this.#openTree ??= new CountedTree(this.#collection, TREE_PREFIX, SEPARATOR_BYTES));
  }

  /** The number of stored fields, expired ones included. */
  get stored(): number {
    return this.#collection.field(EXPIRY_FIELD.count);
  }

  /** The number of expired fields that are still stored. */
  get expired(): number {
    if (this.#collection.field(EXPIRY_FIELD.firstMs) > this.#nowMs) return 0;
    return (this.#expired ??= this.#tree.lowerBound(latin1ToBytes(treeElement(this.#nowMs + 1, ''))));
  }

  readonly isLive = ({ expiresAtMs }: ExpiringEntry): boolean => expiresAtMs > this.#nowMs;

  readonly #decoded = ({ member, tag, value }: Entry): ExpiringEntry => {
    this.#collection.chargeLocal(WORK.decoded);
    const cursor = { at: 0 };
    const expiresAtMs = readVarint(value, cursor);
    return { member, value: value.subarray(cursor.at), tag, expiresAtMs };
  };

  /** A stored field, which may have expired. */
  find(field: Uint8Array): ExpiringEntry | null {
    const entry = this.#table.entryAt(this.#table.subKeyOf(field));
    return entry === null ? null : this.#decoded(entry);
  }

  /** The live field with the given rank by expiry. */
  at(rank: number): ExpiringEntry {
    const entry = this.#table.entryAt(subKeyIn(this.#tree.at(this.expired + rank)));
    return this.#decoded(assertDefined(entry, 'a field in the order of expiries is stored'));
  }

  /** The live fields among about `count` stored ones from position `cursor` on (MemberTable.page). */
  page(cursor: number, count: number): EntryPage<ExpiringEntry> {
    const page = this.#table.page(cursor, count);
    return { entries: page.entries.map(this.#decoded).filter(this.isLive), cursor: page.cursor };
  }

  /** Yields the live fields in bounded pages, in time proportional to their number. */
  *pages(): Generator<readonly ExpiringEntry[]> {
    const live = this.stored - this.expired;
    if (this.expired > live) for (let rank = 0; rank < live; rank++) yield [this.at(rank)];
    else for (const page of this.#table.pages()) yield page.map(this.#decoded).filter(this.isLive);
  }

  /** Stores a field in place of `before`, which is the result of `find`. */
  put({ expiresAtMs, member, tag, value }: ExpiringEntry, before: ExpiringEntry | null): void {
    const record = new Uint8Array(varintSize(expiresAtMs) + value.length);
    record.set(value, writeVarint(record, 0, expiresAtMs));
    this.#table.set(member, record, tag);
    if (expiresAtMs === before?.expiresAtMs) return;
    const subKey = this.#table.subKeyOf(member);
    if (before !== null) this.#move(treeElement(before.expiresAtMs, subKey), -1);
    this.#move(treeElement(expiresAtMs, subKey), 1);
  }

  /** Deletes a field that `find` has returned. */
  delete({ expiresAtMs, member }: ExpiringEntry): void {
    this.#table.delete(member);
    this.#move(treeElement(expiresAtMs, this.#table.subKeyOf(member)), -1);
  }

  #move(element: string, delta: 1 | -1): void {
    this.#collection.chargeLocal(WORK.move);
    this.#collection.hold(MOVE_HEAP_BYTES + 2 * element.length);
    const moves = (this.#moves ??= new SegmentedMap());
    moves.set(element, (moves.get(element) ?? 0) + delta);
  }

  #applyMoves(moves: SegmentedMap<string, number>): void {
    const net: (TreeMove & { readonly text: string })[] = [];
    for (const text of sortMetered([...moves.keys()], this.#collection, (one, other) => (one < other ? -1 : 1))) {
      this.#collection.chargeLocal(WORK.move);
      const delta = moves.get(text) ?? 0;
      if (delta !== 0) net.push({ delta, text });
    }
    this.#tree.move(net, ({ text }) => latin1ToBytes(text));
  }

  /** Deletes up to `limit` expired fields, earliest first, without reading their values. Returns their number. */
  reclaim(limit: number): number {
    const count = Math.min(limit, this.expired);
    for (let index = 0; index < count; index++) this.#collection.delete(subKeyIn(this.#tree.at(index)));
    if (count > 0) this.#tree.remove(0, count);
    return count;
  }

  /** Updates the tree and the header (field-expiry.ts). */
  commit(): void {
    if (this.#moves !== null) this.#applyMoves(this.#moves);
    this.#moves = null;
    const collection = this.#collection;
    const tree = this.#tree;
    const { length } = tree;
    const expiresWhole = length > 0 && length === collection.length;
    collection.setField(EXPIRY_FIELD.firstMs, length === 0 ? 0 : timeIn(tree.at(0)));
    collection.setField(EXPIRY_FIELD.lastMs, expiresWhole ? timeIn(tree.at(length - 1)) : 0);
    collection.setField(EXPIRY_FIELD.count, length);
    collection.setField(EXPIRY_FIELD.wasUsed, 1);
    this.#expired = null;
  }
}
