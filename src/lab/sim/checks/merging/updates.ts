/** The updates of a merging keyspace, and the relations "has seen" and "later" between them. */
import { compareTimestamps, covers, type Dot, type Timestamp, type Vector } from '../../../../base/dot.js';

/** The types, in the order in which they win a key. */
export const TYPES = ['string', 'hyperloglog', 'hash', 'set', 'zset'] as const;
export type Type = (typeof TYPES)[number];

export const NEVER = Number.POSITIVE_INFINITY;
/** The name of a string's only element. */
export const WHOLE = '';
/** The ID of generation 0. IDs sort in the order that breaks a tie between targets. */
export const ZERO = '';

interface Element {
  readonly type: Type;
  readonly element: string;
}

export type Change =
  /** Takes all of the generation that it has seen, or only the given types. */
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
  | (Element & { readonly kind: 'assign'; readonly value: string; readonly comparison?: 'gt' | 'lt' | 'nx' })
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
  /** True at feature level 4, which has only generation 0. */
  readonly isLegacy: boolean;
}

export interface Update<C extends Change = Change> {
  readonly change: C;
  /** Null for an item and for the DEL of a string, which act on the key. */
  readonly generation: string | null;
  readonly stamp: Stamp;
  /** Orders the updates of one origin. */
  readonly step: number;
  /** The key's deadline at the origin, before this update. */
  readonly deadlineSeen: number;
}

type Kind = Change['kind'];
export type UpdateOf<K extends Kind> = Update<Extract<Change, { readonly kind: K }>>;

export function hasSeen(update: Update, other: Update): boolean {
  if (update.stamp.origin === other.stamp.origin) return update.step > other.step;
  return covers(update.stamp.seen, other.stamp.dot);
}

export function only<K extends Kind>(updates: readonly Update[], ...kinds: readonly K[]): UpdateOf<K>[] {
  return updates.filter((update): update is UpdateOf<K> => kinds.includes(update.change.kind as K));
}

/** The updates that none of `others` has seen. */
export function unseen<U extends Update>(updates: readonly U[], others: readonly Update[]): U[] {
  return updates.filter((update) => others.findLast((other) => hasSeen(other, update)) === undefined);
}

export function rankOf({ change, stamp }: Update): number {
  return (change.kind === 'set' ? change.rank : undefined) ?? stamp.counter;
}

export function latest<U extends Update>(updates: readonly U[]): U | undefined {
  return updates
    .toSorted((a, b) => rankOf(a) - rankOf(b) || compareTimestamps(a.stamp, b.stamp) || a.step - b.step)
    .at(-1);
}
