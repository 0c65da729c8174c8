import type { GroupId, LogIndex, ReplicaId, Term } from '../../../base/brand.js';
import { dotsOf } from '../../../engines/leaderless/vector.js';
import type { RebuildRequest, RebuildResponse } from '../../../engines/messages.js';
import { UNKNOWN_MEMBERSHIP } from '../../../engines/raft/membership.js';
import { membershipCodec } from '../../../wire/membership-codec.js';
import { isLeaderless, type AnyMember, type OrderedGroupMember } from '../../groups/any-member.js';
import type { Leadership } from '../leaders/leadership.js';
import { survivingLogOf } from './joint-floor.js';
import { mayHaveLed } from './only-copies.js';

type StatedFloor = Pick<RebuildResponse, 'ballot' | 'index' | 'isInEveryQuorum' | 'term'>;

export const NO_FLOOR: StatedFloor = {
  ballot: 0 as Term,
  index: 0 as LogIndex,
  term: 0 as Term,
  isInEveryQuorum: false,
};

export interface DonorOptions {
  readonly self: ReplicaId;
  readonly leadership: Leadership;
  /** Whether the local copy of the group is neither damaged nor being rebuilt. */
  isSound(group: GroupId): boolean;
  /** Reads all tables of the group, and reports damage. Null if this replica does not scrub. */
  verify(group: GroupId): Promise<void> | null;
  /** The size of the group's checkpoint. */
  storedBytes(group: GroupId): number;
  send(group: GroupId, response: RebuildResponse): void;
}

/** A leader's confirmation of its term, begun after the request `id` arrived. */
interface Confirmation {
  readonly id: number;
  readonly term: Term;
  isConfirmed(): boolean;
}

/** Answers the peers whose copies of a group are damaged or being rebuilt. The data itself travels by replication. */
export class Donor {
  readonly #options: DonorOptions;
  readonly #confirmations = new WeakMap<AnyMember, Map<ReplicaId, Confirmation>>();
  /** The peers whose last request came from a member that may be silent. */
  readonly #silent = new WeakMap<AnyMember, Set<ReplicaId>>();
  /** The verification for the current request of each damaged peer. */
  readonly #verifications = new WeakMap<AnyMember, Map<ReplicaId, { readonly id: number; isDone: boolean }>>();

  constructor(options: DonorOptions) {
    this.#options = options;
  }

  onRequest(member: AnyMember, request: RebuildRequest): void {
    const { from, id, isDamaged, lastIndex } = request;
    const isSound = this.#options.isSound(member.group);
    const isVerified = isDamaged && isSound && this.#isVerified(member, request, true);
    const head = { type: 'rebuildResponse', from: this.#options.self, to: from, id, isSound, isVerified } as const;
    if (isLeaderless(member)) {
      if (id === 0) return;
      if (!isDamaged) member.forget(from);
      const founders = membershipCodec.encode(UNKNOWN_MEMBERSHIP);
      return this.#options.send(member.group, { ...head, ...NO_FLOOR, founders, vector: dotsOf(member.kv.vector) });
    }
    const { leader } = member;
    // A silent member drops the chunks of a snapshot, whose stream would otherwise stall until its timeout.
    const restarts = this.#hasRejoined(member, request) && leader === this.#options.self;
    if (!isDamaged && (restarts || leader === from || member.countsBeyond(from, lastIndex))) member.forget(from);
    if (request.handsOver && member.engine === 'semisync' && mayHaveLed(member, from))
      this.#options.leadership.wish(member, 'damage', this.#options.self);
    if (id === 0) return;
    const floor = this.#floorFor(member, request);
    const mayWitness = request.needsFloor && isSound && !floor.isInEveryQuorum;
    const survivingLog = mayWitness && member.engine === 'semisync' ? survivingLogOf(member, from) : undefined;
    // A joiner that knows no members answers only as a witness: another log may already have its addition.
    if (survivingLog === undefined && member.memberships.committed.membership.voters.length === 0) return;
    const founders = membershipCodec.encode(member.founders);
    this.#options.send(member.group, {
      ...head,
      ...floor,
      founders,
      vector: [],
      ...(survivingLog && { survivingLog }),
    });
  }

  /**
   * Answers a peer that would delete its damaged files for room, or begin the system group (legacy/late-system-group.ts). A copy
   * that is not scrubbed is not vouched for.
   */
  onSurvey(member: AnyMember, request: RebuildRequest): void {
    const { group } = member;
    const isSound = this.#options.isSound(group);
    this.#options.send(group, {
      type: 'rebuildResponse',
      from: this.#options.self,
      to: request.from,
      id: request.id,
      isSound,
      isVerified: isSound && this.#isVerified(member, request, false),
      bytes: isSound ? this.#options.storedBytes(group) : 0,
      founders: membershipCodec.encode(member.engine === 'raft' ? member.founders : UNKNOWN_MEMBERSHIP),
      vector: [],
      ...NO_FLOOR,
      ...(member.engine === 'raft' && { term: member.raft.term }),
    });
  }

  /** True for the first request after a member's silence. */
  #hasRejoined(member: AnyMember, { from, id }: RebuildRequest): boolean {
    const silent = this.#silent.get(member) ?? new Set<ReplicaId>();
    this.#silent.set(member, silent);
    if (id === 0) return silent.delete(from);
    silent.add(from);
    return false;
  }

  /** Starts to verify the local copy for a request, and tells whether that is done. `unscrubbed` is the answer without a scrubber. */
  #isVerified(member: AnyMember, { from, id }: RebuildRequest, unscrubbed: boolean): boolean {
    const all = this.#verifications.get(member) ?? new Map<ReplicaId, { readonly id: number; isDone: boolean }>();
    this.#verifications.set(member, all);
    const known = all.get(from);
    if (known?.id === id) return known.isDone;
    const verifying = this.#options.verify(member.group);
    const verification = { id, isDone: verifying === null && unscrubbed };
    all.set(from, verification);
    void verifying?.then(() => (verification.isDone = true));
    return verification.isDone;
  }

  /**
   * The leader's term, and the rejoin floor once a quorum without the requester has confirmed that term (rule M10). A member
   * of every quorum needs no confirmation, and states only what a crash cannot take from it.
   */
  #floorFor(member: OrderedGroupMember, { from, id, isDamaged, needsFloor }: RebuildRequest): StatedFloor {
    const { core } = member;
    if (!isDamaged && core?.isInEveryQuorum === true) {
      const { persistedIndex: index, term: ballot } = core;
      const term = core.termOf(index);
      if (term !== null) return { ballot, index, term, isInEveryQuorum: true };
    }
    if (core?.role !== 'leader') return NO_FLOOR;
    if (!needsFloor) return { ...NO_FLOOR, ballot: core.term };
    const pending = this.#confirmations.get(member) ?? new Map<ReplicaId, Confirmation>();
    this.#confirmations.set(member, pending);
    const known = pending.get(from);
    if (known?.id !== id || known.term !== core.term) {
      const isConfirmed = confirm(member, from, () => pending.delete(from));
      pending.set(from, { id, term: core.term, isConfirmed });
    }
    return pending.get(from)?.isConfirmed() === true
      ? { ...NO_FLOOR, ...member.logEnd }
      : { ...NO_FLOOR, ballot: core.term };
  }
}

/** Starts to confirm the member's leadership, as a linearizable read does. The silent requester takes no part. */
function confirm(member: OrderedGroupMember, requester: ReplicaId, onFailed: () => void): () => boolean {
  if (member.engine === 'semisync') {
    const round = member.core?.nextRound ?? Number.POSITIVE_INFINITY;
    return () => member.core?.isConfirmedWithout(requester, round) === true;
  }
  let isConfirmed = false;
  member.reads.read({ passesRewind: true, onReadable: () => (isConfirmed = true), onError: onFailed }, 0, false);
  return () => isConfirmed;
}
