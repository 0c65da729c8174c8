/** The rules by which a data directory is kept from being retired while it may hold data that no other has. */
import type { ReplicaId } from '../../../base/brand.js';
import { ownerOf } from '../../../engines/semisync/ballot.js';
import type { SemisyncMember } from '../../groups/semisync/member.js';
import type { KeyspaceRecord } from '../system/records.js';

export interface OnlyCopy {
  readonly keyspace: string;
  readonly partition: number;
  /** The other holders that cannot be seen to have the partition now. */
  readonly others: readonly ReplicaId[];
  /** Whether some holder has the partition, though perhaps without its latest acknowledged writes. */
  readonly hasOlderCopy: boolean;
}

/**
 * The placed partitions of `id` in which the other holders with a copy may all lack an acknowledged write. The destination of
 * a move counts as a holder only once it has arrived, and the source no longer does.
 */
export function onlyCopiesOf<R extends KeyspaceRecord>(
  records: readonly R[],
  id: ReplicaId,
  hasCopy: (holder: ReplicaId, record: R, partition: number) => boolean,
): readonly OnlyCopy[] {
  return records.flatMap((record) =>
    (record.assignment ?? []).flatMap((holders, partition) => {
      if (!holders.includes(id)) return [];
      const others = holders.filter((holder) => holder !== id && !hasCopy(holder, record, partition));
      const copies = holders.length - 1 - others.length;
      if (copies >= copiesNeeded(record, holders.length)) return [];
      return [{ keyspace: record.config.name, partition, others, hasOlderCopy: copies > 0 }];
    }),
  );
}

/** The number of holders that intersects every majority. `hasLoneWrites` covers a leader that acknowledges alone. */
function copiesNeeded({ config }: KeyspaceRecord, holders: number): number {
  return config.engine === 'semisync' && config.writeQuorum === 0 ? 1 : Math.ceil(holders / 2);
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
