// The leaderless engine behind `lww` and `causal`: a pure state machine for one member. Each member appends its own
// writes to its origin log and pushes them once they are durable; gossip digests and pulls repair what a push missed.
//
// Invariant: every origin log is gap-free, and a batch is applied or reported to peers only once it is durable. One
// version vector therefore describes both the state and the disk. DESIGN.md has the reasoning.

import { assert, unreachable } from '../../base/assert.js';
import type { OriginId, ReplicaId } from '../../base/brand.js';
import { acceptAllReady, onPersisted, receiveBatches } from './delivery.js';
import { drain, hasEffects } from './drain.js';
import { awaitDots } from './replication-waits.js';
import type { LeaderlessEffects, LeaderlessEvent, LeaderlessOptions, LeaderlessStatus } from './events.js';
import { isNextLate, onFullSynced, onFullSyncFailed, onFullSyncInstalling, onFullSyncReceived } from './full-sync.js';
import { checkOwn, onOriginEnded, onRenewed } from './writer-id.js';
import { checkAlways, checkInvariants, createInvariantMemory } from './invariants.js';
import type { Leaderless } from './leaderless.js';
import { hasLastingMismatch, onDigest } from './digest.js';
import { onDropped, onPeerDown, onPeerUp, onStalled, setMembers } from './members.js';
import type { LeaderlessMessage } from './messages.js';
import type { Peer } from './peer.js';
import type { DeliveryPolicy } from './policy.js';
import { endPull } from './pulls.js';
import { onIdleTicks, onSilent, wake } from './quiescence.js';
import { recover } from './recovery.js';
import { closedTo, lacksOnlyAbove } from './stability.js';
import { createState, isSyncing, type LeaderlessState } from './state.js';
import { phaseOf, statusOf } from './status.js';
import { onRound, onTick, scheduleRound } from './tick.js';
import type { Dot, OriginBatch, Vector } from './types.js';
import { coversAll, notCovered, positionOf } from './vector.js';
import { isWritable, write } from './writes.js';

export type { Leaderless } from './leaderless.js';

/** Creates a leaderless member from its recovered state. Throws InvariantViolation for invalid options. */
export function createLeaderless(options: LeaderlessOptions, policy: DeliveryPolicy): Leaderless {
  const state = createState(options, policy);
  recover(state);
  setMembers(state, options.members);
  scheduleRound(state);
  return new Member(state);
}

class Member implements Leaderless {
  readonly #state: LeaderlessState;
  readonly #memory = createInvariantMemory();
  /** True if the invariants were checked since the last event or drain, which alone change the state. */
  #isChecked = false;
  readonly engine: 'lww' | 'causal';
  readonly boot: number;
  readonly run: number;
  readonly vector: Vector;

  constructor(state: LeaderlessState) {
    this.#state = state;
    this.engine = state.policy.engine;
    this.boot = state.options.boot;
    this.run = state.roundsFrom;
    this.vector = state.vector;
  }

  step(event: LeaderlessEvent): void {
    this.#isChecked = false;
    step(this.#state, event);
  }

  drain(): LeaderlessEffects {
    this.#isChecked = false;
    const effects = drain(this.#state);
    checkAlways(this.#state, this.#memory);
    return effects;
  }

  get hasEffects(): boolean {
    return hasEffects(this.#state);
  }

  checkInvariants(): void {
    if (!this.#isChecked) checkInvariants(this.#state, this.#memory);
    this.#isChecked = true;
  }

  status(): LeaderlessStatus {
    return statusOf(this.#state);
  }

  get origin(): OriginId {
    return this.#state.origin;
  }

  get members(): readonly ReplicaId[] {
    return this.#state.members;
  }

  get state(): LeaderlessStatus['state'] {
    return phaseOf(this.#state);
  }

  get writable(): boolean {
    return isWritable(this.#state);
  }

  get hasUndelivered(): boolean {
    const { origin, origins, outbox, parked } = this.#state;
    const log = origins.get(origin)?.log;
    return outbox.deliver.length > 0 || parked.length > 0 || log?.accepted !== log?.durable;
  }

  get ready(): boolean {
    return phaseOf(this.#state) === 'ready';
  }

  get syncing(): boolean {
    return isSyncing(this.#state);
  }

  get stableVector(): Vector {
    return this.#state.stableVector;
  }

  lacksOnlyAbove(vector: Vector, counter: number): boolean {
    return lacksOnlyAbove(this.#state, vector, counter);
  }

  get quiescent(): boolean {
    return this.#state.quiescent;
  }

  isConnected(peer: ReplicaId): boolean {
    return this.#state.peers.get(peer)?.up === true;
  }

  get boots(): Vector {
    const boots = [...this.#state.origins.values()].map(
      ({ origin, log }) => [origin, log.bootOf(log.durable)] as const,
    );
    return new Map(boots.filter(([origin]) => this.vector.has(origin)));
  }

  bootOf(origin: OriginId, seq: number): number {
    return this.#state.origins.get(origin)?.log.bootOf(seq) ?? 0;
  }

  batchAt(origin: OriginId, seq: number): OriginBatch | undefined {
    const log = this.#state.origins.get(origin)?.log;
    return log !== undefined && seq > log.base && seq <= log.durable ? log.at(seq) : undefined;
  }

  get counter(): number {
    return this.#state.clock.value;
  }

  get durableCounter(): number {
    return this.#state.clock.durable;
  }

  get stable(): number {
    return this.#state.stable;
  }

  get collectedTo(): number {
    return this.#state.collectedTo;
  }

  get lacksLateBatch(): boolean {
    return [...this.#state.origins.values()].some(isNextLate);
  }

  get differing(): readonly ReplicaId[] {
    return [...this.#state.peers.values()].flatMap((peer) => (hasLastingMismatch(this.#state, peer) ? peer.id : []));
  }

  get closedTo(): number {
    return closedTo(this.#state);
  }

  get retired(): readonly OriginId[] {
    return [...this.#state.retired];
  }

  isRetired(origin: OriginId): boolean {
    return this.#state.retired.has(origin);
  }

  unreplicated(): readonly OriginBatch[] {
    const held = this.heldByAll();
    const batches: OriginBatch[] = [];
    for (const { log, origin } of this.#state.origins.values()) {
      for (let seq = Math.max(log.base, positionOf(held, origin)) + 1; seq <= log.durable; seq++)
        batches.push(log.at(seq));
    }
    return batches;
  }

  get isSalvaging(): boolean {
    const { options, origins } = this.#state;
    return (options.recovered.salvaged ?? []).some(({ origin, seq }) => {
      const here = origins.get(origin);
      return here !== undefined && seq > here.log.durable && seq <= here.buffer.received;
    });
  }

  get retained(): { readonly batches: number; readonly bytes: number } {
    let batches = 0;
    let bytes = 0;
    for (const { log } of this.#state.origins.values()) {
      batches += log.count;
      bytes += log.bytes;
    }
    return { batches, bytes };
  }

  heldByAll(): Vector {
    const peers = [...this.#state.peers.values()];
    const least = ([origin, seq]: readonly [OriginId, number]): readonly [OriginId, number] => [
      origin,
      peers.reduce((held, { has }) => Math.min(held, positionOf(has, origin)), seq),
    ];
    return new Map([...this.vector].map(least));
  }

  aliveMembers(): readonly ReplicaId[] {
    const { tick, peers, self } = this.#state;
    return [self, ...[...peers.values()].filter((peer) => peer.alive(tick)).map(({ id }) => id)];
  }

  coverage(dots: readonly Dot[]): readonly ReplicaId[] {
    const { peers, self } = this.#state;
    const others = [...peers.values()].filter(({ has }) => coversAll(has, dots)).map(({ id }) => id);
    return coversAll(this.vector, dots) ? [self, ...others] : others;
  }

  missing(dots: readonly Dot[]): readonly Dot[] {
    return notCovered(this.vector, dots);
  }
}

function step(state: LeaderlessState, event: LeaderlessEvent): void {
  if (event.type !== 'tick' && event.type !== 'idleTicks') wake(state);
  switch (event.type) {
    case 'tick':
      return onTick(state);
    case 'idleTicks':
      assert(state.quiescent, 'only a quiescent member skips ticks');
      return onIdleTicks(state, event.ticks);
    case 'round':
      return onRound(state);
    case 'silent':
      return onSilent(state, event.peer, event.ticks);
    case 'message':
      return receive(state, event.message);
    case 'write':
      return write(state, event);
    case 'persisted':
      return onPersisted(state, event.batch);
    case 'awaitDots':
      return awaitDots(state, event);
    case 'release':
      state.waits.delete(event.id);
      return;
    case 'peerUp':
      return onPeerUp(state, event.peer);
    case 'peerDown':
      return onPeerDown(state, event.peer);
    case 'forget':
      return state.peers.get(event.peer)?.forget();
    case 'dropped':
      return onDropped(state, event.peer);
    case 'stalled':
      return onStalled(state);
    case 'askAll':
      for (const peer of state.peers.values()) if (peer.up) peer.probe();
      return;
    case 'members':
      return setMembers(state, event.members);
    case 'checkpointed':
      return onCheckpointed(state, event.cut);
    case 'collected':
      return onCollected(state, event.counter);
    case 'admitAgain':
      return acceptAllReady(state);
    case 'fullSyncReceived':
      return onFullSyncReceived(state, event);
    case 'fullSyncInstalling':
      return onFullSyncInstalling(state);
    case 'fullSynced':
      return onFullSynced(state, event);
    case 'fullSyncFailed':
      return onFullSyncFailed(state, event);
    case 'originEnded':
      return onOriginEnded(state);
    case 'renewed':
      return onRenewed(state, event.origin);
    default:
      return unreachable(event);
  }
}

function onCheckpointed(state: LeaderlessState, cut: Vector): void {
  for (const [origin, seq] of cut) state.origins.get(origin)?.log.cut(seq);
}

function onCollected(state: LeaderlessState, counter: number): void {
  assert(counter <= state.collecting, 'only stable tombstones are collected');
  state.collectUnderway = false;
  state.stabilityDirty = true; // Triggers the collection of tombstones that became stable meanwhile.
  if (counter > state.collectedTo) state.collectedTo = counter;
}

function receive(state: LeaderlessState, message: LeaderlessMessage): void {
  const peer = state.peers.get(message.from);
  if (message.to !== state.self || peer === undefined) return; // The sender was removed, or the address now belongs to another replica.
  noteReceived(state, peer);
  switch (message.type) {
    case 'gossipDigest':
      return onDigest(state, peer, message);
    case 'gossipDelta': {
      receiveBatches(state, peer, message.batches);
      const origins = message.batches.map(({ origin }) => origin);
      endPull(state, peer, origins, message.more);
      state.waitsDirty = true;
      return;
    }
    case 'gossipAck':
      for (const dot of message.positions) learnAck(state, peer, dot);
      state.waitsDirty = true;
      return;
    case 'needFullSync':
      for (const origin of message.origins) peer.first.set(origin, positionOf(peer.has, origin) + 1);
      return endPull(state, peer, [], false);
    case 'fullSyncRequest':
    case 'fullSyncItems':
    case 'fullSyncEnd':
    case 'fullSyncAck':
    case 'versionProbe':
    case 'versionAnswer':
    case 'scrubLeaves':
    case 'scrubItems':
      return; // The driver, which holds the items, handles these; the engine only notes the peer's activity.
    default:
      return unreachable(message);
  }
}

function noteReceived(state: LeaderlessState, peer: Peer): void {
  if (!peer.up) {
    peer.up = true;
    peer.detector.pause(state.tick);
    peer.wantDigest(true);
    state.outbox.changed = true;
  }
  peer.detector.onMessage(state.tick);
  peer.lastReceivedTick = state.tick;
}

function learnAck(state: LeaderlessState, peer: Peer, dot: Dot): void {
  if (!Number.isSafeInteger(dot.seq) || dot.seq < 1) return;
  checkOwn(state, dot, 0);
  peer.learn(dot);
}
