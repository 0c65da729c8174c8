import { addons } from '../addons.js';
import { snappyLength } from './decoder.js';

/** Copying the output is cheaper than a buffer with a finalizer: half the time at 4 KiB. */
const OPTIONS = { copyOutputData: true } as const;

/** The highest useful ratio of compressed to original size; a smaller saving does not repay decompression. */
const SHARE_MAX = 7 / 8;
/** Size of the prefix that is compressed first to test a long input. */
const SAMPLE_BYTES = 4096;
const SAMPLED_BYTES_MIN = 4 * SAMPLE_BYTES;

/** Upper bound of the exponential backoff, in skipped inputs, after incompressible data. */
const SKIPPED_MAX = 31;

/** Compresses to a Snappy block. */
export function compress(bytes: Uint8Array): Uint8Array {
  return addons().compressSync(bytes, OPTIONS);
}

/** Compresses only if the saving is worthwhile; otherwise returns null. */
export function compressWell(bytes: Uint8Array): Uint8Array | null {
  if (bytes.length >= SAMPLED_BYTES_MIN && compressWell(bytes.subarray(0, SAMPLE_BYTES)) === null) return null;
  const block = compress(bytes);
  return block.length > bytes.length * SHARE_MAX ? null : block;
}

/** The uncompressed size of a block. Throws RangeError for an invalid preamble. */
export function uncompressedBytes(block: Uint8Array): number {
  return snappyLength(block).bytes;
}

/** Decompresses a block. Throws RangeError if it is invalid or expands beyond `bytesMax`. */
export function uncompress(block: Uint8Array, bytesMax: number): Uint8Array {
  const { bytes } = snappyLength(block);
  if (bytes > bytesMax) throw new RangeError(`${bytes} compressed bytes, at most ${bytesMax} are allowed`);
  const { uncompressSync } = addons(); // A missing addon is no damage.
  try {
    return uncompressSync(block, OPTIONS) as Buffer;
  } catch (error) {
    throw new RangeError('a damaged compressed block', { cause: error });
  }
}

/** Compresses the inputs of one source, backing off exponentially while they are incompressible. */
export class Attempts {
  #skipped = 0;
  #left = 0;

  /** Returns the compressed bytes, or null if compression was skipped or did not pay. */
  run(compressOne: () => Uint8Array | null): Uint8Array | null {
    if (this.#left > 0) {
      this.#left--;
      return null;
    }
    const compressed = compressOne();
    this.#skipped = compressed === null ? Math.min(SKIPPED_MAX, 2 * this.#skipped + 1) : 0;
    this.#left = this.#skipped;
    return compressed;
  }
}
