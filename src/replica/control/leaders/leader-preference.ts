import type { ReplicaId } from '../../../base/brand.js';
import type { Wisher } from './leadership.js';
import { groupBetween, type PlacedRecord } from '../metadata/records.js';

/** Wishes the Raft partitions that this replica leads to go to the leaders that their placement prefers, once those have caught up. */
export function preferLeaders(
  { leadership, members, self }: Wisher,
  records: readonly PlacedRecord[],
  isReturning: (peer: ReplicaId) => boolean,
): void {
  for (const record of records) {
    if (record.leaders === undefined || record.config.engine !== 'raft') continue;
    for (const [partition, preferred] of record.leaders.entries()) {
      if (preferred === null || preferred === self || isReturning(preferred)) continue;
      const member = members.get(groupBetween(record, partition, self));
      if (member?.engine === 'raft' && member.isLeader) leadership.wish(member, 'placement', preferred);
    }
  }
}
