import { logIndex, term, type GroupId } from '../../../base/brand.js';
import { assertDefined } from '../../../base/assert.js';
import type { Scheduler } from '../../../base/scheduler.js';
import { partitionOf } from '../../../base/hash-slot.js';
import { UNKNOWN_MEMBERSHIP } from '../../../engines/raft/membership.js';
import { nextBallot } from '../../../engines/semisync/ballot.js';
import { dottedMetas, keysOfDotted } from '../../../kv/dotted/split.js';
import { keysOfRecords, metasAfter, metasOfParts, recordsOfPart, updateOfPart } from '../../../kv/split.js';
import type { KeyString } from '../../../kv/types.js';
import type { CheckpointMark, CheckpointStore, KeyRange, Storage } from '../../../storage/storage.js';
import { isLeaderless, type AnyMember } from '../../groups/any-member.js';
import { SPLIT_POINT } from './split.js';
import type { ChildMembers } from './split-reports.js';

const POINT = { index: logIndex(SPLIT_POINT.index), term: term(SPLIT_POINT.term) };
/** The checkpoint position that marks an incomplete split copy; no group starts from it. */
const NO_POINT = { index: logIndex(0), term: term(0) };
/** The first epoch of a semisync child. An epoch identifies its leader, so this is the first member's first ballot. */
const FIRST_EPOCH = nextBallot(term(0), 0);
const FORMED = logIndex(0);

/** A full copy replaces whatever an earlier copy has left in the child. */
export const EVERYTHING: readonly KeyRange[] = [['', null]];

/** Pre-copying stops when at most FEW_RECORDS records changed during a pass, or after COPIES_MAX passes. */
const FEW_RECORDS = 1000;
const COPIES_MAX = 8;

export interface ChildOptions {
  readonly storage: Pick<Storage, 'checkpoint' | 'log'>;
  readonly scheduler: Scheduler;
  readonly groups: readonly GroupId[];
  /** The keyspace's number of partitions after the split. */
  readonly partitions: number;
  readonly hashSeed?: number | undefined;
  /** The partition number of the first child. */
  readonly first: number;
}

/** The initial membership of the children of a closed group; undefined for a leaderless group. */
export type ChildMembership = ChildMembers | undefined;

/** Copies most of a parent's state into its children's checkpoints while the parent still accepts writes. */
export async function precopyChildren(member: AnyMember, options: ChildOptions): Promise<void> {
  const mark = { ...NO_POINT, membership: { index: FORMED, membership: UNKNOWN_MEMBERSHIP } };
  for (let copies = 0, changed = Infinity; copies < COPIES_MAX && changed > FEW_RECORDS; copies++) {
    changed = await writeAll(member, mark, options);
  }
}

/** Completes the children's checkpoints from a parent that accepts no more writes. */
export async function finishChildren(
  member: AnyMember,
  membership: ChildMembership,
  options: ChildOptions,
): Promise<void> {
  const { forcedEpoch: _, writeQuorum, ...members }: ChildMembers = membership ?? UNKNOWN_MEMBERSHIP;
  const { index } = POINT;
  const quorum = writeQuorum === undefined ? null : { index, writeQuorum, forcedTerm: term(0) };
  const point = quorum === null ? POINT : { index, term: FIRST_EPOCH, quorum };
  const { storage } = options;
  const groups = options.groups.filter((group) => !isComplete(storage.checkpoint(group, 'none')));
  await writeAll(member, { ...point, membership: { index: FORMED, membership: members } }, options);
  if (membership === undefined || groups.length === 0) return;
  // Start each child's log at its checkpoint.
  const begins = groups.map((group) => ({ kind: 'checkpoint', group, index, term: point.term }) as const);
  await new Promise<void>((resolve) => storage.log.append(begins, true, resolve));
}

function isComplete({ mark }: CheckpointStore): boolean {
  return mark?.index === POINT.index;
}

/** Runs one copy pass. Resolves to the number of records changed since the last pass, or Infinity after a full copy. */
async function writeAll(
  member: AnyMember,
  mark: Omit<CheckpointMark, 'meta'>,
  { first, groups, hashSeed, partitions, scheduler, storage }: ChildOptions,
): Promise<number> {
  const partOf = (key: KeyString): number => partitionOf(key, partitions, hashSeed) - first;
  const ordered = !isLeaderless(member);
  const children = groups.map((group) => storage.checkpoint(group, 'none'));
  let changed = 0;
  await member.withCheckpoint(async (store, known) => {
    if (store.mark === null && mark.index === NO_POINT.index) return; // The parent is still empty.
    const { meta } = assertDefined(store.mark, 'a group that was closed has a state');
    const written = children.every((child) => child.mark !== null) ? known : null;
    const metas =
      (ordered && written !== null ? metasAfter(store, meta, children, written, partOf) : null) ??
      (await inTurns((ordered ? metasOfParts : dottedMetas)(store, meta, groups.length, partOf), scheduler));
    const write = async (child: CheckpointStore, part: number): Promise<void> => {
      if (isComplete(child)) return; // The child was completed before a restart.
      const keyOf = ordered ? keysOfRecords(store) : keysOfDotted(store);
      const own = { keyOf, belongs: (key: KeyString): boolean => partOf(key) === part };
      const { changes, dropped } =
        written === null
          ? { changes: recordsOfPart(store, own), dropped: child.mark === null ? [] : EVERYTHING }
          : updateOfPart(store, child, written, own);
      await child.write({ ...mark, meta: assertDefined(metas[part], 'each part has a meta') }, changes, dropped);
    };
    await Promise.all(children.map(write));
    changed = written?.size ?? Infinity;
  });
  return changed;
}

/** Runs an iterator to completion, yielding to the event loop between its steps. */
export async function inTurns<T>(steps: Iterator<undefined, T>, scheduler: Pick<Scheduler, 'nextTurn'>): Promise<T> {
  for (;;) {
    const { done, value } = steps.next();
    if (done === true) return value;
    await new Promise<void>((resolve) => scheduler.nextTurn(resolve));
  }
}
