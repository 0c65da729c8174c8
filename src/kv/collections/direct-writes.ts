import { KeyProbe } from '../../../native-like/key-table/index.js';
import type { ElementStore } from './element-store.js';
import { addToChildCount, spliced, writeId, type Node } from './tree-node.js';
import { ID_BYTES } from './elements.js';

/** The inverse of one write. */
type Undo =
  /** `before` is undefined if the layers below the active memtable have the old record. */
  | { readonly kind: 'set'; readonly key: string; readonly before: Uint8Array | null | undefined }
  | { readonly kind: 'count'; readonly entry: number; readonly at: number; readonly growth: number }
  | {
      readonly kind: 'splice';
      readonly entry: number;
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
  /** Valid until the next write to the element map. */
  node: Node;
  /** The node's entry in the active memtable; -1 if it has none. */
  entry: number;
}

/**
 * The writes that one applied command makes straight to the active element memtable, with their undo log. The leader's
 * run has none: the applied state must not show its changes.
 */
export class DirectWrites {
  readonly #store: ElementStore;
  readonly #undo: Undo[] = [];
  /** The offset of the node's id in `nodeKey`. */
  #idAt = 0;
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
    writeId(nodeKey, 0, collectionId);
    for (let at = 0; at < prefix.length; at++) nodeKey[ID_BYTES + at] = prefix.charCodeAt(at);
    this.#idAt = ID_BYTES + prefix.length;
    this.#nodeBytes = nodeBytes;
    return this.#undo.length < UNDO_STEPS_MAX && this.#idAt + ID_BYTES <= nodeKey.length;
  }

  #probeOf(id: number): KeyProbe {
    writeId(nodeKey, this.#idAt, id);
    return probe.setBytes(nodeKey, 0, this.#idAt + ID_BYTES);
  }

  /** Reads a node into `ref`. Returns false if the current version is not the stored one. */
  read(id: number, ref: NodeRef): boolean {
    const key = this.#probeOf(id);
    if (this.#staged?.has(key.text) === true) return false;
    const { active } = this.#store;
    const entry = active.find(key);
    const node = entry < 0 ? this.#store.get(key.text) : active.borrowAt(entry);
    if (node === null) return false;
    ref.id = id;
    ref.node = node;
    ref.entry = entry;
    return true;
  }

  #mutable(ref: NodeRef): Node {
    const { active } = this.#store;
    if (ref.entry < 0 || !active.isMutableAt(ref.entry)) {
      ref.entry = this.#store.setMutable(this.#probeOf(ref.id), ref.node, this.#nodeBytes);
    }
    return (ref.node = active.borrowAt(ref.entry) as Node);
  }

  addToChildCount(ref: NodeRef, at: number, growth: number): void {
    addToChildCount(this.#mutable(ref), at, growth);
    this.#undo.push({ kind: 'count', entry: ref.entry, at, growth: -growth });
  }

  /** Replaces the entry `at`, of which `removed` is a copy, with `inserted`. The result must fit the node size. */
  splice(ref: NodeRef, at: number, removed: Uint8Array | null, inserted: Uint8Array | null): void {
    ref.node = spliced(this.#mutable(ref), at, removed === null ? 0 : 1, inserted);
    this.#store.active.resizeAt(ref.entry, ref.node);
    this.#undo.push({ kind: 'splice', entry: ref.entry, at, count: inserted === null ? 0 : 1, value: removed });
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
      const entry = this.#mutableAgain(step.entry);
      const node = store.active.borrowAt(entry) as Node;
      if (step.kind === 'count') addToChildCount(node, step.at, step.growth);
      else store.active.resizeAt(entry, spliced(node, step.at, step.count, step.value));
    }
  }

  /** The entry of an edited node, which may have been shared since, or deleted and restored under another entry. */
  #mutableAgain(entry: number): number {
    const store = this.#store;
    if (store.active.isMutableAt(entry)) return entry;
    const key = store.active.keys.keyAt(entry);
    return store.setMutable(probe.setText(key), store.get(key) as Node, this.#nodeBytes);
  }
}
