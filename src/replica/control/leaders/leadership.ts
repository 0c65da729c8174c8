import type { GroupId, ReplicaId, Term } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { ownerOf } from '../../../engines/semisync/ballot.js';
import type { AnyMember } from '../../groups/any-member.js';
import type { RaftMember } from '../../groups/raft/member.js';
import type { SemisyncMember } from '../../groups/semisync/member.js';
import { RULES, wantedLeader, type Reason, type Rule, type Wish } from './wishes.js';

type Ordered = RaftMember | SemisyncMember;

/** The time that a semisync candidate gets to take over after this replica's promise. */
const RIVAL_MS = 500;

export interface LeadershipOptions {
  readonly self: ReplicaId;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** The replicas that are handing over their work before their removal. */
  departing(): readonly ReplicaId[];
}

/** The dependencies of a part of the control plane that states wishes about this replica's groups. */
export interface Wisher {
  readonly self: ReplicaId;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly leadership: Leadership;
}

interface Attempts {
  readonly wishes: Map<Reason, Wish>;
  /** The end of the last attempt for each reason. */
  readonly endedMs: Map<Reason, number>;
  isPromoting: boolean;
  /** The last ballot of another candidate that a wish has met, and when. */
  rival?: { readonly ballot: Term; readonly sinceMs: number };
}

/**
 * The only part of the control plane that changes leaders. Every replica states the same wishes as far as it knows the same
 * facts, and takes only the step that falls to it: a Raft leader transfers, and a semisync successor promotes itself.
 */
export class Leadership {
  readonly #options: LeadershipOptions;
  readonly #attempts = new WeakMap<Ordered, Attempts>();

  constructor(options: LeadershipOptions) {
    this.#options = options;
  }

  /** States that `leader` should lead the member's group. A failed attempt is repeated only when the wish is stated again. */
  wish(member: Ordered, reason: Reason, leader: ReplicaId): void {
    const { clock, self } = this.#options;
    const nowMs = clock.monotonicMs();
    const attempts = this.#attempts.get(member) ?? { wishes: new Map(), endedMs: new Map(), isPromoting: false };
    this.#attempts.set(member, attempts);
    attempts.wishes.set(reason, { reason, leader, statedMs: nowMs });
    if (wantedLeader(attempts.wishes.values(), this.#options.departing(), nowMs)?.reason !== reason) return;
    const { campaigns = false, pauseMs }: Rule = RULES[reason];
    if (nowMs - (attempts.endedMs.get(reason) ?? Number.NEGATIVE_INFINITY) < pauseMs) return;
    if (member.engine === 'semisync') {
      if (leader === self) this.#promote(member, reason, attempts, !campaigns);
    } else if (leader !== self) {
      if (transferLeadership(member, leader)) attempts.endedMs.set(reason, nowMs);
    } else if (campaigns) member.step({ type: 'stand' });
  }

  /**
   * Promotes the member also under manual promotion: without force, no write can be lost. In a group without a leader the
   * member never `yields` to a rival, because nothing would repeat the promotion if that rival failed.
   */
  #promote(member: SemisyncMember, reason: Reason, attempts: Attempts, yields: boolean): void {
    if (attempts.isPromoting || member.core?.role === 'leader') return;
    if (yields && this.#awaitsRival(member, attempts)) return;
    attempts.isPromoting = true;
    const end = (): void => {
      attempts.isPromoting = false;
      attempts.endedMs.set(reason, this.#options.clock.monotonicMs());
    };
    member.operators.promote(false, undefined, yields).then(end, end);
  }

  /**
   * True shortly after the member has promised to a candidate that it does not follow yet. A promotion could not drain that
   * leader, and would leave its first writes with an unknown outcome.
   */
  #awaitsRival({ core, logEnd: { ballot, term } }: SemisyncMember, attempts: Attempts): boolean {
    const { clock, self } = this.#options;
    if (core?.leader !== null || ballot <= term) return false;
    if (ownerOf(core.members().latest.members?.slots ?? [], ballot) === self) return false;
    if (attempts.rival?.ballot !== ballot) attempts.rival = { ballot, sinceMs: clock.monotonicMs() };
    return clock.monotonicMs() - attempts.rival.sinceMs < RIVAL_MS;
  }
}

/** Transfers the leadership of a Raft group, if the member has it and the target keeps up; returns whether it began. */
export function transferLeadership(member: RaftMember, target: ReplicaId): boolean {
  if (!member.raft.keepsUp(target)) return false;
  member.step({ type: 'transfer', target });
  return true;
}
