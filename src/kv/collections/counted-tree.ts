/**
 * A B+tree of byte strings in the records of a collection, with element counts in the inner nodes (an order statistic
 * tree). It uses only point reads, so no operation walks over the tombstones of earlier ones.
 *
 *   prefix            the only leaf of a small tree, or the anchor of a larger one; absent if the tree is empty
 *   prefix + id u48   a node (tree-node.ts)
 *
 * The anchor names the root, the first leaf (head) and the last leaf (tail), and has the element counts of both leaves.
 * An edit within the head or the tail, such as a push, therefore rewrites only that leaf and the anchor. A pop rewrites
 * only the anchor: the popped elements stay in their leaf, outside its counted range, until it is rewritten or deleted.
 * Both leave stale counts for these two leaves in their ancestors. Descents correct the first child by the head's
 * drift, and never use the count of a last child, which ends where its parent ends.
 */
import { assert, assertDefined } from '../../base/assert.js';
import type { Collection, SubKey } from './collection.js';
import type { DirectWrites } from './direct-writes.js';
import { concatenated, HEAP } from './meter.js';
import type { RecordLoader } from './record-load.js';
import { Anchor, SOLE_LEAF } from './tree-anchor.js';
import { insertAtEnd, moveInPlace, type TreeShape } from './tree-editor.js';
import {
  addToChildCount,
  build,
  childCount,
  childId,
  copyOf,
  countBefore,
  entryCount,
  entryFor,
  heightOf,
  keyStartOf,
  nodeBytesMin,
  pack,
  sizeOf,
  startOf,
  UNDERFULL_SHARE,
  whole,
  type Filling,
  type Node,
  type Part,
  type Slice,
} from './tree-node.js';

/** The size at which a node splits. Each edit copies a leaf, and smaller nodes mean more records and more levels. */
const NODE_BYTES = 1536;

/** The searches before an edit whose paths are kept for it. More edits share so many ancestors that one pass is as fast. */
const SEARCHES_MAX = 8;
/** The most elements of an edit in place. A larger edit nearly always splits or merges a node. */
const IN_PLACE_MAX = 32;

/** Work units (commands/budget.ts). The collection charges for reading and writing records. */
const WORK = { element: 10, searchedElement: 3, innerNode: 20, comparedBytesPerUnit: 4 } as const;
/** The measured costs beyond WORK. */
const SURCHARGE = { read: 120, searchedElement: 10, innerNode: 150, edit: 5, insertedElement: 5, move: 80 } as const;
/** Work units of an element that is edited in place, which only calls without a budget do. */
const IN_PLACE_WORK = 200;

/** Replaces the `count` elements from `index` on with `values`. */
export interface TreeEdit {
  readonly index: number;
  readonly count: number;
  readonly values: readonly Uint8Array[];
}

/** The insertion of an element into a sorted tree, if `delta` is positive, or else its removal. */
export interface TreeMove {
  readonly delta: number;
}

/** A stored node, with the indexes of the elements below it. The popped elements of the head have negative indexes. */
interface Visit {
  readonly id: number;
  readonly node: Node;
  readonly start: number;
  readonly end: number;
  /** The visit from which a descent came, and this node's entry there; null where the descent began. */
  readonly parent: Visit | null;
  readonly entry: number;
}

/** A new version of a stored node, which has not been written yet. */
interface Rewritten {
  readonly id: number;
  readonly before: Node;
  /** No node if all entries are gone, several after a split. */
  nodes: readonly Node[];
}

/** The children of an inner node during an edit: runs of untouched entries, and rewritten children. */
type Child = { readonly node: Node; from: number; to: number } | Rewritten;

/** The progress of one `edit` through the tree, from left to right. */
interface Pass {
  readonly edits: readonly TreeEdit[];
  /** The first edit that is not complete. */
  next: number;
  readonly filling: Filling;
}

/** Caches nodes, so a call uses one instance per tree. It leaves the collection's length and fields alone. */
export class CountedTree {
  readonly #collection: Collection;
  readonly #prefix: SubKey;
  readonly #keyBytes: number;
  readonly #nodeBytes: number;
  readonly #anchor = new Anchor();
  /** Set once an edit has replaced the head or the tail. */
  #isHeadStale = false;
  #isTailStale = false;
  /** The node last visited at each height, since the last edit. */
  #path: (Visit | undefined)[] = [];
  /** The leaves that `lowerBound` has reached since the last edit, in the order of the searches. */
  #searched: Visit[] = [];

  /**
   * No other sub-key of the collection may start with `prefix`. Inner nodes keep the first `keyBytes` of each child's
   * first element for `lowerBound`; a tree must always be opened with the same value, 0 if it is not sorted.
   */
  constructor(collection: Collection, prefix: SubKey, keyBytes = 0, nodeBytes = NODE_BYTES) {
    assert(nodeBytes >= nodeBytesMin(keyBytes) && nodeBytes <= 0xffff, 'the node size is out of range');
    this.#collection = collection;
    this.#prefix = prefix;
    this.#keyBytes = keyBytes;
    this.#nodeBytes = nodeBytes;
    const record = collection.get(prefix);
    if (record !== null && !this.#anchor.decode(record)) this.#becomeSmall(record);
  }

  get length(): number {
    return this.#anchor.length;
  }

  /** Returns a view of an element. The next index in either direction takes constant time. */
  at(index: number): Uint8Array {
    this.#collection.chargeLocal(SURCHARGE.read);
    const { node, start } = this.#leafAt(index);
    return node.subarray(startOf(node, index - start), startOf(node, index - start + 1));
  }

  /** Iterates from an index to either end. The tree must not change meanwhile. */
  *entries(from = 0, reverse = false): Generator<Uint8Array, void> {
    for (let index = from; index >= 0 && index < this.length; index += reverse ? -1 : 1) yield this.at(index);
  }

  /** Visits `count` elements from an index towards either end, as spans of their leaves. */
  visit(
    from: number,
    count: number,
    reverse: boolean,
    onElement: (leaf: Node, start: number, end: number) => void,
  ): void {
    const step = reverse ? -1 : 1;
    const stop = from + step * count;
    for (let index = from; index !== stop;) {
      const { node, start, end } = this.#leafAt(index);
      const leafStop = reverse ? Math.max(start - 1, stop) : Math.min(end, stop);
      let entry = index - start + (reverse ? 1 : 0);
      for (let near = startOf(node, entry); index !== leafStop; index += step) {
        const far = startOf(node, (entry += step));
        onElement(node, Math.min(near, far), Math.max(near, far));
        near = far;
      }
    }
  }

  /** Adds all records of the tree to a load. These are point reads, which the cache serves, unlike a scan. */
  copyTo(loader: RecordLoader): void {
    const visit = (id: number, height: number): void => {
      const key = this.#keyOf(id);
      // The load keeps the node, so it must not be borrowed.
      const node = assertDefined(this.#collection.get(key), 'a node of a tree is missing');
      loader.addStored(key, 0, node);
      if (height === 0) return;
      for (let entry = 0; entry < entryCount(node); entry++) visit(childId(node, entry), height - 1);
    };
    const first = this.#collection.get(this.#prefix);
    if (first !== null) loader.addStored(this.#prefix, 0, first);
    if (this.#anchor.height > 0) visit(this.#anchor.rootId, this.#anchor.height);
  }

  /** Searches `count` elements from an index towards either end. Returns the index of the first equal one, or -1. */
  find(value: Uint8Array, from: number, count: number, reverse: boolean): number {
    const step = reverse ? -1 : 1;
    const stop = reverse ? Math.max(from - count, -1) : Math.min(from + count, this.length);
    let index = from;
    while (reverse ? index > stop : index < stop) {
      const { node, start, end } = this.#leafAt(index);
      const leafStop = reverse ? Math.max(start - 1, stop) : Math.min(end, stop);
      const first = index;
      for (; index !== leafStop; index += step) {
        const at = startOf(node, index - start);
        const next = startOf(node, index - start + 1);
        if (next - at === value.length && this.#compare(node, at, next, value, value.length) === 0) break;
      }
      this.#collection.charge(WORK.searchedElement * Math.abs(index - first));
      this.#collection.chargeLocal(SURCHARGE.searchedElement * Math.abs(index - first));
      if (index !== leafStop) return index;
    }
    return -1;
  }

  /** In a tree of distinct elements in byte order: the index of the first one that is not below `key`, or `length`. */
  lowerBound(key: Uint8Array): number {
    if (this.length === 0) return 0;
    let visit = this.#root();
    while (heightOf(visit.node) > 0) {
      const entry = this.#entryCovering(visit.node, key);
      const drift = entry > 0 && visit.start === 0 ? this.#anchor.headCount - this.#anchor.headCounted : 0;
      const start = visit.start + countBefore(visit.node, entry) + drift;
      visit = this.#child(visit, entry, start);
    }
    if (this.#searched.length < SEARCHES_MAX) this.#searched.push(visit);
    const { node } = visit;
    let low = Math.max(0, -visit.start);
    let high = visit.end - visit.start;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#compare(node, startOf(node, middle), startOf(node, middle + 1), key, key.length) < 0) low = middle + 1;
      else high = middle;
    }
    this.#collection.charge(WORK.innerNode);
    return visit.start + low;
  }

  /** Applies moves of distinct elements, in ascending order, to a sorted tree. */
  move<Move extends TreeMove>(moves: readonly Move[], elementOf: (move: Move) => Uint8Array): void {
    if (moves.length === 0 || this.#moveInPlace(moves, elementOf)) return;
    const edits: TreeEdit[] = [];
    for (const move of moves) {
      const element = elementOf(move);
      const index = this.lowerBound(element);
      this.#collection.chargeLocal(SURCHARGE.move);
      edits.push(move.delta > 0 ? { index, count: 0, values: [element] } : { index, count: 1, values: [] });
    }
    this.edit(edits);
  }

  #mutableNodes(elements: number): DirectWrites | null {
    if (this.#anchor.height === 0 || elements > IN_PLACE_MAX) return null;
    return this.#collection.mutableNodes(this.#prefix, this.#nodeBytes);
  }

  #moveInPlace<Move extends TreeMove>(moves: readonly Move[], elementOf: (move: Move) => Uint8Array): boolean {
    const writes = this.#mutableNodes(moves.length);
    if (writes === null) return false;
    const anchor = this.#anchor;
    const { headCount, headCounted, tailCount } = anchor;
    const shape: TreeShape = { anchor, keyBytes: this.#keyBytes, nodeBytes: this.#nodeBytes };
    const { mark } = writes;
    let growth = 0;
    this.#forgetVisits();
    for (const move of moves) {
      this.#collection.charge(IN_PLACE_WORK);
      growth += move.delta > 0 ? 1 : -1;
      if (moveInPlace(writes, shape, elementOf(move), move.delta > 0, moves.length === 1)) continue;
      writes.rollBack(mark);
      Object.assign(anchor, { headCount, headCounted, tailCount });
      return false;
    }
    const keepsEnds =
      headCount === anchor.headCount && headCounted === anchor.headCounted && tailCount === anchor.tailCount;
    if (growth === 0 && keepsEnds) return true;
    anchor.length += growth;
    this.#writeAnchor();
    return true;
  }

  insert(index: number, values: readonly Uint8Array[]): void {
    if (values.length > 0) this.edit([{ index, count: 0, values }]);
  }

  /** Removes a range. Leaves that lie within it are deleted without being read. */
  remove(index: number, count: number): void {
    if (count > 0) this.edit([{ index, count, values: [] }]);
  }

  replace(index: number, value: Uint8Array): void {
    this.edit([{ index, count: 1, values: [value] }]);
  }

  clear(): void {
    this.remove(0, this.length);
  }

  /**
   * Applies edits in one pass, which copies each affected node once. Their indexes refer to the tree before the call,
   * and their ranges ascend without overlapping.
   */
  edit(edits: readonly TreeEdit[]): void {
    const [first] = edits;
    if (first === undefined) return;
    let length = this.length;
    let end = 0;
    let inserted = 0;
    for (const { index, count, values } of edits) {
      assert(index >= end && count >= 0 && index + count <= this.length, 'an edit of a tree is out of range');
      this.#collection.chargeLocal(SURCHARGE.edit);
      end = index + count;
      inserted += values.length;
      length += values.length - count;
    }
    this.#collection.charge(WORK.element * (edits.length + inserted));
    this.#collection.hold(2 * HEAP.slot * inserted);

    if (this.#anchor.height > 0 && ((edits.length === 1 && this.#editAtEnd(first)) || this.#editSearched(edits))) {
      this.#anchor.length = length;
      this.#forgetVisits();
      return this.#writeAnchor();
    }
    const filling = first.index === this.length ? 'from-left' : end === 0 ? 'from-right' : 'evenly';
    const pass: Pass = { edits, next: 0, filling };
    let root: Rewritten;
    if (this.length > 0) root = this.#rewrite(this.#root(), pass);
    else {
      const values =
        edits.length === 1
          ? first.values
          : concatenated(
              edits.map((edit) => edit.values),
              this.#collection,
            );
      root = { id: SOLE_LEAF, before: new Uint8Array(0), nodes: this.#pack(0, values, filling) };
    }
    this.#anchor.length = length;
    this.#forgetVisits();
    this.#replaceRoot(root, filling);
  }

  #forgetVisits(): void {
    if (this.#path.length > 0) this.#path = [];
    if (this.#searched.length > 0) this.#searched = [];
  }

  #pack(height: number, parts: readonly Part[], filling: Filling): Node[] {
    return pack(height, parts, this.#nodeBytes, filling, this.#collection);
  }

  #keyOf(id: number): SubKey {
    const high = Math.floor(id / 2 ** 24);
    const low = id - high * 2 ** 24;
    return (
      this.#prefix +
      String.fromCharCode(high >> 16, (high >> 8) & 0xff, high & 0xff, low >> 16, (low >> 8) & 0xff, low & 0xff)
    );
  }

  #read(id: number, height: number): Node {
    const cached = this.#path[height];
    if (cached?.id === id) return cached.node;
    const key = this.#keyOf(id);
    // Elements are views of their leaf, but nothing of an inner node outlives the call.
    const node = height === 0 ? this.#collection.get(key) : this.#collection.borrow(key);
    return assertDefined(node, 'a node of a tree is missing');
  }

  /** Reads the entries of a node, without popped elements. */
  #readLive(id: number, height: number): Slice {
    const node = this.#read(id, height);
    const from = this.#anchor.headPopped;
    if (id === this.#anchor.headId && !this.#isHeadStale) return { node, from, to: from + this.#anchor.headCount };
    return id === this.#anchor.tailId && !this.#isTailStale
      ? { node, from: 0, to: this.#anchor.tailCount }
      : whole(node);
  }

  #visit(id: number, height: number, start: number, end: number, parent: Visit | null = null, entry = 0): Visit {
    const popped = id === this.#anchor.headId ? this.#anchor.headPopped : 0;
    const visit = { id, node: this.#read(id, height), start: start - popped, end, parent, entry };
    this.#path[height] = visit;
    return visit;
  }

  #root(): Visit {
    return this.#visit(this.#anchor.rootId, this.#anchor.height, 0, this.length);
  }

  #head(): Visit {
    return this.#visit(this.#anchor.headId, 0, 0, this.#anchor.headCount);
  }

  #tail(): Visit {
    return this.#visit(this.#anchor.tailId, 0, this.length - this.#anchor.tailCount, this.length);
  }

  #child(parent: Visit, entry: number, start: number): Visit {
    this.#collection.charge(WORK.innerNode);
    this.#collection.chargeLocal(SURCHARGE.innerNode);
    const { node } = parent;
    const end = this.#endOfChild(parent, entry, start);
    return this.#visit(childId(node, entry), heightOf(node) - 1, start, end, parent, entry);
  }

  #endOfChild(parent: Visit, entry: number, start: number): number {
    if (entry === entryCount(parent.node) - 1) return parent.end;
    return (
      start + childCount(parent.node, entry) + (start === 0 ? this.#anchor.headCount - this.#anchor.headCounted : 0)
    );
  }

  #leafAt(index: number): Visit {
    const last = this.#path[0];
    assert(index >= 0 && index < this.length, 'an index of a tree is out of range');
    if (last !== undefined && index >= last.start && index < last.end) return last;
    if (index < this.#anchor.headCount) return this.#head();
    if (index >= this.length - this.#anchor.tailCount) return this.#tail();
    let visit = this.#path.find((at) => at !== undefined && index >= at.start && index < at.end) ?? this.#root();
    while (heightOf(visit.node) > 0) {
      let [entry, start] = [0, visit.start];
      for (let end = this.#endOfChild(visit, 0, start); end <= index; end = this.#endOfChild(visit, ++entry, end)) {
        start = end;
      }
      visit = this.#child(visit, entry, start);
    }
    return visit;
  }

  /** Compares a range of a node with the first `keyLength` bytes of `key`. */
  #compare(node: Node, start: number, end: number, key: Uint8Array, keyLength: number): number {
    const shared = Math.min(end - start, keyLength);
    let at = 0;
    while (at < shared && node[start + at] === key[at]) at++;
    if (at > 32) this.#collection.charge(Math.floor(at / WORK.comparedBytesPerUnit));
    return at < shared ? (node[start + at] as number) - (key[at] as number) : end - start - keyLength;
  }

  /** The last child whose first element is not above `key`, or else the first child, whose separator may be stale. */
  #entryCovering(node: Node, key: Uint8Array): number {
    const keyLength = Math.min(key.length, this.#keyBytes);
    let low = 0;
    let high = entryCount(node) - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      let order = this.#compare(node, keyStartOf(node, middle), startOf(node, middle + 1), key, keyLength);
      if (order === 0 && keyLength === this.#keyBytes) {
        // The separator may be truncated, so only the element itself can break the tie.
        let below = this.#read(childId(node, middle), heightOf(node) - 1);
        while (heightOf(below) > 0) below = this.#read(childId(below, 0), heightOf(below) - 1);
        order = this.#compare(below, startOf(below, 0), startOf(below, 1), key, key.length);
      }
      if (order <= 0) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** Applies an edit that stays within the head or the tail and changes no inner node. Returns false for any other. */
  #editAtEnd(edit: TreeEdit): boolean {
    const { index, count, values } = edit;
    const isHead = index < this.#anchor.headCount && index + count <= this.#anchor.headCount;
    // The tail's first element is its separator.
    if (!isHead && index <= this.length - this.#anchor.tailCount) return false;
    const remaining = (isHead ? this.#anchor.headCount : this.#anchor.tailCount) - count + values.length;
    if (remaining === 0) return false;
    if (values.length === 0 && (isHead ? index === 0 : index + count === this.length)) {
      if (isHead) this.#anchor.headPopped += count;
    } else if (!this.#insertInPlace(edit, isHead)) {
      const leaf = isHead ? this.#head() : this.#tail();
      const parts = this.#editedLeaf(leaf, { edits: [edit], next: 0, filling: 'evenly' });
      if (sizeOf(parts) > this.#nodeBytes) return false;
      this.#collection.set(this.#keyOf(leaf.id), build(0, parts));
      if (isHead) this.#anchor.headPopped = 0;
    }
    if (isHead) this.#anchor.headCount = remaining;
    else this.#anchor.tailCount = remaining;
    return true;
  }

  #insertInPlace({ count: removed, index, values }: TreeEdit, isHead: boolean): boolean {
    const writes = removed === 0 ? this.#mutableNodes(values.length) : null;
    if (writes === null) return false;
    const id = isHead ? this.#anchor.headId : this.#anchor.tailId;
    const count = isHead ? this.#anchor.headCount : this.#anchor.tailCount;
    const at = isHead ? index : index - (this.length - count);
    return insertAtEnd(writes, { at, count, id, nodeBytes: this.#nodeBytes }, values);
  }

  /**
   * Applies edits along the paths of the searches that found their indexes, if they change only counts in the inner nodes.
   * Returns false for any others. The records and the charges equal those of `#rewrite`, as feature level 2 requires.
   */
  #editSearched(edits: readonly TreeEdit[]): boolean {
    const searched = this.#searched;
    if (searched.length !== edits.length) return false;
    for (let at = 0; at < edits.length; at++) {
      const { count, index } = edits[at] as TreeEdit;
      const { end, id, start } = searched[at] as Visit;
      // A leaf's first element is its separator, and the ancestors' counts of the head and the tail may be stale.
      if (index <= start || index + count >= end || id === this.#anchor.headId || id === this.#anchor.tailId)
        return false;
    }
    const visits: Visit[] = [];
    const nodes: Node[] = [];
    for (const pass: Pass = { edits, next: 0, filling: 'evenly' }; pass.next < edits.length;) {
      const leaf = searched[pass.next] as Visit;
      const parts = this.#editedLeaf(leaf, pass);
      const size = sizeOf(parts);
      if (size > this.#nodeBytes || size < this.#nodeBytes * UNDERFULL_SHARE) return false;
      visits.push(leaf);
      nodes.push(build(0, parts));
    }
    // The lists grow level by level, so the children of one parent are adjacent.
    const growths = nodes.map((node, at) => entryCount(node) - entryCount((visits[at] as Visit).node));
    for (let at = 0, visit = visits[0] as Visit; visit.parent !== null; visit = visits[++at] as Visit) {
      this.#revisit(visit);
      if (visit.parent.id !== (visits[visits.length - 1] as Visit).id) {
        visits.push(visit.parent);
        nodes.push(copyOf(visit.parent.node));
        growths.push(0);
      }
      const [last, growth] = [visits.length - 1, growths[at] as number];
      addToChildCount(nodes[last] as Node, visit.entry, growth);
      growths[last] = (growths[last] as number) + growth;
    }
    for (let at = 0; at < visits.length; at++) {
      this.#collection.set(this.#keyOf((visits[at] as Visit).id), nodes[at] as Node);
    }
    return true;
  }

  /** Charges what `#child` would for a node that is already at hand. */
  #revisit(visit: Visit): void {
    const height = heightOf(visit.node);
    this.#collection.charge(WORK.innerNode);
    if (this.#path[height]?.id !== visit.id) this.#collection.chargeRead(visit.node);
    this.#path[height] = visit;
  }

  /** The next edit, if it starts before `end`. An append belongs to the last node of each level. */
  #editBefore(end: number, pass: Pass): TreeEdit | undefined {
    const edit = pass.edits[pass.next];
    return edit !== undefined && (edit.index < end || end === this.length) ? edit : undefined;
  }

  #rewrite(visit: Visit, pass: Pass): Rewritten {
    const { id, node } = visit;
    this.#noteReplaced(id);
    const parts = heightOf(node) === 0 ? this.#editedLeaf(visit, pass) : this.#editedInner(visit, pass);
    return { id, before: node, nodes: this.#pack(heightOf(node), parts, pass.filling) };
  }

  #editedLeaf({ node, start, end }: Visit, pass: Pass): Part[] {
    const parts: Part[] = [];
    let kept = Math.max(0, start);
    for (let edit = this.#editBefore(end, pass); edit !== undefined; edit = this.#editBefore(end, pass)) {
      if (edit.index > kept) parts.push({ node, from: kept - start, to: edit.index - start });
      for (const value of edit.index >= start ? edit.values : []) {
        this.#collection.chargeLocal(SURCHARGE.insertedElement);
        parts.push(value);
      }
      kept = edit.index + edit.count;
      if (kept > end) break;
      pass.next++;
    }
    if (kept < end) parts.push({ node, from: kept - start, to: end - start });
    return parts;
  }

  #editedInner(visit: Visit, pass: Pass): Part[] {
    const { node } = visit;
    const entries = entryCount(node);
    const children: Child[] = [];
    let untouched = 0;
    for (let entry = 0, start = visit.start; entry < entries && pass.next < pass.edits.length; entry++) {
      const end = this.#endOfChild(visit, entry, start);
      const edit = this.#editBefore(end, pass);
      if (edit !== undefined) {
        if (untouched < entry) children.push({ node, from: untouched, to: entry });
        untouched = entry + 1;
        const isCovered = edit.index + edit.count >= end && edit.index + Math.sign(edit.values.length) <= start;
        const isAppendedTo = end === this.length && pass.next + 1 < pass.edits.length;
        if (isCovered && !isAppendedTo) {
          this.#deleteSubtree(childId(node, entry), heightOf(node) - 1);
          if (edit.index + edit.count === end) pass.next++;
        } else {
          const child = this.#rewrite(this.#child(visit, entry, start), pass);
          if (child.nodes.length > 0) children.push(child);
          else this.#delete(child.id);
        }
      }
      start = end;
    }
    if (untouched < entries) children.push({ node, from: untouched, to: entries });

    for (let at = 0; at < children.length; at++) {
      if (this.#isUnderfull(children[at] as Child) && !this.#merge(children, at, -1)) this.#merge(children, at, 1);
    }
    const parts: Part[] = [];
    for (const child of children) {
      if ('nodes' in child) this.#write(child, parts);
      else if (child.from < child.to) parts.push(child);
    }
    return parts;
  }

  #isUnderfull(child: Child): boolean {
    if (!('nodes' in child) || child.nodes.length !== 1) return false;
    const { length } = child.nodes[0] as Node;
    return length < child.before.length && length < this.#nodeBytes * UNDERFULL_SHARE;
  }

  /** Lets the child at `at` absorb its neighbour on one side, if both fit into one node. */
  #merge(children: readonly Child[], at: number, side: -1 | 1): boolean {
    const child = children[at] as Rewritten;
    const node = child.nodes[0] as Node;
    const height = heightOf(node);
    let next = at + side;
    while (isSpent(children[next])) next += side;
    const neighbour = children[next];
    if (neighbour === undefined || ('nodes' in neighbour && neighbour.nodes.length > 1)) return false;

    const id =
      'nodes' in neighbour ? neighbour.id : childId(neighbour.node, side < 0 ? neighbour.to - 1 : neighbour.from);
    const other = 'nodes' in neighbour ? whole(neighbour.nodes[0] as Node) : this.#readLive(id, height);
    const parts = side < 0 ? [other, whole(node)] : [whole(node), other];
    if (sizeOf(parts) > this.#nodeBytes) return false;
    child.nodes = [build(height, parts)];
    this.#delete(id);
    if ('nodes' in neighbour) neighbour.nodes = [];
    else if (side < 0) neighbour.to--;
    else neighbour.from++;
    return true;
  }

  /** Stores the new nodes, and adds their entries to `entries`. A node that a split left as it was is not written. */
  #write({ id, before, nodes }: Rewritten, entries: Part[]): void {
    const heir = id === SOLE_LEAF ? -1 : Math.max(nodes.indexOf(before), 0);
    for (let at = 0; at < nodes.length; at++) {
      const node = nodes[at] as Node;
      const nodeId = at === heir ? id : this.#anchor.nextId++;
      if (at !== heir || node !== before) this.#collection.set(this.#keyOf(nodeId), node);
      entries.push(entryFor(nodeId, node, this.#keyBytes));
    }
  }

  #noteReplaced(id: number): void {
    if (id === this.#anchor.headId) this.#isHeadStale = true;
    if (id === this.#anchor.tailId) this.#isTailStale = true;
  }

  #delete(id: number): void {
    this.#noteReplaced(id);
    this.#collection.delete(this.#keyOf(id));
  }

  #deleteSubtree(id: number, height: number): void {
    if (height > 0) {
      const node = this.#read(id, height);
      for (let entry = 0; entry < entryCount(node); entry++) this.#deleteSubtree(childId(node, entry), height - 1);
    }
    this.#delete(id);
  }

  /** Ends an edit: adds levels above a root that has split, and removes roots with a single child. */
  #replaceRoot(rewritten: Rewritten, filling: Filling): void {
    let root = rewritten;
    while (root.nodes.length > 1) {
      const entries: Part[] = [];
      this.#write(root, entries);
      const nodes = this.#pack(heightOf(root.nodes[0] as Node) + 1, entries, filling);
      root = { id: this.#anchor.nextId++, before: root.before, nodes };
    }
    let { id } = root;
    let node = root.nodes[0];
    while (node !== undefined && heightOf(node) > 0 && entryCount(node) === 1) {
      this.#delete(id);
      id = childId(node, 0);
      node = build(heightOf(node) - 1, [this.#readLive(id, heightOf(node) - 1)]);
    }
    if (node === undefined || heightOf(node) === 0) {
      if (id !== SOLE_LEAF) this.#delete(id);
      if (node === undefined) this.#collection.delete(this.#prefix);
      else this.#collection.set(this.#prefix, node);
      return this.#becomeSmall(node);
    }
    if (id === root.id) this.#collection.set(this.#keyOf(id), node);
    if (this.#isHeadStale || this.#anchor.height === 0) {
      [this.#anchor.headId, this.#anchor.headCount] = this.#outermostLeaf(node, false);
      this.#anchor.headCounted = this.#anchor.headCount;
      this.#anchor.headPopped = 0;
    }
    if (this.#isTailStale || this.#anchor.height === 0)
      [this.#anchor.tailId, this.#anchor.tailCount] = this.#outermostLeaf(node, true);
    this.#isHeadStale = this.#isTailStale = false;
    this.#anchor.rootId = id;
    this.#anchor.height = heightOf(node);
    this.#writeAnchor();
  }

  #outermostLeaf(root: Node, isLast: boolean): [id: number, count: number] {
    for (let node = root; ;) {
      const entry = isLast ? entryCount(node) - 1 : 0;
      if (heightOf(node) === 1) return [childId(node, entry), childCount(node, entry)];
      node = this.#read(childId(node, entry), heightOf(node) - 1);
    }
  }

  #becomeSmall(leaf: Node | undefined): void {
    this.#anchor.reset(leaf === undefined ? 0 : entryCount(leaf));
    this.#path =
      leaf === undefined ? [] : [{ id: SOLE_LEAF, node: leaf, start: 0, end: this.length, parent: null, entry: 0 }];
  }

  #writeAnchor(): void {
    this.#collection.set(this.#prefix, this.#anchor.encode());
  }
}

/** True for a child that merges have used up. */
function isSpent(child: Child | undefined): boolean {
  return child !== undefined && ('nodes' in child ? child.nodes.length === 0 : child.from === child.to);
}
