/**
 * Reads an RDB file of Redis or Valkey as a stream of records.
 *
 *   file    "REDIS" version:4 digits | "VALKEY" version:3 digits   record*   0xff   CRC-64 (from version 5 on)
 *   record  opcode  its operands | type  key  value
 */
import { latin1Slice } from '../../../../native-like/bytes/index.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { StreamPart } from '../../../commands/algorithms/dump-stream.js';
import { readListpack } from '../../../commands/algorithms/listpack.js';
import { check, ElementTooLong } from '../../../commands/algorithms/rdb.js';
import {
  RDB_VERSION,
  COMMON_TYPES,
  TYPE,
  typesOfVersion,
  type HashField,
  type LazyCollection,
} from '../../../commands/algorithms/rdb-values.js';
import type { Element } from '../../../kv/collections/chunk.js';
import type { CollectionType, KeyString } from '../../../kv/types.js';
import { shownKey } from '../../shared/key-limits.js';
import { Truncated, type FileReader } from './file-reader.js';
import { DecodeError } from '../../../kv/decode-error.js';
import type { Reason } from '../../shared/findings.js';

export const OPCODE = {
  /** Redis Enterprise: the access time of a key on flash. */
  flashAccess: 107,
  hashTemplate: 242,
  /** In Redis, what modules have attached to a key; in Valkey, a slot migration in progress. */
  keyMetaOrSlotImport: 243,
  slotInfo: 244,
  library: 245,
  earlyLibrary: 246,
  moduleAux: 247,
  idle: 248,
  frequency: 249,
  aux: 250,
  resize: 251,
  expiryMs: 252,
  expirySeconds: 253,
  database: 254,
  end: 255,
} as const;

const HEADER_BYTES = 9;
const CHECKSUM_VERSION = 5;
/** The tags before each part of a module's value. */
const MODULE_TAG = { end: 0, signed: 1, unsigned: 2, float: 3, double: 4, string: 5 } as const;
/** The tags of an array's integers and doubles. Its other elements are strings. */
const ARRAY_NUMBER_TAGS: readonly number[] = [1, 2];
/** A module's id holds its type's name in nine digits of this alphabet, and then a version of ten bits. */
const MODULE_ALPHABET = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';

/** Why a key has no value that could be imported. */
export type Loss =
  | { readonly loss: 'type'; readonly type: string }
  | { readonly loss: 'size' }
  | { readonly loss: 'command'; readonly reason: string };

/** The elements of a collection, for one pass. Taking them throws ElementTooLong at one that no keyspace stores. */
export interface StoredElements {
  readonly type: CollectionType;
  readonly elements: Iterable<Element>;
}

export interface StoredKey {
  readonly kind: 'key';
  readonly database: number;
  readonly key: KeyString;
  readonly expiresAtMs: number | null;
  readonly value: Uint8Array | StoredElements | Loss;
}

/** The expiry of a member or field, which KeyDB stores behind its key. */
export interface MemberExpiry {
  readonly kind: 'memberExpiry';
  readonly key: KeyString;
  /** The offset of the key's record. */
  readonly keyAt: number;
  readonly member: string;
  readonly atMs: number;
  /** True for the first expiry of a key that was read without its expiries. */
  readonly isFirstLost: boolean;
}

/** The expiries that an earlier pass has found, by the offset of their key and by member. */
export type MemberExpiries = Map<number, Map<string, number>>;

export const PERMANENT_MEMBERS: Reason = {
  subject: 'keys',
  because: ' lack the expiries that KeyDB has for their members, which are imported as permanent',
};

export const PRODUCER_IDS = 'the message ids of idempotent stream producers (IDMP)';

export type StoredRecord =
  | StoredKey
  | MemberExpiry
  | { readonly kind: 'library' | 'script'; readonly code: Uint8Array }
  /** Data that is passed over, or a doubt about the data, as a phrase for the user. */
  | { readonly kind: 'omission' | 'warning'; readonly text: string };

type Records = Generator<StoredRecord, void, undefined>;

function textOf(bytes: Uint8Array): string {
  return latin1Slice(bytes, 0, bytes.length);
}

/** True if the bytes begin like an RDB file, or are the beginning of its magic. */
export function isRdb(head: Uint8Array): boolean {
  const text = textOf(head.subarray(0, HEADER_BYTES));
  return text !== '' && ['REDIS', 'VALKEY'].some((magic) => text.startsWith(magic) || magic.startsWith(text));
}

/**
 * Yields the records of a file, and leaves the reader behind its checksum. Hashes get their `expiries`. Throws
 * `source_damaged`, or `source_unsupported` for an intact file.
 */
export function readRdb(reader: FileReader, expiries: MemberExpiries = new Map()): Records {
  return new RdbParser(reader, expiries).records();
}

/** The database that is selected in the replication stream at the time of a snapshot; null if its header names none. */
export function streamDatabaseOf(reader: FileReader): number | null {
  try {
    reader.skip(HEADER_BYTES);
    while (reader.byte() === OPCODE.aux) {
      const [name, value] = [textOf(reader.string()), textOf(reader.string())];
      if (name === 'repl-stream-db' && /^\d{1,9}$/.test(value)) return Number(value);
    }
    return null;
  } catch (error) {
    throw reader.failureOf(error, '');
  }
}

/** A version, opcode or type that another server may have defined. */
class Unknown extends DecodeError {
  readonly what: string;

  constructor(what: string) {
    super(`did not expect ${what}`);
    this.what = what;
  }
}

/** The auxiliary fields that name the writer of a file. Relatives of Redis write `redis-ver` too, and first. */
const WRITERS: ReadonlyMap<string, string> = new Map([
  ['redis-ver', 'Redis'],
  ['valkey-ver', 'Valkey'],
  ['df-ver', 'Dragonfly'],
]);

class RdbParser {
  readonly #reader: FileReader;
  /** The field names that hashes share, by the id of their template. */
  readonly #templates = new Map<number, readonly Uint8Array[]>();
  #types = COMMON_TYPES;
  #isValkey = false;
  #version = 0;
  #database = 0;
  #expiresAtMs: number | null = null;
  /** The offset of the present record, and its key once that is read. */
  #recordAt = 0;
  #key: KeyString | null = null;
  #hasProducers = false;
  #writer = 'A server';
  readonly #expiries: MemberExpiries;
  /** The last key, while the expiries of its members may follow. */
  #last = { key: '', keyAt: 0, lacksExpiries: false };
  #expiringMember = '';

  constructor(reader: FileReader, expiries: MemberExpiries) {
    this.#reader = reader;
    this.#expiries = expiries;
  }

  *records(): Records {
    const reader = this.#reader;
    try {
      this.#readHeader();
      for (let opcode = this.#begin(); opcode !== OPCODE.end; opcode = this.#begin()) {
        if (opcode < OPCODE.hashTemplate && opcode !== OPCODE.flashAccess) yield* this.#readKey(opcode);
        else {
          const record = this.#readOperands(opcode);
          if (record !== null) yield record;
        }
      }
      if (this.#hasProducers) yield { kind: 'omission', text: PRODUCER_IDS };
      if (this.#version < CHECKSUM_VERSION) return;
      const [offset, computed, stored] = [reader.offset, reader.checksum(), reader.bytes(8)];
      // With `rdbchecksum no` the checksum is 0.
      if (stored.every((byte) => byte === 0) || stored.every((byte, at) => byte === computed[at])) return;
      throw new KvorumError('source_damaged', `${reader.name} is damaged: its checksum at offset ${offset} is wrong`);
    } catch (error) {
      throw this.#failureOf(error);
    }
  }

  #failureOf(error: unknown): unknown {
    const reader = this.#reader;
    const key = this.#key === null ? 'a record' : `the key ${shownKey(this.#key)} of database ${this.#database}`;
    const context = this.#recordAt === 0 ? '' : ` (in ${key}, which begins at offset ${this.#recordAt})`;
    if (!(error instanceof DecodeError) || this.#version === 0) return reader.failureOf(error, context);
    const checksum = reader.checksumAtEnd(this.#version >= CHECKSUM_VERSION);
    const isUnknown = error instanceof Unknown;
    if (checksum === 'wrong' || (checksum === 'none' && !isUnknown)) return reader.failureOf(error, context);
    const state = checksum === 'right' ? 'is intact' : 'has no checksum that would rule out damage';
    const what = `${isUnknown ? error.what : 'the encoding'} before offset ${reader.offset}${context}`;
    const detail = `${reader.name} ${state}. ${this.#writer} wrote it as RDB version ${this.#version}, and Kvorum cannot read ${what}`;
    return new KvorumError('source_unsupported', detail, { cause: error });
  }

  #readHeader(): void {
    const [, redis, valkey] = /^REDIS(\d{4})$|^VALKEY(\d{3})$/.exec(textOf(this.#reader.ahead(HEADER_BYTES))) ?? [];
    if (this.#reader.size < HEADER_BYTES) throw new Truncated();
    this.#version = Number(redis ?? valkey);
    check(this.#version > 0, 'REDIS or VALKEY, and a version');
    this.#isValkey = valkey !== undefined;
    const types = this.#isValkey === this.#version >= RDB_VERSION.valkey9 ? typesOfVersion(this.#version) : null;
    this.#reader.skip(HEADER_BYTES);
    if (types === null) {
      // Every version so far begins with the auxiliary fields, which name the writer.
      while (this.#reader.ahead(1)[0] === OPCODE.aux) this.#readOperands(this.#reader.byte());
      throw new Unknown(`the version ${this.#version}`);
    }
    this.#types = types;
  }

  #begin(): number {
    this.#recordAt = this.#reader.offset;
    this.#key = null;
    this.#reader.hasGap = false;
    return this.#reader.byte();
  }

  #readOperands(opcode: number): StoredRecord | null {
    const reader = this.#reader;
    switch (opcode) {
      case OPCODE.expiryMs:
        this.#expiresAtMs = expiryOf(Number(reader.signed(8)));
        return null;
      case OPCODE.expirySeconds:
        this.#expiresAtMs = expiryOf(1000 * Number(reader.signed(4)));
        return null;
      case OPCODE.database:
        this.#database = reader.length();
        check(this.#database < 2 ** 31, 'the number of a database');
        return null;
      case OPCODE.frequency:
        reader.skip(1);
        return null;
      case OPCODE.idle:
      case OPCODE.flashAccess:
        return this.#skipIntegers(1);
      case OPCODE.resize:
        return this.#skipIntegers(2);
      case OPCODE.slotInfo:
        return this.#skipIntegers(3);
      case OPCODE.aux:
        return this.#readAux(textOf(reader.element()), reader.string());
      case OPCODE.library: {
        const code = reader.string();
        return reader.hasGap
          ? { kind: 'omission', text: 'a function library that is too large' }
          : { kind: 'library', code };
      }
      case OPCODE.earlyLibrary:
        return this.#skipEarlyLibrary();
      case OPCODE.moduleAux: {
        const module = this.#readModuleName();
        this.#skipModuleValue();
        return { kind: 'warning', text: `the record that the module ${module} keeps beside the keys is passed over` };
      }
      case OPCODE.keyMetaOrSlotImport:
        return this.#isValkey ? this.#skipSlotImport() : this.#skipKeyMeta();
      default:
        if (this.#isValkey) throw new Unknown(`the opcode ${opcode}`);
        this.#templates.set(
          reader.length(),
          reader.list(() => reader.element().slice()),
        );
        check(!reader.hasGap, 'field names within the limit for elements');
        return null;
    }
  }

  #readAux(name: string, value: Uint8Array): StoredRecord | null {
    const writer = WRITERS.get(name);
    if (writer !== undefined) this.#writer = `${writer} ${shownKey(textOf(value))}`;
    else if (name === 'lua') return { kind: 'script', code: value };
    else if (name === 'keydb-subexpire-key') this.#expiringMember = textOf(value);
    else if (name === 'keydb-subexpire-when') {
      const { key, keyAt, lacksExpiries: isFirstLost } = this.#last;
      check(keyAt > 0 && /^\d+$/.test(textOf(value)), "the expiry of a key's member");
      this.#last.lacksExpiries = false;
      const atMs = expiryOf(Number(textOf(value))) ?? 1;
      return { kind: 'memberExpiry', key, keyAt, member: this.#expiringMember, atMs, isFirstLost };
    }
    return null;
  }

  #skipIntegers(count: number): null {
    for (let left = count; left > 0; left--) this.#reader.integer();
    return null;
  }

  /** The release candidates of Redis 7.0 stored a name, an engine, an optional description, and code without a header. */
  #skipEarlyLibrary(): StoredRecord {
    const reader = this.#reader;
    const name = shownKey(textOf(reader.element()));
    reader.string();
    if (reader.length() !== 0) reader.string();
    reader.string();
    return { kind: 'omission', text: `the function library ${name}, which a release candidate of Redis 7.0 wrote` };
  }

  #skipSlotImport(): StoredRecord {
    this.#reader.string();
    this.#skipIntegers(2 * this.#reader.length());
    return { kind: 'warning', text: 'the node was receiving slots, whose keys may be incomplete or outdated' };
  }

  #skipKeyMeta(): StoredRecord {
    for (let left = this.#reader.length(); left > 0; left--) {
      this.#reader.skip(4);
      this.#skipModuleValue();
    }
    return { kind: 'omission', text: 'the metadata that modules have attached to keys' };
  }

  #readModuleName(): string {
    const id = BigInt(this.#reader.integer());
    return Array.from({ length: 9 }, (_, at) => MODULE_ALPHABET[Number((id >> BigInt(58 - 6 * at)) & 63n)]).join('');
  }

  #skipModuleValue(): void {
    const reader = this.#reader;
    for (let tag = reader.length(); tag !== MODULE_TAG.end; tag = reader.length()) {
      check(tag <= MODULE_TAG.string, "the tag of a module's value");
      if (tag === MODULE_TAG.string) reader.string(0);
      else if (tag === MODULE_TAG.float || tag === MODULE_TAG.double) reader.skip(tag === MODULE_TAG.float ? 4 : 8);
      else reader.integer();
    }
  }

  *#readKey(type: number): Records {
    const reader = this.#reader;
    const read = this.#types.get(type);
    // Dragonfly gives these numbers to other types, in files of an older version.
    const isTemplated =
      !this.#isValkey &&
      this.#version > RDB_VERSION.redis74 &&
      (type === TYPE.templatedHash || type === TYPE.templatedHashListpack);
    const isForeign =
      type === TYPE.module || type === TYPE.moduleWithoutTags || (!this.#isValkey && type === TYPE.array);
    if (read === undefined && type !== TYPE.string && !isTemplated && !isForeign)
      throw new Unknown(`the type or opcode ${type}`);
    const key = (this.#key = textOf(reader.string()));
    const [database, expiresAtMs] = [this.#database, this.#expiresAtMs];
    this.#expiresAtMs = null;
    this.#last = { key, keyAt: this.#recordAt, lacksExpiries: true };
    if (type === TYPE.string) {
      const value = reader.element();
      yield { kind: 'key', database, key, expiresAtMs, value: reader.hasGap ? { loss: 'size' } : value };
    } else if (isForeign) {
      yield { kind: 'key', database, key, expiresAtMs, value: { loss: 'type', type: this.#skipForeign(type) } };
    } else {
      const lazy = read?.(reader) ?? this.#readTemplated(type);
      const parts = (lazy.type === 'stream' ? lazy.parts : lazy.elements)[Symbol.iterator]();
      const expiries = lazy.type === 'hash' ? this.#expiries.get(this.#recordAt) : undefined;
      this.#last.lacksExpiries = expiries === undefined;
      const value = { type: lazy.type, elements: this.#elementsOf(lazy.type, parts, expiries) };
      yield { kind: 'key', database, key, expiresAtMs, value };
      // The next record lies behind the elements that were not taken.
      while (parts.next().done !== true);
    }
  }

  /** Passes over the value of a module, or an array of Redis 8.8, and returns the name of its type. */
  #skipForeign(type: number): string {
    const reader = this.#reader;
    if (type !== TYPE.array) {
      const module = this.#readModuleName();
      if (type !== TYPE.module) throw new Unknown(`a value of the module ${module} from before Redis 4.0`);
      this.#skipModuleValue();
      return module;
    }
    // count  hasCursor  [cursor]  (index  tag  value)*
    const count = reader.length();
    if (reader.length() !== 0) reader.integer();
    for (let left = count; left > 0; left--) {
      reader.integer();
      if (ARRAY_NUMBER_TAGS.includes(reader.length())) reader.skip(8);
      else reader.string(0);
    }
    return 'array';
  }

  #readTemplated(type: number): LazyCollection {
    const reader = this.#reader;
    const packed = type === TYPE.templatedHashListpack ? reader.packed(readListpack) : null;
    if (packed?.length === 0 && reader.hasGap) return { type: 'hash', elements: [] };
    const names = this.#templates.get(packed === null ? reader.length() : Number(packed[0]));
    check(names !== undefined && (packed === null || packed.length === names.length + 1), 'a template of the hash');
    const elements = names.map((member, at) => {
      const value = packed?.[at + 1];
      return { member, value: value === undefined ? reader.element() : reader.unpacked(value) };
    });
    return { type: 'hash', elements };
  }

  /** Converts the decoder's output. It leaves `parts` open if it ends early. */
  *#elementsOf(
    type: CollectionType,
    parts: Iterator<unknown>,
    expiries?: ReadonlyMap<string, number>,
  ): Generator<Element, void, undefined> {
    try {
      for (let part = parts.next(); part.done !== true && !this.#reader.hasGap; part = parts.next()) {
        if (type === 'stream') yield* this.#streamElements(part.value as StreamPart);
        else if (type === 'hash') yield fieldOf(part.value as HashField, expiries);
        else if (type === 'zset') yield { kind: 'scored', ...(part.value as { member: Uint8Array; score: number }) };
        else yield { kind: 'value', value: part.value as Uint8Array };
      }
    } catch (error) {
      throw this.#failureOf(error);
    }
    if (this.#reader.hasGap) throw new ElementTooLong();
  }

  *#streamElements(part: StreamPart): Generator<Element, void, undefined> {
    if (part.kind === 'producers') this.#hasProducers = true;
    else if (part.kind === 'counters') yield { kind: 'counters', ...part.counters };
    else if (part.kind === 'entries') for (const { fields, id } of part.entries) yield { kind: 'entry', id, fields };
    else {
      const { consumers, name: group, position } = part.group;
      yield { kind: 'group', group, ...position };
      for (const { name, pending: _, ...times } of consumers)
        yield { kind: 'consumer', group, consumer: name, ...times };
      for (const { name, pending } of consumers) {
        for (const entry of pending) yield { kind: 'pending', group, consumer: name, ...entry };
      }
    }
  }
}

function fieldOf(
  { expiresAtMs: storedMs, member: field, value }: HashField,
  expiries?: ReadonlyMap<string, number>,
): Element {
  const expiresAtMs = expiries?.get(textOf(field)) ?? storedMs;
  return expiresAtMs === undefined ? { kind: 'field', field, value } : { kind: 'field', field, value, expiresAtMs };
}

/** Clamps an expiry to the times that Kvorum stores. Redis takes -1 for none. */
function expiryOf(atMs: number): number | null {
  return atMs === -1 ? null : Math.max(1, Math.min(atMs, Number.MAX_SAFE_INTEGER));
}
