/** The preamble of a Snappy block: its uncompressed length. */
export interface SnappyLength {
  readonly bytes: number;
  /** Offset of the block's first element. */
  readonly at: number;
}

const LENGTH_BYTES_MAX = 5;
/** The highest possible compression ratio: no element yields more than 64 bytes from 3. */
const RATIO_MAX = 22;
/** Element types: the low two bits of the tag byte. */
const LITERAL = 0;
const COPY_1 = 1;
const COPY_2 = 2;
/** The longest literal whose length fits the tag; larger values give the number of length bytes that follow. */
const LITERAL_SHORT_MAX = 60;
/** Copies up to this size are faster in a loop than with `set`. */
const LOOP_BYTES = 32;

/** Reads the preamble. Throws RangeError for an impossible length, so that a false claim causes no allocation. */
export function snappyLength(block: Uint8Array): SnappyLength {
  let bytes = 0;
  for (let at = 0; at < Math.min(LENGTH_BYTES_MAX, block.length); at++) {
    const byte = block[at] as number;
    bytes += (byte & 0x7f) * 2 ** (7 * at);
    if (byte >= 0x80) continue;
    if (bytes > RATIO_MAX * block.length) break;
    return { bytes, at: at + 1 };
  }
  throw new RangeError('compressed block has an impossible length');
}

/**
 * Decodes at least the first `wantedBytes` of a block (format_description.txt of github.com/google/snappy) into `target`,
 * which has the block's uncompressed length. The library decodes only whole blocks. Throws RangeError.
 */
export function decodeSnappyInto(block: Uint8Array, target: Uint8Array, wantedBytes: number): void {
  const end = block.length;
  let { at } = snappyLength(block);
  let to = 0;
  while (at < end) {
    if (to >= wantedBytes) return;
    const tag = block[at++] as number;
    const kind = tag & 3;
    let bytes = (tag >>> 2) + 1;
    if (kind === LITERAL) {
      if (bytes > LITERAL_SHORT_MAX) {
        const extra = bytes - LITERAL_SHORT_MAX;
        bytes = 1 + littleEndian(block, at, extra);
        at += extra;
      }
      if (bytes > end - at || bytes > target.length - to)
        throw new RangeError('compressed block has a literal beyond its end');
      if (bytes > LOOP_BYTES) target.set(block.subarray(at, at + Math.min(bytes, wantedBytes - to)), to);
      else for (let byte = 0; byte < bytes; byte++) target[to + byte] = block[at + byte] as number;
      at += bytes;
      to += bytes;
      continue;
    }
    let distance: number;
    if (kind === COPY_1) {
      bytes = ((tag >>> 2) & 7) + 4;
      distance = ((tag >>> 5) << 8) | littleEndian(block, at, 1);
      at += 1;
    } else {
      const width = kind === COPY_2 ? 2 : 4;
      distance = littleEndian(block, at, width);
      at += width;
    }
    if (distance === 0 || distance > to || bytes > target.length - to)
      throw new RangeError('compressed block has a copy out of range');
    // Copy byte by byte: source and target may overlap.
    for (const stop = to + bytes; to < stop; to++) target[to] = target[to - distance] as number;
  }
  if (to !== target.length) throw new RangeError('compressed block ends early');
}

function littleEndian(block: Uint8Array, at: number, width: number): number {
  if (width > block.length - at) throw new RangeError('compressed block ends inside an element');
  let value = 0;
  for (let byte = width - 1; byte >= 0; byte--) value = value * 256 + (block[at + byte] as number);
  return value;
}
