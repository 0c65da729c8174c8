import type { Clock } from '../base/clock.js';
import type { Scheduler } from '../base/scheduler.js';
import { FairQueue } from './fair-queue.js';
import { WriteLane, type LaneHold } from './write-lane.js';

/** The time for heavy reads in one iteration of the event loop. */
const READS_MS = 25;
/** The duration from which a request is slow: other clients notice it. */
export const SLOW_MS = 250;
/** The processor time below which a request is not slow: it has only waited for a busy host. Also the sampling interval. */
const SLOW_CPU_MS = 50;
/** The pause after a slow request, as a share of its duration. A write needs several iterations, and an fsync. */
const PAUSE_SHARE = 1 / 4;
const PAUSE_MS_MAX = 1000;
/** The share of a pause in which no heavy request runs, and the one in which none of a kind that was slow runs. */
const LIGHT_SHARE = 1 / 4;
const UNSUSPECTED_SHARE = 1 / 2;
/** The kinds that are remembered as slow. */
const SUSPECTS_MAX = 16;
/** A leader's turn, far below the heartbeat interval. It extends to a multiple of its first request's wait, within bounds. */
const TURN = { ms: 10, waitedFactor: 2, extendedMsMax: 1000, extendedCpuMsMax: 80 } as const;
/** The execution time that one connection may queue at a leader, and the fewest commands, which still share an fsync. */
const PIPELINE = { queuedMs: 100, commandsMin: 5 } as const;
/** The moving average of execution times. It expires, because the replica may no longer lead. */
const MEAN = { samples: 64, staleMs: 5000 } as const;
/** A write is heavy from this estimated execution time on. An element or key of a bulk write takes `argumentMs`. */
const HEAVY = { ms: 10, argumentMs: 0.005 } as const;
/** The fewest arguments of a write that is heavy whatever the leader has measured. */
export const BULK_ARGUMENTS = HEAVY.ms / HEAVY.argumentMs;
/** The moving average that tells whether scripts are heavy now. Light commands soon outweigh one stall of the host. */
const RECENT = { samples: 8, sampleMsMax: 1000 } as const;

/** The kind of all requests that leaders execute. */
export const EXECUTED = 'executed';
/** The kind of the transactions of users who may only read, before they enter a batch. */
const READERS = 'readers';

export interface FairShareOptions {
  readonly clock: Pick<Clock, 'cpuMs' | 'monotonicMs'>;
  readonly scheduler: Pick<Scheduler, 'after' | 'nextTurn'>;
  /** The option `limits.commandTimeMs`. */
  readonly commandTimeMs: number;
  /** Sends heartbeats that are due. */
  readonly keepAlive: () => void;
}

/** Tells whether a leader's turn of executing requests has ended. */
export type IsTurnOver = (nowMs: number) => boolean;

/**
 * Begins a leader's turn, whose first request has waited since `queuedMs`. On a busy host TURN.ms pass while the thread
 * waits for a processor, and turns of one command each would never clear a backlog. So a turn grows with the backlog, by
 * a bounded amount of processor time.
 */
export function beginTurn(clock: FairShareOptions['clock'], queuedMs: number): IsTurnOver {
  const startMs = clock.monotonicMs();
  const extendedEndMs = startMs + Math.min((startMs - queuedMs) * TURN.waitedFactor, TURN.extendedMsMax);
  let endCpuMs: number | null = null;
  return (nowMs) => {
    if (nowMs < startMs + TURN.ms) return false;
    const cpuMs = nowMs < extendedEndMs ? clock.cpuMs?.() : undefined;
    return cpuMs === undefined || cpuMs >= (endCpuMs ??= cpuMs + TURN.extendedCpuMsMax);
  };
}

/**
 * Shares a replica's thread between heavy requests, whose cost only their run shows, and everything else. The time limit
 * holds for one request, so without this their sum would block the thread for any time.
 *
 * All requests wait in one fair queue, with a flow for each **kind**, such as a user's `EVAL_RO`. Its order alone does
 * not suffice, for two reasons:
 *
 * - Light requests need several iterations of the event loop, and are not queued. So heavy reads get READS_MS of each
 *   iteration, and a slow request is followed by a pause. Kinds that were never slow resume first, and its cause last.
 * - A leader executes batches in their order, which keeps that of each connection. So heavy writes are held
 *   back before they enter a batch (`admitsPipelined`, `enterAsReader`, `enterLane`).
 *
 * Invariant: on a clock that stands still during a request, as in the simulator, only bulk writes ever wait.
 */
export class FairShare {
  /** The total duration of slow requests. */
  slowMs = 0;
  /** The total duration of heavy reads and executed commands. */
  heavyMs = 0;
  /** True while results carry their time of execution, for the load monitor of the client's replica. */
  reportsTimes = false;
  /** True if the commands that leaders have executed here last were heavy. */
  executesHeavy = false;
  readonly #queue = new FairQueue();
  readonly #lanes = new WeakMap<object, WriteLane>();
  readonly #recent = { ms: 0, atMs: Number.NEGATIVE_INFINITY };
  readonly #options: FairShareOptions;
  /** The time of the heavy reads in this iteration. */
  #readsMs = 0;
  #hasExceeded = false;
  /** The kinds that were slow, the most recent one last. */
  #suspects: string[] = [];
  /** The last sample of the processor time, and the time of the heavy requests since then. */
  #cpuMs = Number.NEGATIVE_INFINITY;
  #unsampledMs = 0;
  #pausedAtMs = 0;
  /** The length of the pause in progress; 0 if there is none. */
  #pauseMs = 0;
  /** The mean wall time of an executed command: a busy host delays a leader's queue too. */
  readonly #mean = { ms: 0, samples: 0, atMs: Number.NEGATIVE_INFINITY };
  #hasReader = false;
  #cancelTimer: (() => void) | null = null;
  #timerDueMs = Number.POSITIVE_INFINITY;

  constructor(options: FairShareOptions) {
    this.#options = options;
  }

  /**
   * True if a heavy request of this kind may run now. Each iteration admits one read that `hasWaited` beyond its time:
   * reads that need a round come last in it, and local ones would starve them.
   */
  admits(kind: string, hasWaited = false): boolean {
    if (!this.#isDue(kind)) return false;
    if (this.#readsMs < READS_MS || kind === EXECUTED) return true;
    if (!hasWaited || this.#hasExceeded) return false;
    this.#hasExceeded = true;
    return true;
  }

  #isDue(kind: string): boolean {
    if (this.#pauseMs === 0) return true;
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs >= this.#pausedAtMs + this.#pauseMs) this.#pauseMs = 0;
    return nowMs >= this.#dueMs(kind);
  }

  /** True if the reads of this iteration have taken as long as one request may. */
  get isOverrun(): boolean {
    return this.#readsMs >= Math.max(SLOW_MS, this.#options.commandTimeMs);
  }

  /** True if a request of this kind has been slow. */
  suspects(kind: string): boolean {
    return this.#suspects.includes(kind);
  }

  /** Calls `resume` once, however often it is passed, when a kind that was not admitted may ask again. */
  wait(kind: string, resume: () => void): void {
    this.#queue.add(kind, resume);
    if (this.#readsMs === 0) this.#resumeAt(this.#dueMs(kind));
  }

  /**
   * True if a connection with `pending` unanswered scripts and transactions may start another. Pipelining producers would
   * otherwise fill the leader's queue, and starve the consumers, which wait for each reply.
   */
  admitsPipelined(pending: number, nowMs: number): boolean {
    const { atMs, ms } = this.#mean;
    return pending < PIPELINE.commandsMin || pending * ms < PIPELINE.queuedMs || nowMs - atMs > MEAN.staleMs;
  }

  /**
   * Admits one transaction at a time of users who may only read, so that writes do not wait for the sum of their time
   * limits. If it returns false, it calls `retry` after `leaveAsReader`.
   */
  enterAsReader(retry: () => void): boolean {
    if (!this.#hasReader) return (this.#hasReader = true);
    this.#queue.add(READERS, retry);
    return false;
  }

  leaveAsReader(): void {
    this.#hasReader = false;
    this.#queue.serve((kind) => kind === READERS && !this.#hasReader);
  }

  /**
   * Admits a write to a keyspace's lane if it is heavy: by its arguments, or as one of unknown cost, such as a script,
   * while those are heavy. Returns false if it has to wait for `retry`, and true if it needs no lane.
   */
  enterLane(keyspace: object, argumentCount: number, isCostUnknown: boolean, retry: () => void): LaneHold | boolean {
    const { clock, commandTimeMs, scheduler } = this.#options;
    this.executesHeavy &&= clock.monotonicMs() - this.#recent.atMs <= MEAN.staleMs;
    const costMs = Math.max(
      argumentCount * HEAVY.argumentMs,
      isCostUnknown && this.executesHeavy ? this.#recent.ms : 0,
    );
    if (costMs < HEAVY.ms) return true;
    let lane = this.#lanes.get(keyspace);
    if (lane === undefined)
      this.#lanes.set(keyspace, (lane = new WriteLane({ clock, scheduler, waitMsMax: commandTimeMs })));
    return lane.enter(costMs, retry) ?? false;
  }

  /** Accounts for one command that a leader has executed. */
  onExecuted(elapsedMs: number, nowMs: number): void {
    const recent = this.#recent;
    if (nowMs - recent.atMs > MEAN.staleMs + elapsedMs) recent.ms = 0;
    recent.ms += ((elapsedMs < RECENT.sampleMsMax ? elapsedMs : RECENT.sampleMsMax) - recent.ms) / RECENT.samples;
    recent.atMs = nowMs;
    this.executesHeavy = recent.ms >= HEAVY.ms;
    this.charge(EXECUTED, elapsedMs);
    // A slow request is followed by a pause instead, and does not predict the next ones.
    if (elapsedMs >= SLOW_MS) return;
    const mean = this.#mean;
    mean.samples = nowMs - mean.atMs > MEAN.staleMs ? 1 : Math.min(mean.samples + 1, MEAN.samples);
    mean.ms += (elapsedMs - mean.ms) / mean.samples;
    mean.atMs = nowMs;
  }

  /** Runs a heavy request, and accounts for its time. */
  run<Result>(kind: string, request: () => Result): Result {
    const { clock } = this.#options;
    const startMs = clock.monotonicMs();
    try {
      return request();
    } finally {
      this.charge(kind, clock.monotonicMs() - startMs);
    }
  }

  /** Accounts for a heavy request that has just ended. */
  charge(kind: string, elapsedMs: number): void {
    if (elapsedMs <= 0) return;
    const { clock, keepAlive, scheduler } = this.#options;
    this.heavyMs += elapsedMs;
    this.#queue.charge(kind, elapsedMs);
    if (kind !== EXECUTED) {
      if (this.#readsMs === 0) scheduler.nextTurn(this.#renew);
      this.#readsMs += elapsedMs;
    }
    keepAlive();
    if ((this.#unsampledMs += elapsedMs) < SLOW_CPU_MS) return;
    const beforeCpuMs = this.#cpuMs;
    this.#cpuMs = clock.cpuMs?.() ?? Number.NaN;
    this.#unsampledMs = 0;
    if (elapsedMs < SLOW_MS || this.#cpuMs - beforeCpuMs < SLOW_CPU_MS) return;
    this.slowMs += elapsedMs;
    this.#suspects = [...this.#suspects.filter((other) => other !== kind), kind].slice(-SUSPECTS_MAX);
    this.#pausedAtMs = clock.monotonicMs();
    this.#pauseMs = Math.min(elapsedMs * PAUSE_SHARE, PAUSE_MS_MAX);
  }

  #dueMs(kind: string): number {
    const rank = (this.#suspects.indexOf(kind) + 1) / this.#suspects.length;
    const share = rank > 0 ? UNSUSPECTED_SHARE + (1 - UNSUSPECTED_SHARE) * rank : LIGHT_SHARE;
    return this.#pausedAtMs + this.#pauseMs * share;
  }

  readonly #renew = (): void => {
    this.#readsMs = 0;
    this.#hasExceeded = false;
    this.#resumeDue();
  };

  #resumeDue(): void {
    this.#queue.serve((kind) => kind !== READERS && this.admits(kind));
    if (this.#readsMs > 0) return;
    for (const kind of this.#queue.waiting) if (kind !== READERS) this.#resumeAt(this.#dueMs(kind));
  }

  #resumeAt(dueMs: number): void {
    if (dueMs >= this.#timerDueMs) return;
    const { clock, scheduler } = this.#options;
    this.#cancelTimer?.();
    this.#timerDueMs = dueMs;
    this.#cancelTimer = scheduler.after(Math.max(0, Math.ceil(dueMs - clock.monotonicMs())), () => {
      this.#cancelTimer = null;
      this.#timerDueMs = Number.POSITIVE_INFINITY;
      this.#resumeDue();
    });
  }
}
