import { groupId, type GroupId } from '../../../base/brand.js';
import { parseDatabaseName } from '../../../base/databases.js';
import type { AnyMember } from '../../groups/any-member.js';
import type { RaftMember } from '../../groups/raft/member.js';
import type { SemisyncMember } from '../../groups/semisync/member.js';
import { handOver } from './leader-preference.js';
import { groupsOfRecord, type PlacedRecord } from './records.js';

/** The least time between two attempts in one group, which exceeds the time that a change of leader takes. */
const AGAIN_MS = 500;

/**
 * Makes the leader of an unpartitioned default keyspace lead its undeclared databases too, because a Redis client finds
 * the one master of all databases by the default keyspace. Semisync followers refuse writes, and Raft followers cannot
 * count the replicas for WAIT.
 */
export class DatabaseLeaders {
  readonly #members: ReadonlyMap<GroupId, AnyMember>;
  #pairs: readonly (readonly [like: GroupId, database: GroupId])[] = [];
  /** The time of the next attempt in each group. */
  readonly #dueMs = new Map<GroupId, number>();
  readonly #promoting = new Set<GroupId>();

  constructor(members: ReadonlyMap<GroupId, AnyMember>) {
    this.#members = members;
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
    for (const [likeGroup, group] of this.#pairs) {
      const [like, member] = [this.#members.get(likeGroup), this.#members.get(group)];
      if (like?.engine === 'semisync' && member?.engine === 'semisync') this.#promote(like, member, nowMs);
      else if (like?.engine === 'raft' && member?.engine === 'raft') this.#transfer(like, member, nowMs);
    }
  }

  /** The promotion is never forced, so it loses no write. The pause after a failure admits an operator's promotion. */
  #promote({ core }: SemisyncMember, member: SemisyncMember, nowMs: number): void {
    if (core?.role !== 'leader' || member.core?.role === 'leader') return;
    // A leader that is cut off may have been replaced.
    const { available, writeQuorum } = core.status();
    const { group } = member;
    const isPromoting = this.#promoting.has(group);
    if (!isPromoting && (available < writeQuorum || nowMs < (this.#dueMs.get(group) ?? 0))) return;
    this.#dueMs.set(group, nowMs + AGAIN_MS);
    if (isPromoting) return;
    this.#promoting.add(group);
    const end = (): void => void this.#promoting.delete(group);
    member.operators.promote(false).then(end, end);
  }

  /** Even the first transfer is delayed, so that a stopping replica, which hands over all its groups, gets none back. */
  #transfer({ raft }: RaftMember, member: RaftMember, nowMs: number): void {
    const { group } = member;
    if (member.raft.role !== 'leader' || raft.role === 'leader' || raft.leader === null) {
      this.#dueMs.delete(group);
      return;
    }
    const dueMs = this.#dueMs.get(group);
    if (dueMs !== undefined && nowMs < dueMs) return;
    this.#dueMs.set(group, nowMs + AGAIN_MS);
    if (dueMs !== undefined) handOver(member, raft.leader);
  }
}
