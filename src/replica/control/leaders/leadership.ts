import type { GroupId, ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { AnyMember, OrderedGroupMember } from '../../groups/any-member.js';
import type { RaftMember } from '../../groups/raft/member.js';
import type { SemisyncMember } from '../../groups/semisync/member.js';
import { RULES, wantedLeader, type Reason, type Rule, type Wish } from './wishes.js';

export interface LeadershipOptions {
  readonly self: ReplicaId;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** The replicas that are handing over their work, before their removal or because of a slow disk. */
  avoided(): readonly ReplicaId[];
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
}

/**
 * The only part of the control plane that changes leaders. Every replica states the same wishes as far as it knows the same
 * facts, and takes only the step that falls to it: a Raft leader transfers, and a semisync successor promotes itself.
 */
export class Leadership {
  readonly #options: LeadershipOptions;
  readonly #attempts = new WeakMap<OrderedGroupMember, Attempts>();

  constructor(options: LeadershipOptions) {
    this.#options = options;
  }

  /** States that `leader` should lead the member's group. A failed attempt is repeated only when the wish is stated again. */
  wish(member: OrderedGroupMember, reason: Reason, leader: ReplicaId): void {
    const { clock, self } = this.#options;
    const nowMs = clock.monotonicMs();
    const attempts = this.#attempts.get(member) ?? { wishes: new Map(), endedMs: new Map(), isPromoting: false };
    this.#attempts.set(member, attempts);
    attempts.wishes.set(reason, { reason, leader, statedMs: nowMs });
    if (wantedLeader(attempts.wishes.values(), this.#options.avoided(), nowMs)?.reason !== reason) return;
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
   * member never `givesUp` to a rival, because nothing would repeat the promotion if that rival failed.
   */
  #promote(member: SemisyncMember, reason: Reason, attempts: Attempts, givesUp: boolean): void {
    if (attempts.isPromoting || member.isLeader) return;
    attempts.isPromoting = true;
    const end = (): void => {
      attempts.isPromoting = false;
      attempts.endedMs.set(reason, this.#options.clock.monotonicMs());
    };
    member.operators.promote(false, undefined, givesUp).then(end, end);
  }
}

/** Transfers the leadership of a Raft group, if the member has it and the target keeps up; returns whether it began. */
export function transferLeadership(member: RaftMember, target: ReplicaId): boolean {
  if (!member.raft.keepsUp(target)) return false;
  member.step({ type: 'transfer', target });
  return true;
}
