import type { ReplicaId } from '../../../base/brand.js';

/** Longer than an election, after which the voters know all committed memberships. */
const LASTS_MS = 10_000;

/**
 * The peers that do not count this replica as a member, although its addition is committed. A majority of the voters holds
 * every committed membership, so half of them lack one for long only if they were put back to an earlier snapshot. They then
 * send this replica no message from which its engines could tell.
 */
export class Forgotten {
  readonly #self: ReplicaId;
  readonly #sinceMs = new Map<ReplicaId, number>();

  constructor(self: ReplicaId) {
    this.#self = self;
  }

  get isSuspected(): boolean {
    return this.#sinceMs.size > 0;
  }

  note(by: ReplicaId, isForgotten: boolean, nowMs: number): void {
    if (isForgotten) this.#sinceMs.set(by, this.#sinceMs.get(by) ?? nowMs);
    else this.#sinceMs.delete(by);
  }

  /** Describes the rollback and its remedy; null unless the peers that show it could have elected a leader with this replica. */
  describe(voters: readonly ReplicaId[], nowMs: number): string | null {
    const self = this.#self;
    const peers = voters.filter((id) => nowMs - (this.#sinceMs.get(id) ?? nowMs) >= LASTS_MS);
    const electors = peers.length + (voters.includes(self) ? 1 : 0);
    if (2 * peers.length < voters.length || 2 * electors <= voters.length) return null;
    return (
      `${peers.join(', ')} do not know the member ${self}, so their data directories were put back to older copies. Stop ${self}, ` +
      'and keep its data directory: `kvorum export` reads the lost writes from it. Then add its host again under a new id, or ' +
      `continue from ${self} alone (docs/recovery.md)`
    );
  }
}
