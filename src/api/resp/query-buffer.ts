import { Buffer } from 'node:buffer';

const EMPTY = Buffer.alloc(0);
/** The size of a chunk from the socket. */
const SMALL_BYTES = 64 * 1024;

/**
 * The unconsumed input of a connection, `bytes[start, end)`. A chunk from the socket is used in place. Only a remainder
 * is copied, into a buffer that doubles, so a long request costs linear time.
 */
export class QueryBuffer {
  bytes: Buffer = EMPTY;
  start = 0;
  end = 0;
  /** True if `bytes` was allocated here, and so may be written after `end`. */
  #owned = false;

  get length(): number {
    return this.end - this.start;
  }

  /** The number of bytes that can be appended without allocating. */
  get free(): number {
    return this.#owned ? this.bytes.length - this.end : 0;
  }

  /** Appends a chunk. With `keep`, the consumed bytes are still referenced and must not be overwritten. */
  append(chunk: Buffer, keep = false): void {
    const rest = this.end - this.start;
    if (rest === 0) {
      this.bytes = chunk;
      this.start = 0;
      this.end = chunk.length;
      this.#owned = false;
      return;
    }
    const needed = rest + chunk.length;
    if (!this.#owned || this.bytes.length - this.end < chunk.length) {
      // The buffer is compacted in place if half of it is free, which keeps the amortized cost constant.
      const fits = !keep && this.#owned && needed * 2 <= this.bytes.length;
      const target = fits ? this.bytes : Buffer.allocUnsafeSlow(needed * 2);
      this.bytes.copy(target, 0, this.start, this.end);
      this.bytes = target;
      this.start = 0;
      this.end = rest;
      this.#owned = true;
    }
    chunk.copy(this.bytes, this.end);
    this.end += chunk.length;
  }

  /** Moves a short remainder out of a large buffer. */
  shrink(): void {
    if (this.trim() || this.bytes.length <= Math.max(SMALL_BYTES, 4 * this.length)) return;
    this.bytes = Buffer.from(this.bytes.subarray(this.start, this.end));
    this.start = 0;
    this.end = this.bytes.length;
    this.#owned = false;
  }

  /** Releases the buffer if all input is consumed, and returns whether it was. */
  trim(): boolean {
    if (this.start < this.end) return false;
    this.bytes = EMPTY;
    this.start = 0;
    this.end = 0;
    this.#owned = false;
    return true;
  }

  clear(): void {
    this.start = this.end;
    this.trim();
  }
}
