/** Sizes imported items as the evictor will, by loading collections into a state in memory. */
import type { BackupItem } from '../backup/format/items.js';
import { assertDefined } from '../../base/assert.js';
import type { Revision } from '../../base/brand.js';
import { OVERHEAD_BYTES } from '../../base/eviction.js';
import { LIMITS } from '../../base/limits.js';
import { stageCalls } from '../../commands/execute.js';
import { COMMANDS_LEVEL } from '../../commands/table.js';
import { addElements } from '../../kv/collections/chunk-copy.js';
import { elementsOf, type CollectionChunk } from '../../kv/collections/chunk.js';
import { CommandAborted } from '../../kv/containment.js';
import { KvState } from '../../kv/state.js';
import type { KeyString } from '../../kv/types.js';

/** The stored bytes after which the state is discarded. */
const STATE_BYTES = 2 * 1024 * 1024;
/** A pending entry is stored under its group and under its consumer. This covers both records. */
const PENDING_BYTES = 128;
const BEFORE_ALL_EXPIRIES_MS = 1;
const NO_CALLS = {
  list: [],
  keyBytes: LIMITS.keyBytesCeiling,
  valueBytes: LIMITS.valueBytesCeiling,
  level: COMMANDS_LEVEL,
};

function emptyState(): KvState {
  const meta = { revision: 0 as Revision, size: 0, timeMs: BEFORE_ALL_EXPIRIES_MS, level: COMMANDS_LEVEL };
  const state = new KvState({ get: () => undefined, has: () => false, range: () => [] }, meta);
  state.trackUsage('noeviction')?.count(Infinity);
  return state;
}

/** A collection that outgrows the state is sized in parts, which errs by a header per part. */
export class StoredSize {
  #state = emptyState();
  #loadedBytes = 0;

  /** Returns the bytes that the next item adds. */
  add({ chunk, key, values }: BackupItem): number {
    if (chunk === undefined)
      return values.reduce((sum, { end, start }) => sum + end - start, OVERHEAD_BYTES + key.length);
    // A last chunk stays with its predecessors, since alone it might be packed.
    if (this.#loadedBytes > STATE_BYTES && (chunk.index === 0 || !chunk.isLast))
      [this.#state, this.#loadedBytes] = [emptyState(), 0];
    const bytes = this.#load(key, chunk);
    this.#loadedBytes += bytes;
    return bytes;
  }

  #bytesOf(key: KeyString): number {
    const item = this.#state.get(key);
    return item === undefined ? 0 : assertDefined(this.#state.usage, 'the state is counted').bytesOf(key, item);
  }

  #load(key: KeyString, chunk: CollectionChunk): number {
    const [state, elements, isFirst] = [this.#state, elementsOf(chunk), chunk.index === 0];
    const before = isFirst ? 0 : this.#bytesOf(key);
    state.begin(BEFORE_ALL_EXPIRIES_MS);
    try {
      const { tx } = stageCalls(state, NO_CALLS, { wantsReplies: false });
      const collection = (isFirst ? null : tx.collection(key, chunk.type)) ?? tx.create(key, chunk.type);
      addElements(collection, elements, true);
      tx.store(collection);
      if (tx.hasChanges) state.commit(tx);
    } catch (error) {
      // Pending entries cannot be loaded without the part that has their group.
      if (!(error instanceof CommandAborted)) throw error;
      return chunk.elements.length + PENDING_BYTES * elements.length;
    } finally {
      state.end();
    }
    return this.#bytesOf(key) - before;
  }
}
