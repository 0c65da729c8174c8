import { createHistogram, performance as nodePerformance, type Histogram } from 'node:perf_hooks';
import type { Scheduler } from '../base/scheduler.js';
import { clearInterval, performance, setInterval } from '../base/timers.js';
import type { MetricSink } from './metrics.js';

const MICROSECONDS = 1e6;
const MILLISECONDS = 1e3;

/** The reporting window. Values cover one to two windows, whatever the number of scrapers. */
const WINDOW_MS = 60_000;

export interface RuntimeProbe {
  collect(sink: MetricSink): void;
  /** The maximum event loop lag of the last one to two minutes. */
  blockedMs(): number;
  /** Discards the lag measured so far. */
  reset(): void;
  /** Records the lag of a timer. A sampling timer of its own would wake an otherwise idle replica. */
  onLag(lagMs: number): void;
  close(): void;
}

interface Lag {
  readonly mean: number;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

/** Watches the event loop and the memory of this thread. Scrapes change nothing, so that all scrapers see the same. */
export function observeRuntime(scheduler: Pick<Scheduler, 'every'> = inBackground): RuntimeProbe {
  /** The lag samples, in microseconds. */
  const delay = createHistogram();
  let resetMs = Number.NEGATIVE_INFINITY;
  /** The lag of the last complete window; null during the first. */
  let before: Lag | null = null;
  let olderUse = nodePerformance.eventLoopUtilization();
  let newerUse = olderUse;
  const stop = scheduler.every(WINDOW_MS, () => {
    before = lagOf(delay);
    delay.reset();
    olderUse = newerUse;
    newerUse = nodePerformance.eventLoopUtilization();
  });
  const maxSeconds = (): number => Math.max(before?.max ?? 0, lagOf(delay).max);
  return {
    collect: (sink) => {
      const { mean, p50, p99 } = before ?? lagOf(delay);
      for (const [stat, seconds] of Object.entries({ mean, p50, p99, max: maxSeconds() })) {
        sink.set('kvorum_event_loop_lag_seconds', seconds, { stat });
      }
      sink.set('kvorum_event_loop_utilization_ratio', nodePerformance.eventLoopUtilization(olderUse).utilization);
      collectMemory(sink);
    },
    blockedMs: () => maxSeconds() * MILLISECONDS,
    reset: () => {
      before = null;
      resetMs = performance.now();
      delay.reset();
    },
    onLag: (lagMs) =>
      delay.record(Math.max(1, Math.round(Math.min(lagMs, performance.now() - resetMs) * MILLISECONDS))),
    close: stop,
  };
}

function lagOf(delay: Histogram): Lag {
  return {
    mean: seconds(delay.mean),
    p50: seconds(delay.percentile(50)),
    p99: seconds(delay.percentile(99)),
    max: seconds(delay.max),
  };
}

function seconds(microseconds: number): number {
  return Number.isFinite(microseconds) ? microseconds / MICROSECONDS : 0; // The mean is NaN before the first sample.
}

const inBackground: Pick<Scheduler, 'every'> = {
  every: (intervalMs, task) => {
    const timer = setInterval(task, intervalMs).unref();
    return () => clearInterval(timer);
  },
};

function collectMemory(sink: MetricSink): void {
  const { heapUsed, heapTotal, external, arrayBuffers, rss } = process.memoryUsage();
  sink.set('kvorum_heap_bytes', heapUsed, { kind: 'used' });
  sink.set('kvorum_heap_bytes', heapTotal, { kind: 'total' });
  sink.set('kvorum_heap_bytes', external, { kind: 'external' });
  sink.set('kvorum_heap_bytes', arrayBuffers, { kind: 'array_buffers' });
  sink.set('kvorum_process_resident_bytes', rss);
}
