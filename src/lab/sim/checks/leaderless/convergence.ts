import type { ReplicaId } from '../../../../base/brand.js';
import type { Vector } from '../../../../engines/leaderless/types.js';
import { sameVector } from '../../../../engines/leaderless/vector.js';
import type { LeaderlessMember } from '../../../../replica/groups/leaderless/member.js';
import { unlessDamaged } from '../../world/damaged-reads.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import type { LeaderlessFacts } from './facts.js';

interface Root {
  readonly hash: string;
  readonly by: ReplicaId;
}

/** A member's version vector and tombstone collection point at its last check. */
interface Seen {
  readonly member: LeaderlessMember;
  readonly vector: Vector;
  readonly collectedTo: number;
}

/**
 * Checks strong convergence (rule T2): members that have applied the same writes have the same state, in whatever order
 * they applied them. Every state ever reached is compared with all others that have the same version vector.
 */
export class ConvergenceChecks implements Observer {
  readonly #facts: LeaderlessFacts;
  readonly #roots = new Map<string, Root>();
  readonly #last = new Map<ReplicaId, Seen>();

  constructor(facts: LeaderlessFacts) {
    this.#facts = facts;
    // The dots of lost writes may be reused, so recorded states are no longer comparable.
    facts.whenLost(() => {
      this.#roots.clear();
      this.#last.clear();
    });
  }

  onTurn({ disk, id, leaderless }: SimProcess): void {
    if (leaderless === null) return;
    const { collectedTo, vector } = leaderless.kv;
    const last = this.#last.get(id);
    const isSame = last?.member === leaderless && last.collectedTo === collectedTo && sameVector(last.vector, vector);
    if (isSame) return;
    this.#last.set(id, { member: leaderless, vector: new Map(vector), collectedTo });
    const state = stateOf(leaderless);
    const hash = unlessDamaged(disk, () => leaderless.kv.root().hash);
    if (hash === null) return;
    const known = this.#roots.get(state);
    if (known === undefined) this.#roots.set(state, { hash, by: id });
    else {
      this.#facts.stats.roots++;
      if (known.hash !== hash) {
        throw new Violation('strong-convergence', `${id} has root ${hash} at ${state}; ${known.by} had ${known.hash}`);
      }
    }
  }
}

export function stateOf({ kv }: LeaderlessMember): string {
  const positions = [...kv.vector].filter(([, seq]) => seq > 0).sort(([a], [b]) => (a < b ? -1 : 1));
  return `${positions.map(([origin, seq]) => `${origin}:${seq}`).join(' ')} collected ${kv.collectedTo}`;
}
