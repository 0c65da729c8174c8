/**
 * The payload of DUMP and RESTORE: a value in Redis' RDB format, between its type and a footer.
 *
 *   type:u8  value  RDB version:u16  CRC-64 of all that precedes it
 *
 * Collections are written in the plain encodings, which Redis converts to compact ones as it loads them.
 */
import { MemberNumbers } from '../../kv/collections/member-identity.js';
import { HEAP, UNMETERED, type Meter } from '../../kv/collections/meter.js';
import type { ScoredMember } from '../../kv/collections/sorted-set.js';
import { DecodeError } from '../../kv/decode-error.js';
import { ADMISSION_LEVEL, REDIS_7_4_LEVEL } from '../../kv/feature-level.js';
import { crc64 } from './crc64.js';
import { wholeStream, writeStream, type DumpedStream } from './dump-stream.js';
import { check, ELEMENT_SURCHARGE, ElementTooLong, RDB_WORK, RdbReader, RdbWriter, type ReadOptions } from './rdb.js';
import {
  COMMON_TYPES,
  RDB_VERSION,
  readValkeyField,
  redisExpiry,
  TYPE,
  typesOfVersion,
  writeRedisField,
  type HashField,
  type TypeTable,
} from './rdb-values.js';

/** The versions after that of Redis 7.0 that feature level 2 accepts, with the types that they share. */
const LATER_VERSIONS: readonly number[] = [11, 12, RDB_VERSION.valkey9];
const FOOTER_BYTES = 10;

/** Elements that are read only as they are written, since a collection may be larger than memory. */
export interface Counted<T> extends Iterable<T> {
  readonly length: number;
}

export type DumpedCollection =
  | { readonly type: 'list' | 'set'; readonly elements: Counted<Uint8Array> }
  /** `firstExpiryMs` is the earliest expiry of a field. A hash is written with its expiries only if it is given. */
  | { readonly type: 'hash'; readonly elements: Counted<HashField>; readonly firstExpiryMs?: number }
  | { readonly type: 'zset'; readonly elements: Counted<ScoredMember> }
  | DumpedStream;

/** `corrupt` is a wrong version or checksum, `too_long` an element above the limit, and `other` any other fault. */
export type DumpFault = 'corrupt' | 'other' | 'too_long';

// Writing

/** Ends a payload with its RDB version and checksum, and returns it. */
export function withFooter(writer: RdbWriter, version: number, meter: Meter): Uint8Array {
  writer.littleEndian(version, 2);
  writer.raw(crc64(writer.buffer.subarray(0, writer.at), meter));
  return writer.take();
}

/** Encodes a string. */
export function encodeDump(value: Uint8Array, meter: Meter = UNMETERED): Uint8Array {
  const writer = new RdbWriter();
  writer.byte(TYPE.string);
  writer.string(value);
  return withFooter(writer, RDB_VERSION.redis70, meter);
}

/** The serialized length of a string, without type and footer. */
export function dumpedBytes(value: Uint8Array): number {
  const writer = new RdbWriter();
  const isWhole = writer.stringHead(value);
  return writer.at + (isWhole ? 0 : value.length);
}

/**
 * Encodes a collection, and charges for its bytes as they accumulate. Throws PayloadTooLong above `bytesMax`. A payload
 * that Valkey would misread has the version of Redis 7.4, which Valkey refuses.
 */
export function encodeCollectionDump(
  value: DumpedCollection,
  meter: Meter,
  bytesMax: number,
  level = REDIS_7_4_LEVEL,
): Uint8Array {
  const writer = new RdbWriter(bytesMax);
  const hasExpiries = value.type === 'hash' && value.firstExpiryMs !== undefined;
  writer.byte(hasExpiries ? TYPE.hashWithExpiries : TYPE[value.type]);
  let isRedisOnly = hasExpiries;
  if (value.type === 'stream') isRedisOnly = writeStream(writer, value, meter).isAmbiguous && level >= REDIS_7_4_LEVEL;
  else writeElements(writer, value, meter);
  return withFooter(writer, isRedisOnly ? RDB_VERSION.redis74 : RDB_VERSION.redis70, meter);
}

function writeElements(writer: RdbWriter, value: Exclude<DumpedCollection, DumpedStream>, meter: Meter): void {
  const writeEach = <T>(elements: Counted<T>, write: (element: T) => void): void => {
    writer.integer(elements.length);
    for (const element of elements) {
      const start = writer.at;
      write(element);
      meter.charge(RDB_WORK.byte * (writer.at - start));
      meter.chargeLocal(ELEMENT_SURCHARGE);
    }
  };
  switch (value.type) {
    case 'list':
    case 'set':
      return writeEach(value.elements, (element) => writer.string(element));
    case 'hash': {
      const { firstExpiryMs } = value;
      if (firstExpiryMs !== undefined) {
        writer.int64(BigInt(redisExpiry(firstExpiryMs)));
        return writeEach(value.elements, (field) => writeRedisField(writer, field, firstExpiryMs));
      }
      return writeEach(value.elements, (field) => {
        writer.string(field.member);
        writer.string(field.value);
      });
    }
    case 'zset':
      return writeEach(value.elements, ({ member, score }) => {
        writer.string(member);
        writer.double(score);
      });
  }
}

// Reading

/** The types that a payload of an RDB version may have at a feature level; null if the version is refused. */
function typesOf(version: number, level: number): TypeTable | null {
  if (level >= ADMISSION_LEVEL) return typesOfVersion(version);
  return version <= RDB_VERSION.redis70 || (level >= 2 && LATER_VERSIONS.includes(version)) ? COMMON_TYPES : null;
}

/** A payload without its footer; null if the footer is missing or its checksum is wrong. */
export function checkedBody(payload: Uint8Array, meter: Meter): Uint8Array | null {
  const end = payload.length - FOOTER_BYTES;
  const isIntact =
    end >= 0 && crc64(payload.subarray(0, end + 2), meter).every((byte, at) => byte === payload[end + 2 + at]);
  return isIntact ? payload.subarray(0, end) : null;
}

/** Checks the footer, and reads the rest. Like Redis, it ignores bytes between the value and the footer. */
function decode<T>(
  payload: Uint8Array,
  level: number,
  meter: Meter,
  read: (body: Uint8Array, types: TypeTable, version: number) => T,
): T | DumpFault {
  const end = payload.length - FOOTER_BYTES;
  if (end < 0) return 'corrupt';
  const version = (payload[end] as number) | ((payload[end + 1] as number) << 8);
  const types = typesOf(version, level);
  if (types === null) return 'corrupt';
  const body = checkedBody(payload, meter);
  if (body === null) return 'corrupt';
  try {
    return read(body, types, version);
  } catch (error) {
    if (error instanceof ElementTooLong) return 'too_long';
    if (error instanceof DecodeError) return 'other';
    throw error;
  }
}

export function isStringDump(payload: Uint8Array): boolean {
  return payload[0] === TYPE.string;
}

/** Decodes the payload of a string. The feature level decides from which versions it may come. */
export function decodeDump(
  payload: Uint8Array,
  maxBytes: number,
  level = 0,
  meter: Meter = UNMETERED,
): Uint8Array | DumpFault {
  // The caller makes the charges that logged calls depend on.
  const local: Meter = { ...UNMETERED, chargeLocal: (work) => meter.chargeLocal(work) };
  return decode(payload, level, local, (body) => {
    const reader = new RdbReader(body, { elementBytesMax: maxBytes, meter: local });
    check(reader.byte() === TYPE.string, 'a string');
    return reader.element();
  });
}

/**
 * True if the body is exactly a hash with expiring fields of Valkey, whose type number Redis has used too. Tools such as
 * RedisShake put a low version into every footer, so only the content tells the two apart.
 */
function isValkeyHash(reader: RdbReader): boolean {
  if (reader.byte() !== TYPE.valkeyHashWithExpiries) return false;
  try {
    for (let left = reader.length(); left > 0; left--) readValkeyField(reader);
  } catch (error) {
    if (error instanceof DecodeError || error instanceof ElementTooLong) return false;
    throw error;
  }
  return reader.at === reader.source.length;
}

/**
 * Decodes the payload of a collection, and charges for each step before it is taken. The result is valid: it is not
 * empty unless it is a stream, its members are distinct, and its scores are numbers.
 */
export function decodeCollectionDump(
  payload: Uint8Array,
  options: Omit<ReadOptions, 'acceptsShortLengths'>,
  level: number,
): DumpedCollection | DumpFault {
  const { meter } = options;
  meter.charge(RDB_WORK.byte * payload.length);
  return decode(payload, level, meter, (body, types, version) => {
    const open = (): RdbReader => new RdbReader(body, { ...options, acceptsShortLengths: level >= ADMISSION_LEVEL });
    const isValkey = level >= REDIS_7_4_LEVEL && version < RDB_VERSION.redis74 && isValkeyHash(open());
    const reader = open();
    const read = (isValkey ? typesOfVersion(RDB_VERSION.valkey9) : types)?.get(reader.byte());
    check(read !== undefined, 'a known type');
    const lazy = read(reader);
    if (lazy.type === 'stream') return wholeStream(lazy.parts, meter);
    const value = { type: lazy.type, elements: [...lazy.elements] } as Exclude<DumpedCollection, DumpedStream>;
    check(value.elements.length > 0, 'an element');
    if (value.type === 'list') return value;
    const members = new MemberNumbers(meter);
    if (value.type !== 'set') meter.hold(HEAP.object * value.elements.length);
    for (const element of value.elements) members.numberOf('member' in element ? element.member : element);
    check(members.size === value.elements.length, 'distinct members');
    return value;
  });
}
