import type { Revision } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { hashTag } from '../../../base/hash-slot.js';
import type { KeyString } from '../../../kv/types.js';
import { lineageOf, locate } from '../../routing/position/position.js';
import { isLayout, parseId, type Mark, type PositionId } from '../../routing/position/text.js';
import type { Keyspace, Lineage, Marks, Position } from '../../router.js';
import type { Filter } from './filter.js';

/** The keys that a client asks to watch, and the position to start from. */
export interface WatchRequest {
  readonly keyspace: Keyspace;
  readonly filter: Filter;
  /** Restricts the watch to the keys of this partition, also after it is split. */
  readonly partition?: number | undefined;
  /** The number of partitions that `partition` refers to; by default the one in `after`, else the current one. */
  readonly partitions?: number | undefined;
  /** The first revision to deliver, in each partition. */
  readonly from?: number | undefined;
  /** The event id or listing position to resume after; takes precedence over `from` and `state`. */
  readonly after?: string | undefined;
  /** Whether the watch begins by sending the current state of its keys. */
  readonly state?: boolean | undefined;
}

/** The groups and positions at which a watch starts. */
export interface WatchStart {
  /** The lineage of `groups` if they are split parents with changes that the watch still lacks. */
  readonly parentLineage?: Lineage;
  /** The partition of the first group. */
  readonly first: number;
  /** The groups of consecutive partitions, starting at `first`. */
  readonly groups: readonly Keyspace[];
  /** The position in each group; null to start at its current revision. */
  readonly marks: readonly (Mark | null)[];
  /** The first key of the initial state that is still to be sent; null if none is. */
  readonly unsent: KeyString | null;
}

/**
 * Finds the groups and the revisions of a watch. It waits for a creation or a split that the id knows and this replica
 * does not.
 */
export function findStart(
  request: WatchRequest,
  done: (start: WatchStart) => void,
  fail: (error: KvorumError) => void,
): void {
  const { after, keyspace } = request;
  const id = after === undefined ? null : parseId(after);
  const refusal = after !== undefined && id === null ? foreignId() : contradiction(request);
  if (refusal !== null) return fail(refusal);
  const position = id === null ? null : positionOf(id);
  const layout = { history: null, partitions: request.partitions ?? 1, marks: new Map() };
  const refuse = (error: KvorumError): void =>
    confirmLayout(keyspace, (isSame) => (isSame ? fail(error) : findStart(request, done, fail)), fail);
  const begin = (marks: Marks | null): void => {
    const start = startAt(request, id, marks);
    if (start instanceof KvorumError) refuse(start);
    else done(parentStart(request, position, start) ?? start);
  };
  // A bare id of more partitions than there are is of another keyspace, unless this replica has missed a split.
  const unreached = (error: KvorumError): void =>
    id?.frame === null && error.code === 'dependencies_not_satisfied' ? refuse(foreignId()) : fail(error);
  const locateId = (): void => (position === null ? begin(null) : reach(keyspace, position, begin, unreached));
  reach(keyspace, layout, locateId, fail);
}

/**
 * Confirms that this replica has missed no split, on which a final refusal would be wrong. Every parent stops serving
 * reads before a split is done, so one read shows it. `isSame` is false if a split has arrived meanwhile.
 */
function confirmLayout(keyspace: Keyspace, done: (isSame: boolean) => void, fail: (error: KvorumError) => void): void {
  const { partitions } = lineageOf(keyspace);
  const group = keyspace.partitions?.groups[0] ?? keyspace;
  const waiter = {
    onReadable: () => done(lineageOf(keyspace).partitions === partitions),
    onError: (_token: number, error: KvorumError) => fail(error),
  };
  if (!group.can.order) group.read('one', waiter, 0);
  else if (group.can.writeQuorum) group.read('bounded', waiter, 0, { maxStalenessMs: 0 });
  else group.read('linearizable', waiter, 0);
}

function reach(
  keyspace: Keyspace,
  position: Position,
  done: (marks: Marks) => void,
  fail: (error: KvorumError) => void,
): void {
  if (keyspace.lineage !== undefined) return keyspace.lineage.reach(position, undefined, done, fail);
  const located = locate(position, lineageOf(keyspace), keyspace.name);
  if (located.kind === 'here') done(located.marks);
  else fail(located.error);
}

function contradiction({ from, keyspace, partition, partitions, state }: WatchRequest): KvorumError | null {
  if (from !== undefined && !keyspace.can.order) {
    const detail = `from needs one order of all writes, which keyspace ${keyspace.name} lacks: begin with state=true`;
    return new KvorumError('unsupported_by_engine', detail);
  }
  if (state === true && from !== undefined) {
    return new KvorumError('bad_request', 'A watch begins with the present state or from a revision, not both');
  }
  if (partitions === undefined || (partition !== undefined && isLayout(partitions))) return null;
  return new KvorumError(
    'bad_request',
    'partitions must be a power of two, and requires partition: it is the number of partitions that partition refers to',
  );
}

/** Converts an id to a position; null for a bare revision, which names neither its partition nor their count. */
function positionOf({ frame, marks }: PositionId): Position | null {
  const from = (first: number): Marks => new Map(marks.map((mark, at) => [first + at, mark]));
  if (frame !== null) return { history: frame.history, partitions: frame.partitions, marks: from(frame.first) };
  return marks.length > 1 ? { history: null, partitions: marks.length, marks: from(0) } : null;
}

function startAt(request: WatchRequest, id: PositionId | null, located: Marks | null): WatchStart | KvorumError {
  const { from, keyspace, state } = request;
  const range = rangeOf(request, id);
  if (range instanceof KvorumError) return range;
  const { count, first } = range;
  const groups = (keyspace.partitions?.groups ?? [keyspace]).slice(first, first + count);
  if (id === null) {
    const mark = from === undefined ? null : { revision: (from - 1) as Revision };
    return { first, groups, marks: groups.map(() => mark), unsent: state === true ? '' : null };
  }
  const marks = groups.flatMap((group, at) => {
    const mark = located === null ? bareMark(id, keyspace, group, count) : located.get(first + at);
    return mark === undefined ? [] : [mark as Mark];
  });
  return marks.length < count ? foreignId() : { first, groups, marks, unsent: id.frame?.unsent ?? null };
}

/** The start in the parents of the last split; null if the position has all their changes, or they are not retained. */
function parentStart(
  { keyspace, partition }: WatchRequest,
  position: Position | null,
  start: WatchStart,
): WatchStart | null {
  const parents = keyspace.lineage?.parents ?? null;
  if (parents === null || position?.partitions !== parents.lineage.partitions) return null;
  const factor = lineageOf(keyspace).partitions / parents.lineage.partitions;
  // A watch of a single child cannot use the parent, which also has its sibling's keys.
  if (partition !== undefined && start.groups.length < factor) return null;
  const first = Math.floor(start.first / factor);
  const groups = parents.groups.slice(first, first + Math.ceil(start.groups.length / factor));
  const marks = groups.map((_, at) => position.marks.get(first + at) as Mark);
  const lags = groups.map(({ feed }, at) => (feed?.last ?? -1) - (marks[at]?.revision ?? 0));
  if (lags.some((lag) => lag < 0) || lags.every((lag) => lag === 0)) return null;
  return { parentLineage: parents.lineage, first, groups, marks, unsent: start.unsent };
}

/**
 * The single mark of a bare id, without its epoch if it must be a parent's, as when the group has not reached that
 * epoch.
 */
function bareMark({ marks: [mark] }: PositionId, keyspace: Keyspace, group: Keyspace, count: number): Mark | undefined {
  if (mark?.epoch === undefined || !group.can.order) return mark;
  const isOfParent = count > 1 || (lineageOf(keyspace).isSplit && mark.epoch > (group.epoch ?? 0));
  return isOfParent ? { revision: mark.revision } : mark;
}

/** The partitions that may hold watched keys. */
function rangeOf(
  { filter, keyspace, partition, partitions: named }: WatchRequest,
  id: PositionId | null,
): { readonly first: number; readonly count: number } | KvorumError {
  const { partitions } = keyspace;
  const layout = partitions?.groups.length ?? 1;
  if (partition !== undefined) {
    if (named === undefined && mayBeOfParent(id, keyspace, partition)) return unknownLayout();
    const base = named ?? layoutOfPartition(id) ?? layout;
    if (partition < base) return { first: (partition * layout) / base, count: layout / base };
    return new KvorumError('bad_request', `The keyspace ${keyspace.name} has no partition ${partition} of ${base}`);
  }
  const name = 'key' in filter ? filter.key : filter.prefix;
  // All keys with a prefix that contains a complete {tag} are in one partition.
  if (partitions === undefined || ('prefix' in filter && hashTag(name) === name)) return { first: 0, count: layout };
  return { first: partitions.of(name), count: 1 };
}

/** The number of partitions at the time when the watch that issued the id named its partition. */
function layoutOfPartition(id: PositionId | null): number | undefined {
  if (id === null) return undefined;
  const { frame, marks } = id;
  if (frame === null) return marks.length > 1 ? marks.length : undefined;
  return frame.isOfPartition ? frame.partitions / marks.length : frame.partitions;
}

/**
 * Whether a bare revision, which shows no partition count, may be from before a recent split. The
 * partition's number then stands for other keys than it does now.
 */
function mayBeOfParent(id: PositionId | null, { lineage }: Keyspace, partition: number): boolean {
  return id !== null && layoutOfPartition(id) === undefined && partition < (lineage?.parents?.groups.length ?? 0);
}

function unknownLayout(): KvorumError {
  return new KvorumError(
    'bad_request',
    'The keyspace was split, and the id does not tell whether it is from before that: set partitions to the number of partitions that partition refers to',
  );
}

function foreignId(): KvorumError {
  return new KvorumError('bad_request', 'Last-Event-ID or after is not the id of an event of this watch');
}
