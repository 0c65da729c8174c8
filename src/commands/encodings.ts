/**
 * The encodings that Redis would use for values. They say nothing about the storage here, but applications and
 * test suites ask for them. Redis converts only lists back to a compact encoding, hence the high-water marks in the header.
 */
import { assertDefined } from '../base/assert.js';
import { EXPIRY_FIELD } from '../kv/collections/field-expiry.js';
import { decodeHeader } from '../kv/collections/header.js';
import { List } from '../kv/collections/list.js';
import { REDIS_7_4_LEVEL } from '../kv/feature-level.js';
import { integerIn } from '../kv/paged-string.js';
import type { Item, KeyString } from '../kv/types.js';
import { listpackElementBytes, LISTPACK_FRAME_BYTES } from './algorithms/listpack.js';
import type { Transaction } from './types.js';

/** The settings of Redis that bound its compact encodings, with their defaults. */
export const ENCODING_LIMITS = {
  'hash-max-listpack-entries': 512,
  'hash-max-listpack-value': 64,
  'list-max-listpack-size': -2,
  'set-max-intset-entries': 512,
  'set-max-listpack-entries': 128,
  'set-max-listpack-value': 64,
  'zset-max-listpack-entries': 128,
  'zset-max-listpack-value': 64,
} as const;

type EncodingLimit = keyof typeof ENCODING_LIMITS;

/** The longest string for which Redis uses the encoding `embstr`. */
const EMBEDDED_BYTES_MAX = 44;

/** The bytes of a list's node whose limit counts elements. */
const COUNTED_NODE_BYTES_MAX = 8192;

export type LimitOf = (name: EncodingLimit) => number;

/**
 * Names the encoding of an item. `limitOf` reads the settings of a replica. Logged calls have none, and go by the
 * replicated state alone: by the default limits, and without `isRaw`.
 */
export function encodingOf(tx: Transaction, name: KeyString, item: Item, limitOf?: LimitOf): string {
  const { end, isRaw, start, type } = item;
  if (type === undefined) {
    if (isRaw === true && limitOf !== undefined) return 'raw';
    if (integerIn(item) !== null) return 'int';
    return end - start <= EMBEDDED_BYTES_MAX ? 'embstr' : 'raw';
  }
  const limits = limitOf ?? ((setting) => ENCODING_LIMITS[setting]);
  const isRedis74 = tx.level >= REDIS_7_4_LEVEL;
  if (type !== 'list') return type === 'stream' ? type : tableEncoding(item, type, limits, isRedis74);
  return isRedis74 && fitsListpack(tx, name, limits('list-max-listpack-size')) ? 'listpack' : 'quicklist';
}

function tableEncoding(item: Item, type: 'hash' | 'set' | 'zset', limitOf: LimitOf, isRedis74: boolean): string {
  // A set counts only members that are not integers in `longest`.
  const { fields } = decodeHeader(item);
  const [mostElements = 0, longest = 0] = fields;
  if (type === 'set' && longest === 0)
    return mostElements <= limitOf('set-max-intset-entries') ? 'intset' : 'hashtable';
  const isCompact =
    mostElements <= limitOf(`${type}-max-listpack-entries`) && longest <= limitOf(`${type}-max-listpack-value`);
  if (type === 'zset') return isCompact ? 'listpack' : 'skiplist';
  const hasExpiries = type === 'hash' && fields[EXPIRY_FIELD.wasUsed] === 1;
  if (!isCompact || (!isRedis74 && (hasExpiries || type === 'set'))) return 'hashtable';
  return hasExpiries ? 'listpackex' : 'listpack';
}

/** Whether a list fits one node. A negative `size` stands for 4, 8, 16, 32 or 64 KiB, and any other counts elements. */
function fitsListpack(tx: Transaction, name: KeyString, size: number): boolean {
  const list = new List(assertDefined(tx.collection(name, 'list'), 'the key exists'));
  let left = (size < 0 ? 2048 << Math.min(-size, 5) : COUNTED_NODE_BYTES_MAX) - LISTPACK_FRAME_BYTES;
  if (2 * list.length > left || (size >= 0 && list.length > Math.max(1, size))) return false;
  for (const element of list.elements()) {
    left -= listpackElementBytes(element);
    if (left < 0) return false;
  }
  return true;
}
