import { systemClock, type Clock } from './clock.js';

/**
 * A clock that ignores thread stalls, for replicas that share one thread. It advances by at most `stepMs` between
 * readings: the heartbeat interval, at which an idle replica reads it. A stall stops leader and followers alike, and on
 * the system clock the followers would then start an election. Keys still expire by the real time.
 */
export function runningClock(stepMs: number, machine: Clock = systemClock): Clock {
  let passedMs = 0;
  let readMs = machine.monotonicMs();
  const monotonicMs = (): number => {
    const nowMs = machine.monotonicMs();
    passedMs += Math.min(nowMs - readMs, stepMs);
    readMs = nowMs;
    return passedMs;
  };
  return { monotonicMs, machine, wallMs: () => machine.wallMs() };
}
