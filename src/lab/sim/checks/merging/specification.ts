/**
 * The specification of a merging keyspace: a key's value as a function of the updates that a member has, and of which
 * had seen which (Burckhardt et al., "Replicated Data Types", 2014). It keeps every update, and shares no code with kv/merged.
 */
import { compareTimestamps, covers, type Dot, type Timestamp, type Vector } from '../../../../base/dot.js';

/** The types, in the order in which they win a key. */
export const TYPES = ['string', 'hyperloglog', 'hash', 'set', 'zset'] as const;
export type Type = (typeof TYPES)[number];

export const NEVER = Number.POSITIVE_INFINITY;
/** The name of a string's only element. */
export const WHOLE = '';

interface Element {
  readonly type: Type;
  readonly element: string;
}

export type Change =
  /** Takes all of the key that it has seen, or only the given types. */
  | { readonly kind: 'clear'; readonly types?: readonly Type[] }
  /** Takes the updates that a lapsed deadline has hidden at its replica. */
  | { readonly kind: 'lapse'; readonly taken: readonly Update[] }
  /** A SET, or with null the DEL of a string. With KEEPTTL it states no deadline. One that adopts an item has a `rank`. */
  | {
      readonly kind: 'set';
      readonly type: 'string';
      readonly value: string | null;
      readonly deadline?: number;
      readonly rank?: number;
    }
  /** A put or delete by the rules from before a switch. */
  | { readonly kind: 'item'; readonly value: string | null; readonly deadline: number }
  | { readonly kind: 'deadline'; readonly deadline: number }
  | (Element & { readonly kind: 'assign'; readonly value: string })
  | (Element & { readonly kind: 'increment'; readonly amount: number })
  | (Element & { readonly kind: 'remove' })
  /** A PFADD, which creates a sketch if it has seen none. */
  | {
      readonly kind: 'count';
      readonly type: 'hyperloglog';
      readonly elements: readonly string[];
      readonly sketches: readonly Update[];
    };

/** The place of a command in the history. */
export interface Stamp extends Timestamp {
  readonly dot: Dot;
  /** The batches that the command's replica had applied. */
  readonly seen: Vector;
  readonly nowMs: number;
}

export interface Update<C extends Change = Change> {
  readonly change: C;
  readonly stamp: Stamp;
  /** Orders the updates of one origin. */
  readonly step: number;
  /** The key's deadline at the origin, before this update. */
  readonly deadlineSeen: number;
}

export interface Value {
  readonly type: Type;
  /** The fields with their values, or the members with their scores or ''. */
  readonly elements: ReadonlyMap<string, string>;
  readonly deadline: number;
  /** The other types that are not empty. */
  readonly hidden: readonly Type[];
  readonly lapsed?: readonly Update[];
  /** The updates that created the live sketches. */
  readonly sketches: readonly Update[];
  /** The Lamport counter of the latest update. */
  readonly counter: number;
  /** Only for an item: the rank of a SET that adopts it, just after the item and the key's SETs. */
  readonly rank?: number;
}

type Kind = Change['kind'];
type UpdateOf<K extends Kind> = Update<Extract<Change, { readonly kind: K }>>;

/** The merged value of a key and its item from before a switch, the later one first. The first that has not expired is shown. */
export function valuesOf(updates: readonly Update[], hadSiblings: boolean): readonly Value[] {
  const merged = mergedValueOf(updates.filter(({ change }) => change.kind !== 'item'));
  return [merged, itemOf(updates, hadSiblings)]
    .filter((value) => value !== null)
    .toSorted((a, b) => b.counter - a.counter);
}

function itemOf(updates: readonly Update[], hadSiblings: boolean): Value | null {
  const writes = only(updates, 'item');
  const deletes = writes.filter(({ change }) => change.value === null);
  const item = latest(hadSiblings ? unseen(writes, deletes).filter((write) => !deletes.includes(write)) : writes);
  if (item === undefined || item.change.value === null) return null;
  const { deadline, value } = item.change;
  const rank = Math.floor(Math.max(...[item, ...only(updates, 'set')].map(rankOf))) + 0.5;
  const elements = new Map([[WHOLE, value]]);
  return { type: 'string', elements, deadline, hidden: [], sketches: [], counter: item.stamp.counter, rank };
}

function mergedValueOf(updates: readonly Update[]): Value | null {
  const clears = only(updates, 'clear');
  const taken = only(updates, 'lapse').flatMap(({ change }) => change.taken);
  const uncleared = updates.filter(
    (update) => !taken.includes(update) && clears.findLast((clear) => takes(clear, update)) === undefined,
  );
  const lastSet = [latest(only(updates, 'set'))].find((update) => update !== undefined && uncleared.includes(update));
  const wholeClears = clears.filter(({ change }) => change.types === undefined);
  const claims = claimsOf(unseen(updates, wholeClears), lastSet, taken);
  const lapsedMs = lapsedAt(claims, unseen(wholeClears, wholeClears), updates);
  const lapsed = lapsedMs === 0 ? [] : hiddenBy(lapsedMs, uncleared, claims);
  const live = uncleared.filter((update) => !lapsed.includes(update));
  const set = lastSet !== undefined && live.includes(lastSet) ? lastSet : undefined;
  const sketches = only(live, 'count').filter(({ change }) => change.sketches.length === 0);
  const elementsOf = (type: Type): ReadonlyMap<string, string> => {
    if (type === 'hyperloglog') return union(sketches, only(updates, 'count'));
    const writes = only(live, 'assign', 'increment', 'remove').filter(({ change }) => change.type === type);
    return registers(writes, type === 'string' ? (set?.change.value ?? null) : null);
  };
  const [shown, ...others] = TYPES.map((type) => ({ type, elements: elementsOf(type) })).filter(
    ({ elements }) => elements.size > 0,
  );
  if (shown === undefined) return null;
  const deadline = deadlineOf(claims, lapsedMs);
  const counter = Math.max(...updates.map(({ stamp }) => stamp.counter));
  return { ...shown, deadline, hidden: others.map(({ type }) => type), lapsed, sketches, counter };
}

/** The number that a value stands for; null if it is none. Clients use quarters, whose sums are exact. */
export function numberIn(value: string): number | null {
  return /^-?\d+(\.\d+)?$/.test(value) ? Number(value) : null;
}

function hasSeen(update: Update, other: Update): boolean {
  if (update.stamp.origin === other.stamp.origin) return update.step > other.step;
  return covers(update.stamp.seen, other.stamp.dot);
}

function takes(clear: UpdateOf<'clear'>, update: Update): boolean {
  const { types } = clear.change;
  if (!hasSeen(clear, update)) return false;
  return types === undefined || ('type' in update.change && types.includes(update.change.type));
}

function only<K extends Kind>(updates: readonly Update[], ...kinds: readonly K[]): UpdateOf<K>[] {
  return updates.filter((update): update is UpdateOf<K> => kinds.includes(update.change.kind as K));
}

/** The updates that none of `others` has seen. */
function unseen<U extends Update>(updates: readonly U[], others: readonly Update[]): U[] {
  return updates.filter((update) => others.findLast((other) => hasSeen(other, update)) === undefined);
}

function rankOf({ change, stamp }: Update): number {
  return (change.kind === 'set' ? change.rank : undefined) ?? stamp.counter;
}

function latest<U extends Update>(updates: readonly U[]): U | undefined {
  return updates
    .toSorted((a, b) => rankOf(a) - rankOf(b) || compareTimestamps(a.stamp, b.stamp) || a.step - b.step)
    .at(-1);
}

/** Each element is its latest assignment plus its increments, of those that no assignment or removal has seen. */
function registers(
  writes: readonly UpdateOf<'assign' | 'increment' | 'remove'>[],
  string: string | null,
): ReadonlyMap<string, string> {
  const elements = new Map<string, string>(string === null ? [] : [[WHOLE, string]]);
  for (const element of new Set(writes.map(({ change }) => change.element))) {
    const own = writes.filter(({ change }) => change.element === element);
    const left = unseen(only(own, 'assign', 'increment'), only(own, 'assign', 'remove'));
    if (left.length === 0) continue;
    const assigned = latest(only(left, 'assign'))?.change.value ?? string ?? '0';
    const sum = only(left, 'increment').reduce((total, { change }) => total + change.amount, 0);
    const base = numberIn(assigned);
    elements.set(element, base === null ? assigned : String(base + sum));
  }
  return elements;
}

function union(sketches: readonly Update[], counts: readonly UpdateOf<'count'>[]): ReadonlyMap<string, string> {
  const kept = counts.filter((count) => [count, ...count.change.sketches].some((each) => sketches.includes(each)));
  return new Map(kept.flatMap(({ change }) => change.elements.map((element) => [element, ''] as const)));
}

/** The updates that have a say in a key's deadline. */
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
    ...only(live, 'set').filter(({ change }) => change.value !== null && change.deadline === undefined),
    ...only(live, 'count').filter(({ change }) => change.sketches.length === 0),
  ];
  const stated = unseen([...renewals, ...(set === undefined ? [] : [set])], renewals)
    .filter((each) => !keepers.some((keeper) => hasSeen(keeper, each) && keeper.deadlineSeen !== each.change.deadline))
    .filter((each) => each.change.deadline !== undefined && !taken.includes(each));
  const additions = [...keepers, ...only(live, 'assign', 'increment', 'count')];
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
