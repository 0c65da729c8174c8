import type { OriginId, ReplicaId } from '../../base/brand.js';
import { replicaOf } from '../../base/brand.js';
import { FailureDetector } from './failure-detector.js';
import type { GossipDigest } from './messages.js';
import type { Dot, Vector } from './types.js';
import { positionOf, raise, type MutableVector } from './vector.js';

/** Suspicion level (phi) from which a peer counts as down. */
export const PHI_DOWN = 8;

interface InflightBatches {
  readonly seq: number;
  readonly bytes: number;
  readonly tick: number;
  /** Number of the last digest sent before these batches. */
  readonly round: number;
}

/** A peer's pull request: the positions to continue after, and its credit in bytes. */
export interface PullRequest {
  readonly positions: readonly Dot[];
  readonly creditBytes: number;
}

/** This replica's soft state about one peer. It may be discarded at any time, since the next digests restore it. */
export class Peer {
  readonly id: ReplicaId;
  readonly detector: FailureDetector;
  /** True if the peer is in the local region. Recomputed on membership changes, like the relay lists (relays.ts). */
  near = false;
  /** Members of the peer's region that are preferred to it as relay for local batches. */
  relaysThere: readonly Peer[] = [];
  /** Members of the local region that are preferred to this one as relay for the peer's batches. */
  relaysHere: readonly Peer[] = [];
  /** True while the link to the peer is believed to be up. */
  up = false;
  /** True once the peer has sent a digest over the current link, so that `has` is up to date. */
  known = false;
  /** The peer's current origin; null until its first digest in this run. */
  origin: OriginId | null = null;
  boot = 0;
  syncing = false;
  /** True if the peer's Lamport clock was reported as 0 in this run, by the peer or by another member. */
  hadClockZero = false;
  /** Tick of the peer's last message. */
  lastReceivedTick = 0;
  /** The peer's durable version vector. Never decreases within one run of its process. */
  has: MutableVector = new Map();
  /** Per origin, the first position still in the peer's log. */
  first: MutableVector = new Map();
  /** The peer's stability matrix row: per origin, the counter up to which it is complete (rule G6); null if unknown. */
  row: Map<OriginId, number> | null = null;
  /** Counter up to which the peer may have collected tombstones; null if unknown. */
  collectedTo: number | null = null;
  /** The range hash in the peer's last digest; null if unknown. */
  rootHash: string | null = null;
  /** The last reported mismatch of the range hashes, and the tick of the first since they were equal; null while they are. */
  mismatch: { readonly hashes: string; readonly tick: number; readonly firstTick: number } | null = null;
  /** Origins that may have more batches than `has` shows, in the peer's memory or at a member not heard from here. */
  pending: ReadonlySet<OriginId> = new Set();
  /** The membership hash in the peer's last digest; null if unknown. */
  membersHash: number | null = null;
  /** Number of the peer's last digest, for detecting duplicates and reordering. */
  round = 0;
  /** Number of the latest local digest that the peer is known to have received. */
  answered = 0;
  /** The first digest that gave the peer the latest report; null if the peer must answer another one (rule G11). */
  reported: GossipDigest | null = null;

  /** Per origin, the highest position in flight to the peer; only positions above `has` are listed. */
  readonly sent: MutableVector = new Map();
  /** True if the peer keeps up with the local origin's log, so that new batches are pushed to it. */
  follows = false;
  asked: PullRequest | null = null;
  /** Schedules a digest for the next tick; a link that just refused a message may refuse an immediate one too. */
  resendDigest = false;
  /** The digest to send to the peer with the next drain; null if none is due. */
  digest: { respond: boolean } | null = null;
  /** Origins for which the peer is owed acknowledgements; `acked` has the positions last acknowledged. */
  readonly acks = new Set<OriginId>();
  readonly acked: MutableVector = new Map();
  ackAgain = false;
  /** The unanswered pull request to this peer, or null. */
  pull: { readonly tick: number; readonly positions: Vector } | null = null;
  /** Per origin, the tick before which this peer is not pulled from again, after an empty or missing answer. */
  readonly pullBackoff = new Map<OriginId, number>();
  /** Failed full syncs from this peer since its link came up or any full sync succeeded. */
  syncFailures = 0;
  /** Unacknowledged deltas per origin, oldest first. */
  readonly #inflight = new Map<OriginId, InflightBatches[]>();
  #inflightBytes = 0;

  constructor(id: ReplicaId, expectedTicks: number, tick: number) {
    this.id = id;
    this.detector = new FailureDetector(expectedTicks, tick);
  }

  get inflightBytes(): number {
    return this.#inflightBytes;
  }

  alive(tick: number): boolean {
    return this.up && this.detector.phi(tick) < PHI_DOWN;
  }

  owns(origin: OriginId): boolean {
    return replicaOf(origin) === this.id;
  }

  /** The last position of `origin` that the peer has or is being sent. */
  reach(origin: OriginId): number {
    return Math.max(positionOf(this.has, origin), positionOf(this.sent, origin));
  }

  canServe(origin: OriginId, after: number): boolean {
    return positionOf(this.has, origin) > after && (this.first.get(origin) ?? 1) <= after + 1;
  }

  addInflight({ origin, seq }: Dot, bytes: number, tick: number, round: number): void {
    raise(this.sent, origin, seq);
    const inflight = this.#inflight.get(origin) ?? [];
    if (inflight.length === 0) this.#inflight.set(origin, inflight);
    inflight.push({ seq, bytes, tick, round });
    this.#inflightBytes += bytes;
  }

  /** Records that the peer holds `origin` durably up to `seq`. Returns true if that is news. */
  learn({ origin, seq }: Dot): boolean {
    if (!raise(this.has, origin, seq)) return false;
    if (positionOf(this.sent, origin) <= seq) this.sent.delete(origin);
    const inflight = this.#inflight.get(origin);
    if (inflight === undefined) return true;
    let arrived = 0;
    for (let oldest = inflight[0]; oldest !== undefined && oldest.seq <= seq; oldest = inflight[arrived]) {
      this.#inflightBytes -= oldest.bytes;
      arrived++;
    }
    if (arrived === inflight.length) this.#inflight.delete(origin);
    else inflight.splice(0, arrived);
    return true;
  }

  /** True if the batch at `seq` was lost: the peer still asks for it after receiving a digest that was sent later. */
  hasMissed({ origin, seq }: Dot): boolean {
    const each = this.#inflight.get(origin)?.find((each) => each.seq >= seq);
    return each !== undefined && each.round < this.answered;
  }

  /** True if a delta sent before `tick` is still unacknowledged. */
  overdue(tick: number): boolean {
    if (this.#inflight.size === 0) return false;
    for (const [oldest] of this.#inflight.values()) if (oldest !== undefined && oldest.tick < tick) return true;
    return false;
  }

  /** Treats all batches in flight as lost. The peer pulls them after the next digest. */
  resetInflight(): void {
    this.#inflight.clear();
    this.#inflightBytes = 0;
    this.sent.clear();
    this.follows = false;
    this.resendDigest = true;
  }

  /** Discards the positions that the peer has reported, until its next digest. */
  forget(): void {
    this.has = new Map();
    this.first = new Map();
    this.known = false;
    this.resetInflight();
  }

  resetLink(): void {
    this.resetInflight();
    this.up = false;
    this.known = false;
    this.reported = null;
    this.pull = null;
    this.asked = null;
    this.digest = null;
    this.acks.clear();
    this.acked.clear();
    this.pullBackoff.clear();
  }

  /** Requests the peer's digest, and keeps the member from quiescing until it has arrived. */
  probe(): void {
    this.reported = null;
    this.wantDigest(true);
  }

  wantDigest(respond: boolean): void {
    this.digest = { respond: respond || (this.digest?.respond ?? false) };
  }
}
