/** Reads the collections of a Redis server as elements (kv/collections/chunk.ts). */
import type { Buffer } from 'node:buffer';
import { KvorumError } from '../../../base/errors/error.js';
import { entriesUpTo } from '../../../commands/algorithms/dump-stream.js';
import type { Element } from '../../../kv/collections/chunk.js';
import { NEVER_ACTIVE } from '../../../kv/collections/stream-groups.js';
import { idAfter, MIN_ID, type StreamId, type Uint64 } from '../../../kv/collections/stream-id.js';
import type { CollectionType } from '../../../kv/types.js';
import { parseStreamId, parseUint64 } from '../../shared/json/json-elements.js';
import type { RedisConnection } from '../../shared/redis.js';

type Argument = Buffer | string | number;
export type RedisCall = readonly [name: string, ...args: Argument[]];
type Pages = AsyncGenerator<readonly Element[], void, undefined>;
type FlatType = Exclude<CollectionType, 'stream'>;

export const LENGTH_COMMANDS = { hash: 'HLEN', list: 'LLEN', set: 'SCARD', zset: 'ZCARD', stream: 'XLEN' } as const;
const SCAN_COMMANDS = { hash: 'HSCAN', set: 'SSCAN', zset: 'ZSCAN' } as const;
/** The bytes of a pending entry in a reply. */
const PENDING_BYTES = 100;
/** The most elements in one reply. Redis serves them within a millisecond. */
export const PAGE_ELEMENTS = 1024;
/** The error replies for a key or group that was deleted or replaced while it was read. */
const VANISHED = /^(?:WRONGTYPE|NOGROUP|ERR no such key)/;

/** The command that reads a whole collection atomically. */
export function wholeCall(key: Buffer, type: FlatType): RedisCall {
  if (type === 'hash') return ['HGETALL', key];
  if (type === 'set') return ['SMEMBERS', key];
  return type === 'list' ? ['LRANGE', key, 0, -1] : ['ZRANGE', key, 0, -1, 'WITHSCORES'];
}

/** Converts the strings of a reply: the values of a list or set, or the pairs of a hash or sorted set. */
export function flatElements(type: FlatType, reply: readonly (Buffer | readonly Buffer[])[]): Element[] {
  // RESP3 nests each member with its score.
  const strings = reply.flat();
  if (type === 'list' || type === 'set') return strings.map((value) => ({ kind: 'value', value }));
  return Array.from({ length: strings.length / 2 }, (_, at): Element => {
    const [name, value] = [strings[2 * at] as Buffer, strings[2 * at + 1] as Buffer];
    if (type === 'hash') return { kind: 'field', field: name, value };
    return { kind: 'scored', member: name, score: Number(value.toString().replace('inf', 'Infinity')) };
  });
}

/** The bytes of a reply, and the elements that fit them. */
interface PageSize {
  readonly bytes: number;
  readonly count: number;
}

/** Reads one collection in pages of `count` elements. It ends early if the key is deleted meanwhile. */
export class PagedCollection {
  /** True once a stream has shown idempotent producers. */
  hasProducers = false;
  readonly #redis: RedisConnection;
  readonly #key: Buffer;
  readonly #count: number;
  readonly #pendingCount: number;
  readonly #nowMs: () => number;

  /** `nowMs` returns the cluster time, from which idle times count back. */
  constructor(redis: RedisConnection, key: Buffer, { bytes, count }: PageSize, nowMs: () => number) {
    this.#redis = redis;
    this.#key = key;
    this.#count = count;
    this.#pendingCount = Math.min(PAGE_ELEMENTS, Math.ceil(bytes / PENDING_BYTES));
    this.#nowMs = nowMs;
  }

  pages(type: CollectionType): Pages {
    if (type === 'stream') return this.#stream();
    return type === 'list' ? this.#list() : this.#scan(type);
  }

  /** Returns null if the key or the group is gone. */
  async #ask<Reply>(...[name, ...args]: RedisCall): Promise<Reply | null> {
    const [reply] = await this.#redis.pipeline((commands) => void commands.callBuffer(name, ...args), VANISHED);
    return (reply ?? null) as Reply | null;
  }

  async *#list(): Pages {
    // The length is read once, so that the pages do not chase a producer.
    const length = Number(await this.#ask('LLEN', this.#key));
    for (let from = 0; from < length; from += this.#count) {
      const values = await this.#ask<Buffer[]>('LRANGE', this.#key, from, Math.min(from + this.#count, length) - 1);
      if (values === null || values.length === 0) return;
      yield flatElements('list', values);
    }
  }

  async *#scan(type: keyof typeof SCAN_COMMANDS): Pages {
    let cursor = '0';
    do {
      const page = await this.#ask<[Buffer, Buffer[]]>(SCAN_COMMANDS[type], this.#key, cursor, 'COUNT', this.#count);
      if (page === null) return;
      yield flatElements(type, page[1]);
      cursor = page[0].toString();
    } while (cursor !== '0');
  }

  /**
   * The groups are read before the entries. An entry that is delivered meanwhile is then delivered again after the
   * import, whereas the opposite order could move a group past entries that were not copied.
   */
  async *#stream(): Pages {
    const groups = (await this.#ask<unknown[][]>('XINFO', 'GROUPS', this.#key)) ?? [];
    const reply = await this.#ask<unknown[]>('XINFO', 'STREAM', this.#key);
    if (reply === null) return;
    const info = fieldsOf(reply);
    this.hasProducers = Number(info.get('pids-tracked')) > 0;
    const lastId = idOf(info.get('last-generated-id'));
    for (let from: StreamId | null = MIN_ID; from !== null;) {
      const page: readonly [Buffer, Buffer[]][] =
        (await this.#ask('XRANGE', this.#key, textOf(from), textOf(lastId), 'COUNT', this.#count)) ?? [];
      yield page.map(([id, fields]) => ({ kind: 'entry', id: idOf(id), fields }));
      from = page.length < this.#count ? null : idAfter(idOf(page.at(-1)?.[0]));
    }
    // Redis before 7.0 keeps neither the number of added entries nor the largest deleted id.
    const entriesAdded = countOf(info.get('entries-added') ?? info.get('length')) ?? 0;
    yield [{ kind: 'counters', lastId, entriesAdded, maxDeletedId: idOf(info.get('max-deleted-entry-id') ?? '0-0') }];
    const first = (info.get('first-entry') as readonly unknown[] | null)?.[0];
    const extent = { firstId: first === undefined ? null : idOf(first), length: Number(info.get('length')) };
    for (const group of groups) yield* this.#group(fieldsOf(group), (id) => entriesUpTo(id, extent, lastId));
  }

  /** `derived` gives the read counter that a server before Redis 7.0 lacks, as an import of its file does. */
  async *#group(info: ReadonlyMap<string, unknown>, derived: (id: StreamId) => number | null): Pages {
    const group = info.get('name') as Buffer;
    const lastDeliveredId = idOf(info.get('last-delivered-id'));
    const entriesRead = info.has('entries-read') ? countOf(info.get('entries-read')) : derived(lastDeliveredId);
    yield [{ kind: 'group', group, lastDeliveredId, entriesRead }];
    const consumers = (await this.#ask<unknown[][]>('XINFO', 'CONSUMERS', this.#key, group)) ?? [];
    yield consumers.map(fieldsOf).map((each) => {
      const inactive = each.get('inactive');
      const active = inactive === undefined ? {} : { activeMs: inactive === -1 ? NEVER_ACTIVE : this.#ago(inactive) };
      return {
        kind: 'consumer',
        group,
        consumer: each.get('name') as Buffer,
        seenMs: this.#ago(each.get('idle')),
        ...active,
      };
    });
    for (let from: StreamId | null = MIN_ID; from !== null;) {
      const page: readonly [Buffer, Buffer, number, number][] =
        (await this.#ask('XPENDING', this.#key, group, textOf(from), '+', this.#pendingCount)) ?? [];
      yield page.map(([id, consumer, idleMs, count]) => {
        const deliveries = countOf(count) ?? 0;
        return { kind: 'pending', group, consumer, id: idOf(id), deliveredMs: this.#ago(idleMs), deliveries };
      });
      from = page.length < this.#pendingCount ? null : idAfter(idOf(page.at(-1)?.[0]));
    }
  }

  #ago(idleMs: unknown): number {
    return Math.max(0, Math.floor(this.#nowMs() - Number(idleMs)));
  }
}

/** Converts a reply that alternates between names and values. */
export function fieldsOf(reply: readonly unknown[]): ReadonlyMap<string, unknown> {
  return new Map(Array.from({ length: reply.length / 2 }, (_, at) => [String(reply[2 * at]), reply[2 * at + 1]]));
}

function idOf(reply: unknown): StreamId {
  const id = parseStreamId(String(reply));
  if (id === null) throw new KvorumError('external_refused', 'The source describes a stream in another way than Redis');
  return id;
}

function textOf({ ms, seq }: StreamId): string {
  return `${ms}-${seq}`;
}

/** Converts an integer reply; null if it is absent or negative, which stands for unknown. */
function countOf(reply: unknown): Uint64 | null {
  return parseUint64(String(reply));
}
