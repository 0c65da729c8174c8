import type { KeyChange } from '../../../replica/streams/invalidation/invalidations.js';
import { PrefixTree } from './prefix-tree.js';

/** The size at which the changes of a turn are sent before its end. Each counts CHANGE_BYTES besides its key. */
const BATCH_BYTES_MAX = 256 * 1024;
export const CHANGE_BYTES = 128;
/** The key bytes that are matched between two progress reports. */
const PROGRESS_BYTES = 64 * 1024;

interface Receiver {
  /** Gets the changes under one prefix, sorted by key. Receivers of a prefix share the list. */
  onBroadcast(changes: readonly KeyChange[]): void;
}

interface Audience {
  readonly prefix: string;
  readonly receivers: Set<Receiver>;
}

/** The prefixes of the mode BCAST. As in Redis, each prefix gets one message per turn. */
export class Broadcasts {
  readonly #audiences = new PrefixTree<Audience>();
  readonly #atTurnEnd: (task: () => void) => void;
  readonly #onProgress: () => void;
  #batch = new Map<Audience, KeyChange[]>();
  #matchedBytes = 0;
  #batchBytes = 0;

  constructor(atTurnEnd: (task: () => void) => void, onProgress: () => void) {
    this.#atTurnEnd = atTurnEnd;
    this.#onProgress = onProgress;
  }

  get size(): number {
    return this.#audiences.size;
  }

  add(prefix: string, receiver: Receiver): void {
    if (this.#audiences.get(prefix)?.receivers.add(receiver) === undefined)
      this.#audiences.set(prefix, { prefix, receivers: new Set([receiver]) });
    this.#count(prefix);
  }

  delete(prefix: string, receiver: Receiver): void {
    const receivers = this.#audiences.get(prefix)?.receivers;
    if (receivers?.delete(receiver) === true && receivers.size === 0) this.#audiences.delete(prefix);
    this.#count(prefix);
  }

  /** Whether the key has one of the receiver's prefixes. */
  covers(key: string, receiver: Receiver): boolean {
    this.#count(key);
    return this.#audiences.matching(key).some(({ receivers }) => receivers.has(receiver));
  }

  #count({ length }: string): void {
    this.#matchedBytes += length;
    if (this.#matchedBytes < PROGRESS_BYTES) return;
    this.#matchedBytes = 0;
    this.#onProgress();
  }

  onChange(change: KeyChange): void {
    if (this.size === 0) return;
    const { key } = change;
    this.#count(key);
    for (const audience of this.#audiences.matching(key)) {
      if (this.#batch.size === 0) this.#atTurnEnd(this.send);
      if (this.#batch.get(audience)?.push(change) === undefined) this.#batch.set(audience, [change]);
      this.#batchBytes += CHANGE_BYTES + key.length;
    }
    if (this.#batchBytes > BATCH_BYTES_MAX) this.send();
  }

  readonly send = (): void => {
    const batch = this.#batch;
    if (batch.size === 0) return;
    this.#batch = new Map();
    this.#batchBytes = 0;
    for (const [{ receivers }, changes] of [...batch].sort(([a], [b]) => compare(a.prefix, b.prefix))) {
      changes.sort((a, b) => compare(a.key, b.key));
      for (const receiver of receivers) {
        receiver.onBroadcast(changes);
        this.#onProgress();
      }
    }
  };
}

function compare(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}
