/**
 * A page of the elements of a collection of any type, for the HTTP API. It is a read call, so it runs at a replica that
 * holds the key, and its result travels as a reply. It is not a command that clients can send.
 */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { LIMITS } from '../base/limits.js';
import type { Collection } from '../kv/collections/collection.js';
import { Hash } from '../kv/collections/hash.js';
import { List } from '../kv/collections/list.js';
import type { EntryPage } from '../kv/collections/member-table.js';
import { MemberSet } from '../kv/collections/set.js';
import { SortedSet } from '../kv/collections/sorted-set.js';
import { idText } from '../kv/collections/stream-id.js';
import { Stream } from '../kv/collections/stream.js';
import type { CallRequest, CollectionType, Item, KeyString, KvReader } from '../kv/types.js';
import type { Reply } from '../lua/reply.js';
import { stringOf } from './arguments.js';
import type { Arguments } from './definition.js';
import { readContained, ReadTransaction } from './read.js';
import { isError, WRONG_TYPE, type ErrorReply } from './replies.js';
import { encodedSizeOf } from './reply-limit.js';
import { idOf } from './stream-values.js';

export const ELEMENT_PAGE_CALL = 'element-page';

/** The element of each type, as a reply. The fields of a stream entry alternate with their values. */
export type Rows = {
  readonly hash:
    | readonly [field: Uint8Array, value: Uint8Array]
    | readonly [field: Uint8Array, value: Uint8Array, expiresAtMs: number];
  readonly set: readonly [member: Uint8Array];
  readonly zset: readonly [member: Uint8Array, score: { readonly double: number }];
  readonly list: readonly [index: number, value: Uint8Array];
  readonly stream: readonly [id: Uint8Array, fields: readonly Uint8Array[]];
};

type Page<Row> = readonly [rows: readonly Row[], next: string | null];

/** Reads from a position, which is empty at the start. Returns null for a position that the type cannot have. */
type PageReader<Row> = (collection: Collection, position: string, limit: number) => Page<Row> | null;

function fromNumber<Row>(read: (collection: Collection, from: number, limit: number) => Page<Row>): PageReader<Row> {
  return (collection, position, limit) =>
    /^\d{0,15}$/.test(position) ? read(collection, Number(position), limit) : null;
}

function scanned<T, Row>({ cursor, entries }: EntryPage<T>, rowOf: (entry: T) => Row): Page<Row> {
  return [entries.map(rowOf), cursor === 0 ? null : String(cursor)];
}

/** Takes rows up to `limit` and LIMITS.scanBytes. `positionOf` names the first element that is left. */
function taken<T, Row extends Reply>(
  elements: Iterable<T>,
  limit: number,
  rowOf: (element: T, offset: number) => Row,
  positionOf: (element: T, offset: number) => string,
): Page<Row> {
  const rows: Row[] = [];
  let bytes = 0;
  for (const element of elements) {
    if (rows.length === limit || bytes >= LIMITS.scanBytes) return [rows, positionOf(element, rows.length)];
    const row = rowOf(element, rows.length);
    bytes += encodedSizeOf(row);
    rows.push(row);
  }
  return [rows, null];
}

const READERS: { readonly [Type in CollectionType]: PageReader<Rows[Type]> } = {
  hash: fromNumber((collection, from, limit) =>
    scanned(new Hash(collection).page(from, limit), ({ expiresAtMs, member, value }): Rows['hash'] =>
      expiresAtMs === undefined ? [member, value] : [member, value, expiresAtMs],
    ),
  ),
  set: fromNumber((collection, from, limit) =>
    scanned(new MemberSet(collection).page(from, limit), ({ member }) => [member] as const),
  ),
  zset: fromNumber((collection, from, limit) =>
    taken(
      from < collection.length ? new SortedSet(collection).entries(from) : [],
      limit,
      ({ member, score }) => [member, { double: score }] as const,
      (_, offset) => String(from + offset),
    ),
  ),
  list: fromNumber((collection, from, limit) =>
    taken(
      from < collection.length ? new List(collection).elements(from) : [],
      limit,
      (value, offset) => [from + offset, value] as const,
      (_, offset) => String(from + offset),
    ),
  ),
  stream(collection, position, limit) {
    const start = idOf(latin1ToBytes(position === '' ? '0' : position));
    if (start === null) return null;
    const entries = new Stream(collection).entries(start);
    return taken(
      entries,
      limit,
      ({ fields, id }) => [idText(id), fields] as const,
      ({ id }) => stringOf(idText(id)),
    );
  },
};

/** The reply to a cursor that is malformed, or that belongs to another type. */
export const INVALID_CURSOR: ErrorReply = { error: 'ERR invalid cursor' };

/** Builds the call. `cursor` is empty for the first page. */
export function elementPageCall(key: KeyString, cursor: string, limit: number): CallRequest {
  return { name: ELEMENT_PAGE_CALL, args: [key, cursor, String(limit)].map(latin1ToBytes) };
}

type Metadata = Pick<Item, 'createRevision' | 'expiresAtMs' | 'modRevision' | 'version'>;

type PageReply = readonly [
  type: Uint8Array,
  length: number,
  createRevision: Item['createRevision'],
  modRevision: Item['modRevision'],
  version: number,
  expiresAtMs: number | null,
  cursor: Uint8Array | null,
  rows: readonly Rows[CollectionType][],
];

/** Runs the call. The reply is null for a missing key, and WRONGTYPE for a string. */
export function readElementPage(reader: KvReader, args: Arguments): Reply {
  const [key = '', cursor = '', limit] = args.map(stringOf);
  return readContained((): PageReply | ErrorReply | null => {
    const tx = new ReadTransaction(reader);
    const item = tx.get(key);
    if (item === null) return null;
    const { createRevision, expiresAtMs = null, modRevision, type, version } = item;
    const collection = type === undefined ? null : tx.collection(key, type);
    if (collection === null) return WRONG_TYPE;
    const prefix = `${collection.type}.`;
    const isOwn = cursor === '' || cursor.startsWith(prefix);
    const page = isOwn ? READERS[collection.type](collection, cursor.slice(prefix.length), Number(limit)) : null;
    if (page === null) return INVALID_CURSOR;
    const [rows, position] = page;
    const next = position === null ? null : latin1ToBytes(prefix + position);
    return [
      latin1ToBytes(collection.type),
      collection.type === 'hash' ? new Hash(collection).length : collection.length,
      createRevision,
      modRevision,
      version,
      expiresAtMs,
      next,
      rows,
    ];
  });
}

export interface ElementPage extends Metadata {
  readonly type: CollectionType;
  readonly length: number;
  /** The cursor of the next page; null after the last one. */
  readonly cursor: string | null;
  readonly rows: readonly Rows[CollectionType][];
}

/** Decodes the reply of the call. */
export function elementPageOf(reply: Reply): ElementPage | ErrorReply | null {
  if (reply === null || isError(reply)) return reply;
  const [type, length, createRevision, modRevision, version, expiresAtMs, next, rows] = reply as PageReply;
  const metadata = { createRevision, modRevision, version, ...(expiresAtMs !== null && { expiresAtMs }) };
  return { ...metadata, type: stringOf(type) as CollectionType, length, cursor: next && stringOf(next), rows };
}
