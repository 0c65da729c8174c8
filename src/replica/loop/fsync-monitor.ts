import type { Logger } from '../../base/logger.js';
import type { Log } from '../../storage/storage.js';
import { REPORT_MS, type PeerHealth, type Received } from '../peer-health.js';

/** Window for the median fsync latency, in fsyncs. */
const MEDIAN_WINDOW = 5;
/** Minimum interval between slow-disk warnings of one kind. */
const LOG_EVERY_MS = 600_000;
/** The fsync latency from which clients are better off at another replica. */
const SLOW_MS = 150;
/** A slow disk takes this many times as long as most of its peers. Half of this factor, and of SLOW_MS, keeps it slow. */
const SLOWER_FACTOR = 8;
/** The time lost to slow fsyncs after which a disk is judged, in multiples of `timing.diskStallMs`, and at least. */
const PATIENCE = { stalls: 1.5, msMin: 1500 } as const;
/** How long a slow disk must keep up before it gets work again. The time doubles with each relapse within `max`. */
const PROBATION_MS = { first: 10_000, max: 600_000 } as const;

export interface FsyncMonitorOptions {
  readonly timing: { readonly electionTimeoutMs: readonly [min: number, max: number]; readonly diskStallMs: number };
  readonly logger: Logger;
  readonly log: Pick<Log, 'probe' | 'stalledMs' | 'syncs'>;
  readonly health: Pick<PeerHealth, 'answers' | 'ask' | 'disk' | 'isComparing'>;
  /** The number of the cluster's members. */
  members(): number;
}

/**
 * Judges the disk by its fsync latency. A disk that is much slower than most others is _slow_: its replica gives away its
 * clients and leaderships. If instead most disks are too slow for the configured timing, the warning names the options to
 * set. Elections adapt to such disks (engines/log/election-timeout.ts), but then take seconds, as writes do.
 *
 * Invariant: a disk is slow only by comparison with one that is not, so some replica always keeps its clients.
 */
export class FsyncMonitor {
  readonly #options: FsyncMonitorOptions;
  readonly #patienceMs: number;
  readonly #syncsMs: number[] = [];
  #medianMs = 0;
  #seen = { count: 0, totalMs: 0, atMs: 0 };
  /** The largest lag of the timer since the last check, and in the interval before. */
  #lagMs = 0;
  #earlierLagMs = 0;
  /** The time lost to slow fsyncs. Fast ones pay it off, so that rare outliers do not add up. */
  #debtMs = 0;
  /** The time since which the peers are asked for their figures; null while they are not. */
  #comparingSinceMs: number | null = null;
  #isSlow = false;
  #lastSlowMs = -Infinity;
  #probationMs = 0;
  readonly #warnedMs = new Map<string, number>();

  constructor(options: FsyncMonitorOptions) {
    this.#options = options;
    this.#patienceMs = Math.max(PATIENCE.msMin, PATIENCE.stalls * options.timing.diskStallMs);
  }

  observe(syncMs: number): void {
    const recent = this.#syncsMs;
    if (recent.push(syncMs) > MEDIAN_WINDOW) recent.shift();
    this.#medianMs = new Float64Array(recent).sort()[(recent.length - 1) >> 1] ?? 0;
    this.#debtMs = Math.min(this.#patienceMs, Math.max(0, this.#debtMs + syncMs - (syncMs < SLOW_MS ? SLOW_MS : 0)));
  }

  /** Notes a late timer. A busy event loop delays the completion of an fsync, through no fault of the disk. */
  onLag(lagMs: number): void {
    if (lagMs > this.#lagMs) this.#lagMs = lagMs;
  }

  /** Why this replica should get no clients; null unless its disk is slow and a peer is ready to take them. */
  get unreadyBecause(): string | null {
    const hasRelief = this.#isSlow && this.#options.health.answers.some(({ isReady, isSlow }) => isReady && !isSlow);
    return hasRelief ? this.trouble : null;
  }

  /** A description of the disk's problem with advice; null if the disk is fast enough. */
  get trouble(): string | null {
    return this.#diagnose()?.detail ?? null;
  }

  #diagnose(): { readonly kind: string; readonly detail: string } | null {
    const { health, log, timing } = this.#options;
    const [electionMs] = timing.electionTimeoutMs;
    const stalledMs = log.stalledMs();
    const isStalled = stalledMs >= timing.diskStallMs && stalledMs > 4 * this.#medianMs;
    if (!this.#isSlow && !isStalled && this.#medianMs < electionMs) return null;
    const syncMs = Math.round(this.#medianMs);
    const stall = `the disk has not finished a sync for ${Math.round(stalledMs)} ms`;
    if (this.#isSlow) {
      const own = isStalled
        ? stall
        : `the disk takes ${Math.max(syncMs, Math.round(this.#syncsMs.at(-1) ?? 0))} ms for a sync`;
      const others = health.answers.map(({ from, syncMs: ms }) => `${from}: ${ms} ms`).sort();
      const detail =
        `${own}${others.length === 0 ? '' : ` (${others.join(', ')})`}. This replica leaves its clients and leaderships to ` +
        `the others until the disk has kept up for ${this.#probationMs / 1000} s: check or replace the disk`;
      return { kind: 'slower', detail };
    }
    if (isStalled) return { kind: 'stalled', detail: stall };
    // Base the advice on completed fsyncs only: an unfinished one would understate the latency.
    const alike = 1 + health.answers.filter((peer) => peer.syncMs >= electionMs / 2).length;
    if (2 * alike <= this.#options.members())
      return {
        kind: 'own',
        detail: `the disk takes ${syncMs} ms for a sync: use a faster disk or a less busy machine`,
      };
    const wanted = [5 * syncMs, 10 * syncMs].map((ms) => Math.ceil(ms / 100) * 100);
    const detail =
      `the disk takes ${syncMs} ms for a sync, and an election needs several: set timing.electionTimeoutMs to ` +
      `[${wanted.join(', ')}] and timing.diskStallMs to ${Math.max(timing.diskStallMs, 2 * (wanted[1] ?? 0))}, or use a faster disk or a less busy machine`;
    return { kind: 'most', detail };
  }

  /** Measures and judges the disk, and logs a rate-limited warning. Called once per tick. `isBlocked`: a long command distorts the figures. */
  check(nowMs: number, isBlocked = false): void {
    const { health, log, logger } = this.#options;
    // The completion of an fsync may wait through the iteration in which the fsync began, and through the next one.
    const distortionMs = isBlocked ? Infinity : 2 * Math.max(this.#lagMs, this.#earlierLagMs);
    this.#earlierLagMs = this.#lagMs;
    this.#lagMs = 0;
    this.#measure(nowMs, distortionMs);
    const stalledMs = Math.max(0, log.stalledMs() - distortionMs);
    const lastMs = this.#syncsMs.at(-1) ?? 0;
    const syncMs = Math.round(Math.max(this.#medianMs, lastMs, stalledMs));
    const lostMs = this.#debtMs + (stalledMs < SLOW_MS ? 0 : stalledMs);
    const isTooSlow = this.#medianMs >= this.#options.timing.electionTimeoutMs[0];
    if (this.#isSlow || isTooSlow || lostMs >= this.#patienceMs / 2) {
      health.ask();
      this.#comparingSinceMs ??= nowMs;
      this.#judge(nowMs, syncMs, lostMs, stalledMs);
    } else this.#comparingSinceMs = null;
    health.disk = { syncMs, isSlow: this.#isSlow };
    // A disk without writes would keep its last figure for ever. The pause leaves a slow disk mostly free.
    if (health.isComparing(nowMs) && nowMs - this.#seen.atMs >= Math.max(REPORT_MS, 2 * lastMs)) log.probe?.();
    const trouble = isBlocked ? null : this.#diagnose();
    if (trouble === null || nowMs - (this.#warnedMs.get(trouble.kind) ?? -Infinity) < LOG_EVERY_MS) return;
    this.#warnedMs.set(trouble.kind, nowMs);
    logger.warn('slow_disk', { detail: trouble.detail });
  }

  /** Takes the mean latency of the fsyncs since the last check as one sample. */
  #measure(nowMs: number, distortionMs: number): void {
    const { syncs } = this.#options.log;
    if (syncs === undefined || syncs.count === this.#seen.count) return;
    const meanMs = (syncs.totalMs - this.#seen.totalMs) / (syncs.count - this.#seen.count);
    this.#seen = { count: syncs.count, totalMs: syncs.totalMs, atMs: nowMs };
    if (meanMs < SLOW_MS || meanMs > distortionMs) this.observe(Math.max(0, meanMs - distortionMs));
  }

  #judge(nowMs: number, syncMs: number, lostMs: number, stalledMs: number): void {
    if (this.#isSlow) {
      const lags = this.#medianMs >= SLOW_MS / 2 || stalledMs >= this.#patienceMs / 2 || lostMs >= this.#patienceMs;
      if (lags && this.#isOutrun(syncMs / (SLOWER_FACTOR / 2))) this.#lastSlowMs = nowMs;
      else if (nowMs - this.#lastSlowMs >= this.#probationMs) this.#isSlow = false;
    } else if (lostMs >= this.#patienceMs && syncMs >= SLOW_MS && this.#isOutrun(syncMs / SLOWER_FACTOR)) {
      const isRelapse = nowMs - this.#lastSlowMs < this.#probationMs + PROBATION_MS.max;
      this.#probationMs = isRelapse ? Math.min(PROBATION_MS.max, 2 * this.#probationMs) : PROBATION_MS.first;
      this.#isSlow = true;
      this.#lastSlowMs = nowMs;
    }
  }

  /** Whether most of the peers that answer take at most `syncMs`. A peer's first answer precedes its probe, and does not count. */
  #isOutrun(syncMs: number): boolean {
    const { answers } = this.#options.health;
    const freshMs = (this.#comparingSinceMs ?? Infinity) + 2 * REPORT_MS;
    const isFaster = (peer: Received): boolean => !peer.isSlow && peer.syncMs <= syncMs && peer.atMs >= freshMs;
    return 2 * answers.filter(isFaster).length > answers.length;
  }
}
