import type { GroupId, ReplicaId, Term } from '../../../../base/brand.js';
import type { EngineMessage } from '../../../../engines/messages.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import type { Facts, EngineState } from './facts.js';
import type { Node } from './histories.js';

/** The highest revision acknowledged in a turn, and the sequence number of that acknowledgement. */
interface Acknowledged {
  readonly revision: number;
  readonly at: number;
}

/**
 * Checks commits: a committed entry is on the disks of the leader and of as many followers as the write quorum at its
 * index requires, counted by brute force (rule Q4). Commits form one order unless a forced promotion forks it
 * (orders.ts). Only such entries may be acknowledged.
 */
export class CommitChecks implements Observer {
  readonly #facts: Facts;
  #acknowledgedRevision = 0;
  /** Each replica's acknowledgements in the current turn. */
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
    if (now !== before) this.#onStateChange(id, before, now);
    if (acknowledged === undefined) return;
    this.#acknowledged.delete(id);
    this.#checkAcknowledged(process, before, now, acknowledged);
  }

  onCrashed({ id }: SimProcess): void {
    this.#acknowledged.delete(id);
  }

  /**
   * Registers a commit as soon as the leader sends it. A process that stops on a disk error reports no end of turn,
   * although followers may have received its commit index.
   */
  onMessage({ id }: SimProcess, _group: GroupId, message: EngineMessage): void {
    if (message.type !== 'appendRequest' && message.type !== 'epochHeartbeat') return;
    if ('leader' in message) return; // A relayed commit was counted when the leader sent it.
    const { commit, term } = message;
    const { now } = this.#facts.of(id);
    if (now !== null && commit <= now.commit) return;
    const node = this.#facts.histories.of(commit, term);
    if (node !== null) this.#onCommitted(id, term, node);
  }

  #onStateChange(id: ReplicaId, before: EngineState | null, now: EngineState): void {
    const { applied, commit, core, last } = now;
    // A full sync is applied before the log has its end, and before the engine is notified.
    const known = this.#facts.of(id);
    const installed = known.image.checkpoint.index;
    const { replacedAt } = known;
    const isTakenBack = before !== null && commit < before.commit;
    // In the turn in which the engine is notified, it may already learn of further commits in the new history.
    const isReplaced = replacedAt !== null && commit >= replacedAt;
    if (isTakenBack || (replacedAt !== null && applied > replacedAt)) known.replacedAt = null;
    if (before !== null && ((isTakenBack && !isReplaced) || applied < before.applied)) {
      throw new Violation(
        'commit-bounds',
        `the commit index of ${id} goes back from ${before.commit} (applied ${before.applied}) to ${commit} (applied ${applied}) without a rollback`,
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
        `${id} leads epoch ${now.term} and commits entry ${commit} of epoch ${core.termOf(commit)} by counting replicas (rule C1)`,
      );
    }
    const node = this.#facts.histories.of(commit, core.termOf(commit) ?? (0 as Term));
    if (node === null) return;
    const epoch = led ? before.term : now.term;
    if ((led || now.role === 'leader') && node.term === epoch) this.#onCommitted(id, epoch, node);
    else if (!this.#facts.orders.isCommitted(node)) {
      throw new Violation(
        'one-order',
        `${id} considers entry ${node.index} of epoch ${node.term} committed; no leader has committed it`,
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

  /** Checks that enough disks hold the entry. If a forced promotion has discarded it since, past copies count. */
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
        `the write quorum needs ${needed} of the followers and the leader (rule Q4)`,
    );
  }

  /**
   * Records an acknowledgement. It may happen during the apply of its entry, so it is checked at the end of the turn.
   */
  onAcknowledged({ id, semisync }: SimProcess, revision: number): void {
    const { orders, stats } = this.#facts;
    stats.acknowledged++;
    this.#acknowledgedRevision = Math.max(this.#acknowledgedRevision, revision);
    const before = this.#acknowledged.get(id)?.revision ?? 0;
    this.#acknowledged.set(id, { revision: Math.max(before, revision), at: orders.nextAcknowledgement() });
    const role = semisync?.core?.role;
    if (role === 'leader') return;
    throw new Violation('leader-acknowledges', `${id} acknowledges a write in the role ${role}`);
  }

  #checkAcknowledged(
    process: SimProcess,
    before: EngineState | null,
    now: EngineState,
    { revision, at }: Acknowledged,
  ): void {
    const { id } = process;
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
    if (node.term === epoch) this.#checkRacks(process, now, node);
    this.#facts.orders.acknowledge(epoch, node, at);
  }

  /** Checks that an acknowledged write has reached the disks of W + 1 racks, or of all racks that its members have. */
  #checkRacks(process: SimProcess, { core, member }: EngineState, node: Node): void {
    const { histories, processes } = this.#facts;
    // No entry names the founders, which the member shows until the first change.
    const hasChanged = Boolean(core.quorumAt(core.lastIndex).members);
    const members = node.members ?? (hasChanged ? [] : member.memberships.latest.membership.voters);
    const racksOf = (ids: readonly ReplicaId[]): number => new Set(ids.map((id) => process.rackOf(id))).size;
    const needed = Math.min(histories.neededFor(node) + 1, racksOf(members));
    const holders = [...processes.keys()].filter((each) => this.#facts.everHeld(each, node));
    if (node.kind !== 'commands' || racksOf(holders) >= needed) return;
    throw new Violation(
      'durable-racks',
      `${process.id} acknowledges entry ${node.index}: it is on the disks of ${holders.join(', ')}, and needs ${needed} racks`,
    );
  }
}
