/** The replicated state of one key, and the item that it shows (DESIGN.md). */
import type { Revision } from '../../base/brand.js';
import { compareTimestamps } from '../../base/dot.js';
import type { Item } from '../types.js';
import { sumOf, type Assignment, type Share } from './register.js';
import { unionOf } from './sketches.js';
import { NONE, type Stamp, type Stamped } from './stamp.js';

/** The types under a key, the winner of a conflict first. Their positions are stored. */
export const PARTS = ['string', 'hyperloglog', 'hash', 'set', 'zset'] as const;
export type Part = (typeof PARTS)[number];
export type ElementType = 'hash' | 'set' | 'zset';
/** The parts that have registers. A string has one, whose member is empty. */
export type RegisterPart = 'string' | ElementType;

/** The latest SET or DEL of a string. */
export interface StringVersion {
  readonly stamp: Stamp;
  /** Null for a DEL, and once the value is cleared. */
  readonly value: Uint8Array | null;
  /** The deadline that the SET has stated, with 0 for none; null after KEEPTTL, and once it is replaced. */
  readonly deadlineMs: number | null;
  /** For the adopted value of an item from before a switch: the Lamport counter just after which it ranks. */
  readonly ranksAfter?: number | undefined;
}

/** The place of a version among concurrent ones; timestamps break a tie. */
export function rankOf({ ranksAfter, stamp }: StringVersion): number {
  return ranksAfter === undefined ? stamp.counter : ranksAfter + 0.5;
}

export interface Deadline {
  readonly stamp: Stamp;
  /** Milliseconds since 1970; 0 for none. */
  readonly atMs: number;
}

export interface Addition extends Deadline {
  /** True once a stated deadline has seen the addition. */
  readonly isRenewed: boolean;
}

export interface StoredCollection {
  readonly type: ElementType;
  readonly header: Uint8Array;
  /** True once an element was incremented, so that a clear must look for cuts. */
  readonly hasCounters: boolean;
}

export interface MergedKey {
  /** The writes that no other write of the key has seen. Delivery is causal, so they stand for its whole history. */
  readonly writes: readonly Stamped[];
  /** The last additions, each with the deadline that it has seen. */
  readonly additions: readonly Addition[];
  /** The last clears of the whole key, by whose times concurrent deadlines lapse. */
  readonly clears: readonly Stamped[];
  /** The deadlines that EXPIRE, PERSIST and GETEX have stated. */
  readonly deadlines: readonly Deadline[];
  readonly string: StringVersion | null;
  readonly shares: readonly Share[];
  readonly sketches: readonly Assignment[];
  /** The collections that have elements, in the order of PARTS. */
  readonly collections: readonly StoredCollection[];
}

export const NO_KEY: MergedKey = {
  writes: NONE,
  additions: NONE,
  clears: NONE,
  deadlines: NONE,
  string: null,
  shares: NONE,
  sketches: NONE,
  collections: NONE,
};

/** The latest deadline that had passed when a concurrent clear was made; 0 if there is none. */
export function lapsedAt({ additions, clears, deadlines, string }: MergedKey): number {
  let clearedMs = 0;
  for (const { stamp } of clears) clearedMs = Math.max(clearedMs, stamp.wallMs);
  const setMs = string?.deadlineMs ?? null;
  const hasPassed = ({ atMs }: Pick<Deadline, 'atMs'>): boolean => atMs > 0 && atMs <= clearedMs;
  if (!hasPassed({ atMs: setMs ?? 0 }) && !deadlines.some(hasPassed) && !additions.some(hasPassed)) return 0;
  const stated = string === null || setMs === null ? deadlines : [...deadlines, { stamp: string.stamp, atMs: setMs }];
  const isOutlasted = ({ atMs }: Deadline): boolean =>
    stated.some((other) => other.stamp.wallMs < atMs && (other.atMs === 0 || other.atMs > atMs));
  const passed = [...stated, ...additions.filter(({ isRenewed }) => !isRenewed)].filter(hasPassed);
  return Math.max(0, ...passed.filter((each) => !isOutlasted(each)).map(({ atMs }) => atMs));
}

/** The key without the string, the increments and the deadlines that have lapsed. */
function unlapsed(key: MergedKey): MergedKey {
  const lapsedMs = lapsedAt(key);
  if (lapsedMs === 0) return key;
  const isLater = ({ stamp }: Stamped): boolean => stamp.wallMs >= lapsedMs;
  const additions = key.additions.filter(isLater);
  return {
    ...key,
    // Unless something was added since, what is left has expired.
    additions: additions.length > 0 ? additions : [{ stamp: latestWrite(key), atMs: lapsedMs, isRenewed: false }],
    deadlines: key.deadlines.filter(({ atMs }) => atMs === 0 || atMs > lapsedMs),
    string: key.string !== null && isLater(key.string) ? key.string : null,
    shares: key.shares.filter(isLater),
  };
}

function storesString({ shares, string }: MergedKey): boolean {
  return shares.length > 0 || (string !== null && string.value !== null);
}

function hasString(key: MergedKey): boolean {
  return storesString(key) && storesString(unlapsed(key));
}

/** The number of types under the key: 0 for a tombstone, and above 1 in a conflict. */
export function partCount(key: MergedKey): number {
  return Number(hasString(key)) + Number(key.sketches.length > 0) + key.collections.length;
}

/** The types under the key, the shown one first. */
export function partsOf(key: MergedKey): Part[] {
  const parts: Part[] = hasString(key) ? ['string'] : [];
  if (key.sketches.length > 0) parts.push('hyperloglog');
  return [...parts, ...key.collections.map(({ type }) => type)];
}

export function latestWrite({ writes }: MergedKey): Stamp {
  let latest = (writes[0] as Stamped).stamp;
  for (const { stamp } of writes) if (compareTimestamps(stamp, latest) > 0) latest = stamp;
  return latest;
}

/** The time at which the key expires; 0 for never. */
export function deadlineOf(key: MergedKey): number {
  const { additions, deadlines, string } = unlapsed(key);
  let latestMs = string?.deadlineMs ?? null;
  for (const { atMs } of latestMs === null && deadlines.length === 0 ? additions : deadlines) {
    latestMs = atMs === 0 || latestMs === 0 ? 0 : Math.max(atMs, latestMs ?? 0);
  }
  return latestMs ?? 0;
}

/** A union reads all registers of all sketches, which is too slow for each lookup. */
const unions = new WeakMap<MergedKey['sketches'], Uint8Array>();

export function sketchOf({ sketches }: MergedKey): Uint8Array | undefined {
  if (sketches.length < 2) return sketches[0]?.value;
  const ordered = sketches.toSorted((a, b) => compareTimestamps(a.stamp, b.stamp));
  const union = unions.get(sketches) ?? ordered.map(({ value }) => value).reduce((a, b) => unionOf(a, b));
  unions.set(sketches, union);
  return union;
}

export function stringOf(key: MergedKey): Uint8Array | undefined {
  const live = storesString(key) ? unlapsed(key) : key;
  return storesString(live) ? sumOf(live.string?.value ?? null, live.shares) : undefined;
}

/** The item that a reader sees at `nowMs`; null if the key is empty or has expired. */
export function shownItem(key: MergedKey, nowMs: number): Item | null {
  const expiresAtMs = deadlineOf(key);
  if (expiresAtMs > 0 && expiresAtMs <= nowMs) return null;
  const string = stringOf(key);
  const value = string ?? sketchOf(key);
  const collection = value === undefined ? key.collections[0] : undefined;
  const source = value ?? collection?.header;
  if (source === undefined) return null;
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

export function valueBytesOf({ collections, sketches, string }: MergedKey): number {
  let bytes = string?.value?.length ?? 0;
  for (const { value } of sketches) bytes += value.length;
  for (const { header } of collections) bytes += header.length;
  return bytes;
}
