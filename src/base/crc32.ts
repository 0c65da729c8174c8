import { crc32 as zlibCrc32 } from 'node:zlib';
import { addons } from './addons.js';

/** The length from which the addon's carry-less multiplication repays its call: it takes half of zlib's time at 2 KiB. */
const ADDON_BYTES_MIN = 512;

/** The CRC-32 (IEEE) of `bytes`. `seed` is the result for the bytes before them, so that pieces chain. */
export function crc32(bytes: Uint8Array, seed = 0): number {
  return bytes.length < ADDON_BYTES_MIN ? zlibCrc32(bytes, seed) : addons().crc32(bytes, seed);
}
