import type { ReplicaId } from '../../../base/brand.js';
import type { Clock, ClockMemory } from '../../../base/clock.js';
import { SleepMeter } from '../../../base/suspensions.js';
import { TIME_DRIFT_MAX } from '../../../base/time-drift.js';
import type { Logger } from '../../../base/logger.js';
import { AGREE_MS, ALONE_MS_MAX, ASK_AGAIN_MS, CONFIRM_MS_MAX, type AgreedTime } from '../common/agreed-time.js';
import { UnconfirmedSleep } from './unconfirmed-sleep.js';

/**
 * Largest backward correction that the time absorbs by pausing. For a larger one it goes back: most clocks were wrong.
 */
const PAUSE_MS = 5000;
/** The largest forward step of most clocks that is left to the drift of a group's time, and starts no TTL later. */
const STEP_MS = PAUSE_MS;
/** Delay before the time follows a jump of most clocks by more than AGREE_MS, in case they jump back. */
export const FOLLOW_MS = 60_000;
/** Number of samples per member's clock. The maximum counts, since network delay only makes a sample too early. */
const SAMPLES = 3;
/** Reports within this interval count as one sample: after a stall they arrive in a burst, and all of them are late. */
const BURST_MS = 100;
/** Clock offset above which a warning is logged; it ends below half of this. */
const DIFFERS_MS = 5000;
/** Window of the lowest recent cluster time, by which a value must also have expired before it is deleted. */
export const DELETE_AFTER_MS = 10 * 60_000;
const EVALUATE_MS = 100;
/** Minimum interval between clock reports to a peer. */
const REPORT_MS = 1000;
/** Step of the local clock that triggers new reports even if no keys expire. */
const MOVED_MS = 250;
/** Change of the times or of the local clock after which they are saved again. */
const SAVE_MS = 100;
/** Longest pause between clock reports, during which two monotonic clocks drift apart by less than a second. */
const REFRESH_MS = 30 * 60_000;

/** The clock reports that a peer has been sent since it connected. */
interface Reported {
  atMs: number;
  /** This replica's wall clock minus its monotonic clock at the last change. */
  offsetMs: number;
  /** Reports still to be sent, so that the new offset displaces all older samples at the peer. */
  owed: number;
}

export interface ClusterTimeOptions {
  readonly self: ReplicaId;
  readonly clock: Clock;
  readonly logger: Logger;
  /** True on a new data directory, which may belong to a cluster that has no timestamps yet. */
  readonly isNew?: boolean;
  readonly memory?: ClockMemory | undefined;
  /** Whether the peer is connected. Default: true. */
  isUp?(peer: ReplicaId): boolean;
  /** Called when the machine seems to have slept or been paused, which the peers must confirm. */
  onSlept?(): void;
}

/**
 * The cluster time, by which values expire: the median of all members' wall clocks, so that one wrong clock has no
 * effect. Each clock is stored as an offset from the local monotonic clock, so a partitioned or failed member still
 * counts with its last report.
 *
 * With an even number of clocks, the two middle ones may differ. The last majority agreement then stays in force;
 * without one, the earlier clock hides values and the later one starts TTLs, so values live too long rather than too
 * short.
 *
 * If most clocks jump, as those of replicas on one machine do, the time follows the monotonic clock for a while. That
 * clock includes the machine's sleep once the peers have confirmed it, so a machine that wakes sees no jump. After an
 * unreported suspension, the others' reports show that their time has advanced. If all were suspended, as in one virtual
 * machine, their clocks have jumped. TTLs that start before the time follows include that step, lest they end with it.
 */
export class ClusterTime implements AgreedTime {
  readonly #options: ClusterTimeOptions;
  readonly #machine: Clock;
  readonly #meter: SleepMeter;
  /** The total of the confirmed sleeps. */
  #sleptMs = 0;
  #sleep: UnconfirmedSleep | null = null;
  /** True once the replica has had no connected peer since that sleep. Leaderless groups then go by the local clock. */
  #isCutOff = false;
  /** A forward step of the local wall clock alone, until the peers have shown whether theirs took it too. */
  #ownStep: UnconfirmedSleep | null = null;
  #stepMs = 0;
  #members: readonly ReplicaId[];
  /** Each member's recent clock offsets (its wall clock minus the local monotonic clock), newest last. */
  readonly #samples = new Map<ReplicaId, number[]>();
  /** When each member's newest sample began. */
  readonly #sampledMs = new Map<ReplicaId, number>();
  /** Members whose clocks were logged as differing. */
  readonly #differing = new Set<ReplicaId>();
  readonly #reported = new Map<ReplicaId, Reported>();
  #agreed: number | null = null;
  /** Since when most clocks have differed from the agreed time; null if they agree with it. */
  #elsewhereMs: number | null = null;
  #earliest: number;
  #latest: number;
  /** The time floor (`floorMs`), as an offset from the monotonic clock. */
  #floor: number;
  /** The earliest correct clock, which the floor approaches. */
  #floorMax: number;
  /** The clock step that may have gone unnoticed before this replica first knew the cluster time. */
  #doubtMs: number;
  /** The offsets of the local clock, the agreed time and the floor when they were saved. */
  #saved: readonly number[] = [];
  #shownMs = 0;
  #evaluatedMs: number;
  /** The minimum of `#earliest` in the current window; `#lowestBefore` is that of the previous one. */
  #lowest = Number.POSITIVE_INFINITY;
  #lowestBefore = Number.POSITIVE_INFINITY;
  #windowMs: number;
  readonly #startedMs: number;

  constructor(options: ClusterTimeOptions) {
    this.#options = options;
    this.#machine = options.clock.machine ?? options.clock;
    this.#meter = new SleepMeter(this.#machine);
    this.#members = [options.self];
    this.#startedMs = this.#evaluatedMs = this.#windowMs = this.#machine.monotonicMs();
    const remembered = options.memory?.load() ?? null;
    const { agreedMs = 0, sleptMs = 0 } = remembered ?? {};
    if (agreedMs > 0 && sleptMs > 0) this.#doubtSleep(sleptMs, this.#startedMs);
    this.#agreed = agreedMs === 0 ? null : agreedMs - this.#startedMs;
    this.#doubtMs = options.isNew === true || remembered !== null ? 0 : AGREE_MS;
    this.#earliest = this.#latest = this.#floorMax = this.#agreed ?? this.#own();
    this.#floor = remembered === null ? this.#floorMax - this.#doubtMs : remembered.floorMs - this.#startedMs;
  }

  /** The monotonic clock plus the confirmed sleeps, to which all offsets refer. Reading it notices a new sleep. */
  #elapsedMs(): number {
    const awakeMs = this.#machine.monotonicMs();
    const sleptMs = this.#meter.take(awakeMs);
    const { steppedMs } = this.#meter;
    if (sleptMs > 0) this.#onSlept(sleptMs, awakeMs);
    if (steppedMs > STEP_MS) this.#onStepped(steppedMs);
    return awakeMs + this.#sleptMs;
  }

  #onStepped(steppedMs: number): void {
    if (this.#agreed === null) return;
    this.#evaluate();
    const ownMs = this.#own();
    if (this.#peers.length === 0 || ownMs - this.#earliest - this.#stepMs <= STEP_MS) return;
    this.#ownStep = new UnconfirmedSleep(steppedMs, this.#elapsedMs(), ownMs);
    this.#reported.clear();
    this.#options.onSlept?.();
  }

  /** The local step, unless it is decided or the peers have not answered in time. It then counts as one wrong clock. */
  #undecidedStep(nowMs: number): UnconfirmedSleep | null {
    const step = this.#ownStep;
    if (step === null) return null;
    const isOpen =
      nowMs - step.noticedMs < CONFIRM_MS_MAX && step.verdict(1 + this.#peers.length, nowMs, this.#own()) === null;
    return (this.#ownStep = isOpen ? step : null);
  }

  stepMs(): number {
    return this.#stepMs;
  }

  #onSlept(sleptMs: number, awakeMs: number): void {
    const hasOneClock = this.#peers.length === 0 || (this.#agreed === null && this.#samples.size === 0);
    if (hasOneClock) this.#sleptMs += sleptMs;
    else {
      this.#doubtSleep(sleptMs, awakeMs + this.#sleptMs);
      this.#options.onSlept?.();
    }
  }

  get #peers(): readonly ReplicaId[] {
    return this.#members.filter((id) => id !== this.#options.self);
  }

  #doubtSleep(sleptMs: number, nowMs: number): void {
    this.#sleep = new UnconfirmedSleep(this.#unconfirmedMs + sleptMs, nowMs, this.#options.clock.wallMs() - nowMs);
    this.#reported.clear();
  }

  get #unconfirmedMs(): number {
    return this.#sleep?.lengthMs ?? 0;
  }

  /** Counts or drops the unconfirmed sleep if it is decided. A dropped one leaves a local wall clock that has jumped. */
  #decideSleep(): void {
    const nowMs = this.#elapsedMs();
    const isReal = this.#sleep?.verdict(1 + this.#peers.length, nowMs, this.#options.clock.wallMs() - nowMs) ?? null;
    if (isReal === null) return;
    if (isReal) this.#sleptMs += this.#unconfirmedMs;
    this.#sleep = null;
    this.#isCutOff = false;
  }

  undecidedMs(): number | null {
    const nowMs = this.#elapsedMs();
    const doubt = this.#sleep ?? (this.#ownStep && this.#undecidedStep(nowMs));
    return doubt === null ? null : nowMs - doubt.noticedMs;
  }

  /** True while connected peers are about to confirm or refute a sleep or a clock step of this machine. */
  get awaitsPeers(): boolean {
    const undecidedMs = this.undecidedMs();
    if (undecidedMs === null) return false;
    if (this.#sleep === null) return this.#peers.some((peer) => this.#options.isUp?.(peer) !== false);
    if (undecidedMs < CONFIRM_MS_MAX) return !this.#goesByOwnClock();
    this.#decideSleep();
    return false;
  }

  /** A leaderless replica without peers must answer, and has one clock. Its deletions still wait for a confirmation. */
  #goesByOwnClock(): boolean {
    return (this.#isCutOff ||= this.#peers.every((peer) => this.#options.isUp?.(peer) === false));
  }

  /** The cluster time as Unix time in milliseconds; leaderless groups hide the values that expire up to it. */
  nowMs(): number {
    const confirmedMs = this.confirmedMs();
    return this.#sleep !== null && this.#goesByOwnClock() ? confirmedMs + Math.floor(this.#unconfirmedMs) : confirmedMs;
  }

  /** The cluster time without an unconfirmed sleep, for what cannot be undone: timestamps in a log, and deletions. */
  confirmedMs(): number {
    return this.#timeAt(this.#elapsedMs());
  }

  #timeAt(elapsedMs: number): number {
    const nowMs = Math.floor(elapsedMs + this.#earliest);
    if (nowMs < this.#shownMs && this.#shownMs - nowMs <= PAUSE_MS) return this.#shownMs;
    this.#shownMs = nowMs;
    return nowMs;
  }

  /** The expiry time of a value written now with `ttlMs`. It includes an unconfirmed sleep and a step, lest the value expire early. */
  expiryMs(ttlMs: number): number {
    return this.#laterMs() + Math.floor(this.#unconfirmedMs) + this.#stepMs + ttlMs;
  }

  #laterMs(): number {
    const elapsedMs = this.#elapsedMs();
    return Math.max(this.#timeAt(elapsedMs), Math.floor(elapsedMs + this.#latest));
  }

  /**
   * The range (`fromMs`, `toMs`] of expiry times whose values may be deleted. Values that had expired before the start
   * must wait, as the clock may have been wrong then. Later ones are deleted at once, so that short-lived keys do not
   * pile up.
   */
  deletable(): { readonly fromMs: number; readonly toMs: number } {
    const nowMs = this.#elapsedMs();
    const lowest = Math.min(this.#lowest, this.#lowestBefore, this.#earliest);
    const isNew = nowMs - this.#startedMs < DELETE_AFTER_MS;
    return {
      fromMs: isNew ? Math.max(0, Math.floor(this.#startedMs + this.#earliest)) : 0,
      // Only hidden values are deleted, and they stay hidden: `nowMs` does not go back for a small correction.
      toMs: Math.max(0, Math.min(this.confirmedMs(), Math.floor(nowMs + lowest))),
    };
  }

  /** The offset of each known clock from the cluster time, in milliseconds; positive if the clock is ahead. */
  ahead(): ReadonlyMap<ReplicaId, number> {
    const offsets = this.#offsets();
    const reference = this.#agreed ?? this.#own();
    return new Map([...offsets].map(([id, offset]) => [id, Math.round(offset - reference)]));
  }

  onMembers(members: readonly ReplicaId[]): void {
    this.#members = members;
    for (const id of this.#samples.keys()) if (!members.includes(id)) this.#samples.delete(id);
    this.#evaluate();
  }

  /** The time that most clocks have agreed on, sent to members that have just started; 0 without an agreement, or in doubt. */
  agreedMs(): number {
    const nowMs = this.#elapsedMs();
    return this.#agreed === null || this.#sleep !== null ? 0 : Math.max(0, Math.floor(nowMs + this.#agreed));
  }

  floorMs(): number {
    return Math.floor(this.#elapsedMs() + this.#floor);
  }

  latestMs(): number {
    if (this.#agreed === null && this.#samples.size === 0) return 0;
    const laterMs = this.#laterMs();
    // A leader that has given up waiting starts TTLs, from which a later confirmation must not deduct the sleep.
    return this.#sleep !== null && (this.undecidedMs() ?? 0) >= ALONE_MS_MAX
      ? laterMs + Math.floor(this.#unconfirmedMs)
      : laterMs;
  }

  /** The later of the two middle clocks while they differ and nothing was agreed, otherwise 0. */
  disputedMs(): number {
    return this.#latest - this.#earliest > AGREE_MS ? Math.floor(this.#elapsedMs() + this.#latest) : 0;
  }

  knows(peer: ReplicaId): boolean {
    return (this.#samples.has(peer) && this.#sleep === null && this.#ownStep === null) || !this.#members.includes(peer);
  }

  /** Restarts the clock reports to a peer that has connected, since it may have restarted and forgotten them. */
  onPeerUp(peer: ReplicaId): void {
    this.#reported.delete(peer);
  }

  /** Records a member's wall clock, with its `agreedMs` and `floorMs`. */
  observe(from: ReplicaId, wallMs: number, agreedMs = 0, floorMs = 0): void {
    if (!this.#members.includes(from) || from === this.#options.self || wallMs <= 0) return;
    if (!this.#passesSleep(from, wallMs)) return;
    if (this.#agreed === null && agreedMs > 0) this.#doubtMs = AGREE_MS;
    this.#observeClock(from, wallMs, agreedMs);
    if (floorMs === 0) return;
    // Every replica's floor is sound, and a delay only lowers it, so the highest one is the best.
    const theirs = floorMs - this.#elapsedMs();
    this.#floor = Math.max(this.#floor, Math.min(theirs, this.#floorMax));
    this.#save();
  }

  /** Applies a report to the unconfirmed sleep. Until that is decided, the report's offset is unknown, and false is returned. */
  #passesSleep(from: ReplicaId, wallMs: number): boolean {
    const nowMs = this.#elapsedMs();
    this.#ownStep?.onReport(from, wallMs - nowMs - this.#earliest - this.#stepMs, nowMs);
    if (this.#sleep === null) return true;
    this.#sleep.onReport(from, wallMs - nowMs - Math.max(...(this.#samples.get(from) ?? [this.#earliest])), nowMs);
    this.#decideSleep();
    return this.#sleep === null;
  }

  #observeClock(from: ReplicaId, wallMs: number, agreedMs: number): void {
    const wasAgreed = this.#agreed !== null;
    this.#addSample(from, wallMs);
    this.#evaluate();
    if (agreedMs === 0 || (this.#agreed !== null && this.#elsewhereMs === null)) return;
    const theirs = agreedMs - this.#elapsedMs();
    if (this.#agreed !== null && Math.abs(theirs - this.#agreed) <= AGREE_MS) return;
    this.#agreed = theirs;
    this.#evaluate(wasAgreed);
  }

  #addSample(from: ReplicaId, wallMs: number): void {
    const nowMs = this.#elapsedMs();
    const samples = this.#samples.get(from) ?? [];
    const isBurst = nowMs - (this.#sampledMs.get(from) ?? Number.NEGATIVE_INFINITY) < BURST_MS;
    if (!isBurst) this.#sampledMs.set(from, nowMs);
    const offset = wallMs - nowMs;
    samples.push(isBurst ? Math.max(offset, samples.pop() ?? offset) : offset);
    if (samples.length > SAMPLES) samples.shift();
    this.#samples.set(from, samples);
  }

  isDue(to: ReplicaId, hasExpiries: boolean): boolean {
    const nowMs = this.#elapsedMs();
    const last = this.#reported.get(to);
    const doubt = this.#sleep ?? (this.#ownStep && this.#undecidedStep(nowMs));
    const isUrgent = doubt !== null && nowMs - doubt.noticedMs < ALONE_MS_MAX;
    if (last !== undefined && nowMs - last.atMs < (isUrgent ? ASK_AGAIN_MS / 2 : REPORT_MS)) return false;
    const offsetMs = this.#own();
    if (last === undefined || Math.abs(offsetMs - last.offsetMs) > MOVED_MS || nowMs - last.atMs >= REFRESH_MS) {
      this.#reported.set(to, { atMs: nowMs, offsetMs, owed: SAMPLES - 1 });
      return true;
    }
    if (!hasExpiries && last.owed === 0 && this.knows(to)) return false;
    last.atMs = nowMs;
    last.owed = Math.max(0, last.owed - 1);
    return true;
  }

  /** Re-evaluates the time in case the local clock has jumped; called once per tick. */
  check(): void {
    if (this.#elapsedMs() - this.#evaluatedMs >= EVALUATE_MS) this.#evaluate();
  }

  #own(): number {
    return this.#options.clock.wallMs() - this.#elapsedMs() - this.#unconfirmedMs;
  }

  #offsets(): Map<ReplicaId, number> {
    const offsets = new Map([[this.#options.self, this.#own()]]);
    for (const [id, samples] of this.#samples) offsets.set(id, Math.max(...samples));
    return offsets;
  }

  /**
   * The clock offsets in ascending order. After a restart, most of the known clocks may be a wrong minority of all. Against
   * their jump, the members that have not reported since then count with the agreed time.
   */
  #votes(): readonly number[] {
    const known = [...this.#offsets().values()].sort((a, b) => a - b);
    const agreed = this.#agreed;
    const unknown = this.#members.length - known.length;
    if (agreed === null || unknown <= 0 || unknown >= known.length) return known;
    const elsewhere = known.filter((offset) => Math.abs(offset - agreed) > AGREE_MS).length;
    if (2 * elsewhere <= known.length) return known;
    return [...known, ...Array.from({ length: unknown }, () => agreed)].sort((a, b) => a - b);
  }

  #evaluate(wasAgreed = this.#agreed !== null): void {
    if (this.#sleep !== null) this.#decideSleep();
    const nowMs = this.#elapsedMs();
    const passedMs = nowMs - this.#evaluatedMs;
    this.#evaluatedMs = nowMs;
    const sorted = this.#votes();
    const low = sorted[Math.floor((sorted.length - 1) / 2)] as number;
    const high = sorted[Math.floor(sorted.length / 2)] as number;
    const settled = high - low <= AGREE_MS && sorted.length * 2 > this.#members.length ? low : null;
    if (this.#agreed === null || (low - AGREE_MS <= this.#agreed && this.#agreed <= high + AGREE_MS)) {
      this.#agreed = settled ?? this.#agreed;
      this.#elsewhereMs = null;
    } else {
      this.#elsewhereMs ??= nowMs;
      if (nowMs - this.#elsewhereMs >= FOLLOW_MS) {
        this.#agreed = settled;
        this.#elsewhereMs = null;
      }
    }
    // Drop a time taken from a wrong clock before the others were known: a pause would keep hiding keys.
    if (!wasAgreed && this.#earliest - (this.#agreed ?? low) > AGREE_MS) this.#shownMs = 0;
    this.#earliest = this.#agreed ?? low;
    this.#latest = this.#agreed ?? high;
    const hasStepped = sorted.length * 2 > this.#members.length && low - this.#earliest > STEP_MS;
    this.#stepMs = hasStepped ? Math.round(low - this.#earliest) : 0;
    this.#moveFloor(sorted, wasAgreed, passedMs);
    this.#lowest = Math.min(this.#lowest, this.#earliest);
    if (nowMs - this.#windowMs >= DELETE_AFTER_MS) {
      this.#lowestBefore = this.#lowest;
      this.#lowest = this.#earliest;
      this.#windowMs = nowMs;
    }
    this.#save();
    this.#report();
  }

  /**
   * Moves the floor to the earliest correct clock, because a leader may have followed any of them. After a small clock
   * step it rises no faster than a group's time may; after a large correction it jumps, and the groups with it.
   */
  #moveFloor(sorted: readonly number[], wasAgreed: boolean, passedMs: number): void {
    const right = sorted.find((offset) => offset >= this.#earliest - AGREE_MS) ?? this.#earliest;
    const target = (this.#floorMax = Math.min(right, this.#earliest));
    if (!wasAgreed) this.#floor = target - this.#doubtMs;
    else if (target - this.#floor > PAUSE_MS) this.#floor = target;
    else this.#floor = Math.min(target, this.#floor + passedMs * TIME_DRIFT_MAX);
  }

  #save(): void {
    // A memory without an agreed time stands for a replica that has been free of doubt since it was new.
    if (this.#agreed === null && this.#doubtMs > 0) return;
    if (this.#sleep !== null) return; // A restart then finds the sleep unconfirmed again.
    const offsets = [this.#own(), this.#agreed ?? 0, this.#floor];
    if (offsets.every((offset, at) => Math.abs(offset - (this.#saved[at] ?? Number.NaN)) < SAVE_MS)) return;
    this.#saved = offsets;
    this.#options.memory?.save({ agreedMs: this.agreedMs(), floorMs: this.floorMs() });
  }

  #report(): void {
    const { logger } = this.#options;
    // Without an agreement or all clocks, it is unknown which clock is wrong.
    if (this.#agreed === null && this.#samples.size + 1 < this.#members.length) return;
    for (const [id, aheadMs] of this.ahead()) {
      const differs = Math.abs(aheadMs) > (this.#differing.has(id) ? DIFFERS_MS / 2 : DIFFERS_MS);
      if (differs === this.#differing.has(id)) continue;
      if (differs) this.#differing.add(id);
      else this.#differing.delete(id);
      if (differs) logger.warn('clock_differs', { peer: id, aheadMs });
      else logger.info('clock_agrees', { peer: id, aheadMs });
    }
  }
}
