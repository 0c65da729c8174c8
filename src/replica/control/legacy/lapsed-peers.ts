import type { ReplicaId } from '../../../base/brand.js';

/**
 * Finds the peers that have stopped opening the system group, as releases up to 0.7 do once their topology has no voting
 * keyspace. Such a peer runs only the keyspaces of its topology. Every other peer begins its link with a bootstrap report.
 */
export class LapsedPeers {
  /** Whether each peer that was heard in this run has sent a report. It outlasts a link, and so the peer's upgrade. */
  readonly #hasReported = new Map<ReplicaId, boolean>();

  onReport(from: ReplicaId): void {
    this.#hasReported.set(from, true);
  }

  onGroupMessage(from: ReplicaId): void {
    if (!this.#hasReported.has(from)) this.#hasReported.set(from, false);
  }

  has(peer: ReplicaId): boolean {
    return this.#hasReported.get(peer) === false;
  }
}
