/** The replicated state of one key, and the item that it shows (EXPIRY.md). All functions are pure. */
import type { Revision } from '../../base/brand.js';
import { compareTimestamps } from '../../base/dot.js';
import type { Item } from '../types.js';
import { blankGeneration, deadlineOf, hasPart, isLive, laterDeadline, partCount, partsOf, sketchOf, stringOf, type ElementType, type Generation, type Part, type StoredCollection, type StringVersion } from './generation.js'; // prettier-ignore
import { GENERATION_0, isSameId, type GenerationId } from './generation-id.js';
import { NONE, type Stamp, type Stamped } from './stamp.js';

/** The expired generations that have left the key's record (archive.ts), with their lowest and highest deadline. */
export interface StoredArchive {
  readonly header: Uint8Array;
  readonly firstMs: number;
  readonly lastMs: number;
}

/** Says that the layout of the host's collection also shows the elements of the guests (union.ts). */
export interface StoredUnion {
  readonly type: ElementType;
  readonly host: GenerationId;
  readonly guests: readonly GenerationId[];
  /** The tables that a pass has yet to visit: the host's borrowed elements, and guests' registers. Reads need an empty list. */
  readonly unvisited: readonly GenerationId[];
  /** The position of the pass in the first of these tables. */
  readonly cursor: number;
}

export interface MergedKey {
  /** The writes that no other write of the key has seen. Delivery is causal, so they stand for its whole history. */
  readonly writes: readonly Stamped[];
  readonly string: StringVersion | null;
  /** The highest deadline for which no `expired` event is owed. */
  readonly announcedMs: number;
  /** The generations outside the archive, by id. They include generation 0 and that of the string, if those exist. */
  readonly generations: readonly Generation[];
  /** The archive and the union differ between members. */
  readonly archive: StoredArchive | null;
  readonly union: StoredUnion | null;
}

export const NO_KEY: MergedKey = {
  writes: NONE,
  string: null,
  announcedMs: 0,
  generations: NONE,
  archive: null,
  union: null,
};

/** The key's last SET if its value belongs to the generation; otherwise null. */
export function stringIn(id: GenerationId, string: StringVersion | null): StringVersion | null {
  return string !== null && string.value !== null && isSameId(string.generation, id) ? string : null;
}

/** A generation outside the archive. */
export function generationOf(key: MergedKey | null, id: GenerationId): Generation | undefined {
  return key?.generations.find((each) => isSameId(each.id, id));
}

const BLANK_0 = blankGeneration(GENERATION_0);

export function generation0Of({ generations: [first] }: MergedKey): Generation {
  return first?.id === GENERATION_0 ? first : BLANK_0;
}

export function latestWrite({ writes }: MergedKey): Stamp {
  let latest = (writes[0] as Stamped).stamp;
  for (const { stamp } of writes) if (compareTimestamps(stamp, latest) > 0) latest = stamp;
  return latest;
}

/** The highest time of the key's last writes. */
export function writtenAt({ writes }: Pick<MergedKey, 'writes'>): number {
  let atMs = 0;
  for (const { stamp } of writes) atMs = Math.max(atMs, stamp.wallMs);
  return atMs;
}

/** The time at which the last of the key's data expires: 0 for never, and null for an empty key. */
export function lastDeadlineOf({ archive, generations }: MergedKey): number | null {
  let lastMs = archive?.lastMs ?? null;
  for (const each of generations) if (partCount(each) > 0) lastMs = laterDeadline(deadlineOf(each), lastMs);
  return lastMs;
}

/** The lowest deadline of a generation that expires before the rest of the key; 0 if there is none. */
export function earlyDeadlineOf(key: MergedKey): number {
  const { archive, generations } = key;
  if (archive === null && generations.length < 2) return 0;
  let firstMs = archive?.firstMs ?? Infinity;
  for (const each of generations) if (partCount(each) > 0) firstMs = Math.min(firstMs, deadlineOf(each) || Infinity);
  return firstMs === Infinity || firstMs === lastDeadlineOf(key) ? 0 : firstMs;
}

export function isEmptyKey(key: MergedKey): boolean {
  return lastDeadlineOf(key) === null;
}

/** The live generations that have the shown type. */
export function shownOf(generations: readonly Generation[], nowMs: number): readonly Generation[] {
  if (generations.length === 1) return isLive(generations[0] as Generation, nowMs) ? generations : NONE;
  const live = generations.filter((each) => isLive(each, nowMs));
  if (live.length < 2) return live;
  const part = partsOf(live)[0] as Part;
  return live.filter((each) => hasPart(each, part));
}

/** The collection whose layout has exactly the elements of the `shown` generations, if there is one. */
export function layoutOf({ union }: MergedKey, shown: readonly Generation[]): StoredCollection | undefined {
  const first = shown[0]?.collections[0];
  if (shown.length === 1) return first?.borrowed === 0 ? first : undefined;
  if (union === null || union.type !== first?.type || union.guests.length !== shown.length - 1) return undefined;
  if (union.unvisited.length > 0) return undefined;
  const guests = shown.filter(({ id }) => !isSameId(id, union.host));
  if (!union.guests.every((id, at) => isSameId(id, (guests[at] as Generation).id))) return undefined;
  return shown.find(({ id }) => isSameId(id, union.host))?.collections[0];
}

/**
 * The item that a reader sees at `nowMs`; null if the key is empty or has expired. Undefined: the key is live, but must first
 * be arranged for that time (MergedState.itemAt).
 */
export function shownItem(key: MergedKey, nowMs: number): Item | null | undefined {
  if (key.archive !== null && key.archive.lastMs > nowMs) return undefined;
  return itemOf(key, shownOf(key.generations, nowMs), layoutOf);
}

/** The item of the `shown` generations. Undefined if they are collections for which `layout` finds no header. */
export function itemOf(key: MergedKey, shown: readonly Generation[], layout: typeof layoutOf): Item | null | undefined {
  let expiresAtMs: number | null = null;
  for (const each of shown) expiresAtMs = laterDeadline(deadlineOf(each), expiresAtMs);
  if (expiresAtMs === null) return null;
  const string = stringOf(shown);
  const value = string ?? sketchOf(shown);
  const collection = value === undefined ? layout(key, shown) : undefined;
  const source = value ?? collection?.header;
  if (source === undefined) return undefined;
  const { counter, origin, seq } = latestWrite(key);
  const item: { -readonly [Field in keyof Item]: Item[Field] } = {
    source,
    start: 0,
    end: source.length,
    createRevision: counter as Revision,
    modRevision: counter as Revision,
    version: 1,
    dot: { origin, seq },
  };
  if (expiresAtMs > 0) item.expiresAtMs = expiresAtMs;
  if (collection !== undefined) item.type = collection.type;
  else if (string === undefined) item.isRaw = true;
  return item;
}

export function valueBytesOf({ archive, generations, string }: MergedKey): number {
  let bytes = (string?.value?.length ?? 0) + (archive?.header.length ?? 0);
  for (const { collections, sketches } of generations) {
    for (const { value } of sketches) bytes += value.length;
    for (const { header } of collections) bytes += header.length;
  }
  return bytes;
}
