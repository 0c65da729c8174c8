import type { ReplicaId } from '../../../base/brand.js';
import { AGREE_MS, CONFIRM_MS_MAX } from '../common/agreed-time.js';

/** Reports that arrive this soon after a sleep may have waited in a socket since before it. */
const STALE_MS = 250;

/**
 * A sleep that only this machine's clocks show so far. On some hosts the uptime follows a wrong wall clock, so the peers
 * decide: their clocks have advanced by the same amount only if the time has really passed.
 */
export class UnconfirmedSleep {
  readonly lengthMs: number;
  /** When the replica noticed the sleep, by a clock that omits it. */
  readonly noticedMs: number;
  /** The offset of the local wall clock just after the sleep. */
  readonly #ownMs: number;
  /** Whether the latest report of each peer shows the sleep. */
  readonly #shows = new Map<ReplicaId, boolean>();
  #hasFreshReport = false;

  constructor(lengthMs: number, noticedMs: number, ownMs: number) {
    this.lengthMs = lengthMs;
    this.noticedMs = noticedMs;
    this.#ownMs = ownMs;
  }

  /** Records by how much a peer's wall clock has gained on the local monotonic clock since before the sleep. */
  onReport(from: ReplicaId, gainedMs: number, nowMs: number): void {
    this.#shows.set(from, gainedMs >= this.lengthMs - Math.min(AGREE_MS, this.lengthMs / 2));
    this.#hasFreshReport ||= nowMs - this.noticedMs >= STALE_MS;
  }

  /**
   * Whether the sleep was real; null while that is open. A majority of the `members` confirms it at once. After
   * CONFIRM_MS_MAX, a majority of the clocks that were heard suffices, but never the local clock alone.
   */
  verdict(members: number, nowMs: number, ownMs: number): boolean | null {
    if (ownMs < this.#ownMs - this.lengthMs / 2) return false; // The local clock has jumped back.
    const ayes = 1 + [...this.#shows.values()].filter(Boolean).length;
    const noes = 1 + this.#shows.size - ayes;
    if (2 * ayes > members) return true;
    if (noes >= ayes) return this.#hasFreshReport ? false : null;
    return ayes > 1 && nowMs - this.noticedMs >= CONFIRM_MS_MAX ? true : null;
  }
}
