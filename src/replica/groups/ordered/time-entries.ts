import type { ReplicaId } from '../../../base/brand.js';
import type { ClockMessage } from '../../../engines/messages.js';
import { BatchBuilder } from '../../../kv/batch-builder.js';
import { hasTime, lagCodeOf, lagMsOf, timeBatch, withLead, withTime, type Stamp } from '../../../kv/batch-time.js';
import { LEASES_LEVEL } from '../../../kv/feature-level.js';
import { AGREE_MS, ASK_AGAIN_MS, clockReport } from '../common/agreed-time.js';
import { Downtime, type DowntimeOptions } from './downtime.js';
import { GroupTime, type GroupTimeOptions } from './group-time.js';

/** The minimum interval between timestamp-only entries for expired keys that no client reads. */
const STAMP_MS = 100;
/** How long the first command that needs a timestamp waits for the peers' clock reports. */
const ASK_MS_MAX = 500;
/** For how long a new leader requests missing clock reports. It then relies on its own clock (group-time.ts). */
const LEADER_ASKS_MS_MAX = 5000;
/** The interval at which a group checks whether a peer is due a clock report. */
const EXCHANGE_MS = 100;
/** A check that is this late follows a pause, during which the reports of peers may have grown stale in the sockets. */
const PAUSED_MS = 500;

export interface TimeEntriesOptions
  extends GroupTimeOptions, Pick<DowntimeOptions, 'isStalled' | 'refusesRenewals' | 'tickGapMs'> {
  readonly self: ReplicaId;
  readonly isArchived?: (() => boolean) | undefined;
  /** True while keyspace events are published, whose age follows from the timestamp. */
  readonly hasListeners?: () => boolean;
  leads(): boolean;
  /** Appends an entry at the leader, unless the engine refuses it now. */
  append(payload: Uint8Array): void;
  /** True for a leader that has applied all entries of its predecessors. */
  hasAppliedLog(): boolean;
  /** The voters of the group, which may include this member. */
  peers(): readonly ReplicaId[];
  send(message: ClockMessage): void;
}

/**
 * Puts timestamps into a group's log once a command has needed the time. The leader stamps each batch, and appends a
 * timestamp-only entry when a key has expired and nothing else is written. It also logs the removal of expired hash
 * fields, as a command, so that its projection follows the removal like any other write.
 */
export class TimeEntries {
  /** True if the leader was removing expired keys or fields at its last tick, which it does with one entry per tick. */
  hasBacklog = false;
  readonly #options: TimeEntriesOptions;
  readonly #time: GroupTime;
  readonly #downtime: Downtime;
  /** The highest timestamp that this leader has appended, whether or not it is applied. */
  #stampedMs = 0;
  #stampAtMs = 0;
  /** The index of the last entry with which this leader reclaims fields. */
  #reclaimIndex = 0;
  #builder: BatchBuilder | null = null;
  #exchangeAtMs = 0;
  /** The monotonic time at which the peers' clocks were first requested. */
  #askedMs: number | null = null;
  /** When a new leader requests the peers' clocks next, and when it stops doing so. */
  #askAtMs = 0;
  #askUntilMs = 0;

  constructor(options: TimeEntriesOptions) {
    this.#options = options;
    this.#time = new GroupTime(options);
    this.#downtime = new Downtime(options);
  }

  /** True once the group's entries need timestamps. */
  get isUsed(): boolean {
    return this.#options.state.kv.timeMs > 0 || this.#stampedMs > 0;
  }

  /** True if a new batch needs a place for a timestamp. An archive needs the time of a new group's very first write. */
  get isWanted(): boolean {
    return this.isUsed || this.#options.isArchived?.() === true;
  }

  /** True if any key or field has an expiry, including expired keys that are not removed yet. */
  get hasExpiries(): boolean {
    const { kv } = this.#options.state;
    return this.isUsed && (kv.nextExpiryMs !== null || kv.hasExpired);
  }

  /** The timestamp that the leader would give an entry now, in milliseconds since 1970. */
  nowMs(): number {
    return this.#time.nowMs();
  }

  /**
   * Returns false if this is the first batch that needs a timestamp and the peers' clocks are still unknown. They are
   * then requested, and the caller retries the batch soon.
   */
  isReady(payload: Uint8Array): boolean {
    if (!hasTime(payload) || this.isUsed) return true;
    const { agreed, clock } = this.#options;
    agreed.check();
    if (agreed.agreedMs() > 0) return true;
    const nowMs = clock.monotonicMs();
    if (this.#askedMs === null) {
      this.#askedMs = nowMs;
      this.#askOthers();
    }
    return nowMs - this.#askedMs >= ASK_MS_MAX;
  }

  #askOthers(): void {
    for (const to of this.#others) this.#report(to, true);
  }

  get #others(): readonly ReplicaId[] {
    return this.#options.peers().filter((peer) => peer !== this.#options.self);
  }

  /**
   * False while a new leader must hold the batch back: an entry that it has not applied yet may have a timestamp whose
   * lag forbids a jump, and downtime or sleep that it cannot measure yet would be deducted from the batch's TTLs later.
   */
  canStamp(payload: Uint8Array): boolean {
    if (!this.isUsed && !hasTime(payload)) return true;
    return this.#options.hasAppliedLog() && !this.#time.awaitsVerdict && !(this.isUsed && this.#time.awaitsClocks);
  }

  /** Passes the batch to `propose`, with a timestamp if this member leads and the group needs one. */
  stamp(payload: Uint8Array, propose: (stamped: Uint8Array) => void): void {
    if ((!hasTime(payload) && !this.isUsed && !this.#datesEvents) || !this.#options.leads()) propose(payload);
    else
      this.#stamp(({ lag, leadMs, timeMs }) => {
        const timed = withTime(payload, timeMs, lag);
        propose(leadMs > 0 ? withLead(timed, leadMs) : timed);
      });
  }

  /** True if a batch that needs no time gets one for its keyspace events. No batch is held back for that. */
  get #datesEvents(): boolean {
    return this.#options.hasListeners?.() === true && this.#options.hasAppliedLog() && !this.#time.awaitsVerdict;
  }

  /**
   * Returns the timestamp for an entry whose commands the leader executes before appending it. `onAppended` must follow
   * the append.
   */
  take(): Stamp {
    const timeMs = this.#time.take();
    const { lagMs } = this.#time;
    return { timeMs, leadMs: this.#leadAt(timeMs), lag: lagMs >= 1 ? lagCodeOf(lagMs) : 0 };
  }

  #leadAt(timeMs: number): number {
    const { agreed } = this.#options;
    const stepMs = agreed.stepMs();
    // An earlier leader may have followed the step already.
    return stepMs > 0 ? Math.max(0, Math.min(stepMs, agreed.nowMs() + stepMs - timeMs)) : 0;
  }

  onAppended(timeMs: number): void {
    this.#stampedMs = timeMs;
  }

  /**
   * Calls `append` with a new timestamp. Returns false if the engine refused the entry, so that no read waits for it.
   */
  #stamp(append: (stamp: Stamp) => void): boolean {
    if (this.#options.state.kv.countsDowntime) this.logDowntime();
    return this.#stampNow(append);
  }

  /** Appends the downtime that the log lacks. It must precede every timestamp, which would count it against the registrations. */
  logDowntime(): void {
    const { state } = this.#options;
    const downtimeMs = this.#measureDowntime();
    if (downtimeMs === 0) return;
    const builder = (this.#builder ??= new BatchBuilder(true));
    builder.addCommand({ operations: [], level: LEASES_LEVEL, downtimeMs });
    const payload = builder.take(true);
    const isAppended = this.#stampNow(({ lag, timeMs }) => this.#options.append(withTime(payload, timeMs, lag)));
    // A closed group ignores the entry, and its time stands still.
    if (isAppended && state.kv.reader.closed === 0) this.#downtime.onLogged();
  }

  #measureDowntime(): number {
    const options = this.#options;
    if (!options.state.kv.countsDowntime || !options.hasAppliedLog()) return 0;
    const nowMs = this.#time.nowMs();
    return this.#downtime.measure(nowMs, this.#leadAt(nowMs), this.hasExpiries);
  }

  #stampNow(append: (stamp: Stamp) => void): boolean {
    const stamp = this.take();
    const before = this.#options.lastIndex();
    append(stamp);
    if (this.#options.lastIndex() === before) return false;
    this.#stampedMs = stamp.timeMs;
    return true;
  }

  #stampAlone(): boolean {
    const options = this.#options;
    return options.hasAppliedLog() && this.#stamp(({ lag, timeMs }) => options.append(timeBatch(timeMs, lag)));
  }

  /**
   * Checks before a linearizable read whether the applied state still shows an expired key. If so, logs the time and
   * returns true: the read must wait until the log is applied. Returns null if the engine refuses that entry.
   */
  isBehind(): boolean | null {
    if (!this.isUsed || !this.#options.leads()) return false;
    const nextMs = this.#options.state.kv.nextExpiryMs;
    if (nextMs === null || nextMs > this.#time.nowMs()) return false;
    return nextMs <= this.#stampedMs || this.#stampAlone() ? true : null;
  }

  /**
   * Like `isBehind`, for a leader that serves reads even when its engine refuses entries: expired keys are then hidden
   * from readers.
   */
  isBehindOrHides(): boolean {
    const behind = this.isBehind();
    if (behind === null) this.#options.state.kv.hideUntil(this.#time.nowMs());
    return behind === true;
  }

  /** True if the applied state still shows a key that had expired at the monotonic time `atMs`, by default now. */
  showsExpired(atMs?: number): boolean {
    const nextMs = this.isUsed ? this.#options.state.kv.nextExpiryMs : null;
    if (nextMs === null) return false;
    return nextMs <= this.#time.nowMs() - (atMs === undefined ? 0 : this.#options.clock.monotonicMs() - atMs);
  }

  /**
   * Exchanges clock reports, and has the leader append timestamps so that expired keys are removed even if no client
   * reads them.
   */
  tick(atMs: number): void {
    if (atMs >= this.#exchangeAtMs) this.exchangeClocks(atMs);
    this.#askAsLeader(atMs);
    this.hasBacklog = false;
    this.#measureDowntime();
    if (!this.hasExpiries) return;
    const { hasExpired, lag, nextExpiryMs, timeMs } = this.#options.state.kv;
    if (!this.#options.leads()) return;
    this.#reclaimFields();
    this.hasBacklog = hasExpired || this.#options.state.index < this.#reclaimIndex;
    // Only one timestamp entry is in flight at a time.
    if (timeMs < this.#stampedMs) return;
    const isDue = atMs >= this.#stampAtMs && nextExpiryMs !== null && nextExpiryMs <= this.#time.nowMs();
    // A lag that the log overstates would be deducted from the next downtime.
    const isOverstated = lagMsOf(lag) > AGREE_MS && lagMsOf(lag) > 2 * this.#time.currentLagMs() + AGREE_MS;
    if (!hasExpired && !isDue && !isOverstated) return;
    // The entry could log an undecided sleep as lag, and the group would then never jump over it.
    if (!hasExpired && this.#options.agreed.undecidedMs() !== null) return;
    this.#stampAtMs = atMs + STAMP_MS;
    this.#stampAlone();
  }

  /** Appends an entry that reclaims expired fields, once the last such entry is applied. */
  #reclaimFields(): void {
    const options = this.#options;
    if (options.state.index < this.#reclaimIndex || options.isStalled() || !options.hasAppliedLog()) return;
    const command = options.state.kv.reclaimCommand();
    if (command === null) return;
    const builder = (this.#builder ??= new BatchBuilder(true));
    builder.addCommand(command);
    this.stamp(builder.take(), (stamped) => options.append(stamped));
    this.#reclaimIndex = options.lastIndex();
  }

  /**
   * Sends the clock reports that are due. They flow before any key expires, so that a replica that is down by then
   * still breaks a tie between two clocks.
   */
  exchangeClocks(atMs: number): void {
    const { agreed } = this.#options;
    const wasPaused = this.#exchangeAtMs > 0 && atMs - this.#exchangeAtMs > PAUSED_MS;
    this.#exchangeAtMs = atMs + EXCHANGE_MS;
    agreed.check();
    for (const to of this.#others) {
      if (agreed.isDue(to, this.hasExpiries)) this.#report(to, wasPaused || !agreed.knows(to));
    }
  }

  #report(to: ReplicaId, asks: boolean): void {
    const { agreed, clock, self } = this.#options;
    this.#options.send(clockReport(agreed, clock, self, to, asks));
  }

  onReport({ agreedMs, asks, floorMs, from, wallMs }: ClockMessage): void {
    this.#options.agreed.observe(from, wallMs, agreedMs, floorMs);
    if (asks) this.#report(from, false);
  }

  /** Notes the timestamp of an applied entry. */
  onApplied(): void {
    this.#time.note();
  }

  /**
   * Resets after a leader change, which may have dropped appended timestamps. All replicas may have been down for long,
   * so a new leader requests the peers' clocks before it sends its first entry. It thus knows them before that entry
   * commits, and before it serves a read.
   */
  forget(): void {
    this.#stampedMs = this.#reclaimIndex = 0;
    this.#time.forget();
    this.#downtime.forget();
    const nowMs = this.#options.clock.monotonicMs();
    this.#askUntilMs = nowMs + LEADER_ASKS_MS_MAX;
    this.#askAsLeader(nowMs);
  }

  #askAsLeader(nowMs: number): void {
    if (nowMs < this.#askAtMs || nowMs >= this.#askUntilMs || !this.isUsed || !this.#options.leads()) return;
    if (this.#options.agreed.agreedMs() > 0) return;
    this.#askAtMs = nowMs + ASK_AGAIN_MS;
    this.#askOthers();
  }
}
