import { latin1Slice } from '../../native-like/bytes/index.js';
import { ID_BYTES, NEXT_ID_KEY } from './collections/elements.js';
import { parseMark } from './marks.js';
import { afterPrefix } from './prefix.js';
import { placingNameOf } from './private-records.js';
import { decodeMeta, encodeMeta, PREFIX, PREFIX_END, type KvBase, type KvChange, type KvRange } from './records.js';
import { keyOfPageRecord } from './stored-string.js';
import type { KeyString } from './types.js';

/** The number of keys that a split counts between two yields to the event loop. */
const KEYS_PER_STEP = 5000;

/**
 * Computes, in steps, the checkpoint meta of each child partition of a split. Children continue the parent's revisions
 * and inherit all client sessions, so that no retry executes twice.
 */
export function* metasOfParts(
  base: KvBase,
  meta: Uint8Array,
  parts: number,
  partOf: (key: KeyString) => number,
): Generator<undefined, readonly Uint8Array[]> {
  const sizes = Array.from({ length: parts }, () => 0);
  let seen = 0;
  for (const [record] of base.range(PREFIX.data, PREFIX_END.data)) {
    const part = partOf(record.slice(PREFIX.data.length));
    sizes[part] = (sizes[part] ?? 0) + 1;
    if (++seen % KEYS_PER_STEP === 0) yield;
  }
  return sizes.map((size) => encodeMeta({ ...decodeMeta(meta), size, closed: 0 }));
}

/**
 * Computes the checkpoint metas of child partitions that were copied from `base` before the `written` records changed.
 * Returns null if a child has no checkpoint.
 */
export function metasAfter(
  base: KvBase,
  meta: Uint8Array,
  parts: readonly (KvBase & { readonly mark: { readonly meta: Uint8Array } | null })[],
  written: ReadonlySet<string>,
  partOf: (key: KeyString) => number,
): readonly Uint8Array[] | null {
  const sizes = parts.map(({ mark }) => (mark === null ? Number.NaN : decodeMeta(mark.meta).size));
  if (sizes.some(Number.isNaN)) return null;
  for (const record of written) {
    if (!record.startsWith(PREFIX.data)) continue;
    const part = partOf(record.slice(PREFIX.data.length));
    const before = parts[part]?.has(record) === true ? 1 : 0;
    sizes[part] = (sizes[part] ?? 0) + (base.has(record) ? 1 : 0) - before;
  }
  return sizes.map((size) => encodeMeta({ ...decodeMeta(meta), size, closed: 0 }));
}

/** Returns the key that a checkpoint record belongs to; null for a record that every child gets. */
export type KeyOfRecord = (record: string) => KeyString | null;

/** The length of an owner record's key, with which the keys of its collection's records begin. */
const OWNER_BYTES = PREFIX.element.length + ID_BYTES;

function isOwnerRecord(record: string): boolean {
  return record.length === OWNER_BYTES && record.startsWith(PREFIX.element) && record !== PREFIX.element + NEXT_ID_KEY;
}

function collectionRange(ownerRecord: string): KvRange {
  return [ownerRecord, afterPrefix(ownerRecord)];
}

/** Finds the keys of the records of a leader-based group. `base` must not change while the result is in use. */
export function keysOfRecords(base: KvBase): KeyOfRecord {
  let ownerRecord = '';
  let owner: KeyString | null = null;
  return (record) => {
    if (record.startsWith(PREFIX.data)) return record.slice(PREFIX.data.length);
    if (record.startsWith(PREFIX.expiry)) return parseMark(record.slice(PREFIX.expiry.length)).key;
    if (record.startsWith(PREFIX.fieldExpiry)) return parseMark(record.slice(PREFIX.fieldExpiry.length)).key;
    if (record.startsWith(PREFIX.paged)) return record.slice(PREFIX.paged.length);
    if (record.startsWith(PREFIX.page)) return keyOfPageRecord(record);
    if (!record.startsWith(PREFIX.element)) return null;
    if (record.startsWith(PREFIX.element + NEXT_ID_KEY)) return placingNameOf(record.slice(PREFIX.element.length));
    if (ownerRecord === '' || !record.startsWith(ownerRecord)) {
      ownerRecord = record.slice(0, OWNER_BYTES);
      // A released collection has no owner, so every child gets the deletions of its records.
      const key = isOwnerRecord(ownerRecord) ? base.get(ownerRecord) : undefined;
      owner = key === undefined ? null : latin1Slice(key, 0, key.length);
    }
    return owner;
  };
}

/** Selects the records of one child. */
export interface Part {
  readonly keyOf: KeyOfRecord;
  readonly belongs: (key: KeyString) => boolean;
}

function isIn({ belongs, keyOf }: Part, record: string): boolean {
  const key = keyOf(record);
  return key === null || belongs(key);
}

/** The records of one child's checkpoint. A collection of another child is passed by one seek. */
export function* recordsOfPart(base: KvBase, part: Part): Generator<KvChange> {
  for (let start: string | null = ''; start !== null;) {
    const records = base.range(start, null);
    start = null;
    for (const change of records) {
      if (isIn(part, change[0])) yield change;
      else if (isOwnerRecord(change[0])) {
        start = afterPrefix(change[0]);
        break;
      }
    }
  }
}

/**
 * The update of a child's copy after the `written` records of `base` changed. A RENAME writes only the owner record,
 * but may move all records of its collection from one child to another.
 */
export function updateOfPart(
  base: KvBase,
  child: KvBase,
  written: ReadonlySet<string>,
  part: Part,
): { readonly changes: Iterable<KvChange>; readonly dropped: readonly KvRange[] } {
  const arrived: KvRange[] = [];
  const dropped: KvRange[] = [];
  for (const record of written) {
    if (!isOwnerRecord(record)) continue;
    const isOwn = base.has(record) && isIn(part, record);
    if (isOwn !== child.has(record)) (isOwn ? arrived : dropped).push(collectionRange(record));
  }
  return { changes: changesOfPart(base, written, arrived, part), dropped };
}

function* changesOfPart(
  base: KvBase,
  written: Iterable<string>,
  arrived: readonly KvRange[],
  part: Part,
): Generator<KvChange> {
  for (const record of written) if (isIn(part, record)) yield [record, base.get(record) ?? null];
  for (const [start, end] of arrived) yield* base.range(start, end);
}
