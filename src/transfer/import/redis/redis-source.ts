import { Buffer } from 'node:buffer';
import { DATABASES } from '../../../base/databases.js';
import { KvorumError } from '../../../base/errors/error.js';
import { HASH_SLOTS } from '../../../base/hash-slot.js';
import { ChunkCutter } from '../../backup/format/chunks.js';
import { beginsKey, type BackupItem } from '../../backup/format/items.js';
import type { Exclusions } from '../applier/exclusions.js';
import type { Element } from '../../../kv/collections/chunk.js';
import type { CollectionType } from '../../../kv/types.js';
import type { ImportContext, ImportSource, Library, Page } from '../import-source.js';
import type { Target } from '../import-targets.js';
import {
  fieldsOf,
  flatElements,
  LENGTH_COMMANDS,
  PAGE_ELEMENTS,
  PagedCollection,
  wholeCall,
} from './redis-collections.js';
import { PRODUCER_IDS } from '../redis-files/rdb-file.js';
import { RedisConnection, SCAN_KEYS, type Info, type RedisAddress, type SlotRange } from '../../shared/redis.js';
import { pieceBytesOf } from './source-memory.js';
import { stillnessOf, writeCountersOf, type WriteCounters } from './write-counters.js';

/** A key up to this size is read atomically however full the server is, which sends such a reply in one write. */
const ATOMIC_BYTES = 64 * 1024;
/** The protocol's bytes around an element in a reply, or around a key in a request. */
const FRAMING_BYTES = 32;
/** The keys of the first SCAN, whose lengths are unknown. */
const FIRST_SCAN_KEYS = 10;
/** The interval between two readings of the server's free memory. */
const MEMORY_MS = 100;
/** The size of an element if the server denies MEMORY USAGE. */
const ASSUMED_ELEMENT_BYTES = 16 * 1024;
/** Bounds the search for databases at a proxy that accepts every number. */
const PROBED_MAX = 1024;
/** How far two readings of a time to live may differ, through the time that a pipeline takes. */
const TOLERANCE_MS = 3000;
const WRONG_TYPE = /^WRONGTYPE/;
const SIZE_UNKNOWN = /^(?:WRONGTYPE|NOPERM|ERR)/;

export interface RedisSourceOptions extends ImportContext {
  readonly silenceMs: number;
  /** True if the pages become a copy, which lacks whatever the server takes meanwhile. */
  readonly mustStandStill?: boolean;
}

interface TypedKey {
  readonly key: Buffer;
  readonly type: CollectionType;
}

/** A collection that one command reads. */
interface SmallKey extends TypedKey {
  readonly type: Exclude<CollectionType, 'stream'>;
}

/** Elements of one collection. */
type KeyElements = readonly [key: Buffer, elements: readonly Element[]];
type Items = AsyncGenerator<readonly BackupItem[], void, undefined>;

/**
 * A running Redis as the source of an import. An address with a database, or `--keyspace`, takes one database into
 * one keyspace; otherwise each database goes to the one of its number, and the function libraries come along.
 */
export async function redisSource(address: RedisAddress, options: RedisSourceOptions): Promise<ImportSource> {
  const { findings, silenceMs, targets } = options;
  const redis = await RedisConnection.open(address, silenceMs);
  const { databases, libraries, servers, sizes } = await describe(redis, address, options).finally(() => redis.close());
  const isSingle = address.database !== null || targets.isChosen;
  const single = address.database ?? 0;
  const all = isSingle
    ? [targets.chosen(single)]
    : [...(await targets.byNumber(sizes.size > 0 ? [...sizes.keys()] : [0])).values()];
  for (const [database, keys] of isSingle && address.database === null ? sizes : []) {
    if (database !== 0) findings.omit(`${keys} in database ${database}: add /${database} to the address`);
  }
  if (isSingle && libraries.length > 0) {
    const names = libraries.map(({ name }) => name).join(', ');
    findings.omit(`the function libraries (${names}), which only an import of all databases takes`);
  }
  const total = all.reduce((sum, { database }) => sum + (sizes.get(database ?? 0) ?? 0), 0);
  async function* pages(wanted?: ReadonlySet<Target>): AsyncGenerator<Page, void, undefined> {
    let keys = 0;
    for (const target of all.filter((each) => wanted?.has(each) ?? true)) {
      for await (const items of new DatabaseReader(
        { ...address, database: target.database },
        target,
        options,
      ).items()) {
        keys += items.filter(beginsKey).length;
        yield { target, items, done: keys / total };
      }
    }
    for (const server of servers) await reportWrites(server, options);
  }
  const taken = isSingle ? { libraries: [] } : { libraries, databases };
  return { targets: all, ...taken, toleranceMs: TOLERANCE_MS, mayRepeatKeys: true, pages };
}

async function reportWrites(
  { address, before }: WatchedServer,
  { findings, silenceMs }: RedisSourceOptions,
): Promise<void> {
  const stillness = await stillnessOf(before, await writeCountersOf(address, silenceMs));
  const { host } = address.url;
  if (stillness === 'written')
    findings.omit(
      `the writes that ${host} took during the import, in any database: stop its clients and import again, or use --follow`,
    );
  if (stillness === 'cut off')
    findings.omit(
      `any writes that the replica ${host} has missed, as its link to its primary was down: import from the primary or, if that is gone for good, run REPLICAOF NO ONE and import again`,
    );
  if (stillness === 'unknown')
    findings.omit(
      `any writes that ${host} took during the import, as its INFO does not count them: check the copy with --verify`,
    );
}

/** The number of databases that a server has; that of a default Redis if the server does not tell. */
export async function databasesOf(redis: RedisConnection): Promise<number> {
  const isCluster = (await redis.info()).get('cluster_enabled') === '1';
  const name = isCluster ? 'cluster-databases' : 'databases';
  const reply = await redis.ifAllowed((connection) => connection.call('CONFIG', 'GET', name));
  return (Array.isArray(reply) && Number(reply[1])) || (isCluster ? 1 : DATABASES);
}

export async function infoOf(address: RedisAddress, silenceMs: number): Promise<Info> {
  const redis = await RedisConnection.open(address, silenceMs);
  return await redis.info().finally(() => redis.close());
}

/** Sums up the keys of each database that has any, over the INFO of several servers. */
function sizesOf(infos: readonly Info[]): Map<number, number> {
  const sizes = new Map<number, number>();
  for (const [name, value] of infos.flatMap((info) => [...info])) {
    const [, database, keys] = /^db(\d+):keys=([1-9]\d*)/.exec(`${name}:${value}`) ?? [];
    if (database !== undefined) sizes.set(Number(database), (sizes.get(Number(database)) ?? 0) + Number(keys));
  }
  return sizes;
}

interface WatchedServer {
  readonly address: RedisAddress;
  readonly before: WriteCounters;
}

interface Description {
  /** The number of keys of each database that has any. */
  readonly sizes: ReadonlyMap<number, number>;
  readonly libraries: readonly Library[];
  readonly databases: number;
  /** The servers that must stand still, with their counters from before anything else was read. */
  readonly servers: readonly WatchedServer[];
}

async function describe(
  redis: RedisConnection,
  address: RedisAddress,
  { findings, mustStandStill, silenceMs }: RedisSourceOptions,
): Promise<Description> {
  const info = await redis.info();
  // A node of a Redis Cluster counts only its own keys, and from Valkey 9 on it may lack a database that others have.
  const masters = info.get('cluster_enabled') === '1' ? mastersOf((await redis.slots()) ?? []) : [];
  const addresses = masters.length === 0 ? [address] : masters;
  const watch = async (each: RedisAddress): Promise<WatchedServer> => ({
    address: each,
    before: await writeCountersOf(each, silenceMs),
  });
  const servers = mustStandStill === true ? await Promise.all(addresses.map(watch)) : [];
  const sizes = sizesOf(await Promise.all(addresses.map((each) => infoOf(each, silenceMs))));
  // Without INFO, the databases are tried up to the first one that does not exist.
  for (let database = 0; info.size === 0 && address.database === null && database < PROBED_MAX; database++) {
    const selected = database === 0 ? 'OK' : await redis.ifKnown((connection) => connection.select(database));
    if (selected === 'denied')
      findings.omit(
        `any other databases, as ${redis.name} denies INFO and SELECT: add /0 to the address if it has none`,
      );
    if (selected !== 'OK') break;
    const keys = (await redis.ifAllowed((connection) => connection.dbsize())) ?? 1;
    if (keys > 0) sizes.set(database, keys);
  }
  const reply = await redis.ifKnown((connection) => connection.callBuffer('FUNCTION', 'LIST', 'WITHCODE'));
  if (reply === 'denied' && Number(info.get('number_of_libraries')) > 0)
    findings.omit(`the function libraries, as ${redis.name} denies FUNCTION LIST`);
  else if (reply === 'denied') findings.warn(`${redis.name} denies FUNCTION LIST: function libraries are not read`);
  const libraries = (Array.isArray(reply) ? (reply as unknown[][]) : []).map(fieldsOf);
  return {
    sizes,
    servers,
    libraries: libraries.map((each) => ({
      name: String(each.get('library_name')),
      code: each.get('library_code') as Buffer,
    })),
    databases: await databasesOf(redis),
  };
}

/**
 * The keys of one Redis database, or of all masters of a Redis Cluster. The server stays in use: a key that changes
 * meanwhile may be read before or after its change, or twice. A collection that is read in pages may mix both states.
 */
class DatabaseReader {
  readonly #address: RedisAddress;
  readonly #target: Target;
  readonly #findings: ImportContext['findings'];
  readonly #silenceMs: number;
  readonly #nowMs: () => number;
  /** Whether the server answers HPTTL; null until it has been asked. */
  #hasFieldExpiry: boolean | null = null;
  readonly #exclusions: Exclusions;
  #pieceBytes = 0;

  constructor(address: RedisAddress, target: Target, { findings, nowMs, silenceMs, targets }: RedisSourceOptions) {
    this.#exclusions = targets.exclusions;
    this.#address = address;
    this.#target = target;
    this.#findings = findings;
    this.#silenceMs = silenceMs;
    this.#nowMs = nowMs;
  }

  async *items(): Items {
    const entry = await RedisConnection.open(this.#address, this.#silenceMs);
    try {
      const slots = await entry.slots();
      yield* slots === null ? this.#itemsOf(entry) : this.#itemsOfCluster(entry, slots);
    } finally {
      entry.close();
    }
  }

  async *#itemsOfCluster(entry: RedisConnection, slots: readonly SlotRange[]): Items {
    const unserved = HASH_SLOTS - slots.reduce((sum, { first, last }) => sum + last - first + 1, 0);
    if (unserved > 0) {
      throw new KvorumError(
        'external_unavailable',
        `${entry.name} is a Redis Cluster in which ${unserved} slots have no master`,
      );
    }
    const masters = mastersOf(slots);
    // A master that is down is noticed before the first write.
    for (const master of masters) (await RedisConnection.open(master, this.#silenceMs)).close();
    for (const master of masters) {
      const redis = await RedisConnection.open(master, this.#silenceMs);
      try {
        yield* this.#itemsOf(redis);
      } finally {
        redis.close();
      }
    }
    // SCAN misses a key that moves to a master which was scanned already. The first connection may have timed out by now.
    const last = await RedisConnection.open(this.#address, this.#silenceMs);
    if (layoutOf(await last.slots().finally(() => last.close())) === layoutOf(slots)) return;
    throw new KvorumError('external_unavailable', 'Slots of the Redis Cluster have moved during the import');
  }

  /** Yields the keys to import, and keeps the size of a piece within the server's free memory. */
  async *#keysOf(redis: RedisConnection): AsyncGenerator<readonly Buffer[], void, undefined> {
    // Otherwise the reads would make cold keys look used.
    await redis.ifAllowed((connection) => connection.call('CLIENT', 'NO-TOUCH', 'ON'));
    let [count, measuredMs] = [FIRST_SCAN_KEYS, -Infinity];
    for await (const keys of redis.scan([], () => count)) {
      if (performance.now() - measuredMs > MEMORY_MS)
        [this.#pieceBytes, measuredMs] = [pieceBytesOf(await redis.info('memory')), performance.now()];
      const keyBytes = keys.reduce((sum, { length }) => sum + length, 0) / keys.length;
      count = Math.min(SCAN_KEYS, Math.ceil(this.#pieceBytes / (2 * (keyBytes + FRAMING_BYTES))));
      yield keys.filter((key) => !this.#exclusions.has(key.toString('latin1')));
    }
  }

  get #atomicBytes(): number {
    return Math.max(ATOMIC_BYTES, this.#pieceBytes);
  }

  async *#itemsOf(redis: RedisConnection): Items {
    for await (const keys of this.#keysOf(redis)) {
      const sizes = await redis.pipeline((commands) => {
        for (const key of keys) commands.strlen(key);
      }, WRONG_TYPE);
      const others = keys.filter((_key, at) => sizes[at] === null);
      yield* this.#collections(redis, await this.#collectionsAmong(redis, others));
      let wanted: Buffer[] = [];
      let bytes = 0;
      for (const [at, key] of keys.entries()) {
        const size = sizes[at] as number | null;
        if (size === null || !this.#fits(key, size)) continue;
        const ranged = size > this.#atomicBytes ? await this.#fetchRanges(redis, key) : null;
        if (ranged !== null) {
          yield ranged;
          continue;
        }
        wanted.push(key);
        bytes += size + FRAMING_BYTES;
        if (bytes < this.#pieceBytes) continue;
        yield await this.#fetch(redis, wanted);
        [wanted, bytes] = [[], 0];
      }
      yield await this.#fetch(redis, wanted);
    }
  }

  /** Redis evicts before a command, so no command follows the value that fills a piece. */
  async #fetch(redis: RedisConnection, keys: readonly Buffer[]): Promise<readonly BackupItem[]> {
    const replies = await redis.pipeline((commands) => {
      for (const key of keys) commands.pttl(key).getBuffer(key);
    }, WRONG_TYPE);
    return keys.flatMap((key, at) => this.#stringItems(key, replies[2 * at + 1], Number(replies[2 * at])));
  }

  /** Reads a string in pieces. Returns null unless WATCH proves that they are of one value. */
  async #fetchRanges(redis: RedisConnection, key: Buffer): Promise<readonly BackupItem[] | null> {
    return await redis.ifAllowed(async (connection) => {
      await connection.watch(key);
      const [length, leftMs] = [await connection.strlen(key), await connection.pttl(key)];
      const [pieces, nowMs] = [[] as Buffer[], this.#nowMs()];
      for (let at = 0; at < length; at += this.#pieceBytes)
        pieces.push(await connection.getrangeBuffer(key, at, at + this.#pieceBytes - 1));
      const isUnchanged = (await connection.multi().exec()) !== null;
      return isUnchanged ? this.#stringItems(key, Buffer.concat(pieces), leftMs, nowMs) : null;
    });
  }

  #stringItems(key: Buffer, value: unknown, leftMs: number, nowMs = this.#nowMs()): readonly BackupItem[] {
    // PTTL is -2 for a missing key, and -1 for one that never expires.
    if (!(value instanceof Buffer) || leftMs === -2 || !this.#fits(key, value.length)) return [];
    const values = [{ source: value, start: 0, end: value.length, expiresAtMs: expiryOf(nowMs, leftMs) }];
    return [{ key: key.toString('latin1'), revision: 0, values }];
  }

  #fits(key: Buffer, valueBytes: number): boolean {
    return this.#target.takes(key.toString('latin1'), valueBytes);
  }

  #allFit(key: Buffer, elements: readonly Element[]): boolean {
    const name = key.toString('latin1');
    return elements.every((element) => this.#target.takesElement(name, element));
  }

  /** Lists a key that changed between two commands. The key is imported as it was read, which may be no state that it has had. */
  #noteChanged(key: Buffer, type: string): void {
    const because = `${this.#target.where} changed while being read, and may lack or repeat elements: stop the clients of Redis and import again`;
    this.#findings.leaveOut(key.toString('latin1'), { subject: `of type ${type}`, because, json: ['changed', type] });
  }

  /** Selects the collections that the keyspace can hold among keys that are no strings, and lists the others. */
  async #collectionsAmong(redis: RedisConnection, keys: readonly Buffer[]): Promise<readonly TypedKey[]> {
    const names = await redis.pipeline((commands) => {
      for (const key of keys) commands.type(key);
    });
    return keys.flatMap((key, at) => {
      const type = String(names[at]);
      // A string has replaced the key since STRLEN.
      if (type === 'string') this.#noteChanged(key, type);
      if (type === 'string' || type === 'none' || !this.#target.takesType(key.toString('latin1'), type)) return [];
      return this.#fits(key, 0) ? [{ key, type: type as CollectionType }] : [];
    });
  }

  /** Adds the expiries to the fields of hashes, and drops the fields that have ended since they were read. */
  async #withFieldExpiries(redis: RedisConnection, pages: readonly KeyElements[]): Promise<readonly KeyElements[]> {
    const hashes = pages.filter(([, [first]]) => first?.kind === 'field');
    const [first] = hashes;
    if (first === undefined || !(this.#hasFieldExpiry ??= await this.#answersHpttl(redis, first[0]))) return pages;
    const replies = await redis.pipeline((commands) => {
      for (const [key, elements] of hashes) {
        const fields = elements.flatMap((element) => (element.kind === 'field' ? [element.field as Buffer] : []));
        commands.call('HPTTL', [key, 'FIELDS', fields.length, ...fields]);
      }
    }, WRONG_TYPE);
    const nowMs = this.#nowMs();
    const times = new Map(hashes.map((page, at) => [page, replies[at] as readonly unknown[] | null]));
    return pages.map((page) => {
      const [key, elements] = page;
      const timed = elements.flatMap((element, at) => {
        const leftMs = Number(times.get(page)?.[at] ?? -1);
        const expiresAtMs = expiryOf(nowMs, leftMs);
        return leftMs === -2 ? [] : [expiresAtMs === null ? element : { ...element, expiresAtMs }];
      });
      return [key, timed];
    });
  }

  async #answersHpttl(redis: RedisConnection, key: Buffer): Promise<boolean> {
    const reply = await redis.ifKnown((connection) =>
      connection.call('HPTTL', key, 'FIELDS', 1, 'field').catch(unlessWrongType),
    );
    if (reply === 'denied') this.#findings.omit(`the expiries of hash fields, as ${redis.name} denies HPTTL`);
    return reply !== 'denied' && reply !== 'unknown';
  }

  /** Reads small collections with one command each, many in a pipeline, and the others in pages. */
  async *#collections(redis: RedisConnection, keys: readonly TypedKey[]): Items {
    const sizes = await redis.pipeline((commands) => {
      for (const { key, type } of keys)
        commands.call(LENGTH_COMMANDS[type], key).call('MEMORY', 'USAGE', key, 'SAMPLES', PAGE_ELEMENTS);
    }, SIZE_UNKNOWN);
    let small: SmallKey[] = [];
    let smallBytes = 0;
    for (const [at, { key, type }] of keys.entries()) {
      const length = Math.max(1, Number(sizes[2 * at]));
      const bytes = Number(sizes[2 * at + 1] ?? length * ASSUMED_ELEMENT_BYTES) + length * FRAMING_BYTES;
      const count = Math.max(1, Math.min(PAGE_ELEMENTS, Math.floor((this.#pieceBytes * length) / bytes)));
      if (type === 'stream' || length > PAGE_ELEMENTS || bytes > this.#atomicBytes)
        yield* this.#paged(redis, { key, type }, count);
      else {
        small.push({ key, type });
        smallBytes += bytes;
      }
      if (smallBytes < this.#pieceBytes && at < keys.length - 1) continue;
      yield* this.#whole(redis, small);
      [small, smallBytes] = [[], 0];
    }
  }

  async *#whole(redis: RedisConnection, keys: readonly SmallKey[]): Items {
    const replies = await redis.pipeline((commands) => {
      for (const { key, type } of keys) {
        const [name, ...args] = wholeCall(key, type);
        commands.pttl(key).callBuffer(name, ...args);
      }
    }, WRONG_TYPE);
    const nowMs = this.#nowMs();
    const read = keys.map(({ key, type }, at): KeyElements => [
      key,
      flatElements(type, (replies[2 * at + 1] ?? []) as readonly Buffer[]),
    ]);
    const timed = await this.#withFieldExpiries(redis, read);
    const items: BackupItem[] = [];
    for (const [at, { key, type }] of keys.entries()) {
      const elements = timed[at]?.[1] ?? [];
      const leftMs = Number(replies[2 * at]);
      if (elements.length === 0 || leftMs === -2 || !this.#allFit(key, elements)) continue;
      const cutter = new ChunkCutter(key.toString('latin1'), type);
      items.push(...cutter.add(elements), cutter.end(expiryOf(nowMs, leftMs)));
    }
    yield items;
  }

  /** Yields no last chunk if the key vanishes or has too large an element, so that the sender discards the others. */
  async *#paged(redis: RedisConnection, { key, type }: TypedKey, count: number): Items {
    const cutter = new ChunkCutter(key.toString('latin1'), type);
    const isWatched = (await redis.ifAllowed((connection) => connection.watch(key))) !== null;
    let [elements, fits] = [0, true];
    const collection = new PagedCollection(redis, key, { bytes: this.#pieceBytes, count }, this.#nowMs);
    for await (const read of collection.pages(type)) {
      const page = (await this.#withFieldExpiries(redis, [[key, read]]))[0]?.[1] ?? [];
      fits = this.#allFit(key, page);
      if (!fits) break;
      elements += page.length;
      yield [...cutter.add(page)];
    }
    if (collection.hasProducers) this.#findings.omit(PRODUCER_IDS);
    const hasChanged = isWatched && !(await redis.transaction(() => undefined));
    const leftMs = await redis.ask((connection) => connection.pttl(key));
    if (!fits || leftMs === -2) return;
    if (hasChanged || elements === 0) this.#noteChanged(key, type);
    if (elements > 0) yield [cutter.end(expiryOf(this.#nowMs(), leftMs))];
  }
}

/** Converts a PTTL. Redis counts to 2^63 ms, Kvorum to 2^53: the year 287396. */
function expiryOf(nowMs: number, leftMs: number): number | null {
  return leftMs < 0 ? null : Math.min(Math.ceil(nowMs + leftMs), Number.MAX_SAFE_INTEGER);
}

export function layoutOf(slots: readonly SlotRange[] | null): string {
  return (slots ?? []).map(({ first, last, master }) => `${first}-${last} ${master.url.host}`).join();
}

function unlessWrongType(error: Error): null {
  if (WRONG_TYPE.test(error.message)) return null;
  throw error;
}

export function mastersOf(slots: readonly SlotRange[]): RedisAddress[] {
  return [...new Map(slots.map(({ master }) => [master.url.host, master])).values()];
}
