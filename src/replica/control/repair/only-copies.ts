/** The rules by which a data directory is kept from being retired while it may hold data that no other has. */
import type { ReplicaId } from '../../../base/brand.js';
import { listed } from '../../../base/listed.js';
import type { KeyspaceConfig } from '../../../config/topology.js';
import { ownerOf } from '../../../engines/semisync/ballot.js';
import { countOf, requirementOf, type GroupScope } from '../../groups/common/levels.js';
import type { SemisyncMember } from '../../groups/semisync/member.js';
import { DIRECTORY_ID } from '../admission/claims.js';
import type { KeyspaceRecord } from '../metadata/records.js';

export interface OnlyCopy {
  readonly keyspace: string;
  readonly partition: number;
  /** The other holders that cannot be seen to have the partition now. */
  readonly others: readonly ReplicaId[];
  /** Whether some holder has the partition, though perhaps without its latest acknowledged writes. */
  readonly hasOlderCopy: boolean;
}

/** A holder's copy of a partition: out of reach or lost, waiting for its peers, or in service. */
export type CopyState = 'absent' | 'stalled' | 'working';

/**
 * The placed partitions of `id` in which the other holders with a copy may all lack an acknowledged write. The destination of
 * a move counts as a holder only once it has arrived, and the source no longer does.
 */
export function onlyCopiesOf<R extends KeyspaceRecord>(
  records: readonly R[],
  id: ReplicaId,
  stateOf: (holder: ReplicaId, record: R, partition: number) => CopyState,
): readonly OnlyCopy[] {
  return records.flatMap((record) =>
    (record.assignment ?? []).flatMap((holders, partition) => {
      if (!holders.includes(id)) return [];
      const inState = (state: CopyState): readonly ReplicaId[] =>
        holders.filter((holder) => holder !== id && stateOf(holder, record, partition) === state);
      const others = inState('absent');
      const copies = holders.length - 1 - others.length;
      if (copies >= copiesNeeded(record, holders.length, inState('working').length > 0)) return [];
      return [{ keyspace: record.config.name, partition, others, hasOlderCopy: copies > 0 }];
    }),
  );
}

/**
 * The number of holders that intersects every majority. A `semisync` leader can serve with fewer, and `hasLoneWrites` covers
 * the write quorums that are smaller than a majority.
 */
function copiesNeeded({ config }: KeyspaceRecord, holders: number, isWorking: boolean): number {
  const half = Math.ceil(holders / 2);
  return config.engine === 'semisync' && isWorking ? Math.min(half, config.writeQuorum + 1) : half;
}

/** Why the directory of `id` is not retired, and what an operator can do; null if there is no only copy. */
export function onlyCopiesObstacle(id: ReplicaId, copies: readonly OnlyCopy[]): string | null {
  const [first] = copies;
  if (first === undefined) return null;
  const more = copies.length > 1 ? ` (and of ${copies.length - 1} more)` : '';
  const what = first.hasOlderCopy ? 'acknowledged writes to partition' : 'partition';
  const start = first.others.length === 0 ? '' : `, or start ${first.others.join(' or ')} with its data`;
  return (
    `the data directory with which ${id} last took part may hold the only copy of ${what} ${first.partition} of ${first.keyspace}${more}. ` +
    `Mount that disk, or put that directory back, and restart ${id}${start}. If the data is lost for good, give it up with \`kvorum keyspace recover\``
  );
}

/**
 * The leaderless keyspaces in which `scope.self` acknowledges a write that no other replica has. No peer can tell whether
 * such a write exists, because the replica may have been cut off. `declared` are the keyspaces that may have no record.
 */
export function acknowledgedAlone(
  records: readonly KeyspaceRecord[],
  declared: readonly KeyspaceConfig[],
  scope: GroupScope,
): readonly string[] {
  const unrecorded = declared.filter(({ name }) => !records.some(({ config }) => config.name === name));
  const keyspaces: readonly Pick<KeyspaceRecord, 'assignment' | 'config' | 'moves'>[] = [
    ...records,
    ...unrecorded.map((config) => ({ config })),
  ];
  const names = keyspaces.flatMap(({ assignment = [scope.members], config, moves = [] }) => {
    if (config.engine !== 'lww' && config.engine !== 'causal') return [];
    const isAlone = (holders: readonly ReplicaId[], partition: number): boolean => {
      const isMoving = moves.some((move) => move.partition === partition && [move.from, move.to].includes(scope.self));
      if (!isMoving && !holders.includes(scope.self)) return false;
      const members = [...new Set([...holders, scope.self])];
      return countOf(requirementOf(config.writes, { ...scope, members }, 'write'), () => true).required <= 1;
    };
    return assignment.some(isAlone) ? config.name : [];
  });
  return [...new Set(names)];
}

/** As `onlyCopiesObstacle`, for `acknowledgedAlone`. The text ends with the command, where `kvorum member admit` looks for it. */
export function unsentWritesObstacle(
  id: ReplicaId,
  folder: string | null,
  keyspaces: readonly string[],
): string | null {
  if (keyspaces.length === 0) return null;
  const directory = DIRECTORY_ID.test(folder ?? '') ? folder : '<directory>';
  return (
    `the old data directory of ${id} may hold the only copy of acknowledged writes to ${listed(keyspaces)}. Mount that disk and restart ${id}. ` +
    `If it is lost for good, or was set aside as damaged, give those writes up: kvorum member admit ${id} ${directory}`
  );
}

/** The member that leads the group, or has led it last; null if none has. */
export function incumbentOf({ core, logEnd }: SemisyncMember): ReplicaId | null {
  const slots = core?.members().latest.members?.slots ?? [];
  return core?.leader ?? (logEnd.term === 0 ? null : ownerOf(slots, logEnd.term));
}

/** Whether `id` is the incumbent, or may have begun an epoch on this member's promise. */
export function mayHaveLed(member: SemisyncMember, id: ReplicaId): boolean {
  const slots = member.core?.members().latest.members?.slots ?? [];
  return incumbentOf(member) === id || ownerOf(slots, member.logEnd.ballot) === id;
}

/**
 * Whether, in this member's view, `id` may have an acknowledged write that all running members lack. With N members and the
 * write quorum W, any N - W have every such write. So has the latest leader, which one of any W + 1 members knows.
 * The leader of a pair also needs a survivor that states the rejoin floor, alone or with the leaving member (`hasJointFloor`).
 */
export function hasLoneWrites(
  member: SemisyncMember,
  id: ReplicaId,
  runs: (voter: ReplicaId) => boolean,
  hasJointFloor: boolean,
): boolean {
  const { core, memberships } = member;
  const { voters } = memberships.latest.membership;
  if (core === null || !voters.includes(id)) return false;
  // A change of the write quorum may have committed without this member's knowledge.
  const writeQuorum = Math.min(...[core.commitIndex, core.lastIndex].map((at) => core.quorumAt(at).writeQuorum));
  // A joiner's log may still show the pair that it joins.
  const statesNoFloor = voters.length === 2 && core.slotMin === null && !core.isInEveryQuorum && !hasJointFloor;
  if ((writeQuorum === 0 || statesNoFloor) && incumbentOf(member) === id) return true;
  const running = voters.filter((voter) => voter !== id && runs(voter));
  if (core.leader !== null && running.includes(core.leader) && running.length > writeQuorum) return false;
  return running.length < voters.length - Math.max(1, writeQuorum);
}

/** As `onlyCopiesObstacle`, for `hasLoneWrites`. `down` are the group's absent members. */
export function loneWritesObstacle(id: ReplicaId, partition: string, down: readonly ReplicaId[]): string {
  const start = down.length === 0 ? '' : `, or start ${down.join(' and ')}`;
  return (
    `the old data directory of ${id} may hold the only copy of acknowledged writes to ${partition}. Mount that disk and restart ${id}${start}. ` +
    `If the data is lost for good, give the writes up with \`kvorum leader transfer --keyspace ${partition} --to <replica> --force\``
  );
}

/** As `onlyCopiesObstacle`, for a group whose copy at `damaged` has no sound leader to be repaired from. */
export function damagedHolderObstacle(id: ReplicaId, partition: string, damaged: ReplicaId): string {
  return (
    `the old data directory of ${id} may hold the only sound copy of ${partition}: that of ${damaged} is damaged, and no other member leads. ` +
    `Mount that disk and restart ${id}. If it is lost for good and this lasts, see docs/repair.md#damage`
  );
}
