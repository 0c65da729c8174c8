/**
 * The revision floor, by which fencing tokens keep rising where the past of a keyspace is unknown (kv/LEASES.md).
 *
 * The floor depends on the time alone, and rises faster than a partition can write. No partition therefore overtakes it, and
 * a partition that jumps to the floor is above every revision of every cluster so far.
 */
import type { Revision } from './brand.js';
import { KvorumError } from './errors/error.js';

/** The time at which the floor is 0. The constants are part of the promise to users, and must never fall. */
const ORIGIN_MS = Date.UTC(2020, 0);
/** Two million per second, which is six times what a replication engine reaches without any I/O. */
const REVISIONS_PER_MS = 2000;
/** From this time on, the floor is above the estimates of release 0.9, which added 100 per millisecond since 1970 at most. */
const EARLIEST_MS = Date.UTC(2023, 0);
/** Until this time, the floor is below REVISION_MAX. */
const LATEST_MS = Date.UTC(2085, 0);
/**
 * The step beyond a revision that has overtaken the floor, which takes a wrong clock. The step stands for the lost writes.
 * Within these bounds it equals the lead, so that the floor soon catches up after a small difference between clocks.
 */
const MARGIN = { min: 1000 * REVISIONS_PER_MS, max: 1_000_000_000 } as const;

/** The highest revision that a jump may ask for. It leaves room for writes below the leader's predictions, which begin at 2^52. */
export const REVISION_MAX = 4.2e15;

function isPlausible(nowMs: number): boolean {
  return nowMs >= EARLIEST_MS && nowMs < LATEST_MS;
}

/**
 * The revision from which a partition goes on at `nowMs`, if `known` is the highest one of its known past. A clock that is
 * certainly wrong counts as the earliest time, since a floor from the far future would use up the revisions for good.
 */
export function revisionFloor(nowMs: number, known: number): Revision {
  const floor = REVISIONS_PER_MS * (Math.floor(isPlausible(nowMs) ? nowMs : EARLIEST_MS) - ORIGIN_MS);
  return (floor > known ? floor : known + Math.min(Math.max(known - floor, MARGIN.min), MARGIN.max)) as Revision;
}

/** Throws if the clock of `whose` is certainly wrong. A command that an operator can repeat calls it before any change. */
export function checkClock(nowMs: number, whose: string): void {
  if (isPlausible(nowMs)) return;
  const detail = `The clock of ${whose} shows the year ${new Date(nowMs).getUTCFullYear()}, and fencing tokens go on from the time`;
  throw new KvorumError('usage', `${detail}: set the clock, and repeat the command`);
}

/** 4,096 partitions times this, plus 2^52, is at most 2^53. */
const SUMMED_MAX = 2 ** 40;

/**
 * The revision of a keyspace with partitions: the sum of theirs. A sum of floors would not be exact, so the multiples of
 * SUMMED_MAX count only once, for the highest partition.
 */
export function totalRevision(partitions: Iterable<{ readonly revision: number }>): Revision {
  let highest = 0;
  let sum = 0;
  for (const { revision } of partitions) {
    highest = Math.max(highest, revision);
    sum += revision % SUMMED_MAX;
  }
  return (highest - (highest % SUMMED_MAX) + sum) as Revision;
}
