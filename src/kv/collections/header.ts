/**
 * The value of a key that holds a collection:
 *
 *     varint id | varint length | varint number of fields | varint field ... | packed records to the end
 *
 * The id is 0 while the records are packed (packed-records.ts). Otherwise they lie under that id (elements.ts).
 */
import { readVarint, varintSize, writeVarint } from '../../../native-like/bytes/index.js';
import type { Item, ValueRef } from '../types.js';

export const PACKED = 0;

export interface Header {
  id: number;
  length: number;
  readonly fields: number[];
}

/** The position of the header that is being decoded. */
const cursor = { at: 0 };

/** The id under which an item's records are stored; PACKED for a packed collection, and also for a string or null. */
export function collectionId(item: Item | null): number {
  if (item?.type === undefined) return PACKED;
  cursor.at = item.start;
  return readVarint(item.source, cursor);
}

/** The number of elements of an item that is a collection. */
export function collectionLength({ source, start }: ValueRef): number {
  cursor.at = start;
  readVarint(source, cursor);
  return readVarint(source, cursor);
}

/** One field of a collection's header; 0 if it is not set. */
export function headerField({ source, start }: ValueRef, index: number): number {
  cursor.at = start;
  readVarint(source, cursor);
  readVarint(source, cursor);
  if (index >= readVarint(source, cursor)) return 0;
  for (let at = 0; at < index; at++) readVarint(source, cursor);
  return readVarint(source, cursor);
}

/** Decodes a header, and returns it with the offset of the packed records. */
export function decodeHeader({ source, start }: ValueRef): Header & { readonly recordsAt: number } {
  cursor.at = start;
  const id = readVarint(source, cursor);
  const length = readVarint(source, cursor);
  const fields: number[] = [];
  for (let left = readVarint(source, cursor); left > 0; left--) fields.push(readVarint(source, cursor));
  return { id, length, fields, recordsAt: cursor.at };
}

/** The values of summaries by the collection's length, filled on demand: a watch reads one for each change. */
const SUMMARIES = Array.from<Uint8Array | undefined>({ length: 2 ** 14 });

function encodeSummary(length: number): Uint8Array {
  const header = { id: PACKED, length, fields: [] };
  const source = new Uint8Array(headerSize(header));
  writeHeader(source, header);
  return source;
}

/** A value that has a collection's length, but cannot be opened: no id, fields or records. */
export function summaryOfLength(length: number): Uint8Array {
  return length < SUMMARIES.length ? (SUMMARIES[length] ??= encodeSummary(length)) : encodeSummary(length);
}

/** The bytes of the summary of an item that is a collection. */
export function summarySize(item: ValueRef): number {
  return 2 + varintSize(collectionLength(item));
}

export function headerSize({ fields, id, length }: Header): number {
  let size = varintSize(id) + varintSize(length) + varintSize(fields.length);
  for (const field of fields) size += varintSize(field);
  return size;
}

/** Writes a header at the start of `target`, and returns its size. */
export function writeHeader(target: Uint8Array, { fields, id, length }: Header): number {
  let at = writeVarint(target, writeVarint(target, writeVarint(target, 0, id), length), fields.length);
  for (const field of fields) at = writeVarint(target, at, field);
  return at;
}
