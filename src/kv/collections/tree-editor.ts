/**
 * Edits the nodes of a CountedTree in place. It gives up where a node would split or merge, or a leaf has popped
 * elements, and the caller then rolls back and copies the nodes.
 *
 * Invariant: the records equal those of `CountedTree.edit`, byte for byte. The leader's projection and older replicas
 * copy the nodes, and the state digest covers them.
 */
import type { DirectWrites, NodeRef } from './direct-writes.js';
import {
  childCount,
  childId,
  compareKey,
  entryCount,
  entryFor,
  heightOf,
  OFFSET_BYTES,
  startOf,
  UNDERFULL_SHARE,
} from './tree-node.js';

/** The parameters of a tree with inner nodes, and the fields of its anchor that an edit in place reads or changes. */
export interface TreeShape {
  readonly keyBytes: number;
  readonly nodeBytes: number;
  readonly height: number;
  readonly rootId: number;
  readonly headId: number;
  readonly tailId: number;
  headCount: number;
  headCounted: number;
  tailCount: number;
}

interface Step extends NodeRef {
  /** The entry of the node through which the search leads. */
  at: number;
}

const NO_NODE = new Uint8Array(0);

function newStep(): Step {
  return { id: 0, node: NO_NODE, entry: -1, at: 0 };
}

/** The path of the last search, by height. */
const path: Step[] = [newStep()];
const leaf = path[0] as Step;
const aside = newStep();

/** Inserts values into the head or the tail, which has `count` elements. Ancestors keep their stale counts. */
export function insertAtEnd(
  writes: DirectWrites,
  { at, count, id, nodeBytes }: Readonly<Record<'at' | 'count' | 'id' | 'nodeBytes', number>>,
  values: readonly Uint8Array[],
): boolean {
  if (!writes.read(id, leaf) || entryCount(leaf.node) !== count) return false;
  let bytes = leaf.node.length;
  for (const { length } of values) bytes += OFFSET_BYTES + length;
  if (bytes > nodeBytes) return false;
  for (let next = 0; next < values.length; next++) writes.splice(leaf, at + next, null, values[next] as Uint8Array);
  return true;
}

/**
 * Inserts an element into a sorted tree, or removes it. The elements of one edit must come in ascending order, so that
 * each insertion finds the successor that it had before the edit. `isAlone` is true for an edit of one element.
 */
export function moveInPlace(
  writes: DirectWrites,
  tree: TreeShape,
  element: Uint8Array,
  isInsertion: boolean,
  isAlone: boolean,
): boolean {
  if (!search(writes, tree, element)) return false;
  const { at, id } = leaf;
  const isHead = id === tree.headId;
  const isTail = id === tree.tailId;
  const staysAtEnd = isAlone && (isHead || (isTail && at > 0));
  if (!isInsertion) {
    // A pop leaves its element in the leaf.
    if (staysAtEnd && at === (isHead ? 0 : tree.tailCount - 1)) return false;
    if (at === entryCount(leaf.node) || compareKey(leaf.node, at, element, element.length) !== 0) return false;
  }
  if (!keepsShape(tree, leaf, (isInsertion ? 1 : -1) * (OFFSET_BYTES + element.length))) return false;
  writes.splice(leaf, at, isInsertion ? null : element, isInsertion ? element : null);
  const count = entryCount(leaf.node);
  if (isHead) tree.headCount = count;
  if (isTail) tree.tailCount = count;
  if (staysAtEnd) return true;
  if (isHead) tree.headCounted = count;
  return updateAncestors(writes, tree, isHead || at === 0);
}

/** False if a node that grows by `bytes` splits, or may merge. */
function keepsShape({ nodeBytes, rootId }: TreeShape, { id, node }: Step, bytes: number): boolean {
  const size = node.length + bytes;
  return size <= nodeBytes && (bytes >= 0 || id === rootId || size >= nodeBytes * UNDERFULL_SHARE);
}

/** Gives the leaf's ancestors its count, and with `hasNewFirst` its separator. */
function updateAncestors(writes: DirectWrites, tree: TreeShape, hasNewFirst: boolean): boolean {
  const parent = path[1] as Step;
  const growth = entryCount(leaf.node) - childCount(parent.node, parent.at);
  for (let height = 1, isStale = hasNewFirst; height <= tree.height; height++) {
    const step = path[height] as Step;
    if (!isStale) {
      writes.addToChildCount(step, step.at, growth);
      continue;
    }
    const child = path[height - 1] as Step;
    const before = new Uint8Array(step.node.subarray(startOf(step.node, step.at), startOf(step.node, step.at + 1)));
    const after = entryFor(child.id, child.node, tree.keyBytes);
    if (!keepsShape(tree, step, after.length - before.length)) return false;
    writes.splice(step, step.at, before, after);
    isStale = step.at === 0;
  }
  return true;
}

/** Sets `path` to the first element that is not below `key`, or to the end of the tail. */
function search(writes: DirectWrites, tree: TreeShape, key: Uint8Array): boolean {
  while (path.length <= tree.height) path.push(newStep());
  let id = tree.rootId;
  for (let height = tree.height; height > 0; height--) {
    const step = path[height] as Step;
    if (!writes.read(id, step) || !chooseChild(writes, step, key, tree.keyBytes)) return false;
    id = childId(step.node, step.at);
  }
  if (!readLeaf(writes, tree, id)) return false;
  const { node } = leaf;
  const count = entryCount(node);
  let low = 0;
  for (let high = count; low < high;) {
    const middle = (low + high) >> 1;
    if (compareKey(node, middle, key, key.length) < 0) low = middle + 1;
    else high = middle;
  }
  leaf.at = low;
  return low < count || id === tree.tailId || toNextLeaf(writes, tree);
}

function readLeaf(writes: DirectWrites, tree: TreeShape, id: number): boolean {
  if (!writes.read(id, leaf)) return false;
  const count = entryCount(leaf.node);
  return (id !== tree.headId || count === tree.headCount) && (id !== tree.tailId || count === tree.tailCount);
}

/** Chooses the last child whose first element is not above `key`, or else the first child. */
function chooseChild(writes: DirectWrites, step: Step, key: Uint8Array, keyBytes: number): boolean {
  const { node } = step;
  const keyLength = Math.min(key.length, keyBytes);
  let low = 0;
  for (let high = entryCount(node) - 1; low < high;) {
    const middle = (low + high + 1) >> 1;
    let order = compareKey(node, middle, key, keyLength);
    if (order === 0 && keyLength === keyBytes) {
      // The separator may be truncated, so only the element itself can break the tie.
      if (!writes.read(childId(node, middle), aside)) return false;
      while (heightOf(aside.node) > 0) if (!writes.read(childId(aside.node, 0), aside)) return false;
      order = compareKey(aside.node, 0, key, key.length);
    }
    if (order <= 0) low = middle;
    else high = middle - 1;
  }
  step.at = low;
  return true;
}

function toNextLeaf(writes: DirectWrites, tree: TreeShape): boolean {
  let height = 1;
  let step = path[height] as Step;
  while (++step.at === entryCount(step.node)) step = path[++height] as Step;
  while (--height > 0) {
    const id = childId(step.node, step.at);
    step = path[height] as Step;
    step.at = 0;
    if (!writes.read(id, step)) return false;
  }
  leaf.at = 0;
  return readLeaf(writes, tree, childId(step.node, step.at));
}
