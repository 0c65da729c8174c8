import { crc32 as zlibCrc32 } from 'node:zlib';
import { crc32 as addonCrc32 } from '@node-rs/crc32';

/** The length from which the addon's carry-less multiplication repays its call: it takes half of zlib's time at 2 KiB. */
const ADDON_BYTES_MIN = 512;

/** The CRC-32 (IEEE) of `bytes`. `seed` is the result for the bytes before them, so that pieces chain. */
export function crc32(bytes: Uint8Array, seed = 0): number {
  return bytes.length < ADDON_BYTES_MIN ? zlibCrc32(bytes, seed) : addonCrc32(bytes, seed);
}
