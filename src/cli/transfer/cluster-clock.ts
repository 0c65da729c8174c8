import { systemClock } from '../../base/clock.js';
import type { KvorumClient } from '../../client/client.js';

/** The latency of a reading is the clock's error, which `--verify` tolerates only up to 3 s. */
const LATENCY_MS_MAX = 500;

/** Returns a clock that follows cluster time. Falls back to the local wall clock for older replicas. */
export async function clusterClock(client: Pick<KvorumClient, 'status'>, tries = 4): Promise<() => number> {
  const askedMs = systemClock.monotonicMs();
  const { cluster_time_ms: timeMs } = await client.status();
  if (timeMs === undefined) return () => systemClock.wallMs();
  if (tries > 1 && systemClock.monotonicMs() - askedMs > LATENCY_MS_MAX) return await clusterClock(client, tries - 1);
  // Count from the request, so that its latency may lengthen a time to live but never shortens one.
  return () => timeMs + systemClock.monotonicMs() - askedMs;
}
