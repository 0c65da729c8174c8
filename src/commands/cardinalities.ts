import { latin1Slice } from '../../native-like/bytes/index.js';
import { estimate, type Sketch } from '../kv/hyperloglog.js';
import type { KeyString } from '../kv/types.js';

/** The heap of an entry besides the bytes of its key and sketch. */
const ENTRY_BYTES = 200;

/**
 * Caches the results of PFCOUNT, and drops the oldest first. An entry applies only to a sketch with the same bytes, so it
 * needs no invalidation: a revision would recur after a rollback or a restore, and in other keyspaces.
 */
export class Cardinalities {
  readonly #entries = new Map<KeyString, { readonly content: string; readonly count: bigint }>();
  #freeBytes: number;

  constructor(bytesMax: number) {
    this.#freeBytes = bytesMax;
  }

  /** Estimates a key's sketch. A hit charges as much as a miss, because the caches of replicas differ. */
  of(key: KeyString, sketch: Sketch): bigint {
    const { bytes } = sketch;
    const known = this.#entries.get(key);
    if (known?.content.length === bytes.length && known.content === latin1Slice(bytes, 0, bytes.length)) {
      sketch.chargePass();
      return known.count;
    }
    const count = estimate(sketch.registers());
    this.#delete(key);
    this.#entries.set(key, { content: latin1Slice(bytes, 0, bytes.length), count });
    this.#freeBytes -= ENTRY_BYTES + key.length + bytes.length;
    for (const oldest of this.#entries.keys()) {
      if (this.#freeBytes >= 0) break;
      this.#delete(oldest);
    }
    return count;
  }

  #delete(key: KeyString): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    this.#freeBytes += ENTRY_BYTES + key.length + entry.content.length;
  }
}
