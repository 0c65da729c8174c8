import type { GroupId, ReplicaId, Revision } from '../../base/brand.js';
import type { Clock } from '../../base/clock.js';
import type { Scheduler } from '../../base/scheduler.js';
import { dotsOf } from '../../engines/leaderless/vector.js';
import type { Membership } from '../../engines/raft/membership.js';
import type { Closing } from '../../kv/types.js';
import type { Storage } from '../../storage/storage.js';
import { isLeaderless, type AnyMember } from '../group-member.js';
import type { LeaderlessMember } from '../leaderless/member.js';
import type { RaftMember } from '../raft/member.js';
import type { SemisyncMember } from '../semisync/member.js';
import { copyHalves, writeHalves, type HalvesOptions } from './halves.js';
import { coreOf, isReplicated } from './move-driver.js';
import { submitTo, type RecordStore } from './record-store.js';
import { groupBetween, groupsOfRecord, halvesOf, type PlacedRecord } from './records.js';
import { held, splitDone } from './split.js';
import type { HalvesMembers, SplitReport, SplitReports } from './split-reports.js';

/** A replica that does not say by then that it holds back writes may be down, or cut off: its clients get an error. */
const AHEAD_MS = 250;
/** A split whose writes have waited for longer lacks a replica. */
const URGENT_MS = 2000;
/** A copy that has been written is brought up to date as often, until all replicas have theirs. */
const COPY_AGAIN_MS = 1000;

export interface SplitterOptions {
  readonly self: ReplicaId;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly store: RecordStore;
  readonly storage: Pick<Storage, 'checkpoint' | 'log'>;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Connected, or this replica itself. */
  isUp(replica: ReplicaId): boolean;
  /** Requests that wait for the answer of another replica. */
  readonly forwarded: () => number;
  /** Who belongs to the cluster; null: not known yet. */
  clusterMembership(): Membership | null;
}

type Step = () => Promise<unknown>;

/** Carries out this replica's part of the splits that the records list (split.ts), step by step as MoveDriver does. */
export class Splitter {
  readonly #options: SplitterOptions;
  readonly #busy = new Set<string>();
  /** When this replica last copied its partitions, by keyspace. */
  readonly #copiedMs = new Map<number, number>();
  /** The groups whose first state is being written: in each set, those of one task. */
  readonly #writing = new Set<readonly GroupId[]>();
  /** When this replica learned that writes are held back, by keyspace. */
  readonly #sinceMs = new Map<number, number>();

  constructor(options: SplitterOptions) {
    this.#options = options;
  }

  /** Writes wait for the next steps. */
  isUrgent(nowMs: number): boolean {
    return [...this.#sinceMs.values()].some((sinceMs) => nowMs - sinceMs < URGENT_MS);
  }

  get writes(): boolean {
    return this.#writing.size > 0;
  }

  /**
   * Whether the first state of the group is being written here. Others may have finished the split without this replica: its member must not
   * begin before, or what it receives would be overwritten.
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
    for (const record of records) {
      const { created, splitting } = record;
      if (splitting?.reports === undefined) {
        this.#copiedMs.delete(created);
        this.#sinceMs.delete(created);
      } else if (splitting.isHeld) this.#advance(record, splitting.reports, nowMs);
      else this.#copy(record, splitting.reports, nowMs);
    }
  }

  /** Writes go on meanwhile. They are held back when every replica that is up has its copy. */
  #copy(record: PlacedRecord, { copied }: SplitReports, nowMs: number): void {
    const { self, store } = this.#options;
    const { created } = record;
    const copiedMs = this.#copiedMs.get(created) ?? Number.NEGATIVE_INFINITY;
    if (nowMs - copiedMs >= COPY_AGAIN_MS) this.#do(`${created}/copy`, () => this.#copyOwn(record));
    if (copiedMs > 0 && !copied.includes(self)) this.#report(record, { kind: 'copied', by: self });
    else if (store.leads && this.#areAllIn(copied)) this.#do(`${created}`, () => store.replace(record, held(record)));
  }

  /** Those that are up. */
  #areAllIn(replicas: readonly ReplicaId[]): boolean {
    const voters = this.#options.clusterMembership()?.voters;
    return voters?.every((id) => replicas.includes(id) || !this.#options.isUp(id)) === true;
  }

  async #copyOwn(record: PlacedRecord): Promise<void> {
    const { clock, members, self } = this.#options;
    for (let partition = 0; partition < record.config.partitions; partition++) {
      const member = members.get(groupBetween(record, partition, self));
      const halves = this.#halves(record, partition);
      if (member !== undefined) await this.#write(halves.groups, () => copyHalves(member, halves));
    }
    this.#copiedMs.set(record.created, clock.monotonicMs());
  }

  #halves(record: PlacedRecord, partition: number): HalvesOptions {
    const { scheduler, storage } = this.#options;
    const partitions = 2 * record.config.partitions;
    const { hashSeed } = record.config;
    return { storage, scheduler, groups: halvesOf(record, partition), partitions, hashSeed, first: 2 * partition };
  }

  /** The keyspaces of this replica hold back writes since it learned of the record. */
  #advance(record: PlacedRecord, reports: SplitReports, nowMs: number): void {
    const { config, created } = record;
    const { members, self, store } = this.#options;
    const sinceMs = this.#sinceMs.get(created) ?? nowMs;
    this.#sinceMs.set(created, sinceMs);
    const isLate = nowMs - sinceMs >= AHEAD_MS;
    if (!reports.holding.includes(self) && (isLate || this.#isQuiet(record))) {
      this.#report(record, { kind: 'holding', by: self });
    }
    const partitions = Array.from({ length: config.partitions }, (_, partition) => partition);
    if (store.leads && partitions.every((partition) => this.#isReady(record, reports, partition))) {
      return this.#do(`${created}`, async () => {
        if (await store.replace(record, splitDone(record))) await store.forgetReports(record);
      });
    }
    const mayClose = this.#areAllIn(reports.holding) || isLate;
    for (const partition of partitions) {
      const member = members.get(groupBetween(record, partition, self));
      if (member === undefined) continue;
      const step = isLeaderless(member)
        ? this.#leaderless(record, reports, partition, member)
        : this.#ordered(record, reports, partition, member, mayClose);
      if (step !== null) this.#do(`${created}/${partition}`, step);
    }
  }

  /** No write that came before is on its way to a leader: a closed group refuses it. */
  #isQuiet(record: PlacedRecord): boolean {
    const { forwarded, members, self } = this.#options;
    const own = groupsOfRecord(record).map((_, partition) => members.get(groupBetween(record, partition, self)));
    return forwarded() === 0 && own.every((member) => (member?.writes.pendingWrites ?? 0) === 0);
  }

  /** In a group without a leader every replica must have its halves: it takes writes as soon as it uses them. */
  #isReady(record: PlacedRecord, { closed, prepared }: SplitReports, partition: number): boolean {
    const { engine } = record.config;
    if (engine !== 'lww' && engine !== 'causal') return closed.includes(partition);
    return this.#haveAll(record, partition, prepared[partition]);
  }

  /** Those that hold the partition. */
  #haveAll({ assignment }: PlacedRecord, partition: number, replicas: readonly ReplicaId[] = []): boolean {
    const holders = assignment?.[partition] ?? this.#options.clusterMembership()?.voters;
    return holders?.every((id) => replicas.includes(id)) === true;
  }

  /** What fails is tried again. */
  #do(key: string, step: Step): void {
    if (this.#busy.has(key)) return;
    this.#busy.add(key);
    void step()
      .catch(() => undefined)
      .then(() => this.#busy.delete(key));
  }

  #report(record: PlacedRecord, report: SplitReport): void {
    this.#do(`${record.created}/${report.kind}`, () => this.#options.store.report(record, report));
  }

  /** Null: others have to do something first. */
  #leaderless(record: PlacedRecord, reports: SplitReports, partition: number, member: LeaderlessMember): Step | null {
    const { self, store } = this.#options;
    const { prepared, settled } = reports;
    if (settled[partition]?.includes(self) !== true) {
      if (!isReplicated(member)) return () => member.writes.spread(dotsOf(member.kv.vector));
      return async () => {
        // It must not take writes after a restart, because others have their halves by then.
        await store.remember();
        if (isReplicated(member)) await store.report(record, { kind: 'settled', partition, by: self });
      };
    }
    if (prepared[partition]?.includes(self) === true || !this.#haveAll(record, partition, settled[partition]))
      return null;
    return () => this.#prepare(record, partition, member);
  }

  /** Null: others have to do something first. */
  #ordered(
    record: PlacedRecord,
    reports: SplitReports,
    partition: number,
    member: RaftMember | SemisyncMember,
    mayClose: boolean,
  ): Step | null {
    const leads = coreOf(member)?.role === 'leader';
    const state = member.reader.closed ?? 0;
    if (state === 0) return leads && mayClose ? () => close(member, 1) : null;
    const membership = reports.memberships[partition];
    if (membership === undefined) return leads ? this.#settle(record, partition, member) : null;
    if (reports.prepared[partition]?.includes(this.#options.self) !== true) {
      return () => this.#prepare(record, partition, member, membership);
    }
    return leads ? this.#finish(record, reports, partition, member) : null;
  }

  #settle(record: PlacedRecord, partition: number, member: RaftMember | SemisyncMember): Step | null {
    const { committed, latest } = member.memberships;
    if (committed.index !== latest.index || committed.membership.outgoing.length > 0) return null;
    const writeQuorum = member.engine === 'semisync' ? member.core?.status().writeQuorum : undefined;
    const membership = { ...committed.membership, ...(writeQuorum !== undefined && { writeQuorum }) };
    return () => this.#options.store.report(record, { kind: 'membership', partition, membership });
  }

  /** The group takes no more reads when a majority has the halves, and every member that could have them soon. */
  #finish(
    record: PlacedRecord,
    { closed, prepared }: SplitReports,
    partition: number,
    member: RaftMember | SemisyncMember,
  ): Step | null {
    if (closed.includes(partition)) return null;
    if (member.reader.closed === 2) return () => this.#options.store.report(record, { kind: 'closed', partition });
    const { voters } = member.memberships.committed.membership;
    const missing = voters.filter((id) => prepared[partition]?.includes(id) !== true);
    // A member of a leader-follower group that has nothing would be taken for one that never started.
    const mayMiss = member.engine === 'raft' && 2 * missing.length < voters.length;
    const isEnough = missing.length === 0 || (mayMiss && !missing.some((id) => this.#options.isUp(id)));
    return isEnough ? () => close(member, 2) : null;
  }

  async #prepare(
    record: PlacedRecord,
    partition: number,
    member: AnyMember,
    membership?: HalvesMembers,
  ): Promise<void> {
    const { self, store } = this.#options;
    const halves = this.#halves(record, partition);
    await this.#write(halves.groups, () => writeHalves(member, membership, halves));
    await store.report(record, { kind: 'prepared', partition, by: self });
  }
}

/** Changes nothing but that: the operation has a condition that does not hold. */
function close(member: RaftMember | SemisyncMember, closes: Closing): Promise<unknown> {
  const nothing = { op: 'delete', key: '\0', condition: { kind: 'revision', revision: 0 as Revision } } as const;
  return submitTo(member, { operations: [nothing], closes });
}
