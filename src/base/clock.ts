import { uptime } from 'node:os';

/** Where time comes from. Pure layers get ticks; everything else gets a Clock, so that the simulator can own time. */
export interface Clock {
  /** Milliseconds since an arbitrary start; never goes back. For timers, leases and latencies. */
  monotonicMs(): number;
  /** Milliseconds since 1970 by the wall clock; may jump. For logs only. */
  wallMs(): number;
  /**
   * Milliseconds, since an arbitrary start, in which the machine was suspended and `monotonicMs` stopped. Absent where that
   * is not known. May be off by some milliseconds.
   */
  asleepMs?(): number;
}

/** The wall clock has gone on by so much more than the monotonic one: the machine may have been suspended. */
const JUMP_MS = 50;
/** In case that the wall clock was moved backwards by as much at the same moment. */
const READ_EVERY_MS = 1000;

/**
 * Linux: the time since boot goes on while the machine is suspended (CLOCK_BOOTTIME), the monotonic clock does not. Reading it opens a
 * file, which an idle replica cannot afford at every tick; the wall clock costs nothing, and goes on as well.
 */
function createAsleepMs(): () => number {
  let asleepMs = 0;
  let readMs = Number.NEGATIVE_INFINITY;
  let aheadMs = 0;
  return () => {
    const nowMs = performance.now();
    const wallAheadMs = Date.now() - nowMs;
    if (nowMs - readMs >= READ_EVERY_MS || Math.abs(wallAheadMs - aheadMs) >= JUMP_MS) {
      asleepMs = uptime() * 1000 - nowMs;
      readMs = nowMs;
      aheadMs = wallAheadMs;
    }
    return asleepMs;
  };
}

export const systemClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  ...(process.platform === 'linux' ? { asleepMs: createAsleepMs() } : {}),
};
