/** The estimate of MEMORY USAGE, for plain requests and for scripts. */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { LIMITS } from '../base/limits.js';
import { Hash } from '../kv/collections/hash.js';
import { collectionId, collectionLength, PACKED } from '../kv/collections/header.js';
import type { CollectionType, Item, KeyString, KvReader } from '../kv/types.js';
import { integerOf, wordOf } from './arguments.js';
import type { Arguments } from './definition.js';
import { readContained, ReadTransaction } from './read.js';
import { isError, NOT_AN_INTEGER, SYNTAX_ERROR, type ErrorReply } from './replies.js';
import { encodedSizeOf } from './reply-limit.js';
import { callNamed, runCall } from './table.js';
import type { Reply, Transaction } from './types.js';

/** Runs a read in the keyspace of the estimated key. */
export type Read = (run: (tx: Transaction) => Reply) => Reply;

export function readFrom(reader: KvReader): Read {
  return (run) => readContained(() => run(new ReadTransaction(reader)), reader.onProgress);
}

/** The overhead of a key in the checkpoint: revisions, checksum and page slot. */
const RECORD_BYTES = 25;

/** The number of elements from which the size of a large collection is extrapolated. */
const SAMPLES = 8;
/** The bounds of the records that a count holds at a time. One record may have 8 MiB. */
const PAGE = { end: null, limit: 256, maxBytes: LIMITS.scanBytes } as const;
/** The assumed size of an element if another replica holds the partition, or if all sampled fields have expired. */
const UNKNOWN_ELEMENT_BYTES = 64;

interface Sampling {
  readonly sample: (tx: Transaction, name: KeyString) => Reply;
  /** The words of an element in the sample. */
  readonly words: number;
  /** How often the type stores the bytes of an element. */
  readonly copies: number;
}

function replyOf(call: string): Sampling['sample'] {
  const [command = '', ...rest] = call.split(' ');
  return (tx, name) => {
    const reply = runCall(tx, callNamed(command), [name, ...rest].map(latin1ToBytes));
    return command.endsWith('scan') && !isError(reply) ? ((reply as readonly Reply[])[1] as Reply) : reply;
  };
}

/** The first fields by position, with their values. HSCAN and HRANDFIELD would read a hash of up to 512 fields whole. */
function firstFields(tx: Transaction, name: KeyString): Reply {
  const hash = tx.collection(name, 'hash');
  const entries = hash === null ? [] : new Hash(hash).pageByPosition(0, SAMPLES).entries;
  return entries.flatMap(({ member, value }) => [member, value]);
}

/** As in Redis, most samples are the first elements. */
const SAMPLING: Readonly<Record<CollectionType, Sampling>> = {
  hash: { sample: firstFields, words: 2, copies: 1 },
  list: { sample: replyOf(`lrange 0 ${SAMPLES - 1}`), words: 1, copies: 1 },
  set: { sample: replyOf(`srandmember -${SAMPLES}`), words: 1, copies: 2 },
  zset: { sample: replyOf(`zscan 0 count ${SAMPLES}`), words: 2, copies: 2 },
  stream: { sample: replyOf(`xrange - + count ${SAMPLES}`), words: 1, copies: 1 },
};

function meanElementBytes(read: Read, name: KeyString, { sample, words }: Sampling): number {
  const reply = read((tx) => sample(tx, name));
  const elements = isError(reply) ? 0 : (reply as readonly Reply[]).length / words;
  return elements === 0 ? UNKNOWN_ELEMENT_BYTES : encodedSizeOf(reply) / elements;
}

function recordBytes(tx: Transaction, name: KeyString, type: CollectionType): number {
  const collection = tx.collection(name, type);
  let bytes = 0;
  for (let start = ''; ; start += '\0') {
    const records = collection?.scan({ ...PAGE, start }) ?? [];
    if (records.length === 0) return bytes;
    for (const [subKey, value] of records) {
      bytes += subKey.length + value.length;
      start = subKey;
    }
  }
}

/**
 * The bytes that a value takes in the checkpoint. An unpacked collection is estimated, unless `samples` covers all its
 * elements and one read can reach them.
 */
export function storedBytes(read: Read, name: KeyString, item: Item, samples = SAMPLES): number {
  const { end, start, type } = item;
  if (type === undefined || collectionId(item) === PACKED) return end - start;
  // By default even a short stream is not counted, because its pending lists may be long.
  const isCounted = samples > SAMPLES && samples >= collectionLength(item);
  const counted = isCounted ? read((tx) => recordBytes(tx, name, type)) : null;
  if (typeof counted === 'number') return end - start + counted;
  const sampling = SAMPLING[type];
  return end - start + Math.round(collectionLength(item) * sampling.copies * meanElementBytes(read, name, sampling));
}

/** The reply of MEMORY USAGE for an existing key. */
export function memoryUsage(read: Read, name: KeyString, item: Item, samples?: number): number {
  return RECORD_BYTES + name.length + storedBytes(read, name, item, samples);
}

/** Parses the arguments of MEMORY: USAGE key [SAMPLES count]. As in Redis, a count of 0 means all elements. */
export function samplesOf(args: Arguments): number | ErrorReply {
  let samples = SAMPLES;
  for (let at = 2; at < args.length; at += 2) {
    if (wordOf(args[at]) !== 'samples' || at + 1 === args.length) return SYNTAX_ERROR;
    const count = integerOf(args[at + 1]);
    if (count === null) return NOT_AN_INTEGER;
    if (count < 0n) return SYNTAX_ERROR;
    samples = count === 0n ? Infinity : Number(count);
  }
  return samples;
}
