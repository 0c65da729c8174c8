import { latin1Slice, latin1ToBytes } from '../../../../native-like/bytes/index.js';
import type { GroupId, LogIndex, ReplicaId, Term } from '../../../base/brand.js';
import type { Prng } from '../../../base/prng.js';
import type { DigestMessage, DigestRequest, DigestResponse } from '../../../engines/messages.js';
import { PAGE_BYTES, type PageDigest } from '../../../kv/page-digest.js';
import { isLeaderless, type AnyMember } from '../../groups/any-member.js';
import type { RepairStatus } from '../../repair-status.js';
import { ComparedCopies, isCopy, votersOf, type ComparedCopiesOptions } from './compared-copies.js';
import { requestId } from './rebuilds.js';
import { confirmed, judgeDigests, judgeVersions, type Pages, type Verdict } from './verdicts.js';

/** A group rests between passes for the time that this many bytes take, 16 s by default, and for at most REST_MS_MAX. */
const REST_BYTES = 32 * 1024 * 1024;
const REST_MS_MAX = 60_000;
/** Beyond this number of groups the rest grows with them, so that an idle replica stays quiet. */
const GROUPS_PER_REST = 16;
/** The time after which a member that has not answered abstains. */
const ANSWER_MS = 2000;
/** The longest interval at which the groups are searched for one that is due. */
const SEARCH_MS = 1000;

const NO_POSITION = { index: 0 as LogIndex, term: 0 as Term };

export interface ComparisonOptions extends ComparedCopiesOptions {
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly prng: Prng;
  /** The bytes per second that a replica hashes; with 0 it takes no part. */
  readonly rateBytes: number;
  isUp(peer: ReplicaId): boolean;
}

/** The progress of the passes over one group. */
interface Walk {
  start: string;
  dueMs: number;
  beganMs: number;
  /** The members that have agreed on every page of this pass so far, and on every page of the last one. */
  agreeing: readonly ReplicaId[];
  agreed: readonly ReplicaId[];
  /** The difference that the first comparison of the page found. */
  suspicion: Verdict | null;
}

/** The comparison of one page. */
interface Round {
  readonly member: AnyMember;
  readonly id: number;
  readonly index: LogIndex;
  readonly voters: readonly ReplicaId[];
  readonly beganMs: number;
  readonly waiting: Set<ReplicaId>;
  readonly answers: Map<ReplicaId, Pick<DigestResponse, 'digest' | 'isCopy' | 'versions'>>;
  own: PageDigest | null;
}

/**
 * Compares the copies of the groups that this replica coordinates, one page at a time (DESIGN.md). It logs no entry,
 * freezes no state and wakes no member.
 */
export class Comparison {
  /** The number of passes that this replica has completed as a coordinator. */
  passes = 0;
  readonly #options: ComparisonOptions;
  readonly #copies: ComparedCopies;
  readonly #walks = new WeakMap<AnyMember, Walk>();
  /** The groups that get the next pages, so that a large one does not hold up the others. */
  #due: AnyMember[] = [];
  #round: Round | null = null;
  #nextMs = 0;

  constructor(options: ComparisonOptions) {
    this.#options = options;
    const isSound = (group: GroupId): boolean => options.rateBytes > 0 && options.isSound(group);
    this.#copies = new ComparedCopies({ ...options, isSound });
  }

  get ties(): RepairStatus['differing'] {
    return [...this.#options.members.values()].flatMap((member) => {
      const differing = new Set([
        ...this.#copies.tieOf(member),
        ...(isLeaderless(member) ? member.core.differing : []),
      ]);
      const peers = [...differing].filter((id) => id !== this.#options.self && votersOf(member).includes(id));
      return peers.length === 0 ? [] : [{ group: member.group, peers }];
    });
  }

  get #restMs(): number {
    const { members, rateBytes } = this.#options;
    return Math.min(REST_MS_MAX, (1000 * REST_BYTES) / rateBytes) * Math.max(1, members.size / GROUPS_PER_REST);
  }

  tick(nowMs: number): void {
    const { members, rateBytes } = this.#options;
    if (rateBytes === 0) return;
    const round = this.#round;
    if (round !== null) {
      if (round.waiting.size > 0 && nowMs - round.beganMs < ANSWER_MS) return;
      this.#round = null;
      // Each voter may coordinate other groups at the same pace.
      this.#nextMs = round.beganMs + (1000 * (round.own?.costBytes ?? PAGE_BYTES) * round.voters.length) / rateBytes;
      this.#conclude(round, nowMs);
    }
    if (nowMs < this.#nextMs) return;
    if (this.#due.length === 0) this.#due = [...members.values()].filter((member) => this.#isDue(member, nowMs));
    const member = this.#due.pop();
    if (member === undefined) this.#nextMs = nowMs + Math.min(SEARCH_MS, this.#restMs);
    else if (this.#isDue(member, nowMs)) this.#begin(member, nowMs);
  }

  #walkOf(member: AnyMember, nowMs: number): Walk {
    const known = this.#walks.get(member);
    if (known !== undefined) return known;
    const walk = { start: '', dueMs: nowMs + this.#restMs, beganMs: nowMs, agreeing: [], agreed: [], suspicion: null };
    this.#walks.set(member, walk);
    return walk;
  }

  /** The coordinator is the leader, or the first of the connected members of a leaderless group. */
  #isDue(member: AnyMember, nowMs: number): boolean {
    const { members, self } = this.#options;
    if (nowMs < this.#walkOf(member, nowMs).dueMs || members.get(member.group) !== member) return false;
    const peers = this.#peersOf(member);
    if (peers.length === 0 || !votersOf(member).includes(self) || !this.#options.isSound(member.group)) return false;
    if (isLeaderless(member)) return peers.every((peer) => self < peer);
    const { committed, latest } = member.memberships;
    const isChanging = committed.index !== latest.index || latest.membership.outgoing.length > 0;
    return member.isLeader && !isChanging && member.reader.closed === 0;
  }

  #peersOf(member: AnyMember): readonly ReplicaId[] {
    return votersOf(member).filter((id) => id !== this.#options.self && this.#options.isUp(id));
  }

  #begin(member: AnyMember, nowMs: number): void {
    const { prng, self } = this.#options;
    const walk = this.#walkOf(member, nowMs);
    const voters = votersOf(member);
    const peers = this.#peersOf(member);
    if (walk.start === '' && walk.suspicion === null) Object.assign(walk, { beganMs: nowMs, agreeing: voters });
    // No member has applied more than the leader's log, and the request travels ahead of all later entries.
    const { index, term: entryTerm } = isLeaderless(member) ? NO_POSITION : member.logEnd;
    const id = requestId(prng);
    const waiting = new Set([self, ...peers]);
    const round: Round = { member, id, index, voters, beganMs: nowMs, waiting, answers: new Map(), own: null };
    this.#round = round;
    const page = { index, entryTerm, pageStart: latin1ToBytes(walk.start), agreed: walk.agreed };
    const request = { type: 'digestRequest', from: self, id, ...page } as const;
    this.#copies.hash(member, { ...request, to: self }, (own) => {
      round.own = own;
      waiting.delete(self);
      if (own !== null) round.answers.set(self, { ...own, isCopy: isCopy(member) });
    });
    for (const to of peers) this.#options.send(member.group, { ...request, to, digest: round.own?.digest ?? 0 });
  }

  onMessage(member: AnyMember, message: DigestMessage, nowMs: number): void {
    if (message.type === 'digestResponse') this.#onResponse(member, message);
    else if (message.type === 'digestVerdict') this.#copies.onVerdict(member, message);
    else this.#onRequest(member, message, nowMs);
  }

  #onRequest(member: AnyMember, request: DigestRequest, nowMs: number): void {
    // The next coordinator continues here. Otherwise frequent elections would keep a long pass from ending.
    const start = latin1Slice(request.pageStart, 0, request.pageStart.length);
    Object.assign(this.#walkOf(member, nowMs), { start, beganMs: nowMs, agreeing: [], agreed: [], suspicion: null });
    this.#copies.onRequest(member, request);
  }

  #onResponse(member: AnyMember, response: DigestResponse): void {
    const { digest, from, id } = response;
    const round = this.#round;
    if (round?.member !== member || round.id !== id || !round.waiting.delete(from) || digest === 0) return;
    round.answers.set(from, digest === round.own?.digest ? { ...response, versions: round.own.versions } : response);
  }

  /** The answers that count. A peer that was filled from one side of a tie must not decide it. */
  #pagesOf({ answers, member }: Round): Pages {
    const tie = this.#copies.tieOf(member);
    return new Map([...answers].filter(([id, answer]) => tie.length === 0 || tie.includes(id) || !answer.isCopy));
  }

  #conclude(round: Round, nowMs: number): void {
    const { member, own, voters } = round;
    const walk = this.#walkOf(member, nowMs);
    const pages = this.#pagesOf(round);
    if (own === null) return;
    if (pages.size < 2) {
      walk.dueMs = nowMs + this.#restMs;
      return;
    }
    const found = (isLeaderless(member) ? judgeVersions : judgeDigests)(pages, voters.length);
    const { suspicion } = walk;
    walk.suspicion = suspicion === null ? found : null;
    walk.agreeing = found === null ? walk.agreeing.filter((id) => pages.has(id)) : [];
    if (found !== null) {
      walk.agreed = [];
      if (suspicion === null) return;
      const verdict = confirmed(suspicion, found);
      if (verdict !== null) this.#announce(round, verdict);
    }
    walk.start = own.next ?? '';
    if (own.next !== null) return;
    this.passes++;
    walk.agreed = walk.agreeing;
    walk.dueMs = nowMs + Math.max(this.#restMs, nowMs - walk.beganMs);
  }

  #announce({ id, index, member }: Round, verdict: Verdict): void {
    const { self } = this.#options;
    for (const to of [...verdict.differing, ...verdict.majority]) {
      const message = { type: 'digestVerdict', from: self, to, id, index, ...verdict } as const;
      if (to === self) this.#copies.onVerdict(member, message);
      else this.#options.send(member.group, message);
    }
  }
}
