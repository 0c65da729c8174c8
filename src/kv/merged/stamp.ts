import { covers, type Dot, type Vector } from '../../base/dot.js';

/** The identity of one command: the dot of its batch, and its Lamport counter. */
export interface Stamp extends Dot {
  readonly counter: number;
  /** The cluster time at the origin; 0 in the registers of elements, which do not store it. */
  readonly wallMs: number;
}

export interface Stamped {
  readonly stamp: Stamp;
}

/** Whether the write that is being applied had seen `dot`. */
export type HasSeen = (dot: Dot) => boolean;

/** The version vectors of the two states of a join. */
export interface Sides {
  readonly mine: Vector;
  readonly theirs: Vector;
}

export const NONE: readonly never[] = [];

export function isSameStamp(a: Stamp, b: Stamp): boolean {
  return a.counter === b.counter && a.origin === b.origin;
}

/** The entries that a write has not seen; the same array if it has seen none. */
export function unseen<T extends Stamped>(entries: readonly T[], hasSeen: HasSeen): readonly T[] {
  let seen = 0;
  for (const { stamp } of entries) if (hasSeen(stamp)) seen++;
  if (seen === 0) return entries;
  return seen === entries.length ? NONE : entries.filter(({ stamp }) => !hasSeen(stamp));
}

/** Writes a multi-value register: `entry` replaces the entries that it has seen. */
export function superseded<T extends Stamped>(entries: readonly T[], entry: T, hasSeen: HasSeen): readonly T[] {
  const kept = unseen(entries, hasSeen);
  return kept.length === 0 ? [entry] : [...kept, entry];
}

/** Joins two sets of entries. One that a side has seen but does not hold was removed there (rule G5). */
export function joinEntries<T extends Stamped>(mine: readonly T[], theirs: readonly T[], sides: Sides): readonly T[] {
  const isKept = ({ stamp }: T): boolean =>
    !covers(sides.theirs, stamp) || theirs.some((other) => isSameStamp(other.stamp, stamp));
  const kept = mine.filter(isKept);
  const added = theirs.filter(({ stamp }) => !covers(sides.mine, stamp));
  return added.length === 0 && kept.length === mine.length ? mine : [...kept, ...added];
}
