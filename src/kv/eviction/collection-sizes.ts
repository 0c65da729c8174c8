import { scramble } from './use-sketch.js';

/** A table is rehashed in one step, so the sizes of millions of collections are spread over several. */
const SHARDS = 64;
const SLOTS_MIN = 8;

/** A hash table with linear probing. Each slot is an id and its size; the id 0 marks a free one. */
class Shard {
  #slots = new Float64Array(2 * SLOTS_MIN);
  /** The slots that have an id. One of size 0 stays until the next rehash. */
  #used = 0;

  #find(id: number): number {
    const slots = this.#slots;
    let at = 2 * (scramble(id) % (slots.length / 2));
    while (slots[at] !== 0 && slots[at] !== id) at = (at + 2) % slots.length;
    return at;
  }

  get(id: number): number {
    return this.#slots[this.#find(id) + 1] as number;
  }

  set(id: number, bytes: number): void {
    const at = this.#find(id);
    if (this.#slots[at] === 0) this.#used++;
    this.#slots[at] = id;
    this.#slots[at + 1] = bytes;
    if (this.#used > 0.75 * (this.#slots.length / 2)) this.#rehash();
  }

  #rehash(): void {
    const before = this.#slots;
    let live = 0;
    for (let at = 1; at < before.length; at += 2) if (before[at] !== 0) live++;
    this.#slots = new Float64Array(2 * Math.max(SLOTS_MIN, 2 * live));
    this.#used = 0;
    for (let at = 0; at < before.length; at += 2) {
      if (before[at + 1] !== 0) this.set(before[at] as number, before[at + 1] as number);
    }
  }
}

/** The stored bytes of each unpacked collection by its positive id, in about 32 bytes each outside the heap. */
export class CollectionSizes {
  readonly #shards: (Shard | undefined)[] = [];

  get(id: number): number {
    return this.#shards[id % SHARDS]?.get(id) ?? 0;
  }

  set(id: number, bytes: number): void {
    (this.#shards[id % SHARDS] ??= new Shard()).set(id, bytes);
  }
}
