import { replicaOf, type OriginId, type ReplicaId } from '../../../../base/brand.js';
import type { GossipDigest } from '../../../../engines/leaderless/messages.js';
import { Inconclusive } from '../../world/types.js';

/**
 * Tracks replicas that cannot know that their disk was rolled back. A replica detects a rollback from a peer's digest
 * with newer dots of its own (rule G1). Without any digest it eventually accepts writes, so that an isolated replica
 * stays available, and after a rollback it then reuses dots. This documented limit is not a violation unless the
 * replica has read such a digest.
 */
export class Rollbacks {
  readonly #seqOf: (id: ReplicaId, origin: OriginId) => number;
  /** The unaware replicas and, for each, the round of every peer's digest that would reveal the rollback. */
  readonly #unaware = new Map<ReplicaId, Map<ReplicaId, number>>();

  constructor(seqOf: (id: ReplicaId, origin: OriginId) => number) {
    this.#seqOf = seqOf;
  }

  onRolledBack(id: ReplicaId): void {
    this.#unaware.set(id, new Map());
  }

  /**
   * Forgets digests sent to or by the previous run of the process. They died with its links, and round numbers restart.
   */
  onStarted(id: ReplicaId): void {
    this.#unaware.get(id)?.clear();
    for (const rounds of this.#unaware.values()) rounds.delete(id);
  }

  onDigest({ answers, from, origin, round, to, vector }: GossipDigest): void {
    if (this.#unaware.size === 0) return;
    const rounds = this.#unaware.get(to);
    const hasNewer = vector.some((dot) => replicaOf(dot.origin) === to && dot.seq > this.#seqOf(to, dot.origin));
    if (hasNewer) rounds?.set(from, round);
    // A digest that answers the revealing round proves that the replica has read it.
    const newer = this.#unaware.get(replicaOf(origin))?.get(to);
    if (newer !== undefined && answers >= newer) this.#unaware.delete(from);
  }

  /** Throws Inconclusive if an unaware replica has reused a dot. */
  onReused(origin: OriginId): void {
    const owner = replicaOf(origin);
    if (this.#unaware.has(owner))
      throw new Inconclusive(
        `${owner} was rolled back, received no digest with newer positions, and used positions again`,
      );
  }
}
