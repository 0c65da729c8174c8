import { groupId, type GroupId } from '../../../base/brand.js';
import { parseDatabaseName } from '../../../base/databases.js';
import type { AnyMember } from '../../groups/any-member.js';
import { groupsOfRecord, type PlacedRecord } from './records.js';

/** The least time between two promotions in one group, which exceeds the time that one takes. */
const AGAIN_MS = 500;

/**
 * Makes the leader of an unpartitioned semisync default keyspace lead its undeclared databases too. Their followers
 * refuse writes, and a Redis client finds the one master of all databases by the default keyspace. The promotions are
 * never forced, so they lose no write.
 */
export class DatabaseLeaders {
  readonly #members: ReadonlyMap<GroupId, AnyMember>;
  #pairs: readonly (readonly [like: GroupId, database: GroupId])[] = [];
  readonly #triedMs = new Map<GroupId, number>();

  constructor(members: ReadonlyMap<GroupId, AnyMember>) {
    this.#members = members;
  }

  follow(records: readonly PlacedRecord[]): void {
    this.#pairs = records.flatMap((record) => {
      const { engine, name, partitions, placement } = record.config;
      const like = parseDatabaseName(name)?.like;
      if (like === undefined || engine !== 'semisync' || partitions > 1 || placement !== undefined) return [];
      return groupsOfRecord(record).map((group) => [groupId(like, 0), group] as const);
    });
  }

  check(nowMs: number): void {
    for (const [likeGroup, group] of this.#pairs) {
      const [like, member] = [this.#members.get(likeGroup), this.#members.get(group)];
      if (like?.engine !== 'semisync' || member?.engine !== 'semisync') continue;
      if (like.core?.role !== 'leader' || member.core?.role === 'leader') continue;
      // A leader that is cut off may have been replaced.
      const { available, writeQuorum } = like.core.status();
      if (available < writeQuorum || nowMs - (this.#triedMs.get(group) ?? -Infinity) < AGAIN_MS) continue;
      this.#triedMs.set(group, nowMs);
      void member.operators.promote(false).catch(() => undefined);
    }
  }
}
