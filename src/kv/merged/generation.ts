/** The data and the deadline of one creation of a key (EXPIRY.md). All functions are pure. */
import { compareTimestamps } from '../../base/dot.js';
import type { GenerationId } from './generation-id.js';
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
  readonly generation: GenerationId;
  /** Null for a DEL, and once the value is cleared. */
  readonly value: Uint8Array | null;
  /** The deadline that the SET has stated, with 0 for none; null after KEEPTTL, and once it is replaced. */
  readonly deadlineMs: number | null;
  /** For an adopted item or a restated plain write: the Lamport counter just after which it ranks. */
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

/** The progress of a load in chunks (commands/chunks.ts). */
export interface LoadMark extends Stamped {
  readonly load: number;
  readonly next: number;
}

export interface StoredCollection {
  readonly type: ElementType;
  readonly header: Uint8Array;
  /** True once an element was incremented, so that a clear must look for cuts. */
  readonly hasCounters: boolean;
  /** The number of elements that the layout shows for other generations (union.ts). */
  readonly borrowed: number;
  /** The number of borrowed elements that have no register here. */
  readonly foreign: number;
}

export interface Generation {
  readonly id: GenerationId;
  /** The last additions, each with the deadline that it has seen. */
  readonly additions: readonly Addition[];
  /** The last whole clears of feature level 4, by whose times concurrent deadlines lapse. */
  readonly clears: readonly Stamped[];
  /** The deadlines that EXPIRE, PERSIST and GETEX have stated. */
  readonly deadlines: readonly Deadline[];
  /** The key's last SET, if its value exists and belongs to this generation. */
  readonly string: StringVersion | null;
  readonly shares: readonly Share[];
  readonly sketches: readonly Assignment[];
  /** The collections that have elements, in the order of PARTS. */
  readonly collections: readonly StoredCollection[];
  readonly loads: readonly LoadMark[];
}

export function blankGeneration(id: GenerationId): Generation {
  return {
    id,
    clears: NONE,
    additions: NONE,
    deadlines: NONE,
    string: null,
    shares: NONE,
    sketches: NONE,
    collections: NONE,
    loads: NONE,
  };
}

/** True for a generation without data and metadata, which is not stored. */
export function isBlank({
  additions,
  clears,
  collections,
  deadlines,
  loads,
  shares,
  sketches,
  string,
}: Generation): boolean {
  const entries = additions.length + clears.length + deadlines.length + shares.length + sketches.length;
  return string === null && entries + collections.length + loads.length === 0;
}

/** The latest deadline that had passed when a concurrent clear was made; 0 if there is none. */
export function lapsedAt({ additions, clears, deadlines, string }: Generation): number {
  if (clears.length === 0) return 0;
  let clearedMs = 0;
  for (const { stamp } of clears) clearedMs = Math.max(clearedMs, stamp.wallMs);
  const setMs = string?.deadlineMs ?? null;
  const wasOver = ({ atMs }: Deadline): boolean => hasPassed(atMs, clearedMs);
  if (!hasPassed(setMs ?? 0, clearedMs) && !deadlines.some(wasOver) && !additions.some(wasOver)) return 0;
  const stated = string === null || setMs === null ? deadlines : [...deadlines, { stamp: string.stamp, atMs: setMs }];
  const isOutlasted = ({ atMs }: Deadline): boolean =>
    stated.some((other) => other.stamp.wallMs < atMs && (other.atMs === 0 || other.atMs > atMs));
  const passed = [...stated, ...additions.filter(({ isRenewed }) => !isRenewed)].filter(wasOver);
  return Math.max(0, ...passed.filter((each) => !isOutlasted(each)).map(({ atMs }) => atMs));
}

/** The generation without the string, the increments and the deadlines that have lapsed. */
function unlapsed(generation: Generation): Generation {
  const lapsedMs = lapsedAt(generation);
  if (lapsedMs === 0) return generation;
  const { clears, deadlines, shares, string } = generation;
  const isLater = ({ stamp }: Stamped): boolean => stamp.wallMs >= lapsedMs;
  const additions = generation.additions.filter(isLater);
  return {
    ...generation,
    // Unless something was added since, what is left has expired.
    additions:
      additions.length > 0 ? additions : clears.map(({ stamp }) => ({ stamp, atMs: lapsedMs, isRenewed: false })),
    deadlines: deadlines.filter(({ atMs }) => atMs === 0 || atMs > lapsedMs),
    string: string !== null && isLater(string) ? string : null,
    shares: shares.filter(isLater),
  };
}

function storesString({ shares, string }: Generation): boolean {
  return shares.length > 0 || string !== null;
}

function hasString(generation: Generation): boolean {
  return storesString(generation) && storesString(unlapsed(generation));
}

/** The number of types: 0 for an empty generation, and above 1 in a conflict. */
export function partCount(generation: Generation): number {
  return Number(hasString(generation)) + Number(generation.sketches.length > 0) + generation.collections.length;
}

export function collectionOf({ collections }: Generation, part: Part): StoredCollection | undefined {
  return collections.find(({ type }) => type === part);
}

export function hasPart(generation: Generation, part: Part): boolean {
  if (part === 'string') return hasString(generation);
  return part === 'hyperloglog' ? generation.sketches.length > 0 : collectionOf(generation, part) !== undefined;
}

/** The types of the generations, the shown one first. */
export function partsOf(generations: readonly Generation[]): Part[] {
  return PARTS.filter((part) => generations.some((each) => hasPart(each, part)));
}

/** The higher of two deadlines, of which 0 is never and null is none. */
export function laterDeadline(atMs: number, latestMs: number | null): number {
  return atMs === 0 || latestMs === 0 ? 0 : Math.max(atMs, latestMs ?? 0);
}

export function hasPassed(deadlineMs: number, nowMs: number): boolean {
  return deadlineMs > 0 && deadlineMs <= nowMs;
}

/** The time at which the generation expires; 0 for never. */
export function deadlineOf(generation: Generation): number {
  const { additions, deadlines, string } = unlapsed(generation);
  let latestMs = string?.deadlineMs ?? null;
  for (const { atMs } of latestMs === null && deadlines.length === 0 ? additions : deadlines)
    latestMs = laterDeadline(atMs, latestMs);
  return latestMs ?? 0;
}

export function isLive(generation: Generation, nowMs: number): boolean {
  return partCount(generation) > 0 && !hasPassed(deadlineOf(generation), nowMs);
}

export function isExpired(generation: Generation, nowMs: number): boolean {
  return partCount(generation) > 0 && hasPassed(deadlineOf(generation), nowMs);
}

/** The last union of each first sketch. A union reads all registers of all sketches, which is too slow for each lookup. */
const unions = new WeakMap<Assignment, { readonly others: readonly Assignment[]; readonly union: Uint8Array }>();

export function sketchOf(generations: readonly Generation[]): Uint8Array | undefined {
  if (generations.every(({ sketches }) => sketches.length === 0)) return undefined;
  const [first, ...others] = generations
    .flatMap(({ sketches }) => sketches)
    .sort((a, b) => compareTimestamps(a.stamp, b.stamp));
  if (first === undefined || others.length === 0) return first?.value;
  const known = unions.get(first);
  if (known?.others.length === others.length && known.others.every((each, at) => each === others[at]))
    return known.union;
  const union = others.reduce((sum, { value }) => unionOf(sum, value), first.value);
  unions.set(first, { others, union });
  return union;
}

export function stringOf(generations: readonly Generation[]): Uint8Array | undefined {
  let base: Uint8Array | null = null;
  let all: readonly Share[] = NONE;
  for (const generation of generations) {
    const { shares, string } = unlapsed(generation);
    base ??= string?.value ?? null;
    all = all.length === 0 ? shares : all.concat(shares);
  }
  return base === null && all.length === 0 ? undefined : sumOf(base, all);
}
