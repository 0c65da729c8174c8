import type { GroupId, ReplicaId } from '../../../../base/brand.js';
import type { EngineMessage } from '../../../../engines/messages.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';

interface Forwarded {
  readonly ids: Set<number>;
  /** The last id sent to each leader, since only a link has an order. */
  readonly lastIds: Map<ReplicaId, number>;
}

/**
 * Checks that a follower sends each proposal once, and in the order in which it numbered them, on which the order of a pipeline's
 * writes rests. The sender is checked, because the simulated network reorders Raft messages and TCP does not.
 */
export class ForwardChecks implements Observer {
  /** By engine, because a new engine begins at a random id. */
  readonly #forwarded = new WeakMap<object, Forwarded>();

  onMessage({ id, member }: SimProcess, _group: GroupId, message: EngineMessage): void {
    if (message.type !== 'forwardProposal' || member === null) return;
    const { ids, lastIds }: Forwarded = this.#forwarded.get(member.raft) ?? { ids: new Set(), lastIds: new Map() };
    if (ids.has(message.id)) throw new Violation('forward-order', `${id} forwards proposal ${message.id} twice`);
    const lastId = lastIds.get(message.to) ?? 0;
    if (message.id <= lastId)
      throw new Violation('forward-order', `${id} forwards proposal ${message.id} after proposal ${lastId}`);
    this.#forwarded.set(member.raft, { ids: ids.add(message.id), lastIds: lastIds.set(message.to, message.id) });
  }
}
