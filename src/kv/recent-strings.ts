/**
 * Converts short names to byte strings: keys, fields and commands. The calls of a script or a queue repeat a few names,
 * and a cached string needs no call into C++ and keeps the hash that V8 has computed for it.
 */
import { latin1Slice } from '../../native-like/bytes/index.js';

export const RECENT_BYTES_MAX = 64;
/** The slots of the direct-mapped cache; a power of two. */
const SLOTS = 512;

const strings = Array.from({ length: SLOTS }, () => '');
/** A native call on a short array would first move that array off the heap, so a miss is converted from this copy. */
const scratch = new Uint8Array(new ArrayBuffer(RECENT_BYTES_MAX));

/** The bytes [start, end) as a byte string, like `latin1Slice`. */
export function recentString(bytes: Uint8Array, start: number, end: number): string {
  const length = end - start;
  if (length > RECENT_BYTES_MAX) return latin1Slice(bytes, start, end);
  let hash = length;
  for (let at = start; at < end; at++) hash = (Math.imul(hash, 31) + (bytes[at] as number)) | 0;
  const slot = (hash ^ (hash >>> 9)) & (SLOTS - 1);
  const cached = strings[slot] as string;
  let same = 0;
  if (cached.length === length) while (same < length && cached.charCodeAt(same) === bytes[start + same]) same++;
  if (same === length && cached.length === length) return cached;
  for (let at = 0; at < length; at++) scratch[at] = bytes[start + at] as number;
  return (strings[slot] = latin1Slice(scratch, 0, length));
}
