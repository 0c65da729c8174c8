import { assert } from '../../../base/assert.js';
import type { Dot } from '../../../base/dot.js';
import type { ReplicationWaitOutcome, LeaderlessEvent, Requirement } from '../../../engines/leaderless/events.js';

/** The outcome of a replication wait; `stopped` means that the member shut down. */
export interface WaitOutcome {
  readonly result: ReplicationWaitOutcome['result'] | 'timeout' | 'stopped';
  readonly missing: readonly Dot[];
}

interface Waiting {
  readonly dots: readonly Dot[];
  readonly deadlineMs: number;
  readonly onEnd: (end: WaitOutcome) => void;
}

/**
 * One member's waits until given writes are durable on given members, used by sessions, write levels and read repair.
 * The engine bounds their number, and answers `busy` beyond it.
 */
export class ReplicationWaits {
  readonly #waiting = new Map<number, Waiting>();
  readonly #step: (event: LeaderlessEvent) => void;
  #nextId = 1;
  #stopped = false;

  constructor(step: (event: LeaderlessEvent) => void) {
    this.#step = step;
  }

  /** Starts a wait. `onEnd` is called exactly once, and synchronously only if the member has stopped. */
  start(dots: readonly Dot[], need: Requirement, deadlineMs: number, onEnd: (end: WaitOutcome) => void): void {
    assert(dots.length > 0, 'a replication wait names at least one write');
    if (this.#stopped) return onEnd({ result: 'stopped', missing: [] });
    const id = this.#nextId++;
    this.#waiting.set(id, { dots, deadlineMs, onEnd });
    this.#step({ type: 'awaitDots', id, dots, need });
  }

  onOutcome({ id, result, missing }: ReplicationWaitOutcome): void {
    const waiting = this.#waiting.get(id);
    if (waiting === undefined) return; // The wait has already timed out or been stopped.
    this.#waiting.delete(id);
    waiting.onEnd({ result, missing });
  }

  expire(nowMs: number): void {
    for (const [id, waiting] of this.#waiting) {
      if (waiting.deadlineMs > nowMs) continue;
      this.#waiting.delete(id);
      this.#step({ type: 'release', id });
      waiting.onEnd({ result: 'timeout', missing: waiting.dots });
    }
  }

  stop(): void {
    this.#stopped = true;
    const all = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const { onEnd } of all) onEnd({ result: 'stopped', missing: [] });
  }
}
