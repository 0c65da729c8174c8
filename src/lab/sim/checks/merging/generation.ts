/** The data and the deadline of one generation, at any time: rules 1 to 5 and 15 of kv/merged/EXPIRY.md. */
import { hasSeen, NEVER, only, TYPES, unseen, type Type, type Update, type UpdateOf } from './updates.js';

export type Datum = UpdateOf<'set' | 'assign' | 'increment' | 'count'>;

export interface Generation {
  readonly id: string;
  /** The updates that nothing has taken or hidden. */
  readonly data: readonly Datum[];
  /** The types of the data; none if the generation is empty. */
  readonly types: readonly Type[];
  readonly deadline: number;
  /** True if the generation has the last SET, and the deadline of that SET still counts. */
  readonly hasSetDeadline: boolean;
  readonly lapsed: readonly Update[];
  /** The updates that created the remaining sketches. */
  readonly sketches: readonly Update[];
}

/** Returns null if another clear would change nothing. `lastSet` may belong to any generation. */
export function generationOf(id: string, updates: readonly Update[], lastSet?: UpdateOf<'set'>): Generation | null {
  const clears = only(updates, 'clear');
  const wholeClears = clears.filter(({ change }) => change.types === undefined);
  const remaining = unseen(updates, wholeClears);
  if (remaining.every(({ change, stamp }) => change.kind === 'clear' && !stamp.isLegacy)) return null;
  const taken = only(updates, 'lapse').flatMap(({ change }) => change.taken);
  const uncleared = remaining.filter((each) => !taken.includes(each) && !clears.some((clear) => takes(clear, each)));
  const set = only(uncleared, 'set').find((each) => each === lastSet);
  const claims = claimsOf(remaining, set, taken);
  const legacyClears = unseen(wholeClears, wholeClears).filter(({ stamp }) => stamp.isLegacy);
  const lapsedMs = lapsedAt(claims, legacyClears, updates);
  const lapsed = lapsedMs === 0 ? [] : hiddenBy(lapsedMs, uncleared, claims);
  const live = uncleared.filter((update) => !lapsed.includes(update));
  const sketches: readonly Update[] = only(live, 'count').filter(({ change }) => change.sketches.length === 0);
  const data = [
    ...only(live, 'set').filter((each) => each === set),
    ...unreplaced(live),
    ...only(updates, 'count').filter((count) =>
      [count, ...count.change.sketches].some((each) => sketches.includes(each)),
    ),
  ];
  const types = TYPES.filter((type) => data.some(({ change }) => change.type === type));
  const hasSetDeadline = set !== undefined && claims.stated.includes(set);
  return { id, data, types, deadline: deadlineOf(claims, lapsedMs), hasSetDeadline, lapsed, sketches };
}

function takes(clear: UpdateOf<'clear'>, update: Update): boolean {
  const { types } = clear.change;
  if (!hasSeen(clear, update)) return false;
  return types === undefined || ('type' in update.change && types.includes(update.change.type));
}

/** The assignments and increments that no assignment or removal of their element has seen. */
function unreplaced(updates: readonly Update[]): readonly Datum[] {
  const replacing = only(updates, 'assign', 'remove');
  return only(updates, 'assign', 'increment').filter((update) => {
    const { element, type } = update.change;
    return !replacing.some(
      (each) => each.change.type === type && each.change.element === element && hasSeen(each, update),
    );
  });
}

/** The updates that have a say in a generation's deadline. */
interface Claims {
  readonly stated: readonly Update[];
  readonly additions: readonly Update[];
}

/** The deadline that an update states, or else has seen. */
function claimOf({ change, deadlineSeen }: Update): number {
  return ('deadline' in change ? change.deadline : undefined) ?? deadlineSeen;
}

function claimsOf(live: readonly Update[], set: UpdateOf<'set'> | undefined, taken: readonly Update[]): Claims {
  const renewals = only(live, 'deadline');
  const keepers = [
    ...only(live, 'set').filter(({ change }) => change.deadline === undefined && change.rank === undefined),
    ...only(live, 'count').filter(({ change }) => change.sketches.length === 0),
  ];
  const stated = unseen([...renewals, ...(set === undefined ? [] : [set])], renewals)
    .filter((each) => !keepers.some((keeper) => hasSeen(keeper, each) && keeper.deadlineSeen !== each.change.deadline))
    .filter((each) => each.change.deadline !== undefined && !taken.includes(each));
  const adoptions = only(live, 'set').filter(({ change }) => change.rank !== undefined);
  const additions = [...keepers, ...adoptions, ...only(live, 'assign', 'increment', 'count')];
  return { stated, additions: unseen(additions, additions) };
}

/** The latest deadline that had passed, without a renewal, when one of the last clears was made; 0 if none had. */
function lapsedAt({ additions, stated }: Claims, clears: readonly Update[], updates: readonly Update[]): number {
  const claiming = only(updates, 'set', 'deadline', 'assign', 'increment', 'count');
  const wasAhead = (clear: Update): boolean =>
    claiming.some((each) => hasSeen(each, clear) && claimOf(each) <= clear.stamp.nowMs);
  const passed = [...stated, ...unseen(additions, only(updates, 'deadline'))]
    .map(claimOf)
    .filter((deadline) => clears.some((clear) => deadline <= clear.stamp.nowMs && !wasAhead(clear)))
    .filter((deadline) => !stated.some((each) => each.stamp.nowMs < deadline && claimOf(each) > deadline));
  return Math.max(0, ...passed);
}

/** The SETs and deadlines before `lapsedMs`, and the increments of the string by the origins that have made none since. */
function hiddenBy(lapsedMs: number, live: readonly Update[], { stated }: Claims): readonly Update[] {
  const increments = only(live, 'increment').filter(({ change }) => change.type === 'string');
  const lastMs = new Map(increments.map(({ stamp }) => [stamp.origin, stamp.nowMs]));
  return [
    ...only(live, 'set').filter(({ stamp }) => stamp.nowMs < lapsedMs),
    ...increments.filter(({ stamp }) => (lastMs.get(stamp.origin) ?? 0) < lapsedMs),
    ...stated.filter((each) => claimOf(each) <= lapsedMs),
  ];
}

function deadlineOf({ additions, stated }: Claims, lapsedMs: number): number {
  const deadline = Math.max(...stated.map(claimOf));
  if (deadline > lapsedMs) return deadline;
  const inherited = additions.filter(({ stamp }) => stamp.nowMs >= lapsedMs).map(claimOf);
  return inherited.length > 0 ? Math.max(...inherited) : lapsedMs || NEVER;
}
