/**
 * The collections of the RDB format, by their type byte, for RESTORE and for files. The decoders read lazily, because
 * a collection in a file may be larger than memory. Their charges are part of feature level 2.
 */
import type { ScoredMember } from '../../kv/collections/sorted-set.js';
import { looseDoubleOf } from '../arguments.js';
import { readStream, type StreamPart, type StreamVersion } from './dump-stream.js';
import { readIntset, readListpack, readZiplist, readZipmap } from './listpack.js';
import { check, type PackedElement, type RdbReader, type RdbWriter, type Unpack } from './rdb.js';

/** Redis and Valkey share the versions up to 11. From there on, they give the same type bytes different meanings. */
export const RDB_VERSION = { redis70: 10, redis74: 12, valkey9: 80 } as const;
/** The versions of the last known releases of Redis 8 and Valkey 9. They add types, and change none. */
const VERSION_MAX = { redis: 17, valkey: 81 } as const;

export const TYPE = {
  string: 0,
  list: 1,
  set: 2,
  zsetWithTexts: 3,
  hash: 4,
  zset: 5,
  moduleWithoutTags: 6,
  module: 7,
  hashZipmap: 9,
  listZiplist: 10,
  setIntset: 11,
  zsetZiplist: 12,
  hashZiplist: 13,
  listOfZiplists: 14,
  stream1: 15,
  hashListpack: 16,
  zsetListpack: 17,
  listOfListpacks: 18,
  stream: 19,
  setListpack: 20,
  stream3: 21,
  valkeyHashWithExpiries: 22,
  // Redis only. The first two are those of the release candidates of 7.4.
  earlyHashWithExpiries: 22,
  earlyHashListpackWithExpiries: 23,
  hashWithExpiries: 24,
  hashListpackWithExpiries: 25,
  stream4: 26,
  stream5: 27,
  array: 28,
  templatedHashListpack: 30,
  templatedHash: 32,
} as const;

/** The kinds of nodes of a list: one large element, or a listpack. */
const PLAIN_NODE = 1;
const PACKED_NODE = 2;
/** The lengths that stand for NaN and the infinities in a score that is stored as text. */
const SPECIAL_SCORES: ReadonlyMap<number, number> = new Map([
  [253, Number.NaN],
  [254, Number.POSITIVE_INFINITY],
  [255, Number.NEGATIVE_INFINITY],
]);
/** The latest expiry of a field that Redis loads. */
const REDIS_EXPIRY_MS_MAX = 2 ** 48 - 1;
/** The expiry with which Valkey stores a persistent field. */
const VALKEY_NO_EXPIRY = -1n;

export interface HashField {
  readonly member: Uint8Array;
  readonly value: Uint8Array;
  /** Milliseconds since 1970; absent for a persistent field. */
  readonly expiresAtMs?: number | undefined;
}

/** A collection whose elements are decoded as they are taken. The reader reaches its end only with the last one. */
export type LazyCollection =
  | { readonly type: 'list' | 'set'; readonly elements: Iterable<Uint8Array> }
  | { readonly type: 'hash'; readonly elements: Iterable<HashField> }
  | { readonly type: 'zset'; readonly elements: Iterable<ScoredMember> }
  | { readonly type: 'stream'; readonly parts: Iterable<StreamPart> };

type Read = (reader: RdbReader) => LazyCollection;
export type TypeTable = ReadonlyMap<number, Read>;

// Reading

function unpack(reader: RdbReader, decoder: Unpack): Iterable<Uint8Array> {
  return unpackRuns(reader, decoder, 1, (member) => member);
}

type Convert<T> = (member: Uint8Array, next: PackedElement, last: PackedElement) => T;

/** Converts each run of `width` elements of a compact encoding. */
function unpackRuns<T>(reader: RdbReader, decoder: Unpack, width: number, convert: Convert<T>): Iterable<T> {
  if (reader.unpacksLazily) return runsOf(reader, reader.eachPacked(decoder), width, convert);
  const elements = reader.packed(decoder);
  check(elements.length % width === 0, `runs of ${width} elements`);
  return [...runsOf(reader, elements, width, convert)];
}

function* runsOf<T>(
  reader: RdbReader,
  elements: Iterable<PackedElement>,
  width: number,
  convert: Convert<T>,
): Generator<T, void, undefined> {
  let [first, next, at]: [PackedElement, PackedElement, number] = [0, 0, 0];
  for (const element of elements) {
    if (at === 0) first = element;
    else if (at === 1) next = element;
    if (++at < width) continue;
    at = 0;
    yield convert(reader.unpacked(first), next, element);
  }
  check(at === 0, `runs of ${width} elements`);
}

function readListNode(reader: RdbReader): Iterable<Uint8Array> {
  const kind = reader.length();
  check(kind === PLAIN_NODE || kind === PACKED_NODE, 'the kind of a node');
  return kind === PLAIN_NODE ? [reader.element()] : unpack(reader, readListpack);
}

function scored(member: Uint8Array, given: PackedElement): ScoredMember {
  const score = typeof given === 'object' ? looseDoubleOf(given) : Number(given);
  check(score !== null && !Number.isNaN(score), 'a score');
  return { member, score };
}

function readTextScore(reader: RdbReader): PackedElement {
  const length = reader.byte();
  return SPECIAL_SCORES.get(length) ?? reader.bytes(length);
}

function plainStrings(type: 'list' | 'set'): Read {
  return (reader) => ({ type, elements: reader.each(() => reader.element()) });
}

function packedStrings(type: 'list' | 'set', decoder: Unpack): Read {
  return (reader) => ({ type, elements: unpack(reader, decoder) });
}

function* flattened<T>(nodes: Iterable<Iterable<T>>): Generator<T, void, undefined> {
  for (const node of nodes) yield* node;
}

function listOfNodes(readNode: (reader: RdbReader) => Iterable<Uint8Array>): Read {
  return (reader) => ({ type: 'list', elements: flattened(reader.each(() => readNode(reader))) });
}

function packedSortedSet(decoder: Unpack): Read {
  return (reader) => ({ type: 'zset', elements: unpackRuns(reader, decoder, 2, scored) });
}

function plainSortedSet(readScore: (reader: RdbReader) => PackedElement): Read {
  return (reader) => ({ type: 'zset', elements: reader.each(() => scored(reader.element(), readScore(reader))) });
}

function packedHash(decoder: Unpack): Read {
  return (reader) => ({
    type: 'hash',
    elements: unpackRuns(reader, decoder, 2, (member, value) => ({ member, value: reader.unpacked(value) })),
  });
}

function plainHash(readField: (reader: RdbReader) => HashField): Read {
  return (reader) => ({ type: 'hash', elements: reader.each(() => readField(reader)) });
}

/** Checks and clamps the expiry of a field. A time of 0 becomes 1, because a stored 0 means no expiry. */
function fieldExpiry(given: PackedElement): number {
  check(typeof given !== 'object' && given >= 0, 'the expiry of a field');
  return Math.max(1, Math.min(Number(given), Number.MAX_SAFE_INTEGER));
}

/** Reads a field of Redis, whose expiry counts from 1 at `firstExpiryMs`, and is 0 if it has none. */
function readRedisField(reader: RdbReader, firstExpiryMs: number): HashField {
  const offset = reader.length();
  const expiresAtMs = offset === 0 ? undefined : fieldExpiry(firstExpiryMs + offset - 1);
  return { member: reader.element(), value: reader.element(), expiresAtMs };
}

export function readValkeyField(reader: RdbReader): HashField {
  const [member, value, expiry] = [reader.element(), reader.element(), reader.signed(8)];
  return { member, value, expiresAtMs: expiry === VALKEY_NO_EXPIRY ? undefined : fieldExpiry(expiry) };
}

const hashWithExpiries: Read = (reader) => {
  const firstExpiryMs = Number(reader.signed(8));
  return { type: 'hash', elements: reader.each(() => readRedisField(reader, firstExpiryMs)) };
};

const packedHashWithExpiries: Read = (reader) => ({
  type: 'hash',
  elements: unpackRuns(reader, readListpack, 3, (member, value, expiry) => ({
    member,
    value: reader.unpacked(value),
    expiresAtMs: expiry === 0 ? undefined : fieldExpiry(expiry),
  })),
});

function stream(version: StreamVersion): Read {
  return (reader) => ({ type: 'stream', parts: readStream(reader, version) });
}

/** The types of Redis up to 7.2, and so of Valkey. */
export const COMMON_TYPES: TypeTable = new Map<number, Read>([
  [TYPE.list, plainStrings('list')],
  [TYPE.listZiplist, packedStrings('list', readZiplist)],
  [TYPE.listOfZiplists, listOfNodes((reader) => unpack(reader, readZiplist))],
  [TYPE.listOfListpacks, listOfNodes(readListNode)],
  [TYPE.set, plainStrings('set')],
  [TYPE.setIntset, packedStrings('set', readIntset)],
  [TYPE.setListpack, packedStrings('set', readListpack)],
  [TYPE.hash, plainHash((reader) => ({ member: reader.element(), value: reader.element() }))],
  [TYPE.hashZipmap, packedHash(readZipmap)],
  [TYPE.hashZiplist, packedHash(readZiplist)],
  [TYPE.hashListpack, packedHash(readListpack)],
  [TYPE.zset, plainSortedSet((reader) => reader.double())],
  [TYPE.zsetWithTexts, plainSortedSet(readTextScore)],
  [TYPE.zsetZiplist, packedSortedSet(readZiplist)],
  [TYPE.zsetListpack, packedSortedSet(readListpack)],
  [TYPE.stream1, stream(1)],
  [TYPE.stream, stream(2)],
  [TYPE.stream3, stream(3)],
]);

const REDIS_TYPES: TypeTable = new Map<number, Read>([
  ...COMMON_TYPES,
  [TYPE.earlyHashWithExpiries, plainHash((reader) => readRedisField(reader, 1))],
  [TYPE.earlyHashListpackWithExpiries, packedHashWithExpiries],
  [TYPE.hashWithExpiries, hashWithExpiries],
  [
    TYPE.hashListpackWithExpiries,
    (reader) => {
      // The earliest expiry follows from the fields.
      reader.skip(8);
      return packedHashWithExpiries(reader);
    },
  ],
  [TYPE.stream4, stream(4)],
  [TYPE.stream5, stream(5)],
]);

const VALKEY_TYPES: TypeTable = new Map<number, Read>([
  ...COMMON_TYPES,
  [TYPE.valkeyHashWithExpiries, plainHash(readValkeyField)],
]);

/** The types of an RDB version; null for an unknown version. */
export function typesOfVersion(version: number): TypeTable | null {
  if (version <= VERSION_MAX.redis) return REDIS_TYPES;
  return version >= RDB_VERSION.valkey9 && version <= VERSION_MAX.valkey ? VALKEY_TYPES : null;
}

// Writing

/** Clamps the expiry of a field to what Redis loads. */
export function redisExpiry(atMs: number): number {
  return Math.min(atMs, REDIS_EXPIRY_MS_MAX);
}

/** Writes a field of the type `hashWithExpiries`. */
export function writeRedisField(
  writer: RdbWriter,
  { expiresAtMs, member, value }: HashField,
  firstExpiryMs: number,
): void {
  writer.integer(expiresAtMs === undefined ? 0 : redisExpiry(expiresAtMs) - redisExpiry(firstExpiryMs) + 1);
  writer.string(member);
  writer.string(value);
}

/** Writes a field of the type `valkeyHashWithExpiries`. */
export function writeValkeyField(writer: RdbWriter, { expiresAtMs, member, value }: HashField): void {
  writer.string(member);
  writer.string(value);
  writer.int64(expiresAtMs === undefined ? VALKEY_NO_EXPIRY : BigInt(expiresAtMs));
}
