/**
 * Starts the system group of a cluster that has lost most of its founders under 0.1, which had no such group. The group begins with
 * the founders, who then can never elect a leader. One voter of the first keyspace therefore begins it alone, and the
 * reconciler adds the other members.
 */
import type { ReplicaId } from '../../../base/brand.js';
import type { Logger } from '../../../base/logger.js';
import type { Prng } from '../../../base/prng.js';
import type { RebuildMessage, RebuildResponse } from '../../../engines/messages.js';
import type { Membership } from '../../../engines/raft/membership.js';
import { membershipCodec } from '../../../wire/membership-codec.js';
import type { RaftMember } from '../../groups/raft/member.js';
import { requestId } from '../repair/rebuilds.js';
import type { FirstKeyspace } from './first-keyspace.js';

export interface LateSystemGroupOptions {
  readonly self: ReplicaId;
  readonly system: RaftMember;
  readonly firstKeyspace: Pick<FirstKeyspace, 'member'>;
  readonly prng: Prng;
  readonly logger: Logger;
  isRebuilding(): boolean;
  /** Sends a message of the system group. */
  send(message: RebuildMessage): void;
}

/**
 * A second initial membership would split the group (rule M4). So only the voter with the lowest id acts, and only once every
 * other voter has answered that its copy has seen no term. Without a system group the voters cannot change meanwhile.
 */
export class LateSystemGroup {
  readonly #options: LateSystemGroupOptions;
  #surveyId: number | null = null;
  /** The voters whose copy has seen no term, each with the founders that it knows. */
  readonly #unused = new Map<ReplicaId, Membership>();

  constructor(options: LateSystemGroupOptions) {
    this.#options = options;
  }

  /** Asks the other voters, and begins the group once their answers allow it. Runs between turns. */
  check(): void {
    const { logger, prng, self, system } = this.#options;
    const cluster = this.#clusterToLead();
    if (cluster === null) return;
    const founders = [system.founders, ...this.#unused.values()];
    if (founders.some((each) => hasMajorityIn(cluster, each))) return;
    const unanswered = cluster.voters.filter((id) => id !== self && !this.#unused.has(id));
    for (const to of unanswered) {
      const id = (this.#surveyId ??= requestId(prng));
      const question = { isSurvey: true, isDamaged: false, needsFloor: false, handsOver: false };
      this.#options.send({ type: 'rebuildRequest', from: self, to, id, lastIndex: system.raft.lastIndex, ...question });
    }
    if (unanswered.length > 0) return;
    logger.info('system_group_begun', { voters: cluster.voters });
    const members = cluster.members.filter(({ id }) => id === self);
    system.form({ voters: [self], outgoing: [], learners: [], removed: cluster.removed, members });
  }

  /** Takes the response if it answers this survey, and returns whether it does. */
  onResponse({ founders, from, id, isSound, term }: RebuildResponse): boolean {
    if (id !== this.#surveyId) return false;
    if (isSound && term === 0) this.#unused.set(from, membershipCodec.decode(founders));
    else this.#unused.delete(from);
    return true;
  }

  /** The settled membership of the first keyspace, if this replica is its lowest voter and has an unused system group. */
  #clusterToLead(): Membership | null {
    const { firstKeyspace, self, system } = this.#options;
    if (system.raft.term > 0 || this.#options.isRebuilding()) return null;
    const first = firstKeyspace.member;
    if (first?.caughtUp !== true) return null;
    const { committed, latest } = first.memberships;
    const { outgoing, voters } = committed.membership;
    const isSettled = committed.index === latest.index && outgoing.length === 0;
    return isSettled && voters.toSorted()[0] === self ? committed.membership : null;
  }
}

function hasMajorityIn(cluster: Membership, { voters }: Membership): boolean {
  return 2 * voters.filter((id) => !cluster.removed.includes(id)).length > voters.length;
}
