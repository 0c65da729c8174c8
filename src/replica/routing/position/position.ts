import type { OriginId, Term } from '../../../base/brand.js';
import type { Dot } from '../../../base/dot.js';
import { KvorumError } from '../../../base/errors/error.js';
import { historyText, type History } from '../../../base/session-format.js';
import { forcedEpoch } from '../../groups/semisync/refusals.js';
import type { Keyspace, Lineage, Marks, Position, Seen } from '../../router.js';

export type { History } from '../../../base/session-format.js';

/** The marks of a position in the present layout, or why there are none. */
export type Located =
  | { readonly kind: 'here'; readonly marks: Marks }
  /** The replica has yet to learn of the position's creation or split; `error` is the answer if it does not in time. */
  | { readonly kind: 'ahead'; readonly error: KvorumError }
  | { readonly kind: 'lost'; readonly error: KvorumError };

const NO_MARKS: Marks = new Map();
const UNNAMED: History = { cluster: null, created: 0 };

/** The current lineage of a keyspace, or a constant one if no table tracks it. */
export function lineageOf({ lineage, partitions }: Pick<Keyspace, 'lineage' | 'partitions'>): Lineage {
  return lineage?.current ?? { history: UNNAMED, partitions: partitions?.groups.length ?? 1, isSplit: false };
}

/** Compares a position's history with the known one: `ahead` if it is newer, `lost` if it has ended. */
export function compareHistories(position: History | null, known: History): 'same' | 'ahead' | 'lost' {
  if (position === null) return 'same';
  if (position.cluster !== null && position.cluster !== known.cluster) return known.cluster === null ? 'ahead' : 'lost';
  if (position.created === known.created) return 'same';
  return position.created > known.created ? 'ahead' : 'lost';
}

/** Translates a position into the present layout of keyspace `name`. */
export function locate(position: Position, lineage: Lineage, name: string): Located {
  const { history, marks } = position;
  const relation = compareHistories(history, lineage.history);
  if (relation === 'lost') return { kind: 'lost', error: newHistory(name, history, lineage.history) };
  if (relation === 'ahead') return { kind: 'ahead', error: unknownHistory(name) };
  // A split forgets the size of the original layout, and needs no marks in it: the children started with all its data.
  if (position.partitions === null) return { kind: 'here', marks: lineage.isSplit ? NO_MARKS : marks };
  const { partitions } = position;
  if (partitions === lineage.partitions) return { kind: 'here', marks };
  if (partitions > lineage.partitions) {
    const detail = `Keyspace ${name} was split into ${partitions} partitions, and this replica still has ${lineage.partitions}`;
    return { kind: 'ahead', error: notReached(detail) };
  }
  for (const [partition, { epoch }] of marks) {
    const forced = lineage.forcedEpochs?.[`${partitions}/${partition}`];
    if (epoch !== undefined && forced !== undefined && epoch < forced) {
      return { kind: 'lost', error: forcedEpoch(epoch, forced) };
    }
  }
  return { kind: 'here', marks: splitMarks(marks, lineage.partitions / partitions) };
}

/**
 * Translates marks to a layout in which each partition has become `factor` partitions. Children inherit their parent's
 * revision and version vector, but restart their epochs.
 */
export function splitMarks(marks: Marks, factor: number): Marks {
  if (factor === 1) return marks;
  const split = new Map<number, Seen>();
  for (const [partition, { epoch: _, ...mark }] of marks) {
    for (let part = 0; part < factor; part++) split.set(partition * factor + part, mark);
  }
  return split;
}

/** Converts marks to the `seen` option of a request to the keyspace; undefined if there are none. */
export function seenOfMarks(marks: Marks, { partitions }: Pick<Keyspace, 'partitions'>): Seen | undefined {
  if (partitions === undefined) return marks.get(0);
  return marks.size === 0 ? undefined : { partitions: marks };
}

function notReached(detail: string): KvorumError {
  return new KvorumError('dependencies_not_satisfied', detail, { extra: { missing: [] } });
}

/** The refusal of a position whose history this replica has yet to learn of. */
export function unknownHistory(name: string): KvorumError {
  return notReached(`This replica does not know that creation of keyspace ${name} yet`);
}

/** The refusal of a position whose history has ended. */
export function newHistory(name: string, old: History | null, now: History): KvorumError {
  const isOtherCluster = (old?.cluster ?? now.cluster) !== now.cluster;
  const detail = isOtherCluster
    ? `The position in keyspace ${name} is from another cluster, or from before a restore or a recovery`
    : `Keyspace ${name} was recovered, or dropped and created again, and the position is from before that`;
  return new KvorumError('causal_history_lost', detail, { extra: { keyspace: name, new_history: historyText(now) } });
}

/**
 * Merges two positions: the higher revision and counter, and the later dot of each origin. The epoch follows its
 * revision; for equal revisions the older epoch is kept, as that is the one that may be lost.
 */
export function mergeSeen(one: Seen | undefined, other: Seen): Seen {
  if (one === undefined) return other;
  const revision = laterOf(one.revision, other.revision);
  const counter = laterOf(one.counter, other.counter);
  const dots = latestDots([...(one.dots ?? []), ...(other.dots ?? [])]);
  const epoch = epochOf(one, other);
  return {
    ...(revision === undefined ? {} : { revision }),
    ...(epoch === undefined ? {} : { epoch }),
    ...(dots.length === 0 ? {} : { dots }),
    ...(counter === undefined ? {} : { counter }),
  };
}

function epochOf(one: Seen, other: Seen): Term | undefined {
  const [older, newer] = (one.revision ?? 0) <= (other.revision ?? 0) ? [one, other] : [other, one];
  if (older.revision !== newer.revision || older.epoch === undefined) return newer.epoch;
  return newer.epoch === undefined || older.epoch < newer.epoch ? older.epoch : newer.epoch;
}

function laterOf<N extends number>(one: N | undefined, other: N | undefined): N | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  return one > other ? one : other;
}

/** Keeps the last dot of each origin, which implies all earlier ones. */
export function latestDots(dots: readonly Dot[]): Dot[] {
  const latest = new Map<OriginId, Dot>();
  for (const dot of dots) {
    if (dot.seq > (latest.get(dot.origin)?.seq ?? 0)) latest.set(dot.origin, dot);
  }
  return [...latest.values()];
}
