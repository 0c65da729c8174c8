/** Writes keys as an RDB file, in the plain encodings, which the servers convert to compact ones as they load them. */
import { closeSync, ftruncateSync, mkdtempSync, openSync, readSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import type { BackupItem } from '../backup/format/items.js';
import { assert, assertDefined } from '../../base/assert.js';
import { Crc64 } from '../../commands/algorithms/crc64.js';
import {
  inNodes,
  writeNode,
  writeStreamEnd,
  type DumpedGroup,
  type DumpedPending,
  type StreamCounters,
} from '../../commands/algorithms/dump-stream.js';
import { isAmbiguousInListpack, ListpackWriter } from '../../commands/algorithms/listpack.js';
import { RdbWriter } from '../../commands/algorithms/rdb.js';
import { redisExpiry, TYPE, writeRedisField, writeValkeyField } from '../../commands/algorithms/rdb-values.js';
import { stringOf } from '../../commands/arguments.js';
import { elementsOf, type CollectionChunk, type Element } from '../../kv/collections/chunk.js';
import { UNMETERED } from '../../kv/collections/meter.js';
import { MIN_ID, type StreamId } from '../../kv/collections/stream-id.js';
import type { CollectionType, KeyString } from '../../kv/types.js';
import type { Findings } from '../shared/findings.js';
import { temporary } from '../shared/files/temporary.js';
import { OPCODE } from '../import/redis-files/rdb-file.js';

/** The headers of the formats. Only the first one is loaded by both servers, and it has no expiring fields. */
export const RDB_FORMATS = { rdb: 'REDIS0010', 'rdb-redis-7.4': 'REDIS0012', 'rdb-valkey-9': 'VALKEY080' } as const;
export type RdbFormat = keyof typeof RDB_FORMATS;

const FLUSH_BYTES = 256 * 1024;

/** Holds the chunks of one collection until its last one, because the format puts their counts first. */
class Spool {
  #file: { readonly fd: number; readonly remove: () => void } | null = null;
  #lengths: number[] = [];

  add(bytes: Uint8Array): void {
    if (this.#file === null) {
      const directory = mkdtempSync(join(tmpdir(), 'kvorum-export-'));
      this.#file = { remove: temporary(directory), fd: openSync(join(directory, 'chunks'), 'a+', 0o600) };
    }
    writeFileSync(this.#file.fd, bytes);
    this.#lengths.push(bytes.length);
  }

  /** Yields what was added, and empties the spool. */
  *take(): Generator<Uint8Array, void, undefined> {
    if (this.#file === null || this.#lengths.length === 0) return;
    let position = 0;
    for (const length of this.#lengths) {
      const bytes = new Uint8Array(length);
      assert(readSync(this.#file.fd, bytes, 0, length, position) === length, 'the spool is whole');
      position += length;
      yield bytes;
    }
    this.#lengths = [];
    ftruncateSync(this.#file.fd);
  }

  close(): void {
    if (this.#file === null) return;
    closeSync(this.#file.fd);
    this.#file.remove();
  }
}

type OpenGroup = Omit<DumpedGroup, 'consumers'> & {
  readonly consumers: Map<
    string,
    { readonly name: Uint8Array; readonly seenMs: number; readonly pending: DumpedPending[] }
  >;
};

/** A collection's metadata, which RDB stores ahead of its elements, and the trailer of a stream. */
class Outline {
  /** The elements, or the entries of a stream. */
  length = 0;
  nodes = 0;
  expiringFields = 0;
  firstExpiryMs = Infinity;
  firstId: StreamId | null = null;
  hasAmbiguousString = false;
  counters: StreamCounters = { lastId: MIN_ID, maxDeletedId: MIN_ID, entriesAdded: 0 };
  readonly #groups: OpenGroup[] = [];

  get groups(): DumpedGroup[] {
    return this.#groups.map((group) => ({ ...group, consumers: [...group.consumers.values()] }));
  }

  add(type: CollectionType, elements: readonly Element[]): void {
    if (type === 'stream') this.nodes += [...inNodes(entriesOf(elements))].length;
    else this.length += elements.length;
    for (const element of elements) {
      const consumers = this.#groups.at(-1)?.consumers;
      if (element.kind === 'field' && element.expiresAtMs !== undefined) {
        this.expiringFields++;
        this.firstExpiryMs = Math.min(this.firstExpiryMs, element.expiresAtMs);
      } else if (element.kind === 'entry') {
        this.length++;
        this.firstId ??= element.id;
        this.hasAmbiguousString ||= element.fields.some(isAmbiguousInListpack);
      } else if (element.kind === 'counters') this.counters = element;
      else if (element.kind === 'group')
        this.#groups.push({ name: element.group, position: element, consumers: new Map() });
      else if (element.kind === 'consumer') {
        consumers?.set(stringOf(element.consumer), { name: element.consumer, seenMs: element.seenMs, pending: [] });
      } else if (element.kind === 'pending') {
        const { deliveredMs, deliveries, id } = element;
        const owner = assertDefined(consumers?.get(stringOf(element.consumer)), 'a consumer precedes its entries');
        owner.pending.push({ id, deliveredMs, deliveries });
      }
    }
  }
}

function entriesOf(elements: readonly Element[]): Extract<Element, { kind: 'entry' }>[] {
  return elements.filter((element) => element.kind === 'entry');
}

export class RdbOutput implements Disposable {
  /** The keys that have been written since `select`. */
  keys = 0;
  #database = 0;
  readonly #format: RdbFormat;
  readonly #write: (bytes: Uint8Array) => Promise<void>;
  readonly #findings: Findings;
  readonly #writer = new RdbWriter();
  readonly #listpack: ListpackWriter;
  readonly #crc = new Crc64();
  readonly #spool = new Spool();
  #outline = new Outline();

  constructor(format: RdbFormat, write: (bytes: Uint8Array) => Promise<void>, findings: Findings) {
    this.#format = format;
    this.#write = write;
    this.#findings = findings;
    this.#listpack = new ListpackWriter(format === 'rdb-valkey-9');
    this.#writer.text(RDB_FORMATS[format]);
  }

  addLibrary(code: Uint8Array): void {
    this.#writer.byte(OPCODE.library);
    this.#writer.string(code);
  }

  /** Selects the database of the following keys. */
  select(database: number): void {
    this.#database = database;
    this.keys = 0;
  }

  /** Adds strings and chunks. Of several siblings, it writes the newest. */
  async add(items: readonly BackupItem[]): Promise<void> {
    for (const { chunk, key, values } of items) {
      const [value] = values;
      if (chunk !== undefined) await this.#addChunk(key, chunk);
      if (value === undefined) continue;
      if (values.length > 1) this.#findings.leaveOut(key, { subject: 'keys', because: ' lack their older siblings' });
      this.#writeKey(TYPE.string, key, value.expiresAtMs);
      this.#writer.string(value.source.subarray(value.start, value.end));
    }
    await this.#flush(FLUSH_BYTES);
  }

  async finish(): Promise<void> {
    this.#writer.byte(OPCODE.end);
    await this.#flush(0);
    await this.#write(this.#crc.digest());
  }

  async #flush(bytesMin: number): Promise<void> {
    if (this.#writer.at < bytesMin) return;
    const bytes = this.#writer.take();
    this.#crc.add(bytes);
    await this.#write(bytes);
  }

  #writeKey(type: number, key: KeyString, expiresAtMs: number | null): void {
    // Redis refuses a file that selects a database beyond its last one, even without keys.
    if (this.keys++ === 0) {
      this.#writer.byte(OPCODE.database);
      this.#writer.integer(this.#database);
    }
    if (expiresAtMs !== null) {
      this.#writer.byte(OPCODE.expiryMs);
      this.#writer.int64(BigInt(expiresAtMs));
    }
    this.#writer.byte(type);
    this.#writer.string(latin1ToBytes(key));
  }

  async #addChunk(key: KeyString, chunk: CollectionChunk): Promise<void> {
    const { type } = chunk;
    const [outline, last] = [this.#outline, elementsOf(chunk)];
    outline.add(type, last);
    if (!chunk.isLast) return this.#spool.add(chunk.elements);
    this.#outline = new Outline();
    this.#writeHead(key, chunk, outline);
    for (const elements of this.#spool.take()) {
      this.#writeElements(type, elementsOf({ type, elements }), outline);
      await this.#flush(FLUSH_BYTES);
    }
    this.#writeElements(type, last, outline);
    if (type === 'stream')
      writeStreamEnd(this.#writer, { ...outline.counters, groups: outline.groups }, outline, UNMETERED);
  }

  #writeHead(key: KeyString, { expiresAtMs, type }: CollectionChunk, outline: Outline): void {
    const { expiringFields, firstExpiryMs, hasAmbiguousString, length, nodes } = outline;
    const remedy = 'use --format rdb-redis-7.4 or rdb-valkey-9';
    let count = type === 'stream' ? nodes : length;
    if (expiringFields === 0 || this.#format === 'rdb') {
      // A token or lease that never ends does more harm than one that ends early.
      count -= expiringFields;
      const because = ` lack their expiring fields, for which Redis and Valkey have no common form: ${remedy}`;
      if (expiringFields > 0) this.#findings.leaveOut(key, { subject: 'hashes', because });
      if (count === 0 && type !== 'stream') return;
      this.#writeKey(TYPE[type], key, expiresAtMs);
    } else if (this.#format === 'rdb-valkey-9') this.#writeKey(TYPE.valkeyHashWithExpiries, key, expiresAtMs);
    else {
      this.#writeKey(TYPE.hashWithExpiries, key, expiresAtMs);
      this.#writer.int64(BigInt(redisExpiry(firstExpiryMs)));
    }
    this.#writer.integer(count);
    if (!hasAmbiguousString || this.#format !== 'rdb') return;
    const because =
      ' have a string whose length Valkey 9.1 encodes unlike Redis: for Valkey, use --format rdb-valkey-9';
    this.#findings.warnOf(key, { subject: 'streams', because });
  }

  #writeElements(type: CollectionType, elements: readonly Element[], { expiringFields, firstExpiryMs }: Outline): void {
    const writer = this.#writer;
    if (type === 'stream') {
      for (const entries of inNodes(entriesOf(elements))) writeNode(writer, this.#listpack, entries, UNMETERED);
    }
    for (const element of elements) {
      if (element.kind === 'value') writer.string(element.value);
      else if (element.kind === 'scored') {
        writer.string(element.member);
        writer.double(element.score);
      } else if (element.kind === 'field') {
        const field = { member: element.field, value: element.value, expiresAtMs: element.expiresAtMs };
        if (expiringFields > 0 && this.#format === 'rdb-valkey-9') writeValkeyField(writer, field);
        else if (expiringFields > 0 && this.#format === 'rdb-redis-7.4') writeRedisField(writer, field, firstExpiryMs);
        else if (field.expiresAtMs === undefined) {
          writer.string(field.member);
          writer.string(field.value);
        }
      }
    }
  }

  [Symbol.dispose](): void {
    this.#spool.close();
  }
}
