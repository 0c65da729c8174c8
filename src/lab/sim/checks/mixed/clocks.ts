import type { ReplicaId } from '../../../../base/brand.js';
import type { Served } from '../../world/served.js';
import type { SimProcess } from '../../world/types.js';

/** The maximum difference between clocks that count as correct. */
export const RIGHT_MS = 2000;

type Machine = Pick<SimProcess, 'id' | 'wallMs' | 'served' | 'reboots'>;

/** The amounts by which a key may expire earlier or later than correct clocks allow. */
export interface ClockError {
  readonly earlyMs: number;
  readonly lateMs: number;
}

/**
 * Tracks what restarted replicas cannot know about the time, and derives the documented bounds on expiry from it
 * (docs/guarantees.md). Replicas that never restarted widen no bound.
 */
export class ClockLimits {
  /** True once a leader has had to slew over an interval that it could not measure, by up to a tenth of each TTL. */
  hasSlewed = false;
  readonly #machines: () => readonly Machine[];
  readonly #restarted = new Set<ReplicaId>();
  /** The last moments at which a replica knew a wrong clock and no other, or no majority against it. */
  #alone = { atMs: Number.NEGATIVE_INFINITY, errorMs: 0 };
  #disputed = this.#alone;

  constructor(machines: () => readonly Machine[]) {
    this.#machines = machines;
  }

  onCrashed({ id }: Pick<SimProcess, 'id'>): void {
    this.#restarted.add(id);
  }

  /** Examines the restarted replicas after a turn. */
  note(atMs: number, leads: (served: Served) => boolean): void {
    for (const machine of this.#machines()) {
      const { id, reboots, served } = machine;
      if (served === null || !this.#restarted.has(id)) continue;
      const { time } = served;
      const isDisputed = time.disputedMs() > 0;
      if (isDisputed) this.#disputed = { atMs, errorMs: time.disputedMs() - time.nowMs() };
      const errorMs = time.agreedMs() === 0 && time.ahead().size === 1 ? this.#errorOf(machine) : 0;
      if (errorMs > RIGHT_MS) this.#alone = { atMs, errorMs };
      const lacksWitness = reboots > 0 && this.#machines().filter((each) => each.reboots > 0).length > 1;
      this.hasSlewed ||= (isDisputed || lacksWitness) && leads(served);
    }
  }

  /** The error of a leaderless replica's clock in a request that was sent at `calledMs`. */
  errorSince(calledMs: number): ClockError {
    const earlyMs = this.#alone.atMs < calledMs ? 0 : this.#alone.errorMs;
    return { earlyMs, lateMs: Math.max(earlyMs, this.#disputed.atMs < calledMs ? 0 : this.#disputed.errorMs) };
  }

  #errorOf({ wallMs }: Machine): number {
    const sorted = this.#machines()
      .map((each) => each.wallMs)
      .sort((a, b) => a - b);
    return Math.abs(wallMs - (sorted[sorted.length >> 1] ?? wallMs));
  }
}
