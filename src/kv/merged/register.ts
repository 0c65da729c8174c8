/** The replicated state of one element, and the counter of a string (DESIGN.md). All functions are pure. */
import { latin1Slice } from '../../../native-like/bytes/index.js';
import type { OriginId } from '../../base/brand.js';
import { compareTimestamps, covers, type Dot } from '../../base/dot.js';
import { add, amountOf, subtract, valueOfAmount, type Amount } from './amount.js';
import { joinEntries, NONE, unseen, type HasSeen, type Sides, type Stamp } from './stamp.js';

/**
 * The option of a ZADD that only raises a score, only lowers it, or only adds a member. The position is its code in a stored
 * register, less one.
 */
export const COMPARISONS = ['gt', 'lt', 'nx'] as const;
export type Comparison = (typeof COMPARISONS)[number];

/** Concurrent assignments count as if they had run in this order. */
const SERIAL_ORDER = ['nx', undefined, 'gt', 'lt'] as const;

export interface Assignment {
  readonly stamp: Stamp;
  readonly value: Uint8Array;
  readonly comparison?: Comparison;
}

/** The running total of an origin's increments after its batch `seq`. */
export interface Total {
  readonly seq: number;
  readonly amount: Amount;
}

/** The total of an origin that a removal has seen. */
export type Cut = Dot & Total;

/** The increments of one origin. They contribute `total - removed.amount`. */
export interface Share {
  /** The last increment. */
  readonly stamp: Stamp;
  readonly total: Amount;
  readonly removed: Total;
  /** The number of other origins whose contributions `removed` accounts for. */
  readonly folded: number;
}

export interface Register {
  readonly assignments: readonly Assignment[];
  readonly shares: readonly Share[];
}

export interface Increment {
  readonly amount: Amount;
  /** The origin's share before this batch; null if it had none. */
  readonly previous: Total | null;
}

export const EMPTY_REGISTER: Register = { assignments: NONE, shares: NONE };

export function isEmptyRegister({ assignments, shares }: Register): boolean {
  return assignments.length === 0 && shares.length === 0;
}

/** A register with these parts; `register` itself if it has them, so that nothing is written. */
export function changed(register: Register, assignments: readonly Assignment[], shares: readonly Share[]): Register {
  return assignments === register.assignments && shares === register.shares ? register : { assignments, shares };
}

export function withoutSeen(register: Register, hasSeen: HasSeen): Register {
  return changed(register, unseen(register.assignments, hasSeen), unseen(register.shares, hasSeen));
}

/** `base` plus the shares. A missing base counts as 0, and one that is no number hides the shares. */
export function sumOf(base: Uint8Array | null, shares: readonly Share[]): Uint8Array {
  if (base !== null && shares.length === 0) return base;
  let sum = base === null ? 0 : amountOf(base);
  if (sum === null) return base as Uint8Array;
  for (const { removed, total } of shares) sum = add(sum, subtract(total, removed.amount));
  return valueOfAmount(sum);
}

/** One command can assign an element in two generations, so the values break a tie. */
function isLater(one: Assignment, other: Assignment): boolean {
  const order = compareTimestamps(one.stamp, other.stamp);
  return order === 0
    ? latin1Slice(one.value, 0, one.value.length) > latin1Slice(other.value, 0, other.value.length)
    : order > 0;
}

function scoreOf(value: Uint8Array): number {
  return Number(latin1Slice(value, 0, value.length));
}

/** Whether `one` overrides `other`, which has the same comparison, or also none. */
function overrides(one: Assignment, other: Assignment): boolean {
  if (one.comparison === 'nx') return isLater(other, one);
  return one.comparison === undefined || scoreOf(one.value) === scoreOf(other.value)
    ? isLater(one, other)
    : passes(one, other);
}

/** Whether an assignment without NX would replace the score of `other`. */
function passes({ comparison, value }: Assignment, other: Assignment): boolean {
  if (comparison === undefined) return true;
  return comparison === 'gt' ? scoreOf(value) > scoreOf(other.value) : scoreOf(value) < scoreOf(other.value);
}

/** The first NX, the latest plain assignment, the highest GT and the lowest LT, as far as they exist. The others have no effect. */
function decisiveOf(assignments: readonly Assignment[]): readonly Assignment[] {
  if (assignments.length < 2) return assignments;
  return SERIAL_ORDER.flatMap((comparison) => {
    let best: Assignment | undefined;
    for (const each of assignments)
      if (each.comparison === comparison && (best === undefined || overrides(each, best))) best = each;
    return best ?? [];
  });
}

export function shownValue({ assignments, shares }: Register): Uint8Array {
  let shown: Assignment | undefined;
  for (const each of decisiveOf(assignments)) if (shown === undefined || passes(each, shown)) shown = each;
  return sumOf(shown?.value ?? null, shares);
}

/** A register of constant size that shows what those of several generations show together. It serves only for reading. */
export function combined(registers: readonly Register[]): Register {
  if (registers.length === 1) return registers[0] as Register;
  const [first, ...others] = registers.flatMap(({ shares }) => shares);
  const total = others.reduce((sum, each) => add(sum, subtract(each.total, each.removed.amount)), first?.total ?? 0);
  return {
    assignments: decisiveOf(registers.flatMap(({ assignments }) => assignments)),
    shares: first === undefined ? NONE : [{ ...first, total }],
  };
}

export function shareOf(shares: readonly Share[], origin: OriginId): Share | undefined {
  for (const share of shares) if (share.stamp.origin === origin) return share;
  return undefined;
}

/** Adds an increment, and folds the shares of the `settled` origins. */
export function incremented(
  shares: readonly Share[],
  stamp: Stamp,
  { amount, previous }: Increment,
  settled: ReadonlySet<OriginId>,
): readonly Share[] {
  const own = shareOf(shares, stamp.origin);
  // Without a share, all earlier increments of the origin were removed.
  const removed = own?.removed ?? previous ?? { seq: stamp.seq - 1, amount: 0 };
  const share: Share = { stamp, total: add(own?.total ?? removed.amount, amount), removed, folded: 0 };
  if (shares.length === Number(own !== undefined)) return [share];
  const all = [...shares.filter((each) => each !== own), share];
  return settled.size < 2 ? all : fold(all, settled);
}

/** Every later removal has seen all of these shares, so one can stand for them. */
function fold(shares: readonly Share[], settled: ReadonlySet<OriginId>): readonly Share[] {
  const isSettled = ({ stamp }: Share): boolean => settled.has(stamp.origin);
  const [kept, ...others] = shares.filter(isSettled).sort((a, b) => compareTimestamps(b.stamp, a.stamp));
  if (kept === undefined || others.length === 0) return shares;
  let { amount } = kept.removed;
  let { folded } = kept;
  for (const other of others) {
    amount = subtract(amount, subtract(other.total, other.removed.amount));
    folded += 1 + other.folded;
  }
  const removed = { seq: kept.stamp.seq, amount };
  return [...shares.filter((each) => !isSettled(each)), { stamp: kept.stamp, total: kept.total, removed, folded }];
}

/** Takes what a removal has seen out of the shares that have grown meanwhile. It is idempotent. */
export function withCuts(shares: readonly Share[], cuts: readonly Cut[]): readonly Share[] {
  let result = shares;
  for (const { amount, origin, seq } of cuts) {
    const share = shareOf(result, origin);
    if (share === undefined || seq <= share.removed.seq || seq >= share.stamp.seq) continue;
    result = result.with(result.indexOf(share), { ...share, removed: { seq, amount } });
  }
  return result;
}

export function joinShares(mine: readonly Share[], theirs: readonly Share[], sides: Sides): readonly Share[] {
  const joined = mine.flatMap((share) => {
    const other = shareOf(theirs, share.stamp.origin);
    if (other === undefined) return covers(sides.theirs, share.stamp) ? [] : share;
    const { stamp, total } = other.stamp.seq > share.stamp.seq ? other : share;
    const { folded, removed } =
      (other.removed.seq - share.removed.seq || other.folded - share.folded) > 0 ? other : share;
    return stamp === share.stamp && removed === share.removed ? share : { stamp, total, removed, folded };
  });
  joined.push(...theirs.filter(({ stamp }) => shareOf(mine, stamp.origin) === undefined && !covers(sides.mine, stamp)));
  return joined.length === mine.length && joined.every((share, at) => share === mine[at]) ? mine : joined;
}

export function joinRegisters(mine: Register, theirs: Register, sides: Sides): Register {
  const assignments = joinEntries(mine.assignments, theirs.assignments, sides);
  return changed(mine, assignments, joinShares(mine.shares, theirs.shares, sides));
}
