import type { GroupId, LogIndex, ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { covers, type Dot } from '../../../base/dot.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Logger } from '../../../base/logger.js';
import type { Prng } from '../../../base/prng.js';
import type { RebuildRequest, RebuildResponse } from '../../../engines/messages.js';
import { isLeaderless, type AnyMember } from '../../groups/any-member.js';
import type { LeaderlessMember } from '../../groups/leaderless/member.js';
import { isReplicated } from '../placement/handover.js';
import { SYSTEM_GROUP } from '../metadata/records.js';
import { requestId, SUCCESSOR_MS, type RebuildsOptions } from './rebuilds.js';
import { UnderRepair } from '../../damage-errors.js';

/** The time for which requests in progress may finish on a damaged copy, after new ones have gone to other replicas. */
const DRAIN_MS = 2000;
/** The time for which a call that has met the damage waits for another leader. */
const HANDOVER_MS = 2000;
/** The least time between leaving service and being set aside, in which peers learn of each other's damage. */
const NOTICE_MS = 500;
/** The silence after which a peer is no longer taken to be under repair. It asks at every check. */
const SILENCE_MS = 1000;

export interface DamagedCopiesOptions extends Pick<RebuildsOptions, 'ask' | 'members' | 'self'> {
  readonly clock: Clock;
  readonly prng: Prng;
  readonly logger: Logger;
  /** Whether damaged copies are replaced. Otherwise they are only reported. */
  repairs(): boolean;
  /** Whether the group is the child of a running split, which has data but no member yet. */
  isPrepared(group: GroupId): boolean;
  /** Whether this replica may hold data that no other has, so that its directory must stay in service. */
  holdsOnlyCopy(): boolean;
  /** Called when clients are to be served by other replicas, or by this one again. */
  onChanged(): void;
  onHalted(): void;
  onStopped(group: GroupId): void;
  /** Sets the stopped member's data aside, and opens an empty member in its place. */
  replace(member: AnyMember): void;
  /** Sets the whole data directory aside. */
  abandon(reason: string): void;
}

/**
 * How far damage has taken a copy out of service, in rising order.
 *
 * - `none`: no damage is known.
 * - `found`: the copy still serves its intact keys, since no peer has reported a sound one.
 * - `diverted`: clients go to other replicas. The copy returns to `found` if those find damage too.
 * - `halted`: the state lacks a committed change, and is out of use. The member still answers its writes in flight.
 * - `stopped`: the member gets no more messages, and waits to be replaced by an empty one.
 */
export type DamageStage = 'none' | 'found' | 'diverted' | 'halted' | 'stopped';

interface Damage {
  readonly error: KvorumError;
  readonly id: number;
  readonly foundMs: number;
  /** When the member was last seen not to lead; `foundMs` if it has led ever since. */
  followedMs: number;
  /** The peers that have reported a sound copy. */
  readonly sound: Set<ReplicaId>;
  /** When clients were sent to other replicas; null until a peer has reported a sound copy. */
  leftMs: number | null;
  /** True once a verified copy has answered, and sound peers have every entry or quorum write that this one must keep. */
  isCovered: boolean;
  /** The time until which the repair of a peer's copy goes first. */
  yieldsUntilMs: number;
  /** When the member's state was taken out of use; null while it serves its intact keys. */
  haltedMs: number | null;
  isStopped: boolean;
  isReplacing: boolean;
}

/**
 * Takes damaged copies of groups out of service. A copy keeps serving its intact keys, and keeps its vote, until a peer
 * reports a sound one: the last good data is never set aside while it can be read.
 */
export class DamagedCopies {
  readonly #options: DamagedCopiesOptions;
  readonly #damaged = new Map<GroupId, Damage>();

  constructor(options: DamagedCopiesOptions) {
    this.#options = options;
  }

  get all(): readonly { readonly group: GroupId; readonly error: KvorumError }[] {
    return [...this.#damaged].map(([group, { error }]) => ({ group, error }));
  }

  stageOf(group: GroupId): DamageStage {
    const damage = this.#damaged.size > 0 ? this.#damaged.get(group) : undefined;
    if (damage === undefined) return 'none';
    if (damage.haltedMs !== null) return damage.isStopped ? 'stopped' : 'halted';
    return damage.leftMs === null ? 'found' : 'diverted';
  }

  /**
   * Whether the member has had the time for a handover. An election or a leadership transfer can make a damaged member the
   * leader long after the damage was found, so the time starts anew with each leadership that a sound peer can take.
   */
  isOverdue(group: GroupId): boolean {
    const damage = this.#damaged.get(group);
    if (damage === undefined) return false;
    const member = this.#options.members.get(group);
    const handsOver = member !== undefined && isLeader(member) && damage.sound.size > 0;
    return this.#options.clock.monotonicMs() - (handsOver ? damage.followedMs : damage.foundMs) >= HANDOVER_MS;
  }

  ofLastCopy(group: GroupId): KvorumError | null {
    const damage = this.#damaged.get(group);
    return damage !== undefined && damage.haltedMs !== null && damage.sound.size === 0 ? damage.error : null;
  }

  report(group: GroupId, error: KvorumError): Damage {
    const known = this.#damaged.get(group);
    if (known !== undefined) return known;
    const { clock, logger, prng } = this.#options;
    logger.error('damage_found', { group, detail: error.message });
    const flags = { yieldsUntilMs: 0, isCovered: false, isStopped: false, isReplacing: false };
    const foundMs = clock.monotonicMs();
    const damage: Damage = {
      error,
      id: requestId(prng),
      foundMs,
      followedMs: foundMs,
      sound: new Set(),
      leftMs: null,
      haltedMs: null,
      ...flags,
    };
    this.#damaged.set(group, damage);
    return damage;
  }

  /** Halts a member whose state lacks a committed change. It is stopped once its writes in flight are answered. */
  halt(member: AnyMember, error: KvorumError): Damage {
    const damage = this.report(member.group, error);
    if (damage.haltedMs !== null) return damage;
    damage.haltedMs = this.#options.clock.monotonicMs();
    this.#options.onChanged(); // Routing switches first, to take over the requests that the member refuses.
    member.halt(error, new UnderRepair());
    this.#options.onHalted();
    return damage;
  }

  /** Stops a member, also one that an exception has interrupted at an unknown point. */
  stop(member: AnyMember, error: KvorumError): void {
    const damage = this.halt(member, error);
    if (damage.isStopped) return;
    damage.isStopped = true;
    const certain = new UnderRepair();
    member.stop(new KvorumError('outcome_unknown', certain.message), certain);
    this.#options.onStopped(member.group);
  }

  /** Forgets the damage of a group whose data is gone. */
  end(group: GroupId): void {
    this.#damaged.delete(group);
  }

  /** Running copies of one group are set aside one at a time, in the order of their ids, so that it keeps its quorum. */
  onRequest(group: GroupId, { from, isDamaged }: RebuildRequest): void {
    const { clock, self } = this.#options;
    const damage = this.#damaged.get(group);
    if (damage !== undefined && (!isDamaged || from < self)) damage.yieldsUntilMs = clock.monotonicMs() + SILENCE_MS;
  }

  onResponse(group: GroupId, { ballot, from, id, isSound, isVerified, vector }: RebuildResponse): void {
    const damage = this.#damaged.get(group);
    const member = this.#options.members.get(group);
    if (damage?.id !== id || member === undefined) return;
    if (!isSound) return this.#onUnsound(damage, from);
    damage.sound.add(from);
    damage.isCovered ||=
      isVerified && (isLeaderless(member) ? keepsQuorumWrites(member, damage, vector) : ballot >= member.logEnd.ballot);
    if (damage.leftMs !== null || group === SYSTEM_GROUP) return;
    damage.leftMs = this.#options.clock.monotonicMs();
    this.#options.onChanged();
  }

  /** Takes a copy back into service if the peers that were to replace it have found damage too. */
  #onUnsound(damage: Damage, peer: ReplicaId): void {
    if (!damage.sound.delete(peer)) return;
    damage.isCovered = false;
    if (damage.sound.size > 0 || damage.haltedMs !== null) return;
    damage.leftMs = null;
    this.#options.onChanged();
  }

  check(nowMs: number): void {
    for (const [group, damage] of this.#damaged) {
      const member = this.#options.members.get(group);
      // The data of a group that was dropped, moved away or split is being deleted.
      if (member === undefined && !this.#options.isPrepared(group)) this.end(group);
      if (member === undefined || damage.isReplacing || !this.#options.repairs()) continue;
      if (!isLeader(member)) damage.followedMs = nowMs;
      if (mayStop(member, damage, nowMs)) this.stop(member, damage.error);
      const isKept = group === SYSTEM_GROUP && this.#options.holdsOnlyCopy();
      if (isKept || !mayGo(member, damage, nowMs)) this.#ask(member, damage, nowMs);
      else if (group === SYSTEM_GROUP) this.#options.abandon(damage.error.message);
      else {
        damage.isReplacing = true;
        this.stop(member, damage.error);
        this.#options.replace(member);
      }
    }
  }

  #ask(member: AnyMember, { foundMs, id, isStopped, leftMs, sound }: Damage, nowMs: number): void {
    const successor = [...sound][Math.floor((nowMs - (leftMs ?? foundMs)) / SUCCESSOR_MS) % sound.size];
    const leads = !isStopped && !isLeaderless(member) && isLeader(member);
    if (leads && member.engine === 'raft' && successor !== undefined)
      member.step({ type: 'transfer', target: successor });
    // A change of the semisync leader makes the outcome of its appended writes unknown.
    const awayMs = nowMs - (leftMs ?? nowMs);
    const handsOver = leads && awayMs > 0 && (member.passedIndex >= member.logEnd.index || awayMs >= DRAIN_MS);
    const request = { id, isDamaged: true, needsFloor: false, lastIndex: 0 as LogIndex };
    this.#options.ask(member.group, (peer) => ({ ...request, handsOver: handsOver && peer === successor }));
  }
}

/**
 * Whether the sound peers intersect every write quorum, or the one that has reported `dots` has all of the member's writes.
 * A write in flight is in no vector yet, and may find its quorum among damaged copies alone.
 */
function keepsQuorumWrites({ core, kv, writes }: LeaderlessMember, { sound }: Damage, dots: readonly Dot[]): boolean {
  if (2 * sound.size >= core.members.length) return true;
  const has = new Map(dots.map(({ origin, seq }) => [origin, seq]));
  return writes.pendingBatches === 0 && [...kv.vector].every(([origin, seq]) => covers(has, { origin, seq }));
}

function isLeader(member: AnyMember): boolean {
  return !isLeaderless(member) && member.isLeader;
}

/** Whether a halted member has answered its writes and handed over its leadership, or has had the time for it. */
function mayStop(member: AnyMember, { haltedMs, isStopped }: Damage, nowMs: number): boolean {
  if (haltedMs === null || isStopped || (!isLeaderless(member) && member.writes.deferredEntries > 0)) return false;
  return (isDrained(member) && !isLeader(member)) || nowMs - haltedMs >= DRAIN_MS;
}

/** Whether a damaged copy may be set aside now. */
function mayGo(member: AnyMember, damage: Damage, nowMs: number): boolean {
  const { haltedMs, isCovered, isStopped, leftMs, sound, yieldsUntilMs } = damage;
  if (member.group === SYSTEM_GROUP && !isLeaderless(member)) {
    // A new incarnation is admitted only by a majority of intact members.
    return 2 * sound.size > member.memberships.committed.membership.voters.length;
  }
  if (haltedMs !== null) return isStopped && (isLeaderless(member) ? isCovered : sound.size > 0);
  if (!isCovered || leftMs === null || nowMs < Math.max(leftMs + NOTICE_MS, yieldsUntilMs)) return false;
  return !isLeader(member) && (isDrained(member) || nowMs - leftMs >= DRAIN_MS);
}

function isDrained(member: AnyMember): boolean {
  if (member.writes.pendingBatches > 0 || member.sessions.waiting > 0) return false;
  if (isLeaderless(member)) return member.reads.pending === 0 && isReplicated(member);
  return member.reads.pendingBatches === 0 && member.levels.waiting === 0;
}
