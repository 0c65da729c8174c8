/**
 * Read index rounds that the raft partitions of a replica share: one request per peer and turn lists all groups that
 * have reads, each with its term, and one response answers them (rule L9).
 *
 * A leader notes its read index, and asks its followers to confirm the term. A follower asks its leader for the index.
 * The request itself shows that the follower was in that term after the read arrived, so the leader answers at once if
 * the two are a quorum. Whatever a shared round does not confirm in time is handed to the group's engine, which has its
 * own rounds, retries and errors.
 */
import type { GroupId, LogIndex, ReplicaId, Term } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { LIMITS } from '../../../base/limits.js';
import type { Prng } from '../../../base/prng.js';
import { firstRequestId } from '../../../base/request-id.js';
import type {
  GroupPosition,
  ReadRoundMessage,
  ReadRoundRequest,
  ReadRoundResponse,
} from '../../../engines/messages.js';
import type { Raft } from '../../../engines/raft/index.js';
import { allVoters } from '../../../engines/raft/quorum.js';

/** The group name in the envelopes of shared rounds. No keyspace name starts with a tilde. */
export const READ_ROUNDS_GROUP = '~reads/0' as GroupId;

const REFUSED = 0 as LogIndex;

/** A raft member, as shared rounds use it. */
export interface SharingMember {
  readonly group: GroupId;
  readonly closed: boolean;
  readonly raft: Pick<
    Raft,
    | 'commitIndex'
    | 'confirmsLeader'
    | 'isQuorumWith'
    | 'leader'
    | 'membership'
    | 'role'
    | 'term'
    | 'unconfirmedReadIndex'
  >;
  /** Leader: the read index for `follower`, which knows the commit index `known`; null if there is none now. */
  readIndexFor(follower: ReplicaId, known: LogIndex): LogIndex | null;
  /** Delivers the read index for the batch `id`; null if the engine has to find it. */
  onSharedRound(id: number, index: LogIndex | null): void;
}

export interface SharedReadRoundsOptions {
  readonly self: ReplicaId;
  readonly clock: Clock;
  /** The source of the first request id, so that no answer to an earlier process can match (rule L2). */
  readonly prng: Prng;
  /** The time after which an unanswered request counts as refused. */
  readonly timeoutMs: number;
  isUp(peer: ReplicaId): boolean;
  /** The group's name in messages to the peer; null if the peer is not a member. */
  nameFor(peer: ReplicaId, group: GroupId): GroupId | null;
  /** The raft member that a name in the peer's messages refers to. */
  memberNamed(name: GroupId, peer: ReplicaId): SharingMember | undefined;
  send(message: ReadRoundMessage): void;
  /** Schedules a turn, which calls `flush`. */
  wake(): void;
}

/** A batch of reads of one group that waits for its peers. */
interface Question {
  readonly member: SharingMember;
  readonly id: number;
  readonly term: Term;
  /** The leader's own read index; null on a follower. */
  readonly index: LogIndex | null;
  readonly confirmedBy: ReplicaId[];
  /** The number of peers that may still answer; 0 once the batch has its outcome. */
  awaited: number;
}

/** The questions of one request; `groups[i]` belongs to `questions[i]`. */
interface Round {
  readonly peer: ReplicaId;
  readonly groups: GroupPosition[];
  readonly questions: Question[];
  readonly deadlineMs: number;
}

export class SharedReadRounds {
  readonly #options: SharedReadRoundsOptions;
  /** The rounds of this turn, by peer. */
  readonly #open = new Map<ReplicaId, Round>();
  /** The unanswered rounds by request id, oldest first. */
  readonly #sent = new Map<number, Round>();
  /** The id of the last request; 0 before the first. */
  #lastId = 0;

  constructor(options: SharedReadRoundsOptions) {
    this.#options = options;
  }

  /**
   * Adds the batch `id` to this turn's rounds; `onSharedRound` follows exactly once. Returns false if shared rounds
   * cannot confirm a read of this member now.
   */
  ask(member: SharingMember, id: number): boolean {
    const { raft } = member;
    const index = raft.unconfirmedReadIndex;
    const peers = index === null ? this.#leaderToAsk(member) : this.#followersToAsk(member);
    if (peers.length === 0 || !raft.isQuorumWith(peers)) return false;
    const question: Question = { member, id, term: raft.term, index, confirmedBy: [], awaited: peers.length };
    for (const peer of peers) this.#add(peer, question, index ?? raft.commitIndex);
    return true;
  }

  #leaderToAsk({ group, raft }: SharingMember): readonly ReplicaId[] {
    const { leader, term } = raft;
    return leader !== null && raft.confirmsLeader(leader, term) && this.#canAsk(leader, group) ? [leader] : [];
  }

  #followersToAsk({ group, raft }: SharingMember): readonly ReplicaId[] {
    if (raft.isQuorumWith([])) return []; // The engine of a sole voter needs no message.
    return allVoters(raft.membership.membership).filter((id) => id !== this.#options.self && this.#canAsk(id, group));
  }

  #canAsk(peer: ReplicaId, group: GroupId): boolean {
    return (this.#open.has(peer) || this.#options.isUp(peer)) && this.#options.nameFor(peer, group) !== null;
  }

  #add(peer: ReplicaId, question: Question, index: LogIndex): void {
    const options = this.#options;
    let round = this.#open.get(peer);
    if (round === undefined) {
      round = { peer, groups: [], questions: [], deadlineMs: options.clock.monotonicMs() + options.timeoutMs };
      this.#open.set(peer, round);
      options.wake();
    }
    const { group } = question.member;
    round.groups.push({ group: options.nameFor(peer, group) ?? group, term: question.term, index });
    round.questions.push(question);
    if (round.groups.length === LIMITS.readRoundGroups) this.#send(round);
  }

  /** Sends one request per peer. Called once all members of a turn are drained. */
  flush(): void {
    if (this.#open.size > 0) for (const round of this.#open.values()) this.#send(round);
  }

  #send(round: Round): void {
    const { groups, peer: to } = round;
    const id = (this.#lastId = this.#lastId === 0 ? firstRequestId(this.#options.prng.uint32()) : this.#lastId + 1);
    this.#open.delete(to);
    this.#sent.set(id, round);
    this.#options.send({ type: 'readRoundRequest', from: this.#options.self, to, id, groups });
  }

  onMessage(message: ReadRoundMessage): void {
    if (message.type === 'readRoundRequest') this.#onRequest(message);
    else this.#onResponse(message);
  }

  #onRequest({ from, groups, id }: ReadRoundRequest): void {
    const indexes = groups.map((position) => this.#answer(from, position));
    this.#options.send({ type: 'readRoundResponse', from: this.#options.self, to: from, id, indexes });
  }

  #answer(from: ReplicaId, { group, index, term }: GroupPosition): LogIndex {
    const member = this.#options.memberNamed(group, from);
    if (member === undefined || member.closed) return REFUSED;
    const { raft } = member;
    if (raft.role !== 'leader') return raft.confirmsLeader(from, term) ? index : REFUSED;
    if (raft.term !== term || !raft.isQuorumWith([from])) return REFUSED;
    return member.readIndexFor(from, index) ?? REFUSED;
  }

  #onResponse({ from, id, indexes }: ReadRoundResponse): void {
    const round = this.#sent.get(id);
    if (round?.peer === from) this.#end(id, round, indexes.length === round.questions.length ? indexes : []);
  }

  /** Ends a round. A question without an element in `indexes` is refused. */
  #end(id: number, { peer, questions }: Round, indexes: readonly LogIndex[]): void {
    this.#sent.delete(id);
    for (let at = 0; at < questions.length; at++) {
      const question = questions[at] as Question;
      if (question.awaited === 0) continue;
      const index = confirmedIndex(question, peer, indexes[at] ?? REFUSED);
      question.awaited = index === null ? question.awaited - 1 : 0;
      if (question.awaited === 0) question.member.onSharedRound(question.id, index);
    }
  }

  /** Handles a message that the link refused. */
  onDropped({ id, type }: ReadRoundMessage): void {
    const round = type === 'readRoundRequest' ? this.#sent.get(id) : undefined;
    if (round !== undefined) this.#end(id, round, []);
  }

  onPeerDown(peer: ReplicaId): void {
    for (const [id, round] of this.#sent) if (round.peer === peer) this.#end(id, round, []);
  }

  expire(nowMs: number): void {
    for (const [id, round] of this.#sent) if (round.deadlineMs <= nowMs) this.#end(id, round, []);
  }
}

/** Counts the answer of `peer`, and returns the read index if it is confirmed now. */
function confirmedIndex(question: Question, peer: ReplicaId, answer: LogIndex): LogIndex | null {
  if (answer === REFUSED) return null;
  const { confirmedBy, index, member, term } = question;
  if (index === null) return answer;
  confirmedBy.push(peer);
  // Only the membership of a leader is known to be the latest of its term.
  const { raft } = member;
  return raft.role === 'leader' && raft.term === term && raft.isQuorumWith(confirmedBy) ? index : null;
}
