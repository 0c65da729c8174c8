import { groupId, type GroupId, type ReplicaId } from '../../../base/brand.js';
import { parseDatabaseName } from '../../../base/databases.js';
import { isLeaderless, type AnyMember } from '../../groups/any-member.js';
import type { Leadership, Wisher } from './leadership.js';
import { groupBetween, childGroupsOf, SYSTEM_GROUP, type PlacedRecord } from '../metadata/records.js';

/**
 * Delays of the campaign attempts. Members open a child at about the same time; a vote takes a round trip and an fsync.
 */
const CAMPAIGN_DELAYS_MS = [4, 30, 100] as const;

/**
 * Makes the leader of a split parent campaign in its children at once, without waiting for an election timeout. The
 * groups of a new database get their first leaders in the same way, since a write waits for them.
 */
export class ChildElections {
  readonly #members: ReadonlyMap<GroupId, AnyMember>;
  readonly #leadership: Leadership;
  readonly #self: ReplicaId;
  /** The children in which this replica campaigns, with the time of the split and the number of attempts so far. */
  readonly #due = new Map<GroupId, { readonly sinceMs: number; readonly attempts: number }>();

  constructor({ leadership, members, self }: Wisher) {
    this.#members = members;
    this.#leadership = leadership;
    this.#self = self;
  }

  get isUrgent(): boolean {
    return this.#due.size > 0;
  }

  /**
   * Schedules campaigns for the splits finished between `before` and `records`. Call it before the parents are closed.
   */
  follow(before: readonly PlacedRecord[], records: readonly PlacedRecord[], nowMs: number): void {
    const self = this.#self;
    for (const record of before) {
      const next = records.find(({ created }) => created === record.created);
      if (next?.config.partitions !== 2 * record.config.partitions) continue;
      for (let partition = 0; partition < record.config.partitions; partition++) {
        const member = this.#members.get(groupBetween(record, partition, self));
        if (member === undefined || isLeaderless(member) || !member.isLeader) continue;
        for (const group of childGroupsOf(record, partition)) this.#due.set(group, { sinceMs: nowMs, attempts: 0 });
      }
    }
  }

  /** Schedules campaigns in new undeclared raft databases: by the preferred leader, or that of the default keyspace. */
  followDatabases(before: readonly PlacedRecord[], records: readonly PlacedRecord[], nowMs: number): void {
    const self = this.#self;
    for (const record of records) {
      const { engine, name, partitions } = record.config;
      const like = parseDatabaseName(name)?.like;
      if (like === undefined || engine !== 'raft' || before.some(({ config }) => config.name === name)) continue;
      // After a split, the system group stands in for the default keyspace.
      const guide = this.#members.get(groupId(like, 0)) ?? this.#members.get(SYSTEM_GROUP);
      const coordinator = guide?.engine === 'raft' ? guide.raft.leader : null;
      for (let partition = 0; partition < partitions; partition++) {
        if ((record.leaders?.[partition] ?? coordinator) !== self) continue;
        this.#due.set(groupBetween(record, partition, self), { sinceMs: nowMs, attempts: 0 });
      }
    }
  }

  check(nowMs: number): void {
    for (const [group, { attempts, sinceMs }] of this.#due) {
      const member = this.#members.get(group);
      const waitMs = CAMPAIGN_DELAYS_MS[attempts];
      const isLed = member === undefined || isLeaderless(member) || member.leader !== null;
      if (isLed || waitMs === undefined) this.#due.delete(group);
      else if (nowMs - sinceMs >= waitMs) {
        this.#due.set(group, { sinceMs, attempts: attempts + 1 });
        this.#leadership.wish(member, 'firstElection', this.#self);
      }
    }
  }
}
