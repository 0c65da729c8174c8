import type { Timestamp } from '../../../base/dot.js';
import type { KeyString } from '../../../kv/types.js';
import type { KeyFeed, KeyObserver } from '../../change-feed.js';

/** The changes that wait for the end of the turn, so that a write's reply precedes its invalidation. */
const UNREPORTED_MAX = 1024;
/** The heap of a deadline besides its key. */
const DEADLINE_BYTES = 80;
/** The least interval between two passes over the deadlines. */
const PASS_MS = 100;
/** A cluster time that falls by this much may show expired values again. */
const STEP_BACK_MS = 1000;

export interface LeaderlessKeyFeedOptions {
  readonly bytesMax: number;
  nowMs(): number;
  /** Called when an observer has come or gone. */
  onObservers(): void;
}

/**
 * The changed keys of a leaderless member. A value expires by the clock alone, and its removal needs all members, so
 * the feed also keeps the deadlines of the keys that are read.
 */
export class LeaderlessKeyFeed implements KeyFeed {
  readonly #options: LeaderlessKeyFeedOptions;
  readonly #observers = new Set<KeyObserver>();
  readonly #unreported: Parameters<KeyObserver['onKey']>[] = [];
  readonly #deadlines = new Map<KeyString, number>();
  #bytes = 0;
  #passMs = Number.POSITIVE_INFINITY;
  #latestMs = 0;

  constructor(options: LeaderlessKeyFeedOptions) {
    this.#options = options;
  }

  get isObserved(): boolean {
    return this.#observers.size > 0;
  }

  observe(observer: KeyObserver): () => void {
    this.#observers.add(observer);
    this.#options.onObservers();
    return () => {
      this.#observers.delete(observer);
      if (!this.isObserved) this.onGap();
      this.#options.onObservers();
    };
  }

  onKey(key: KeyString, stamp?: Timestamp): void {
    if (!this.isObserved) return;
    if (this.#deadlines.delete(key)) this.#bytes -= DEADLINE_BYTES + key.length;
    if (this.#unreported.push([key, stamp?.counter ?? 0, stamp?.origin ?? '']) >= UNREPORTED_MAX) this.#reportKeys();
  }

  onGap(): void {
    this.#deadlines.clear();
    this.#bytes = this.#unreported.length = 0;
    for (const observer of this.#observers) observer.onGap();
  }

  /** Notes that a reader was shown data that expires. Beyond the bound, the oldest keys are reported early. */
  onExpiring(key: KeyString, deadlineMs: number): void {
    const deadlines = this.#deadlines;
    if (deadlines.has(key)) return;
    deadlines.set(key, deadlineMs);
    this.#bytes += DEADLINE_BYTES + key.length;
    this.#passMs = Math.min(this.#passMs, Math.max(deadlineMs, this.#latestMs + PASS_MS));
    const { bytesMax } = this.#options;
    if (this.#bytes <= bytesMax) return;
    for (const oldest of deadlines.keys()) {
      if (this.#bytes <= (7 / 8) * bytesMax) return;
      this.onKey(oldest);
    }
  }

  report(): void {
    if (!this.isObserved) return;
    const nowMs = this.#options.nowMs();
    const hasSteppedBack = nowMs < this.#latestMs - STEP_BACK_MS;
    if (hasSteppedBack || nowMs > this.#latestMs) this.#latestMs = nowMs;
    if (hasSteppedBack) this.onGap();
    if (nowMs >= this.#passMs) this.#expire(nowMs);
    this.#reportKeys();
  }

  #expire(nowMs: number): void {
    let firstMs = Number.POSITIVE_INFINITY;
    this.#deadlines.forEach((deadlineMs, key) => {
      if (deadlineMs <= nowMs) this.onKey(key);
      else firstMs = Math.min(firstMs, deadlineMs);
    });
    this.#passMs = Math.max(firstMs, nowMs + PASS_MS);
  }

  #reportKeys(): void {
    for (const change of this.#unreported.splice(0)) for (const observer of this.#observers) observer.onKey(...change);
  }
}
