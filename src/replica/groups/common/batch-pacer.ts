import type { Clock } from '../../../base/clock.js';
import type { Scheduler } from '../../../base/scheduler.js';
import type { WriteBatch } from './pending.js';

export interface Pace {
  /** The time by which each small batch postpones the next round. */
  readonly batchMs: number;
  /** The number of unanswered writes in small batches from which new batches are held. */
  readonly writesMin: number;
}

/**
 * The pace within one region, where a round is slow only if the processors are busy, and should then be awaited. With
 * fewer than 64 writes in flight, held writes would rarely meet in one batch.
 */
export const PACE: Pace = { batchMs: 1, writesMin: 64 };
/** The pace across regions, where a round waits for the network: 4,000 batches a second take a fifth of a core. */
export const REGIONS_PACE: Pace = { batchMs: 0.25, writesMin: 64 };
/** The most batches that postpone a round, which bounds the hold. */
export const PAID_BATCHES_MAX = 64;
/** The longest wait for the clients of an answered round, so that a slow disk does not double the latency. */
const LINGER_MS_MAX = 20;
/** A batch with this many writes or bytes is worth its messages, and is not counted. */
const SMALL_BATCH_WRITES = 16;
const SMALL_BATCH_BYTES = 16 * 1024;
/** The share of a round's writes that is not awaited, so that one stalled group or client does not pace all others. */
const LATE_SHARE = 1 / 8;
/** The time after a hold for which the replica counts as saturated: a few rounds. */
const SATURATED_MS = 200;

/**
 * Group commit across the partitions of a replica. A batch costs its messages and drains on every member, however few
 * writes it holds, and clients that spread over many groups leave one or two in each. So once many writes are in
 * flight in small batches, all open batches are held, and then sealed together as the next round.
 *
 * The hold ends when the round's batches are paid for at the pace, or earlier, once they are answered and as many new
 * writes have arrived: clients that wait for their replies have nothing more to send. A replica whose clients do not
 * return waits for them only as long as the round took.
 *
 * Invariant: pacing only delays the seal of a batch, by at most PAID_BATCHES_MAX x `batchMs`. A lone client that
 * sends a pipeline at once and awaits its replies is never delayed.
 */
export class BatchPacer {
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #pace: Pace;
  /** The small batches of this round that are not answered. One that fails stays until the round ends. */
  readonly #unanswered = new Set<WriteBatch>();
  #unansweredWrites = 0;
  /** The callbacks that release the held batches. */
  #held: (() => void)[] = [];
  #startMs = 0;
  #endMs = 0;
  /** The writes of this round, and those among them that are answered and not yet followed by a new one. */
  #writes = 0;
  #expected = 0;
  #isHolding = false;
  #saturatedUntilMs = Number.NEGATIVE_INFINITY;
  /** Cancels the timer that ends the round; null while no batch is held. */
  #stopTimer: (() => void) | null = null;

  constructor(clock: Clock, scheduler: Scheduler, pace = PACE) {
    this.#clock = clock;
    this.#scheduler = scheduler;
    this.#pace = pace;
  }

  /** True if batches were held recently. */
  get isSaturated(): boolean {
    return this.#clock.monotonicMs() < this.#saturatedUntilMs;
  }

  onSealed(batch: WriteBatch): void {
    const { payload, proposedMs: nowMs, waiters } = batch;
    if (waiters.length >= SMALL_BATCH_WRITES || payload.length >= SMALL_BATCH_BYTES) return;
    if (nowMs >= this.#endMs && this.#held.length === 0) {
      this.#endRound();
      this.#startMs = this.#endMs = nowMs;
    }
    const { batchMs, writesMin } = this.#pace;
    this.#unanswered.add(batch);
    this.#writes += waiters.length;
    this.#unansweredWrites += waiters.length;
    this.#endMs = Math.min(this.#endMs + batchMs, nowMs + PAID_BATCHES_MAX * batchMs);
    this.#isHolding ||= this.#unansweredWrites >= writesMin;
  }

  onAnswered(batch: WriteBatch): void {
    if (!this.#unanswered.delete(batch)) return;
    this.#unansweredWrites -= batch.waiters.length;
    this.#expected += batch.waiters.length;
    if (!this.#isAnswered) return;
    if (!this.#isHolding || !this.isSaturated) return this.#endRound();
    const nowMs = this.#clock.monotonicMs();
    const endMs = nowMs + Math.min(nowMs - this.#startMs, LINGER_MS_MAX);
    if (endMs >= this.#endMs) return;
    this.#endMs = endMs;
    if (this.#held.length > 0) this.#startTimer(nowMs);
  }

  get #isAnswered(): boolean {
    return this.#unansweredWrites <= this.#writes * LATE_SHARE;
  }

  /** Counts a write that has joined an open batch. */
  onWrite(): void {
    if (!this.#isHolding) return;
    if (this.#expected > 0) this.#expected--;
    if (this.#isAnswered && this.#expected <= this.#writes * LATE_SHARE) this.#endRound();
  }

  /** Returns true if an open batch has to stay open until `release` is called. */
  hold(release: () => void): boolean {
    if (!this.#isHolding) return false;
    if (this.#held.length === 0) {
      const nowMs = this.#clock.monotonicMs();
      if (nowMs >= this.#endMs) {
        this.#endRound();
        return false;
      }
      this.#saturatedUntilMs = nowMs + SATURATED_MS;
      this.#startTimer(nowMs);
    }
    this.#held.push(release);
    return true;
  }

  #startTimer(nowMs: number): void {
    this.#stopTimer?.();
    this.#stopTimer = this.#scheduler.after(Math.max(0, Math.ceil(this.#endMs - nowMs)), () => this.#endRound());
  }

  #endRound(): void {
    this.#isHolding = false;
    this.#endMs = this.#writes = this.#unansweredWrites = this.#expected = 0;
    if (this.#unanswered.size > 0) this.#unanswered.clear();
    if (this.#held.length === 0) return;
    this.#stopTimer?.();
    this.#stopTimer = null;
    const held = this.#held;
    this.#held = [];
    for (const release of held) release();
  }
}
