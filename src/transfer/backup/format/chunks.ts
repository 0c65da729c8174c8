/** Collections in a stream of backup items: cutting elements into chunks, and checking that no chunk is missing. */
import { ChunkBuilder, elementsOf, isExpiringField, StreamOrder, type Element } from '../../../kv/collections/chunk.js';
import type { CollectionType, KeyString } from '../../../kv/types.js';
import type { BackupItem } from './items.js';

/** Cuts the elements of one collection into items. */
export class ChunkCutter {
  readonly key: KeyString;
  readonly type: CollectionType;
  readonly #builder: ChunkBuilder;
  #index = 0;

  /** Cutters that run one after the other, each to its `end`, may share a builder. */
  constructor(key: KeyString, type: CollectionType, builder = new ChunkBuilder()) {
    this.#builder = builder;
    this.key = key;
    this.type = type;
  }

  /** Takes elements, and yields the chunks that they fill. */
  *add(elements: Iterable<Element>): Generator<BackupItem, void, undefined> {
    for (const element of elements) {
      if (this.#builder.add(element)) continue;
      yield this.#item(false, null);
      this.#builder.add(element);
    }
  }

  /** Returns the last chunk. */
  end(expiresAtMs: number | null): BackupItem {
    return this.#item(true, expiresAtMs);
  }

  #item(isLast: boolean, expiresAtMs: number | null): BackupItem {
    const chunk = { type: this.type, index: this.#index++, isLast, expiresAtMs, elements: this.#builder.take() };
    return { key: this.key, revision: 0, values: [], chunk };
  }
}

const CUT_OFF = 'a collection without its last chunk';

/** Checks that the collections among a sequence of items are complete and can be loaded. */
export class ChunkSequence {
  /** The number of expiring hash fields in the items so far. */
  expiringFields = 0;
  /** The collection that has further chunks to come. */
  #open: { readonly key: KeyString; readonly type: CollectionType; readonly order: StreamOrder; next: number } | null =
    null;

  /** Takes the next item, and returns what is wrong with it, or null. Throws DecodeError. */
  problemOf({ chunk, key }: BackupItem): string | null {
    if (chunk === undefined) return this.problemAtEnd();
    const { index, isLast, type } = chunk;
    const open = this.#open ?? { key, type, order: new StreamOrder(), next: 0 };
    if (open.key !== key || open.type !== type) return CUT_OFF;
    if (index !== open.next++) return `chunk ${index} of a ${type} out of order`;
    this.#open = isLast ? null : open;
    const elements = elementsOf(chunk);
    if (elements.length === 0 && type !== 'stream') return `an empty chunk of a ${type}`;
    for (const element of elements) {
      const problem = open.order.problemOf(element);
      if (problem !== null) return problem;
      if (isExpiringField(element)) this.expiringFields++;
    }
    return null;
  }

  /** Returns what is wrong if the sequence ends here, or null. */
  problemAtEnd(): string | null {
    return this.#open === null ? null : CUT_OFF;
  }
}
