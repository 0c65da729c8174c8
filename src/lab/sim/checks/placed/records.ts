import type { GroupId, ReplicaId } from '../../../../base/brand.js';
import { isLeaderless, type AnyMember } from '../../../../replica/groups/any-member.js';
import { isOfRecord } from '../../../../replica/groups/groups.js';
import { decodeAnswer } from '../../../../replica/routing/forwarding/answer.js';
import type { LeaderlessMember } from '../../../../replica/groups/leaderless/member.js';
import { membershipStatusOf } from '../../../../replica/groups/raft/membership-effect.js';
import {
  groupsOfRecord,
  readRecords,
  strandedOf,
  SYSTEM_GROUP,
  type PlacedRecord,
} from '../../../../replica/control/metadata/records.js';
import type { CheckpointMark } from '../../../../storage/storage.js';
import { unlessDamaged } from '../../world/damaged-reads.js';
import { partitionOfGroup } from '../../world/group-names.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';

type OrderedMember = Exclude<AnyMember, LeaderlessMember>;

/** Tracks the system group's keyspace records, and checks that replicas agree on them and act on them. */
export class RecordChecks implements Observer {
  /** The newest records that any replica has applied. */
  records: readonly PlacedRecord[] = [];
  #revision = 0;
  /** The serialised records at each revision of the system group, which must be the same on all replicas. */
  readonly #known = new Map<number, string>();
  /** Called with the first replica that applies each revision, and with the records before it. */
  onChanged: (process: SimProcess, before: readonly PlacedRecord[]) => void = () => undefined;
  readonly #last = new Map<ReplicaId, Applied>();
  /** The membership in the last snapshot installed, by replica and log. */
  readonly #installed = new Map<string, CheckpointMark['membership']>();
  /** The raft members that have sent a message in the current event. */
  readonly #senders = new Set<OrderedMember>();
  /** The raft members that were voters at the end of their last event with a message. */
  readonly #voters = new WeakSet<OrderedMember>();

  readonly #timing: Timing;

  constructor(timing: Timing = { nowMs: () => 0, tickMs: 0 }) {
    this.#timing = timing;
  }

  onTurn(process: SimProcess): void {
    for (const sender of this.#senders) {
      if (sender.membershipStatus === 'voter') this.#voters.add(sender);
      else this.#voters.delete(sender);
    }
    this.#senders.clear();
    const { id, member } = process;
    if (member === null || member.revision === this.#last.get(id)?.revision) return;
    const { revision } = member;
    const records = unlessDamaged(process.disk, () => readRecords(member.reader));
    if (records === null) return;
    const last = this.#last.get(id);
    const replaced = { records: last?.records ?? [], untilMs: this.#timing.nowMs() };
    this.#last.set(id, { revision, records, earlier: [replaced, ...this.#withinTick(last?.earlier ?? [])] });
    const text = JSON.stringify(records);
    const known = this.#known.get(revision);
    if (known === undefined) this.#known.set(revision, text);
    else if (known !== text) {
      throw new Violation('one-owner-set', `${id} has ${text} at revision ${revision}; another replica had ${known}`);
    }
    if (revision <= this.#revision) return;
    this.#revision = revision;
    const before = this.records;
    this.records = records;
    this.onChanged(process, before);
  }

  #withinTick(earlier: Applied['earlier']): Applied['earlier'] {
    return earlier.filter(({ untilMs }) => this.#timing.nowMs() - untilMs < this.#timing.tickMs);
  }

  /** True while partition moves are running or planned. */
  get moving(): boolean {
    return this.records.some(
      ({ moves = [], stranded, target }) => moves.length > 0 || target !== undefined || stranded !== undefined,
    );
  }

  get splitting(): boolean {
    return this.records.some(({ splitting }) => splitting !== undefined);
  }

  /** The replicas that hold the group; empty until it is placed. */
  holders(group: GroupId): readonly ReplicaId[] {
    return placeOf(this.records, group)?.holders ?? [];
  }

  /** The replica that is about to receive the group's state, or null. */
  coming(group: GroupId): ReplicaId | null {
    return placeOf(this.records, group)?.coming ?? null;
  }

  onMessage(process: SimProcess, group: GroupId, message: Parameters<NonNullable<Observer['onMessage']>>[2]): void {
    const member = process.memberOf(partitionOfGroup(group));
    if (member?.engine === 'raft') this.#senders.add(member);
    if (message.type === 'clientAnswer' && decodeAnswer(message.body).kind === 'state') {
      this.onServed(process, partitionOfGroup(group));
    }
  }

  onCheckpoint({ id }: SimProcess, log: GroupId, { membership }: CheckpointMark, installed: boolean): void {
    if (installed) this.#installed.set(`${id} ${log}`, membership);
  }

  /** Checks that a replica which serves a read from its local state is a voter of the group, or a learner of an unplaced group. */
  onServed(process: SimProcess, group: GroupId): void {
    const member = process.memberOf(group);
    const status =
      member === null
        ? 'no member'
        : isLeaderless(member)
          ? this.#statusIn(process, group)
          : this.#statusOf(process, member);
    // Metadata changes are propagated by a read at every replica, learners included.
    if (status === 'voter' || (status === 'learner' && group === SYSTEM_GROUP)) return;
    // A learner serves like any follower, except as the destination of a move, which does not hold the partition yet.
    if (status === 'learner' && member?.engine === 'raft' && this.#isUnplaced(process, group)) return;
    // The turn that removes a member also completes the reads whose read index it requested as a voter.
    if (member?.engine === 'raft' && this.#voters.has(member)) return;
    if (member?.engine === 'semisync' && this.#isRemovedUnawares(process, group)) return;
    // A semisync leader adds a move's destination once that has nearly caught up, so its own log may still lack the addition.
    const hasArrived = member?.group !== group && this.holders(group).includes(process.id);
    if (member?.engine === 'semisync' && status === 'unknown' && hasArrived) return;
    throw new Violation('read-by-member', `${process.id} answers a read of ${group}: it is ${status}`);
  }

  /**
   * True if a move has taken the partition from the replica, which has not applied that record yet. A semisync log may
   * already have removed it; it then serves follower reads like a partitioned member.
   */
  #isRemovedUnawares({ id }: SimProcess, group: GroupId): boolean {
    const known = placeOf(this.#last.get(id)?.records ?? [], group);
    return known?.holders.includes(id) === true && !this.holders(group).includes(id);
  }

  /**
   * The member's status. An installed snapshot is served at once, before the engine learns its membership from the log.
   */
  #statusOf({ id }: SimProcess, { group, memberships, membershipStatus }: OrderedMember): string {
    const installed = this.#installed.get(`${id} ${group}`);
    if (installed === undefined) return membershipStatus;
    const isNewer = membershipStatus === 'unknown' || installed.index > memberships.latest.index;
    return isNewer ? membershipStatusOf(id, installed.membership) : membershipStatus;
  }

  /**
   * A leaderless member's status by its own records. A leaving member keeps its data until the others confirm they have
   * it.
   */
  #statusIn(process: SimProcess, group: GroupId): string {
    if (this.#isUnplaced(process, group)) return 'voter';
    const { holders = [], leaving = [] } = this.#placeAt(process, group) ?? {};
    return holders.includes(process.id) || leaving.includes(process.id) ? 'voter' : 'no holder';
  }

  /** True if every replica holds the group, by the replica's own records. */
  #isUnplaced(process: SimProcess, group: GroupId): boolean {
    const place = this.#placeAt(process, group);
    return place === null ? !isOfRecord(group) : !place.isPlaced;
  }

  #placeAt({ id }: SimProcess, group: GroupId): ReturnType<typeof placeOf> {
    const { earlier = [], records = [] } = this.#last.get(id) ?? {};
    // After applying a drop or the end of a split, a replica uses the former groups until its next tick.
    const former = [...earlier.slice(0, 1), ...this.#withinTick(earlier.slice(1))];
    return former.reduce((found, each) => found ?? placeOf(each.records, group), placeOf(records, group));
  }
}

/** The cluster metadata that a replica has applied. */
interface Applied {
  readonly revision: number;
  readonly records: readonly PlacedRecord[];
  /** The records at the previous revision, and at the revisions that were current less than a tick ago, newest first. */
  readonly earlier: readonly { readonly records: readonly PlacedRecord[]; readonly untilMs: number }[];
}

interface Timing {
  nowMs(): number;
  readonly tickMs: number;
}

function placeOf(
  records: readonly PlacedRecord[],
  group: GroupId,
): {
  readonly isPlaced: boolean;
  readonly holders: readonly ReplicaId[];
  readonly leaving: readonly ReplicaId[];
  readonly coming: ReplicaId | null;
} | null {
  for (const record of records) {
    const partition = groupsOfRecord(record).indexOf(group);
    if (partition === -1) continue;
    const move = record.moves?.find((each) => each.partition === partition);
    const [source, coming] = move?.arrived === true ? [move.from, null] : [null, move?.to ?? null];
    const leaving = [...(source === null ? [] : [source]), ...strandedOf(record, partition)];
    const isPlaced = record.config.placement !== undefined;
    return { isPlaced, holders: record.assignment?.[partition] ?? [], leaving, coming };
  }
  return null;
}
