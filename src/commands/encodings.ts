/**
 * The encodings that Redis would use for values. They say nothing about the storage here, but applications and
 * test suites ask for them. Redis never converts back to a compact encoding, hence the high-water marks in the header.
 */
import { EXPIRY_FIELD } from '../kv/collections/field-expiry.js';
import { decodeHeader } from '../kv/collections/header.js';
import { parseInt64 } from '../kv/integer.js';
import type { CollectionType, Item } from '../kv/types.js';

/** The settings of Redis that bound its compact encodings, with their defaults. */
export const ENCODING_LIMITS = {
  'hash-max-listpack-entries': 512,
  'hash-max-listpack-value': 64,
  'set-max-intset-entries': 512,
  'zset-max-listpack-entries': 128,
  'zset-max-listpack-value': 64,
} as const;

type EncodingLimit = keyof typeof ENCODING_LIMITS;

/** The longest string for which Redis uses the encoding `embstr`. */
const EMBEDDED_BYTES_MAX = 44;

type LimitOf = (name: EncodingLimit) => number;

/**
 * Names the encoding of an item. `limitOf` reads the settings of a replica. Logged calls have none, and go by the
 * replicated state alone: by the default limits, and without `isRaw`.
 */
export function encodingOf(item: Item, limitOf?: LimitOf): string {
  const { end, isRaw, source, start, type } = item;
  if (type !== undefined) return collectionEncoding(item, type, limitOf ?? ((name) => ENCODING_LIMITS[name]));
  if (isRaw === true && limitOf !== undefined) return 'raw';
  if (parseInt64(source, start, end) !== null) return 'int';
  return end - start <= EMBEDDED_BYTES_MAX ? 'embstr' : 'raw';
}

function collectionEncoding(item: Item, type: CollectionType, limitOf: LimitOf): string {
  if (type === 'list') return 'quicklist';
  if (type === 'stream') return 'stream';
  // A set counts only members that are not integers in `longest`.
  const { fields } = decodeHeader(item);
  const [mostElements = 0, longest = 0] = fields;
  if (type === 'hash' && fields[EXPIRY_FIELD.wasUsed] === 1) return 'hashtable';
  if (type === 'set')
    return longest === 0 && mostElements <= limitOf('set-max-intset-entries') ? 'intset' : 'hashtable';
  const isCompact =
    mostElements <= limitOf(`${type}-max-listpack-entries`) && longest <= limitOf(`${type}-max-listpack-value`);
  if (isCompact) return 'listpack';
  return type === 'hash' ? 'hashtable' : 'skiplist';
}
