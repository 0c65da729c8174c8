import type { GroupId, ReplicaId } from '../../../../base/brand.js';
import type { EngineMessage } from '../../../../engines/messages.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';

/**
 * Checks that a follower sends its proposals in the order in which it numbered them, on which the order of a pipeline's
 * writes rests. The sender is checked, because the simulated network reorders Raft messages and TCP does not.
 */
export class ForwardChecks implements Observer {
  /** The last id that each engine has sent to each leader, since only a link has an order. A new engine begins at a random id. */
  readonly #lastIds = new WeakMap<object, Map<ReplicaId, number>>();

  onMessage({ id, member }: SimProcess, _group: GroupId, message: EngineMessage): void {
    if (message.type !== 'forwardProposal' || member === null) return;
    const lastIds = this.#lastIds.get(member.raft) ?? new Map<ReplicaId, number>();
    const lastId = lastIds.get(message.to) ?? 0;
    if (message.id <= lastId)
      throw new Violation('forward-order', `${id} forwards proposal ${message.id} after proposal ${lastId}`);
    this.#lastIds.set(member.raft, lastIds.set(message.to, message.id));
  }
}
