import type { ReplicaId } from '../../../../base/brand.js';
import type { Served, SimProcess } from '../../world/types.js';

/** Clocks are right when they show the same time to within this. */
export const RIGHT_MS = 2000;

type Machine = Pick<SimProcess, 'id' | 'wallMs' | 'served'>;

/**
 * The limits of the promises about expiry (docs/guarantees.md): a replica that has restarted and has not met a majority of right
 * clocks since cannot know the cluster's time. A replica that has never restarted has no such excuse.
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

  /** A replica that `setsTime` knows two clocks that differ, and none that would decide between them. */
  isDisputed(setsTime: (served: Served) => boolean): boolean {
    return this.#isSetByRestarted((served) => served.time.disputedMs() > 0 && setsTime(served));
  }

  /** After a step of the clocks, a restarted replica takes the step for time that has passed, unless a peer that kept running tells it. */
  isSetAfterRestartOfSeveral(setsTime: (served: Served) => boolean): boolean {
    return this.#restarted.size > 1 && this.#isSetByRestarted(setsTime);
  }

  #isSetByRestarted(setsTime: (served: Served) => boolean): boolean {
    return this.#machines.some(({ id, served }) => served !== null && this.#restarted.has(id) && setsTime(served));
  }

  /** A replica knows only its own clock, which is wrong. */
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
