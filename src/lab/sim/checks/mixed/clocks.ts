import type { ReplicaId } from '../../../../base/brand.js';
import type { Served } from '../../world/served.js';
import type { SimProcess } from '../../world/types.js';

/** The maximum difference between clocks that count as correct. */
export const RIGHT_MS = 2000;
/** The documented bounds for a step of all clocks: its least size, and the time until the cluster follows, with slack. */
const STEP = { msMin: 5000, followMs: 65_000 } as const;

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
  /** When all wall clocks last stepped forward, as after the pause of a virtual machine. */
  wokeMs = Number.NEGATIVE_INFINITY;
  readonly #machines: () => readonly Machine[];
  /** By how much each wall clock was ahead of the world's time after the last turn. */
  #aheadMs: readonly number[] = [];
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

  /** The time by which the cluster has followed that step. Keys that were set since then live at least until it does. */
  get followedMs(): number {
    return this.wokeMs + STEP.followMs;
  }

  /** Examines the clocks and the restarted replicas after a turn. */
  note(atMs: number, leads: (served: Served) => boolean): void {
    const beforeMs = this.#aheadMs;
    this.#aheadMs = this.#machines().map(({ wallMs }) => wallMs - atMs);
    if (this.#aheadMs.every((aheadMs, at) => aheadMs - (beforeMs[at] ?? aheadMs) > STEP.msMin)) this.wokeMs = atMs;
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
