import type { GroupId, LogIndex, ReplicaId, Term } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Logger } from '../../../base/logger.js';
import type { RaftEffects, RaftEvent } from '../../../engines/raft/events.js';
import type {
  MembershipChange,
  MembershipCodec,
  MembershipPair,
  PlacedMembership,
} from '../../../engines/raft/membership.js';
import type { Raft } from '../../../engines/raft/raft.js';
import { membershipStatusOf, type Refusal, type MembershipStatus } from './membership-effect.js';
import { MembershipPath } from './membership-path.js';
import type { MembershipRequest, MembershipResult } from '../../router.js';
import type { MemberStats } from '../common/stats.js';

export interface MembershipDriverOptions {
  readonly group: GroupId;
  readonly self: ReplicaId;
  readonly codec: MembershipCodec;
  readonly returns: boolean;
  /** True if members have no data directories, and so lose their state when they stop. */
  readonly volatile: boolean;
  readonly clock: Clock;
  readonly stats: MemberStats;
  readonly logger: Logger;
  /** A read-only view of the engine. */
  raft(): Omit<Raft, 'step' | 'drain'>;
  step(event: RaftEvent): void;
  folderOf(peer: ReplicaId): string | null;
  boundFoldersOf(peer: ReplicaId): readonly string[];
  onMembership(placed: PlacedMembership): void;
  /** Called when this replica is removed from the group, after which no leader sends to it. */
  onRemoved(error: KvorumError): void;
}

/** Tracks a group's membership as one member knows it, and drives the changes that clients request here. */
export class MembershipDriver {
  readonly #options: MembershipDriverOptions;
  readonly #changes: MembershipPath;
  #status: MembershipStatus = 'unknown';
  #committedAt = 0 as LogIndex;
  /**
   * True once peers report this replica as removed. It gets no more entries, so it may never see that of its removal.
   */
  #reportedRemoved = false;

  constructor(options: MembershipDriverOptions) {
    this.#options = options;
    this.#changes = new MembershipPath({ ...options, complete: (change) => this.complete(change) });
    this.refresh();
  }

  get memberships(): MembershipPair {
    const raft = this.#options.raft();
    return { committed: raft.committedMembership, latest: raft.membership };
  }

  get status(): MembershipStatus {
    return this.#status;
  }

  change(request: MembershipRequest, timeoutMs: number): Promise<MembershipResult> {
    return this.#changes.change(request, timeoutMs);
  }

  /** Decodes a forwarded membership change; null if it is malformed. */
  decode(payload: Uint8Array): MembershipChange | null {
    try {
      return this.#options.codec.decodeChange(payload);
    } catch {
      return null;
    }
  }

  encode(change: MembershipChange): Uint8Array {
    return this.#options.codec.encodeChange(change);
  }

  /**
   * Adds the learner's data directory identity to a promotion (rule M4). Only the leader is sure to be connected to the
   * learner, so its driver does this, whichever member got the request. A replica that votes in another group is bound to a
   * directory already. A follower names that directory, because the leader may lag in the other group.
   */
  complete(change: MembershipChange): MembershipChange | Refusal {
    const { membership, role } = this.#options.raft();
    if (change.op !== 'promote') return change;
    const bound = new Set(this.#options.boundFoldersOf(change.replica));
    if (role !== 'leader') return { ...change, folder: bound.size === 1 ? ([...bound][0] ?? null) : null };
    const folder = this.#options.folderOf(change.replica);
    const isExpected =
      folder === null
        ? this.#options.volatile
        : (change.folder ?? folder) === folder && (bound.size === 0 || bound.has(folder));
    const learner = membership.membership.learners.includes(change.replica);
    return learner && !isExpected ? 'not_caught_up' : { ...change, folder };
  }

  /** Processes the membership effects of one drain; nearly all drains have none. */
  take({ membership, membershipOutcomes }: RaftEffects): void {
    const committedAt = this.#options.raft().committedMembership.index;
    if (membership !== null || committedAt !== this.#committedAt) {
      this.refresh();
      this.#options.onMembership(this.memberships.latest);
    }
    if (membershipOutcomes.length > 0) this.#changes.onOutcomes(membershipOutcomes);
    this.check();
  }

  get hasPending(): boolean {
    return this.#changes.pending > 0;
  }

  check(): void {
    if (this.hasPending) this.#changes.check(this.#options.clock.monotonicMs());
  }

  /** Notes that peers refuse this replica because it was removed. */
  onReportedRemoved(): void {
    this.#reportedRemoved = true;
    this.refresh();
    this.#changes.onRemoved(this.#options.self);
  }

  /**
   * Recomputes this replica's status: from the effective membership when it joins, and from the committed one when it
   * leaves.
   */
  refresh(): void {
    const { group, logger, self } = this.#options;
    const { committed, latest } = this.memberships;
    this.#committedAt = committed.index;
    const inForce = membershipStatusOf(self, latest.membership);
    const isListed = inForce === 'voter' || inForce === 'learner';
    const known = isListed ? inForce : membershipStatusOf(self, committed.membership);
    const status = this.#reportedRemoved ? 'removed' : known;
    if (status === this.#status) return;
    this.#status = status;
    if (status !== 'removed') return;
    logger.warn('removed_from_group', { group });
    this.#options.onRemoved(new KvorumError('not_member', `${self} was removed from the cluster`));
  }

  onPeerDown(peer: ReplicaId): void {
    this.#changes.onPeerDown(peer);
  }

  onTerm(term: Term): void {
    this.#changes.onTerm(term);
  }

  failAll(unknown: KvorumError, certain: KvorumError): void {
    this.#changes.failAll(unknown, certain);
  }
}
