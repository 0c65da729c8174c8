import { logIndex, type LogIndex } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';

/** The size at which a page of a log ends. */
export const PAGE_BYTES = 4 * 1024 * 1024;
/** A position is retained for `ms` after it was read. Only the lowest position of each `stepMs` is remembered. */
const HOLD = { ms: 60_000, stepMs: 5000 } as const;

/** An index in each log of a group. A log that is not listed is read from its start. */
type Position = ReadonlyMap<string, number>;

/** Remembers the positions after which archivers may still read a group's logs. */
export class ReaderHolds {
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #holds: { readonly sinceMs: number; position: Position }[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns null without a recent reader. */
  indexIn(log: string): LogIndex | null {
    if (this.#holds.length > 0) this.#expire();
    if (this.#holds.length === 0) return null;
    return logIndex(Math.min(...this.#holds.map(({ position }) => position.get(log) ?? 0)));
  }

  #expire(): void {
    const oldestMs = this.#clock.monotonicMs() - HOLD.ms - HOLD.stepMs;
    while ((this.#holds[0]?.sinceMs ?? Infinity) < oldestMs) this.#holds.shift();
  }

  hold(position: Position): void {
    this.#expire();
    const [latest, nowMs] = [this.#holds.at(-1), this.#clock.monotonicMs()];
    if (latest === undefined || nowMs - latest.sinceMs >= HOLD.stepMs) this.#holds.push({ sinceMs: nowMs, position });
    else
      latest.position = new Map([...latest.position].map(([log, at]) => [log, Math.min(at, position.get(log) ?? 0)]));
  }
}
