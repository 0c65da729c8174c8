import type { ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { covers, type Dot, type Vector } from '../../../base/dot.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { LeaderlessEvent, Requirement } from '../../../engines/leaderless/events.js';
import type { Leaderless } from '../../../engines/leaderless/leaderless.js';
import type { KvReader } from '../../../kv/types.js';
import { countOf, isMet } from '../common/levels.js';
import { Reads, tooStale } from '../common/reads.js';
import type { ReadWaiter } from '../../router.js';
import { Freshness } from './freshness.js';
import type { LeaderlessStats } from './stats.js';

/** Interval at which digests are requested again, since those lost with a link are not retransmitted. */
const ASK_AGAIN_MS = 250;

/** Time after a read during which the group keeps gossiping, so that the next read need not wait for digests. */
const IN_USE_MS = 60_000;

export interface BoundedReadsOptions {
  readonly self: ReplicaId;
  readonly clock: Clock;
  readonly requestTimeoutMs: number;
  readonly stats: LeaderlessStats;
  readonly core: Pick<Leaderless, 'aliveMembers' | 'members' | 'quiescent'>;
  step(event: LeaderlessEvent): void;
  /** The version vector of the locally applied writes. */
  vector(): Vector;
  reader(): KvReader;
}

interface Waiting {
  readonly waiter: ReadWaiter;
  readonly token: number;
  /** Whether the local state has the writes that the read needs. */
  readonly isReady: () => boolean;
  /** The error at the deadline. */
  readonly failure: (nowMs: number) => KvorumError;
  readonly deadlineMs: number;
}

/**
 * Bounded-staleness reads: served from the local state if it has every write that any member acknowledged longer ago
 * than the bound. If that is not known, the read requests digests and waits for the writes that they list.
 */
export class BoundedReads extends Reads {
  readonly freshness: Freshness;
  readonly #options: BoundedReadsOptions;
  #waiting: Waiting[] = [];
  /** When digests were last requested for waiting reads. */
  #askedMs = Number.NEGATIVE_INFINITY;
  #readMs = Number.NEGATIVE_INFINITY;

  constructor(options: BoundedReadsOptions) {
    super(options.stats);
    this.#options = options;
    const { clock } = options;
    const isApplied = (dot: Dot): boolean => covers(options.vector(), dot);
    this.freshness = new Freshness({ clock, covers: (dots) => dots.every(isApplied) });
  }

  get #others(): readonly ReplicaId[] {
    const { core, self } = this.#options;
    return core.members.filter((member) => member !== self);
  }

  /** Whether reads wait or have come lately. Gossip bounds the staleness more tightly than freshness probes do. */
  get isInUse(): boolean {
    return this.#waiting.length > 0 || this.#options.clock.monotonicMs() - this.#readMs < IN_USE_MS;
  }

  /** Serves or queues a read. `members` restricts the members whose writes count; non-members in it are ignored. */
  read(waiter: ReadWaiter, token: number, maxStalenessMs: number, members?: readonly ReplicaId[]): void {
    if (this.stopped !== null) return waiter.onError(token, this.stopped);
    const { clock, core } = this.#options;
    const from = this.#others.filter((member) => members?.includes(member) !== false);
    const nowMs = clock.monotonicMs();
    this.#readMs = nowMs;
    if (core.quiescent) this.#ask(nowMs);
    const sinceMs = nowMs - maxStalenessMs;
    const knownMs = this.freshness.sinceMs(from);
    if (knownMs >= sinceMs) return this.serveNow(waiter, token, this.#options.reader());
    const alive = core.aliveMembers();
    if (!from.every((member) => alive.includes(member))) {
      return this.refuse(waiter, token, tooStale(nowMs - knownMs, maxStalenessMs));
    }
    const isReady = (): boolean => sinceMs <= this.freshness.sinceMs(from);
    const failure = (atMs: number): KvorumError => tooStale(atMs - this.freshness.sinceMs(from), maxStalenessMs);
    this.#wait({ waiter, token, isReady, failure }, sinceMs);
  }

  /**
   * Serves a read once the local state has all writes that enough members have by now. This is a quorum read of all keys,
   * for scans, whose keys are not known beforehand.
   */
  readAfter(need: Requirement, waiter: ReadWaiter, token: number): void {
    if (this.stopped !== null) return waiter.onError(token, this.stopped);
    const { clock, self } = this.#options;
    const sinceMs = clock.monotonicMs();
    const isFetched = (member: ReplicaId): boolean => member === self || sinceMs <= this.freshness.sinceMs([member]);
    const isReady = (): boolean => isMet(need, isFetched);
    if (isReady()) return this.serveNow(waiter, token, this.#options.reader());
    const failure = (): KvorumError => {
      const { have, required } = countOf(need, isFetched);
      const detail = `The scan needs the writes of ${required} replicas, and has got those of ${have} in time`;
      return new KvorumError('not_enough_replicas', detail, { extra: { alive: have, required } });
    };
    this.#wait({ waiter, token, isReady, failure }, sinceMs);
  }

  /** Serves a read once the local state has all writes that the live members had at the monotonic time `sinceMs`. */
  readAfterAlive(sinceMs: number, waitMs: number, waiter: ReadWaiter): void {
    if (this.stopped !== null) return waiter.onError(0, this.stopped);
    const { core, self } = this.#options;
    const lacking = (): readonly ReplicaId[] =>
      core.aliveMembers().filter((member) => member !== self && this.freshness.sinceMs([member]) < sinceMs);
    const isReady = (): boolean => lacking().length === 0;
    if (isReady()) return this.serveNow(waiter, 0, this.#options.reader());
    const failure = (): KvorumError => new KvorumError('busy', `${self} may lack writes of ${lacking().join(', ')}`);
    this.#wait({ waiter, token: 0, isReady, failure }, sinceMs, waitMs);
  }

  /** Queues a read that needs answers to digests sent at `sinceMs` or later. */
  #wait(read: Omit<Waiting, 'deadlineMs'>, sinceMs: number, waitMs = this.#options.requestTimeoutMs): void {
    if (!this.admit(read.waiter, read.token)) return;
    const nowMs = this.#options.clock.monotonicMs();
    this.#waiting.push({ ...read, deadlineMs: nowMs + waitMs });
    if (this.#askedMs < sinceMs) this.#ask(nowMs);
  }

  #ask(nowMs: number): void {
    this.#askedMs = nowMs;
    this.#options.step({ type: 'askAll' });
  }

  /** Serves the reads that have become fresh enough; called after a digest arrives or writes are applied. */
  check(): void {
    if (this.#waiting.length === 0) return;
    const ready = this.#take(({ isReady }) => isReady());
    for (const { token, waiter } of ready) this.serve({ tokens: [token], waiters: [waiter] }, this.#options.reader());
  }

  #take(condition: (waiting: Waiting) => boolean): readonly Waiting[] {
    const taken = this.#waiting.filter(condition);
    if (taken.length > 0) this.#waiting = this.#waiting.filter((waiting) => !taken.includes(waiting));
    return taken;
  }

  expire(nowMs: number): void {
    if (this.#waiting.length === 0) return;
    for (const { failure, token, waiter } of this.#take(({ deadlineMs }) => deadlineMs <= nowMs)) {
      this.fail({ tokens: [token], waiters: [waiter] }, failure(nowMs));
    }
    if (this.#waiting.length > 0 && nowMs - this.#askedMs >= ASK_AGAIN_MS) this.#ask(nowMs);
  }

  stop(error: KvorumError): void {
    this.stopped = error;
    for (const { token, waiter } of this.#take(() => true)) this.fail({ tokens: [token], waiters: [waiter] }, error);
  }
}
