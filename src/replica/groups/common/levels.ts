import type { ReplicaId } from '../../../base/brand.js';
import { unreachable } from '../../../base/assert.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Requirement } from '../../../engines/leaderless/events.js';
import { majorityRack, type Racks } from '../../../engines/racks.js';
import type { Acknowledged, Level } from '../../router.js';

/** The members of a group and their regions. Members without a region form a region of their own. */
export interface GroupScope {
  /** The replica whose region counts as local. */
  readonly self: ReplicaId;
  readonly members: readonly ReplicaId[];
  readonly regionOf: (member: ReplicaId) => string | null;
  readonly racks?: Racks | undefined;
}

export type Use = 'read' | 'write';

/** True for the consistency levels at which the local replica suffices in a leaderless keyspace. */
export function isLocal(level: Level): boolean {
  return level === 'one' || level === 'session' || level === 'local_one';
}

/**
 * The acknowledgements that a consistency level requires, counting this member. Empty if no other member is needed. Where one
 * rack holds a majority, a write also needs a member of another rack.
 */
export function requirementOf(level: Level, scope: GroupScope, use: Use): Requirement {
  const { racks } = scope;
  const need = countsOf(level, scope);
  if (use === 'read' || racks?.areShared !== true) return need;
  return need.flatMap((part): Requirement => {
    const crowded = part.count > 1 ? majorityRack(part.members, racks) : null;
    if (crowded === null || crowded.length < part.count) return [part];
    return [part, { members: part.members.filter((id) => !crowded.includes(id)), count: 1, isAmongOthers: true }];
  });
}

function countsOf(level: Level, scope: GroupScope): Requirement {
  const { members } = scope;
  switch (level) {
    case 'session':
    case 'one':
      return [];
    case 'quorum':
      return [{ members, count: majority(members) }];
    case 'all':
      return [{ members, count: members.length }];
    case 'local_one':
      return [{ members: localMembers(scope), count: 1 }];
    case 'local_quorum': {
      const near = localMembers(scope);
      return [{ members: near, count: majority(near) }];
    }
    case 'each_quorum':
      return regionsOf(scope).map((near) => ({ members: near, count: majority(near) }));
    default:
      return unreachable(level);
  }
}

function localMembers({ members, regionOf, self }: GroupScope): readonly ReplicaId[] {
  const own = regionOf(self);
  return members.filter((member) => regionOf(member) === own);
}

export function majority(members: readonly ReplicaId[]): number {
  return Math.floor(members.length / 2) + 1;
}

function regionsOf(scope: GroupScope): ReplicaId[][] {
  const regions = new Map<string | null, ReplicaId[]>();
  for (const member of scope.members) {
    const region = scope.regionOf(member);
    const there = regions.get(region);
    if (there === undefined) regions.set(region, [member]);
    else there.push(member);
  }
  return [...regions.values()];
}

/**
 * Counts the acknowledgements towards a requirement, as in "2 of 3". A surplus in one region does not make up for
 * another.
 */
export function countOf(need: Requirement, has: (member: ReplicaId) => boolean): { have: number; required: number } {
  let have = 0;
  let required = 0;
  let misplaced = 0;
  for (const { members, count, isAmongOthers } of need) {
    const found = Math.min(count, members.filter(has).length);
    if (isAmongOthers) misplaced += count - found;
    else [have, required] = [have + found, required + count];
  }
  return { have: Math.min(have, required - misplaced), required };
}

export function isMet(need: Requirement, has: (member: ReplicaId) => boolean): boolean {
  return need.every(({ members, count }) => members.filter(has).length >= count);
}

/**
 * The error for a write that is refused up front, because too few members are alive for its level (rule Q1); null if
 * enough are.
 */
export function shortageOf(level: Level, need: Requirement, alive: readonly ReplicaId[]): KvorumError | null {
  const isAlive = (member: ReplicaId): boolean => alive.includes(member);
  if (isMet(need, isAlive)) return null;
  const { have, required } = countOf(need, isAlive);
  const where = need.some(({ isAmongOthers }) => isAmongOthers) ? ' in different racks' : '';
  const detail = `Level ${level} needs ${required} replicas${where}, and ${have} of them are alive`;
  return new KvorumError('not_enough_replicas', detail, { extra: { alive: have, required } });
}

/** Summarizes by region the `holders`, which are the members known to have a write. */
export function acknowledgedBy(
  holders: readonly ReplicaId[],
  required: number,
  regionOf: GroupScope['regionOf'],
): Acknowledged {
  const regions = new Map<string | null, number>();
  for (const holder of holders) regions.set(regionOf(holder), (regions.get(regionOf(holder)) ?? 0) + 1);
  return { required, regions };
}

/** The error for a write that too few members have acknowledged in time. The write is not undone. */
export function tooFewHave(
  level: Level,
  need: Requirement,
  holders: readonly ReplicaId[],
  regionOf: GroupScope['regionOf'],
  why: string,
): KvorumError {
  const { have, required } = countOf(need, (member) => holders.includes(member));
  const detail = `${have} of ${required} replicas are known to have the write (level ${level}). ${why}`;
  const { regions } = acknowledgedBy(holders, required, regionOf);
  const extra = { acks: have, required, acks_by_region: regionCounts(regions) };
  return new KvorumError('outcome_unknown', detail, { extra });
}

/** Acknowledgements by region name, for JSON. Replicas without a region count under the empty name. */
export function regionCounts(regions: Acknowledged['regions']): Readonly<Record<string, number>> {
  return Object.fromEntries([...(regions ?? [])].map(([region, count]) => [region ?? '', count]));
}

/** Caches for which consistency levels enough members are alive, because every write asks. */
export class MeetableLevels {
  readonly #scope: () => GroupScope;
  readonly #alive: () => readonly ReplicaId[];
  readonly #known = { read: new Map<Level, boolean>(), write: new Map<Level, boolean>() };

  constructor(scope: () => GroupScope, alive: () => readonly ReplicaId[]) {
    this.#scope = scope;
    this.#alive = alive;
  }

  has(level: Level, use: Use): boolean {
    if (isLocal(level)) return true;
    const known = this.#known[use].get(level);
    if (known !== undefined) return known;
    const alive = this.#alive();
    const has = isMet(requirementOf(level, this.#scope(), use), (member) => alive.includes(member));
    this.#known[use].set(level, has);
    return has;
  }

  /** Drops the cache after the membership or the set of live members has changed. */
  clear(): void {
    // Clearing a Map allocates, and this runs at every tick.
    if (this.#known.read.size > 0) this.#known.read.clear();
    if (this.#known.write.size > 0) this.#known.write.clear();
  }
}

/** The distinct members that a requirement names. */
export function membersOf(need: Requirement): ReadonlySet<ReplicaId> {
  return new Set(need.flatMap(({ members }) => members));
}
