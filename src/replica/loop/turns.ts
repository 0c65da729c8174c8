import type { GroupId, ReplicaId } from '../../base/brand.js';
import { assert, assertDefined } from '../../base/assert.js';
import type { Clock } from '../../base/clock.js';
import { LIMITS } from '../../base/limits.js';
import type { Scheduler } from '../../base/scheduler.js';
import type { Log, LogRecord } from '../../storage/storage.js';
import type { Envelope } from '../../transport/transport.js';
import type { AnyMember } from '../groups/any-member.js';
import type { GroupMember, MemberOutput, MemberRecords } from '../groups/group-member.js';
import { SLOW_MS } from '../fair-share.js';
import type { Outbox } from './outbox.js';
import type { ReplicaStats } from '../groups/common/stats.js';
import type { TickTimer } from './tick-timer.js';

/** The rounds of drain, send, append and apply per turn, after which other work of the event loop gets to run. */
const ROUNDS_PER_TURN = 4;
/** The duration after which a turn starts no further round, so that sockets and timers get to run. */
const TURN_MS = 10;

/** The tick interval of quiescent members. */
const QUIESCENT_TICK_MS = 1000;
/** The tick interval of quiescent members while the cluster is idle and none of them has keys that expire. */
const IDLE_TICK_MS = 30_000;
/**
 * The WAL growth after which quiescent members get a tick, so that they write the checkpoints that log compaction
 * needs.
 */
const QUIESCENT_TICK_BYTES = 8 * 1024 * 1024;

/** The scheduling state of one group. */
interface Slot {
  readonly group: GroupId;
  /** The group's rank in the member order. */
  readonly position: number;
  /** True if the member has requested a turn. */
  woken: boolean;
  /** True if the member was quiescent at its last tick and has not requested a turn since. */
  isQuiescent: boolean;
  /** True once the group is no longer scheduled, which may happen during a tick. */
  isForgotten: boolean;
}

interface Persisted {
  readonly member: AnyMember;
  readonly persist: MemberRecords;
}

/** A message that waits for an fsync. */
interface Held extends Envelope {
  readonly member: AnyMember;
}

export interface TurnsOptions {
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly log: Log;
  readonly outbox: Outbox;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly timer: Pick<TickTimer, 'catchUp' | 'counter' | 'isSleeping' | 'pulse' | 'wakeIn'>;
  readonly stats: ReplicaStats;
  /** Called when a member requests a turn while all members are quiescent. */
  readonly onWoken: () => void;
  /** Called when a turn begins while all members are quiescent. */
  readonly onIdleTurn: () => void;
  /** Called when the members of a round are drained, before their messages are sent. */
  readonly onDrained?: () => void;
  /** Called at the end of each turn. */
  readonly onTurnEnd?: () => void;
  /** Called before an entry with a large value is sent and written. */
  readonly onLargeData?: () => void;
  /** Called when a WAL append has completed. */
  readonly onAppended: (milliseconds: number) => void;
  /** Confines a member's exception to its group, by stopping the member. Returns false if the replica must fail. */
  readonly contain?: (group: GroupId, error: unknown) => boolean;
  readonly onFailed: (error: unknown) => void;
}

/**
 * Runs the turns of a replica. Messages and client requests only step engines and fill open batches as they arrive; the
 * work happens once per event loop iteration, after the poll phase. Each round drains the members that requested a
 * turn, sends one frame per peer, appends all their records with one fsync (group commit), and applies committed
 * entries. Client output is flushed at the end of the turn.
 *
 * Invariants: a message that acknowledges durable state waits for every fsync queued before it (rules R1, R9). Members
 * run in a fixed order, so that a simulation is deterministic.
 */
export class Turns {
  readonly #options: TurnsOptions;
  #turnEnd = new Set<() => void>();
  #slots: Slot[] = [];
  /** The rank that the next group gets. */
  #position = 0;
  #woken: Slot[] = [];
  /** The members that a slow round has left out, which the next one takes first. */
  #left: readonly AnyMember[] = [];
  #allTickedMs = 0;
  /** The WAL's size when all members last got a tick, or its smallest size since. */
  #allTickedBytes = 0;
  /** True if a quiescent member has had keys that expire since all members last got a tick. */
  #waitsForTime = false;
  /** The number of slots whose members are quiescent. */
  #quiescentCount = 0;
  #areAllQuiescent = false;
  #scheduled = false;
  #awake = false;
  #inTurn = false;
  #appendsInFlight = 0;
  #stopped = false;

  constructor(options: TurnsOptions) {
    this.#options = options;
  }

  /** Schedules a turn after the I/O that is ready now. */
  wake(): void {
    this.#awake = true;
    if (this.#scheduled || this.#inTurn || this.#stopped) return;
    this.#scheduled = true;
    this.#options.scheduler.nextTurn(() => this.#turn());
  }

  /**
   * Returns the function by which the member of `group` requests a turn; other members are not drained. Must be called
   * once per group, in member order.
   */
  wakerOf(group: GroupId): () => void {
    const slot: Slot = { group, position: this.#position++, woken: false, isQuiescent: false, isForgotten: false };
    this.#slots.push(slot);
    return () => {
      if (!slot.woken) {
        // The member must not count the ticks for which it was quiescent.
        if (this.#quiescentCount === this.#slots.length) this.#options.timer.catchUp();
        slot.woken = true;
        this.#setQuiescent(slot, false);
        this.#woken.push(slot);
        if (this.#areAllQuiescent) {
          this.#areAllQuiescent = false;
          this.#options.onWoken();
        }
      }
      this.wake();
    };
  }

  /**
   * Takes the members that have requested a turn, in member order, which must not depend on the order of their
   * requests.
   */
  #takeWoken(): readonly AnyMember[] {
    const woken = this.#woken;
    this.#woken = [];
    if (woken.length > 1) woken.sort((a, b) => a.position - b.position);
    const members: AnyMember[] = [];
    for (const slot of woken) {
      slot.woken = false;
      const member = this.#options.members.get(slot.group);
      if (member !== undefined) members.push(member); // The group may have been dropped since its request.
    }
    if (this.#left.length === 0) return members;
    const left = this.#left.filter((member) => this.#options.members.get(member.group) === member && !member.closed);
    this.#left = [];
    return [...new Set([...left, ...members])];
  }

  /** Leaves `members` to the next round if this one has become slow: the work of each is bounded, but not their number. */
  #leaves(members: readonly AnyMember[], from: number, endMs: number): boolean {
    if (from === 0 || this.#options.clock.monotonicMs() < endMs) return false;
    this.#left = [...members.slice(from), ...this.#left];
    this.#awake = true;
    return true;
  }

  /** Stops scheduling a group that was dropped, or whose member was stopped. */
  forget(group: GroupId): void {
    for (const slot of this.#slots) {
      if (slot.group !== group) continue;
      this.#setQuiescent(slot, false);
      slot.isForgotten = true;
    }
    this.#slots = this.#slots.filter(({ isForgotten }) => !isForgotten);
  }

  #setQuiescent(slot: Slot, isQuiescent: boolean): void {
    this.#quiescentCount += Number(isQuiescent) - Number(slot.isQuiescent);
    slot.isQuiescent = isQuiescent;
  }

  /** True if all members were quiescent at the last tick and none has requested a turn since. */
  get areAllQuiescent(): boolean {
    return this.#areAllQuiescent;
  }

  /**
   * Ticks the members in order, and quiescent ones only occasionally. `isIdle` tells that the whole cluster is idle.
   */
  tick(ticks: number, nowMs: number, isIdle = false): void {
    const { bytes } = this.#options.log;
    this.#allTickedBytes = Math.min(this.#allTickedBytes, bytes);
    const pauseMs = isIdle && !this.#waitsForTime ? IDLE_TICK_MS : QUIESCENT_TICK_MS;
    const all = nowMs - this.#allTickedMs >= pauseMs || bytes - this.#allTickedBytes >= QUIESCENT_TICK_BYTES;
    if (all) {
      this.#allTickedMs = nowMs;
      this.#allTickedBytes = bytes;
      this.#waitsForTime = false;
    }
    if (this.#quiescentCount === this.#slots.length && !all) {
      this.#areAllQuiescent = true;
      return;
    }
    for (const slot of this.#slots) {
      if ((slot.isQuiescent && !all) || slot.isForgotten) continue;
      const member: GroupMember = this.#memberOf(slot);
      try {
        member.tick(ticks, nowMs);
      } catch (error) {
        this.#contain(slot.group, error);
      }
      if (slot.isForgotten) continue;
      this.#setQuiescent(slot, !slot.woken && member.quiescent === true);
      if (slot.isQuiescent) this.#waitsForTime ||= member.waitsForTime === true;
    }
    this.#areAllQuiescent = this.#quiescentCount === this.#slots.length;
  }

  /** The ticks until the first deadline of a member; Infinity if all are quiescent. */
  get dueTicks(): number {
    let ticks = Number.POSITIVE_INFINITY;
    if (this.#quiescentCount === this.#slots.length) return ticks;
    for (const slot of this.#slots) {
      if (!slot.isQuiescent) ticks = Math.min(ticks, this.#options.members.get(slot.group)?.dueTicks ?? 1);
      if (ticks === 1) break;
    }
    return ticks;
  }

  /** True if a member has requests in flight. */
  get awaitsAnswers(): boolean {
    if (this.#quiescentCount === this.#slots.length) return false;
    const members: ReadonlyMap<GroupId, GroupMember> = this.#options.members;
    return this.#slots.some(({ group, isQuiescent }) => !isQuiescent && members.get(group)?.awaitsAnswers === true);
  }

  /** The peers with which the first active member exchanges heartbeats. Asking all members would cost more than pings do. */
  get heartbeatPeers(): readonly ReplicaId[] {
    const slot = this.#areAllQuiescent ? undefined : this.#slots.find(({ isQuiescent }) => !isQuiescent);
    const member: GroupMember | undefined = slot && this.#options.members.get(slot.group);
    return member?.keepAlives?.().map(({ to }) => to) ?? [];
  }

  /** Advances the active members by ticks that precede their deadlines. */
  advance(ticks: number): void {
    if (this.#quiescentCount === this.#slots.length) return;
    for (const { group, isQuiescent } of this.#slots)
      if (!isQuiescent) this.#options.members.get(group)?.advance(ticks);
  }

  #memberOf({ group }: Slot): AnyMember {
    return assertDefined(this.#options.members.get(group), 'a group that gets turns has a member');
  }

  /** Runs `flush` once at the end of the current turn, or of the next one if none is running. */
  atEnd(flush: () => void): void {
    this.#turnEnd.add(flush);
    if (this.#stopped) this.#options.scheduler.nextTurn(() => this.flush());
    else if (!this.#inTurn) this.wake();
  }

  /** Prevents all further turns. */
  stop(): void {
    this.#stopped = true;
  }

  #turn(): void {
    this.#scheduled = false;
    if (this.#stopped) return;
    const { clock, members, onFailed, stats, timer } = this.#options;
    stats.turns++;
    if (this.#areAllQuiescent) this.#options.onIdleTurn();
    this.#inTurn = true;
    try {
      const nowMs = clock.monotonicMs();
      timer.catchUp(nowMs);
      if (timer.counter.isLateAt(nowMs)) for (const member of members.values()) member.onStalled();
      const endMs = nowMs + TURN_MS;
      for (let round = 0; this.#awake && round < ROUNDS_PER_TURN; round++) {
        this.#awake = false;
        this.#round();
        if (this.#awake && clock.monotonicMs() >= endMs) break;
      }
      this.flush();
      this.#options.onTurnEnd?.();
    } catch (error) {
      onFailed(error);
      return;
    } finally {
      this.#inTurn = false;
    }
    if (this.#awake || this.#turnEnd.size > 0) this.wake();
  }

  /** Runs the callbacks that wait for the end of a turn. */
  flush(): void {
    const flushes = this.#turnEnd;
    if (flushes.size === 0) return;
    this.#turnEnd = new Set();
    for (const flush of flushes) flush();
  }

  #round(): void {
    const { clock, outbox, timer } = this.#options;
    let woken = this.#takeWoken();
    let endMs = woken.length > 1 ? clock.monotonicMs() + SLOW_MS : 0;
    const records: LogRecord[] = [];
    const persisted: Persisted[] = [];
    const held: Held[] = [];
    let mustSync = false;
    for (let at = 0; at < woken.length; at++) {
      const member = woken[at] as AnyMember;
      if (this.#leaves(woken, at, endMs)) {
        woken = woken.slice(0, at);
        break;
      }
      const output = this.#drain(member);
      if (output === null) continue;
      for (const message of output.messages) outbox.add(member.group, message);
      for (const message of output.afterPersist) held.push({ group: member.group, member, message });
      if (output.persist === null) continue;
      for (const record of output.persist.records) records.push(record);
      persisted.push({ member, persist: output.persist });
      mustSync ||= output.persist.mustSync;
    }
    this.#options.onDrained?.();
    if (records.some(isLarge)) this.#options.onLargeData?.();
    // A message that acknowledges nothing new still waits for the fsyncs in flight (rule R9).
    if (records.length === 0 && this.#appendsInFlight === 0) {
      for (const { group, message } of held) outbox.add(group, message);
      held.length = 0;
    }
    outbox.flush(); // The leader replicates in parallel with its own fsync (rule R2).
    if (records.length > 0 || held.length > 0) this.#append(records, mustSync || held.length > 0, persisted, held);
    if (woken.length > 1) endMs = clock.monotonicMs() + SLOW_MS;
    for (let at = 0; at < woken.length && !this.#leaves(woken, at, endMs); at++) this.#apply(woken[at] as AnyMember);
    for (let at = 0; at < woken.length && timer.isSleeping; at++) {
      const member: GroupMember = woken[at] as AnyMember;
      if (member.awaitsAnswers === true) timer.pulse();
      else timer.wakeIn(member.dueTicks);
    }
  }

  #drain(member: AnyMember): MemberOutput | null {
    try {
      return member.drain();
    } catch (error) {
      this.#contain(member.group, error);
      return null;
    }
  }

  #apply(member: AnyMember): void {
    try {
      member.apply();
    } catch (error) {
      this.#contain(member.group, error);
    }
  }

  #contain(group: GroupId, error: unknown): void {
    if (this.#options.contain?.(group, error) !== true) throw error;
  }

  #append(records: readonly LogRecord[], sync: boolean, persisted: readonly Persisted[], held: readonly Held[]): void {
    const { clock, log, onAppended, outbox, stats } = this.#options;
    this.#appendsInFlight++;
    stats.logAppends++;
    const startMs = clock.monotonicMs();
    log.append(records, sync, () => {
      this.#appendsInFlight--;
      assert(this.#appendsInFlight >= 0, 'an append is done once');
      onAppended(clock.monotonicMs() - startMs);
      for (const { member, persist } of persisted) member.onPersisted(persist.batch);
      // A member that a repair has stopped meanwhile must not acknowledge a log that is being set aside.
      for (const { group, member, message } of held) if (!member.closed) outbox.add(group, message);
      if (held.length > 0) this.#sendAcknowledgements();
    });
  }

  /** Needs no turn, unless the messages can share their frames with those of one, or of the next append. */
  #sendAcknowledgements(): void {
    if (this.#scheduled || this.#inTurn || this.#stopped || this.#appendsInFlight > 0) return this.wake();
    try {
      this.#options.outbox.flush();
    } catch (error) {
      this.#options.onFailed(error);
    }
  }
}

function isLarge(record: LogRecord): boolean {
  return record.kind === 'entry' && record.entry.payload.length >= LIMITS.largeValueBytes;
}
