// The semisync engine: a pure state machine for one member of a leader-follower group. The leader commits an entry once
// its own disk and W followers have it. A new leader collects promises, Paxos-style, and adopts the most up-to-date
// promised log.
//
// Invariant: every promise quorum intersects every write quorum (quorum.ts), so only a forced promotion can lose an
// acknowledged write, and then the loss is reported. DESIGN.md has the reasoning.

import { assert, unreachable } from '../../base/assert.js';
import { indexAfter, type LogIndex, type ReplicaId } from '../../base/brand.js';
import { onLinkLost } from '../log/election-timeout.js';
import { ownerOf } from './ballot.js';
import { continueAlone } from './alone.js';
import { onBallotPersisted, promote } from './candidacy.js';
import { requestChange } from './change.js';
import { advanceCommit, followersWith, requiredAcks } from './commit.js';
import type {
  HardState,
  SemisyncEffects,
  SemisyncEvent,
  SemisyncOptions,
  SemisyncPersist,
  WriteRefusal,
} from './events.js';
import { onAppliedFreshness, voidFreshness } from './freshness.js';
import { followerCount, followersIn } from './active-members.js';
import { checkAlways, checkInvariants, createInvariantMemory, type InvariantMemory } from './invariants.js';
import { idsBefore, isMember } from './members.js';
import type { PlacedQuorum, SemisyncEntry } from './messages.js';
import { epochHeaderOf } from './epoch-header.js';
import { availableFollowers, propose, setQuorum, shortage } from './proposals.js';
import { QUORUM_RULES, type QuorumRules } from './quorum.js';
import { flushReads, hasReadsToFlush, requestRead } from './reads.js';
import { receive } from './receive.js';
import { replicateByRelays } from './relays.js';
import { hasToReplicate, onUnreachable, replicate } from './replication.js';
import type { EpochStart, MembersPair, PlacedMembers, Semisync, SemisyncStatus } from './semisync.js';
import { onReplaced, onSnapshotAborted, onSnapshotInstalled, onSnapshotSent } from './snapshot.js';
import { createState, emptyOutbox, type SemisyncState } from './state.js';
import { dueTicks, onTick } from './tick.js';
import { writeVote } from './vote.js';
import { forgetPeer, isConfirmedWithout, isInEveryQuorum, isIntact, lacksFloor } from './rejoin.js';
import { MemberCore } from '../log/member.js';

export type { Semisync } from './semisync.js';

/** Creates a semisync member from its recovered state. Only tests pass other quorum `rules`. */
export function createSemisync(options: SemisyncOptions, rules: QuorumRules = QUORUM_RULES): Semisync {
  return new SemisyncCore(createState(options, rules));
}

/** The semisync engine. A class, because its getters run on every request and V8 hashes those of object literals. */
class SemisyncCore extends MemberCore<SemisyncState> implements Semisync {
  readonly #memory: InvariantMemory;
  /** True if the invariants were checked since the last event or drain, which alone change the state. */
  #isChecked = false;

  constructor(state: SemisyncState) {
    super(state);
    this.#memory = createInvariantMemory(state);
  }

  step(event: SemisyncEvent): void {
    this.#isChecked = false;
    step(this.state, event);
  }

  drain(): SemisyncEffects {
    this.#isChecked = false;
    const effects = drain(this.state);
    checkAlways(this.state, this.#memory);
    return effects;
  }

  checkInvariants(): void {
    if (!this.#isChecked) checkInvariants(this.state, this.#memory);
    this.#isChecked = true;
  }

  status(): SemisyncStatus {
    return statusOf(this.state);
  }

  quorumAt(index: LogIndex): PlacedQuorum {
    return this.state.quorums.after(index);
  }

  members(): MembersPair {
    return membersOf(this.state);
  }

  bringsQuorum(index: LogIndex): boolean {
    return bringsQuorum(this.state.log.at(index));
  }

  acksOf(index: LogIndex): ReturnType<Semisync['acksOf']> {
    return { acks: followersWith(this.state, index), required: requiredAcks(this.state, index) };
  }

  epochs(): readonly EpochStart[] {
    return epochsOf(this.state);
  }

  stalenessTicks(): number {
    return this.state.tick - this.state.freshness.freshTick;
  }

  shortage(): WriteRefusal | null {
    return shortage(this.state);
  }

  get nextRound(): number {
    return this.state.reads.lastRound + 1;
  }

  isConfirmedWithout(peer: ReplicaId, round: number): boolean {
    return isConfirmedWithout(this.state, peer, round);
  }

  get slotMin(): number | null {
    return this.state.slotMin;
  }

  get isIntact(): boolean {
    return isIntact(this.state);
  }

  matchOf(peer: ReplicaId): LogIndex | null {
    return this.state.progress.get(peer)?.match ?? null;
  }

  get isInEveryQuorum(): boolean {
    return isInEveryQuorum(this.state);
  }

  get isMember(): boolean {
    return isPresent(this.state);
  }

  get dueTicks(): number {
    return dueTicks(this.state);
  }

  get hasEffects(): boolean {
    return hasEffects(this.state);
  }

  get groupCommitIndex(): LogIndex | null {
    return this.role === 'leader' ? this.lastIndex : this.state.reportedCommit;
  }
}

function step(state: SemisyncState, event: SemisyncEvent): void {
  switch (event.type) {
    case 'tick':
      return onTick(state);
    case 'stalled':
      return voidFreshness(state);
    case 'message':
      return receive(state, event.message);
    case 'propose':
      return propose(state, event.id, event.payload);
    case 'setQuorum':
      return setQuorum(state, event.id, event.writeQuorum);
    case 'changeMembers':
      return requestChange(state, event.id, event.change);
    case 'readIndex':
      return requestRead(state, event.id);
    case 'promote':
      return promote(state, {
        id: event.id,
        force: event.force,
        writeQuorum: event.writeQuorum ?? null,
        yields: event.yields === true,
      });
    case 'continueAlone':
      return continueAlone(state);
    case 'replaced':
      return onReplaced(state, event.leader, event.term);
    case 'persisted':
      return onPersisted(state, event.batch);
    case 'applied':
      return onApplied(state, event.index);
    case 'checkpointed':
      return onCheckpointed(state, event.index, event.cutIndex);
    case 'unreachable': {
      onLinkLost(state, event.peer);
      const progress = state.progress.get(event.peer);
      return progress === undefined ? undefined : onUnreachable(state, progress);
    }
    case 'forget':
      onLinkLost(state, event.peer);
      return forgetPeer(state, event.peer);
    case 'snapshotSent':
      return onSnapshotSent(state, event.peer, event.index, event.ok);
    case 'snapshotInstalled':
      return onSnapshotInstalled(state, event);
    case 'snapshotAborted':
      return onSnapshotAborted(state);
    default:
      return unreachable(event);
  }
}

function onPersisted(state: SemisyncState, batch: number): void {
  const ballot = state.persistence.complete(batch, state.tick);
  if (ballot !== null) onBallotPersisted(state, ballot);
  advanceCommit(state); // Nothing commits before it is on the leader's own disk.
}

function onApplied(state: SemisyncState, index: LogIndex): void {
  assert(index <= state.handedOut, 'only entries handed to the driver are applied');
  if (index > state.applied) state.applied = index; // An installed snapshot may already be past `index`.
  onAppliedFreshness(state);
}

function onCheckpointed(state: SemisyncState, index: LogIndex, cutIndex: LogIndex): void {
  assert(cutIndex <= index && index <= state.applied, 'compaction index <= checkpoint index <= applied index');
  state.log.cutPrefix(cutIndex);
  state.quorums.prune(index);
}

/** True if the latest membership lists this replica, or its removal is still pending. */
function isPresent({ quorums, self }: SemisyncState): boolean {
  const members = quorums.membersOf();
  if (members === null) return false;
  return isMember(members, self) || (members.changing.length > 0 && idsBefore(members).includes(self));
}

/** True if the entry sets a write quorum: a quorum change, or the start of an epoch forced with one. */
function bringsQuorum(entry: SemisyncEntry): boolean {
  return entry.kind === 'quorum' || epochHeaderOf(entry).writeQuorum !== null;
}

function hasEffects(state: SemisyncState): boolean {
  const { outbox } = state;
  return (
    outbox.messages.length > 0 ||
    outbox.afterPersist.length > 0 ||
    outbox.proposals.length > 0 ||
    outbox.quorumChanges.length > 0 ||
    outbox.memberChanges.length > 0 ||
    outbox.reads.length > 0 ||
    outbox.promotions.length > 0 ||
    outbox.discarded.length > 0 ||
    outbox.sendSnapshots.length > 0 ||
    outbox.snapshotChunks.length > 0 ||
    outbox.changed ||
    state.commit > state.handedOut ||
    state.persistence.hasWork(state.log) ||
    hasReadsToFlush(state) ||
    hasToReplicate(state)
  );
}

function drain(state: SemisyncState): SemisyncEffects {
  flushReads(state);
  replicateByRelays(state);
  replicate(state);
  const { outbox, log } = state;
  state.outbox = emptyOutbox();
  const persist = takePersist(state);
  const committed = state.commit > state.handedOut ? log.range(indexAfter(state.handedOut), state.commit) : [];
  state.handedOut = state.commit;
  return {
    messages: outbox.messages,
    persist,
    afterPersist: outbox.afterPersist,
    committed,
    proposals: outbox.proposals,
    quorumChanges: outbox.quorumChanges,
    memberChanges: outbox.memberChanges,
    reads: outbox.reads,
    promotions: outbox.promotions,
    discarded: outbox.discarded,
    sendSnapshots: outbox.sendSnapshots,
    snapshotChunks: outbox.snapshotChunks,
    changed: outbox.changed ? statusOf(state) : null,
  };
}

function takePersist(state: SemisyncState): SemisyncPersist | null {
  const taken = state.persistence.take(state.log, hardStateOf(state), null, state.tick);
  if (taken === null) return null;
  const { batch, entries, hardState, mustSync } = taken;
  return { batch, hardState, entries, mustSync };
}

function hardStateOf(state: SemisyncState): HardState {
  return { term: state.term, vote: writeVote(state), commit: state.commit };
}

function epochsOf({ log, quorums }: SemisyncState): readonly EpochStart[] {
  const slots = quorums.membersOf()?.slots ?? [];
  const epochs: EpochStart[] = [];
  for (let at = log.firstIndex; at <= log.lastIndex; at = indexAfter(at)) {
    const { index, term } = log.at(at);
    const leader = ownerOf(slots, term);
    if (leader !== null && epochs.at(-1)?.term !== term) epochs.push({ term, leader, startIndex: index });
  }
  return epochs;
}

function membersOf({ commit, quorums }: SemisyncState): MembersPair {
  const placed = (quorum: PlacedQuorum): PlacedMembers => ({ index: quorum.index, members: quorums.membersOf(quorum) });
  return { committed: placed(quorums.after(commit)), latest: placed(quorums.latest) };
}

function statusOf(state: SemisyncState): SemisyncStatus {
  const { log, options, quorums, role, rules, tick } = state;
  const writeQuorum = quorums.latest.writeQuorum;
  const known = Math.min(quorums.after(state.commit).writeQuorum, writeQuorum);
  return {
    engine: 'semisync',
    role,
    term: state.term,
    leader: state.leader,
    commitIndex: state.commit,
    appliedIndex: state.applied,
    lastIndex: log.lastIndex,
    firstIndex: log.firstIndex,
    writeQuorum,
    promises: quorums.formed === null ? 0 : rules.promises(followerCount(state), known),
    diverged: state.diverged || state.rebuilding || lacksFloor(state),
    available: role === 'leader' ? availableFollowers(state) : 0,
    followers: role === 'leader' ? followersIn(state).map((each) => each.status(tick, options.maxLagTicks)) : [],
  };
}
