import { assertDefined } from '../../../base/assert.js';
import type { LogIndex, ReplicaId, Term } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Entry } from '../../../engines/entry.js';
import type { EngineMessage } from '../../../engines/messages.js';
import type { Membership, MembershipPair } from '../../../engines/raft/membership.js';
import { ownerOf } from '../../../engines/semisync/ballot.js';
import type { Discarded, SemisyncEffects, SemisyncEvent, SnapshotOrder } from '../../../engines/semisync/events.js';
import { createSemisync } from '../../../engines/semisync/index.js';
import type { SemisyncMessage } from '../../../engines/semisync/messages.js';
import { epochHeaderOf } from '../../../engines/semisync/epoch-header.js';
import type { Semisync, SemisyncStatus } from '../../../engines/semisync/semisync.js';
import type { CheckpointMark } from '../../../storage/storage.js';
import { OrderedMember } from '../ordered/member.js';
import type { ReceivedChunk } from '../ordered/snapshot-receiver.js';
import type { MembershipStatus } from '../raft/membership-effect.js';
import type {
  Failover,
  LostWrites,
  MembershipRequest,
  MembershipResult,
  SemisyncControl,
  StateDigest,
} from '../../router.js';
import { MemberControl } from './control.js';
import { Digests } from './digests.js';
import { DurableGate } from './durable-gate.js';
import { InitialQuorum } from './initial-quorum.js';
import { Failovers } from './failovers.js';
import { MembersPath } from './members-path.js';
import { Memberships } from './membership.js';
import { OperatorPath } from './operator-path.js';
import type { SemisyncMemberOptions } from './options.js';
import { ReadPath } from './read-path.js';
import type { Rejoin } from '../groups.js';
import { quorumOf, reconcile, rejoining } from './recover.js';
import { createSemisyncStats, type SemisyncStats } from './stats.js';
import { WritePath } from './write-path.js';

/** The write quorum with which the engine starts every group, until the log states the configured one. */
const BOOTSTRAP_WRITE_QUORUM = 1;

/** The fields that semisync adds to a snapshot chunk. */
type SnapshotExtra = Pick<SnapshotOrder, 'replaces' | 'forcedTerm'>;

/** A read-only view of the engine. Only the member steps and drains it. */
export type SemisyncCore = Omit<Semisync, 'step' | 'drain'>;

/** One replica's instance of a semisync group. */
export class SemisyncMember extends OrderedMember<SemisyncEvent, SemisyncEffects, SnapshotExtra> {
  readonly engine = 'semisync';
  /** True if the group is a placed partition, whose members are not simply the voters of the cluster. */
  readonly isPlaced: boolean;
  declare readonly stats: SemisyncStats;
  readonly writes: WritePath;
  readonly reads: ReadPath;
  readonly operators: OperatorPath;
  readonly control: SemisyncControl;
  readonly #members: MembersPath;
  protected readonly heartbeatTicks: number;
  /** An operator repeats the commands in a lost-writes file, which records would not allow. */
  protected readonly logsChangeSets = false;
  protected readonly logLostAdvice = 'the replica has lost its promises, and must not take part any more';
  readonly #options: SemisyncMemberOptions;
  readonly #initialQuorum: InitialQuorum;
  readonly #failovers: Failovers;
  readonly #digests: Digests;
  readonly #durable = new DurableGate();
  #memberships: Memberships;
  /** The memberships that `onMembership` last reported. */
  #reported: MembershipPair | null = null;
  #core: Semisync | null;
  /**
   * The newest applied epoch that began with a forced promotion. Session tokens of earlier epochs may belong to a lost
   * history.
   */
  #forcedTerm: Term;
  /** The checkpoint index, below which the engine no longer knows the write quorum changes. */
  #floor: LogIndex;
  #removed = false;
  /** The epoch that this member led as of the last drain; null if it did not lead. */
  #led: Term | null = null;
  #ledSinceMs = 0;
  /** The newest epoch that this member has led since its start. */
  #newestLed: Term | null = null;

  constructor(options: SemisyncMemberOptions) {
    super(options, createSemisyncStats());
    this.#options = options;
    this.isPlaced = options.isPlaced === true;
    this.heartbeatTicks = options.semisync.heartbeatTicks;
    const { clock, group, logger, store, writeQuorum } = options;
    const membership = initialMembership(options);
    this.#memberships = new Memberships(membership);
    this.#forcedTerm = store.mark?.quorum?.forcedTerm ?? (0 as Term);
    this.#floor = this.applied.index;
    this.#core = options.isUnformed === true ? null : createCore(options, membership, this.applied, options.rejoin);
    const step = (event: SemisyncEvent): void => this.step(event);
    const core = (): Semisync | null => this.#core;
    const { stats } = this;
    this.#failovers = new Failovers({ group, store: options.lostWrites, logger, stats, core });
    this.#failovers.onForced(this.#forcedTerm);
    this.#initialQuorum = new InitialQuorum({ group, writeQuorum, logger, core, step, floor: () => this.#floor });
    const shared = {
      self: options.self,
      clock,
      requestTimeoutMs: options.requestTimeoutMs,
      stats,
      step,
      wake: () => options.wake(),
      leader: () => this.#core?.leader ?? null,
      time: this.time,
    };
    this.writes = new WritePath({
      ...shared,
      member: this.haltable,
      compressor: this.compressor,
      pacer: options.pacer,
      executor: this.executor,
      publisher: this.publisher,
      keepAlive: () => options.keepAlive?.(),
      epoch: () => this.#core?.term ?? (0 as Term),
      leaderWaitMs: options.leaderWaitMs,
      ledMs: () => (this.#led === this.#core?.term ? clock.monotonicMs() - this.#ledSinceMs : 0),
      // Until a new leader has applied an entry of its epoch, the executor may hold writes back from the engine's refusal.
      refusal: () =>
        this.#initialQuorum.ensureLogged() ??
        (this.applied.term === this.#core?.term ? null : (this.#core?.shortage() ?? null)),
      read: (waiter, token) => this.reads.leader(waiter, token),
      acksOf: (at) => (this.#core === null || at <= this.#core.commitIndex ? null : this.#core.acksOf(at)),
    });
    this.reads = new ReadPath({
      ...shared,
      started: () => this.started,
      lastIndex: () => this.#core?.lastIndex ?? this.applied.index,
      reader: () => this.reader,
      stalenessMs: () => this.stalenessMs(),
    });
    this.operators = new OperatorPath({
      ...shared,
      group,
      logger,
      core,
      allowAsync: options.semisync.allowAsync,
      members: () => this.memberships.latest.membership.voters.length,
      drainLeader: (onEnd) => this.#drainLeader(onEnd),
      ensureInitialQuorum: () => void this.#initialQuorum.ensureLogged(),
    });
    this.#members = new MembersPath({
      ...shared,
      core,
      memberships: () => this.memberships,
    });
    this.#digests = new Digests({
      clock,
      state: this.applied,
      hold: (task) => this.transfers.hold(task),
      wake: () => options.wake(),
    });
    this.control = new MemberControl(this);
  }

  /** Creates the engine with its initial membership. A former engine has seen no epoch. */
  form(membership: Membership): void {
    this.operators.failPromotions(
      new KvorumError('starting', 'The keyspace is new, and its first members have changed'),
    );
    this.#memberships = new Memberships(membership);
    this.#core = createCore(this.#options, membership, this.applied);
    this.#options.wake();
  }

  #drainLeader(onEnd: () => void): void {
    const leader = this.#core?.leader ?? null;
    if (leader === null || leader === this.#options.self) onEnd();
    else this.drainer.drain(leader, onEnd);
  }

  protected override get ledEpoch(): Term | null {
    return this.#led;
  }

  get endedEpoch(): Term | null {
    return this.#core?.role === 'leader' ? null : this.#newestLed;
  }

  rejoin(rejoin: Rejoin): void {
    this.#memberships = new Memberships(rejoin.founders);
    this.#core = createCore(this.#options, rejoin.founders, this.applied, rejoin);
    this.#options.wake();
  }

  get founders(): Membership {
    return this.#memberships.formed.latest.membership;
  }

  get promotion(): 'auto' | 'manual' {
    return this.#options.semisync.promotion;
  }

  get allowsAsync(): boolean {
    return this.#options.semisync.allowAsync;
  }

  /** The engine; null until the bootstrap is complete. */
  get core(): Semisync | null {
    return this.#core;
  }

  get memberships(): MembershipPair {
    const members = this.#core?.members();
    return members === undefined ? this.#memberships.formed : this.#memberships.of(members);
  }

  get committedMembership(): Membership {
    const { committed, latest } = this.memberships;
    // A former member keeps its slot, and is never added again (rule M3).
    return { ...committed.membership, removed: this.#slots.filter((id) => !latest.membership.voters.includes(id)) };
  }

  get lastLeader(): ReplicaId | null {
    const newest = this.#core?.termOf(this.#core.lastIndex) ?? null;
    return this.leader ?? (newest === null ? null : ownerOf(this.#slots, newest));
  }

  get #slots(): readonly ReplicaId[] {
    return this.#core?.members().latest.members?.slots ?? [];
  }

  get writeQuorum(): number {
    return this.#core?.status().writeQuorum ?? 0;
  }

  /** Any member can be promoted, since it fetches the entries that it lacks. */
  mayHandOverTo(): boolean {
    return true;
  }

  protected override get recordedMemberships(): MembershipPair | null {
    return this.isPlaced ? this.#memberships.formed : null;
  }

  /**
   * Adds or removes a member, at the leader only. Resolves when the group knows the change to be committed, after which
   * a removed member may delete its data.
   */
  changeMembership(
    request: MembershipRequest,
    timeoutMs: number = this.#options.requestTimeoutMs,
  ): Promise<MembershipResult> {
    return this.#members.change(request, timeoutMs);
  }

  /** Whether this leader is sending a snapshot to the replica, or the replica has stored entries beyond `index`. */
  isCatchingUp(peer: ReplicaId, index: LogIndex): boolean {
    return this.transfers.isSendingTo(peer) || (this.#core?.matchOf(peer) ?? 0) > index;
  }

  get membershipStatus(): MembershipStatus {
    if (this.#removed) return 'removed';
    return this.#core?.isMember === true ? 'voter' : 'unknown';
  }

  /** Notes that peers refuse this replica because it was removed from the cluster. */
  onRemoved(): void {
    this.#removed = true;
  }

  get forcedTerm(): Term {
    return this.#forcedTerm;
  }

  /** True if the member keeps up with the leader and has not diverged from its history. */
  override get caughtUp(): boolean {
    return super.caughtUp && this.#core?.status().diverged === false;
  }

  /** True if this member leads and has applied the first entry of its epoch, and so every acknowledged write. */
  get started(): boolean {
    return this.#core !== null && this.#core.role === 'leader' && this.applied.term === this.#core.term;
  }

  get tickMs(): number {
    return this.#options.tickMs;
  }

  /** An upper bound on the staleness of the applied state; Infinity if it is unknown. */
  stalenessMs(): number {
    const { clock, tickMs } = this.#options;
    const ticks = this.#core?.stalenessTicks() ?? Number.POSITIVE_INFINITY;
    return ticks * tickMs + clock.monotonicMs() - this.#options.tickedMs();
  }

  failovers(): readonly Failover[] {
    const core = this.#core;
    if (core === null) return [];
    return this.#failovers.list(core.epochs(), this.#slots, this.newestForcedTerm);
  }

  protected override get newestForcedTerm(): Term {
    return this.#core?.quorumAt(this.#core.lastIndex).forcedTerm ?? (0 as Term);
  }

  protected override onHistoryReplaced(leader: ReplicaId, term: Term): void {
    this.step({ type: 'replaced', leader, term });
  }

  lostWrites(file: string): LostWrites | null {
    return this.#failovers.read(file);
  }

  digestAt(index: LogIndex | null, timeoutMs: number): Promise<StateDigest | null> {
    return this.#digests.at(index, timeoutMs);
  }

  protected onEngineMessage(received: EngineMessage): void {
    const message = received as SemisyncMessage; // The replica delivers only messages of this group's engine.
    this.step({ type: 'message', message });
    if (message.type === 'snapshotChunkResponse') this.transfers.onResponse(message);
  }

  keepAlives(): readonly EngineMessage[] {
    const core = this.#core;
    if (core === null || core.leader === null || !this.isTermDurable(core)) return [];
    const { commitIndex: commit, leader, term } = core;
    const from = this.#options.self;
    if (leader !== from) return [{ type: 'epochHeartbeatResponse', from, to: leader, term, round: 0, clock: 0 }];
    const none = 0 as LogIndex;
    const heartbeat = { from, term, commit, round: 0, acked: none, freshCommit: none, freshClock: 0 };
    return this.peers.map((to) => ({ type: 'epochHeartbeat', to, ...heartbeat }));
  }

  onPeerUp(): void {
    // The engine's next heartbeat or probe reaches the peer anyway.
  }

  onPeerDown(peer: ReplicaId): void {
    this.logCheck.onPeerDown(peer);
    this.step({ type: 'unreachable', peer });
    this.transfers.onUnreachable(peer);
  }

  protected override onTicked(): void {
    // The initial write quorum is logged as soon as a follower is available, not only with the first write.
    if (this.#core?.role === 'leader') this.#initialQuorum.ensureLogged();
    this.#noticeDemotion();
  }

  /**
   * Fails pending writes if the member was deposed since its last drain: their entries may be rolled back, and their
   * replication progress is unknown.
   */
  #noticeDemotion(): void {
    const core = this.#core;
    if (core === null || this.#led === null || (core.role === 'leader' && core.term === this.#led)) return;
    this.executor.checkLeadership();
    this.writes.stopLeading(core.role === 'leader' ? core.term : null);
  }

  protected expire(nowMs: number): void {
    this.#members.check(nowMs);
    this.operators.check(nowMs);
    this.#digests.expire(nowMs);
  }

  protected committedAt(): number {
    return this.writeQuorum + 1;
  }

  protected snapshotTerm(): Term | null {
    return this.#core?.term ?? null;
  }

  protected extraOf({ replaces, forcedTerm }: SnapshotOrder): SnapshotExtra {
    return { replaces, forcedTerm };
  }

  protected inForceAt(index: LogIndex): Pick<CheckpointMark, 'membership' | 'quorum'> {
    const core = assertDefined(this.#core, 'an applied entry came from the engine');
    return { membership: this.#memberships.formed.latest, quorum: core.quorumAt(index) };
  }

  protected override onCheckpointed(index: LogIndex): void {
    this.#floor = index;
  }

  /** Saves rolled-back writes to their file before any record of this drain reaches the WAL (rule Q5). */
  protected override beforePersist({ discarded, persist }: SemisyncEffects): void {
    for (const writes of discarded) this.#keep(writes);
    if (persist !== null) this.#durable.taken(persist.batch);
  }

  #keep(discarded: Discarded): void {
    this.#failovers.keep(discarded, this.#newestLed);
    this.#options.onDiscarded?.(discarded);
  }

  protected takeOutcomes(effects: SemisyncEffects): void {
    const { index } = this.applied;
    this.writes.onOutcomes(effects.proposals, this.passedIndex);
    this.operators.onQuorumOutcomes(effects.quorumChanges);
    for (const outcome of effects.reads) this.reads.onOutcome(outcome, index);
    this.operators.onPromotions(effects.promotions);
    this.#members.onOutcomes(effects.memberChanges);
    const { memberships } = this;
    if (memberships === this.#reported) return;
    this.#reported = memberships;
    this.#options.onMembership();
  }

  protected onChanged(status: SemisyncStatus): void {
    const leads = status.role === 'leader' ? status.term : null;
    if (this.#led !== null && this.#led !== leads) {
      this.writes.stopLeading(leads);
      this.operators.stopLeading();
      this.#members.stopLeading();
      this.reads.stopLeading();
    }
    if (this.#led !== leads) this.#ledSinceMs = this.#options.clock.monotonicMs();
    this.#led = leads;
    this.#newestLed = leads ?? this.#newestLed;
    this.#options.onChanged(status);
  }

  override onPersisted(batch: number): void {
    this.#durable.durable(batch);
    super.onPersisted(batch);
  }

  protected override onEntryApplied(entry: Entry): void {
    if (epochHeaderOf(entry).lossPossible) {
      this.#onForced(entry.term);
      this.applied.kv.onForced();
    }
    if (entry.kind === 'quorum') this.operators.onChanged(entry.index);
    this.#digests.onApplied(entry.index);
  }

  #onForced(epoch: Term): void {
    this.#forcedTerm = epoch;
    this.#failovers.onForced(epoch);
  }

  override apply(): void {
    this.#digests.work();
    super.apply();
  }

  /**
   * A snapshot that replaces a diverged history waits for the hard state, which records across a crash that
   * acknowledged entries may be lost.
   */
  protected override readyToInstall({ replaces = false }: ReceivedChunk): Promise<void> {
    return replaces ? this.#durable.reached() : Promise.resolve();
  }

  protected override replaces({ replaces = false }: ReceivedChunk): boolean {
    return replaces;
  }

  protected installed(mark: CheckpointMark, { replaces = false }: ReceivedChunk): SemisyncEvent {
    const { index, term: indexTerm, termStarts } = mark;
    const quorum = quorumOf(this.group, mark);
    this.#onForced(quorum.forcedTerm);
    this.#digests.onApplied(index);
    return { type: 'snapshotInstalled', index, indexTerm, replaces, quorum, termStarts };
  }

  protected failAll(unknown: KvorumError, certain: KvorumError): void {
    this.operators.failAll(unknown, certain);
    this.#members.failAll(unknown, certain);
    this.#digests.stop();
  }

  override halt(damage: KvorumError, refusal: KvorumError): void {
    super.halt(damage, refusal);
    this.#digests.stop();
  }

  override cancelMaintenance(): void {
    super.cancelMaintenance();
    this.#durable.cancel();
  }

  override async close(): Promise<void> {
    this.#durable.cancel();
    await super.close();
  }
}

/**
 * The initial membership of the group. Once a partition has moved, only the group's own log or checkpoint still records
 * it.
 */
function initialMembership({ group, log, membership, store }: SemisyncMemberOptions): Membership {
  const known = log.recovered.get(group)?.memberships?.committed ?? store.mark?.membership;
  return known === undefined || known.membership.voters.length === 0 ? membership : known.membership;
}

/**
 * Creates the semisync engine. On a replica outside the initial membership, it neither votes nor campaigns until it is
 * invited.
 */
function createCore(
  { group, isFounder = false, log, self, semisync, store }: SemisyncMemberOptions,
  { voters }: Membership,
  applied: { term: Term },
  rejoin?: Rejoin,
): Semisync {
  const isFirst = voters.includes(self);
  const leader = voters.includes(semisync.leader) ? semisync.leader : ([...voters].sort()[0] ?? self);
  const recovered = reconcile(group, log.recovered.get(group), store.mark);
  if (store.mark === null) applied.term = recovered.baseTerm;
  const core = createSemisync({
    ...semisync,
    self,
    members: isFirst ? voters : [],
    isFounder,
    leader,
    writeQuorum: BOOTSTRAP_WRITE_QUORUM,
    recovered,
    ...(rejoin !== undefined && { floor: rejoin.floor, recovered: rejoining(recovered, rejoin, self, isFirst) }),
  });
  // A rebuilt member has the initial membership only in its checkpoint, and would ignore every message without it.
  if (store.mark === null && core.lastIndex > 0 && core.isIntact && core.members().latest.members === null)
    throw new KvorumError('checkpoint_corrupt', `Group ${group}: the checkpoint with the membership is missing`);
  return core;
}
