/**
 * The element map holds the records of a group's unpacked collections. Its keys begin with a collection's id, as 6
 * bytes in big-endian order:
 *
 *     0            varint: the next id
 *     0 name       a private record (../private-records.ts)
 *     id           the key that owns the collection, by which a split assigns the records to a child
 *     id sub-key   a record of the collection
 *
 * Invariants: an id is never used twice, not even after a flush of all keys, and an id has records exactly as long as a
 * stored key or private record names it.
 */
import { byteAt, readVarint } from '../../../native-like/bytes/index.js';
import type { Seats } from '../../base/seats.js';
import { ByteWriter } from '../byte-writer.js';
import type { Overlay } from '../overlay.js';
import type { RecordRange, SubRecord } from './collection.js';

export const ID_BYTES = 6;
export const FIRST_ID = 1;

/** The start of the keys of a collection's records, and the key of its owner record. */
export function prefixOf(id: number): string {
  const high = Math.floor(id / 2 ** 32);
  return String.fromCharCode(high >>> 8, high & 0xff, id >>> 24, (id >>> 16) & 0xff, (id >>> 8) & 0xff, id & 0xff);
}

/** The id with which a key of the element map begins. */
export function idOf(key: string): number {
  let id = 0;
  for (let at = 0; at < ID_BYTES; at++) id = id * 256 + byteAt(key, at);
  return id;
}

export const NEXT_ID_KEY = prefixOf(0);

const writer = new ByteWriter();

export function encodeNextId(id: number): Uint8Array {
  writer.varint(id);
  return writer.take();
}

/** The id that the next unpacked collection gets. */
export function nextIdOf(elements: Pick<ElementReader, 'get'>): number {
  const record = elements.get(NEXT_ID_KEY);
  return record === null ? FIRST_ID : readVarint(record, { at: 0 });
}

export interface ElementScan extends RecordRange {
  /** Allows scan-cache.ts. The range must hold no tree nodes, whose edits in place do not invalidate it. */
  readonly isCached?: boolean;
  /** Called with the size of each record before it is added to the result. It may throw to end the scan. */
  readonly onRecord?: (bytes: number) => void;
  /** Reports skipped tombstones. Their number differs between replicas. */
  readonly onSkipped?: (records: number) => void;
}

/** Read access to an element map. Keys and ranges include the id. */
export interface ElementReader {
  get(key: string): Uint8Array | null;
  /** See Collection.borrow. */
  borrow?(key: string): Uint8Array | null;
  /** Scans with the changes of `above`, topmost first, applied. */
  scan(range: ElementScan, above?: readonly Overlay<Uint8Array>[]): SubRecord[];
  /** See Collection.seats. */
  seats?(start: string, end: string): Seats<SubRecord> | null;
}

/** Reads a record, which with `borrows` is valid only until the next write. */
export function recordOf(elements: ElementReader, key: string, borrows: boolean): Uint8Array | null {
  return borrows && elements.borrow !== undefined ? elements.borrow(key) : elements.get(key);
}

/** The changes that one command makes to the element map; null is a deletion. */
export type ElementChanges = ReadonlyMap<string, Uint8Array | null>;
