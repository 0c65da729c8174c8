// The Raft engine: a pure state machine for one member of one group. `step` dispatches an event to the modules of this
// directory, which change RaftState and queue effects. `drain` then batches the reads and appends of the whole turn,
// and returns the messages to send, the write for the write-ahead log and the newly committed entries.
//
// Invariant: no message acknowledges state that is not durable (send.ts), and every committed entry is handed out once,
// in order. DESIGN.md has the reasoning.

import { assert, unreachable } from '../../base/assert.js';
import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import type { RaftStatus } from '../engine.js';
import { onLinkLost } from '../log/election-timeout.js';
import { advanceCommit } from './commit.js';
import { requestChange } from './change.js';
import { mayCampaign, onSelfVotePersisted, preCampaign } from './election.js';
import type { HardState, RaftEffects, RaftEvent, RaftOptions } from './events.js';
import { checkAlways, checkInvariants, checkMemberships, createInvariantMemory } from './invariants.js';
import { isQuarantined, resendAcknowledged } from './lost-history.js';
import { onForwardDropped, releaseForwards, settleForwards } from './forwards.js';
import type { PlacedMembership } from './membership.js';
import { expedite, propose } from './proposals.js';
import { noteEvent } from './quiescence.js';
import { isVoter } from './quorum.js';
import type { Raft } from './raft.js';
import { isBoundByPromise, onTicksOverdue } from './lease-promise.js';
import { flushReads, hasReadsToFlush, holdReads, leaseValid, requestRead, voidLease } from './read-index.js';
import { replicateByRelays } from './relays.js';
import { receive } from './receive.js';
import { hasToReplicate, onUnreachable, replicate, replicateBeforeCompaction } from './replication.js';
import { confirmsLeader, isQuorumWith, unconfirmedReadIndex } from './shared-reads.js';
import { onSnapshotAborted, onSnapshotInstalled, onSnapshotSent } from './snapshot.js';
import { activeSinceTick, createState, emptyOutbox, membershipOf, type RaftState } from './state.js';
import { sendToAll } from './deferred-replication.js';
import { awaitsAnswers, dueTicks, hasQuorum, onTick } from './tick.js';
import { keepsUp, startTransfer } from './transfer.js';
import { continueAlone } from './alone.js';
import { forgetPeer, isInEveryQuorum } from './rejoin.js';
import { MemberCore } from '../log/member.js';

export type { Raft } from './raft.js';

/** Creates a Raft member from its recovered state. Throws InvariantViolation for invalid options. */
export function createRaft(options: RaftOptions): Raft {
  return new RaftCore(options);
}

/** The Raft engine. A class gives all groups one V8 hidden class, which object literals with getters would not. */
class RaftCore extends MemberCore<RaftState> implements Raft {
  readonly #memory: ReturnType<typeof createInvariantMemory>;
  /** True if the invariants were checked since the last event or drain, which alone change the state. */
  #isChecked = false;

  constructor(options: RaftOptions) {
    super(createState(options));
    this.#memory = createInvariantMemory(this.state);
  }

  step(event: RaftEvent): void {
    this.#isChecked = false;
    step(this.state, event);
  }

  drain(): RaftEffects {
    this.#isChecked = false;
    const effects = drain(this.state);
    checkAlways(this.state, this.#memory);
    if (effects.membership !== null) checkMemberships(this.state, this.#memory);
    return effects;
  }

  checkInvariants(): void {
    if (!this.#isChecked) checkInvariants(this.state, this.#memory);
    this.#isChecked = true;
  }

  status(): RaftStatus {
    return statusOf(this.state);
  }

  membershipAt(index: LogIndex): PlacedMembership {
    return this.state.memberships.at(index);
  }

  get membership(): PlacedMembership {
    return this.state.memberships.latest;
  }

  get committedMembership(): PlacedMembership {
    return this.state.memberships.committed;
  }

  leaseValid(uncountedTicks = 0): boolean {
    return leaseValid(this.state, uncountedTicks);
  }

  get unconfirmedReadIndex(): LogIndex | null {
    return unconfirmedReadIndex(this.state);
  }

  confirmsLeader(leader: ReplicaId, term: Term): boolean {
    return confirmsLeader(this.state, leader, term);
  }

  isQuorumWith(others: readonly ReplicaId[]): boolean {
    return isQuorumWith(this.state, others);
  }

  keepsUp(peer: ReplicaId): boolean {
    return keepsUp(this.state, peer);
  }

  hasQuorumContact(): boolean {
    return this.state.role === 'leader' ? hasQuorum(this.state) : this.state.leader !== null;
  }

  get dueTicks(): number {
    return dueTicks(this.state);
  }

  get awaitsAnswers(): boolean {
    return awaitsAnswers(this.state);
  }

  get hasEffects(): boolean {
    return hasEffects(this.state);
  }

  get isInEveryQuorum(): boolean {
    return !isQuarantined(this.state) && isInEveryQuorum(this.state);
  }

  get lostHistory(): Raft['lostHistory'] {
    return this.state.lostHistory;
  }

  get quiescent(): boolean {
    return this.state.quiescence.active;
  }

  get groupCommitIndex(): LogIndex | null {
    if (this.state.role === 'leader') return this.state.log.lastIndex;
    return this.state.reportedCommit === null
      ? null
      : (Math.max(this.state.reportedCommit, this.state.commit) as LogIndex);
  }
}

function step(state: RaftState, event: RaftEvent): void {
  noteEvent(state, event);
  switch (event.type) {
    case 'tick':
      return onTick(state);
    case 'saturated':
      state.isSaturated = event.isSaturated;
      return;
    case 'stalled':
      return voidLease(state);
    case 'overdue':
      return onTicksOverdue(state, event.ticks);
    case 'message':
      return receive(state, event.message);
    case 'propose':
      return propose(state, event.id, event.payload);
    case 'holdReads':
      return holdReads(state);
    case 'sendToAll':
      return sendToAll(state);
    case 'expedite':
      return expedite(state, event.peer);
    case 'forwardDropped':
      return onForwardDropped(state, event.id);
    case 'readIndex':
      return requestRead(state, event.id, event.lease);
    case 'persisted':
      return onPersisted(state, event.batch);
    case 'applied':
      return onApplied(state, event.index);
    case 'checkpointed':
      return onCheckpointed(state, event.index, event.cutIndex);
    case 'transfer':
      return startTransfer(state, event.target);
    case 'stand':
      if (state.role !== 'leader' && state.leader === null && !isBoundByPromise(state) && mayCampaign(state))
        preCampaign(state);
      return;
    case 'continueAlone':
      return continueAlone(state);
    case 'reachable':
      return resendAcknowledged(state, event.peer);
    case 'silent':
    case 'leaseRead':
      return; // These only end or postpone quiescence, in `noteEvent`.
    case 'unreachable': {
      onLinkLost(state, event.peer);
      if (event.directoryReplaced === true) state.acknowledged.delete(event.peer);
      const progress = state.progress.get(event.peer);
      return progress === undefined ? undefined : onUnreachable(state, progress, event.directoryReplaced === true);
    }
    case 'forget':
      onLinkLost(state, event.peer);
      return forgetPeer(state, event.peer);
    case 'changeMembership':
      return requestChange(state, event.id, event.change);
    case 'snapshotSent':
      return onSnapshotSent(state, event.peer, event.index, event.ok);
    case 'snapshotInstalled':
      return onSnapshotInstalled(
        state,
        { index: event.index, term: event.indexTerm, starts: event.termStarts },
        event.membership,
      );
    case 'snapshotAborted':
      return onSnapshotAborted(state);
    default:
      return unreachable(event);
  }
}

function onPersisted(state: RaftState, batch: number): void {
  const { durableTerm } = state.persistence;
  const selfVote = state.persistence.complete(batch, state.tick);
  if (state.persistence.durableTerm > durableTerm) releaseForwards(state);
  if (selfVote !== null) onSelfVotePersisted(state, selfVote);
  advanceCommit(state); // Rule R2: the leader counts its own copy only after the fsync.
}

function onApplied(state: RaftState, index: LogIndex): void {
  assert(index <= state.handedOut, 'only entries handed to the driver are applied');
  if (index > state.applied) state.applied = index; // An installed snapshot may already be past `index`.
}

function onCheckpointed(state: RaftState, index: LogIndex, cutIndex: LogIndex): void {
  assert(cutIndex <= index && index <= state.applied, 'compaction index <= checkpoint index <= applied index');
  replicateBeforeCompaction(state, cutIndex);
  state.log.cutPrefix(cutIndex);
  state.memberships.prune(index);
}

function hasEffects(state: RaftState): boolean {
  const { outbox } = state;
  return (
    outbox.messages.length > 0 ||
    outbox.afterPersist.length > 0 ||
    outbox.proposals.length > 0 ||
    outbox.reads.length > 0 ||
    outbox.membershipOutcomes.length > 0 ||
    outbox.sendSnapshots.length > 0 ||
    outbox.snapshotChunks.length > 0 ||
    outbox.changed ||
    state.memberships.latest !== state.reportedMembership ||
    state.commit > state.handedOut ||
    state.persistence.hasWork(state.log) ||
    hasReadsToFlush(state) ||
    hasToReplicate(state)
  );
}

function drain(state: RaftState): RaftEffects {
  flushReads(state);
  replicateByRelays(state);
  replicate(state);
  const { outbox, log } = state;
  const committed = state.commit > state.handedOut ? log.range((state.handedOut + 1) as LogIndex, state.commit) : [];
  settleForwards(state, committed);
  state.outbox = emptyOutbox();
  const persist = state.persistence.take(log, hardStateOf(state), state.memberships.pair, state.tick);
  state.handedOut = state.commit;
  const membership = takeMembershipReport(state);
  // The effects are copied field by field: a spread costs three times as much and slows down their readers.
  return {
    messages: outbox.messages,
    afterPersist: outbox.afterPersist,
    proposals: outbox.proposals,
    reads: outbox.reads,
    membershipOutcomes: outbox.membershipOutcomes,
    sendSnapshots: outbox.sendSnapshots,
    snapshotChunks: outbox.snapshotChunks,
    membership,
    persist,
    committed,
    changed: outbox.changed ? statusOf(state) : null,
  };
}

/** Returns the active membership if the driver has not seen it yet, else null. */
function takeMembershipReport(state: RaftState): PlacedMembership | null {
  const { latest } = state.memberships;
  if (latest === state.reportedMembership) return null;
  state.reportedMembership = latest;
  return latest;
}

function hardStateOf(state: RaftState): HardState {
  return { term: state.term, vote: state.vote, commit: state.commit };
}

function statusOf(state: RaftState): RaftStatus {
  const activeSince = activeSinceTick(state);
  return {
    engine: 'raft',
    role: state.role,
    membership: state.memberships.latest,
    voter: isVoter(membershipOf(state), state.self),
    term: state.term,
    leader: state.leader,
    commitIndex: state.commit,
    appliedIndex: state.applied,
    lastIndex: state.log.lastIndex,
    firstIndex: state.log.firstIndex,
    progress: [...state.progress.values()]
      .filter(({ leaving }) => leaving === null)
      .map((progress) => progress.status(activeSince)),
  };
}
