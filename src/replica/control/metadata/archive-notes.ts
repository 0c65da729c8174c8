/** The records of the system group that concern archives: whether the cluster has one, whether a command waits for it, and which keyspaces were dropped lately. */
import { Buffer } from 'node:buffer';
import type { KvReader, Operation } from '../../../kv/types.js';
import type { Drop } from '../../system-control.js';
import { itemsUnder, textOf, type PlacedRecord } from './records.js';

/** The prefix of the keys that describe the cluster's archives. */
export const ARCHIVE_PREFIX = 'archive/';

const DROP_PREFIX = 'dropped/';
/** An archiver reads the whole list four times a second. */
export const DROPS_MAX = 64;

export function hasArchive(reader: KvReader): boolean {
  return itemsUnder(reader, ARCHIVE_PREFIX).next().done !== true;
}

const HURRY_KEY = 'archive-hurry';

/** See `Catalog.hurryUntilMs`. */
export function readHurry(reader: KvReader): number {
  const item = reader.get(HURRY_KEY);
  return item === undefined ? 0 : Number(textOf(item));
}

export function hurryPut(untilMs: number): Operation {
  return { op: 'put', key: HURRY_KEY, value: Buffer.from(String(untilMs)) };
}

function notesIn(reader: KvReader): readonly (Drop & { readonly key: string })[] {
  return Array.from(itemsUnder(reader, DROP_PREFIX), ([key, item]) => ({
    key,
    keyspace: textOf(item),
    revision: item.modRevision,
  })).sort((one, other) => one.revision - other.revision);
}

/** Reads the latest drops, oldest first. */
export function readDrops(reader: KvReader): readonly Drop[] {
  return notesIn(reader).map(({ keyspace, revision }) => ({ keyspace, revision }));
}

/**
 * Builds the operations that note a drop, and forget the oldest notes. Without the note, an archiver that was down would not
 * learn of a keyspace that was both created and dropped meanwhile.
 */
export function dropNote(reader: KvReader, { config, created }: PlacedRecord): readonly Operation[] {
  const forgotten = notesIn(reader).slice(0, 1 - DROPS_MAX);
  return [
    { op: 'put', key: `${DROP_PREFIX}${created}`, value: Buffer.from(config.name) },
    ...forgotten.map(({ key }): Operation => ({ op: 'delete', key })),
  ];
}
