import { assert } from '../base/assert.js';
import type { Seats } from '../base/seats.js';
import type { Revision } from '../base/brand.js';
import { KvorumError } from '../base/errors/error.js';
import { LIMITS } from '../base/limits.js';
import { ByteReader } from './byte-reader.js';
import { ByteWriter } from './byte-writer.js';
import { DecodeError } from './decode-error.js';
import { COLLECTION_TYPES, type Item, type KeyString } from './types.js';

/**
 * The checkpoint records of a leader-based group:
 *
 *   'd' key        varint createRevision | varint modRevision | varint version | value bytes to the end
 *                  of a key that expires: 0 | varint time, then the same
 *                  of a collection: 0 | 0 | varint type (COLLECTION_TYPES), then one of these; the value is its header
 *                  of a lock: 0 | 0 | 127, then the record of a key that expires
 *                  of a registration: 0 | 0 | 126 | varint downtime, then the record of a key that expires
 *                  of a paged string, its head: 0 | 0 | 125 | varint length, then the record of a string without bytes
 *   'e' time key   0: the key, or its last field, expires at `time` (milliseconds since 1970, 8 bytes, big endian)
 *   'f' time key   0: the first field of the hash `key` expires at `time`
 *   'l' key        0: the key is a paged string
 *   'm' id ...     the records of unpacked collections (collections/elements.ts)
 *   'p' n key page varint modRevision of the head that it was written with | up to 16 KiB of a paged string, which zeros
 *                  follow if they are fewer. `n` is the key's length and `page` counts from 0 (2 bytes each, big endian)
 *   's' client id  varint touched | varint seq | varint digest | result (result-codec.ts) to the end.
 *                  After a rewind, from feature level 10, it begins with 0 | varint length | the rewound prefix
 *   'x' client id  varint evicted: the session was evicted as the evicted-th one
 *
 * The meta is stored beside them, as varints:
 *
 *     format | revision | keys | session clock | sessions evicted so far |
 *     2 x closing level (closing.ts), plus 1 if an evicted id was dropped |
 *     from format 2: the state's time | from format 3: feature level | from format 4: the time's lag |
 *     from format 5: the last revision without lock marks | in format 6: the group's downtime
 *
 * The lowest format from 4 on that fits is written.
 */
export const PREFIX = {
  data: 'd',
  expiry: 'e',
  fieldExpiry: 'f',
  paged: 'l',
  element: 'm',
  page: 'p',
  session: 's',
  evicted: 'x',
} as const;
/** The exclusive end of each prefix's range. */
export const PREFIX_END = {
  data: 'e',
  expiry: 'f',
  fieldExpiry: 'g',
  paged: 'm',
  element: 'n',
  page: 'q',
  session: 't',
  evicted: 'y',
} as const;

/** Marks a scan that borrows its records: each is valid only until the next step. */
export interface Loan {
  /** The length of a record's metadata, at most; 0 if the scan needs all records whole. */
  readonly headBytes: number;
  /** Tells from its head whether a record is needed whole. If not, its length is right but its other bytes are arbitrary. */
  needsTail(record: Uint8Array): boolean;
  /** Lets the store leave a record out of the scan. */
  readonly mayOmit?: (key: string) => boolean;
}

export const WHOLE_RECORDS: Loan = { headBytes: 0, needsTail: () => true };

/** Omits the values of strings. An item's metadata is at most 4 bytes and 4 varints; a typed item begins with two zeros. */
export const ITEM_HEADS: Loan = { headBytes: 48, needsTail: (record) => record[0] === 0 && record[1] === 0 };

/** A position among the records with one prefix. It holds files until it has reached its end, or is closed. */
export interface RecordCursor {
  /** The current key without the prefix; null at the end. */
  readonly key: string | null;
  readonly record: Uint8Array;
  advance(): void;
  close(): void;
}

/** Read access to the last durable checkpoint; implemented by CheckpointReader in storage. */
export interface KvBase {
  /** Reads one checkpoint record. The caller may retain the returned bytes. */
  get(key: string): Uint8Array | undefined;
  /** Like `get` without a copy: the bytes are valid only until the next read. */
  peek?(key: string): Uint8Array | undefined;
  has(key: string): boolean;
  /** Iterates over the records in [start, end), in byte order or its reverse; a null `end` is unbounded. */
  range(
    start: string,
    end: string | null,
    isReverse?: boolean,
    loan?: Loan,
  ): Iterable<readonly [key: string, value: Uint8Array]>;
  /** Like `range`, for records that all begin with `prefix`. The loan's `mayOmit` gets their keys without it. */
  cursor?(prefix: string, start: string, end: string, isReverse: boolean, loan?: Loan): RecordCursor;
  /** The seats of the records in [start, end), for one turn. A borrowed value lasts until the next read. */
  seats?(start: string, end: string, loan?: Loan): Seats<readonly [key: string, value: Uint8Array]>;
}

/** A record to write to the checkpoint; a null value deletes it. */
export type KvChange = readonly [key: string, value: Uint8Array | null];

/** The records in [start, end); a null `end` is unbounded. */
export type KvRange = readonly [start: string, end: string | null];

export interface KvMeta {
  readonly revision: Revision;
  readonly size: number;
  readonly sessionClock: number;
  readonly evictions: number;
  readonly hasForgotten: boolean;
  readonly closed: number;
  /** The highest entry time that was applied, in milliseconds since 1970; 0 until a command has needed the time. */
  readonly timeMs: number;
  /** The code of that time's lag behind the cluster time (batch-time.ts); 0 if absent. */
  readonly lag?: number;
  /** The group's feature level; 0 if absent. */
  readonly level?: number;
  /** The revision at which the group reached LOCK_MARK_LEVEL; 0 if absent. */
  readonly unmarkedRevision?: number;
  /** The sum of the group's downtimes since its first registration (LEASES.md); absent before that. */
  readonly downtimeMs?: number | undefined;
  /** The latest TIME that a logged request has seen, in microseconds since 1970; 0 if absent. */
  readonly scriptTimeUs?: number;
  /** True from a forced promotion until the next jump of the revision (LEASES.md); false if absent. */
  readonly awaitsFloor?: boolean;
}

const FORMAT = 1;
const FORMAT_WITH_LEVEL = 3;
const FORMAT_WITH_LAG = 4;
const FORMAT_WITH_MARKS = 5;
const FORMAT_WITH_DOWNTIME = 6;
/** These take the place of a collection's type in the record of a lock, of a registration and of a paged string. */
const LOCK_TYPE = 127;
const REGISTRATION_TYPE = 126;
const PAGED_TYPE = 125;

/** Encodes the checkpoint record of a key, as a view of `writer`'s buffer. */
export function encodeItem(item: Item, writer = new ByteWriter()): Uint8Array {
  if (item.type !== undefined || item.isLock === true) {
    writer.byte(0);
    writer.byte(0);
    if (item.downtimeMs !== undefined) writer.head(REGISTRATION_TYPE, item.downtimeMs);
    else writer.varint(item.type === undefined ? LOCK_TYPE : COLLECTION_TYPES.indexOf(item.type));
  }
  writeMetadata(item, writer);
  writer.bytes(item.source, item.start, item.end);
  return writer.lend();
}

/** Like `encodeItem`, for a string whose bytes are stored as pages. */
export function encodeHead(item: Item, writer: ByteWriter): Uint8Array {
  writer.byte(0);
  writer.byte(0);
  writer.head(PAGED_TYPE, item.end - item.start);
  writeMetadata(item, writer);
  return writer.lend();
}

function writeMetadata({ createRevision, expiresAtMs, modRevision, version }: Item, writer: ByteWriter): void {
  assert(createRevision >= 1 && createRevision <= modRevision, 'an item is changed after it was created');
  assert(version >= 1, 'an item is created as version 1');
  if (expiresAtMs !== undefined) {
    writer.byte(0);
    writer.varint(expiresAtMs);
  }
  writer.varint(createRevision);
  writer.varint(modRevision);
  writer.varint(version);
}

export function isHead(record: Uint8Array): boolean {
  return record[0] === 0 && record[1] === 0 && record[2] === PAGED_TYPE;
}

/** Decodes the head of a paged string, as an item without bytes and the length of the value. */
export function decodeHead(key: KeyString, record: Uint8Array): Item & { readonly length: number } {
  return decodeRecord({ key }, record, (reader) => {
    if (!isHead(record)) throw new DecodeError('a key with pages has no head');
    reader.take(3);
    const length = reader.varint();
    if (length > LIMITS.valueBytesCeiling) throw new DecodeError('a paged string is too long');
    return Object.assign(readItem(reader), { length });
  });
}

/** Decodes the record of a key other than a head (`itemIn` of string-store.ts decodes both). The item's value is a view of `record`. */
export function decodeItem(key: KeyString, record: Uint8Array): Item {
  return decodeRecord({ key }, record, readItem);
}

function readItem(reader: ByteReader): Item {
  const first = reader.varint();
  const expiresAtMs = first === 0 ? reader.varint() : 0;
  if (first === 0 && expiresAtMs === 0) return readTypedItem(reader);
  const createRevision = (first === 0 ? reader.varint() : first) as Revision;
  const modRevision = reader.varint() as Revision;
  const version = reader.varint();
  const { at: start, end, source } = reader;
  return first === 0
    ? { source, start, end, createRevision, modRevision, version, expiresAtMs }
    : { source, start, end, createRevision, modRevision, version };
}

function readTypedItem(reader: ByteReader): Item {
  const code = reader.varint();
  if (code === LOCK_TYPE) return { ...readItem(reader), isLock: true };
  if (code === REGISTRATION_TYPE) return { downtimeMs: reader.varint(), ...readItem(reader), isLock: true };
  const type = COLLECTION_TYPES[code];
  if (type === undefined) throw new DecodeError('an unknown type of collection');
  return Object.assign(readItem(reader), { type });
}

function formatOf({ downtimeMs, unmarkedRevision = 0 }: KvMeta): number {
  if (downtimeMs !== undefined) return FORMAT_WITH_DOWNTIME;
  return unmarkedRevision > 0 ? FORMAT_WITH_MARKS : FORMAT_WITH_LAG;
}

/** The meta of a state to which no entry was applied. */
export const FRESH: KvMeta = {
  revision: 0 as Revision,
  size: 0,
  sessionClock: 0,
  evictions: 0,
  hasForgotten: false,
  closed: 0,
  timeMs: 0,
};

export function encodeMeta(meta: KvMeta): Uint8Array {
  const writer = new ByteWriter();
  const { awaitsFloor = false, lag = 0, level = 0, scriptTimeUs = 0, timeMs, unmarkedRevision = 0 } = meta;
  const format = formatOf(meta);
  writer.varint(format);
  writer.varint(meta.revision);
  writer.varint(meta.size);
  writer.varint(meta.sessionClock);
  writer.varint(meta.evictions);
  writer.varint((meta.hasForgotten ? 1 : 0) + 2 * meta.closed);
  writer.varint(timeMs);
  writer.varint(level);
  writer.varint(lag);
  if (format >= FORMAT_WITH_MARKS) writer.varint(unmarkedRevision);
  if (meta.downtimeMs !== undefined) writer.varint(meta.downtimeMs);
  // The last fields need no format, because a release that ignores them reads the same keys.
  if (scriptTimeUs > 0 || awaitsFloor) writer.varint(scriptTimeUs);
  if (awaitsFloor) writer.varint(1);
  return writer.take();
}

export function decodeMeta(bytes: Uint8Array): KvMeta {
  return decodeRecord('meta', bytes, (reader) => {
    const format = reader.varint();
    if (format < FORMAT || format > FORMAT_WITH_DOWNTIME) {
      throw new DecodeError(`format ${format}, this version reads ${FORMAT} to ${FORMAT_WITH_DOWNTIME}`);
    }
    const meta = {
      revision: reader.varint() as Revision,
      size: reader.varint(),
      sessionClock: reader.varint(),
      evictions: reader.varint(),
    };
    const flags = reader.varint();
    const timeMs = format === FORMAT ? 0 : reader.varint();
    const level = format >= FORMAT_WITH_LEVEL ? reader.varint() : 0;
    const lag = format >= FORMAT_WITH_LAG ? reader.varint() : 0;
    const unmarkedRevision = format >= FORMAT_WITH_MARKS ? reader.varint() : 0;
    const optional = {
      ...(level > 0 && { level }),
      ...(lag > 0 && { lag }),
      ...(unmarkedRevision > 0 && { unmarkedRevision }),
      ...(format >= FORMAT_WITH_DOWNTIME && { downtimeMs: reader.varint() }),
      ...(!reader.done && { scriptTimeUs: reader.varint() }),
      ...(!reader.done && { awaitsFloor: reader.varint() === 1 }),
    };
    return { ...meta, hasForgotten: (flags & 1) === 1, closed: flags >> 1, timeMs, ...optional };
  });
}

/** Decodes a checkpoint record. Checksums protect it, so malformed bytes mean damage: throws `checkpoint_corrupt`. */
export function decodeRecord<T>(
  what: string | { readonly key: KeyString },
  record: Uint8Array,
  decode: (reader: ByteReader) => T,
): T {
  try {
    return decode(new ByteReader(record));
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    const name = typeof what === 'string' ? what : `key ${JSON.stringify(what.key)}`;
    throw new KvorumError('checkpoint_corrupt', `The record of ${name} is damaged: ${error.message}`, { cause: error });
  }
}

/** The difference between the last checkpoint and the next one. Later commands do not change it. */
export interface FrozenRecords {
  /** The ranges that are deleted before the changes apply. */
  readonly dropped: readonly KvRange[];
  /**
   * Yields the changed records; the last change of a record wins. A value is valid only until the next one is taken.
   * The result may be iterated in steps, and repeatedly.
   */
  changes(): Iterable<KvChange>;
}

/** The contents of the next checkpoint. */
export interface FrozenState extends FrozenRecords {
  readonly meta: Uint8Array;
  readonly revision: Revision;
}
