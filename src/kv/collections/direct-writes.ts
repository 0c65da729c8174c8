import { KeyProbe } from '../../../native-like/key-table/index.js';
import type { ElementStore } from './element-store.js';
import { ID_BYTES } from './elements.js';
import { MutableNode } from './mutable-node.js';
import { addToChildCount, writeId, type Node } from './tree-node.js';

/** The inverse of one write. */
type Undo =
  /** `before` is undefined if the layers below the active memtable have the old record. */
  | { readonly kind: 'set'; readonly key: string; readonly before: Uint8Array | null | undefined }
  | { readonly kind: 'count'; readonly node: MutableNode; readonly at: number; readonly growth: number }
  | {
      readonly kind: 'splice';
      readonly node: MutableNode;
      readonly at: number;
      readonly count: 0 | 1;
      readonly value: Uint8Array | null;
    };

/** The undo log of a transaction with many calls ends its edits in place at this length: about 1 MiB of heap. */
const UNDO_STEPS_MAX = 8192;

/** The key of a node: the collection's id, the tree's prefix and the node's id. */
const nodeKey = new Uint8Array(new ArrayBuffer(64));
const probe = new KeyProbe();

/** A node that an edit has read. */
export interface NodeRef {
  id: number;
  /** The node fills the first `length` bytes. They are valid until the next write to the element map. */
  bytes: Uint8Array;
  length: number;
  /** Null unless the node can be edited without a copy. */
  mutable: MutableNode | null;
}

export function recordOf({ bytes, mutable }: NodeRef): Node {
  return mutable === null ? bytes : mutable.borrow();
}

/**
 * The writes that one applied command makes straight to the active element memtable, with their undo log. The leader's
 * run has none: the applied state must not show its changes.
 */
export class DirectWrites {
  readonly #store: ElementStore;
  readonly #undo: Undo[] = [];
  #collectionId = 0;
  #prefix = '';
  /** The directory of the selected tree in the active memtable. */
  #directory: Map<number, MutableNode> | null = null;
  #nodeBytes = 0;
  #staged: ReadonlyMap<string, unknown> | null = null;

  constructor(store: ElementStore) {
    this.#store = store;
  }

  /** The savepoint for `rollBack`. */
  get mark(): number {
    return this.#undo.length;
  }

  /** Writes a record other than the next id; null deletes it. */
  set(key: string, value: Uint8Array | null): void {
    this.#undo.push({ kind: 'set', key, before: this.#store.activeValue(key) });
    this.#store.set(key, value);
  }

  /** Hides the stored nodes that a transaction has replaced in `staged`. */
  beneath(staged: ReadonlyMap<string, unknown>): this {
    this.#staged = staged;
    return this;
  }

  /** Selects the tree for the following methods. Returns false if the undo log is full. */
  select(collectionId: number, prefix: string, nodeBytes: number): boolean {
    this.#collectionId = collectionId;
    this.#prefix = prefix;
    this.#nodeBytes = nodeBytes;
    this.#directory = this.#store.active.directoryOf(collectionId, prefix);
    return this.#undo.length < UNDO_STEPS_MAX && prefix.length + 2 * ID_BYTES <= nodeKey.length;
  }

  #probeOf(id: number): KeyProbe {
    const prefix = this.#prefix;
    writeId(nodeKey, 0, this.#collectionId);
    for (let at = 0; at < prefix.length; at++) nodeKey[ID_BYTES + at] = prefix.charCodeAt(at);
    writeId(nodeKey, ID_BYTES + prefix.length, id);
    return probe.setBytes(nodeKey, 0, prefix.length + 2 * ID_BYTES);
  }

  /** Reads a node into `ref`. Returns false if the current version is not the stored one. */
  read(id: number, ref: NodeRef): boolean {
    if (this.#staged?.has(this.#probeOf(id).text) === true) return false;
    const listed = this.#directory?.get(id);
    const mutable = listed?.isEditable === true ? listed : null;
    const bytes = mutable === null ? this.#store.get(this.#probeOf(id).text) : mutable.bytes;
    if (bytes === null) return false;
    ref.id = id;
    ref.bytes = bytes;
    ref.length = mutable === null ? bytes.length : mutable.length;
    ref.mutable = mutable;
    return true;
  }

  #mutable(ref: NodeRef): MutableNode {
    if (ref.mutable === null) {
      ref.mutable = this.#store.setMutable(this.#probeOf(ref.id), new MutableNode(ref.bytes, this.#nodeBytes));
      this.#directory?.set(ref.id, ref.mutable);
    }
    // Storing any record may have detached the node.
    ref.bytes = ref.mutable.bytes;
    return ref.mutable;
  }

  addToChildCount(ref: NodeRef, at: number, growth: number): void {
    const node = this.#mutable(ref);
    addToChildCount(node.bytes, at, growth);
    this.#undo.push({ kind: 'count', node, at, growth: -growth });
  }

  /** Replaces the entry `at`, of which `removed` is a copy, with `inserted`. The result must fit the node size. */
  splice(ref: NodeRef, at: number, removed: Uint8Array | null, inserted: Uint8Array | null): void {
    const node = this.#mutable(ref);
    this.#store.splice(node, at, removed === null ? 0 : 1, inserted);
    ref.length = node.length;
    this.#undo.push({ kind: 'splice', node, at, count: inserted === null ? 0 : 1, value: removed });
  }

  /** Makes all writes final. */
  commit(): void {
    while (this.#undo.length > 0) this.#undo.pop();
  }

  /** Undoes the writes since a savepoint. */
  rollBack(mark = 0): void {
    const store = this.#store;
    while (this.#undo.length > mark) {
      const step = this.#undo.pop() as Undo;
      if (step.kind === 'set') {
        store.set(step.key, step.before === undefined ? store.valueBelow(step.key) : step.before);
        continue;
      }
      const node = this.#editable(step.node);
      if (step.kind === 'count') addToChildCount(node.bytes, step.at, step.growth);
      else store.splice(node, step.at, step.count, step.value);
    }
  }

  /** The current version of an edited node, which may have been shared since, or replaced and restored. */
  #editable(node: MutableNode): MutableNode {
    if (node.isEditable) return node;
    const store = this.#store;
    const key = store.active.keys.keyAt(node.entry);
    return store.setMutable(probe.setText(key), new MutableNode(store.get(key) as Node, this.#nodeBytes));
  }
}
