import type { ReplicaId, Term } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { DrainMessage } from '../../../engines/messages.js';

/** The longest wait for a drain and the longest write pause, as shares of the time for which a write waits for a leader. */
const WAIT_SHARE = 1 / 2;
const PAUSE_SHARE = 3 / 4;
/** The least distance between two pauses of one epoch, in pause lengths: a promotion that keeps failing must not starve writes. */
const PAUSE_SPACING = 10;

export interface DrainerOptions {
  readonly self: ReplicaId;
  readonly clock: Clock;
  readonly leaderWaitMs: number;
  isUp(peer: ReplicaId): boolean;
  send(message: DrainMessage): void;
  /** The epoch that this member leads in a semisync group; otherwise null. */
  ledEpoch(): Term | null;
  /** Whether the member has no unanswered write. */
  isIdle(): boolean;
  /** Resumes the ticks of a quiescent member. */
  wake(): void;
}

interface Wait {
  readonly peer: ReplicaId;
  readonly untilMs: number;
  readonly onEnd: () => void;
}

/**
 * Drains a member before a planned change would leave its writes in flight with an unknown outcome: a semisync leader
 * before a promotion, and the source of a move before its removal. Safety does not depend on the drain, so the change
 * proceeds after a timeout.
 */
export class Drainer {
  /** Set by routing once the partition has moved away, after which the member gets no further request. */
  isUnrouted = false;
  /** True while routing must keep new writes away from this semisync leader. */
  isPaused = false;
  readonly #options: DrainerOptions;
  #pause: { readonly epoch: Term; readonly sinceMs: number } | null = null;
  #waits: Wait[] = [];
  /** The replicas that wait for this member to drain, each with the end of its wait. */
  readonly #requesters = new Map<ReplicaId, number>();

  constructor(options: DrainerOptions) {
    this.#options = options;
  }

  /** Calls `onEnd` when the member at `peer` has drained, or cannot be asked, or has not answered in time. */
  drain(peer: ReplicaId, onEnd: () => void): void {
    if (peer !== this.#options.self && !this.#options.isUp(peer)) return onEnd();
    this.#waits.push({ peer, onEnd, untilMs: this.#endOfWaitMs });
    this.#options.wake();
    this.#send(peer, false);
  }

  onMessage({ from, isDone }: DrainMessage): void {
    if (isDone) return this.#endWaits(({ peer }) => peer === from);
    const epoch = this.#options.ledEpoch();
    if (epoch !== null && !this.isPaused) {
      if (this.#pause?.epoch === epoch && this.#pausesElapsed < PAUSE_SPACING) return this.#send(from, true);
      this.#pause = { epoch, sinceMs: this.#options.clock.monotonicMs() };
      this.isPaused = true;
    }
    this.#requesters.set(from, this.#endOfWaitMs);
    this.#options.wake();
    this.check();
  }

  get #endOfWaitMs(): number {
    const { clock, leaderWaitMs } = this.#options;
    return clock.monotonicMs() + leaderWaitMs * WAIT_SHARE;
  }

  get #pausesElapsed(): number {
    const { clock, leaderWaitMs } = this.#options;
    return (clock.monotonicMs() - (this.#pause?.sinceMs ?? 0)) / (leaderWaitMs * PAUSE_SHARE);
  }

  get isIdle(): boolean {
    return !this.isPaused && this.#requesters.size + this.#waits.length === 0;
  }

  /** Answers the requesters once the member has drained, and expires the pause and the waits. Called at each tick. */
  check(): void {
    if (this.#requesters.size > 0) this.#answerRequesters();
    if (this.isPaused) this.isPaused = this.#options.ledEpoch() === this.#pause?.epoch && this.#pausesElapsed < 1;
    if (this.#waits.length > 0) this.#endWaits(({ untilMs }) => untilMs <= this.#options.clock.monotonicMs());
  }

  #answerRequesters(): void {
    const isDrained = (this.isPaused || this.isUnrouted) && this.#options.isIdle();
    for (const [peer, untilMs] of this.#requesters) {
      if (isDrained) this.#send(peer, true);
      if (isDrained || untilMs <= this.#options.clock.monotonicMs()) this.#requesters.delete(peer);
    }
  }

  /** Ends all waits, because the member gets no further tick. */
  stop(): void {
    this.#endWaits(() => true);
  }

  #endWaits(isOver: (wait: Wait) => boolean): void {
    const over = this.#waits.filter(isOver);
    this.#waits = this.#waits.filter((wait) => !over.includes(wait));
    for (const { onEnd } of over) onEnd();
  }

  #send(to: ReplicaId, isDone: boolean): void {
    const message = { type: 'drain', from: this.#options.self, to, isDone } as const;
    if (to === message.from) this.onMessage(message);
    else if (this.#options.isUp(to)) this.#options.send(message);
  }
}
