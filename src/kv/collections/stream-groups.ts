/**
 * The consumer groups of a stream. Groups and consumers have numbers, so that their names may be long. Each line below
 * but the last is a CountedTree; a tree of states is in the order of its tree of names.
 *
 * ```
 * 'G'            the names of the groups, sorted
 * 'g'            their states:  lastDelivered:id  entriesRead:u64  number:varint
 * 'C' group      the names of the group's consumers, sorted
 * 'c' group      their states:  seenMs:varint  number:varint  [activeMs:varint, unless it equals seenMs]
 * 'P' group      the group's pending entries, sorted:  id  deliveries:u64  deliveredMs:varint  consumer:varint
 * 'p' consumer   the ids of the consumer's pending entries, sorted
 * 'n' consumer   a record with the consumer's name
 * ```
 */
import { readVarint, varintSize, writeVarint } from '../../../native-like/bytes/index.js';
import { assertDefined } from '../../base/assert.js';
import { REDIS_7_4_LEVEL } from '../feature-level.js';
import type { Collection, SubKey } from './collection.js';
import { CountedTree, type TreeEdit } from './counted-tree.js';
import { HEAP, mapMetered, sortMetered } from './meter.js';
import {
  ID_BYTES,
  MAX_ID,
  MIN_ID,
  UINT64_MAX,
  compareIds,
  encodeId,
  readId,
  readUint64,
  writeUint64,
  type StreamId,
  type Uint64,
} from './stream-id.js';

export interface GroupPosition {
  readonly lastDeliveredId: StreamId;
  /** The number of entries ever added up to `lastDeliveredId`; null if unknown. */
  readonly entriesRead: Uint64 | null;
}

export interface Consumer {
  readonly name: Uint8Array;
  readonly number: number;
  /** The time of its last read or claim, in milliseconds since 1970. */
  readonly seenMs: number;
  /** The time at which it last got a pending entry, or NEVER_ACTIVE. Below feature level 4 it equals `seenMs`. */
  readonly activeMs: number;
}

export const NEVER_ACTIVE = 0;

/** An entry that was delivered and is not yet acknowledged. The stream may have lost the entry itself. */
export interface PendingEntry {
  readonly id: StreamId;
  /** The number of the consumer that owns it. */
  readonly consumer: number;
  /** The time of its last delivery, in milliseconds since 1970. */
  readonly deliveredMs: number;
  readonly deliveries: Uint64;
}

/** The new state of a pending entry; null removes it. */
type PendingChange = readonly [id: StreamId, entry: PendingEntry | null];

/** The bytes of a name that inner nodes keep. */
const NAME_KEY_BYTES = 32;
const UINT64_BYTES = 8;
/** Work units for decoding a group, consumer or pending entry, and for finding a pending entry by its id. */
const WORK = { read: 20, search: 60 } as const;
/** The measured costs beyond WORK. */
const SURCHARGE = { read: 100, search: 300 } as const;
/** The heap of a TreeEdit, and of the element that it inserts. */
const EDIT_HEAP_BYTES = { removal: HEAP.object + HEAP.string, insertion: 2 * HEAP.object + HEAP.bytes } as const;
/** The heap of an open tree of a consumer's ids. */
const TREE_HEAP_BYTES = 600;

/** A sub-key or tree prefix that sorts by `number` and is no prefix of another. */
export function numberedKey(kind: string, number: number): SubKey {
  let digits = '';
  for (let rest = number; rest > 0; rest = Math.floor(rest / 256)) digits = String.fromCharCode(rest % 256) + digits;
  return kind + String.fromCharCode(digits.length) + digits;
}

/** Names in byte order, each with a short state that can change without a rewrite of the name. */
class Directory {
  readonly #names: CountedTree;
  readonly #states: CountedTree;

  constructor(collection: Collection, namesPrefix: string, statesPrefix: string) {
    this.#names = new CountedTree(collection, namesPrefix, NAME_KEY_BYTES);
    this.#states = new CountedTree(collection, statesPrefix);
  }

  get length(): number {
    return this.#names.length;
  }

  get(name: Uint8Array): Uint8Array | null {
    const index = this.#names.lowerBound(name);
    return this.#isAt(index, name) ? this.#states.at(index) : null;
  }

  set(name: Uint8Array, state: Uint8Array): void {
    const index = this.#names.lowerBound(name);
    if (this.#isAt(index, name)) return this.#states.replace(index, state);
    this.#names.insert(index, [name]);
    this.#states.insert(index, [state]);
  }

  /** Removes a name that exists. */
  delete(name: Uint8Array): void {
    const index = this.#names.lowerBound(name);
    this.#names.remove(index, 1);
    this.#states.remove(index, 1);
  }

  clear(): void {
    this.#names.clear();
    this.#states.clear();
  }

  *entries(): Generator<readonly [name: Uint8Array, state: Uint8Array], void, undefined> {
    for (let index = 0; index < this.length; index++) yield [this.#names.at(index), this.#states.at(index)];
  }

  #isAt(index: number, name: Uint8Array): boolean {
    return index < this.length && this.#names.find(name, index, 1, false) >= 0;
  }
}

/** The groups of one stream. A call uses one handle of a group at a time, from `get`, `create` or iteration. */
export class ConsumerGroups {
  readonly #stream: GroupStorage;

  constructor(collection: Collection, newNumber: () => number) {
    this.#stream = { collection, newNumber, groups: new Directory(collection, 'G', 'g') };
  }

  get length(): number {
    return this.#stream.groups.length;
  }

  get(name: Uint8Array): ConsumerGroup | null {
    const state = this.#stream.groups.get(name);
    return state === null ? null : new ConsumerGroup(this.#stream, name, state);
  }

  /** Creates a group whose name is not in use. */
  create(name: Uint8Array, position: GroupPosition): ConsumerGroup {
    const state = groupState(position, this.#stream.newNumber());
    this.#stream.groups.set(name, state);
    return new ConsumerGroup(this.#stream, name, state);
  }

  /** The largest id up to which every group has read. */
  get deliveredToAll(): StreamId {
    let least = MAX_ID;
    for (const { position } of this)
      if (compareIds(position.lastDeliveredId, least) < 0) least = position.lastDeliveredId;
    return least;
  }

  /** Returns the ids that every group has read and acknowledged. */
  acknowledged(ids: readonly StreamId[]): readonly StreamId[] {
    let left = ids;
    for (const group of this) {
      const { lastDeliveredId } = group.position;
      left = left.filter((id) => group.pendingEntry(id) === null && compareIds(id, lastDeliveredId) <= 0);
      if (left.length === 0) break;
    }
    return left;
  }

  /** Removes pending entries from every group, and returns how many there were. */
  removePending(ids: readonly StreamId[]): number {
    let removed = 0;
    for (const group of this) {
      const pending = group.pendingCount() === 0 ? [] : ids.filter((id) => group.pendingEntry(id) !== null);
      if (pending.length > 0) removed += group.removePending(pending);
    }
    return removed;
  }

  /** Reads the groups in the order of their names. */
  *[Symbol.iterator](): Generator<ConsumerGroup, void, undefined> {
    for (const [name, state] of this.#stream.groups.entries()) {
      this.#stream.collection.charge(WORK.read);
      this.#stream.collection.chargeLocal(SURCHARGE.search);
      yield new ConsumerGroup(this.#stream, name, state);
    }
  }
}

/** What the groups of a stream share. */
interface GroupStorage {
  readonly collection: Collection;
  readonly groups: Directory;
  readonly newNumber: () => number;
}

export class ConsumerGroup {
  readonly name: Uint8Array;
  readonly #stream: GroupStorage;
  readonly #collection: Collection;
  readonly #number: number;
  #position: GroupPosition;
  #consumerDirectory: Directory | null = null;
  #pendingTree: CountedTree | null = null;
  readonly #idTrees = new Map<number, CountedTree>();
  readonly #consumerNames = new Map<number, Uint8Array>();

  constructor(stream: GroupStorage, name: Uint8Array, state: Uint8Array) {
    this.name = name;
    this.#stream = stream;
    this.#collection = stream.collection;
    const entriesRead = readUint64(state, ID_BYTES);
    this.#position = { lastDeliveredId: readId(state), entriesRead: entriesRead === UINT64_MAX ? null : entriesRead };
    this.#number = readVarint(state, { at: ID_BYTES + UINT64_BYTES });
  }

  get position(): GroupPosition {
    return this.#position;
  }

  set position(position: GroupPosition) {
    this.#position = position;
    this.#stream.groups.set(this.name, groupState(position, this.#number));
  }

  /** Removes the group with its consumers and pending entries. */
  destroy(): void {
    for (const { number } of this.consumers()) this.#dropRecordsOf(number);
    this.#consumers.clear();
    this.#pending.clear();
    this.#stream.groups.delete(this.name);
  }

  get consumerCount(): number {
    return this.#consumers.length;
  }

  consumer(name: Uint8Array): Consumer | null {
    const state = this.#consumers.get(name);
    return state === null ? null : consumerOf(name, state);
  }

  /** Reads the consumers in the order of their names. */
  *consumers(): Generator<Consumer, void, undefined> {
    for (const [name, state] of this.#consumers.entries()) {
      this.#collection.charge(WORK.read);
      yield consumerOf(name, state);
    }
  }

  consumerName(number: number): Uint8Array {
    let name = this.#consumerNames.get(number);
    if (name === undefined) {
      name = assertDefined(this.#collection.get(numberedKey('n', number)), 'a pending entry has a consumer');
      this.#consumerNames.set(number, name);
    }
    return name;
  }

  /** Sets the times of a consumer, and creates the consumer if it does not exist. Null leaves the active time. */
  seeConsumer(name: Uint8Array, seenMs: number, givenActiveMs: number | null = seenMs): Consumer {
    const known = this.consumer(name);
    const number = known?.number ?? this.#stream.newNumber();
    if (known === null) this.#collection.set(numberedKey('n', number), name);
    const hasActiveTime = this.#collection.level >= REDIS_7_4_LEVEL;
    const activeMs = hasActiveTime ? (givenActiveMs ?? known?.activeMs ?? NEVER_ACTIVE) : seenMs;
    const numbers = activeMs === seenMs ? [seenMs, number] : [seenMs, number, activeMs];
    const state = new Uint8Array(numbers.reduce((bytes, each) => bytes + varintSize(each), 0));
    numbers.reduce((at, each) => writeVarint(state, at, each), 0);
    this.#consumers.set(name, state);
    return { name, number, seenMs, activeMs };
  }

  /** Removes a consumer with its pending entries. */
  deleteConsumer({ name, number }: Consumer): void {
    const pending = this.#pending;
    const edits: { index: number; count: number; values: [] }[] = [];
    let run: (typeof edits)[number] | undefined;
    for (const id of this.#idsOf(number).entries()) {
      this.#collection.charge(WORK.read);
      // Deliveries come in batches, so an id mostly extends the run of its predecessor and needs no search.
      if (run !== undefined && compareIds(readId(pending.at(run.index + run.count)), readId(id)) === 0) run.count++;
      else {
        this.#collection.hold(EDIT_HEAP_BYTES.removal);
        edits.push((run = { index: this.#locate(readId(id))[0], count: 1, values: [] }));
      }
    }
    pending.edit(edits);
    this.#dropRecordsOf(number);
    this.#consumers.delete(name);
  }

  /** The number of pending entries of the group, or of one consumer. */
  pendingCount(consumer?: Consumer): number {
    return (consumer === undefined ? this.#pending : this.#idsOf(consumer.number)).length;
  }

  pendingEntry(id: StreamId): PendingEntry | null {
    return this.#locate(id)[1];
  }

  /** The largest pending id; null if nothing is pending. */
  get lastPendingId(): StreamId | null {
    const { length } = this.#pending;
    return length === 0 ? null : readId(this.#pending.at(length - 1));
  }

  /** Reads the pending entries of the group, or of one consumer, from `start` on. They must not change meanwhile. */
  *pendingEntries(start = MIN_ID, consumer?: Consumer): Generator<PendingEntry, void, undefined> {
    const tree = consumer === undefined ? this.#pending : this.#idsOf(consumer.number);
    for (let index = tree.lowerBound(encodeId(start)); index < tree.length; index++) {
      this.#collection.charge(WORK.read);
      this.#collection.chargeLocal(SURCHARGE.read);
      const element = tree.at(index);
      yield consumer === undefined
        ? pendingEntryOf(element)
        : assertDefined(this.pendingEntry(readId(element)), "a consumer's entry is pending in its group");
    }
  }

  /** Adds or replaces pending entries, whose ids are distinct and whose consumers exist. */
  setPending(entries: readonly PendingEntry[]): void {
    this.#change(mapMetered(entries, this.#collection, HEAP.object, (entry) => [entry.id, entry]));
  }

  /** Removes pending entries, and returns how many there were. Ids may repeat. */
  removePending(ids: readonly StreamId[]): number {
    const before = this.#pending.length;
    this.#change(mapMetered(ids, this.#collection, HEAP.object, (id) => [id, null]));
    return before - this.#pending.length;
  }

  /** Applies the changes with one edit of each tree, so that a large batch copies each node once. */
  #change(changes: PendingChange[]): void {
    const edits: TreeEdit[] = [];
    const consumerEdits = new Map<CountedTree, TreeEdit[]>();
    const editConsumer = (consumer: number, id: StreamId, isAdded: boolean): void => {
      this.#collection.charge(WORK.search);
      this.#collection.chargeLocal(SURCHARGE.search);
      this.#collection.hold(isAdded ? EDIT_HEAP_BYTES.insertion : EDIT_HEAP_BYTES.removal);
      const tree = this.#idsOf(consumer);
      const element = encodeId(id);
      const edit = { index: tree.lowerBound(element), count: isAdded ? 0 : 1, values: isAdded ? [element] : [] };
      if (consumerEdits.get(tree)?.push(edit) === undefined) consumerEdits.set(tree, [edit]);
    };
    let previous: StreamId | null = null;
    for (const [id, entry] of sortMetered(changes, this.#collection, (one, other) => compareIds(one[0], other[0]))) {
      if (previous !== null && compareIds(id, previous) === 0) continue;
      previous = id;
      const [index, old] = this.#locate(id);
      if (old === null && entry === null) continue;
      this.#collection.hold(entry === null ? EDIT_HEAP_BYTES.removal : EDIT_HEAP_BYTES.insertion);
      edits.push({ index, count: old === null ? 0 : 1, values: entry === null ? [] : [pendingElement(entry)] });
      if (old?.consumer === entry?.consumer) continue;
      if (old !== null) editConsumer(old.consumer, id, false);
      if (entry !== null) editConsumer(entry.consumer, id, true);
    }
    this.#pending.edit(edits);
    for (const [tree, list] of consumerEdits) tree.edit(list);
  }

  /** The index that `id` has, or would have, among the pending entries; and its entry. */
  #locate(id: StreamId): readonly [index: number, entry: PendingEntry | null] {
    this.#collection.charge(WORK.search);
    this.#collection.chargeLocal(SURCHARGE.search);
    const tree = this.#pending;
    const index = tree.lowerBound(encodeId(id));
    const entry = index < tree.length ? pendingEntryOf(tree.at(index)) : null;
    return [index, entry !== null && compareIds(entry.id, id) === 0 ? entry : null];
  }

  #dropRecordsOf(consumer: number): void {
    this.#idsOf(consumer).clear();
    this.#collection.delete(numberedKey('n', consumer));
  }

  get #consumers(): Directory {
    const number = this.#number;
    return (this.#consumerDirectory ??= new Directory(
      this.#collection,
      numberedKey('C', number),
      numberedKey('c', number),
    ));
  }

  get #pending(): CountedTree {
    return (this.#pendingTree ??= new CountedTree(this.#collection, numberedKey('P', this.#number), ID_BYTES));
  }

  #idsOf(consumer: number): CountedTree {
    let tree = this.#idTrees.get(consumer);
    if (tree === undefined) {
      this.#collection.hold(TREE_HEAP_BYTES);
      tree = new CountedTree(this.#collection, numberedKey('p', consumer), ID_BYTES);
      this.#idTrees.set(consumer, tree);
    }
    return tree;
  }
}

function groupState({ entriesRead, lastDeliveredId }: GroupPosition, number: number): Uint8Array {
  const state = encodeId(lastDeliveredId, UINT64_BYTES + varintSize(number));
  writeUint64(state, ID_BYTES, entriesRead ?? UINT64_MAX);
  writeVarint(state, ID_BYTES + UINT64_BYTES, number);
  return state;
}

function consumerOf(name: Uint8Array, state: Uint8Array): Consumer {
  const cursor = { at: 0 };
  const [seenMs, number] = [readVarint(state, cursor), readVarint(state, cursor)];
  return { name, seenMs, number, activeMs: cursor.at < state.length ? readVarint(state, cursor) : seenMs };
}

function pendingElement({ consumer, deliveredMs, deliveries, id }: PendingEntry): Uint8Array {
  const element = encodeId(id, UINT64_BYTES + varintSize(deliveredMs) + varintSize(consumer));
  writeUint64(element, ID_BYTES, deliveries);
  writeVarint(element, writeVarint(element, ID_BYTES + UINT64_BYTES, deliveredMs), consumer);
  return element;
}

function pendingEntryOf(element: Uint8Array): PendingEntry {
  const cursor = { at: ID_BYTES + UINT64_BYTES };
  return {
    id: readId(element),
    deliveries: readUint64(element, ID_BYTES),
    deliveredMs: readVarint(element, cursor),
    consumer: readVarint(element, cursor),
  };
}
