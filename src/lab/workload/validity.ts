import type { ThreadLoad } from './job.js';
import type { WorkloadSettings } from './settings.js';

/** A reason why a run's figures do not reflect the store. */
export interface Invalidity {
  readonly reason: 'generator_busy' | 'generator_delayed' | 'rate_not_kept';
  readonly text: string;
}

/** Thresholds beyond which a run measures the load generator instead of the store. */
const VALIDITY = {
  /** Limit on a thread's event loop utilisation. */
  busyMax: 0.95,
  /** Minimum run length for judging utilisation. Shorter runs are dominated by JIT compilation. */
  judgedMsMin: 300,
  /** Limit on the p99 event loop delay, set above any latency that would count as good. */
  delayP99MaxMs: 50,
  /** The share of due operations that an open loop must send before the end. */
  sentShareMin: 0.99,
} as const;

export interface JudgedRun {
  readonly threads: readonly ThreadLoad[];
  readonly elapsedMs: number;
  readonly waitingAtEnd: number;
  readonly dropped: number;
}

/** Returns the reasons why a run is invalid; empty if it is valid. */
export function judge({ rate }: WorkloadSettings, run: JudgedRun): Invalidity[] {
  const found: Invalidity[] = [];
  const busy = Math.max(...run.threads.map((thread) => thread.busy));
  const delayMs = Math.max(...run.threads.map((thread) => thread.delayP99Ms ?? 0));
  if (busy > VALIDITY.busyMax && run.elapsedMs >= VALIDITY.judgedMsMin) {
    const text =
      `a generator thread was busy for ${percent(busy)} of the time (at most ${percent(VALIDITY.busyMax)}): it could ` +
      'not have sent more, whatever the store can do; use more --threads, or a machine of its own';
    found.push({ reason: 'generator_busy', text });
  }
  if (delayMs > VALIDITY.delayP99MaxMs) {
    const text =
      `a generator thread was held up for ${delayMs.toFixed(0)} ms (p99, at most ${VALIDITY.delayP99MaxMs} ms): answers ` +
      'waited for it, and latencies are its own; give it cores of its own, or fewer requests in flight';
    found.push({ reason: 'generator_delayed', text });
  }
  const due = rate === null ? 0 : Math.max(1, (rate * run.elapsedMs) / 1000);
  if (rate !== null && (run.dropped > 0 || run.waitingAtEnd > due * (1 - VALIDITY.sentShareMin))) {
    const text =
      `the rate of ${rate}/s was not kept: ${run.waitingAtEnd} operations were due and not sent at the end, ` +
      `${run.dropped} were dropped; lower --rate, or raise --clients or --pipeline if the store can do more`;
    found.push({ reason: 'rate_not_kept', text });
  }
  return found;
}

function percent(share: number): string {
  return `${(share * 100).toFixed(0)} %`;
}
