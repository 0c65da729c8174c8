import type { GroupId, LogIndex, ReplicaId, Term } from '../../../../base/brand.js';
import type { IncarnationTable } from '../../../../engines/messages.js';
import type { RaftMessage } from '../../../../engines/raft/messages.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import type { Facts, EngineState } from './facts.js';
import { describeVoters, isQuorum } from './quorums.js';

interface Vote {
  readonly from: ReplicaId;
  /** The voter's data directory. */
  readonly folder: string | null;
  readonly to: ReplicaId;
}

/**
 * Checks election safety, leader append-only and leader completeness (Raft paper, figure 3), and that each leader was
 * elected by a quorum of voters.
 */
export class ElectionChecks implements Observer {
  readonly #facts: Facts;
  readonly #leaders = new Map<Term, ReplicaId>();
  /** The votes sent in each term. */
  readonly #granted = new Map<Term, Vote[]>();
  /** The incarnation table that each replica last adopted while it did not lead. */
  readonly #tables = new Map<ReplicaId, IncarnationTable>();

  constructor(facts: Facts) {
    this.#facts = facts;
  }

  onMessage(process: SimProcess, _group: GroupId, message: RaftMessage): void {
    if (message.type === 'appendRequest' || message.type === 'heartbeat') {
      const leader = message.type === 'appendRequest' ? message.leader : undefined; // Set on a relayed request.
      this.#leads(leader ?? process.id, message.term, `sends ${message.type}`);
    } else if (message.type === 'voteResponse' && message.granted && !message.preVote) {
      const vote = { from: process.id, folder: process.folder, to: message.to };
      this.#granted.set(message.term, [...(this.#granted.get(message.term) ?? []), vote]);
    }
  }

  onRepair({ id, member, repair }: SimProcess): void {
    if (member?.raft.role !== 'leader') this.#tables.set(id, repair.incarnations);
  }

  onTurn(process: SimProcess): void {
    const { before, now } = this.#facts.of(process.id);
    if (now === null || now === before || now.role !== 'leader') return;
    const led = before?.role === 'leader' && before.term === now.term;
    if (led) {
      this.#checkAppendOnly(process.id, before, now);
      return;
    }
    this.#leads(process.id, now.term, 'became leader');
    this.#facts.stats.elections++;
    this.#checkElectorate(process.id, now);
    this.#checkCompleteness(process.id, now);
  }

  #leads(id: ReplicaId, term: Term, how: string): void {
    const other = this.#leaders.get(term);
    if (other === undefined) this.#leaders.set(term, id);
    else if (other !== id) throw new Violation('election-safety', `${id} ${how} in term ${term}, which ${other} leads`);
  }

  /** Checks the leader's votes: only voters count, and a joint membership needs both majorities (rules C5, E7). */
  #checkElectorate(id: ReplicaId, { term, membership: { membership } }: EngineState): void {
    const votes = (this.#granted.get(term) ?? []).filter(({ to }) => to === id);
    const elect = (some: readonly Vote[]): boolean =>
      isQuorum(membership, (voter) => voter === id || some.some(({ from }) => from === voter));
    const retired = this.#tables.get(id)?.replicas.flatMap((each) => each.retired) ?? [];
    if (elect(votes.filter(({ folder }) => folder === null || !retired.includes(folder)))) return;
    if (elect(votes)) {
      throw new Violation(
        'retired-vote',
        `${id} leads term ${term} with the vote of a data directory that it knows to be retired`,
      );
    }
    const from = [id, ...new Set(votes.map((vote) => vote.from))].join(', ');
    throw new Violation(
      'elected-by-quorum',
      `${id} leads term ${term} with the votes of ${from}; the voters are ${describeVoters(membership)}`,
    );
  }

  #checkAppendOnly(id: ReplicaId, before: EngineState, now: EngineState): void {
    const { raft } = now.member;
    const term = before.last < raft.firstIndex ? null : raft.termOf(before.last);
    if (now.last >= before.last && (term === null || term === before.lastTerm)) return;
    throw new Violation(
      'leader-append-only',
      `${id} leads term ${now.term} and had entry ${before.last} of term ${before.lastTerm}; ` +
        `now that entry has term ${term ?? 'none'} and its log ends at ${now.last}`,
    );
  }

  /** Checks that a new leader holds all entries committed in earlier terms (Raft paper §5.4.3). */
  #checkCompleteness(id: ReplicaId, now: EngineState): void {
    const { committed } = this.#facts;
    const { raft } = now.member;
    for (let at = committed.length - 1; at >= raft.firstIndex; at--) {
      const entry = committed[at];
      if (entry === undefined || entry.committedIn >= now.term) continue;
      const found = raft.termOf(at as LogIndex);
      if (found === entry.term) continue;
      throw new Violation(
        'leader-completeness',
        `${id} leads term ${now.term}, but at index ${at}, where an entry of term ${entry.term} was committed in term ` +
          `${entry.committedIn}, it has ${found === null ? 'nothing' : `one of term ${found}`}`,
      );
    }
  }
}
