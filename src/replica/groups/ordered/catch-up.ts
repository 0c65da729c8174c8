/**
 * The lag at which a member no longer counts as caught up: more than a busy replica ever has, less than clients wait.
 */
const LAG_MS_MAX = 2000;
/** Longer than an election, and than a member that is back in contact takes to notice its lag. */
const OUTDATED_MS = 3000;

/**
 * Tracks whether a member keeps up with its group. Under load it is always some entries behind, so it counts as caught
 * up while it keeps reaching the commit index that it knew a moment ago.
 */
export class CatchUp {
  #target: number | null = null;
  #sinceMs = 0;
  #caughtUp = false;
  /**
   * True once the member has caught up for the first time, and so knows everything that was committed before it
   * started.
   */
  hasCaughtUp = false;
  /** True once the member has not kept up with a leader for OUTDATED_MS, until it has done so for as long. */
  isOutdated = false;
  #differsSinceMs: number | null = null;

  /** True while the member lags by less than LAG_MS_MAX; false until it has first caught up. */
  get caughtUp(): boolean {
    return this.#caughtUp;
  }

  /** The index that the member has to apply next to count as caught up; null until a leader has reported one. */
  get target(): number | null {
    return this.#target;
  }

  /**
   * Updates the status, once per tick. `known` is the highest index known to exist in the group, or null before contact
   * with a leader. `mayTrail` is true while `known` may lie below what earlier leaders have committed.
   */
  check(applied: number, known: number | null, nowMs: number, mayTrail = false): void {
    if (known === null) return;
    // The target falls when a deposed leader's entries are dropped, because an idle group would never reach it.
    if (this.#target === null || known < this.#target) this.#aim(known, nowMs);
    if (applied >= (this.#target ?? 0) && (this.hasCaughtUp || !mayTrail)) {
      this.#caughtUp = this.hasCaughtUp = true;
      this.#aim(known, nowMs);
    } else if (nowMs - this.#sinceMs >= LAG_MS_MAX) this.#caughtUp = false;
  }

  /** Updates `isOutdated`, after `check`. */
  checkContact(hasLeader: boolean, nowMs: number): void {
    const lags = this.hasCaughtUp && !(hasLeader && this.#caughtUp);
    if (lags !== this.isOutdated && nowMs - (this.#differsSinceMs ??= nowMs) < OUTDATED_MS) return;
    this.isOutdated = lags;
    this.#differsSinceMs = null;
  }

  #aim(known: number, nowMs: number): void {
    this.#target = known;
    this.#sinceMs = nowMs;
  }
}
