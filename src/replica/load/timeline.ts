/** Explains a request's wait by what the replica was doing meanwhile, so that the request path needs no timestamps. */
import type { Clock } from '../../base/clock.js';
import type { Phases } from '../../base/load-view.js';
import type { Scheduler } from '../../base/scheduler.js';

/** The interval of the timer whose lag shows a stall of the event loop. Each wake-up costs processor time. */
const BEAT_MS = 4;
/** The shortest stall or append that is recorded. */
const SPAN_MS_MIN = 2;
/** The stalls and appends that are kept: at least four seconds of them. Beyond that, the shorter half is dropped. */
const SPANS_MAX = 2048;
/** The age at which a span is dropped then, because no request waits that long. */
const SPAN_AGE_MS_MAX = 60_000;
/** How often a request needs the event loop: for its turn, its entry, its fsync and its commit. Further stalls delay nothing. */
const STALLS_PER_REQUEST = 4;

interface Span {
  readonly startMs: number;
  readonly endMs: number;
}

export interface TimelineOptions {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** The replica's FairShare. */
  readonly share: { readonly heavyMs: number; reportsTimes: boolean };
  /** For how long the current fsync has been running. */
  syncingMs(): number;
  hasPeers(): boolean;
}

/** A request's time between its start and its result. */
export interface Wait extends Span {
  /** The time for which the request was executed within the wait, at any replica. */
  readonly executedMs: number;
  /** The part of the wait in which earlier requests of its connection were executed. */
  readonly earlierMs: number;
  /** `share.heavyMs` at the start. */
  readonly heavyBeforeMs: number;
  readonly writes: boolean;
  readonly hasFailed: boolean;
}

function overlapOf(one: Span, other: Span): number {
  return Math.max(0, Math.min(one.endMs, other.endMs) - Math.max(one.startMs, other.startMs));
}

/** Appends a span that has just ended. */
function record(spans: Span[], span: Span): Span[] {
  if (spans.push(span) < SPANS_MAX) return spans;
  const recent = spans.filter(({ endMs }) => endMs > span.endMs - SPAN_AGE_MS_MAX);
  const medianMs = Float64Array.from(recent, ({ endMs, startMs }) => endMs - startMs).sort()[recent.length >> 1] ?? 0;
  return recent.filter(({ endMs, startMs }) => endMs - startMs > medianMs);
}

/** The spans that have ended after `sinceMs`. `spans` is ordered by their ends. */
function since(spans: readonly Span[], sinceMs: number): Span[] {
  return spans.slice(spans.findLastIndex(({ endMs }) => endMs <= sinceMs) + 1);
}

/** The `count` spans that overlap the wait most. */
function longestIn(spans: readonly Span[], wait: Span, count: number): Span[] {
  return spans
    .map(({ endMs, startMs }) => ({ startMs: Math.max(startMs, wait.startMs), endMs: Math.min(endMs, wait.endMs) }))
    .sort((one, other) => overlapOf(other, wait) - overlapOf(one, wait))
    .slice(0, count);
}

export class Timeline {
  readonly #options: TimelineOptions;
  #stalls: Span[] = [];
  #appends: Span[] = [];
  /** The time at which the timer is due. */
  #dueMs: number;
  /** The start of the stall that has kept the sockets unread until this iteration; null if there was none. */
  #unreadSinceMs: number | null = null;
  readonly close: () => void;

  constructor(options: TimelineOptions) {
    this.#options = options;
    this.#dueMs = options.clock.monotonicMs() + BEAT_MS;
    this.close = options.scheduler.every(BEAT_MS, () => this.#beat());
  }

  #beat(): void {
    const { clock, scheduler } = this.#options;
    const [startMs, endMs] = [this.#dueMs, clock.monotonicMs()];
    this.#dueMs = endMs + BEAT_MS;
    if (endMs - startMs < SPAN_MS_MIN) return;
    this.#stalls = record(this.#stalls, { startMs, endMs });
    this.#unreadSinceMs = startMs;
    scheduler.nextTurn(() => (this.#unreadSinceMs = null));
  }

  /** Notes an append to the WAL that has just become durable. */
  onAppended(tookMs: number): void {
    const endMs = this.#options.clock.monotonicMs();
    if (tookMs >= SPAN_MS_MIN) this.#appends = record(this.#appends, { startMs: endMs - tookMs, endMs });
  }

  /** For how long bytes that are read now may have waited in their socket. */
  unreadMs(nowMs: number): number {
    const unreadMs = nowMs - (this.#unreadSinceMs ?? this.#dueMs);
    return unreadMs < SPAN_MS_MIN ? 0 : unreadMs;
  }

  /** Divides a wait that has ended. Each cause gets what the more certain ones have left; the rest is due to other replicas. */
  explain(wait: Wait): Phases {
    const options = this.#options;
    const nowMs = options.clock.monotonicMs();
    let leftMs = wait.endMs - wait.startMs;
    const take = (wantedMs: number): number => {
      const takenMs = Math.max(0, Math.min(leftMs, wantedMs));
      leftMs -= takenMs;
      return takenMs;
    };
    const executingMs = take(wait.executedMs);
    const connectionMs = take(wait.earlierMs);
    // An execution at this replica is a stall and a heavy request itself, and must not count twice.
    const heavyMs = options.share.heavyMs - wait.heavyBeforeMs;
    const ownMs = Math.min(heavyMs, executingMs + connectionMs);
    const running = { startMs: Math.min(this.#dueMs, nowMs), endMs: nowMs };
    const stalls = longestIn([...since(this.#stalls, wait.startMs), running], wait, STALLS_PER_REQUEST);
    const stalledIn = (span: Span): number => stalls.reduce((sum, stall) => sum + overlapOf(stall, span), 0);
    const stalledMs = take(stalledIn(wait) - ownMs);
    // A write that has succeeded without an fsync in progress has not waited for it.
    const syncing = { startMs: nowMs - (wait.hasFailed ? options.syncingMs() : 0), endMs: nowMs };
    const appends = since(this.#appends, wait.startMs).filter(
      ({ startMs, endMs }) => startMs >= wait.startMs && endMs <= wait.endMs,
    );
    const [append] = wait.writes ? longestIn([...appends, syncing], wait, 1) : [];
    const diskMs = append === undefined ? 0 : take(overlapOf(append, wait) - stalledIn(append));
    // Heavy requests take turns, and so delay each other over any number of iterations.
    const behindMs = take(options.hasPeers() ? heavyMs - ownMs - stalledMs : leftMs);
    return {
      connection_ms: connectionMs,
      event_loop_ms: stalledMs + behindMs,
      executing_ms: executingMs,
      disk_ms: diskMs,
      quorum_ms: leftMs,
    };
  }
}
