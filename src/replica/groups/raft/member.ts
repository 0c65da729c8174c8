import { assert } from '../../../base/assert.js';
import type { LogIndex, ReplicaId, Term } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { RaftStatus } from '../../../engines/engine.js';
import type { RaftEffects, RaftEvent, RaftOptions } from '../../../engines/raft/events.js';
import { createRaft, type Raft } from '../../../engines/raft/index.js';
import {
  UNKNOWN_MEMBERSHIP,
  type Membership,
  type MembershipPair,
  type PlacedMembership,
} from '../../../engines/raft/membership.js';
import type { ForwardProposal, RaftMessage } from '../../../engines/raft/messages.js';
import { majorityOf } from '../../../engines/raft/quorum.js';
import type { EngineMessage } from '../../../engines/messages.js';
import { validateBatch } from '../../../state-machine/index.js';
import type { CheckpointMark } from '../../../storage/storage.js';
import { isRequest } from '../execution/request.js';
import { OrderedMember } from '../ordered/member.js';
import type { OrderedMemberOptions } from '../ordered/parts.js';
import type { ReceivedChunk } from '../ordered/snapshot-receiver.js';
import type { MembershipRequest, MembershipResult } from '../../router.js';
import { createMemberStats } from '../common/stats.js';
import { LeaderProgress } from './leader-progress.js';
import { LostHistoryWatch } from './lost-history.js';
import type { MemberOutput } from '../group-member.js';
import { MembershipDriver } from './membership-driver.js';
import type { Refusal, MembershipStatus } from './membership-effect.js';
import { ReadPath } from './read-path.js';
import type { Rejoin } from '../groups.js';
import { reconcile, rejoining } from './recover.js';
import type { SharedReadRounds } from './shared-read-rounds.js';
import { WritePath } from './write-path.js';

/** Raft adds no fields to a snapshot chunk. */
const NOTHING = {};
const LEASE_READ: RaftEvent = { type: 'leaseRead' };

export interface MemberOptions extends OrderedMemberOptions {
  readonly membership: Membership;
  /** The engine's options, except for its identity and its recovered state. */
  readonly raft: Omit<RaftOptions, 'self' | 'membership' | 'recovered'>;
  /** The read rounds of the replica's partitions; absent for an unpartitioned keyspace. */
  readonly readRounds?: Pick<SharedReadRounds, 'ask'> | undefined;
  /** The ticks by which the engine is behind the clock; they count against its lease (rule L6). */
  uncountedTicks(): number;
  /** Stops the replica like `onFailed`, but first sends this member's pending messages. */
  onFailedAfterNotice(error: KvorumError): void;
  /** Called when the role, term or leader has changed. */
  onChanged(status: RaftStatus): void;
  /**
   * Called when the effective membership changes (by an append, a truncation or a snapshot), and when it is committed
   * (rule M2).
   */
  onMembership(placed: PlacedMembership): void;
  /**
   * The data directory identity from a peer's handshake (rule M4); null if the peer is not connected or has no storage.
   */
  folderOf?(peer: ReplicaId): string | null;
  /** The data directories under which any group knows a peer; empty for a replica that has never been a voter. */
  boundFoldersOf?(peer: ReplicaId): readonly string[];
}

/** One replica's instance of a raft group. */
export class RaftMember extends OrderedMember<RaftEvent, RaftEffects, object> {
  readonly engine = 'raft';
  readonly writeQuorum = 0;
  /** True for a placed partition, whose members follow its assignment and not the cluster's membership. */
  readonly isPlaced: boolean;
  readonly writes: WritePath;
  readonly reads: ReadPath;
  readonly progress: LeaderProgress;
  protected readonly heartbeatTicks: number;
  protected readonly logsChangeSets = true;
  protected readonly logLostAdvice =
    'remove the replica from the cluster and add a new one with an empty data directory';
  readonly #options: MemberOptions;
  #raft: Raft;
  readonly #membership: MembershipDriver;
  readonly #lostHistory: LostHistoryWatch;
  /** The saturation that the engine was last told of. */
  #isSaturated = false;
  #isCommitWanted = false;
  /** The persists in flight, and those of them that a replaced engine has issued, which complete first. */
  #persists = 0;
  #formerPersists = 0;

  constructor(options: MemberOptions) {
    super(options, createMemberStats());
    this.#options = options;
    this.isPlaced = options.raft.returns === true;
    this.heartbeatTicks = options.raft.heartbeatTicks;
    this.#raft = this.#createRaft(options.membership, options.rejoin);
    this.progress = new LeaderProgress({
      self: options.self,
      clock: options.clock,
      raft: () => this.#raft,
      isUp: (peer) => options.isUp(peer),
      send: (message) => options.send(message),
      sendToAll: () => this.sendToAll(),
    });
    const shared = {
      clock: options.clock,
      requestTimeoutMs: options.requestTimeoutMs,
      stats: this.stats,
      step: (event: RaftEvent) => this.step(event),
      wake: () => options.wake(),
      time: this.time,
      noLeader: () => noLeader(this.#raft.leader, options.self),
    };
    this.writes = new WritePath({
      self: options.self,
      member: this.haltable,
      prng: options.raft.prng,
      compressor: this.compressor,
      pacer: options.pacer,
      executor: this.executor,
      publisher: this.publisher,
      keepAlive: () => options.keepAlive?.(),
      leaderWaitMs: options.leaderWaitMs,
      target: () => ({ leader: this.#raft.leader, term: this.#raft.term }),
      read: (waiter, token) => this.reads.read(waiter, token, false),
      ...shared,
    });
    this.reads = new ReadPath({
      leaseValid: () => this.leaseValid,
      onLeaseRead: () => this.#raft.step(LEASE_READ),
      isCurrent: () => (this.#raft.unconfirmedReadIndex ?? Number.POSITIVE_INFINITY) <= this.applied.index,
      reader: () => this.reader,
      // The answer to a shared round bypasses the log check, so a follower needs a leader that has passed it.
      share: (id) =>
        (this.#raft.role === 'leader' || this.logCheck.peer !== null) && options.readRounds?.ask(this, id) === true,
      ...shared,
    });
    this.#membership = new MembershipDriver({
      group: options.group,
      self: options.self,
      codec: options.raft.codec,
      returns: this.isPlaced,
      volatile: options.raft.volatile === true,
      logger: options.logger,
      raft: () => this.#raft,
      folderOf: (peer) => options.folderOf?.(peer) ?? null,
      boundFoldersOf: (peer) => options.boundFoldersOf?.(peer) ?? [],
      onMembership: (placed) => options.onMembership(placed),
      onRemoved: (error) => {
        this.writes.refuseParked(error);
        this.reads.refuseRetried(error);
      },
      ...shared,
    });
    this.#lostHistory = new LostHistoryWatch(options);
  }

  #createRaft(membership: Membership, rejoin?: Rejoin): Raft {
    const { group, log, raft, self, store } = this.#options;
    const recovered = reconcile(group, log.recovered.get(group), store.mark);
    // A member that rejoins may have applied its recovered log already.
    if (store.mark === null && this.applied.index === 0) this.applied.term = recovered.baseTerm;
    const options = { self, membership, recovered, ...raft };
    return createRaft(rejoin === undefined ? options : rejoining(options, rejoin));
  }

  /**
   * Recreates the engine with another initial membership. The former engine has at most taken part in pre-votes, so
   * only those and its queue of reads are lost.
   */
  form(membership: Membership): void {
    const output = this.drain();
    assert(
      output === null || (output.persist === null && (output.messages.length === 0 || this.#raft.term === 0)),
      'the former engine has promised nothing',
    );
    this.#replaceEngine(this.#createRaft(membership));
  }

  rejoin(rejoin: Rejoin): void {
    this.#replaceEngine(this.#createRaft(rejoin.founders, rejoin));
  }

  get founders(): Membership {
    const { index, membership } = this.#raft.committedMembership;
    return index === 0 ? membership : UNKNOWN_MEMBERSHIP;
  }

  #replaceEngine(raft: Raft): void {
    this.#raft = raft;
    this.#formerPersists = this.#persists;
    this.#isSaturated = false;
    this.#membership.refresh();
    this.reads.onEngineReplaced();
    this.#options.wake();
  }

  /** The engine, under the name that a semisync member has for it. */
  get core(): Raft {
    return this.#raft;
  }

  /** A read-only view of the engine. Only the member steps and drains it. */
  get raft(): Omit<Raft, 'step' | 'drain'> {
    return this.#raft;
  }

  /** True while a lease read would be served at once: no other leader can exist (rules L4, L6). */
  get leaseValid(): boolean {
    return this.#raft.leaseValid(this.#options.uncountedTicks());
  }

  /** The committed membership and the effective one. */
  get memberships(): MembershipPair {
    return this.#membership.memberships;
  }

  get committedMembership(): Membership {
    return this.memberships.committed.membership;
  }

  get lastLeader(): ReplicaId | null {
    return this.#raft.leader;
  }

  mayHandOverTo(peer: ReplicaId): boolean {
    return this.#raft.keepsUp(peer);
  }

  /** This replica's role in the membership: `unknown` until it is added, `removed` once it takes no part. */
  get membershipStatus(): MembershipStatus {
    return this.#membership.status;
  }

  /** Notes that peers refuse this replica because it was removed from the cluster. */
  onRemoved(): void {
    this.#membership.onReportedRemoved();
  }

  /** Requests a membership change, and resolves when it is committed. */
  changeMembership(
    request: MembershipRequest,
    timeoutMs: number = this.#options.requestTimeoutMs,
  ): Promise<MembershipResult> {
    return this.#membership.change(request, timeoutMs);
  }

  protected onEngineMessage(received: EngineMessage): void {
    if (received.type === 'progress') return this.progress.onMessage(received);
    const message = received as RaftMessage; // The handshake and the placement ensure that all members of a group run one engine.
    if (message.type === 'forwardProposal') {
      this.#onForward(message);
      return;
    }
    if (message.type === 'appendResponse') {
      if (message.wantsCommit === true) this.step({ type: 'expedite', peer: message.from });
      return this.#stepQuietly({ type: 'message', message });
    }
    if (message.type === 'readIndexRequest' && !this.#logExpiries()) return; // The follower will repeat its request.
    this.step({ type: 'message', message });
    if (message.type === 'snapshotChunkResponse') this.transfers.onResponse(message);
  }

  /**
   * Steps an event that often has no effect, and then requests no turn: with many groups, empty drains cost as much as
   * the work itself.
   */
  #stepQuietly(event: RaftEvent): void {
    if (this.closed) return;
    const raft = this.#raft;
    const wasQuiescent = raft.quiescent;
    raft.step(event);
    if (wasQuiescent || raft.hasEffects || this.levels.waiting > 0) this.#options.wake();
  }

  override onPersisted(batch: number): void {
    this.#persists--;
    if (this.#formerPersists > 0) this.#formerPersists--;
    else this.#stepQuietly({ type: 'persisted', batch });
  }

  /** Makes reads wait for the expiry of the keys that are due. Returns false if the engine refuses that entry now. */
  #logExpiries(): boolean {
    const behind = this.time.isBehind();
    if (behind === true) this.step({ type: 'holdReads' });
    return behind !== null;
  }

  readIndexFor(follower: ReplicaId, known: LogIndex): LogIndex | null {
    const index = this.#logExpiries() ? this.#raft.unconfirmedReadIndex : null;
    if (index !== null && index > known) this.step({ type: 'expedite', peer: follower });
    return index;
  }

  onSharedRound(id: number, index: LogIndex | null): void {
    if (index === null) this.step({ type: 'readIndex', id, lease: false });
    else this.reads.onOutcome({ id, index, refused: null, lease: false }, this.applied.index);
  }

  override tick(ticks: number, nowMs: number): void {
    if (ticks > 1) this.#raft.step({ type: 'overdue', ticks: Math.min(ticks, this.heartbeatTicks) - 1 });
    super.tick(ticks, nowMs);
  }

  protected override onTicked(): void {
    this.#isCommitWanted = this.feed.hasListeners;
    const isSaturated = this.#options.pacer?.isSaturated === true;
    if (isSaturated !== this.#isSaturated) this.#raft.step({ type: 'saturated', isSaturated });
    this.#isSaturated = isSaturated;
  }

  /**
   * Handles a follower's proposal. One for an older term is refused here: the engine would drop it as a possible
   * duplicate, but peer links never duplicate (transport.ts), so it was never appended and the sender may propose it
   * again.
   */
  #onForward(message: ForwardProposal): void {
    const change = message.kind === 'membership' ? this.#membership.decode(message.payload) : null;
    const { kind, payload } = message;
    // A batch that does not decode would stop every replica when it is applied. The executor checks a request itself.
    if (kind === 'membership' ? change === null : !isRequest(payload) && !validateBatch(payload)) {
      this.#onMalformed(message);
    } else if (message.term < this.#raft.term) {
      this.#refuseForward(message, 'not_leader');
    } else if (change === null) {
      this.#proposeForwarded(message);
    } else {
      const completed = this.#membership.complete(change);
      if (typeof completed === 'string') this.#refuseForward(message, completed);
      else {
        this.#appendForwarded(message, this.#membership.encode(completed));
      }
    }
  }

  #proposeForwarded(message: ForwardProposal): void {
    const { from, payload, term } = message;
    // A member that does not lead the message's term leaves the refusal to the engine, which also adopts a newer term.
    if (term > this.#raft.term || this.#raft.role !== 'leader') return this.#appendForwarded(message, payload);
    if (this.disks?.admitsForwarded(payload, from) === false) return this.#refuseForward(message, 'busy');
    this.executor.propose({
      from,
      payload,
      submit: (entry) => this.#appendForwarded(message, entry),
      decline: (reason) => this.#refuseForward(message, reason),
      expedite: () => this.step({ type: 'expedite', peer: from }),
      onMalformed: () => this.#onMalformed(message),
    });
  }

  #onMalformed({ from }: ForwardProposal): void {
    this.#options.logger.warn('forwarded_batch_refused', { group: this.group, from });
  }

  #appendForwarded({ type, from, to, term, id, kind }: ForwardProposal, payload: Uint8Array): void {
    this.step({ type: 'message', message: { type, from, to, term, id, kind, payload } });
  }

  #refuseForward({ from, id, term }: ForwardProposal, refused: Refusal): void {
    if (this.closed) return;
    this.#options.send({
      type: 'forwardProposalResponse',
      from: this.#options.self,
      to: from,
      term, // The sender's term is echoed, because this member's may not be durable yet (rule R3).
      id,
      refused,
      index: 0 as LogIndex,
      entryTerm: 0 as Term,
    });
  }

  keepAlives(): readonly EngineMessage[] {
    const { leader, quiescent, term } = this.#raft;
    // Link pings cover a quiescent group.
    if (leader === null || quiescent || !this.isTermDurable(this.#raft)) return [];
    const from = this.#options.self;
    if (leader !== from) return [{ type: 'heartbeatResponse', from, to: leader, term, readRound: 0 }];
    return this.peers.map((to) => ({ type: 'heartbeat', from, to, term, commit: 0 as LogIndex, readRound: 0 }));
  }

  onPeerUp(peer: ReplicaId): void {
    this.step({ type: 'reachable', peer });
  }

  onPeerDown(peer: ReplicaId): void {
    this.logCheck.onPeerDown(peer);
    this.writes.onPeerDown(peer);
    this.#membership.onPeerDown(peer);
    this.step({ type: 'unreachable', peer });
    this.transfers.onUnreachable(peer);
  }

  onSilent(peer: ReplicaId, ticks: number): void {
    if (this.#raft.quiescent) this.step({ type: 'silent', peer, ticks });
  }

  /** Resets the progress of the learner `peer`, which has lost its data directory and so its acknowledged entries. */
  onDirectoryReplaced(peer: ReplicaId): void {
    this.step({ type: 'unreachable', peer, directoryReplaced: true });
  }

  /**
   * While clients wait for changes at a follower, its acknowledgements ask for a commit notice. For listeners that are not
   * urgent, only the first one after a tick asks, so that the leader defers no entry for longer than a tick.
   */
  override drain(): MemberOutput | null {
    const output = super.drain();
    if (output !== null && output.persist !== null) this.#persists++;
    if (output === null || output.afterPersist.length === 0 || !(this.#isCommitWanted || this.feed.isUrgent))
      return output;
    this.#isCommitWanted = false;
    const afterPersist = output.afterPersist.map((message) =>
      message.type === 'appendResponse' ? { ...message, wantsCommit: true } : message,
    );
    return { ...output, afterPersist };
  }

  override apply(): void {
    super.apply();
    if (this.levels.waiting > 0) this.sendToAll();
  }

  /** Suspends deferred replication, because a client waits for more members than a quorum. */
  sendToAll(): void {
    if (this.closed) return;
    this.#raft.step({ type: 'sendToAll' });
    if (this.#raft.hasEffects) this.#options.wake(); // An unconditional wake would make each turn schedule the next.
  }

  override onDropped(message: EngineMessage): void {
    if (message.type === 'forwardProposal') this.step({ type: 'forwardDropped', id: message.id });
    else super.onDropped(message);
  }

  override get quiescent(): boolean {
    return super.quiescent && !this.#membership.hasPending;
  }

  protected override get pollsRequests(): boolean {
    const { reads, writes } = this;
    if (writes.hasParked || writes.deferredEntries > 0 || writes.hasReadsToHandOver || reads.hasRetries) return true;
    return this.#isSaturated && (this.hasRequests || this.awaitsAnswers);
  }

  get awaitsAnswers(): boolean {
    return this.#raft.awaitsAnswers;
  }

  protected expire(): void {
    this.#membership.check();
  }

  protected committedAt(): number {
    return majorityOf(this.#raft.membership.membership.voters);
  }

  protected snapshotTerm(): Term | null {
    return this.#raft.role === 'leader' ? this.#raft.term : null;
  }

  protected extraOf(): object {
    return NOTHING;
  }

  protected inForceAt(index: LogIndex): Pick<CheckpointMark, 'membership'> {
    return { membership: this.#raft.membershipAt(index) };
  }

  protected takeOutcomes(effects: RaftEffects): void {
    const { index } = this.applied;
    if (effects.proposals.length > 0) this.writes.onOutcomes(effects.proposals, this.passedIndex);
    for (const outcome of effects.reads) this.reads.onOutcome(outcome, index);
    this.#membership.take(effects);
  }

  protected onChanged(status: RaftStatus): void {
    this.writes.onTerm(status.term);
    this.#membership.onTerm(status.term);
    this.#options.onChanged(status);
    if (!this.#raft.logLost) this.#lostHistory.check(this.#raft.lostHistory);
  }

  protected installed(
    { index, membership, term: indexTerm, termStarts }: CheckpointMark,
    { from }: ReceivedChunk,
  ): RaftEvent {
    this.writes.onSnapshotInstalled(index, indexTerm);
    return { type: 'snapshotInstalled', from, index, indexTerm, membership, termStarts };
  }

  protected failAll(unknown: KvorumError, certain: KvorumError): void {
    this.#membership.failAll(unknown, certain);
  }
}

/**
 * The error for a request that found no leader. A known leader's heartbeats may arrive while the link to it is down.
 */
function noLeader(leader: ReplicaId | null, self: ReplicaId): KvorumError {
  if (leader === null || leader === self) return new KvorumError('no_leader');
  return new KvorumError('no_leader', `${self} cannot reach the leader ${leader}. Use another replica`);
}
