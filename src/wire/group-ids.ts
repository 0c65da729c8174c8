import { varintSize, writeVarint } from '../../native-like/bytes/index.js';
import { assert } from '../base/assert.js';
import type { GroupId } from '../base/brand.js';
import { GROUP_ID_BYTES_MAX } from './protocol.js';
import { WireError } from './wire-error.js';

// Every message names its group, and a frame of a replica with many partitions has hundreds. Node's UTF-8 conversions
// would cost more than the rest of such a message, so ids are cached in both directions.

/** The slots of the cache of decoded ids: a power of two, twice the partitions of the largest keyspace. */
const CACHE_SLOTS = 8192;
/** Decoded ids by the hash of their bytes. A cached string keeps its V8 hash, which speeds up map lookups, too. */
const cache = Array.from({ length: CACHE_SLOTS }, () => '');

/** The tag of field 1 of Envelope, which is length-delimited. */
const GROUP_TAG = (1 << 3) | 2;
const fields = new Map<string, Uint8Array>();

/** The encoded field of an envelope that names its group, with the tag and the length. */
export function groupField(group: string): Uint8Array {
  const known = fields.get(group);
  if (known !== undefined) return known;
  const id = Buffer.from(group);
  assert(id.length > 0 && id.length <= GROUP_ID_BYTES_MAX, 'a group id has 1 to 512 bytes');
  const field = new Uint8Array(1 + varintSize(id.length) + id.length);
  field[0] = GROUP_TAG;
  field.set(id, writeVarint(field, 1, id.length));
  if (fields.size >= CACHE_SLOTS) fields.clear(); // Splits and moves keep creating ids.
  fields.set(group, field);
  return field;
}

/** Decodes the group id of `bytes` bytes at `start`. Throws WireError. */
export function readGroupId(body: Buffer, start: number, bytes: number): GroupId {
  if (bytes === 0 || bytes > GROUP_ID_BYTES_MAX) throw new WireError('out_of_range', `a group id of ${bytes} bytes`);
  let hash = 0;
  for (let at = start; at < start + bytes; at++) hash = (hash * 31 + (body[at] as number)) & (CACHE_SLOTS - 1);
  const cached = cache[hash] as string;
  if (cached.length === bytes && isAt(cached, body, start)) return cached as GroupId;
  const group = body.toString('utf8', start, start + bytes);
  if (group.includes('\ufffd')) throw new WireError('malformed', 'a group id that is not UTF-8');
  if (group.length === bytes) cache[hash] = group;
  return group as GroupId;
}

function isAt(ascii: string, body: Buffer, start: number): boolean {
  for (let at = 0; at < ascii.length; at++) if (ascii.charCodeAt(at) !== body[start + at]) return false;
  return true;
}
