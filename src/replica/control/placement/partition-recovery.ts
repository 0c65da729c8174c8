/**
 * Finds the placed partitions that cannot go on, and carries out this replica's part of their recovery.
 *
 * Every replica reports to the system group its members that have waited for their peers for an election timeout, so that all
 * reach the same diagnosis. The survivor takes each step of a recovery itself, on the condition of the record's revision: it
 * strikes the other holders from the record, continues alone, and records that the copies may be made again.
 */
import { parseGroupId, type GroupId, type ReplicaId, type Revision } from '../../../base/brand.js';
import type { Logger } from '../../../base/logger.js';
import type { Topology } from '../../../config/topology.js';
import type { LogPosition } from '../../../engines/log/log.js';
import type { Membership } from '../../../engines/raft/membership.js';
import { isDamage } from '../../damage-errors.js';
import { isLeaderless, type AnyMember, type OrderedGroupMember } from '../../groups/any-member.js';
import type { RaftMember } from '../../groups/raft/member.js';
import type { UnavailablePartition } from '../../system-control.js';
import type { Leadership } from '../leaders/leadership.js';
import { diagnose, holdersIn, narrowed, readStallReport, recoveryOf, refilled, stallKey, stallReport, withRecovery, type Presence } from './lost-majorities.js'; // prettier-ignore
import { floorOf } from './move-driver.js';
import type { Floors } from '../metadata/floors.js';
import { submitTo, type RecordStore } from '../metadata/record-store.js';
import { groupBetween, type PlacedRecord, type Recovery } from '../metadata/records.js';
import { Steps } from '../metadata/steps.js';

/** The view of lost copies that self-repair provides. */
export interface LostCopies {
  isRebuilding(group: GroupId): boolean;
  /** Whether the member's rebuild cannot proceed until more peers with a sound copy answer. */
  waitsForPeers(member: AnyMember): boolean;
  /** Whether the peer runs with an empty data directory that is not admitted. */
  isEmpty(peer: ReplicaId): boolean;
}

export interface PartitionRecoveryOptions {
  readonly system: RaftMember;
  readonly store: RecordStore;
  readonly floors: Pick<Floors, 'raising'>;
  readonly self: ReplicaId;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly topology: Pick<Topology, 'timing'>;
  readonly logger: Logger;
  readonly leadership: Leadership;
  readonly lost?: LostCopies | undefined;
  /** Whether the parent of a missed split is this replica's only copy of the partition. */
  hasOnlyParent(record: PlacedRecord, partition: number): boolean;
  /** Copies such a partition from its parent, and opens its member anew. */
  adoptParent(record: PlacedRecord, partition: number): Promise<void>;
  /** The cluster's membership. */
  cluster(): Membership;
  /** Whether the replica is connected; true for this replica itself. */
  isUp(replica: ReplicaId): boolean;
}

export class PartitionRecovery {
  readonly #options: PartitionRecoveryOptions;
  readonly #steps: Steps;
  /** The time since which each local member has waited for its peers, by `stallKey`. */
  #stalledMs = new Map<string, number>();
  /** The time since which each peer has been disconnected. */
  #unlinkedMs = new Map<ReplicaId, number>();
  /** The members that have become sole voters by a recovery since this replica started. */
  readonly #alone = new WeakMap<AnyMember, Revision | undefined>();
  #checkedMs = 0;
  #lastDiagnosis: readonly UnavailablePartition[] = [];

  constructor(options: PartitionRecoveryOptions) {
    this.#options = options;
    this.#steps = new Steps(options.logger, 'recovery_step_failed');
  }

  /**
   * Like `diagnose`, but a damaged system group leaves the last diagnosis in use: warnings and readiness ask from timers,
   * where an exception ends the thread. Not for planning a recovery, which could empty a partition that has returned.
   */
  unavailable(records: readonly PlacedRecord[]): readonly UnavailablePartition[] {
    try {
      this.#lastDiagnosis = this.diagnose(records);
    } catch (error) {
      if (!isDamage(error)) throw error;
    }
    return this.#lastDiagnosis;
  }

  /** The partitions that cannot go on. A replica that is behind the system group knows of none. */
  diagnose(records: readonly PlacedRecord[]): readonly UnavailablePartition[] {
    const { system } = this.#options;
    const placed = records.filter(({ assignment }) => assignment !== undefined);
    if (placed.length === 0 || !system.caughtUp) return [];
    const ids = new Set(placed.flatMap(({ assignment = [] }) => assignment.flat()));
    const known = new Map([...ids].map((id) => [id, this.presenceOf(id)]));
    if ([...known.values()].every((each) => typeof each !== 'string' && Object.keys(each).length === 0)) return [];
    const presenceOf = (id: ReplicaId): Presence => known.get(id) ?? this.presenceOf(id);
    return placed.flatMap((record) =>
      (record.assignment ?? []).flatMap((_, partition) => diagnose(record, partition, presenceOf) ?? []),
    );
  }

  /** A peer that has only just lost its link counts as working. */
  presenceOf(id: ReplicaId): Presence {
    const { lost, system } = this.#options;
    if (this.#options.cluster().removed.includes(id)) return 'removed';
    if (this.#options.isUp(id)) return readStallReport(system.reader, id);
    if (lost?.isEmpty(id) === true) return 'empty';
    return this.#hasLasted(this.#unlinkedMs.get(id)) ? 'down' : {};
  }

  #hasLasted(sinceMs: number | undefined): boolean {
    return sinceMs !== undefined && this.#checkedMs - sinceMs >= this.#options.topology.timing.electionTimeoutMs[1];
  }

  check(records: readonly PlacedRecord[], nowMs: number): void {
    this.#checkedMs = nowMs;
    const { self, system } = this.#options;
    const { voters } = this.#options.cluster();
    const unlinked = voters.filter((id) => !this.#options.isUp(id));
    this.#unlinkedMs = new Map(unlinked.map((id) => [id, this.#unlinkedMs.get(id) ?? nowMs]));
    const stalled = records.flatMap((record) => this.#stalledIn(record));
    this.#stalledMs = new Map(stalled.map(([key]) => [key, this.#stalledMs.get(key) ?? nowMs]));
    if (!system.caughtUp) return;
    const report = Object.fromEntries(stalled.filter(([key]) => this.#hasLasted(this.#stalledMs.get(key))));
    if (JSON.stringify(report) !== JSON.stringify(readStallReport(system.reader, self)))
      this.#steps.run('report', () => submitTo(system, { operations: [stallReport(self, report)] }));
    for (const record of records) {
      if (record.recoveries !== undefined) this.#steps.run(`recovery/${record.created}`, () => this.#advance(record));
    }
  }

  #stalledIn(record: PlacedRecord): readonly (readonly [string, LogPosition | null])[] {
    const { lost, members, self } = this.#options;
    const stalled: (readonly [string, LogPosition | null])[] = [];
    for (let partition = 0; partition < (record.assignment?.length ?? 0); partition++) {
      const member = members.get(groupBetween(record, partition, self));
      if (member === undefined) continue;
      const recovery = recoveryOf(record, partition);
      if (lost?.isRebuilding(member.group) === true) {
        if (lost.waitsForPeers(member)) stalled.push([stallKey(record, partition), null]);
      } else if (!isLeaderless(member) && isStalled(member) && recovery?.isAlone !== true) {
        if (!this.#lacksHolder(record, partition)) continue;
        const { index, term } = member.logEnd;
        stalled.push([stallKey(record, partition), this.#hasCopy(record, member) ? { index, term } : null]);
      }
    }
    return stalled;
  }

  /** Whether a holder is absent, or has lost its copy. An election that is merely slow is not worth a report. */
  #lacksHolder(record: PlacedRecord, partition: number): boolean {
    const { self, system } = this.#options;
    const key = stallKey(record, partition);
    return holdersIn(record, partition).some(
      (id) => id !== self && (!this.#options.isUp(id) || readStallReport(system.reader, id)[key] === null),
    );
  }

  /** Whether the member has a copy of the partition. The destination of a move may have none yet. */
  #hasCopy(record: PlacedRecord, member: OrderedGroupMember): boolean {
    const { lost } = this.#options;
    const hasOnlyParent = this.#options.hasOnlyParent(record, parseGroupId(member.group).partition);
    const isKnown = member.logEnd.index > 0 || member.membershipStatus === 'voter' || hasOnlyParent;
    return isKnown && lost?.isRebuilding(member.group) !== true;
  }

  /** Takes the next step of the keyspace's recoveries that have this replica as their survivor; null if there is none. */
  #advance(record: PlacedRecord): Promise<unknown> | null {
    const { members, self, store, system } = this.#options;
    const own = (record.recoveries ?? []).flatMap((recovery) => {
      const member = members.get(groupBetween(record, recovery.partition, self));
      return recovery.survivor !== self || member === undefined || isLeaderless(member) ? [] : { recovery, member };
    });
    const asked = own.filter(({ recovery }) => !recovery.isAlone);
    if (asked.length > 0) {
      const revision = (system.revision + 1) as Revision;
      const next = asked.reduce<PlacedRecord>(
        (before, each) => ({ ...before, ...this.#accepted(before, each, revision) }),
        record,
      );
      const known = Math.max(...asked.map(({ member }) => member.revision));
      return store.replace(record, next, this.#options.floors.raising(record.config.name, known));
    }
    const sound = own.filter(({ member }) => this.#options.lost?.isRebuilding(member.group) !== true);
    const waiting = sound.filter(({ member }) => !this.#isAlone(member, record));
    if (waiting.length > 0)
      return this.#continueAlone(
        record,
        waiting.map(({ member }) => member),
      );
    return this.#finish(record, sound);
  }

  /**
   * Removes the other holders from the record. The reports may be outdated, so the holders stay if the survivor's copy
   * is gone or the group works again.
   */
  #accepted(
    record: PlacedRecord,
    { member, recovery }: { readonly member: OrderedGroupMember; readonly recovery: Recovery },
    revision: Revision,
  ): ReturnType<typeof narrowed> {
    const { partition, survivor } = recovery;
    if (!isStalled(member) || !this.#hasCopy(record, member) || record.splitting !== undefined)
      return withRecovery(record, partition, null);
    return withRecovery(narrowed(record, partition, [survivor], revision), partition, { ...recovery, isAlone: true });
  }

  #isAlone(member: OrderedGroupMember, { recoveredAt }: PlacedRecord): boolean {
    const { committed, latest } = member.memberships;
    const { members } = latest.membership;
    const isOnlyMember = committed.index === latest.index && members.every(({ id }) => id === this.#options.self);
    return isOnlyMember && members.length === 1 && this.#alone.get(member) === recoveredAt;
  }

  /**
   * The record must be durable here, since it keeps the former peers out after a restart. It must also be current: a later one
   * may have given the group new members.
   */
  async #continueAlone(record: PlacedRecord, members: readonly OrderedGroupMember[]): Promise<void> {
    const { store } = this.#options;
    await store.persist();
    if (!(await store.isCurrent(record))) return;
    for (const member of members) {
      const { partition } = parseGroupId(member.group);
      // The next step continues with the new member, and checks the record again.
      if (this.#options.hasOnlyParent(record, partition)) return await this.#options.adoptParent(record, partition);
      this.#alone.set(member, record.recoveredAt);
      member.step({ type: 'continueAlone' });
    }
  }

  /**
   * Starts an election in each group. A group's recovery ends once the survivor has committed an entry alone, because
   * the recovery is then durable.
   */
  #finish(
    record: PlacedRecord,
    own: readonly { readonly member: OrderedGroupMember; readonly recovery: Recovery }[],
  ): Promise<unknown> | null {
    const { leadership, logger, self, store } = this.#options;
    let next: ReturnType<typeof refilled> = record;
    const ended: GroupId[] = [];
    for (const { member, recovery } of own) {
      const { core } = member;
      const floor = floorOf(member);
      if (core?.role === 'leader' && floor?.term === core.term) {
        next = refilled(next, recovery.partition, recovery.refill, floor);
        ended.push(member.group);
      } else if (core?.role === 'follower') leadership.wish(member, 'recovery', self);
    }
    if (ended.length === 0) return null;
    const log = (group: GroupId): void => logger.warn('partition_recovered', { group });
    return store.replace(record, next).then((isDone) => isDone && ended.forEach(log));
  }
}

/** Whether the member needs peers to elect a leader, or leads a semisync group without a write quorum. */
function isStalled(member: OrderedGroupMember): boolean {
  const { outgoing, voters } = member.memberships.latest.membership;
  const isSoleVoter = member.membershipStatus === 'voter' && voters.length === 1 && outgoing.length === 0;
  if (member.isLeader) return !member.canCommit;
  // Under manual promotion even a sole voter may wait for an operator.
  const electsItself = isSoleVoter && (member.engine === 'raft' || (member.core?.role ?? 'follower') !== 'follower');
  return member.leader === null && !electsItself;
}
