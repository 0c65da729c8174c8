/**
 * The nodes of a CountedTree. A node is an array of byte strings in one buffer, with big-endian numbers:
 *
 *   height u8 | n u16 | (n - 1) × u16: the start of each entry after the first, within the payload | payload
 *
 * The entries of a leaf (height 0) are elements. Only a leaf with a single element exceeds the node size, so no offset
 * overflows. An entry of an inner node describes a child: `id u48 | count u40 | separator`.
 */
import { ALLOCATION_WORK, type Meter } from './meter.js';
import { allocateRecord } from './record-slabs.js';

export type Node = Uint8Array;

/** Consecutive entries of an existing node. */
export interface Slice {
  readonly node: Node;
  readonly from: number;
  readonly to: number;
}

/** Material for a new node: one new entry, or entries to copy. */
export type Part = Uint8Array | Slice;

/** The end from which `pack` fills nodes completely; 'evenly' leaves room in each node. */
export type Filling = 'from-left' | 'from-right' | 'evenly';

const ID_BYTES = 6;
const COUNT_BYTES = 5;
const SEPARATOR_AT = ID_BYTES + COUNT_BYTES;
export const OFFSET_BYTES = 2;
/** A node that shrinks below this share of the node size merges with a neighbour that has room. */
export const UNDERFULL_SHARE = 1 / 3;
/** The size of a node is this plus, for each entry, its bytes and OFFSET_BYTES. */
const OVERHEAD_BYTES = 1;
/** Below this length, a loop copies faster than `set` with a new view. */
const LOOP_COPY_BYTES = 48;
const MEASURED_PART_WORK = 5;

export function readShort(bytes: Uint8Array, at: number): number {
  return ((bytes[at] as number) << 8) | (bytes[at + 1] as number);
}

export function writeShort(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >> 8;
  bytes[at + 1] = value;
}

function readWord(bytes: Uint8Array, at: number): number {
  return ((readShort(bytes, at) << 16) | readShort(bytes, at + 2)) >>> 0;
}

function writeWord(bytes: Uint8Array, at: number, value: number): void {
  writeShort(bytes, at, value >>> 16);
  writeShort(bytes, at + 2, value & 0xffff);
}

/** The high bytes are nearly always 0, and then the result stays an integer that V8 does not box. */
function joined(high: number, low: number): number {
  return high === 0 ? low : high * 2 ** 32 + low;
}

export function readId(bytes: Uint8Array, at: number): number {
  return joined(readShort(bytes, at), readWord(bytes, at + 2));
}

export function writeId(bytes: Uint8Array, at: number, id: number): void {
  writeShort(bytes, at, Math.floor(id / 2 ** 32));
  writeWord(bytes, at + 2, id);
}

export function readCount(bytes: Uint8Array, at: number): number {
  return joined(bytes[at] as number, readWord(bytes, at + 1));
}

export function writeCount(bytes: Uint8Array, at: number, count: number): void {
  bytes[at] = Math.floor(count / 2 ** 32);
  writeWord(bytes, at + 1, count);
}

export function heightOf(node: Node): number {
  return node[0] as number;
}

export function entryCount(node: Node): number {
  return readShort(node, 1);
}

/** The offset at which an entry starts, which is also the end of the one before it. */
export function startOf(node: Node, entry: number): number {
  const count = entryCount(node);
  if (entry === count) return node.length;
  const payload = OVERHEAD_BYTES + OFFSET_BYTES * count;
  return entry === 0 ? payload : payload + readShort(node, OVERHEAD_BYTES + OFFSET_BYTES * entry);
}

export function childId(node: Node, entry: number): number {
  return readId(node, startOf(node, entry));
}

export function childCount(node: Node, entry: number): number {
  return readCount(node, startOf(node, entry) + ID_BYTES);
}

/** Copies a node for `addToChildCount`. */
export function copyOf(node: Node): Node {
  const copied = allocateRecord(node.length);
  copied.set(node);
  return copied;
}

/** Changes a child's count in a node that no reader holds. */
export function addToChildCount(node: Node, entry: number, growth: number): void {
  const at = startOf(node, entry) + ID_BYTES;
  const lowest = (node[at + COUNT_BYTES - 1] as number) + growth;
  if (lowest >= 0 && lowest <= 0xff) node[at + COUNT_BYTES - 1] = lowest;
  else writeCount(node, at, readCount(node, at) + growth);
}

/**
 * Replaces `count` entries from `at` on with `value`, in the node that fills the first `length` of `bytes`, and returns
 * the new length. No reader may hold the node, `bytes` must have room, and an entry must remain.
 */
export function splice(bytes: Uint8Array, length: number, at: number, count: 0 | 1, value: Uint8Array | null): number {
  const entries = entryCount(bytes);
  const payload = startOf(bytes, 0);
  const start = at === entries ? length : startOf(bytes, at);
  const end = at + count === entries ? length : startOf(bytes, at + count);
  const added = (value === null ? 0 : 1) - count;
  const shift = OFFSET_BYTES * added;
  const growth = (value === null ? 0 : value.length) - (end - start);
  const offsetAt = OVERHEAD_BYTES + OFFSET_BYTES * at;
  const laterAt = offsetAt + OFFSET_BYTES * count;
  // The first entry's offset moves like any other, so it takes the place of the count for now.
  writeShort(bytes, OVERHEAD_BYTES, 0);
  for (let next = laterAt; next < payload; next += OFFSET_BYTES) {
    const offset = (((bytes[next] as number) << 8) | (bytes[next + 1] as number)) + growth;
    bytes[next] = offset >> 8;
    bytes[next + 1] = offset;
  }
  if (shift < 0) bytes.copyWithin(laterAt + shift, laterAt, start);
  if (end < length) bytes.copyWithin(end + shift + growth, end, length);
  if (shift > 0 && laterAt < start) bytes.copyWithin(laterAt + shift, laterAt, start);
  if (value !== null) {
    writeShort(bytes, offsetAt, start - payload);
    bytes.set(value, start + shift);
  }
  writeShort(bytes, OVERHEAD_BYTES, entries + added);
  return length + shift + growth;
}

/** The sum of the counts of an inner node's first `entries` children. */
export function countBefore(node: Node, entries: number): number {
  const firstAt = startOf(node, 0) + ID_BYTES;
  let count = entries > 0 ? readCount(node, firstAt) : 0;
  for (let entry = 1; entry < entries; entry++) {
    count += readCount(node, firstAt + readShort(node, OVERHEAD_BYTES + OFFSET_BYTES * entry));
  }
  return count;
}

/** The offset of an entry's key: the element in a leaf, the separator in an inner node. */
export function keyStartOf(node: Node, entry: number): number {
  return startOf(node, entry) + (heightOf(node) === 0 ? 0 : SEPARATOR_AT);
}

/**
 * Searches the entries from `low` on for the first `keyLength` bytes of `key`, in the node that fills the first `length`
 * of `bytes`. Returns the number of an equal entry, or else the one's complement of the number of the next greater one.
 */
export function findKey(bytes: Uint8Array, length: number, low: number, key: Uint8Array, keyLength: number): number {
  const entries = entryCount(bytes);
  const payload = OVERHEAD_BYTES + OFFSET_BYTES * entries;
  const firstKey = payload + (heightOf(bytes) === 0 ? 0 : SEPARATOR_AT);
  for (let high = entries; low < high;) {
    const middle = (low + high) >> 1;
    const offsetAt = OVERHEAD_BYTES + OFFSET_BYTES * middle;
    const start = firstKey + (middle === 0 ? 0 : readShort(bytes, offsetAt));
    const size = (middle + 1 === entries ? length : payload + readShort(bytes, offsetAt + OFFSET_BYTES)) - start;
    const shared = Math.min(size, keyLength);
    let at = 0;
    while (at < shared && bytes[start + at] === key[at]) at++;
    const order = at < shared ? (bytes[start + at] as number) - (key[at] as number) : size - keyLength;
    if (order === 0) return middle;
    if (order < 0) low = middle + 1;
    else high = middle;
  }
  return ~low;
}

/** Builds the parent's entry for `child`. Its separator is the first `keyBytes` of the child's first element. */
export function entryFor(id: number, child: Node, keyBytes: number): Uint8Array {
  const entries = entryCount(child);
  const count = heightOf(child) > 0 ? countBefore(child, entries) : entries;
  const start = keyStartOf(child, 0);
  const end = Math.min(startOf(child, 1), start + keyBytes);
  const bytes = new Uint8Array(SEPARATOR_AT + end - start);
  writeId(bytes, 0, id);
  writeCount(bytes, ID_BYTES, count);
  copy(child, start, end, bytes, SEPARATOR_AT);
  return bytes;
}

/** The smallest node size at which an inner node holds three children, so that each level has fewer nodes. */
export function nodeBytesMin(keyBytes: number): number {
  return OVERHEAD_BYTES + 3 * (OFFSET_BYTES + SEPARATOR_AT + keyBytes);
}

export function whole(node: Node): Slice {
  return { node, from: 0, to: entryCount(node) };
}

function weightOf(part: Part): number {
  if (part instanceof Uint8Array) return OFFSET_BYTES + part.length;
  return OFFSET_BYTES * (part.to - part.from) + startOf(part.node, part.to) - startOf(part.node, part.from);
}

/** The size of a node that holds all of `parts`. */
export function sizeOf(parts: readonly Part[]): number {
  let size = OVERHEAD_BYTES;
  for (const part of parts) size += weightOf(part);
  return size;
}

function copy(source: Uint8Array, start: number, end: number, target: Uint8Array, at: number): void {
  if (end - start > LOOP_COPY_BYTES) target.set(source.subarray(start, end), at);
  else for (let index = start; index < end; index++) target[at + index - start] = source[index] as number;
}

/** Builds one node from at least one entry. Given all of one node and nothing else, it returns that node itself. */
export function build(height: number, parts: readonly Part[]): Node {
  let count = 0;
  for (const part of parts) count += part instanceof Uint8Array ? 1 : part.to - part.from;
  const first = parts[0] as Part;
  if (parts.length === 1 && !(first instanceof Uint8Array) && count === entryCount(first.node)) return first.node;

  const node = allocateRecord(sizeOf(parts));
  const payload = OVERHEAD_BYTES + OFFSET_BYTES * count;
  let offsetAt = OVERHEAD_BYTES;
  let used = 0;
  for (const part of parts) {
    writeShort(node, offsetAt, used);
    offsetAt += OFFSET_BYTES;
    if (part instanceof Uint8Array) {
      node.set(part, payload + used);
      used += part.length;
      continue;
    }
    const { node: source, from, to } = part;
    const start = startOf(source, from);
    const end = startOf(source, to);
    const shift = used - (start - startOf(source, 0));
    const offsetsAt = OVERHEAD_BYTES + OFFSET_BYTES * (from + 1);
    const offsetBytes = OFFSET_BYTES * Math.max(0, to - from - 1);
    // An append leaves all offsets as they are, and a leaf of short elements has over a thousand.
    if (shift === 0) copy(source, offsetsAt, offsetsAt + offsetBytes, node, offsetAt);
    else {
      for (let at = 0; at < offsetBytes; at += OFFSET_BYTES)
        writeShort(node, offsetAt + at, readShort(source, offsetsAt + at) + shift);
    }
    offsetAt += offsetBytes;
    copy(source, start, end, node, payload + used);
    used += end - start;
  }
  node[0] = height;
  // The count takes the place of the first entry's offset, which is always 0.
  writeShort(node, 1, count);
  return node;
}

/** Distributes entries over nodes of at most `nodeBytes`. A larger entry gets a node of its own. */
export function pack(
  height: number,
  parts: readonly Part[],
  nodeBytes: number,
  filling: Filling,
  meter: Meter,
): Node[] {
  if (parts.length === 0) return [];
  let size = OVERHEAD_BYTES;
  for (const part of parts) {
    meter.chargeLocal(MEASURED_PART_WORK);
    size += weightOf(part);
  }
  if (size <= nodeBytes) return [build(height, parts)];

  const isBackward = filling === 'from-right';
  const goal = filling === 'evenly' ? size / Math.ceil(size / nodeBytes) : nodeBytes;
  const nodes: Node[] = [];
  let group: Part[] = [];
  let used = OVERHEAD_BYTES;
  const close = (): void => {
    meter.chargeLocal(ALLOCATION_WORK * (1 + group.length));
    if (group.length > 0) nodes.push(build(height, isBackward ? group.reverse() : group));
    group = [];
    used = OVERHEAD_BYTES;
  };
  const overflows = (weight: number): boolean => used >= goal || used + weight > nodeBytes;
  for (const part of isBackward ? parts.toReversed() : parts) {
    if (part instanceof Uint8Array) {
      if (overflows(weightOf(part))) close();
      group.push(part);
      used += weightOf(part);
      continue;
    }
    const { node } = part;
    let { from, to } = part;
    for (let step = 0; step < part.to - part.from; step++) {
      const entry = isBackward ? part.to - 1 - step : part.from + step;
      const weight = OFFSET_BYTES + startOf(node, entry + 1) - startOf(node, entry);
      if (overflows(weight)) {
        if (step > 0) group.push(isBackward ? { node, from: entry + 1, to } : { node, from, to: entry });
        if (isBackward) to = entry + 1;
        else from = entry;
        close();
      }
      used += weight;
    }
    group.push({ node, from, to });
  }
  close();
  return isBackward ? nodes.reverse() : nodes;
}
