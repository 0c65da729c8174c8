import { setTimeout as sleep } from 'node:timers/promises';
import { systemClock, type Clock } from '../../base/clock.js';
import type { KvorumClient } from '../../client/client.js';

/** The error of the clock shifts every imported time to live, so a reading with a larger one is repeated. */
const ERROR_MS_MAX = 500;
const READINGS_MAX = 4;
/** The interval at which replicas report their clocks to each other. */
const PAUSE_MS = 1000;

/** Returns a clock that follows cluster time. */
export async function clusterClock(
  client: Pick<KvorumClient, 'status'>,
  clock: Pick<Clock, 'monotonicMs' | 'wallMs'> = systemClock,
  pause: (ms: number) => Promise<unknown> = sleep,
): Promise<() => number> {
  let best = { errorMs: Infinity, offsetMs: 0 };
  for (let readings = 0; readings < READINGS_MAX && best.errorMs > ERROR_MS_MAX; readings++) {
    if (readings > 0) await pause(PAUSE_MS);
    const askedMs = clock.monotonicMs();
    const { cluster_time_ms: timeMs, time_ms: replicaMs } = await client.status();
    const [answeredMs, localMs] = [clock.monotonicMs(), clock.wallMs()];
    const latestMs = timeMs + answeredMs - askedMs;
    // The local clock counts if the reading admits it. Otherwise the latency lengthens a time to live, and never shortens one.
    const nowMs = localMs < timeMs ? latestMs : Math.min(localMs, latestMs);
    // After a stall, the late reports of its peers leave a replica's cluster time behind its own clock.
    const errorMs = answeredMs - askedMs + Math.max(0, replicaMs - timeMs);
    if (errorMs < best.errorMs) best = { errorMs, offsetMs: nowMs - answeredMs };
  }
  return () => clock.monotonicMs() + best.offsetMs;
}
