import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { format17Digits } from './numbers.js';

/**
 * The reply of a command, independent of the RESP version. A Uint8Array is a bulk string, a number or bigint an
 * integer, `status` a simple string, and `error` an error line without its leading minus.
 */
export type Reply =
  | null
  | number
  | bigint
  | Uint8Array
  | { readonly status: string }
  | { readonly error: string }
  | readonly Reply[]
  | TypedReply;

export type ReplyPairs = readonly (readonly [Reply, Reply])[];

/** The replies whose shape depends on the RESP version. */
export type TypedReply =
  /** A flat array in RESP2, a map in RESP3. */
  | { readonly map: ReplyPairs }
  /** A bulk string in RESP2. `text` replaces the usual format. */
  | { readonly double: number; readonly text?: string }
  /** An array in RESP2. */
  | { readonly set: readonly Reply[] }
  /** A flat array in RESP2, an array of pairs in RESP3. */
  | { readonly pairs: ReplyPairs }
  /** An array of pairs in RESP2, a map in RESP3. */
  | { readonly keyed: ReplyPairs }
  /** The null array of RESP2, a null in RESP3. */
  | { readonly nullArray: true };

/** A type guard for lists, because Array.isArray does not narrow readonly arrays. */
export function isList(reply: Reply): reply is readonly Reply[] {
  return Array.isArray(reply);
}

/** The RESP2 shape of a reply's top level. A null array becomes null, as a script sees it. */
export function untyped(reply: TypedReply, formatDouble = format17Digits): Reply {
  if ('double' in reply) return latin1ToBytes(reply.text ?? formatDouble(reply.double));
  if ('set' in reply) return reply.set;
  if ('keyed' in reply) return reply.keyed;
  if ('nullArray' in reply) return null;
  // Array.prototype.flat is ten times slower.
  const flat: Reply[] = [];
  for (const pair of 'map' in reply ? reply.map : reply.pairs) flat.push(pair[0], pair[1]);
  return flat;
}
