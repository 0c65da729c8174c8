import { UNMETERED, type Meter } from '../../kv/collections/meter.js';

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
      meter.chargeLocal(LITERALS_MAX);
      const end = from + control + 1;
      if (end > source.length || to + control >= length) return null;
      // A view of so few bytes would cost more than the loop.
      while (from < end) result[to++] = source[from++] as number;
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
