import type { GroupId, ReplicaId } from '../../../base/brand.js';
import type { AnyMember } from '../../groups/any-member.js';
import { groupBetween, type PlacedRecord } from './records.js';

/** Interval between checks of the preferred leaders; longer than an election or a leadership transfer. */
const CHECK_MS = 5000;

/** Transfers the leadership of Raft groups to their preferred leaders, once those are active and caught up. */
export class LeaderPreference {
  readonly #self: ReplicaId;
  readonly #members: ReadonlyMap<GroupId, AnyMember>;
  #checkedMs = 0;

  constructor(self: ReplicaId, members: ReadonlyMap<GroupId, AnyMember>) {
    this.#self = self;
    this.#members = members;
  }

  check(records: readonly PlacedRecord[], nowMs: number): void {
    if (nowMs - this.#checkedMs < CHECK_MS) return;
    this.#checkedMs = nowMs;
    for (const record of records) {
      if (record.leaders === undefined || record.config.engine !== 'raft') continue;
      for (const [partition, preferred] of record.leaders.entries()) {
        if (preferred === null || preferred === this.#self) continue;
        handOver(this.#members.get(groupBetween(record, partition, this.#self)), preferred);
      }
    }
  }
}

/** Transfers the leadership of a Raft group, if the member has it and the target is active and caught up; returns whether it began. */
export function handOver(member: AnyMember | undefined, target: ReplicaId): boolean {
  if (member?.engine !== 'raft' || member.raft.role !== 'leader') return false;
  const { commitIndex, progress } = member.raft.status();
  const follower = progress.find(({ peer }) => peer === target);
  if (follower?.recentlyActive !== true || follower.matchIndex < commitIndex) return false;
  member.step({ type: 'transfer', target });
  return true;
}
