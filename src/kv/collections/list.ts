/** A list is one positional CountedTree of its elements, from left to right. It uses no header fields. */
import type { Collection } from './collection.js';
import { CountedTree, type TreeEdit } from './counted-tree.js';
import type { ElementSink } from './element-sink.js';
import { ALLOCATION_WORK, HEAP } from './meter.js';
import type { RecordLoader } from './record-load.js';

export type ListEnd = 'left' | 'right';

const TREE_PREFIX = 'l';
/** Work units (commands/budget.ts) for each element that is returned. */
const ELEMENT_WORK = 10;
const NO_VALUES: readonly Uint8Array[] = [];

/** The methods assert that their indexes exist. */
export class List {
  readonly collection: Collection;
  readonly #tree: CountedTree;

  constructor(collection: Collection) {
    this.collection = collection;
    this.#tree = new CountedTree(collection, TREE_PREFIX);
  }

  get length(): number {
    return this.#tree.length;
  }

  at(index: number): Uint8Array {
    this.collection.charge(ELEMENT_WORK);
    return this.#tree.at(index);
  }

  /** Iterates from an index to the given end, and holds one leaf at a time. The list must not change meanwhile. */
  *elements(from = 0, towards: ListEnd = 'right'): Generator<Uint8Array, void> {
    for (let index = from; index >= 0 && index < this.length; index += towards === 'right' ? 1 : -1) {
      yield this.at(index);
    }
  }

  /** Passes `count` elements from an index on to `sink`. */
  emit(sink: ElementSink, first: number, count: number): void {
    this.#tree.visit(first, count, false, (leaf, start, end) => sink.bytes(leaf, start, end));
  }

  /** Adds all records to the load of a copy. */
  copyTo(loader: RecordLoader): void {
    this.#tree.copyTo(loader);
  }

  /** Yields the indexes of the elements that equal `value`, among the `count` elements nearest to one end. */
  *indexesOf(value: Uint8Array, from: ListEnd, count = this.length): Generator<number, void> {
    const isReverse = from === 'right';
    const last = this.length - 1;
    for (let searched = 0; searched < count;) {
      const index = this.#tree.find(value, isReverse ? last - searched : searched, count - searched, isReverse);
      if (index < 0) return;
      this.collection.charge(ELEMENT_WORK);
      this.collection.chargeLocal(ALLOCATION_WORK);
      this.collection.hold(HEAP.slot);
      yield index;
      searched = 1 + (isReverse ? last - index : index);
    }
  }

  /** Pushes the values one after the other, so on the left the last one ends up first. */
  push(end: ListEnd, values: readonly Uint8Array[]): void {
    if (end === 'right') this.insert(this.length, values);
    else this.insert(0, values.length > 1 ? values.toReversed() : values);
  }

  insert(index: number, values: readonly Uint8Array[]): void {
    this.#tree.insert(index, values);
    this.collection.length = this.length;
  }

  set(index: number, value: Uint8Array): void {
    this.#tree.replace(index, value);
  }

  /** Removes `count` elements at one end. */
  drop(end: ListEnd, count: number): void {
    this.#tree.remove(end === 'left' ? 0 : this.length - count, count);
    this.collection.length = this.length;
  }

  /** Removes the elements at the given indexes, which ascend. */
  removeAt(indexes: readonly number[]): void {
    const edits: TreeEdit[] = [];
    for (let first = 0, next = 1; first < indexes.length; first = next++) {
      const index = indexes[first] as number;
      while (indexes[next] === index + next - first) next++;
      this.collection.chargeLocal(ALLOCATION_WORK);
      this.collection.hold(HEAP.object);
      edits.push({ index, count: next - first, values: NO_VALUES });
    }
    this.#tree.edit(edits);
    this.collection.length = this.length;
  }
}
