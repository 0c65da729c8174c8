import { STRIDE_BYTES, UNMETERED, type Meter } from '../../kv/collections/meter.js';

/** The reflected Jones polynomial that Redis uses, in 32-bit halves, because bigints are slow. */
const POLYNOMIAL_HIGH = 0x95ac9329;
const POLYNOMIAL_LOW = 0xac4bc9b5;

const HIGH = new Uint32Array(256);
const LOW = new Uint32Array(256);
for (let byte = 0; byte < 256; byte++) {
  let high = 0;
  let low = byte;
  for (let bit = 0; bit < 8; bit++) {
    const carry = low & 1;
    low = (low >>> 1) | (high << 31);
    high >>>= 1;
    if (carry === 1) {
      high ^= POLYNOMIAL_HIGH;
      low ^= POLYNOMIAL_LOW;
    }
  }
  HIGH[byte] = high;
  LOW[byte] = low;
}

/** The CRC-64 of a DUMP payload, as eight little-endian bytes. */
export function crc64(bytes: Uint8Array, meter: Meter = UNMETERED): Uint8Array {
  let high = 0;
  let low = 0;
  for (let at = 0; at < bytes.length; at++) {
    if (at % STRIDE_BYTES === STRIDE_BYTES - 1) meter.chargeLocal(STRIDE_BYTES);
    const index = (low ^ (bytes[at] as number)) & 0xff;
    low = ((low >>> 8) | (high << 24)) ^ (LOW[index] as number);
    high = (high >>> 8) ^ (HIGH[index] as number);
  }
  const result = new DataView(new ArrayBuffer(8));
  result.setUint32(0, low >>> 0, true);
  result.setUint32(4, high >>> 0, true);
  return new Uint8Array(result.buffer);
}
