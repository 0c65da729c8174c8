import type { KeyChange } from '../../../replica/streams/invalidation/invalidations.js';

/** The size at which the changes of a turn are sent before its end. Each counts CHANGE_BYTES besides its key. */
const BATCH_BYTES_MAX = 256 * 1024;
export const CHANGE_BYTES = 128;

interface Receiver {
  /** Gets the changes under one prefix, sorted by key. Receivers of a prefix share the list. */
  onBroadcast(changes: readonly KeyChange[]): void;
}

/** The prefixes of the mode BCAST. As in Redis, each prefix gets one message per turn. */
export class Broadcasts {
  /** The receivers by prefix, in one map per length, so that a change costs one lookup per length. */
  readonly #byLength = new Map<number, Map<string, Set<Receiver>>>();
  readonly #atTurnEnd: (task: () => void) => void;
  readonly #onProgress: () => void;
  #batch = new Map<string, KeyChange[]>();
  #batchBytes = 0;

  constructor(atTurnEnd: (task: () => void) => void, onProgress: () => void) {
    this.#atTurnEnd = atTurnEnd;
    this.#onProgress = onProgress;
  }

  get size(): number {
    return [...this.#byLength.values()].reduce((sum, { size }) => sum + size, 0);
  }

  add(prefix: string, receiver: Receiver): void {
    const prefixes = this.#byLength.get(prefix.length) ?? new Map<string, Set<Receiver>>();
    this.#byLength.set(prefix.length, prefixes.set(prefix, (prefixes.get(prefix) ?? new Set()).add(receiver)));
  }

  delete(prefix: string, receiver: Receiver): void {
    const prefixes = this.#byLength.get(prefix.length);
    const receivers = prefixes?.get(prefix);
    if (receivers?.delete(receiver) === true && receivers.size === 0) prefixes?.delete(prefix);
    if (prefixes?.size === 0) this.#byLength.delete(prefix.length);
  }

  onChange(change: KeyChange): void {
    const { key } = change;
    for (const [length, prefixes] of this.#byLength) {
      const prefix = length <= key.length ? key.slice(0, length) : null;
      if (prefix === null || !prefixes.has(prefix)) continue;
      if (this.#batch.size === 0) this.#atTurnEnd(this.send);
      if (this.#batch.get(prefix)?.push(change) === undefined) this.#batch.set(prefix, [change]);
      this.#batchBytes += CHANGE_BYTES + key.length;
    }
    if (this.#batchBytes > BATCH_BYTES_MAX) this.send();
  }

  readonly send = (): void => {
    const batch = this.#batch;
    if (batch.size === 0) return;
    this.#batch = new Map();
    this.#batchBytes = 0;
    for (const prefix of [...batch.keys()].sort()) {
      const changes = batch.get(prefix)?.sort((a, b) => (a.key < b.key ? -1 : Number(a.key > b.key))) ?? [];
      for (const receiver of this.#byLength.get(prefix.length)?.get(prefix) ?? []) {
        receiver.onBroadcast(changes);
        this.#onProgress();
      }
    }
  };
}
