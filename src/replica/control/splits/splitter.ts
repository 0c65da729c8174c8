/**
 * Carries out this replica's part of each split that the system group has recorded; split.ts lists the phases.
 *
 * No replica coordinates a split in memory. `check` derives the next step from the keyspace's record, the reports in
 * the system group and the state of the local members, and a failed step is simply derived again. Every replica
 * pre-copies its partitions into the checkpoints of their child groups while writes go on. During the hold, the leader
 * of each parent closes it with a log entry (leaderless members exchange all their writes instead), the members add the
 * remaining changes to the children, and the leader of the system group switches the record to the new layout. It
 * cancels a hold that makes no progress.
 *
 * Invariant: the parents have every acknowledged write, and the children serve nothing, until that one conditional
 * change of the record. By then the parents take no more writes, and enough members have complete children.
 */
import type { GroupId, ReplicaId, Revision } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { Logger } from '../../../base/logger.js';
import type { Scheduler } from '../../../base/scheduler.js';
import { dotsOf } from '../../../engines/leaderless/vector.js';
import type { Membership } from '../../../engines/raft/membership.js';
import { closingLevel } from '../../../kv/closing.js';
import type { Storage } from '../../../storage/storage.js';
import { isDamage } from '../../damage-errors.js';
import { isLeaderless, type AnyMember, type OrderedGroupMember } from '../../groups/any-member.js';
import type { LeaderlessMember } from '../../groups/leaderless/member.js';
import { precopyChildren, finishChildren, type ChildOptions } from './child-checkpoints.js';
import { isReplicated } from '../placement/handover.js';
import { submitTo, type RecordStore } from '../metadata/record-store.js';
import {
  attemptOf,
  cancelledSplitOf,
  groupBetween,
  groupsOfRecord,
  childGroupsOf,
  preparedGroups,
  type PlacedRecord,
} from '../metadata/records.js';
import {
  awaitedBy,
  closing,
  held,
  holdersOf,
  isReady,
  mayCancel,
  splitDone,
  toleratesMinority,
  type Replicas,
} from './split.js';
import { Steps } from '../metadata/steps.js';
import type { ChildMembers, SplitReport, SplitReports } from './split-reports.js';

/**
 * How long a parent stays open for connected replicas that have not reported `holding`, whose clients then get an error.
 * Their last writes may have to outlast a change of leader. The cap keeps a hung replica from timing out the held writes.
 */
const HOLDING_GRACE = { elections: 3, maxMs: 2000 } as const;
/** How long `holding` waits for other forwarded requests than the keyspace's writes. Those of other keyspaces may never cease. */
const FORWARDED_GRACE_MS = 250;
/** How long after the start of a hold the split is polled rapidly; a longer hold means that a replica is missing. */
const URGENT_MS = 2000;
/** Interval at which a finished pre-copy is refreshed until all replicas have theirs. */
const COPY_AGAIN_MS = 1000;
/**
 * Time without progress after which a hold is rolled back if a replica is down that it cannot do without. The hold
 * stops the healthy partitions too, so it outlasts only the reconnection of a link.
 */
const ROLLBACK_MS = 500;
/** The same for a Raft split, which goes on without a minority once its groups have elected other leaders. */
const ROLLBACK_ELECTING_MS = 3000;
/**
 * Time without progress after which a hold is rolled back although all replicas are connected: a disk may hang, but the
 * final copy of a large partition also takes seconds.
 */
const ROLLBACK_CONNECTED_MS = 60_000;
const INTERRUPTED_EARLIER = 'a recovery had interrupted an earlier split. Split the keyspace again';

export interface SplitterOptions {
  readonly self: ReplicaId;
  readonly members: Pick<ReadonlyMap<GroupId, AnyMember>, 'get'>;
  readonly store: RecordStore;
  readonly storage: Pick<Storage, 'checkpoint' | 'forget' | 'groups' | 'log'>;
  readonly logger: Pick<Logger, 'warn'>;
  /** The upper bound of the election timeout. */
  readonly electionMs: number;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Whether the replica is connected; true for this replica itself. */
  isUp(replica: ReplicaId): boolean;
  /** Counts the forwarded requests that await a response. */
  readonly forwarded: () => number;
  /** Whether writes of the keyspace are forwarded, or wait for a change of route. */
  readonly isRoutingWrites: (keyspace: string) => boolean;
  /** The cluster's membership; null if not known yet. */
  clusterMembership(): Membership | null;
  /** False while the local copy of the group is under repair. */
  serves?(group: GroupId): boolean;
  /** Whether a partition of the keyspace has yet to take the requests that were held for it. */
  isOpening?(keyspace: string): boolean;
  /** Whether a replaced data directory may have prepared the child, which this one has not (repair/DESIGN.md). */
  isLost?(child: GroupId): boolean;
  /** Called when the children are complete on disk, before that is reported. Throws storage_failed. */
  onPrepared?(children: readonly GroupId[]): void;
}

type Step = () => Promise<unknown>;

/** This replica's progress on one revision of a keyspace record. */
interface Work {
  readonly revision: Revision;
  readonly isHeld: boolean;
  /** Whether leaderless groups still accept writes that peers forwarded before they learned of the hold. */
  takesForwarded: boolean;
  /** When this replica learned of the record's revision. */
  readonly sinceMs: number;
  /** When this replica last finished a pre-copy; null before the first. */
  copiedMs: number | null;
  /** The number of reports seen; `reportedMs` is when it last changed. */
  reports: number;
  reportedMs: number;
  /** The last time at which all replicas that the split may need were connected. */
  allUpMs: number;
  /** Whether the children of cancelled splits have been deleted. */
  isDiscarded: boolean;
  /** True once a copy has met damage. It may be in a child, which no peer can repair, so the children are copied anew. */
  hasMetDamage: boolean;
  /** Whether the local members have applied the reopening after a cancelled split. */
  isReopened: boolean;
}

export class Splitter {
  readonly #options: SplitterOptions;
  readonly #steps: Steps;
  /** The progress per keyspace, keyed by the revision that created its record. */
  readonly #work = new Map<Revision, Work>();
  /** The child groups whose checkpoints are being written, one list per task. */
  readonly #writing = new Set<readonly GroupId[]>();

  constructor(options: SplitterOptions) {
    this.#options = options;
    this.#steps = new Steps(options.logger, 'split_step_failed');
  }

  /** Whether a recent hold is keeping writes waiting, so that the next steps should not wait for a tick. */
  isUrgent(nowMs: number): boolean {
    return [...this.#work.values()].some(({ isHeld, sinceMs }) => isHeld && nowMs - sinceMs < URGENT_MS);
  }

  get writes(): boolean {
    return this.#writing.size > 0;
  }

  /**
   * Whether a child's checkpoint is being written here. The others may have finished the split without this replica;
   * its member must not start before the write ends, or the data it receives would be overwritten.
   */
  isWriting(group: GroupId): boolean {
    return [...this.#writing].some((groups) => groups.includes(group));
  }

  async #write(groups: readonly GroupId[], task: () => Promise<void>): Promise<void> {
    this.#writing.add(groups);
    try {
      await task();
    } finally {
      this.#writing.delete(groups);
    }
  }

  check(records: readonly PlacedRecord[], nowMs: number): void {
    for (const created of this.#work.keys()) {
      if (!records.some((record) => record.created === created && isConcerned(record))) this.#work.delete(created);
    }
    for (const record of records) {
      if (!isConcerned(record)) continue;
      const work = this.#workOn(record, nowMs);
      const reports = record.splitting?.reports;
      if (!work.isHeld && !work.isReopened) this.#reopen(record, work);
      if (reports !== undefined && work.isHeld && this.#rollsBack(record, reports, work, nowMs)) continue;
      if (this.#steps.keys.has(`${record.created}/discard`)) continue;
      if (reports === undefined) this.#discard(record, work);
      else if (work.isHeld) this.#advance(record, reports, work, nowMs);
      else this.#copy(record, reports, work, nowMs);
    }
  }

  #workOn({ created, revision, splitting }: PlacedRecord, nowMs: number): Work {
    const known = this.#work.get(created);
    if (known?.revision === revision) return known;
    const times = { sinceMs: nowMs, copiedMs: null, reports: 0, reportedMs: nowMs, allUpMs: nowMs };
    const isHeld = splitting?.isHeld === true;
    // A replica that restarts during the hold may already have reported `settled`, so it accepts no forwarded writes.
    const takesForwarded = isHeld && known?.isHeld === false;
    const work = {
      revision,
      isHeld,
      takesForwarded,
      ...times,
      isDiscarded: false,
      hasMetDamage: false,
      isReopened: false,
    };
    this.#work.set(created, work);
    return work;
  }

  /** The cluster's replicas; null while the membership is not known. */
  get #replicas(): Replicas | null {
    const membership = this.#options.clusterMembership();
    if (membership === null) return null;
    return { voters: membership.voters, learners: membership.learners, isUp: (id) => this.#options.isUp(id) };
  }

  /** Whether a leaderless keyspace under a write hold still accepts writes in flight from other replicas. */
  takesForwarded(created: Revision): boolean {
    return this.#work.get(created)?.takesForwarded === true;
  }

  /** The replicas that a split waits for, as far as known here. */
  awaited(record: PlacedRecord): readonly ReplicaId[] {
    const replicas = this.#replicas;
    const reports = record.splitting?.reports;
    return replicas === null || reports === undefined ? [] : awaitedBy(record, reports, replicas);
  }

  /** The parents whose children the split counts on here, although they were lost with a replaced data directory. */
  unbacked(record: PlacedRecord): readonly GroupId[] {
    const reported = Object.keys(record.splitting?.reports?.prepared ?? {}).map(Number);
    return reported
      .filter((partition) => this.#isUnbacked(record, partition))
      .map((partition) => groupBetween(record, partition, this.#options.self));
  }

  #isUnbacked(record: PlacedRecord, partition: number): boolean {
    if (record.splitting?.reports?.prepared[partition]?.includes(this.#options.self) !== true) return false;
    return childGroupsOf(record, partition).some((child) => this.#options.isLost?.(child) === true);
  }

  /** This replica's members of the keyspace. */
  #membersOf(record: PlacedRecord): readonly AnyMember[] {
    const { members, self } = this.#options;
    return groupsOfRecord(record).flatMap((_, partition) => members.get(groupBetween(record, partition, self)) ?? []);
  }

  /** The local members that have not yet applied the reopening after a cancelled split. */
  #closedMembers(record: PlacedRecord): readonly OrderedGroupMember[] {
    const open = closingLevel(attemptOf(record), 0);
    return this.#membersOf(record).flatMap((member) =>
      isLeaderless(member) || (member.reader.closingLevel ?? 0) >= open ? [] : member,
    );
  }

  /** Whether a partition, by default each, is no longer closed here after a cancellation. */
  isReopened(record: PlacedRecord, partition?: number): boolean {
    const only = partition === undefined ? undefined : groupBetween(record, partition, this.#options.self);
    return !this.#closedMembers(record).some(({ group }) => group === (only ?? group));
  }

  /**
   * Reopens the parents that this replica leads, including those not closed yet: the closing entry may be in flight.
   */
  #reopen(record: PlacedRecord, work: Work): void {
    const closed = this.#closedMembers(record);
    work.isReopened = closed.length === 0;
    for (const member of closed) {
      if (!member.isLeader) continue;
      this.#steps.run(`reopen ${member.group}`, () => submitTo(member, closing(closingLevel(attemptOf(record), 0))));
    }
  }

  /** On the system group's leader, cancels a hold that makes no progress; returns whether it does. */
  #rollsBack(record: PlacedRecord, reports: SplitReports, work: Work, nowMs: number): boolean {
    const { electionMs, logger, store } = this.#options;
    if (reports.keys.length !== work.reports) {
      work.reports = reports.keys.length;
      work.reportedMs = nowMs;
    }
    const learners = toleratesMinority(record) ? [] : (this.#replicas?.learners ?? []);
    if (this.#replicas?.voters.concat(learners).every((id) => this.#options.isUp(id)) === true) work.allUpMs = nowMs;
    const stalledMs = nowMs - work.reportedMs;
    const limitMs = toleratesMinority(record) ? Math.max(ROLLBACK_ELECTING_MS, 2 * electionMs) : ROLLBACK_MS;
    if (!store.leads || !mayCancel(record) || stalledMs < limitMs) return false;
    const awaited = this.awaited(record);
    const down = awaited.filter((id) => !this.#options.isUp(id));
    // The limit also counts from the loss of the link, which may come back, and which a Raft split proceeds without.
    const isLost = down.length > 0 && nowMs - work.allUpMs >= limitMs;
    if (!isLost && stalledMs < ROLLBACK_CONNECTED_MS) return false;
    const missing =
      down.length > 0
        ? `${down.join(', ')} could not be reached`
        : `${awaited.join(', ') || 'the leaders'} made no progress`;
    const reason = `${missing} while writes were held`;
    this.#steps.run(`${record.created}`, async () => {
      if (await store.cancelSplit(record, reason))
        logger.warn('split_rolled_back', { keyspace: record.config.name, reason });
    });
    return true;
  }

  /** Deletes the children of a cancelled split or a damaged copy, once no step is writing them. */
  #discard(record: PlacedRecord, work: Work): void {
    const { created } = record;
    if (work.isDiscarded || [...this.#steps.keys].some((key) => key.startsWith(`${created}/`))) return;
    const { storage, store } = this.#options;
    this.#steps.run(`${created}/discard`, async () => {
      // Persist the cancellation first, or a restart would write the children again; and an outdated record must not
      // delete children that are in use.
      await store.persist();
      if (!(await store.isCurrent(record))) return;
      const stored = new Set(storage.groups());
      const children = preparedGroups(record).filter((group) => stored.has(group));
      for (const member of this.#membersOf(record)) member.forgetWritten();
      await this.#write(children, async () => {
        for (const group of children) await storage.forget(group);
      });
      work.isDiscarded = true;
    });
  }

  /**
   * The copy phase, during which writes continue. The hold begins only when the split can finish with the replicas that
   * are up, and these have their copies.
   */
  #copy(record: PlacedRecord, reports: SplitReports, work: Work, nowMs: number): void {
    const { self, store } = this.#options;
    const { created } = record;
    const hasReported = reports.copied.includes(self);
    const startsAnew = attemptOf(record) > 0 || work.hasMetDamage;
    if (startsAnew && !hasReported && !work.isDiscarded) return this.#discard(record, work);
    // The hold would keep writes waiting until this replica's parents are rebuilt, and then copied in full.
    if (this.#isUnderRepair(record)) return void (work.copiedMs = null);
    // Requests that the last split has left waiting must reach their partitions before those are closed again.
    if (this.#options.isOpening?.(record.config.name) === true) return;
    const { copiedMs } = work;
    if (copiedMs === null || nowMs - copiedMs >= COPY_AGAIN_MS)
      this.#steps.run(`${created}/copy`, () =>
        this.#copyOwn(record, work).catch((error: unknown) => {
          work.hasMetDamage ||= isDamage(error);
          throw error;
        }),
      );
    if (copiedMs !== null && !hasReported) this.#report(record, { kind: 'copied', by: self });
    else if (store.leads && this.#replicas !== null && this.awaited(record).length === 0) {
      this.#steps.run(`${created}`, () => store.replace(record, held(record)));
    }
  }

  #isUnderRepair(record: PlacedRecord): boolean {
    const { self } = this.#options;
    return groupsOfRecord(record).some((_, at) => this.#options.serves?.(groupBetween(record, at, self)) === false);
  }

  /** Whether `replicas` includes every voter that is up. */
  #areAllIn(replicas: readonly ReplicaId[]): boolean {
    const voters = this.#options.clusterMembership()?.voters;
    return voters?.every((id) => replicas.includes(id) || !this.#options.isUp(id)) === true;
  }

  async #copyOwn(record: PlacedRecord, work: Work): Promise<void> {
    const { clock, members, self } = this.#options;
    for (let partition = 0; partition < record.config.partitions; partition++) {
      if (this.#work.get(record.created) !== work) return; // The split has advanced or was cancelled.
      const member = members.get(groupBetween(record, partition, self));
      const children = this.#children(record, partition);
      if (member !== undefined) await this.#write(children.groups, () => precopyChildren(member, children));
    }
    work.copiedMs = clock.monotonicMs();
  }

  #children(record: PlacedRecord, partition: number): ChildOptions {
    const { scheduler, storage } = this.#options;
    const partitions = 2 * record.config.partitions;
    const { hashSeed } = record.config;
    return { storage, scheduler, groups: childGroupsOf(record, partition), partitions, hashSeed, first: 2 * partition };
  }

  /** The hold phase. This replica's keyspaces have held back writes since it applied the record. */
  #advance(record: PlacedRecord, reports: SplitReports, work: Work, nowMs: number): void {
    const heldMs = nowMs - work.sinceMs;
    const isLate = heldMs >= Math.min(HOLDING_GRACE.elections * this.#options.electionMs, HOLDING_GRACE.maxMs);
    const { config, created } = record;
    const { members, self, store } = this.#options;
    const replicas = this.#replicas;
    if (replicas === null) return;
    if (!reports.holding.includes(self) && (isLate || this.#hasNoWritesInFlight(record, heldMs))) {
      this.#report(record, { kind: 'holding', by: self });
    }
    const partitions = Array.from({ length: config.partitions }, (_, partition) => partition);
    if (store.leads && partitions.every((partition) => isReady(record, reports, partition, replicas))) {
      return this.#steps.run(`${created}`, async () => {
        if (await store.replace(record, splitDone(record))) await store.forgetReports(record);
      });
    }
    const mayClose = this.#areAllIn(reports.holding) || isLate;
    if (mayClose) work.takesForwarded = false;
    for (const partition of partitions) {
      const member = members.get(groupBetween(record, partition, self));
      if (member === undefined || (isLeaderless(member) && work.takesForwarded)) continue;
      const step = isLeaderless(member)
        ? this.#leaderless(record, reports, partition, member, holdersOf(record, partition, replicas))
        : this.#ordered(record, reports, partition, member, mayClose);
      if (step !== null) this.#steps.run(`${created}/${partition}`, step);
    }
  }

  /** Whether no earlier write is still in flight to a leader, whose closed group would refuse it. */
  #hasNoWritesInFlight(record: PlacedRecord, heldMs: number): boolean {
    const { forwarded, isRoutingWrites } = this.#options;
    if (isRoutingWrites(record.config.name) || (heldMs < FORWARDED_GRACE_MS && forwarded() > 0)) return false;
    return this.#membersOf(record).every(({ writes }) => writes.pendingWrites === 0);
  }

  #report(record: PlacedRecord, report: SplitReport): void {
    this.#steps.run(`${record.created}/${report.kind}`, () => this.#options.store.report(record, report));
  }

  /** The next hold step for a leaderless partition; null while waiting for other replicas. */
  #leaderless(
    record: PlacedRecord,
    reports: SplitReports,
    partition: number,
    member: LeaderlessMember,
    holders: readonly ReplicaId[],
  ): Step | null {
    const { self, store } = this.#options;
    const { prepared, settled } = reports;
    if (settled[partition]?.includes(self) !== true) {
      if (!isReplicated(member)) return () => member.writes.replicateToAll(dotsOf(member.kv.vector));
      return async () => {
        // Persist the hold first: a write accepted after a restart would be missing from the others' children.
        await store.persist();
        if (isReplicated(member)) await store.report(record, { kind: 'settled', partition, by: self });
      };
    }
    if (this.#isUnbacked(record, partition)) return () => this.#prepareAgain(record, partition, member);
    if (prepared[partition]?.includes(self) === true || !holders.every((id) => settled[partition]?.includes(id)))
      return null;
    return () => this.#prepare(record, partition, member);
  }

  /** The next hold step for a leader-based partition; null while waiting for other replicas. */
  #ordered(
    record: PlacedRecord,
    reports: SplitReports,
    partition: number,
    member: OrderedGroupMember,
    mayClose: boolean,
  ): Step | null {
    const leads = member.isLeader;
    const attempt = attemptOf(record);
    const level = member.reader.closingLevel ?? 0;
    // Either the local record is outdated, which makes the cancellation fail, or the parent was reopened by `kvorum recover`
    // after a hold that the survivor's system group had missed. The cancellation then counts that attempt.
    if (level > closingLevel(attempt, 2))
      return leads ? () => this.#options.store.cancelSplit(record, INTERRUPTED_EARLIER) : null;
    if (level < closingLevel(attempt, 1))
      return leads && mayClose ? () => submitTo(member, closing(closingLevel(attempt, 1))) : null;
    const membership = reports.memberships[partition];
    if (membership === undefined) return leads ? this.#settle(record, partition, member) : null;
    if (this.#isUnbacked(record, partition)) return () => this.#prepareAgain(record, partition, member, membership);
    if (reports.prepared[partition]?.includes(this.#options.self) !== true) {
      return () => this.#prepare(record, partition, member, membership);
    }
    return leads ? this.#finish(record, reports, partition, member) : null;
  }

  #settle(record: PlacedRecord, partition: number, member: OrderedGroupMember): Step | null {
    const { committed, latest } = member.memberships;
    if (committed.index !== latest.index || committed.membership.outgoing.length > 0) return null;
    const writeQuorum = member.engine === 'semisync' ? member.core?.status().writeQuorum : undefined;
    const forced = member.engine === 'semisync' && member.forcedTerm > 0 && { forcedEpoch: member.forcedTerm };
    const membership = { ...committed.membership, ...(writeQuorum !== undefined && { writeQuorum }), ...forced };
    return () => this.#options.store.report(record, { kind: 'membership', partition, membership });
  }

  /** Closes the parent to reads once a majority, including every connected member, has prepared the children. */
  #finish(
    record: PlacedRecord,
    { closed, prepared }: SplitReports,
    partition: number,
    member: OrderedGroupMember,
  ): Step | null {
    if (closed.includes(partition)) return null;
    if (member.reader.closed === 2) return () => this.#options.store.report(record, { kind: 'closed', partition });
    const { voters } = member.memberships.committed.membership;
    const missing = voters.filter((id) => prepared[partition]?.includes(id) !== true);
    const mayMiss = toleratesMinority(record) && 2 * missing.length < voters.length;
    const isEnough = missing.length === 0 || (mayMiss && !missing.some((id) => this.#options.isUp(id)));
    return isEnough ? () => submitTo(member, closing(closingLevel(attemptOf(record), 2))) : null;
  }

  async #prepare(record: PlacedRecord, partition: number, member: AnyMember, membership?: ChildMembers): Promise<void> {
    const { self, store } = this.#options;
    const children = this.#children(record, partition);
    await this.#write(children.groups, async () => {
      await finishChildren(member, membership, children);
      this.#options.onPrepared?.(children.groups);
    });
    await store.report(record, { kind: 'prepared', partition, by: self });
  }

  /** Backs the report of a replaced directory. After a restart the record may be outdated, and the children in use. */
  async #prepareAgain(
    record: PlacedRecord,
    partition: number,
    member: AnyMember,
    membership?: ChildMembers,
  ): Promise<void> {
    const { members, store } = this.#options;
    if ((await store.isCurrent(record)) && members.get(member.group) === member)
      await this.#prepare(record, partition, member, membership);
  }
}

function isConcerned(record: PlacedRecord): boolean {
  return record.splitting !== undefined || cancelledSplitOf(record) !== undefined;
}
