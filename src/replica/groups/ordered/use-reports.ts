import type { ReplicaId } from '../../../base/brand.js';
import type { KeyUses } from '../../../engines/messages.js';
import type { UseSketch } from '../../../kv/eviction/use-sketch.js';

/** The reads that one report holds. Further reads before the next tick count only at this member. */
const READS_MAX = 16_384;
const HASH_BYTES = 4;

export interface UseReportsOptions {
  readonly self: ReplicaId;
  peers(): readonly ReplicaId[];
  send(message: KeyUses): void;
  wake(): void;
}

/** Reports a member's reads to all other members, so that the next leader knows the hot keys, too. A report may be lost. */
export class UseReports {
  readonly #options: UseReportsOptions;
  #hashes: number[] = [];

  constructor(options: UseReportsOptions) {
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#hashes.length === 0;
  }

  readonly add = (hash: number): void => {
    if (this.isEmpty) this.#options.wake(); // A quiescent member gets few ticks.
    if (this.#hashes.length < READS_MAX) this.#hashes.push(hash);
  };

  flush(): void {
    if (this.isEmpty) return;
    const options = this.#options;
    const hashes = new Uint8Array(HASH_BYTES * this.#hashes.length);
    const view = new DataView(hashes.buffer);
    this.#hashes.forEach((hash, at) => view.setUint32(HASH_BYTES * at, hash, true));
    this.#hashes = [];
    for (const to of options.peers()) options.send({ type: 'keyUses', from: options.self, to, hashes });
  }
}

export function countReport({ hashes }: KeyUses, uses: UseSketch): void {
  const view = new DataView(hashes.buffer, hashes.byteOffset, Math.min(hashes.length, HASH_BYTES * READS_MAX));
  for (let at = 0; at + HASH_BYTES <= view.byteLength; at += HASH_BYTES) uses.use(view.getUint32(at, true));
}
