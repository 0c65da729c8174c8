import { groupId, type GroupId } from '../../../base/brand.js';
import { parseDatabaseName } from '../../../base/databases.js';
import type { RaftMember } from '../../groups/raft/member.js';
import type { SemisyncMember } from '../../groups/semisync/member.js';
import type { Wisher } from './leadership.js';
import { groupsOfRecord, type PlacedRecord } from '../metadata/records.js';

/** A stopping replica hands over all its Raft groups within this time, and so gets none of them back. */
const SETTLE_MS = 500;

/**
 * Makes the leader of an unpartitioned default keyspace lead its undeclared databases too, because a Redis client finds
 * the one master of all databases by the default keyspace. Semisync followers refuse writes, and Raft followers cannot
 * count the replicas for WAIT.
 */
export class DatabaseLeaders {
  readonly #parts: Wisher;
  #pairs: readonly (readonly [like: GroupId, database: GroupId])[] = [];
  /** The time since which this replica leads a Raft database, and another replica its default keyspace. */
  readonly #apartSinceMs = new Map<GroupId, number>();

  constructor(parts: Wisher) {
    this.#parts = parts;
  }

  follow(records: readonly PlacedRecord[]): void {
    this.#pairs = records.flatMap((record) => {
      const { name, partitions, placement } = record.config;
      const like = parseDatabaseName(name)?.like;
      if (like === undefined || partitions > 1 || placement !== undefined) return [];
      return groupsOfRecord(record).map((group) => [groupId(like, 0), group] as const);
    });
  }

  check(nowMs: number): void {
    const { members } = this.#parts;
    for (const [likeGroup, group] of this.#pairs) {
      const [like, member] = [members.get(likeGroup), members.get(group)];
      if (like?.engine === 'semisync' && member?.engine === 'semisync') this.#followSemisync(like, member);
      else if (like?.engine === 'raft' && member?.engine === 'raft') this.#followRaft(like, member, nowMs);
    }
  }

  #followSemisync(like: SemisyncMember, member: SemisyncMember): void {
    // A leader that is cut off may have been replaced.
    if (like.canCommit && !member.isLeader) this.#parts.leadership.wish(member, 'database', this.#parts.self);
  }

  #followRaft({ raft }: RaftMember, member: RaftMember, nowMs: number): void {
    const { group } = member;
    if (!member.isLeader || raft.role === 'leader' || raft.leader === null) {
      this.#apartSinceMs.delete(group);
      return;
    }
    const sinceMs = this.#apartSinceMs.get(group) ?? nowMs;
    this.#apartSinceMs.set(group, sinceMs);
    if (nowMs - sinceMs >= SETTLE_MS) this.#parts.leadership.wish(member, 'database', raft.leader);
  }
}
