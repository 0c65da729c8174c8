/** A connection that holds buffers. */
export interface BufferHolder {
  /** True while the connection is sending a large request or transaction, which can be refused to free its buffers. */
  readonly isUploading: boolean;
  /** Frees the connection's buffers: by refusing its upload if it has one, otherwise by closing it. */
  evict(limitBytes: number): void;
}

/**
 * Bounds the buffers of many connections together, by evicting the one that holds the most. If that one is uploading,
 * the smallest uploads are refused instead: otherwise none would ever complete under overload.
 */
export class BufferPool {
  readonly #limitBytes: number;
  readonly #held = new Map<BufferHolder, number>();
  #bytes = 0;

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  /** Records the total bytes that a connection holds. This may evict any holder, including that one. */
  set(holder: BufferHolder, bytes: number): void {
    this.#record(holder, bytes);
    while (this.#bytes > this.#limitBytes) {
      const victim = this.#victim(holder);
      this.#record(victim, 0);
      victim.evict(this.#limitBytes);
    }
  }

  #record(holder: BufferHolder, bytes: number): void {
    this.#bytes += bytes - (this.#held.get(holder) ?? 0);
    if (bytes === 0) this.#held.delete(holder);
    else this.#held.set(holder, bytes);
  }

  #victim(holder: BufferHolder): BufferHolder {
    let [largest, most] = [holder, 0];
    for (const [other, held] of this.#held) if (held > most) [largest, most] = [other, held];
    if (!largest.isUploading) return largest;
    let [smallest, least] = [largest, most];
    for (const [other, held] of this.#held) if (held < least && other.isUploading) [smallest, least] = [other, held];
    return smallest;
  }
}
