import { STRIDE_BYTES, UNMETERED, type Meter } from '../../kv/collections/meter.js';

/** The reflected Jones polynomial that Redis uses, in 32-bit halves, because bigints are slow. */
const POLYNOMIAL_HIGH = 0x95ac9329;
const POLYNOMIAL_LOW = 0xac4bc9b5;

/** Eight tables for slicing-by-8: entry 256 * n + b is the CRC of the byte b followed by n zero bytes. */
const HIGH = new Int32Array(8 * 256);
const LOW = new Int32Array(8 * 256);
for (let byte = 0; byte < 256; byte++) {
  let high = 0;
  let low = byte;
  for (let bit = 0; bit < 64; bit++) {
    const carry = low & 1;
    low = (low >>> 1) | (high << 31);
    high >>>= 1;
    if (carry === 1) {
      high ^= POLYNOMIAL_HIGH;
      low ^= POLYNOMIAL_LOW;
    }
    if (bit % 8 < 7) continue;
    HIGH[256 * (bit >> 3) + byte] = high;
    LOW[256 * (bit >> 3) + byte] = low;
  }
}

/** The CRC-64 of RDB files and DUMP payloads, over bytes that come in pieces. */
export class Crc64 {
  #high = 0;
  #low = 0;

  add(bytes: Uint8Array): void {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    let high = this.#high;
    let low = this.#low;
    let at = 0;
    for (; at + 8 <= bytes.length; at += 8) {
      const first = low ^ view.getInt32(at, true);
      const second = high ^ view.getInt32(at + 4, true);
      low = sliced(LOW, first, second);
      high = sliced(HIGH, first, second);
    }
    for (; at < bytes.length; at++) {
      const index = (low ^ (bytes[at] as number)) & 0xff;
      low = ((low >>> 8) | (high << 24)) ^ (LOW[index] as number);
      high = (high >>> 8) ^ (HIGH[index] as number);
    }
    this.#high = high;
    this.#low = low;
  }

  /** Returns the checksum as eight little-endian bytes. */
  digest(): Uint8Array {
    const result = new DataView(new ArrayBuffer(8));
    result.setInt32(0, this.#low, true);
    result.setInt32(4, this.#high, true);
    return new Uint8Array(result.buffer);
  }
}

/** One half of the CRC of eight bytes, which are given as two little-endian words. */
function sliced(table: Int32Array, first: number, second: number): number {
  return (
    (table[0x700 + (first & 0xff)] as number) ^
    (table[0x600 + ((first >>> 8) & 0xff)] as number) ^
    (table[0x500 + ((first >>> 16) & 0xff)] as number) ^
    (table[0x400 + (first >>> 24)] as number) ^
    (table[0x300 + (second & 0xff)] as number) ^
    (table[0x200 + ((second >>> 8) & 0xff)] as number) ^
    (table[0x100 + ((second >>> 16) & 0xff)] as number) ^
    (table[second >>> 24] as number)
  );
}

/** The CRC-64 of a DUMP payload, as eight little-endian bytes. */
export function crc64(bytes: Uint8Array, meter: Meter = UNMETERED): Uint8Array {
  const crc = new Crc64();
  for (let at = 0; at < bytes.length; at += STRIDE_BYTES) {
    if (at + STRIDE_BYTES <= bytes.length) meter.chargeLocal(STRIDE_BYTES);
    crc.add(bytes.subarray(at, at + STRIDE_BYTES));
  }
  return crc.digest();
}
