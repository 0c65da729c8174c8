import { latin1Slice } from '../../native-like/bytes/index.js';
import { xxh64High } from './xxh64.js';

/**
 * The number of hash slots. As in Redis Cluster, a key's slot is its CRC-16 (XMODEM) modulo 16384, so cluster-aware
 * clients can route requests directly
 * (https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#key-distribution-model).
 */
export const HASH_SLOTS = 16_384;
/** The shift that reduces a 32-bit hash to the 14 bits of a slot. */
const BEHIND_SLOT_BITS = 18;

const TABLE = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit++) crc = (crc & 0x8000) === 0 ? crc << 1 : (crc << 1) ^ 0x1021;
  return crc;
});

/**
 * The hashed part of a key: the text in its first braces, unless empty. `{user7}.name` and `{user7}.mail` share a slot.
 */
export function hashTag(key: string): string {
  const open = key.indexOf('{');
  if (open === -1) return key;
  const close = key.indexOf('}', open + 1);
  return close > open + 1 ? key.slice(open + 1, close) : key;
}

export function hashSlot(key: string): number {
  const tag = hashTag(key);
  let crc = 0;
  for (let at = 0; at < tag.length; at++) crc = withByte(crc, tag.charCodeAt(at));
  return crc % HASH_SLOTS;
}

/** The hash slot of the key in source[start, end). */
export function hashSlotOfBytes(source: Uint8Array, start: number, end: number): number {
  let [from, to] = [start, end];
  const open = indexIn(source, OPEN, start, end);
  const close = open === -1 ? -1 : indexIn(source, CLOSE, open + 1, end);
  if (close > open + 1) [from, to] = [open + 1, close];
  let crc = 0;
  for (let at = from; at < to; at++) crc = withByte(crc, source[at] as number);
  return crc % HASH_SLOTS;
}

const OPEN = 0x7b;
const CLOSE = 0x7d;

/** The index of `byte` in source[start, end), or -1. */
function indexIn(source: Uint8Array, byte: number, start: number, end: number): number {
  for (let at = start; at < end; at++) if (source[at] === byte) return at;
  return -1;
}

function withByte(crc: number, byte: number): number {
  return ((crc << 8) & 0xff_ff) ^ (TABLE[(crc >> 8) ^ byte] as number);
}

/**
 * The partition of a key, from 0 to `partitions` - 1 (a power of two): the first bits of its hash slot, or with `hashSeed` of its XXH64. So each
 * partition is a range of hashes, and when their number doubles, partition p becomes 2p and 2p + 1. Part of the data format.
 */
export function partitionOf(key: string, partitions: number, hashSeed?: number): number {
  if (partitions === 1) return 0;
  const slot = hashSeed === undefined ? hashSlot(key) : xxh64High(hashTag(key), hashSeed) >>> BEHIND_SLOT_BITS;
  return partitionOfSlot(slot, partitions);
}

/** The partition of the key in source[start, end). */
export function partitionOfBytes(
  { end, source, start }: { readonly source: Uint8Array; readonly start: number; readonly end: number },
  partitions: number,
  hashSeed?: number,
): number {
  if (hashSeed !== undefined) return partitionOf(latin1Slice(source, start, end), partitions, hashSeed);
  return partitionOfSlot(hashSlotOfBytes(source, start, end), partitions);
}

function partitionOfSlot(slot: number, partitions: number): number {
  return ((slot * partitions) / HASH_SLOTS) | 0;
}

/** The longest hash tag that `slotTagOf` takes over from its key. */
export const TAG_BYTES_MAX = 64;

/** A short hash tag, with its braces, in the hash slot of `key`. */
export function slotTagOf(key: string, hashSeed?: number): string {
  const tag = hashTag(key);
  if (tag.length <= TAG_BYTES_MAX && !tag.includes('}')) return `{${tag}}`;
  const slot = partitionOf(key, HASH_SLOTS, hashSeed);
  let count = 0;
  while (partitionOf(count.toString(36), HASH_SLOTS, hashSeed) !== slot) count++;
  return `{${count.toString(36)}}`;
}
