/**
 * Finds dead replicas, and has their partitions copied elsewhere (`repair.deadAfterMs`).
 *
 * Every replica reports to the system group the voters with which it has no link. The leader declares a voter dead when
 * all connected voters, a majority, have reported it for the whole time, so that one bad link moves nothing. The time
 * counts on the leader's clock and begins anew with each leader.
 */
import type { GroupId, ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { hasLeader } from '../../../base/engines.js';
import type { Logger } from '../../../base/logger.js';
import type { Candidate } from '../../../cluster/planner/types.js';
import type { Topology } from '../../../config/topology.js';
import type { Operation } from '../../../kv/types.js';
import { ENGINE_CAPABILITIES } from '../../capabilities.js';
import type { AnyMember } from '../../groups/any-member.js';
import type { RaftMember } from '../../groups/raft/member.js';
import type { DeadReplica, Downtime, StayReason } from '../../system-control.js';
import {
  putDeadList,
  downtimeEnded,
  linkReport,
  partitionKey,
  readDead,
  readDowntime,
  readLinkReport,
  type StoredDowntime,
} from './absences.js';
import { stranded } from './moves.js';
import { submitTo, type RecordStore } from '../metadata/record-store.js';
import { groupBetween, readDrained, type PlacedRecord } from '../metadata/records.js';
import { hasQuorum, planRepair, type Liveness } from './repair-plan.js';
import { mayCancel } from '../splits/split.js';
import { Steps } from '../metadata/steps.js';
import { departing, readIntents } from '../members/intents.js';

/** The most that one interval counts. A longer one is a pause of this process, in which it has observed nothing. */
const INTERVAL_MS_MAX = 2000;
/** A lost link is reported after this time, or after a quarter of `deadAfterMs`, so that a restart causes no writes. */
const REPORT_MS_MAX = 5000;

export interface DeadReplicasOptions {
  readonly system: RaftMember;
  readonly store: RecordStore;
  readonly self: ReplicaId;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly clock: Clock;
  readonly topology: Pick<Topology, 'repair'>;
  readonly logger: Logger;
  /** Whether the replica is connected; true for this replica itself. */
  isUp(replica: ReplicaId): boolean;
  /** The cluster's voters. */
  candidates(): readonly Candidate[];
  awaitedBySplit(record: PlacedRecord): readonly ReplicaId[];
}

export class DeadReplicas {
  readonly #options: DeadReplicasOptions;
  readonly #steps: Steps;
  /** For how long this replica has had no link with each voter. */
  #unlinkedMs = new Map<ReplicaId, number>();
  /** On the leader: for how long all connected voters have reported each voter. */
  #absentMs = new Map<ReplicaId, number>();
  /** On the leader: the replicas that have been absent during their announced downtime. */
  readonly #stopped = new Set<ReplicaId>();
  /** The downtime that this replica found for itself at its start; undefined until it has caught up. */
  #ownDowntime: StoredDowntime | null | undefined;
  #term = 0;
  #checkedMs: number | null = null;

  constructor(options: DeadReplicasOptions) {
    this.#options = options;
    this.#steps = new Steps(options.logger, 'move_step_failed');
  }

  /** The replicas that the leader has declared dead. */
  get ids(): readonly ReplicaId[] {
    return readDead(this.#options.system.reader);
  }

  get downtimes(): readonly Downtime[] {
    return this.#voters.flatMap((replica) => {
      const downtime = readDowntime(this.#options.system.reader, replica);
      return downtime === undefined ? [] : { replica, untilMs: downtime.untilMs };
    });
  }

  /** The dead replicas, and what becomes of their partitions. */
  describe(records: readonly PlacedRecord[]): readonly DeadReplica[] {
    if (this.ids.length === 0) return [];
    const liveness = this.#liveness();
    const plans = records.filter(isPlaced).map((record) => ({ record, ...planRepair(record, liveness) }));
    return liveness.dead.map((replica) => {
      let moving = 0;
      const staying = plans.flatMap(({ record, staying: all }) => {
        const counts = new Map<StayReason, number>();
        for (const [partition, holders] of (record.assignment ?? []).entries()) {
          const planned = all.find((each) => each.partition === partition && each.replica === replica)?.reason;
          if (planned === undefined && !holders.includes(replica)) continue;
          const reason = planned ?? (hasQuorum(record, partition, liveness) ? null : 'no_quorum');
          if (reason === null) moving++;
          else counts.set(reason, (counts.get(reason) ?? 0) + 1);
        }
        return [...counts].map(([reason, partitions]) => ({ keyspace: record.config.name, partitions, reason }));
      });
      return { replica, moving, staying };
    });
  }

  /** Returns a test for the partitions that have a dead holder and no quorum, whose moves cannot advance. */
  stuck(): (record: PlacedRecord, partition: number) => boolean {
    if (this.ids.length === 0) return () => false;
    const liveness = this.#liveness();
    return (record, partition) =>
      record.assignment?.[partition]?.some((id) => liveness.dead.includes(id)) === true &&
      !hasQuorum(record, partition, liveness);
  }

  /** The holders that the source of a leaderless move need not wait for, if the others suffice: dead, or departing and down. */
  excused(record: PlacedRecord, partition: number): readonly ReplicaId[] {
    const absent = departing(readIntents(this.#options.system.reader)).filter((id) => !this.#options.isUp(id));
    const ids = [...this.ids, ...absent];
    return ids.length > 0 && hasQuorum(record, partition, this.#liveness()) ? ids : [];
  }

  check(records: readonly PlacedRecord[], nowMs: number): void {
    const elapsedMs = Math.min(nowMs - (this.#checkedMs ??= nowMs), INTERVAL_MS_MAX);
    this.#checkedMs = nowMs;
    const { store, system, topology } = this.#options;
    if (!store.leads || system.raft.term !== this.#term) {
      this.#term = system.raft.term;
      this.#absentMs.clear();
      this.#stopped.clear();
    }
    const placed = records.filter(isPlaced);
    const watched = topology.repair.deadAfterMs > 0 && placed.length > 0 ? this.#voters : [];
    const unlinked = watched.filter((id) => !this.#options.isUp(id));
    this.#unlinkedMs = advanced(this.#unlinkedMs, unlinked, elapsedMs);
    if (!system.caughtUp) return;
    this.#report(placed);
    this.#endOwnDowntime();
    if (!store.leads) return;
    const absent = this.#agreedAmong(unlinked);
    this.#endDowntimes(absent);
    if (this.#declare(absent, elapsedMs)) for (const record of placed) this.#repair(record);
  }

  get #voters(): readonly ReplicaId[] {
    return this.#options.candidates().map(({ id }) => id);
  }

  #liveness(): Liveness {
    const { reader } = this.#options.system;
    const isUp = (id: ReplicaId): boolean => this.#options.isUp(id);
    const led = new Set(this.#voters.filter(isUp).flatMap((id) => readLinkReport(reader, id).leads));
    return {
      dead: this.ids,
      voters: this.#options.candidates(),
      drained: [...readDrained(reader), ...departing(readIntents(reader))],
      led,
      isUp,
    };
  }

  #report(records: readonly PlacedRecord[]): void {
    const { self, system, topology } = this.#options;
    const stored = readLinkReport(system.reader, self);
    const afterMs = Math.min(REPORT_MS_MAX, topology.repair.deadAfterMs / 4);
    // A report outlasts a restart of this replica, which would otherwise begin the leader's count anew.
    const unreachable = [...this.#unlinkedMs].flatMap(([id, forMs]) =>
      forMs >= afterMs || stored.unreachable.includes(id) ? id : [],
    );
    const leads = unreachable.length === 0 ? [] : records.flatMap((record) => this.#ledWithout(record, unreachable));
    const report = { unreachable, leads };
    if (JSON.stringify(report) !== JSON.stringify(stored)) this.#submit('report', linkReport(self, report));
  }

  /** Only a semisync group's own leader knows whether it works: promotion may be manual, and the write quorum changes. */
  #ledWithout(record: PlacedRecord, unreachable: readonly ReplicaId[]): readonly string[] {
    const { members, self } = this.#options;
    if (record.config.engine !== 'semisync') return [];
    return (record.assignment ?? []).flatMap((holders, partition) => {
      if (!holders.some((id) => unreachable.includes(id))) return [];
      const member = members.get(groupBetween(record, partition, self));
      return member !== undefined && hasLeader(member) && member.canCommit ? partitionKey(record, partition) : [];
    });
  }

  /** The replicas that all connected voters report; none unless these are a majority. */
  #agreedAmong(unlinked: readonly ReplicaId[]): readonly ReplicaId[] {
    const voters = this.#voters;
    const connected = voters.filter((id) => this.#options.isUp(id));
    if (unlinked.length === 0 || 2 * connected.length <= voters.length) return [];
    const reports = connected.map((id) => readLinkReport(this.#options.system.reader, id));
    return unlinked.filter((id) => reports.every(({ unreachable }) => unreachable.includes(id)));
  }

  /** A replica that starts is back, even if it was gone too briefly for the leader to notice. */
  #endOwnDowntime(): void {
    const { self, system } = this.#options;
    const downtime = readDowntime(system.reader, self) ?? null;
    if (this.#ownDowntime === undefined) this.#ownDowntime = downtime;
    if (downtime !== null && downtime.revision === this.#ownDowntime?.revision) this.#end(self, downtime, 'returned');
  }

  #endDowntimes(absent: readonly ReplicaId[]): void {
    const { clock, system } = this.#options;
    for (const replica of this.#voters) {
      const downtime = readDowntime(system.reader, replica);
      if (downtime === undefined) this.#stopped.delete(replica);
      else if (clock.wallMs() >= downtime.untilMs) this.#end(replica, downtime, 'expired');
      else if (absent.includes(replica)) this.#stopped.add(replica);
      else if (this.#stopped.has(replica) && this.#options.isUp(replica)) this.#end(replica, downtime, 'returned');
    }
  }

  #end(replica: ReplicaId, { revision }: StoredDowntime, reason: 'expired' | 'returned'): void {
    this.#submit(`downtime/${replica}`, downtimeEnded(replica, revision), () =>
      this.#options.logger.info('downtime_ended', { peer: replica, reason }),
    );
  }

  /** Updates the list of dead replicas; returns whether the stored list is right. */
  #declare(absent: readonly ReplicaId[], elapsedMs: number): boolean {
    const { logger, system, topology } = this.#options;
    const { deadAfterMs } = topology.repair;
    const unannounced = absent.filter((id) => readDowntime(system.reader, id) === undefined);
    this.#absentMs = advanced(this.#absentMs, unannounced, elapsedMs);
    const before = this.ids;
    const dead = [...this.#absentMs].flatMap(([id, forMs]) => (forMs >= deadAfterMs || before.includes(id) ? id : []));
    const added = dead.filter((id) => !before.includes(id));
    if (added.length === 0 && dead.length === before.length) return true;
    this.#submit('dead', putDeadList(dead), () => {
      for (const peer of added) logger.warn('replica_dead', { peer, afterMs: deadAfterMs });
      for (const peer of before.filter((id) => !dead.includes(id) && this.#options.isUp(id)))
        logger.info('replica_returned', { peer, detail: 'What has moved stays; `kvorum rebalance` evens the load' });
    });
    return false;
  }

  #repair(record: PlacedRecord): void {
    if (this.ids.length === 0 && record.repairs === undefined) return;
    this.#steps.run(`repair/${record.created}`, () => this.#strand(record) ?? this.#retarget(record));
  }

  /** Takes the dead sources of leaderless moves out of their groups. */
  #strand(record: PlacedRecord): Promise<unknown> | null {
    const { store } = this.#options;
    if (ENGINE_CAPABILITIES[record.config.engine].order) return null;
    const moves = (record.moves ?? []).filter(
      ({ from, partition, to }) =>
        from !== null && this.excused(record, partition).includes(from) && (to === null || this.#options.isUp(to)),
    );
    if (moves.length === 0) return null;
    return store.replace(record, stranded(record, moves));
  }

  #retarget(record: PlacedRecord): Promise<unknown> | null {
    const { logger, store } = this.#options;
    const { next } = planRepair(record, this.#liveness());
    if (next === null) return null;
    if (record.splitting !== undefined) {
      // A split that waits for a dead replica would keep the partitions short of a copy for ever.
      const awaited = this.#options.awaitedBySplit(record).find((id) => this.ids.includes(id));
      return awaited !== undefined && mayCancel(record) ? store.cancelSplit(record, `${awaited} is dead`) : null;
    }
    const fields = { keyspace: record.config.name, dead: this.ids, moves: next.repairs?.length ?? 0 };
    return store.replace(record, next).then((isDone) => isDone && logger.info('moves_planned', fields));
  }

  /** Submits a change unless one of the same `step` is under way. The next check repeats one that has failed. */
  #submit(step: string, operation: Operation, then?: () => void): void {
    this.#steps.run(step, () => submitTo(this.#options.system, { operations: [operation] }).then(then));
  }
}

function isPlaced({ assignment }: PlacedRecord): boolean {
  return assignment !== undefined;
}

/** Adds `elapsedMs` to the durations of `ids`, and forgets the others. A new id begins at 0. */
function advanced(
  durations: ReadonlyMap<ReplicaId, number>,
  ids: readonly ReplicaId[],
  elapsedMs: number,
): Map<ReplicaId, number> {
  return new Map(ids.map((id) => [id, (durations.get(id) ?? -elapsedMs) + elapsedMs]));
}
