import type { ReplicaId, Revision, Term } from '../../../../base/brand.js';
import type { Seen } from '../../../../replica/router.js';
import type { SemisyncClient } from '../../plan/plan.js';
import type { SimProcess } from '../../world/types.js';
import type { Answer } from '../answer.js';
import type { OrderedRequest } from '../wire.js';

/** The semisync-specific state of a client: the known leader and the last position seen. */
export class SemisyncRouting {
  readonly #plan: SemisyncClient;
  #leader: ReplicaId | null = null;
  #seen: { readonly revision: number; readonly epoch: number } | null = null;

  constructor(plan: SemisyncClient) {
    this.#plan = plan;
  }

  /** Adds the session position and the staleness bound to a read. */
  withReadOptions(request: Extract<OrderedRequest, { type: 'read' }>): OrderedRequest {
    const { boundMs, tokens } = this.#plan;
    const bound = request.consistency === 'bounded' ? { maxStalenessMs: boundMs } : {};
    return { ...request, ...bound, ...(tokens && this.#seen !== null ? { seen: tokenOf(this.#seen) } : {}) };
  }

  /** True if any member may serve the request, so that sessions move between replicas. */
  isFollowerRead(request: OrderedRequest): boolean {
    return request.type === 'read' && (request.consistency === 'follower' || request.consistency === 'bounded');
  }

  /** Picks the leader, if the request needs it and it is known. */
  choose(request: OrderedRequest, among: readonly SimProcess[]): SimProcess | undefined {
    return this.isFollowerRead(request) ? undefined : among.find(({ id }) => id === this.#leader);
  }

  onAnswer(request: OrderedRequest, answer: Answer, from: ReplicaId | null): void {
    if (!this.isFollowerRead(request)) {
      if (answer.type === 'read' || answer.type === 'written') this.#leader = from;
      else this.#leader = answer.type === 'error' && answer.leader !== from ? (answer.leader ?? null) : null;
    }
    if (answer.type === 'error' && answer.code === 'causal_history_lost') this.#seen = null;
    if (answer.type !== 'read' && answer.type !== 'written') return;
    const { epoch = 0, revision } = answer;
    const seen = this.#seen;
    if (seen === null || epoch > seen.epoch || (epoch === seen.epoch && revision > seen.revision)) {
      this.#seen = { revision, epoch };
    }
  }
}

function tokenOf({ epoch, revision }: { readonly epoch: number; readonly revision: number }): Seen {
  return { revision: revision as Revision, epoch: epoch as Term };
}
