import type { LogIndex, ReplicaId } from '../../../base/brand.js';
import { unreachable } from '../../../base/assert.js';
import type { Clock } from '../../../base/clock.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { MembershipPair } from '../../../engines/raft/membership.js';
import type { MembersOutcome, MembersRefusal, SemisyncEvent } from '../../../engines/semisync/events.js';
import type { MemberChange } from '../../../engines/semisync/members.js';
import type { Semisync } from '../../../engines/semisync/semisync.js';
import { notLeader } from '../ordered/not-leader.js';
import type { MembershipRequest, MembershipResult } from '../../router.js';

/** The retry interval for a membership change that could not be started. */
const RETRY_MS = 25;
/** The number of membership changes that may wait. The group runs one at a time. */
const PENDING_MAX = 4;

export interface MembersPathOptions {
  readonly self: ReplicaId;
  readonly clock: Clock;
  core(): Pick<Semisync, 'leader'> | null;
  step(event: SemisyncEvent): void;
  memberships(): MembershipPair;
}

interface Pending {
  readonly id: number;
  readonly change: MemberChange;
  readonly deadlineMs: number;
  /** The time of the next attempt; Infinity while the engine has the change. */
  nextMs: number;
  /** The index of the change's entry; null until it is appended. */
  placed: LogIndex | null;
  refused: KvorumError;
  readonly resolve: (result: MembershipResult) => void;
  readonly reject: (error: KvorumError) => void;
}

/**
 * Drives semisync membership changes from request to answer. Only the leader accepts them, and only for as long as it
 * leads.
 */
export class MembersPath {
  readonly #options: MembersPathOptions;
  readonly #pending = new Map<number, Pending>();
  #nextId = 1;
  #stopped: KvorumError | null = null;

  constructor(options: MembersPathOptions) {
    this.#options = options;
  }

  /** Adds or removes a member. Semisync has no learners, so promoting a member changes nothing. */
  change(request: MembershipRequest, timeoutMs: number): Promise<MembershipResult> {
    const refusal = this.#refusal();
    if (refusal !== null) return Promise.reject(refusal);
    if (request.op === 'promote') return this.#promoted(request.replica);
    const replica = request.op === 'add' ? request.member.id : request.replica;
    const nowMs = this.#options.clock.monotonicMs();
    return new Promise((resolve, reject) => {
      const pending: Pending = {
        id: this.#nextId++,
        change: { op: request.op, replica },
        deadlineMs: nowMs + timeoutMs,
        nextMs: nowMs,
        placed: null,
        refused: new KvorumError('change_pending'),
        resolve,
        reject,
      };
      this.#pending.set(pending.id, pending);
      this.#ask(pending);
    });
  }

  #refusal(): KvorumError | null {
    const { self } = this.#options;
    const leader = this.#options.core()?.leader ?? null;
    if (this.#stopped !== null) return this.#stopped;
    if (leader !== self) return leader === null ? new KvorumError('no_leader') : notLeader(leader);
    if (this.#pending.size >= PENDING_MAX) return new KvorumError('busy', 'Too many changes of members are waiting');
    return null;
  }

  #promoted(replica: ReplicaId): Promise<MembershipResult> {
    const { committed } = this.#options.memberships();
    if (committed.membership.voters.includes(replica)) return Promise.resolve({ ...committed, changed: false });
    return Promise.reject(new KvorumError('unknown_member', `There is no member ${replica}`));
  }

  #ask(pending: Pending): void {
    pending.nextMs = Number.POSITIVE_INFINITY;
    this.#options.step({ type: 'changeMembers', id: pending.id, change: pending.change });
  }

  onOutcomes(outcomes: readonly MembersOutcome[]): void {
    for (const { accepted, id, refused } of outcomes) {
      const pending = this.#pending.get(id);
      if (pending === undefined) continue;
      if (accepted !== null) pending.placed = accepted.index;
      else this.#onRefused(pending, refused ?? 'not_leader');
    }
  }

  #onRefused(pending: Pending, refused: MembersRefusal): void {
    const { change } = pending;
    switch (refused) {
      case 'already_member':
      case 'unknown_member':
        return this.#done(pending, false);
      case 'change_pending':
      case 'not_caught_up':
        pending.refused = new KvorumError(refused, refused === 'not_caught_up' ? `${change.replica} lags` : undefined);
        pending.nextMs = this.#options.clock.monotonicMs() + RETRY_MS;
        return;
      case 'not_leader':
        return this.#fail(pending, new KvorumError('no_leader'));
      case 'would_lose_quorum':
        return this.#fail(
          pending,
          new KvorumError('would_lose_quorum', 'Writes would wait for more followers than there are'),
        );
      case 'is_leader':
        return this.#fail(
          pending,
          new KvorumError('change_pending', `${change.replica} leads: promote another member first`),
        );
      case 'too_many_members':
        return this.#fail(pending, new KvorumError('busy', 'The group has had 64 members, and can have no others'));
      default:
        return unreachable(refused);
    }
  }

  /** Answers the changes that the group knows to be committed, and retries or times out the others. */
  check(nowMs: number): void {
    if (this.#pending.size === 0) return;
    const { committed } = this.#options.memberships();
    for (const pending of this.#pending.values()) {
      const { deadlineMs, nextMs, placed, refused } = pending;
      if (placed !== null && committed.index > placed) this.#done(pending, true);
      else if (deadlineMs <= nowMs) this.#fail(pending, placed === null ? refused : unknownOutcome());
      else if (nextMs <= nowMs) this.#ask(pending);
    }
  }

  #done(pending: Pending, changed: boolean): void {
    this.#pending.delete(pending.id);
    pending.resolve({ ...this.#options.memberships().committed, changed });
  }

  #fail(pending: Pending, error: KvorumError): void {
    this.#pending.delete(pending.id);
    pending.reject(error);
  }

  /** Fails the pending changes after a loss of leadership. The next leader may complete or undo an appended one. */
  stopLeading(): void {
    for (const pending of this.#pending.values()) {
      this.#fail(pending, pending.placed === null ? new KvorumError('no_leader') : unknownOutcome());
    }
  }

  failAll(unknown: KvorumError, certain: KvorumError): void {
    this.#stopped = certain;
    for (const pending of this.#pending.values()) this.#fail(pending, pending.placed === null ? certain : unknown);
  }
}

function unknownOutcome(): KvorumError {
  return new KvorumError(
    'outcome_unknown',
    'The change is not known to be committed: look at the members, or ask again',
  );
}
