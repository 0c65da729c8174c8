/** The estimate of MEMORY USAGE, for plain requests and for scripts. */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { LIMITS } from '../base/limits.js';
import { Hash } from '../kv/collections/hash.js';
import { collectionId, collectionLength, PACKED } from '../kv/collections/header.js';
import type { CollectionType, Item, KeyString, KvReader } from '../kv/types.js';
import { integerOf, stringOf, wordOf } from './arguments.js';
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

/** The call by which a replica without the partition asks a holder. Its arguments are the key and the number of samples. */
export const MEMORY_USAGE_CALL = 'memory-usage';
/** The feature level at which every holder knows that call. */
export const MEMORY_USAGE_LEVEL = 10;

/** The fewest elements, and the default, from which the size of a large collection is extrapolated. */
const SAMPLES = 8;
/** The elements that a sample reads at a time. */
const SAMPLES_PER_PAGE = 32;
/** The bounds of the records that a count holds at a time. One record may have 8 MiB. */
const PAGE = { end: null, limit: 256, maxBytes: LIMITS.scanBytes } as const;
/** The assumed size of an element if none can be read, as when all sampled fields have expired. */
const UNKNOWN_ELEMENT_BYTES = 64;

interface Page {
  readonly words: readonly Reply[];
  /** Where the next page begins; null after the last. */
  readonly next: string | null;
}

interface Sampling {
  /** Reads about `count` elements from the position `at`, which is '0' at first. */
  readonly page: (tx: Transaction, name: KeyString, at: string, count: number) => Page;
  /** The words of an element in a page. */
  readonly words: number;
  /** How often the type stores the bytes of an element. */
  readonly copies: number;
}

/** Runs a read that answers with a list. A refused read gives an empty one. */
function listOf(tx: Transaction, command: string, ...args: readonly (string | number)[]): readonly Reply[] {
  const reply = runCall(tx, callNamed(command), args.map(String).map(latin1ToBytes));
  return isError(reply) ? [] : (reply as readonly Reply[]);
}

function scanned(command: string): Sampling['page'] {
  return (tx, name, at, count) => {
    const [cursor, words = []] = listOf(tx, command, name, at, 'count', count) as [Uint8Array?, Reply[]?];
    return { words, next: cursor === undefined || stringOf(cursor) === '0' ? null : stringOf(cursor) };
  };
}

/** HSCAN and HRANDFIELD would read a hash of up to 512 fields whole. */
const hashPage: Sampling['page'] = (tx, name, at, count) => {
  const hash = tx.collection(name, 'hash');
  const { cursor = 0, entries = [] } = hash === null ? {} : new Hash(hash).pageByPosition(Number(at), count);
  return { words: entries.flatMap(({ member, value }) => [member, value]), next: cursor === 0 ? null : String(cursor) };
};

const listPage: Sampling['page'] = (tx, name, at, count) => {
  const end = Number(at) + count;
  const words = listOf(tx, 'lrange', name, at, end - 1);
  return { words, next: words.length < count ? null : String(end) };
};

const streamPage: Sampling['page'] = (tx, name, at, count) => {
  const words = listOf(tx, 'xrange', name, at, '+', 'count', count);
  return { words, next: words.length < count ? null : `(${stringOf((words.at(-1) as Uint8Array[])[0])}` };
};

/** The default sample is random, as logged scripts have drawn it. */
const setPage: Sampling['page'] = (tx, name, at, count) =>
  at === '0' && count === SAMPLES
    ? { words: listOf(tx, 'srandmember', name, -count), next: null }
    : scanned('sscan')(tx, name, at, count);

/** As in Redis, the samples are the first elements. */
const SAMPLING: Readonly<Record<CollectionType, Sampling>> = {
  hash: { page: hashPage, words: 2, copies: 1 },
  list: { page: listPage, words: 1, copies: 1 },
  set: { page: setPage, words: 1, copies: 2 },
  zset: { page: scanned('zscan'), words: 2, copies: 2 },
  stream: { page: streamPage, words: 1, copies: 1 },
};

/** The mean of the first `samples` elements, or of as many as the limits of one read allow. */
function meanElementBytes(read: Read, name: KeyString, { page, words }: Sampling, samples: number): number {
  let [bytes, elements] = [0, 0];
  read((tx) => {
    // Every replica runs a logged script of feature levels 0 to 2, whose sample had a fixed size.
    let left = tx.budget.isLocal ? Math.max(samples, SAMPLES) : SAMPLES;
    for (let at: string | null = '0'; at !== null && left > 0; left -= SAMPLES_PER_PAGE) {
      const sample: Page = page(tx, name, at, Math.min(left, SAMPLES_PER_PAGE));
      bytes += encodedSizeOf(sample.words);
      elements += sample.words.length / words;
      at = sample.next;
    }
    return null;
  });
  return elements === 0 ? UNKNOWN_ELEMENT_BYTES : bytes / elements;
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
  const mean = meanElementBytes(read, name, sampling, samples);
  return end - start + Math.round(collectionLength(item) * sampling.copies * mean);
}

/** The reply of MEMORY USAGE for an existing key. */
export function memoryUsage(read: Read, name: KeyString, item: Item, samples?: number): number {
  return RECORD_BYTES + name.length + storedBytes(read, name, item, samples);
}

/** The reply of a plain MEMORY USAGE. */
export function readMemoryUsage(reader: KvReader, name: KeyString, samples: number): number | null {
  const item = reader.get(name, true);
  return item === undefined ? null : memoryUsage(readFrom(reader), name, item, samples);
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
