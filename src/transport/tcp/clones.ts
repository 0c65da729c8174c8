import type { ReplicaId } from '../../base/brand.js';
import type { LinkTimings } from './timings.js';

/** The ping intervals in which the original must answer. The first pongs may have been in flight when it died. */
const PROOF_TICKS = 3;
/** The processes remembered per replica. */
const CLONES_MAX = 8;

/** The start of the refusal of a proven clone. Any other duplicate may only have met the link to its former process. */
export const PROVEN_CLONE = 'this process has run beside';
export const DISPUTED = 'a peer is connected to another process of this replica';

/** The process that holds a replica's links: its start number, or `unasked` until the first attempt to connect has ended. */
export type Holder = number | 'unasked' | null;

/** The answer to a process that may be a clone. Only a duplicate gives up its other links. */
export interface AddressRefusal {
  readonly code: 'duplicate_replica' | 'wrong_recipient';
  readonly text: string;
}

interface Suspect {
  readonly startNumber: number;
  readonly original: number;
  /** The ping intervals in which the original has yet to answer, to prove that both processes run. */
  ticksLeft: number;
  /** The ping intervals since this process was last refused. */
  idleTicks: number;
}

/** Tells a replica that has restarted or moved from a clone: a second process with its id, beside the original. */
export class Clones {
  /** A refused process that still runs dials again within so many ping intervals. */
  readonly #retryTicks: number;
  readonly #holderOf: (peer: ReplicaId) => Holder;
  readonly #suspects = new Map<ReplicaId, readonly Suspect[]>();

  constructor({ pingIntervalMs, reconnectMaxMs }: LinkTimings, holderOf: (peer: ReplicaId) => Holder) {
    this.#retryTicks = Math.ceil(reconnectMaxMs / pingIntervalMs) + 2;
    this.#holderOf = holderOf;
  }

  /** Why a process of `peer` is refused while `original` holds the links; null if it counts as that replica. */
  refusalOf(peer: ReplicaId, startNumber: number, original: Holder, dialled: string): string | null {
    const suspects = this.#suspects.get(peer) ?? [];
    const suspect = suspects.find((each) => each.startNumber === startNumber);
    if (suspect !== undefined) suspect.idleTicks = 0;
    // A clone lacks what the original has acknowledged since, so it must not take over when the original restarts.
    if (suspect?.ticksLeft === 0)
      return `${PROVEN_CLONE} replica ${peer} at ${dialled}: stop it, or restart it if that process was the wrong one and has ended. To change the address of ${peer}, stop it before copying its data directory`;
    if (original === null || original === startNumber) return null;
    if (original === 'unasked') return `replica ${peer} may still run at ${dialled}`;
    if (suspect === undefined) {
      const added = { startNumber, original, ticksLeft: PROOF_TICKS, idleTicks: 0 };
      this.#suspects.set(peer, [...suspects, added].slice(-CLONES_MAX));
    }
    return `replica ${peer} runs at ${dialled}`;
  }

  /** Whether a proven clone of the peer still tries to connect. */
  runs(peer: ReplicaId): boolean {
    const suspects = this.#suspects.get(peer) ?? [];
    return suspects.some(({ idleTicks, ticksLeft }) => ticksLeft === 0 && idleTicks <= this.#retryTicks);
  }

  /** Called once per ping interval. `hasAnswered` tells whether the dialled link has brought a pong in that interval. */
  tick(hasAnswered: (peer: ReplicaId) => boolean): void {
    for (const [peer, suspects] of this.#suspects) {
      const kept = suspects.filter(({ original, ticksLeft }) => ticksLeft === 0 || original === this.#holderOf(peer));
      for (const suspect of kept) {
        suspect.idleTicks++;
        if (suspect.ticksLeft > 0 && hasAnswered(peer)) suspect.ticksLeft--;
      }
      if (kept.length === 0) this.#suspects.delete(peer);
      else this.#suspects.set(peer, kept);
    }
  }
}
