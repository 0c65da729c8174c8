import { parseGroupId, type GroupId, type LogIndex, type ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { covers, type Dot } from '../../../base/dot.js';
import type { Logger } from '../../../base/logger.js';
import type { Prng } from '../../../base/prng.js';
import type { KeyspaceConfig } from '../../../config/topology.js';
import { isBefore } from '../../../engines/log/log.js';
import type { RebuildRequest, RebuildResponse, SurvivingLog } from '../../../engines/messages.js';
import { UNKNOWN_MEMBERSHIP } from '../../../engines/raft/membership.js';
import type { GroupRebuild, RejoinFloor } from '../../../storage/repair-record.js';
import type { Storage } from '../../../storage/storage.js';
import { membershipCodec } from '../../../wire/membership-codec.js';
import { isLeaderless, type AnyMember, type OrderedGroupMember } from '../../groups/any-member.js';
import { isOfRecord, type MemberStart, type Rejoin } from '../../groups/groups.js';
import type { LeaderlessMember } from '../../groups/leaderless/member.js';
import { isSplit, preparedGroups, SYSTEM_GROUP } from '../metadata/records.js';
import type { SystemGroup } from '../metadata/system-group.js';
import { jointFloor } from './joint-floor.js';

/** How long one peer is asked to take over. A second one would depose it, but the first may be unable to. */
export const SUCCESSOR_MS = 3000;

/** The fields of a request that depend on the state of its sender. */
export type RequestFields = Pick<
  RebuildRequest,
  'handsOver' | 'id' | 'isDamaged' | 'isSurvey' | 'lastIndex' | 'needsFloor'
>;

export interface RebuildsOptions {
  readonly self: ReplicaId;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly storage: Pick<Storage, 'recordRepair' | 'repair'>;
  readonly clock: Clock;
  readonly prng: Prng;
  readonly logger: Logger;
  system(): SystemGroup | null;
  /** Sends each connected peer the request that `fieldsFor` gives it. */
  ask(group: GroupId, fieldsFor: (peer: ReplicaId) => RequestFields): void;
  /** Called when members have rejoined, or have become whole. */
  onChanged(): void;
  onRebuilt(group: GroupId): void;
  onFailed(error: unknown): void;
}

/** The part of a rebuild that a restart repeats. */
interface Attempt {
  readonly id: number;
  readonly sinceMs: number;
  /** The floor and founders that peers have stated; recorded with the next check, and used only then. */
  stated: GroupRebuild;
  /** A peer that has answered with a sound copy, and the time until which no other one replaces it. */
  successor: ReplicaId | null;
  successorUntilMs: number;
  /** Leaderless groups: the first version vector that each peer has reported. */
  readonly vectors: Map<ReplicaId, readonly Dot[]>;
  /** Semisync groups without a leader: the log that each peer has reported. */
  readonly logs: Map<ReplicaId, SurvivingLog>;
  /** The applied index that the checkpoint must reach; null until the member has caught up. */
  wholeAt: LogIndex | null;
  isCheckpointing: boolean;
}

/** A random request id above 0. */
export function requestId(prng: Prng): number {
  return prng.uint32() * 0x10_0000 + 1;
}

/**
 * Rebuilds this replica's members that have lost their state (rule M10). A leader-based member is *silent* until it knows
 * its rejoin floor, then catches up by ordinary replication, and is *whole* once a checkpoint holds the floor. A
 * leaderless member is whole once it has all that a read quorum of its peers had.
 */
export class Rebuilds {
  /** The number of members that have become whole in this run. */
  completed = 0;
  readonly #options: RebuildsOptions;
  readonly #attempts = new WeakMap<AnyMember, Attempt>();
  readonly #waitingSinceMs = new WeakMap<AnyMember, number>();

  constructor(options: RebuildsOptions) {
    this.#options = options;
  }

  isRebuilding(group: GroupId): boolean {
    const { groups, rebuildsAll } = this.#options.storage.repair;
    return rebuildsAll || groups[group] !== undefined;
  }

  /** Whether a member must get no message. A leader-based one would otherwise vote with an empty log. */
  isSilent(member: AnyMember): boolean {
    return this.isRebuilding(member.group) && !isLeaderless(member) && this.#rejoinOf(member.group) === undefined;
  }

  /** Whether the member's rebuild cannot proceed until more peers with a sound copy answer. */
  waitsForPeers(member: AnyMember): boolean {
    if (isLeaderless(member)) return !this.#hasQuorum(member);
    return this.isSilent(member) || member.leader === null;
  }

  /** The time for which `waitsForPeers` has held without a break, as of the last check. */
  waitedMs(member: AnyMember): number {
    const nowMs = this.#options.clock.monotonicMs();
    return nowMs - (this.#waitingSinceMs.get(member) ?? nowMs);
  }

  /** The members that are being rebuilt. */
  get pending(): readonly AnyMember[] {
    const { members, storage } = this.#options;
    const { groups, rebuildsAll } = storage.repair;
    return rebuildsAll ? [...members.values()] : Object.keys(groups).flatMap((id) => members.get(id as GroupId) ?? []);
  }

  #rejoinOf(group: GroupId): Rejoin | undefined {
    const rebuild = this.#options.storage.repair.groups[group];
    const { floor, founders } = rebuild ?? {};
    return floor === undefined || founders === undefined ? undefined : { ...rebuild, floor, founders };
  }

  /** Adapts the start of a member that is being rebuilt. Throws storage_failed. */
  startOf(group: GroupId, { engine }: KeyspaceConfig, start: MemberStart): MemberStart {
    if (engine === 'lww' || engine === 'causal') return this.#leaderlessStart(group, start);
    if (!this.isRebuilding(group)) return start;
    const rejoin = this.#rejoinOf(group);
    const membership = rejoin?.founders ?? UNKNOWN_MEMBERSHIP;
    return { ...start, membership, rejoin, isFounder: false, isUnformed: rejoin === undefined };
  }

  #leaderlessStart(group: GroupId, start: MemberStart): MemberStart {
    const { groups } = this.#options.storage.repair;
    // A member whose data was set aside must not write under its old origin, whose positions it has forgotten.
    if (groups[group]?.isFromDamage === true) return { ...start, comes: true };
    // The children of a split lack what their parent lacked.
    const { keyspace } = parseGroupId(group);
    const hasParent = this.pending.some(
      (member) => parseGroupId(member.group).keyspace === keyspace && !isSameLayout(member.group, group),
    );
    if (hasParent && !this.isRebuilding(group)) this.#record({ ...groups, [group]: {} });
    return start;
  }

  /**
   * Records that the member's data is about to be set aside. `end` is the end of its log; null in a leaderless group.
   * `isIntact` is false if that log may have lacked entries that the member has acknowledged. Throws storage_failed.
   */
  begin(group: GroupId, end: RejoinFloor | null, isIntact: boolean): void {
    const { groups } = this.#options.storage.repair;
    const known = groups[group] ?? {};
    let rebuild: GroupRebuild = { isFromDamage: true, ...(end !== null && { floor: end, keepsVote: true }) };
    if (end !== null && this.isRebuilding(group))
      rebuild = known.floor === undefined ? known : { ...known, floor: laterOf(known.floor, end) };
    const { keepsVote, ...rest } = rebuild;
    const vote = isIntact && keepsVote === true && { keepsVote };
    this.#record({ ...groups, [group]: { ...rest, ...vote, mustSetAside: true } });
  }

  /** Records that a group, which is not open yet, needs a rebuild. Throws storage_failed. */
  add(group: GroupId): void {
    if (!this.isRebuilding(group)) this.#record({ ...this.#options.storage.repair.groups, [group]: {} });
  }

  /** Records that every group needs a rebuild, also those that are not known yet. No data is set aside. Throws storage_failed. */
  addAll(): void {
    this.#record(this.#options.storage.repair.groups, true);
  }

  /** Records that a group needs no rebuild. Throws storage_failed. */
  remove(group: GroupId): void {
    const { [group]: _, ...groups } = this.#options.storage.repair.groups;
    this.#record(groups);
  }

  lacksFloor(group: GroupId): boolean {
    const rebuild = this.#options.storage.repair.groups[group];
    return rebuild !== undefined && rebuild.floor === undefined;
  }

  mustSetAside(group: GroupId): boolean {
    return this.#options.storage.repair.groups[group]?.mustSetAside === true;
  }

  /** Records that the member's data has been set aside. Throws storage_failed. */
  onSetAside(group: GroupId): void {
    const { groups } = this.#options.storage.repair;
    const { mustSetAside: _, ...rebuild } = groups[group] ?? {};
    this.#record({ ...groups, [group]: rebuild });
  }

  #record(groups: Readonly<Record<GroupId, GroupRebuild>>, rebuildsAll?: boolean): void {
    const { storage } = this.#options;
    storage.recordRepair({ ...storage.repair, groups, rebuildsAll: rebuildsAll ?? storage.repair.rebuildsAll });
  }

  #attemptOf(member: AnyMember): Attempt {
    const known = this.#attempts.get(member);
    if (known !== undefined) return known;
    const { clock, prng } = this.#options;
    const progress = {
      stated: {},
      successor: null,
      successorUntilMs: 0,
      vectors: new Map(),
      logs: new Map(),
      wholeAt: null,
      isCheckpointing: false,
    };
    const attempt: Attempt = { id: requestId(prng), sinceMs: clock.monotonicMs(), ...progress };
    this.#attempts.set(member, attempt);
    return attempt;
  }

  /** Discards what a peer has reported, since it has lost that data. */
  forget(peer: ReplicaId): void {
    for (const member of this.pending) {
      const attempt = this.#attempts.get(member);
      attempt?.vectors.delete(peer);
      attempt?.logs.delete(peer);
    }
  }

  onResponse(member: AnyMember, response: RebuildResponse): void {
    const { ballot, from, id, index, isInEveryQuorum, isSound, survivingLog, term, vector } = response;
    const attempt = this.#attempts.get(member);
    if (attempt?.id !== id) return;
    const nowMs = this.#options.clock.monotonicMs();
    // The last successor may be a joiner, which cannot lead, so the other peers come first.
    const mayLead = isSound && survivingLog?.slots !== 0;
    if (mayLead && nowMs >= attempt.successorUntilMs + (from === attempt.successor ? SUCCESSOR_MS : 0)) {
      attempt.successor = from;
      attempt.successorUntilMs = nowMs + SUCCESSOR_MS;
    }
    if (isLeaderless(member)) {
      if (!attempt.vectors.has(from)) attempt.vectors.set(from, vector);
      return;
    }
    const named = membershipCodec.decode(response.founders);
    // A joiner does not know the founders, and the log names them only if its addition survives.
    const founders = named.voters.length > 0 ? named : (attempt.stated.founders ?? named);
    const floor = { index, term, ballot };
    const joint = survivingLog && jointFloor(attempt.logs.set(from, survivingLog));
    // Without this member's vote, a group of two would elect no leader to catch up from.
    if (isInEveryQuorum || joint) attempt.stated = { founders, floor: joint ?? floor, keepsVote: true };
    else attempt.stated = index > 0 ? { founders, floor } : { ...attempt.stated, founders };
  }

  /** Records what the peers have stated, ends the rebuilds that are complete, and repeats the requests. */
  check(): void {
    for (const member of this.pending) {
      if (!this.waitsForPeers(member)) this.#waitingSinceMs.delete(member);
      else if (!this.#waitingSinceMs.has(member)) this.#waitingSinceMs.set(member, this.#options.clock.monotonicMs());
    }
    const { logger, clock, storage } = this.#options;
    const { pending } = this;
    const before = storage.repair;
    if (pending.length === 0 && !before.rebuildsAll && Object.keys(before.groups).length === 0) return;
    const groups = { ...before.groups };
    const rejoining = pending.filter((member) => this.isSilent(member) && this.#takeStated(member, groups));
    const whole = pending.filter((member) => this.#isWhole(member));
    const knowsGroups = this.#knowsGroups(whole);
    if (knowsGroups) this.#list(groups, before.rebuildsAll);
    const ended = knowsGroups ? whole : [];
    for (const { group } of ended) delete groups[group];
    const isShorter = Object.keys(groups).length < Object.keys(before.groups).length;
    if (rejoining.length > 0 || ended.length > 0 || isShorter || (before.rebuildsAll && knowsGroups)) {
      this.#record(groups, !knowsGroups && before.rebuildsAll);
      for (const member of rejoining) this.#rejoin(member);
      for (const member of ended) {
        this.completed++;
        this.#options.onRebuilt(member.group);
        const tookMs = Math.round(clock.monotonicMs() - this.#attemptOf(member).sinceMs);
        logger.info('group_rebuilt', { group: member.group, tookMs, groupsLeft: this.pending.length });
      }
      this.#options.onChanged();
    }
    for (const member of this.pending) this.#ask(member);
  }

  /** Adds the peers' statements to the member's record if they complete it; returns whether they do. */
  #takeStated(member: AnyMember, groups: Record<GroupId, GroupRebuild>): boolean {
    const { stated } = this.#attemptOf(member);
    const rebuild = { ...stated, ...groups[member.group] };
    if (rebuild.floor === undefined || rebuild.founders === undefined) return false;
    // A peer in every quorum has all committed entries. A local floor beyond its log would keep it from being elected.
    const end = (stated.keepsVote === true ? stated.floor : undefined) ?? rebuild.floor;
    groups[member.group] = { ...rebuild, floor: { ...end, ballot: laterOf(end, rebuild.floor).ballot } };
    return true;
  }

  #rejoin(member: AnyMember): void {
    const rejoin = this.#rejoinOf(member.group);
    if (rejoin !== undefined && !isLeaderless(member)) member.rejoin(rejoin);
  }

  /** Whether the members are those of the current metadata, which postdates the retirement of the old directory. */
  #knowsGroups(whole: readonly AnyMember[]): boolean {
    const system = this.#options.system();
    if (system === null) return true;
    return system.isFollowed && (!this.isRebuilding(SYSTEM_GROUP) || whole.includes(system.member));
  }

  /**
   * Drops the groups that are gone for good. With `addsAll`, lists every group in which the old directory may have
   * taken part; later groups start as at any replica.
   */
  #list(groups: Record<GroupId, GroupRebuild>, addsAll: boolean): void {
    const system = this.#options.system();
    const children = system?.records.flatMap(preparedGroups) ?? [];
    const existing = new Set([...this.#options.members.keys(), ...children]);
    // A keyspace that topologies have dropped may be declared again, and its incomplete member must not vote then.
    const mayReturn = (group: GroupId): boolean =>
      !isOfRecord(group) && (system === null || !isSplit(system.member.reader, parseGroupId(group).keyspace));
    for (const group of Object.keys(groups) as GroupId[])
      if (!existing.has(group) && !mayReturn(group)) delete groups[group];
    if (addsAll) for (const group of existing) groups[group] ??= {};
  }

  #isWhole(member: AnyMember): boolean {
    return isLeaderless(member) ? this.#hasQuorumsWrites(member) : this.#holdsFloor(member);
  }

  /** Whether enough peers have reported to intersect every write quorum that the member was part of. */
  #hasQuorum(member: LeaderlessMember): boolean {
    const { members } = member.core;
    const { successor, vectors } = this.#attemptOf(member);
    const reported = members.filter((peer) => vectors.has(peer));
    // Stranded members get no request, but were part of earlier write quorums, so they only cap the number.
    const reachable = member.scope.members.filter((peer) => peer !== this.#options.self).length;
    const required = Math.min(Math.ceil(members.length / 2), reachable);
    return members.length === 1 || (successor !== null && reported.length >= required);
  }

  #hasQuorumsWrites(member: LeaderlessMember): boolean {
    const { core, kv } = member;
    if (!this.#hasQuorum(member) || !member.caughtUp || core.isSalvaging) return false;
    const { vectors } = this.#attemptOf(member);
    const dots = core.members.flatMap((peer) => vectors.get(peer) ?? []);
    return dots.every((dot) => covers(kv.vector, dot) || core.retired.includes(dot.origin));
  }

  /** Whether a checkpoint holds the floor, and with it the initial membership. Starts that checkpoint when it is due. */
  #holdsFloor(member: OrderedGroupMember): boolean {
    const floor = this.#rejoinOf(member.group)?.floor;
    const { appliedIndex: index, appliedTerm: term } = member;
    if (floor === undefined || member.closed || term < floor.ballot || isBefore({ index, term }, floor)) return false;
    const attempt = this.#attemptOf(member);
    if (attempt.wholeAt === null && !member.caughtUp) return false;
    attempt.wholeAt ??= index;
    // A silent member may have checkpointed its replayed log before a peer named the founders.
    if (member.checkpointIndex >= attempt.wholeAt && !member.checkpointLacksMembership) return true;
    if (attempt.isCheckpointing) return false;
    attempt.isCheckpointing = true;
    member.checkpointNow().then(
      () => (attempt.isCheckpointing = false),
      (error: unknown) => this.#options.onFailed(error),
    );
    return false;
  }

  #ask(member: AnyMember): void {
    const { id, successor, vectors } = this.#attemptOf(member);
    const isSilent = this.isSilent(member);
    const needsFloor = isSilent && this.#options.storage.repair.groups[member.group]?.floor === undefined;
    const lastIndex = isLeaderless(member) ? (0 as LogIndex) : member.logEnd.index;
    const isLed = isLeaderless(member) || member.engine === 'raft' || member.leader !== null;
    const asks = (peer: ReplicaId): boolean =>
      isLeaderless(member) ? !vectors.has(peer) || successor === null : isSilent || !isLed;
    this.#options.ask(member.group, (peer) => ({
      id: asks(peer) ? id : 0,
      isDamaged: false,
      needsFloor,
      handsOver: !isLed && peer === successor,
      lastIndex,
    }));
  }
}

function laterOf(one: RejoinFloor, other: RejoinFloor): RejoinFloor {
  return { ...(isBefore(one, other) ? other : one), ballot: one.ballot > other.ballot ? one.ballot : other.ballot };
}

/** Whether two groups of a keyspace have the same number of partitions, which a split appends to their names. */
function isSameLayout(one: GroupId, other: GroupId): boolean {
  const layoutOf = (group: GroupId): string | undefined => /x(\d+)(?:\.\d+)?\/\d+$/.exec(group)?.[1];
  return layoutOf(one) === layoutOf(other);
}
