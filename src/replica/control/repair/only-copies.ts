/** The rules by which a data directory is kept from being retired while it may hold data that no other has. */
import type { ReplicaId } from '../../../base/brand.js';
import { ownerOf } from '../../../engines/semisync/ballot.js';
import type { SemisyncMember } from '../../groups/semisync/member.js';
import type { KeyspaceRecord } from '../system/records.js';

export interface OnlyCopy {
  readonly keyspace: string;
  readonly partition: number;
  /** The other holders, none of which can be seen to have the partition now. */
  readonly others: readonly ReplicaId[];
}

/**
 * The placed partitions that `id` holds, and that no other holder is known to have. The destination of a move counts as a
 * holder only once it has arrived, and the source no longer does.
 */
export function onlyCopiesOf<R extends KeyspaceRecord>(
  records: readonly R[],
  id: ReplicaId,
  hasCopy: (holder: ReplicaId, record: R, partition: number) => boolean,
): readonly OnlyCopy[] {
  return records.flatMap((record) =>
    (record.assignment ?? []).flatMap((holders, partition) => {
      const others = holders.filter((holder) => holder !== id);
      if (others.length === holders.length || others.some((other) => hasCopy(other, record, partition))) return [];
      return [{ keyspace: record.config.name, partition, others }];
    }),
  );
}

/** Why the directory of `id` is not retired, and what an operator can do; null if there is no only copy. */
export function onlyCopiesObstacle(id: ReplicaId, copies: readonly OnlyCopy[]): string | null {
  const [first] = copies;
  if (first === undefined) return null;
  const more = copies.length > 1 ? ` (and of ${copies.length - 1} more)` : '';
  const start = first.others.length === 0 ? '' : `, or start ${first.others.join(' or ')} with its data`;
  return (
    `the data directory with which ${id} last took part may hold the only copy of partition ${first.partition} of ${first.keyspace}${more}. ` +
    `Mount that disk, or put that directory back, and restart ${id}${start}. If the data is lost for good, give it up with \`kvorum keyspace recover\``
  );
}

/** The member that leads the group, or has led it last; null if none has. */
export function incumbentOf({ core, logEnd }: SemisyncMember): ReplicaId | null {
  const slots = core?.members().latest.members?.slots ?? [];
  return core?.leader ?? (logEnd.term === 0 ? null : ownerOf(slots, logEnd.term));
}

/** Whether `id` has led the group last, and may have acknowledged writes alone, so that only force can promote another. */
export function hasLoneWrites(member: SemisyncMember, id: ReplicaId): boolean {
  const { core, memberships } = member;
  if (core === null || incumbentOf(member) !== id) return false;
  return (
    core.status().writeQuorum === 0 ||
    (memberships.latest.membership.voters.length === 2 && core.isIntact && !core.isInEveryQuorum)
  );
}

/** As `onlyCopiesObstacle`, for `hasLoneWrites`. */
export function loneWritesObstacle(id: ReplicaId, partition: string): string {
  return (
    `the old data directory of ${id} may hold the only copy of acknowledged writes to ${partition}. Mount that disk and restart ${id}. ` +
    `If the disk is lost, give them up with \`kvorum leader transfer --keyspace ${partition} --to <replica> --force\``
  );
}
