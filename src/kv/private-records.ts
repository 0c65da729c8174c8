/**
 * Private records hold Kvorum's own state in a leader-based group (DESIGN.md#private-records). Each is an item under id 0
 * of the element map, so it is replicated, checkpointed and compared like an element, and is no key.
 */
import { latin1Slice, latin1ToBytes } from '../../native-like/bytes/index.js';
import type { Revision } from '../base/brand.js';
import { ByteWriter } from './byte-writer.js';
import { FIRST_ID, NEXT_ID_KEY, prefixOf, type ElementReader } from './collections/elements.js';
import { decodeItem, encodeItem } from './records.js';
import type { Item, KeyString } from './types.js';

/** The kinds of records, with which their names begin. The ranges below rely on their order. */
export const PRIVATE = {
  /** A record of the whole group. Its hash tag only routes a request, and both children of a split inherit it. */
  group: 'group:',
  /** The checkpoint and the journal of an import. */
  import: 'import:',
  /** A collection that is being loaded in chunks. */
  load: 'load:',
  /** The state of a MOVE. */
  move: 'move:',
  /** The mark of an undo's addition to a counter, which keeps a repetition from adding again. */
  once: 'once:',
  /** A value that an import carries to another partition. */
  transit: 'transit:',
  /** The original or the copy of a MOVE. */
  value: 'value:',
} as const;

export interface PrivateRange {
  readonly start: string;
  readonly end: string;
}

/** The records that a flush of all keys deletes. Only these may hold a collection. */
export const FLUSHED: PrivateRange = { start: NEXT_ID_KEY + PRIVATE.load, end: prefixOf(FIRST_ID) };
/** The records of loads and moves, which replicas settle once they are abandoned, and the marks, which expire. */
export const SWEPT: PrivateRange = { start: FLUSHED.start, end: rangeOfKind(PRIVATE.once).end };

/** Exists while the group is in import mode, and counts the revisions that the importer has taken. */
export const IMPORT_MODE = `${PRIVATE.group}importing`;
/** The id of the last MOVE that has taken a key out of the group, by which a backup detects one between its snapshots. */
export const LAST_MOVE = `${PRIVATE.group}last-move`;
/** No MOVE out of the group starts until this record expires. */
export const MOVE_PAUSE = `${PRIVATE.group}move-pause`;
/** The last rewind that has closed the group, and whether it still does (commands/revert-calls.ts). */
export const REWIND = `${PRIVATE.group}rewind`;

export interface RewindState {
  /** Rises with each rewind, and with each repetition of one; 0 before the first. */
  readonly id: number;
  readonly isClosed: boolean;
}

export function encodeRewind({ id, isClosed }: RewindState): Uint8Array {
  return latin1ToBytes(`${id} ${isClosed ? 'closed' : 'open'}`);
}

export function rewindStateOf(record: Item | null): RewindState {
  const [id = 0, stage] = record === null ? [] : latin1Slice(record.source, record.start, record.end).split(' ');
  return { id: Number(id), isClosed: stage === 'closed' };
}

export function rangeOfKind(kind: string): PrivateRange {
  return { start: NEXT_ID_KEY + kind, end: `${NEXT_ID_KEY}${kind}\xff` };
}

/** A character that is no byte, so that no request can spell it. */
const MARK = 0x100;

/** The key by which a StagedTransaction reads and writes a private record like any item. */
export function privateKey(name: string): KeyString {
  return String.fromCharCode(MARK) + name;
}

export function isPrivateKey(key: KeyString): boolean {
  return key.length > 0 && key.charCodeAt(0) === MARK;
}

/** The name of a private key, or else the key itself. */
export function nameOfKey(key: KeyString): string {
  return isPrivateKey(key) ? key.slice(1) : key;
}

/** The key of a private record in the element map. */
export function recordOf(name: string): string {
  return NEXT_ID_KEY + (name.startsWith(PRIVATE.group) ? name.replace(/\{.*/s, '') : name);
}

/** The name by whose hash slot a split assigns a record of id 0; null if every child gets the record. */
export function placingNameOf(record: string): string | null {
  const name = record.slice(NEXT_ID_KEY.length);
  return name === '' || name.startsWith(PRIVATE.group) ? null : name;
}

/** A private record takes no revision, so its item has constant ones. */
const UNVERSIONED = { createRevision: 1 as Revision, modRevision: 1 as Revision, version: 1 } as const;

const writer = new ByteWriter();

export function encodePrivate(item: Item): Uint8Array {
  return new Uint8Array(encodeItem({ ...item, ...UNVERSIONED }, writer));
}

/** Reads a private record, whether or not its expiry has passed. */
export function privateItem(elements: Pick<ElementReader, 'get'>, name: string): Item | null {
  const record = elements.get(recordOf(name));
  return record === null ? null : decodeItem(name, record);
}

export type PrivateEntry = readonly [name: string, item: Item];

/** Yields the records of a range. It reads one at a time, because each may be a large value. */
export function* privateItems(elements: ElementReader, { end, start }: PrivateRange): Generator<PrivateEntry> {
  for (let from = start; ;) {
    const [found] = elements.scan({ start: from, end, limit: 1 });
    if (found === undefined) return;
    const name = found[0].slice(NEXT_ID_KEY.length);
    yield [name, decodeItem(name, found[1])];
    from = `${found[0]}\0`;
  }
}
