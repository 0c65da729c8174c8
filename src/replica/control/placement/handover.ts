import { replicaOf, type ReplicaId } from '../../../base/brand.js';
import type { Dot } from '../../../base/dot.js';
import { dotsOf } from '../../../engines/leaderless/vector.js';
import type { LeaderlessMember } from '../../groups/leaderless/member.js';

/** The first round may wait long for a lagging member. The second covers the writes that have arrived meanwhile. */
const ROUNDS = 2;

export interface Source {
  readonly core: Pick<LeaderlessMember['core'], 'aliveMembers' | 'coverage' | 'members' | 'origin' | 'retired'>;
  readonly kv: Pick<LeaderlessMember['kv'], 'vector'>;
  readonly writes: Pick<LeaderlessMember['writes'], 'pendingWrites'>;
}

/**
 * Decides when the source of a leaderless move may leave. While other members write, their digests always trail the
 * source's version vector, so each round waits for a fixed vector. Later writes are left to their origins, if those are alive.
 */
export class Handover {
  readonly #source: Source;
  #awaited: readonly Dot[];
  #round = 1;

  constructor(source: Source) {
    this.#source = source;
    this.#awaited = dotsOf(source.kv.vector);
  }

  /** Returns true once the members, apart from the `absent` ones, need nothing more from the source. */
  advance(absent: readonly ReplicaId[]): boolean {
    const source = this.#source;
    const { core, kv, writes } = source;
    const dots = dotsOf(kv.vector);
    for (; this.#round < ROUNDS && allHave(source, this.#awaited, absent); this.#round++) this.#awaited = dots;
    const writers = core.aliveMembers().filter((id) => id !== replicaOf(core.origin) && !absent.includes(id));
    const owed = dots.filter(({ origin }) => !writers.includes(replicaOf(origin)));
    return writes.pendingWrites === 0 && allHave(source, [...this.#awaited, ...owed], absent);
  }
}

/** Whether all members have all of this member's data, and it has no pending writes. */
export function isReplicated(source: Source): boolean {
  return source.writes.pendingWrites === 0 && allHave(source, dotsOf(source.kv.vector), []);
}

function allHave({ core }: Source, dots: readonly Dot[], absent: readonly ReplicaId[]): boolean {
  const covering = core.coverage(dots.filter(({ origin }) => !core.retired.includes(origin)));
  return core.members.every((id) => covering.includes(id) || absent.includes(id));
}
