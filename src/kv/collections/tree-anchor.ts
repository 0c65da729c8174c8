import { allocateRecord } from './record-slabs.js';
import { readCount, readId, readShort, writeCount, writeId, writeShort } from './tree-node.js';

/** The id of a small tree's only leaf. */
export const SOLE_LEAF = 0;
/** The first byte of an anchor, where a node has its height. */
const TAG = 0xff;
/** The offsets of an anchor's fields: a height u8, a count u40, four ids u48 and four counts u16. */
const OFFSET = {
  height: 1,
  length: 2,
  nextId: 7,
  rootId: 13,
  headId: 19,
  tailId: 25,
  headCount: 31,
  headCounted: 33,
  headPopped: 35,
  tailCount: 37,
} as const;
const BYTES = 39;

/** The anchor of a CountedTree (counted-tree.ts). A tree of one leaf stores none. */
export class Anchor {
  length = 0;
  height = 0;
  nextId = SOLE_LEAF + 1;
  rootId = SOLE_LEAF;
  headId = SOLE_LEAF;
  tailId = SOLE_LEAF;
  headCount = 0;
  tailCount = 0;
  /** The count that the head's ancestors have for it. */
  headCounted = 0;
  /** The number of popped elements at the start of the head. */
  headPopped = 0;

  /** Reads the fields from a tree's first record. Returns false if that record is a leaf. */
  decode(record: Uint8Array): boolean {
    if (record[0] !== TAG) return false;
    this.height = record[OFFSET.height] as number;
    this.length = readCount(record, OFFSET.length);
    this.nextId = readId(record, OFFSET.nextId);
    this.rootId = readId(record, OFFSET.rootId);
    this.headId = readId(record, OFFSET.headId);
    this.tailId = readId(record, OFFSET.tailId);
    this.headCount = readShort(record, OFFSET.headCount);
    this.headCounted = readShort(record, OFFSET.headCounted);
    this.headPopped = readShort(record, OFFSET.headPopped);
    this.tailCount = readShort(record, OFFSET.tailCount);
    return true;
  }

  encode(): Uint8Array {
    const record = allocateRecord(BYTES);
    record[0] = TAG;
    record[OFFSET.height] = this.height;
    writeCount(record, OFFSET.length, this.length);
    writeId(record, OFFSET.nextId, this.nextId);
    writeId(record, OFFSET.rootId, this.rootId);
    writeId(record, OFFSET.headId, this.headId);
    writeId(record, OFFSET.tailId, this.tailId);
    writeShort(record, OFFSET.headCount, this.headCount);
    writeShort(record, OFFSET.headCounted, this.headCounted);
    writeShort(record, OFFSET.headPopped, this.headPopped);
    writeShort(record, OFFSET.tailCount, this.tailCount);
    return record;
  }

  /** Describes a tree that consists of one leaf with `length` elements. */
  reset(length: number): void {
    this.height = this.headPopped = 0;
    this.nextId = SOLE_LEAF + 1;
    this.rootId = this.headId = this.tailId = SOLE_LEAF;
    this.length = length;
  }
}
