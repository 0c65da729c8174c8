import { replicaOf, type OriginId } from '../../base/brand.js';
import { isOrigin } from './batch-codec.js';
import { noteClocks } from './first-counter.js';
import { checkOwn } from './writer-id.js';
import type { DigestReport, GossipDigest, OriginCounter, OriginState } from './messages.js';
import type { Peer } from './peer.js';
import { isAnnounced, isLater, isQuiet, addWatermark, reinstate, rowOf } from './stability.js';
import { lowerCatchUpTarget, onDigestForStart } from './start.js';
import { isSyncing, trackOrigin, type LeaderlessState } from './state.js';
import type { Dot } from './types.js';
import { positionOf, raise, sameVector, vectorOf } from './vector.js';

/** Builds the next gossip digest for `peer`. */
export function buildDigest(
  state: LeaderlessState,
  peer: Peer,
  pull: readonly Dot[],
  creditBytes: number,
): GossipDigest {
  const report = reportOf(state);
  if (report.counter > state.announced) state.announced = report.counter;
  const digest: GossipDigest = {
    type: 'gossipDigest',
    from: state.self,
    to: peer.id,
    boot: state.options.boot,
    respond: peer.digest?.respond ?? false,
    creditBytes,
    pull,
    round: ++state.round,
    answers: peer.known ? peer.round : 0,
    ...report,
  };
  if (peer.reported === null || !isSameReport(peer.reported, report)) peer.reported = digest;
  return digest;
}

/** This member's part of a digest. It reports only durable positions. */
export function reportOf(state: LeaderlessState): DigestReport {
  const vector: OriginState[] = [];
  const watermarks: OriginCounter[] = [];
  const pending: OriginId[] = [];
  for (const here of state.origins.values()) {
    const { origin, log } = here;
    if (log.durable > 0) vector.push({ origin, seq: log.durable, boot: log.bootOf(log.durable), first: log.first });
    const mayGrow = origin === state.origin ? !state.ownOriginConfirmed : !isQuiet(state, here);
    if (mayGrow) pending.push(origin);
    if (!state.retired.has(origin) && isAnnounced(state, here))
      watermarks.push({ origin, counter: rowOf(state, here) });
  }
  const counter = state.clock.durable;
  return {
    origin: state.origin,
    vector,
    counter,
    watermarks,
    syncing: isSyncing(state),
    clock: state.clock.value,
    pending,
    membersHash: state.membersHash,
    root: isAtVector(state) ? state.options.root() : null,
  };
}

export function isSameReport(a: DigestReport, b: DigestReport): boolean {
  if (a.counter !== b.counter || a.clock !== b.clock || a.origin !== b.origin || a.syncing !== b.syncing) return false;
  return (
    a.membersHash === b.membersHash &&
    a.root?.hash === b.root?.hash &&
    a.root?.collectedTo === b.root?.collectedTo &&
    isSameList(a.vector, b.vector, (x, y) => x.origin === y.origin && x.seq === y.seq && x.first === y.first) &&
    isSameList(a.watermarks, b.watermarks, (x, y) => x.origin === y.origin && x.counter === y.counter) &&
    isSameList(a.pending, b.pending, (x, y) => x === y)
  );
}

function isSameList<T>(a: readonly T[], b: readonly T[], isSame: (x: T, y: T) => boolean): boolean {
  return a.length === b.length && a.every((each, at) => isSame(each, b[at] as T));
}

/**
 * True if the state machine holds exactly `vector`. It lags while batches wait in `deliver`, and may be ahead while a
 * full sync is written.
 */
function isAtVector({ outbox, sync }: LeaderlessState): boolean {
  return outbox.deliver.length === 0 && (sync === null || sync.received === null);
}

export function onDigest(state: LeaderlessState, peer: Peer, digest: GossipDigest): void {
  if (!isSane(digest) || replicaOf(digest.origin) !== peer.id) {
    state.counters.rejectedCounters++;
    return;
  }
  const { round } = digest;
  const age = compareWriters(peer, digest);
  if (age < 0 || (age === 0 && round > 0 && round <= peer.round)) {
    if (age < 0 && digest.respond) peer.wantDigest(false); // The reply tells the peer that its writer id is outdated.
    return;
  }
  if (age > 0) resetWriter(state, peer, digest);
  peer.round = round;
  const { answers } = digest;
  if (answers > state.roundsFrom && answers <= state.round) peer.answered = Math.max(peer.answered, answers);
  peer.syncing = digest.syncing;
  peer.pending = new Set(digest.pending);
  peer.membersHash = digest.membersHash ?? null;
  peer.collectedTo = digest.root?.collectedTo ?? null;
  peer.rootHash = digest.root?.hash ?? null;
  learnPositions(state, peer, digest);
  const isAdmitted = learnCounters(state, peer, digest);
  if (!isAdmitted) peer.reported = null; // Gossip must go on until the clock admits the peer's counters.
  compareRoots(state, peer, digest);
  const positions = digest.pull.filter(({ origin }) => isOrigin(origin));
  if (positions.length > 0) peer.asked = { positions, creditBytes: digest.creditBytes };
  if (digest.respond) peer.wantDigest(false);
  // A digest whose clock was refused does not reveal the stable counter, so it must not enable writes.
  if (isAdmitted) onDigestForStart(state, digest.syncing);
  lowerCatchUpTarget(state);
  state.pullsDirty = true;
  state.waitsDirty = true;
  state.stabilityDirty = true;
}

function isSane(digest: GossipDigest): boolean {
  if (!isOrigin(digest.origin) || !isCount(digest.boot)) return false;
  if (!isCount(digest.counter) || !isCount(digest.clock)) return false;
  for (const { origin, seq, boot, first } of digest.vector) {
    if (!isOrigin(origin) || !isCount(seq) || !isCount(boot) || !isCount(first)) return false;
  }
  for (const { origin, counter } of digest.watermarks) if (!isOrigin(origin) || !isCount(counter)) return false;
  return digest.pull.every(({ seq }) => isCount(seq)) && isCount(digest.round) && isCount(digest.creditBytes);
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}

/**
 * Compares a digest's writer id and boot with the peer's last known ones: negative if earlier, positive if later. The
 * first digest on a new link counts as later, because a rolled back data directory may repeat a boot number.
 */
function compareWriters(peer: Peer, digest: GossipDigest): number {
  if (peer.origin === null) return 1;
  if (peer.origin === digest.origin) return peer.known ? digest.boot - peer.boot : 1;
  return isLater(digest.origin, peer.origin) ? 1 : -1;
}

/** Discards the reports of a peer's previous writer id or boot, since it may have lost some of that data. */
function resetWriter(state: LeaderlessState, peer: Peer, digest: GossipDigest): void {
  peer.forget();
  peer.row = null;
  peer.mismatch = null;
  peer.origin = digest.origin;
  reinstate(state, digest.origin);
  peer.boot = digest.boot;
  peer.answered = 0;
  peer.acked.clear();
  peer.pull = null;
  // Pending watermarks may refer to batches that the peer lost before anyone received them, and would never resolve.
  const here = state.origins.get(digest.origin);
  if (here !== undefined) here.pendingWatermarks = [];
}

function learnPositions(state: LeaderlessState, peer: Peer, digest: GossipDigest): void {
  for (const { origin, seq, boot, first } of digest.vector) {
    peer.learn({ origin, seq });
    peer.first.set(origin, first);
    checkOwn(state, { origin, seq }, boot);
    if (origin !== state.origin) trackOrigin(state, origin);
  }
  if (!peer.known) {
    for (const { origin, seq } of digest.vector) if (origin !== state.origin) raise(state.catchUpTarget, origin, seq);
    state.outbox.changed = true;
  }
  peer.known = true;
  peer.follows ||= peer.reach(state.origin) >= positionOf(state.vector, state.origin);
}

function learnCounters(state: LeaderlessState, peer: Peer, digest: GossipDigest): boolean {
  const { clock, tick } = state;
  if (!clock.admit(digest.counter, peer.id, tick) || !clock.admit(digest.clock, peer.id, tick)) {
    state.counters.rejectedCounters++;
    return false;
  }
  noteClocks(state, digest);
  peer.row ??= new Map();
  for (const { origin, counter } of digest.watermarks) {
    raise(peer.row, origin, counter);
    // An earlier writer id of this replica that never wrote appears only in watermarks. After a clock jump its origin
    // may sort after the current one, which must then be renewed.
    if (origin !== state.origin) checkOwn(state, { origin, seq: 0 }, 0);
  }
  const here = trackOrigin(state, digest.origin);
  const own = digest.vector.find(({ origin }) => origin === digest.origin);
  if (here !== null && digest.origin !== state.origin) addWatermark(state, here, own?.seq ?? 0, digest.counter);
  return true;
}

/** Gossip rounds after which an unchanged mismatch is reported again, since a message of its scrub may have been lost. */
const MISMATCH_ROUNDS = 30;

/** True if the peer's range hash has kept differing for longer than a scrub takes. */
export function hasLastingMismatch({ options }: LeaderlessState, { mismatch }: Peer): boolean {
  return mismatch !== null && mismatch.tick - mismatch.firstTick >= MISMATCH_ROUNDS * options.gossipTicks;
}

/** Reports a range hash mismatch. With equal vectors it means bit rot, a bug, or a late batch (rule G7). */
function compareRoots(state: LeaderlessState, peer: Peer, digest: GossipDigest): void {
  if (digest.root === null || state.outbox.deliver.length > 0 || state.sync !== null) return;
  if (!sameVector(state.vector, vectorOf(digest.vector))) return;
  const ours = state.options.root();
  if (ours === null || ours.collectedTo !== digest.root.collectedTo) return;
  if (ours.hash === digest.root.hash) {
    peer.mismatch = null;
    return;
  }
  const hashes = `${ours.hash} ${digest.root.hash}`;
  const { mismatch: last } = peer;
  if (last?.hashes === hashes && state.tick < last.tick + MISMATCH_ROUNDS * state.options.gossipTicks) return;
  if (state.outbox.mismatch !== null) return;
  peer.mismatch = { hashes, tick: state.tick, firstTick: last?.firstTick ?? state.tick };
  state.counters.mismatches++;
  state.outbox.mismatch = peer.id;
}
