import { allocateRecord } from './record-slabs.js';
import { splice, type Node } from './tree-node.js';

/** A tree node in the active memtable, with spare capacity for edits in place. */
export class MutableNode {
  /** The node, followed by its spare capacity. */
  bytes: Uint8Array;
  length: number;
  /** False once a reader may hold a view of `bytes`, or the memtable has replaced the node. */
  isEditable = true;
  /** The node's entry in its memtable. */
  entry = -1;
  /** Created on demand: a view costs more than an edit. */
  #view: Node | null = null;

  constructor(node: Node, capacity: number) {
    this.bytes = allocateRecord(capacity);
    this.bytes.set(node);
    this.length = node.length;
  }

  /** Returns the record, which is valid until the next edit. */
  borrow(): Node {
    return (this.#view ??= this.bytes.subarray(0, this.length));
  }

  /** Returns the record, which never changes: the next edit works on a copy. */
  share(): Node {
    this.isEditable = false;
    return this.borrow();
  }

  /** Replaces `count` entries from `at` on with `value`. The result must fit the capacity. */
  splice(at: number, count: 0 | 1, value: Uint8Array | null): void {
    this.length = splice(this.bytes, this.length, at, count, value);
    this.#view = null;
  }

  /** Copies the node out of its slab (record-slabs.ts). No reader holds the copy. */
  detach(): void {
    this.bytes = new Uint8Array(this.bytes);
    this.#view = null;
    this.isEditable = true;
  }

  /** Releases the memory of a node that the memtable has replaced. A directory may still refer to the object. */
  retire(): void {
    this.isEditable = false;
    this.bytes = this.#view = RETIRED;
  }
}

const RETIRED = new Uint8Array(0);
