import type { ReplicaId } from '../../../../base/brand.js';
import type { Served } from '../../world/served.js';
import type { SimProcess } from '../../world/types.js';

/** The maximum difference between clocks that count as correct. */
export const RIGHT_MS = 2000;

type Machine = Pick<SimProcess, 'id' | 'wallMs' | 'served'>;

/**
 * Detects the situations in which expiry is not guaranteed (docs/guarantees.md): a restarted replica that has not yet
 * seen a majority of correct clocks cannot know the cluster time. Replicas that never restarted are not excused.
 */
export class ClockLimits {
  readonly #machines: readonly Machine[];
  readonly #restarted = new Set<ReplicaId>();

  constructor(machines: readonly Machine[]) {
    this.#machines = machines;
  }

  onCrashed({ id }: Pick<SimProcess, 'id'>): void {
    this.#restarted.add(id);
  }

  /** True if a restarted replica that `setsTime` sees two conflicting clocks and no third to decide between them. */
  isDisputed(setsTime: (served: Served) => boolean): boolean {
    return this.#isSetByRestarted((served) => served.time.disputedMs() > 0 && setsTime(served));
  }

  /**
   * True if one of several restarted replicas sets the time. It mistakes a clock step for elapsed time unless a peer
   * that kept running corrects it.
   */
  isSetAfterRestartOfSeveral(setsTime: (served: Served) => boolean): boolean {
    return this.#restarted.size > 1 && this.#isSetByRestarted(setsTime);
  }

  #isSetByRestarted(setsTime: (served: Served) => boolean): boolean {
    return this.#machines.some(({ id, served }) => served !== null && this.#restarted.has(id) && setsTime(served));
  }

  /** True if a restarted replica knows only its own clock, and that clock is wrong. */
  get isWrongClockAlone(): boolean {
    return this.#machines.some(
      (each) => this.#restarted.has(each.id) && each.served?.time.ahead().size === 1 && this.#isWrong(each),
    );
  }

  #isWrong({ wallMs }: Machine): boolean {
    const agreeing = this.#machines.filter((other) => Math.abs(other.wallMs - wallMs) <= RIGHT_MS);
    return 2 * agreeing.length <= this.#machines.length;
  }
}
