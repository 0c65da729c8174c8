import { uptime } from 'node:os';
import { performance, pristineNow, realDate } from './timers.js';

/** The time source, injected so that the simulator controls time. Pure layers get ticks instead. */
export interface Clock {
  /** Milliseconds since an arbitrary start; never goes back. For timers, leases and latencies. */
  monotonicMs(): number;
  /** Milliseconds since 1970 by the wall clock; may jump. For logs only. */
  wallMs(): number;
  /**
   * Total time that the machine was suspended, which `monotonicMs` does not count. Absent on platforms that cannot
   * tell. It derives from the uptime, which can jump either way in a container. A caller that has just read `monotonicMs` may pass it, to save a reading.
   */
  asleepMs?(nowMs?: number): number;
  /** The machine's clock, if `monotonicMs` omits more than `asleepMs` reports. Keys age by that one. */
  readonly machine?: Clock;
  /** The processor time that this process has used. Reading it takes a system call. */
  cpuMs?(): number;
}

/** The cluster time (0 without an agreement) and its floor, in milliseconds since 1970. */
export interface RememberedTime {
  readonly agreedMs: number;
  readonly floorMs: number;
  /** For how long the machine seems to have slept since the times were saved. They do not include that sleep. */
  readonly sleptMs?: number;
}

/** Keeps the cluster time across restarts of the process, by the monotonic clock of the machine. */
export interface ClockMemory {
  /** The saved times, advanced to the present; null if none were saved since the machine booted. */
  load(): RememberedTime | null;
  save(time: RememberedTime): void;
}

/** A jump of the wall clock against the monotonic clock that suggests a suspend. */
const JUMP_MS = 50;
/** Interval for rereading the uptime anyway, in case a backward step of the wall clock masked a suspend. */
const READ_EVERY_MS = 1000;

/** The longest reading of the uptime that is accurate, and the attempts at one. */
const READING_MS_MAX = 10;
const READINGS_MAX = 5;

/** The uptime minus the monotonic clock. A slow reading is repeated, or a preempted thread would seem to have slept. */
function readAsleepMs(): number {
  for (let readings = 1; ; readings++) {
    const [beforeMs, uptimeMs, afterMs] = [performance.now(), uptime() * 1000, performance.now()];
    if (afterMs - beforeMs <= READING_MS_MAX || readings === READINGS_MAX) return uptimeMs - afterMs;
  }
}

/**
 * Measures suspended time on Linux as CLOCK_BOOTTIME minus the monotonic clock. Reading the uptime opens a file, too
 * costly for every tick of an idle replica, so the cheap wall clock decides when to read it.
 */
function createAsleepMs(): (nowMs?: number) => number {
  let asleepMs = 0;
  let readMs = Number.NEGATIVE_INFINITY;
  let aheadMs = 0;
  return (nowMs = performance.now()) => {
    const wallAheadMs = realDate.now() - nowMs;
    if (nowMs - readMs >= READ_EVERY_MS || Math.abs(wallAheadMs - aheadMs) >= JUMP_MS) {
      asleepMs = readAsleepMs();
      readMs = nowMs;
      aheadMs = wallAheadMs;
    }
    return asleepMs;
  };
}

export const systemClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => realDate.now(),
  cpuMs: () => {
    const { system, user } = process.cpuUsage();
    return (system + user) / 1000;
  },
  ...(process.platform === 'linux' ? { asleepMs: createAsleepMs() } : {}),
};

/**
 * The clock of replicas inside a program. Its wall clock begins at the program's `Date.now`, and ignores later replacements
 * of that function. Replicas would take such a step for a pause of the machine, and add it to every time to live.
 */
export function embeddedClock(): Clock {
  const machineMs = pristineNow();
  const shiftMs = realDate.now() - machineMs();
  const offsetMs = Math.abs(shiftMs) < JUMP_MS ? 0 : shiftMs;
  return { ...systemClock, wallMs: () => machineMs() + offsetMs };
}
