import { PagedString } from './paged-string.js';
import type { KeyString } from './types.js';

/** Consecutive versions of one key's string, which share all bytes but the edited pages. */
interface Chain {
  /** The last version as the state has it, which a reader may join, and as the history has it. */
  current: PagedString;
  kept: PagedString;
  revision: number;
  editedBytes: number;
}

/** The versions of paged strings in a history, and the memory that they share ("Large strings" in DESIGN.md). */
export class KeptStrings {
  /** The last chain of each key. */
  readonly #last = new Map<KeyString, Chain>();
  readonly #chains = new Map<Chain, KeyString>();

  get isEmpty(): boolean {
    return this.#chains.size === 0;
  }

  /** Returns the version to keep, its own memory, and the shared memory that it is the first to hold. */
  add(
    key: KeyString,
    current: PagedString,
    revision: number,
  ): { kept: PagedString; bytes: number; sharedBytes: number } {
    const chain = this.#last.get(key);
    const next = chain === undefined ? null : current.rebased(chain.current, chain.kept);
    if (chain !== undefined && next !== null) {
      const { bytes, kept } = next;
      Object.assign(chain, { current, kept, revision, editedBytes: chain.editedBytes + bytes });
      return { kept, bytes, sharedBytes: 0 };
    }
    const first = { current, kept: current.copy(), revision, editedBytes: current.editedBytes };
    this.#last.set(key, first);
    this.#chains.set(first, key);
    return { kept: first.kept, bytes: 0, sharedBytes: bytesOf(first) };
  }

  /** Forgets the chains that end before the revision `first`. Returns the memory of the others, apart from the largest one. */
  sharedBytesFrom(first: number): number {
    let [sum, largest] = [0, 0];
    for (const [chain, key] of this.#chains) {
      if (chain.revision >= first) {
        const bytes = bytesOf(chain);
        sum += bytes;
        largest = Math.max(largest, bytes);
        continue;
      }
      this.#chains.delete(chain);
      if (this.#last.get(key) === chain) this.#last.delete(key);
    }
    return sum - largest;
  }
}

function bytesOf({ current, editedBytes, kept }: Chain): number {
  return Math.min(editedBytes, kept.length) + PagedString.formerBytesOf(current, kept);
}
