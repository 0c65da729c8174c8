import { replicaOf, type ReplicaId } from '../../../base/brand.js';
import type { Dot } from '../../../base/dot.js';
import { dotsOf } from '../../../engines/leaderless/vector.js';
import type { LeaderlessMember } from '../../groups/leaderless/member.js';

/** The time without a write after which the replica's clients count as gone. */
const QUIET_MS = 1000;
const ASK_MS = 250;

/**
 * Stands in for the report of a leaver that can make none: its release knows no intents, or its disk has no room for the fence.
 * Its digests show when it has stopped taking leaderless writes, and when they have all reached the connected members.
 */
export class SilentLeaver {
  isQuiet = false;
  readonly #id: ReplicaId;
  #batches = -1;
  #wroteMs = 0;
  #askedMs = Number.NEGATIVE_INFINITY;

  constructor(id: ReplicaId) {
    this.#id = id;
  }

  check(members: readonly LeaderlessMember[], nowMs: number): void {
    const id = this.#id;
    const shared = members.filter(({ core }) => core.members.includes(id));
    const batches = shared.flatMap((member) => this.#dotsIn(member)).reduce((sum, { seq }) => sum + seq, 0);
    if (batches !== this.#batches) [this.#batches, this.#wroteMs] = [batches, nowMs];
    // An old digest says nothing about the writes behind a link that has stalled since.
    const neededMs = Math.max(this.#wroteMs + QUIET_MS, nowMs - QUIET_MS);
    this.isQuiet = shared.every(
      (member) => member.bounded.freshness.sinceMs([id]) >= neededMs && this.#isSpread(member),
    );
    if (nowMs - this.#askedMs < ASK_MS) return;
    this.#askedMs = nowMs;
    for (const member of shared) member.step({ type: 'askAll' });
  }

  #dotsIn({ core, kv }: LeaderlessMember): readonly Dot[] {
    return dotsOf(kv.vector).filter(({ origin }) => replicaOf(origin) === this.#id && !core.isRetired(origin));
  }

  #isSpread(member: LeaderlessMember): boolean {
    const { core } = member;
    const covering = core.coverage(this.#dotsIn(member));
    return core.members.every((id) => id === this.#id || covering.includes(id) || !core.isConnected(id));
  }
}
