import type { ReplicaId } from '../base/brand.js';
import type { Clock } from '../base/clock.js';

/** The time that a client may need to arrive after discovery has named this replica. */
export const ARRIVAL_MS = 2000;
/** The longest interval between the probes of a load balancer that a removal waits for. */
const PROBE_INTERVAL_MS_MAX = 2500;
/** The longest wait for clients to be sent elsewhere: two failed probes. */
const NOTICE_MS_MAX = 2 * PROBE_INTERVAL_MS_MAX;
/** The time for requests that were received before the dismissal. ioredis fails a pipeline that is answered in part. */
const DISMISSAL_MS = { min: 500, max: 5000 } as const;
/** A removal with no time to spare ends the dismissal this early, unless requests are still being answered. */
const HURRIED_DISMISSAL_MS = 200;

/**
 * How far a replica is on its way out. A withdrawn removal returns the replica to `staying`.
 *
 * - `leaving`: the replica serves, but is unready and is named as no master, so that new clients go elsewhere.
 * - `dismissing`: each connection is closed once its received requests are answered.
 * - `fenced`: writes are refused.
 * - `removed`: all data commands are refused, and close their connection.
 */
export type DepartureStage = 'staying' | 'leaving' | 'dismissing' | 'fenced' | 'removed';

/** The removals in the cluster metadata, as one replica sees them. */
export interface Removals {
  /** The replicas whose removal has begun. */
  readonly departing: readonly ReplicaId[];
  /** This replica's fence. The cluster waits for one that is `due`, and relies on one that is `binding`. */
  readonly fence: 'none' | 'due' | 'binding';
  /** Limits the sum of the waits for clients, so that the removal ends within its request's timeout. */
  readonly graceMs?: number | undefined;
  /** Whether this replica has yet to hand over a leadership. */
  readonly isLeading: boolean;
  /** Whether this replica's removal only waits for its turn. */
  readonly isQueued?: boolean;
  readonly isRemoved: boolean;
}

/** The one state that readiness and the client protocols follow, whether a shutdown, a removal or a replacement brings it on. */
export class Departure {
  /** Set when a shutdown begins. */
  isStopping = false;
  /** Whether this replica must refuse writes. */
  isFenced = false;
  readonly #self: ReplicaId;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #listeners = new Map<() => void, () => boolean>();
  #departing: readonly ReplicaId[] = [];
  /** The stage of the removal; null until the metadata is known. */
  #ofRemoval: DepartureStage | null = null;
  #stageSinceMs = 0;
  /** When the removal made this replica unready; null if it has not. */
  #unreadySinceMs: number | null = null;
  /** The time that the removal has waited for its turn. */
  #queuedMs = 0;
  #lastLedMs = -Infinity;
  #lastProbedMs = -Infinity;

  constructor(self: ReplicaId, clock: Pick<Clock, 'monotonicMs'>) {
    this.#self = self;
    this.#clock = clock;
  }

  get stage(): DepartureStage {
    const stage = this.#ofRemoval ?? 'staying';
    return stage === 'staying' && this.isStopping ? 'leaving' : stage;
  }

  /** True already while the removal is queued, so that a load balancer drops all leavers at once. */
  get isUnready(): boolean {
    return this.isStopping || this.#unreadySinceMs !== null;
  }

  /** The replicas whose removal has begun. Unlike a shutdown, a removal is known to all replicas. */
  get departing(): readonly ReplicaId[] {
    return this.#departing;
  }

  /** Whether clients must not be sent to a replica. A peer's shutdown is known only by the loss of its link. */
  includes(id: ReplicaId): boolean {
    return id === this.#self ? this.stage !== 'staying' : this.#departing.includes(id);
  }

  /** Notes a readiness probe, which may come from a load balancer. */
  onProbe(): void {
    this.#lastProbedMs = this.#clock.monotonicMs();
  }

  /**
   * Calls `dismiss` at the start of each stage from `dismissing` on. The listener closes its connections, whose clients then
   * repeat their requests elsewhere instead of getting an error. The fence waits while `isAnswering` holds.
   * Returns the function that stops listening.
   */
  onDismissal(dismiss: () => void, isAnswering = (): boolean => false): () => void {
    this.#listeners.set(dismiss, isAnswering);
    return () => void this.#listeners.delete(dismiss);
  }

  /** Advances the stage. Called periodically, and when the metadata has changed. */
  follow(removals: Removals): void {
    const nowMs = this.#clock.monotonicMs();
    this.#departing = removals.departing;
    if (removals.isLeading) this.#lastLedMs = nowMs;
    const stage = this.#nextStage(removals, nowMs);
    this.#unreadySinceMs = stage !== 'staying' || removals.isQueued === true ? (this.#unreadySinceMs ?? nowMs) : null;
    if (stage === this.#ofRemoval) return;
    if (stage === 'leaving') this.#queuedMs = nowMs - (this.#unreadySinceMs ?? nowMs);
    this.#ofRemoval = stage;
    this.#stageSinceMs = nowMs;
    this.isFenced = stage === 'fenced' || stage === 'removed';
    if (stage !== 'staying' && stage !== 'leaving') for (const dismiss of this.#listeners.keys()) dismiss();
  }

  #nextStage({ departing, fence, graceMs = Infinity, isRemoved }: Removals, nowMs: number): DepartureStage {
    if (isRemoved) return 'removed';
    if (fence === 'none') return departing.includes(this.#self) ? 'leaving' : 'staying';
    // A replica that starts with a due fence may have reported its handover before the restart.
    if (fence === 'binding' || this.isFenced || this.#ofRemoval === null) return 'fenced';
    if (graceMs < DISMISSAL_MS.min) return 'fenced';
    // The time in the queue counts only against a short timeout.
    const leftMs = graceMs < NOTICE_MS_MAX + DISMISSAL_MS.max ? graceMs - this.#queuedMs : Infinity;
    const noticeMs = Math.min(NOTICE_MS_MAX, leftMs - DISMISSAL_MS.min);
    if (this.#ofRemoval === 'dismissing')
      return this.#isAnswering(nowMs - this.#stageSinceMs, leftMs - noticeMs) ? 'dismissing' : 'fenced';
    return this.#ofRemoval === 'staying' || this.#expectsClients(nowMs, noticeMs) ? 'leaving' : 'dismissing';
  }

  /** Whether dismissed clients may have requests left, which a split or an election can hold for seconds. */
  #isAnswering(dismissedMs: number, limitMs: number): boolean {
    if (dismissedMs < (limitMs > DISMISSAL_MS.min ? DISMISSAL_MS.min : HURRIED_DISMISSAL_MS)) return true;
    return (
      dismissedMs < Math.min(DISMISSAL_MS.max, limitMs) &&
      [...this.#listeners.values()].some((isAnswering) => isAnswering())
    );
  }

  /** Whether discovery or a load balancer may still send clients to this leaving replica. */
  #expectsClients(nowMs: number, noticeMs: number): boolean {
    if (nowMs - this.#stageSinceMs >= noticeMs) return false;
    const lastNamedMs = Math.max(this.#stageSinceMs, this.#lastLedMs);
    if (nowMs - lastNamedMs < ARRIVAL_MS) return true;
    const unreadyMs = nowMs - this.#stageSinceMs + this.#queuedMs;
    return unreadyMs < NOTICE_MS_MAX && nowMs - this.#lastProbedMs < PROBE_INTERVAL_MS_MAX;
  }
}
