import type { OriginId, ReplicaId } from '../../base/brand.js';
import { replicaOf } from '../../base/brand.js';
import { FailureDetector } from './failure-detector.js';
import type { Dot, Vector } from './types.js';
import { positionOf, raise, type MutableVector } from './vector.js';

/** Above it a member counts as down. */
export const PHI_DOWN = 8;

interface InflightBatches {
  readonly seq: number;
  readonly bytes: number;
  readonly tick: number;
  /** Number of our last digest before it. */
  readonly round: number;
}

/** A member's request for batches: after which positions, and how many bytes it takes. */
export interface Asked {
  readonly positions: readonly Dot[];
  readonly creditBytes: number;
}

/** What this replica knows of one other member. All of it may be discarded at any time: the next digests bring it again. */
export class Peer {
  readonly id: ReplicaId;
  readonly detector: FailureDetector;
  /** It is of our region. This and the next two change with the members: see relays.ts. */
  near = false;
  /** Members of its region that relay our batches rather than it does. */
  relaysThere: readonly Peer[] = [];
  /** Members of our region that relay its batches rather than we do. */
  relaysHere: readonly Peer[] = [];
  /** The link is up, as far as known. */
  up = false;
  /** It has sent a digest over this link, so `has` is current. */
  known = false;
  /** Null: no digest received since we started. */
  origin: OriginId | null = null;
  boot = 0;
  syncing = false;
  /** When we received its last message. */
  lastReceivedTick = 0;
  /** Durable there. Never falls within one start of its process. */
  has: MutableVector = new Map();
  /** Per origin, the first position that it can still send. */
  first: MutableVector = new Map();
  /** Its row of the matrix: per origin, the counter up to which it has everything (rule G6). Null: not received. */
  row: Map<OriginId, number> | null = null;
  /** Tombstones up to it may be missing there; null: not received. */
  collectedTo: number | null = null;
  /** Origins of which there may be more than it reports in `has`: in its memory, or at a member that we have not heard from. */
  pending: ReadonlySet<OriginId> = new Set();
  /** Number of its last digest; later ones are larger, so copies are recognized. */
  round = 0;
  /** Number of our last digest that it had received when it sent its own last one. */
  answered = 0;

  /** Highest position in flight to it, per origin; only above `has`. */
  readonly sent: MutableVector = new Map();
  /** Its connection keeps up with our own log: new batches are sent as they become durable. */
  follows = false;
  asked: Asked | null = null;
  /** Send it a digest with the next tick. Not at once: a link that did not take one message may not take another. */
  resendDigest = false;
  /** A digest is to be sent with the next drain. */
  digest: { respond: boolean } | null = null;
  /** Origins whose batches we acknowledge to it, and the positions that we acknowledged last. */
  readonly acks = new Set<OriginId>();
  readonly acked: MutableVector = new Map();
  ackAgain = false;
  /** Our request for batches that it has not answered. */
  pull: { readonly tick: number; readonly positions: Vector } | null = null;
  /** Origins of which its last answer brought nothing: do not ask again before this tick. */
  readonly pullBackoff = new Map<OriginId, number>();
  /** Full syncs from it that failed, since one from any member succeeded or its link came up. */
  syncFailures = 0;
  /** Per origin, oldest first. */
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

  /** The last position of `origin` that it has or is being sent. */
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

  /** It has reported `origin` up to `seq` as durable. True when that is new. */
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

  /** It has received a digest that we sent after the batch at `seq`, and still asks for that batch: the batch is lost. */
  hasMissed({ origin, seq }: Dot): boolean {
    const each = this.#inflight.get(origin)?.find((each) => each.seq >= seq);
    return each !== undefined && each.round < this.answered;
  }

  /** Something is in flight since before `tick`. */
  overdue(tick: number): boolean {
    for (const [oldest] of this.#inflight.values()) if (oldest !== undefined && oldest.tick < tick) return true;
    return false;
  }

  /** Everything in flight to it counts as lost. It asks for what it lacks when it has received our next digest. */
  resetInflight(): void {
    this.#inflight.clear();
    this.#inflightBytes = 0;
    this.sent.clear();
    this.follows = false;
    this.resendDigest = true;
  }

  resetLink(): void {
    this.resetInflight();
    this.up = false;
    this.known = false;
    this.pull = null;
    this.asked = null;
    this.digest = null;
    this.acks.clear();
    this.acked.clear();
    this.pullBackoff.clear();
  }

  wantDigest(respond: boolean): void {
    this.digest = { respond: respond || (this.digest?.respond ?? false) };
  }
}
