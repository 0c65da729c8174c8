/**
 * The internal calls that copy a collection in chunks (kv/collections/chunk.ts), for restore, import, MOVE and
 * COPY. Neither clients nor scripts can name them.
 *
 * A collection of several chunks is built in a private record in its destination's hash slot, and the last chunk
 * renames it. So the destination changes atomically, and a sweep reclaims an interrupted load. Below feature level 5 it is built
 * under an ordinary key, which expires.
 *
 * Invariant: a chunk takes effect once, however often it is delivered. A header field holds the index of the next
 * chunk while the collection is staged, and afterwards the id of the load that wrote it.
 *
 * In a merging keyspace a rename costs as much as its elements, and header fields are not replicated. `chunk.merge` therefore
 * adds to the destination itself, whose generation has a mark with the index of the next chunk. Readers see the collection grow,
 * an abandoned load deletes it, and an interrupted one leaves a part of it.
 */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { assertDefined } from '../base/assert.js';
import { addElements, readChunk, type ChunkCursor } from '../kv/collections/chunk-copy.js';
import {
  elementsOf,
  isExpiringField,
  isWhole,
  sizeProblemOf,
  type CollectionChunk,
  type Element,
} from '../kv/collections/chunk.js';
import type { Collection } from '../kv/collections/collection.js';
import { hasOnlyExpiredFields, suspendFieldExpiry } from '../kv/collections/field-expiry.js';
import { uint64 } from '../kv/collections/stream-id.js';
import { CommandAborted } from '../kv/containment.js';
import { DecodeError } from '../kv/decode-error.js';
import { FIELD_EXPIRY_LEVEL, MERGE_LEVEL, PRIVATE_RECORDS_LEVEL, REDIS_7_4_LEVEL } from '../kv/feature-level.js';
import { PRIVATE, privateKey } from '../kv/private-records.js';
import { COLLECTION_TYPES, type CallRequest, type CollectionType, type KeyString } from '../kv/types.js';
import { stringOf } from './arguments.js';
import { defineCommands, type Arguments } from './definition.js';
import type { Reply, Transaction } from './types.js';
import { EVENT, expiryTimeOf, genericEvent, notifyReplaced, remove, ttlStartOf } from './values.js';

/** The bound for the random id of a load. */
export const LOAD_ID_MAX = 2 ** 48 - 1;
/** Begins the name under which a load is staged. */
export const STAGING_PREFIX = 'kvorum:loading:';
/** The time to live of a staging key after its latest chunk: twice as long as a client may retry one request. */
export const STAGING_MS = 240_000;
const LOAD_FIELD = 15;
/** The next index in the mark of a finished load, which outranks the marks of its repeated chunks. */
const COMPLETE = 2 ** 32;
/** The expiry that ends a load without effect, also in import mode. */
const ABANDONED_MS = 1;
const RESTORED = genericEvent('restore');
const COPIED = genericEvent('copy_to');
/** The feature level from which COPY to another database has calls of its own, which publish `copy_to`. */
export const COPY_LEVEL = 10;

/**
 * The status with which `chunk.load` replies. After `expired` and `exists` the staging key is deleted; `lost` means
 * that earlier chunks are missing. Only `loaded` changes the destination.
 */
export type LoadOutcome = 'staged' | 'loaded' | 'expired' | 'exists' | 'lost';

export interface LoadTarget {
  readonly key: KeyString;
  /** The staging key; unused for a collection's only chunk. */
  readonly staging: KeyString;
  readonly id: number;
  /** False to leave an existing key as it is. */
  readonly replaces: boolean;
  /** True if `key` is the name of a private record. */
  readonly isPrivate?: boolean;
  /** True if the load has the keyspace events of COPY, instead of those of RESTORE. Needs COPY_LEVEL. */
  readonly isCopy?: boolean;
}

export function loadCall(
  { id, isCopy = false, isPrivate = false, key, replaces, staging }: LoadTarget,
  chunk: CollectionChunk,
  merges = false,
): CallRequest {
  const { elements, expiresAtMs, index, isLast, type } = chunk;
  const numbers = [id, Number(replaces), index, Number(isLast), expiresAtMs ?? 0].map(String);
  return {
    name: merges ? 'chunk.merge' : isPrivate ? 'chunk.store' : isCopy ? 'copy.load' : 'chunk.load',
    args: [...[key, staging, type, ...numbers].map(latin1ToBytes), elements],
  };
}

/** A chunk that ends a load without effect, because it has expired. */
export function abandoning(type: CollectionType): CollectionChunk {
  return { type, index: 1, isLast: true, expiresAtMs: ABANDONED_MS, elements: new Uint8Array(0) };
}

function loadOf(args: Arguments): readonly [LoadTarget, CollectionChunk] {
  const [key = '', staging = '', name, ...numbers] = args.slice(0, -1).map(stringOf);
  const [id = 0, replaces, index = 0, isLast, expiresAtMs = 0] = numbers.map(Number);
  const type = assertDefined(
    COLLECTION_TYPES.find((each) => each === name),
    'a chunk has a type',
  );
  const elements = args.at(-1) as Uint8Array;
  return [
    { key, staging, id, replaces: replaces === 1 },
    { type, index, isLast: isLast === 1, expiresAtMs: expiresAtMs === 0 ? null : expiresAtMs, elements },
  ];
}

/** A load stays where it has begun: its chunks may come through replicas on both sides of the rise of the level. */
function stagedAt(tx: Transaction, staging: KeyString): KeyString {
  const name = PRIVATE.load + staging;
  if (tx.hasPrivate?.(name) === true) return privateKey(name);
  return tx.level < PRIVATE_RECORDS_LEVEL || tx.has(staging) ? staging : privateKey(name);
}

function load(tx: Transaction, target: LoadTarget, chunk: CollectionChunk): LoadOutcome {
  const { id, isCopy = false, key, replaces } = target;
  const { expiresAtMs, index, isLast, type } = chunk;
  const isStaged = !isWhole(chunk);
  const staging = isStaged ? stagedAt(tx, target.staging) : key;
  const present = tx.get(key);
  if (isStaged && present?.type === type && tx.collection(key, type)?.field(LOAD_FIELD) === id) return 'loaded';
  const isExpired = expiresAtMs !== null && expiresAtMs <= Math.max(ABANDONED_MS, expiryTimeOf(tx));
  if (isExpired || (present !== null && !replaces)) {
    if (isStaged) remove(tx, staging);
    return isExpired ? 'expired' : 'exists';
  }
  const collection = isStaged ? (tx.collection(staging, type) ?? tx.create(staging, type)) : tx.create(key, type);
  const next = collection.field(LOAD_FIELD);
  if (index !== next) return index < next ? 'staged' : 'lost';
  add(tx, collection, chunk);
  if (isStaged) collection.setField(LOAD_FIELD, isLast ? id : index + 1);
  // A staged hash must outlive its fields, since later chunks may bring more.
  if (!isLast) suspendFieldExpiry(collection);
  else if (hasOnlyExpiredFields(collection)) {
    if (isStaged) remove(tx, staging);
    return 'expired';
  }
  tx.store(collection);
  if (!isLast) {
    tx.setExpiry(staging, ttlStartOf(tx) + STAGING_MS);
    return 'staged';
  }
  if (isStaged) tx.rename(staging, key);
  if (isStaged || expiresAtMs !== null) tx.setExpiry(key, expiresAtMs);
  if (isCopy && present !== null) tx.notify(EVENT.created, key);
  tx.notify(isCopy ? COPIED : RESTORED, key);
  return 'loaded';
}

/** Runs `chunk.load`. */
export function runLoad(tx: Transaction, args: Arguments): LoadOutcome {
  return load(tx, ...loadOf(args));
}

function loadInPlace(tx: Transaction, { id, key, replaces }: LoadTarget, chunk: CollectionChunk): LoadOutcome {
  const { expiresAtMs, index, isLast, type } = chunk;
  const [marks, present] = [tx.loadMarks, tx.get(key)];
  if (marks === undefined) throw new CommandAborted('ERR The keyspace does not merge');
  const next = present?.type === type && !isWhole(chunk) ? marks.nextChunk(key, id) : 0;
  if (next === COMPLETE) return 'loaded';
  if (expiresAtMs !== null && expiresAtMs <= expiryTimeOf(tx)) {
    if (next > 0) remove(tx, key);
    return 'expired';
  }
  if (index !== next) return index < next ? 'staged' : 'lost';
  if (index === 0 && present !== null && !replaces) return 'exists';
  const collection = index === 0 ? tx.create(key, type) : assertDefined(tx.collection(key, type), 'the key exists');
  add(tx, collection, chunk);
  tx.store(collection);
  if (!isWhole(chunk)) marks.markLoad(key, id, isLast ? COMPLETE : index + 1);
  if (!isLast) return 'staged';
  if (expiresAtMs !== null) tx.setExpiry(key, expiresAtMs);
  tx.notify(RESTORED, key);
  return 'loaded';
}

/** Throws CommandAborted for a chunk that cannot be stored, which undoes the call. */
function add(tx: Transaction, collection: Collection, chunk: CollectionChunk): void {
  const elements = decoded(chunk);
  if (elements.length === 0 && chunk.type !== 'stream') throw new CommandAborted('ERR The chunk has no elements');
  for (const element of elements) {
    const problem = sizeProblemOf(element, tx.valueBytes);
    if (problem !== null) throw new CommandAborted(`ERR The chunk has ${problem}`);
    if (tx.level < FIELD_EXPIRY_LEVEL && isExpiringField(element)) {
      throw new CommandAborted(`ERR Expiring hash fields need feature level ${FIELD_EXPIRY_LEVEL}`);
    }
  }
  // Reading the time makes the group log timestamps, without which the fields would never expire.
  if (elements.some(isExpiringField)) void tx.nowMs;
  addElements(collection, elements, tx.level >= REDIS_7_4_LEVEL);
}

function decoded(chunk: CollectionChunk): readonly Element[] {
  try {
    return elementsOf(chunk);
  } catch (error) {
    throw error instanceof DecodeError ? new CommandAborted(`ERR The chunk is unreadable: ${error.message}`) : error;
  }
}

/** Where a read of a collection continues. */
export interface ReadPlace {
  /** The key's revision at the first chunk. */
  readonly revision: number;
  readonly cursor: string;
}

export interface ReadChunk extends Omit<CollectionChunk, 'index'> {
  readonly next: ReadPlace;
}

/** Asks for the chunk at `place`, or with null for the first one. */
export function readChunkCall(key: KeyString, place: ReadPlace | null): CallRequest {
  return { name: 'chunk.read', args: [key, String(place?.revision ?? 0), place?.cursor ?? '0'].map(latin1ToBytes) };
}

function read(tx: Transaction, args: Arguments): Reply {
  const [key = '', revision, cursor = ''] = args.map(stringOf);
  const item = tx.get(key);
  if (item?.type === undefined || (revision !== '0' && revision !== String(item.modRevision))) return null;
  const from: ChunkCursor = cursor.split(' ').map((digits) => uint64(BigInt(digits)));
  const { elements, next } = readChunk(assertDefined(tx.collection(key, item.type), 'the key exists'), from);
  const facts = [COLLECTION_TYPES.indexOf(item.type), item.modRevision, item.expiresAtMs ?? 0];
  return [...facts, elements, latin1ToBytes(next?.join(' ') ?? '')];
}

/** Decodes a reply of `chunk.read` that is no error, into a copy. Null: the key has changed, or is no collection. */
export function readChunkOf(reply: Reply): ReadChunk | null {
  if (reply === null) return null;
  const [type, revision, expiresAtMs, elements, cursor] = reply as [number, number, number, Uint8Array, Uint8Array];
  return {
    type: assertDefined(COLLECTION_TYPES[type], 'a chunk has a type'),
    isLast: cursor.length === 0,
    expiresAtMs: expiresAtMs === 0 ? null : expiresAtMs,
    elements: new Uint8Array(elements),
    next: { revision, cursor: stringOf(cursor) },
  };
}

/** Asks to write the string that COPY has read in another keyspace. The reply is that of COPY. */
export function copyStringCall(key: KeyString, value: Uint8Array, replaces: boolean, expiresAtMs = 0): CallRequest {
  const numbers = [Number(replaces), expiresAtMs].map(String).map(latin1ToBytes);
  return { name: 'copy.put', args: [latin1ToBytes(key), value, ...numbers] };
}

function copyString(tx: Transaction, args: Arguments): Reply {
  const key = stringOf(args[0]);
  const expiresAtMs = Number(stringOf(args[3]));
  if ((expiresAtMs > 0 && expiresAtMs <= expiryTimeOf(tx)) || (stringOf(args[2]) !== '1' && tx.has(key))) return 0;
  notifyReplaced(tx, key);
  tx.put(key, args[1] as Uint8Array, expiresAtMs === 0 ? null : expiresAtMs);
  tx.notify(COPIED, key);
  return 1;
}

const INTERNAL = { level: 2, since: '7.0.0', arguments: [], work: 'value' } as const;

export const CHUNK_COMMANDS = defineCommands('generic', [
  {
    ...INTERNAL,
    name: 'chunk.load',
    summary: 'Add a chunk to a collection that is being copied',
    flags: ['write'],
    arity: 10,
    keys: [1, 2, 1],
    run: (tx, args) => ({ status: runLoad(tx, args) }),
  },
  {
    ...INTERNAL,
    level: PRIVATE_RECORDS_LEVEL,
    name: 'chunk.store',
    summary: 'Add a chunk to a collection that is being copied into a private record',
    flags: ['write', 'denyoom'],
    creates: false,
    arity: 10,
    keys: [1, 2, 1],
    run(tx, args) {
      const [target, chunk] = loadOf(args);
      return { status: load(tx, { ...target, key: privateKey(target.key) }, chunk) };
    },
  },
  {
    ...INTERNAL,
    level: COPY_LEVEL,
    name: 'copy.load',
    summary: 'Add a chunk to a collection that COPY brings from another keyspace',
    flags: ['write', 'denyoom'],
    creates: false,
    arity: 10,
    keys: [1, 2, 1],
    run(tx, args) {
      const [target, chunk] = loadOf(args);
      return { status: load(tx, { ...target, isCopy: true }, chunk) };
    },
  },
  {
    ...INTERNAL,
    level: COPY_LEVEL,
    name: 'copy.put',
    summary: 'Write a string that COPY brings from another keyspace',
    flags: ['write', 'denyoom'],
    arity: 5,
    keys: [1, 1, 1],
    run: copyString,
  },
  {
    ...INTERNAL,
    level: MERGE_LEVEL,
    name: 'chunk.merge',
    summary: 'Add a chunk to a collection that is being copied into a merging keyspace',
    flags: ['write'],
    arity: 10,
    keys: [1, 2, 1],
    run: (tx, args) => ({ status: loadInPlace(tx, ...loadOf(args)) }),
  },
  {
    ...INTERNAL,
    name: 'chunk.read',
    summary: 'Read a chunk of a collection',
    flags: ['readonly'],
    arity: 4,
    keys: [1, 1, 1],
    run: read,
  },
]);
