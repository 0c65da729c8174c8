/**
 * Edits the nodes of a CountedTree in place. It gives up where a node would split or merge, or a leaf has popped
 * elements, and the caller then rolls back and copies the nodes.
 *
 * Invariant: the records equal those of `CountedTree.edit`, byte for byte. The leader's projection and older replicas
 * copy the nodes, and the state digest covers them.
 */
import { recordOf, type DirectWrites, type NodeRef } from './direct-writes.js';
import type { Anchor } from './tree-anchor.js';
import {
  childCount,
  childId,
  entryCount,
  entryFor,
  findKey,
  heightOf,
  OFFSET_BYTES,
  startOf,
  UNDERFULL_SHARE,
} from './tree-node.js';

/** A tree with inner nodes. An edit in place changes the counts of the head and the tail in `anchor`. */
export interface TreeShape {
  readonly anchor: Anchor;
  readonly keyBytes: number;
  readonly nodeBytes: number;
}

interface Step extends NodeRef {
  /** The entry of the node through which the search leads. */
  at: number;
}

const NO_NODE = new Uint8Array(0);

function newStep(): Step {
  return { id: 0, bytes: NO_NODE, length: 0, mutable: null, at: 0 };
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
  if (!writes.read(id, leaf) || entryCount(leaf.bytes) !== count) return false;
  let bytes = leaf.length;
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
  if (!search(writes, tree, element, !isInsertion)) return false;
  const { at, id } = leaf;
  const isHead = id === tree.anchor.headId;
  const isTail = id === tree.anchor.tailId;
  const staysAtEnd = isAlone && (isHead || (isTail && at > 0));
  // A pop leaves its element in the leaf.
  if (!isInsertion && staysAtEnd && at === (isHead ? 0 : tree.anchor.tailCount - 1)) return false;
  if (!keepsShape(tree, leaf, (isInsertion ? 1 : -1) * (OFFSET_BYTES + element.length))) return false;
  writes.splice(leaf, at, isInsertion ? null : element, isInsertion ? element : null);
  const count = entryCount(leaf.bytes);
  if (isHead) tree.anchor.headCount = count;
  if (isTail) tree.anchor.tailCount = count;
  if (staysAtEnd) return true;
  if (isHead) tree.anchor.headCounted = count;
  return updateAncestors(writes, tree, isHead || at === 0);
}

/** False if a node that grows by `bytes` splits, or may merge. */
function keepsShape({ anchor, nodeBytes }: TreeShape, { id, length }: Step, bytes: number): boolean {
  const size = length + bytes;
  return size <= nodeBytes && (bytes >= 0 || id === anchor.rootId || size >= nodeBytes * UNDERFULL_SHARE);
}

/** Gives the leaf's ancestors its count, and with `hasNewFirst` its separator. */
function updateAncestors(writes: DirectWrites, tree: TreeShape, hasNewFirst: boolean): boolean {
  const parent = path[1] as Step;
  const growth = entryCount(leaf.bytes) - childCount(parent.bytes, parent.at);
  for (let height = 1, isStale = hasNewFirst; height <= tree.anchor.height; height++) {
    const step = path[height] as Step;
    if (!isStale) {
      writes.addToChildCount(step, step.at, growth);
      continue;
    }
    const child = path[height - 1] as Step;
    const node = recordOf(step);
    const before = new Uint8Array(node.subarray(startOf(node, step.at), startOf(node, step.at + 1)));
    const after = entryFor(child.id, recordOf(child), tree.keyBytes);
    if (!keepsShape(tree, step, after.length - before.length)) return false;
    writes.splice(step, step.at, before, after);
    isStale = step.at === 0;
  }
  return true;
}

/** Sets `path` to the first element that is not below `key`, or to the end of the tail. Gives up unless `isPresent` is right. */
function search(writes: DirectWrites, tree: TreeShape, key: Uint8Array, isPresent: boolean): boolean {
  while (path.length <= tree.anchor.height) path.push(newStep());
  let id = tree.anchor.rootId;
  for (let height = tree.anchor.height; height > 0; height--) {
    const step = path[height] as Step;
    if (!writes.read(id, step) || !chooseChild(writes, step, key, tree.keyBytes)) return false;
    id = childId(step.bytes, step.at);
  }
  if (!readLeaf(writes, tree, id)) return false;
  const found = findKey(leaf.bytes, leaf.length, 0, key, key.length);
  if (found >= 0 !== isPresent) return false;
  leaf.at = isPresent ? found : ~found;
  return leaf.at < entryCount(leaf.bytes) || id === tree.anchor.tailId || toNextLeaf(writes, tree);
}

function readLeaf(writes: DirectWrites, tree: TreeShape, id: number): boolean {
  if (!writes.read(id, leaf)) return false;
  const count = entryCount(leaf.bytes);
  return (
    (id !== tree.anchor.headId || count === tree.anchor.headCount) &&
    (id !== tree.anchor.tailId || count === tree.anchor.tailCount)
  );
}

/** Chooses the last child whose first element is not above `key`, or else the first child. */
function chooseChild(writes: DirectWrites, step: Step, key: Uint8Array, keyBytes: number): boolean {
  const { bytes } = step;
  const found = findKey(bytes, step.length, 1, key, Math.min(key.length, keyBytes));
  step.at = found < 0 ? ~found - 1 : found;
  if (found < 0 || key.length < keyBytes) return true;
  // The separators may be truncated, so only the first leaf below each child can break the tie.
  step.at = 0;
  for (let high = entryCount(bytes) - 1; step.at < high;) {
    const middle = (step.at + high + 1) >> 1;
    if (!writes.read(childId(bytes, middle), aside)) return false;
    while (heightOf(aside.bytes) > 0) if (!writes.read(childId(aside.bytes, 0), aside)) return false;
    if (findKey(aside.bytes, aside.length, 0, key, key.length) === ~0) high = middle - 1;
    else step.at = middle;
  }
  return true;
}

function toNextLeaf(writes: DirectWrites, tree: TreeShape): boolean {
  let height = 1;
  let step = path[height] as Step;
  while (++step.at === entryCount(step.bytes)) step = path[++height] as Step;
  while (--height > 0) {
    const id = childId(step.bytes, step.at);
    step = path[height] as Step;
    step.at = 0;
    if (!writes.read(id, step)) return false;
  }
  leaf.at = 0;
  return readLeaf(writes, tree, childId(step.bytes, step.at));
}
