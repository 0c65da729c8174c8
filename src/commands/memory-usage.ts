/** The estimate of MEMORY USAGE, for plain requests and for scripts. */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { collectionId, collectionLength, PACKED } from '../kv/collections/header.js';
import type { CollectionType, Item, KeyString } from '../kv/types.js';
import { integerOf, wordOf } from './arguments.js';
import type { Arguments } from './definition.js';
import { isError, NOT_AN_INTEGER, SYNTAX_ERROR, type ErrorReply } from './replies.js';
import { encodedSizeOf } from './reply-limit.js';
import { callNamed } from './table.js';
import type { CallSpec, Reply } from './types.js';

/** Runs a call that reads the keyspace of the estimated key. */
export type Read = (spec: CallSpec, args: Arguments) => Reply;

/** The overhead of a key in the checkpoint: revisions, checksum and page slot. */
const RECORD_BYTES = 25;

/** The number of elements from which the size of a large collection is extrapolated. */
const SAMPLES = 8;
/** The assumed size of an element that cannot be read, because another replica holds the partition. */
const UNKNOWN_ELEMENT_BYTES = 64;

/** The call that samples each type, and how often the type stores the bytes of an element. */
const SAMPLING: Readonly<Record<CollectionType, readonly [call: string, copies: number]>> = {
  hash: [`hrandfield -${SAMPLES} withvalues`, 1],
  list: [`lrange 0 ${SAMPLES - 1}`, 1],
  set: [`srandmember -${SAMPLES}`, 2],
  zset: [`zrandmember -${SAMPLES} withscores`, 2],
  stream: [`xrange - + count ${SAMPLES}`, 1],
};

/** The bytes that a value takes in the checkpoint: exact for a string or a packed collection, otherwise estimated. */
export function storedBytes(read: Read, name: KeyString, item: Item): number {
  const { end, start, type } = item;
  if (type === undefined || collectionId(item) === PACKED) return end - start;
  const [call, copies] = SAMPLING[type];
  const [command = '', ...rest] = call.split(' ');
  const sample = read(callNamed(command), [name, ...rest].map(latin1ToBytes));
  const length = collectionLength(item);
  const sampled = type === 'list' || type === 'stream' ? Math.max(1, Math.min(length, SAMPLES)) : SAMPLES;
  const elementBytes = isError(sample) ? UNKNOWN_ELEMENT_BYTES : encodedSizeOf(sample) / sampled;
  return end - start + Math.round(length * copies * elementBytes);
}

/** The reply of MEMORY USAGE for an existing key. */
export function memoryUsage(read: Read, name: KeyString, item: Item): number {
  return RECORD_BYTES + name.length + storedBytes(read, name, item);
}

/** Checks the arguments of MEMORY: USAGE key [SAMPLES count]. SAMPLES has no effect. */
export function usageError(args: Arguments): ErrorReply | null {
  for (let at = 2; at < args.length; at += 2) {
    if (wordOf(args[at]) !== 'samples' || at + 1 === args.length) return SYNTAX_ERROR;
    const count = integerOf(args[at + 1]);
    if (count === null) return NOT_AN_INTEGER;
    if (count < 0n) return SYNTAX_ERROR;
  }
  return null;
}
