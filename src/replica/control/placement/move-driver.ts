/**
 * Carries out this replica's part of each partition move that the system group has recorded.
 *
 * In a group with a leader, that leader adds the destination as a learner, promotes it once it has caught up, records
 * the move as `arrived`, and then removes the source. In a leaderless group the destination reports when it has caught
 * up, and the source when all other members have its writes. Each step is derived from the record and the group's
 * committed membership, so a move continues after any crash or change of leader.
 *
 * Invariant: the source leaves only after the destination has all data, and the record changes only on the condition of
 * its revision. A replica with an outdated record therefore cannot undo a later step.
 */
import type { GroupId, ReplicaId } from '../../../base/brand.js';
import { hasLeader } from '../../../base/engines.js';
import type { Logger } from '../../../base/logger.js';
import type { Membership } from '../../../engines/raft/membership.js';
import { isLeaderless, type AnyMember, type OrderedGroupMember } from '../../groups/any-member.js';
import type { LeaderlessMember } from '../../groups/leaderless/member.js';
import type { SemisyncMember } from '../../groups/semisync/member.js';
import { membershipStatusOf } from '../../groups/raft/membership-effect.js';
import type { MembershipRequest } from '../../router.js';
import type { PartitionMove } from '../../system-control.js';
import type { Leadership } from '../leaders/leadership.js';
import { Handover } from './handover.js';
import { abandoned, arrived, isUnwanted, left, resumed } from './moves.js';
import type { RecordStore } from '../metadata/record-store.js';
import { groupBetween, strandedOf, type Moved, type PlacedRecord, type StrandedCopy } from '../metadata/records.js';
import { Steps } from '../metadata/steps.js';

/**
 * Timeout of a membership change, which may include a full catch-up. The change is then retried or the move abandoned.
 */
const CHANGE_MS = 10_000;

export interface MoveDriverOptions {
  readonly self: ReplicaId;
  readonly members: Pick<ReadonlyMap<GroupId, AnyMember>, 'get'>;
  readonly store: RecordStore;
  readonly leadership: Leadership;
  readonly logger: Pick<Logger, 'warn'>;
  /** The cluster's membership; null if not known yet. */
  cluster(): Membership | null;
  /** The dead replicas that the source of a leaderless move need not wait for. */
  excused(record: PlacedRecord, partition: number): readonly ReplicaId[];
}

export class MoveDriver {
  readonly #options: MoveDriverOptions;
  readonly #steps: Steps;
  readonly #handovers = new WeakMap<LeaderlessMember, { readonly move: number; readonly handover: Handover }>();

  constructor(options: MoveDriverOptions) {
    this.#options = options;
    this.#steps = new Steps(options.logger, 'move_step_failed');
  }

  check(records: readonly PlacedRecord[]): void {
    for (const record of records) {
      for (const move of record.moves ?? []) this.#advance(record, move);
      if (record.stranded !== undefined) this.#steps.run(`${record.created}/stranded`, () => this.#resume(record));
    }
  }

  /**
   * Resumes the moves of stranded copies. A returning replica does so itself, which proves that it knows the present
   * members; the system group's leader does it for a removed one.
   */
  #resume(record: PlacedRecord): Promise<unknown> | null {
    const { self, store } = this.#options;
    const due = new Map<number, StrandedCopy>();
    for (const copy of record.stranded ?? []) {
      if (copy.replica === self || this.#isGone(copy.replica)) due.set(copy.partition, copy);
    }
    for (const { partition } of record.moves ?? []) due.delete(partition);
    return due.size === 0 ? null : store.replace(record, resumed(record, [...due.values()]));
  }

  #advance(record: PlacedRecord, move: PartitionMove): void {
    this.#steps.run(`${record.created}/${move.number}`, () => this.#stepOf(record, move));
  }

  /** Starts the next step of a move; null if this replica has nothing to do now. */
  #stepOf(record: PlacedRecord, move: PartitionMove): Promise<unknown> | null {
    const { members, self } = this.#options;
    const isLed = hasLeader(record.config);
    if (!isLed && move.arrived && this.#isGone(move.from)) return this.#left(record, move);
    if (!isLed && this.#options.store.leads && isUnwanted(record, move)) return this.#abandoned(record, move);
    const member = members.get(groupBetween(record, move.partition, self));
    if (member === undefined) return null;
    if (isLeaderless(member)) return this.#leaderless(record, move, member);
    if (member.engine === 'semisync') this.#wishSuccessor(record, move, member);
    return member.isLeader ? this.#led(record, move, member) : null;
  }

  /** A semisync leader cannot remove itself. Its successor is the move's destination, or else the first remaining holder. */
  #wishSuccessor({ assignment }: PlacedRecord, move: PartitionMove, member: SemisyncMember): void {
    const successor = move.to ?? assignment?.[move.partition]?.[0];
    if (move.arrived && successor !== undefined && member.leader === move.from)
      this.#options.leadership.wish(member, 'partitionMove', successor);
  }

  /**
   * Whether the source has been removed from the cluster, so that the system group's leader must end the move for it.
   */
  #isGone(replica: ReplicaId | null): boolean {
    if (replica === null || !this.#options.store.leads) return false;
    return this.#options.cluster()?.removed.includes(replica) === true;
  }

  /**
   * The step in a leaderless group: the destination reports when it has caught up, the source when its data is
   * replicated.
   */
  #leaderless(record: PlacedRecord, move: PartitionMove, member: LeaderlessMember): Promise<unknown> | null {
    const { self } = this.#options;
    if (!move.arrived) return move.to === self && member.caughtUp ? this.#arrived(record, move) : null;
    if (move.from !== self) return null;
    const absent = [...strandedOf(record, move.partition), ...this.#options.excused(record, move.partition)];
    const known = this.#handovers.get(member);
    const handover = known?.move === move.number ? known.handover : new Handover(member);
    this.#handovers.set(member, { move: move.number, handover });
    return handover.advance(absent) ? this.#left(record, move) : null;
  }

  /**
   * The leader's step: add the destination as a learner, promote it (semisync adds a voter directly), remove the
   * source.
   */
  #led(record: PlacedRecord, move: PartitionMove, member: OrderedGroupMember): Promise<unknown> | null {
    const { committed, latest } = member.memberships;
    if (committed.index !== latest.index || committed.membership.outgoing.length > 0) return null;
    const { membership } = committed;
    const floor = floorOf(member);
    const statusOf = (id: ReplicaId): string => membershipStatusOf(id, membership);
    if (move.arrived) {
      if (move.from === null || !['voter', 'learner'].includes(statusOf(move.from))) {
        return floor === null ? null : this.#left(record, move, floor);
      }
      return this.#removeSource(record, member, move.from);
    }
    if (move.to === null) return null;
    if (statusOf(move.to) === 'voter') return floor === null ? null : this.#arrived(record, move, floor);
    if (isUnwanted(record, move)) {
      if (statusOf(move.to) !== 'learner') return this.#abandoned(record, move);
      return this.#change(record, member, { op: 'remove', replica: move.to });
    }
    if (statusOf(move.to) === 'learner') {
      return this.#change(record, member, { op: 'promote', replica: move.to, untilCaughtUp: true });
    }
    const info = this.#options.cluster()?.members.find(({ id }) => id === move.to);
    const unknown = { id: move.to, peer: null, http: null, redis: null, region: null };
    return this.#change(record, member, { op: 'add', member: { ...unknown, ...info, folder: null } });
  }

  /** A removed member learns of no further commit, so the source first answers its writes in flight. */
  async #removeSource(record: PlacedRecord, member: OrderedGroupMember, replica: ReplicaId): Promise<void> {
    if (member.engine === 'raft') await new Promise<void>((resolve) => member.drainer.drain(replica, resolve));
    if (member.isLeader) await this.#change(record, member, { op: 'remove', replica });
  }

  /**
   * Changes the membership only if the record is current: an outdated one would re-add a replica that has left and is
   * deleting the data it would acknowledge. While the term is unchanged, no other replica takes the next step.
   */
  async #change(record: PlacedRecord, member: OrderedGroupMember, request: MembershipRequest): Promise<void> {
    const { term } = member;
    if (!(await this.#options.store.isCurrent(record)) || member.term !== term) return;
    await member.changeMembership(request, CHANGE_MS);
  }

  #arrived(record: PlacedRecord, { number }: Pick<PartitionMove, 'number'>, floor?: Moved['floor']): Promise<unknown> {
    return this.#options.store.replace(record, arrived(record, number, floor));
  }

  #abandoned(record: PlacedRecord, { number }: PartitionMove): Promise<unknown> {
    return this.#options.store.replace(record, abandoned(record, number));
  }

  #left(record: PlacedRecord, { number }: Pick<PartitionMove, 'number'>, floor?: Moved['floor']): Promise<unknown> {
    return this.#options.store.replace(record, left(record, number, floor));
  }
}

/** The leader's commit position, recorded as the move's floor; null if it has not committed anything yet. */
export function floorOf(member: OrderedGroupMember): Moved['floor'] | null {
  const { core } = member;
  const index = core?.commitIndex;
  const term = index === undefined ? null : (core?.termOf(index) ?? null);
  return index === undefined || term === null ? null : { index, term };
}
