/**
 * A sorted set, as two structures in the records of one collection:
 *
 *   'm'  a MemberTable   member → score
 *   'o'  a CountedTree   score, member      in byte order, which is the order of the set
 *
 * A score is a big-endian double whose bits are flipped so that bytes compare as numbers do. Zero and negative zero are
 * equal scores, so the tree has zero for both, and only the table knows the sign.
 */
import { assertDefined } from '../../base/assert.js';
import type { Prng } from '../../base/prng.js';
import type { Collection } from './collection.js';
import { CountedTree } from './counted-tree.js';
import type { ElementSink } from './element-sink.js';
import {
  ELEMENT_BYTES_MAX_FIELD,
  LENGTH_MAX_FIELD,
  MemberTable,
  raiseHighWaterMarks,
  type Entry,
  type EntryPage,
} from './member-table.js';
import { expectRecords, HEAP, mapMetered, sortMetered, type Meter } from './meter.js';
import { LOADED_MEMBERS_MIN, type RecordLoader } from './record-load.js';
import { sampleIndexes } from './sampling.js';
import { readShort } from './tree-node.js';

export const SCORE_TABLE = 0x6d;
const TREE_PREFIX = 'o';
const SCORE_BYTES = 8;
/** The bytes of an element that inner nodes keep: the score, and enough of a member to tell most apart. */
const SEPARATOR_BYTES = 40;
/** The header field that is 1 once a negative zero has been stored. Until then the tree alone has all scores. */
const HAS_NEGATIVE_ZERO_FIELD = 2;

/** The defaults of zset-max-listpack-entries and zset-max-listpack-value. */
const LISTPACK = { length: 128, memberBytes: 64 } as const;

/** Work units (commands/budget.ts). The rate for read bytes bounds a logged call of feature level 2 at 160 MB. */
const WORK = { element: 10, drawn: 20, readBytesPerUnit: 4, comparison: 2, comparedBytesPerUnit: 32 } as const;

/** The heap of a ScoredMember whose member is a view, and of an element of the tree, besides the member's bytes. */
export const SCORED_HEAP_BYTES = HEAP.object + HEAP.view;
const ELEMENT_HEAP_BYTES = HEAP.slot + HEAP.bytes + SCORE_BYTES;

export interface ScoredMember {
  readonly member: Uint8Array;
  /** Any double but NaN. */
  readonly score: number;
}

/** Decides a member's new score from the given and the current one (null if it is absent). Null changes nothing. */
export type Scoring = (given: number, current: number | null) => number | null;

/** An insertion into the tree (1) or a removal from it (-1). */
interface Move extends ScoredMember {
  readonly delta: 1 | -1;
}

const EMPTY = new Uint8Array(0);
/** The value of a member, until the table has copied it. */
const encodedScore = new Uint8Array(SCORE_BYTES);
const double = new DataView(new ArrayBuffer(SCORE_BYTES));

/** Maintains the collection's length and high-water marks. A call uses one instance per collection. */
export class SortedSet {
  /** True while a copy is written, whose scores must equal those of its source. */
  keepsNegativeZero = false;
  readonly collection: Collection;
  readonly #table: MemberTable;
  readonly #nodeBytes: number | undefined;
  #openTree: CountedTree | null = null;

  /** `nodeBytes` is the size of the tree's nodes, which tests reduce. */
  constructor(collection: Collection, nodeBytes?: number) {
    this.collection = collection;
    this.#table = new MemberTable(collection, SCORE_TABLE);
    this.#nodeBytes = nodeBytes;
  }

  get #tree(): CountedTree {
    return (this.#openTree ??= new CountedTree(this.collection, TREE_PREFIX, SEPARATOR_BYTES, this.#nodeBytes));
  }

  get length(): number {
    return this.collection.length;
  }

  /** True while Redis would keep the set in a listpack, which some of its replies show. */
  get isListpack(): boolean {
    return (
      this.collection.field(LENGTH_MAX_FIELD) <= LISTPACK.length &&
      this.collection.field(ELEMENT_BYTES_MAX_FIELD) <= LISTPACK.memberBytes
    );
  }

  scoreOf(member: Uint8Array): number | null {
    const record = this.#table.recordOf(member);
    return record === null ? null : decodeScore(record, record.length - SCORE_BYTES);
  }

  rankOf(member: Uint8Array): number | null {
    const score = this.scoreOf(member);
    return score === null ? null : this.#tree.lowerBound(elementOf(score, member));
  }

  /** The number of members with a score below `score`, or with `orEqual` not above it. */
  countBelow(score: number, orEqual: boolean): number {
    const key = elementOf(score, EMPTY);
    // The next score in byte order. No score is encoded as all ones, so the carry ends.
    if (orEqual) for (let at = SCORE_BYTES - 1; (key[at] = ((key[at] as number) + 1) & 0xff) === 0;) at--;
    return this.#tree.lowerBound(key);
  }

  /** The number of members that sort before `member` with `score`, or with `orEqual` not after it. */
  countBefore({ member, score }: ScoredMember, orEqual: boolean): number {
    // A trailing zero byte makes the next element in byte order.
    return this.#tree.lowerBound(elementOf(score, member, orEqual ? 1 : 0));
  }

  /** The member at a rank below `length`. Adjacent ranks take constant time. */
  at(rank: number): ScoredMember {
    const element = this.#tree.at(rank);
    this.collection.charge(WORK.element + Math.floor((element.length - SCORE_BYTES) / WORK.readBytesPerUnit));
    return { member: element.subarray(SCORE_BYTES), score: this.#scoreIn(element, 0, element.length) };
  }

  /** Iterates upwards from a rank. The set must not change meanwhile. */
  entries(from = 0): Generator<ScoredMember, void> {
    return this.range(from, this.length - from);
  }

  /** The `count` members from rank `first` upwards; with `reverse`, the same members from the highest down. */
  *range(first: number, count: number, reverse = false): Generator<ScoredMember, void> {
    for (let at = 0; at < count; at++) yield this.at(reverse ? first + count - 1 - at : first + at);
  }

  /** Passes the members of `range` to `sink`, with `withScores` each followed by its score. */
  emit(sink: ElementSink, first: number, count: number, reverse: boolean, withScores: boolean): void {
    if (count === 0) return;
    this.#tree.visit(reverse ? first + count - 1 : first, count, reverse, (leaf, start, end) => {
      sink.bytes(leaf, start + SCORE_BYTES, end);
      if (withScores) sink.score(this.#scoreIn(leaf, start, end));
    });
  }

  /** The score of the tree's element in a span of `source`. */
  #scoreIn(source: Uint8Array, start: number, end: number): number {
    const score = decodeScore(source, start);
    if (score !== 0 || this.collection.field(HAS_NEGATIVE_ZERO_FIELD) === 0) return score;
    const member = source.subarray(start + SCORE_BYTES, end);
    return assertDefined(this.scoreOf(member), 'the table has each member of the tree');
  }

  /** Draws `count` members uniformly. Distinct members need `count <= length`. */
  *sample(random: Prng, count: number, isDistinct: boolean): Generator<ScoredMember, void> {
    this.collection.charge(WORK.drawn * count);
    for (const rank of sampleIndexes(random, this.length, count, isDistinct, this.collection)) yield this.at(rank);
  }

  /** A page of ZSCAN (see MemberTable.page). A listpack is one page in the order of the set, as in Redis. */
  page(cursor: number, count: number): EntryPage<ScoredMember> {
    if (this.isListpack) return { entries: [...this.entries()], cursor: 0 };
    const page = this.#table.page(cursor, count);
    const scored = ({ member, value }: Entry): ScoredMember => ({ member, score: decodeScore(value) });
    return { ...page, entries: mapMetered(page.entries, this.collection, HEAP.object, scored) };
  }

  /** Adds members or changes their scores, in the given order. Returns the number of additions and changes. */
  add(entries: Iterable<ScoredMember>, scoring: Scoring = (given) => given): number {
    const moves: Move[] = [];
    let changes = 0;
    for (const { member, score: given } of entries) {
      const current = this.scoreOf(member);
      const score = scoring(given, current);
      if (score !== null) this.collection.journal?.beforeSet(member, score);
      if (score === null || score === current) continue;
      if (current === null) {
        this.collection.length++;
        raiseHighWaterMarks(this.collection, member.length);
      } else moves.push({ member, score: current, delta: -1 });
      moves.push({ member, score, delta: 1 });
      this.collection.hold(current === null ? HEAP.object : 2 * HEAP.object);
      this.#setScore(member, score);
      changes++;
    }
    this.#move(moves);
    return changes;
  }

  /** Fills an empty set with distinct members, which are in the order of `sortByScore`. */
  load(entries: readonly ScoredMember[]): void {
    const { collection } = this;
    SortedSet.expectLoad(collection, entries.length);
    const loader = entries.length >= LOADED_MEMBERS_MIN ? collection.beginLoad() : null;
    collection.length = entries.length;
    for (const { member, score } of entries) {
      collection.journal?.beforeSet(member, score);
      collection.chargeLocal(WORK.element);
      raiseHighWaterMarks(collection, member.length);
    }
    for (const { member, score } of entries) this.#setScore(member, score, loader);
    const elements = mapMetered(entries, collection, ELEMENT_HEAP_BYTES, ({ member, score }) =>
      elementOf(score, member),
    );
    this.#tree.insert(0, elements);
    // A read after the end of a load would index it, and the tree reads its first record.
    loader?.end();
  }

  /** Adds all records to the load of a copy. Deriving the table from the tree costs less than a scan of it. */
  copyTo(loader: RecordLoader): void {
    this.#tree.copyTo(loader);
    this.#tree.visit(0, this.length, false, (leaf, start, end) => {
      encodeScore(this.#scoreIn(leaf, start, end), encodedScore);
      this.#table.load(loader, leaf.subarray(start + SCORE_BYTES, end), encodedScore, 0);
    });
  }

  /** Refuses a call that cannot load at least `length` members while it holds `heapBytes` for each. */
  static expectLoad(meter: Meter, length: number, heapBytes = 0): void {
    expectRecords(meter, length, length * (ELEMENT_HEAP_BYTES + heapBytes));
  }

  /** Removes members, and returns how many of them were present. */
  remove(members: readonly Uint8Array[]): number {
    const moves: Move[] = [];
    for (const member of members) {
      const score = this.scoreOf(member);
      if (score === null) continue;
      this.#delete(member);
      moves.push({ member, score, delta: -1 });
      this.collection.hold(HEAP.object);
    }
    this.collection.length -= moves.length;
    if (this.length > 0) this.#move(moves);
    return moves.length;
  }

  /**
   * Removes the `count` members from rank `first` upwards. A set that has lost all members is only fit to be stored,
   * which deletes the key with its records in constant time.
   */
  removeRange(first: number, count: number): void {
    this.collection.length -= count;
    if (this.length === 0) return;
    this.collection.charge(WORK.element * count);
    const tree = this.#tree;
    for (let rank = first; rank < first + count; rank++) this.#delete(tree.at(rank).subarray(SCORE_BYTES));
    tree.remove(first, count);
  }

  #delete(member: Uint8Array): void {
    this.#table.delete(member);
    this.collection.journal?.onRemoved(member);
  }

  #setScore(member: Uint8Array, given: number, loader: RecordLoader | null = null): void {
    // A listpack stores a negative zero as the integer 0.
    const score = given === 0 && this.isListpack && !this.keepsNegativeZero ? 0 : given;
    if (Object.is(score, -0)) this.collection.setField(HAS_NEGATIVE_ZERO_FIELD, 1);
    encodeScore(score, encodedScore);
    if (loader === null) this.#table.set(member, encodedScore);
    else this.#table.load(loader, member, encodedScore, 0);
  }

  /** Applies insertions and removals to the tree in one pass. Those of the same element cancel each other. */
  #move(moves: Move[]): void {
    sortByScore(moves, this.collection);
    const net: Move[] = [];
    for (let at = 0; at < moves.length;) {
      const move = moves[at++] as Move;
      let delta: number = move.delta;
      for (; at < moves.length && compare(move, moves[at] as Move) === 0; at++) delta += (moves[at] as Move).delta;
      if (delta === 0) continue;
      this.collection.hold(HEAP.slot + 2 * HEAP.object + (delta > 0 ? ELEMENT_HEAP_BYTES : 0));
      // The moves of one element alternate, and the sort is stable, so the first has the sign of their sum.
      net.push(move);
    }
    if (net.length > 0) this.#tree.move(net, elementOfMove);
  }
}

function elementOfMove({ member, score }: Move): Uint8Array {
  return elementOf(score, member);
}

/** Sorts by score, then by member. The charge is the worst case, since the comparisons depend on the version of V8. */
export function sortByScore(entries: ScoredMember[], meter: Meter): void {
  if (entries.length < 2) return;
  let bytes = 0;
  for (const { member } of entries) bytes += member.length;
  const rounds = 32 - Math.clz32(entries.length - 1);
  meter.charge(rounds * (WORK.comparison * entries.length + Math.floor(bytes / WORK.comparedBytesPerUnit)));
  // A change of one score has two moves, and the setup of `Array.prototype.sort` costs more than their edit.
  if (entries.length > 2) sortMetered(entries, meter, compare, memberBytesOf);
  else if (compare(entries[0] as ScoredMember, entries[1] as ScoredMember) > 0) entries.reverse();
}

function memberBytesOf({ member }: ScoredMember): number {
  return member.length;
}

function compare(one: ScoredMember, other: ScoredMember): number {
  if (one.score === other.score) return compareMembers(one.member, other.member);
  return one.score < other.score ? -1 : 1;
}

/** Compares in byte order. */
export function compareMembers(one: Uint8Array, other: Uint8Array): number {
  const shared = Math.min(one.length, other.length);
  for (let at = 0; at < shared; at++) if (one[at] !== other[at]) return (one[at] as number) - (other[at] as number);
  return one.length - other.length;
}

/** The tree's element for a member, followed by `padding` zero bytes. */
function elementOf(score: number, member: Uint8Array, padding = 0): Uint8Array {
  const element = encodeScore(score === 0 ? 0 : score, new Uint8Array(SCORE_BYTES + member.length + padding));
  element.set(member, SCORE_BYTES);
  return element;
}

/** Writes a score to the start of `target`: a negative one with all bits flipped, any other with the sign bit set. */
function encodeScore(score: number, target: Uint8Array): Uint8Array {
  double.setFloat64(0, score);
  const flipped = double.getInt8(0) < 0 ? 0xff : 0;
  target[0] = double.getUint8(0) ^ (flipped | 0x80);
  for (let at = 1; at < SCORE_BYTES; at++) target[at] = double.getUint8(at) ^ flipped;
  return target;
}

function decodeScore(source: Uint8Array, start = 0): number {
  const high = wordAt(source, start);
  const flipped = ~high >> 31;
  double.setInt32(0, high ^ (flipped | (1 << 31)));
  double.setInt32(4, wordAt(source, start + 4) ^ flipped);
  return double.getFloat64(0);
}

function wordAt(source: Uint8Array, at: number): number {
  return (readShort(source, at) << 16) | readShort(source, at + 2);
}
