const NO_BYTES = new Uint8Array(0);
/** Released buffers. Each new one would count with its whole length towards the next full garbage collection. */
const spares: Uint8Array[] = [];
const SPARES_MAX = 4;

/** A buffer with the length of a large record, of which only the head is written. The kernel never maps its other pages. */
export class SparseBuffer {
  #bytes: Uint8Array = NO_BYTES;

  /** Returns `length` arbitrary bytes, which are valid until the next call. */
  take(length: number): Uint8Array {
    if (this.#bytes === NO_BYTES) this.#bytes = spares.pop() ?? NO_BYTES;
    if (this.#bytes.length < length) this.#bytes = new Uint8Array(length);
    return this.#bytes.subarray(0, length);
  }

  release(): void {
    if (this.#bytes !== NO_BYTES && spares.length < SPARES_MAX) spares.push(this.#bytes);
    this.#bytes = NO_BYTES;
  }
}
