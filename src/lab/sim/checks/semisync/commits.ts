import type { GroupId, ReplicaId, Term } from '../../../../base/brand.js';
import type { EngineMessage } from '../../../../engines/messages.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import type { Facts, Sight } from './facts.js';
import type { Node } from './histories.js';

/** The highest revision that was acknowledged to clients in a turn, and the number of that acknowledgement. */
interface Acknowledged {
  readonly revision: number;
  readonly at: number;
}

/**
 * What is committed, by whom, and whether it may be: an entry is on the disks of the leader and of as many followers as
 * the write quorum of its index says, counted by brute force (rule Q4). One order for all, but for what promotions by
 * force have parted (orders.ts). Only what is committed so is acknowledged to clients.
 */
export class CommitChecks implements Observer {
  readonly #facts: Facts;
  #acknowledgedRevision = 0;
  /** Acknowledged to clients in the turn at hand. */
  readonly #acknowledged = new Map<ReplicaId, Acknowledged>();

  constructor(facts: Facts) {
    this.#facts = facts;
  }

  /** The highest revision that was acknowledged to any client. */
  get acknowledgedRevision(): number {
    return this.#acknowledgedRevision;
  }

  onTurn(process: SimProcess): void {
    const { id } = process;
    const { before, now } = this.#facts.of(id);
    const acknowledged = this.#acknowledged.get(id);
    if (now === null) {
      this.#acknowledged.delete(id);
      return;
    }
    if (now !== before) this.#onSight(id, before, now);
    if (acknowledged === undefined) return;
    this.#acknowledged.delete(id);
    this.#checkAcknowledged(id, before, now, acknowledged);
  }

  onCrashed({ id }: SimProcess): void {
    this.#acknowledged.delete(id);
  }

  /**
   * A commit counts as soon as the leader sends it: a process that stops because of its disk shows nothing at the end of that
   * turn, and followers may have received the commit index.
   */
  onMessage({ id }: SimProcess, _group: GroupId, message: EngineMessage): void {
    if (message.type !== 'appendRequest' && message.type !== 'epochHeartbeat') return;
    if ('leader' in message) return; // A relay passes on what was counted when the leader sent it.
    const { commit, term } = message;
    const { now } = this.#facts.of(id);
    if (now !== null && commit <= now.commit) return;
    const node = this.#facts.histories.of(commit, term);
    if (node !== null) this.#onCommitted(id, term, node);
  }

  #onSight(id: ReplicaId, before: Sight | null, now: Sight): void {
    const { applied, commit, core, last } = now;
    // A full sync is applied before the log has its end, and before the engine is notified.
    const known = this.#facts.of(id);
    const installed = known.image.checkpoint.index;
    const { replacedAt } = known;
    const isTakenBack = before !== null && commit < before.commit;
    // In the turn in which the engine is notified it may learn of further commits of the new history.
    const isReplaced = replacedAt !== null && commit >= replacedAt;
    if (isTakenBack || (replacedAt !== null && applied > replacedAt)) known.replacedAt = null;
    if (before !== null && ((isTakenBack && !isReplaced) || applied < before.applied)) {
      throw new Violation(
        'commit-bounds',
        `${id} goes back from ${before.commit} (applied ${before.applied}) to ${commit} (applied ${applied}), and nothing was replaced`,
      );
    }
    if ((applied > commit && applied !== installed) || commit > last) {
      throw new Violation('commit-bounds', `${id} has applied ${applied}, committed ${commit} of ${last} entries`);
    }
    const from = before?.commit ?? 0;
    if (commit === from) return;
    const led = before?.role === 'leader';
    if (led && now.role === 'leader' && before.term === now.term && core.termOf(commit) !== now.term) {
      throw new Violation(
        'commit-own-epoch',
        `${id} leads epoch ${now.term} and commits entry ${commit} of epoch ${core.termOf(commit)} by counting (rule C1)`,
      );
    }
    const node = this.#facts.histories.of(commit, core.termOf(commit) ?? (0 as Term));
    if (node === null) return;
    const epoch = led ? before.term : now.term;
    if ((led || now.role === 'leader') && node.term === epoch) this.#onCommitted(id, epoch, node);
    else if (!this.#facts.orders.isCommitted(node)) {
      throw new Violation(
        'one-order',
        `${id} takes entry ${node.index} of epoch ${node.term} for committed; no leader has committed it`,
      );
    }
  }

  #onCommitted(id: ReplicaId, epoch: Term, node: Node): void {
    const { orders, stats } = this.#facts;
    for (const fresh of orders.commit(epoch, node)) {
      this.#checkCopies(id, epoch, fresh, node, 'commits');
      stats.commits++;
    }
  }

  /** Where an epoch that began by force has thrown it away since, it counts that it was there. */
  #checkCopies(id: ReplicaId, epoch: Term, node: Node, by: Node, what: string): void {
    const { histories, orders, processes } = this.#facts;
    const needed = histories.neededFor(node, by);
    const isGivenUp = orders.isSuperseded(epoch, node);
    const holders = [...processes.keys()].filter((each) =>
      isGivenUp ? this.#facts.everHeld(each, node) : this.#facts.isDurable(each, node),
    );
    if (holders.includes(id) && holders.length > needed) return;
    throw new Violation(
      'durable-quorum',
      `${id} ${what} entry ${node.index} of epoch ${node.term}: it is on the disks of ${holders.join(', ') || 'no member'}, and ` +
        `takes ${needed} of the followers and the leader (rule Q4)`,
    );
  }

  /** A write may be acknowledged while its entry is being applied: checked when the turn is over. */
  onAcknowledged({ id, semisync }: SimProcess, revision: number): void {
    const { orders, stats } = this.#facts;
    stats.acknowledged++;
    this.#acknowledgedRevision = Math.max(this.#acknowledgedRevision, revision);
    const before = this.#acknowledged.get(id)?.revision ?? 0;
    this.#acknowledged.set(id, { revision: Math.max(before, revision), at: orders.nextAcknowledgement() });
    const role = semisync?.core?.role;
    if (role === 'leader') return;
    throw new Violation('leader-acknowledges', `${id} acknowledges a write and is ${role}`);
  }

  #checkAcknowledged(id: ReplicaId, before: Sight | null, now: Sight, { revision, at }: Acknowledged): void {
    if (revision > now.member.revision) {
      throw new Violation(
        'acknowledged-applied',
        `${id} acknowledges revision ${revision} and has applied only ${now.member.revision}`,
      );
    }
    const state = this.#facts.appliedNode(now.member);
    if (state === null) return;
    let node = state;
    while (node.prev !== null && (node.prev.revision ?? 0) >= revision) node = node.prev;
    const epoch = before?.role === 'leader' ? before.term : now.term;
    this.#checkCopies(id, epoch, node, state, `acknowledges revision ${revision},`);
    this.#facts.orders.acknowledge(epoch, node, at);
  }
}
