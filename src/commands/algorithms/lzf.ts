import { ALLOCATION_WORK, UNMETERED, type Meter } from '../../kv/collections/meter.js';

const LITERALS_MAX = 32;
const LENGTH_EXTENDED = 7;

/** Decompresses the format of liblzf. Returns null unless the input decodes to exactly `length` bytes. */
export function decompressLzf(source: Uint8Array, length: number, meter: Meter = UNMETERED): Uint8Array | null {
  meter.hold(length);
  const result = new Uint8Array(length);
  let from = 0;
  let to = 0;
  while (from < source.length) {
    const control = source[from++] as number;
    if (control < LITERALS_MAX) {
      meter.chargeLocal(ALLOCATION_WORK);
      const literals = source.subarray(from, from + control + 1);
      if (literals.length !== control + 1 || to + literals.length > length) return null;
      result.set(literals, to);
      from += literals.length;
      to += literals.length;
      continue;
    }
    let copied = (control >> 5) + 2;
    if (control >> 5 === LENGTH_EXTENDED) copied += source[from++] ?? 0;
    const low = source[from++];
    let back = low === undefined ? -1 : to - ((control & 0x1f) << 8) - low - 1;
    if (back < 0 || to + copied > length) return null;
    meter.chargeLocal(copied);
    // The copy proceeds byte by byte, because source and destination may overlap.
    while (copied-- > 0) result[to++] = result[back++] as number;
  }
  return to === length ? result : null;
}
