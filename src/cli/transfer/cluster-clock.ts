import { systemClock } from '../../base/clock.js';
import type { KvorumClient } from '../../client/client.js';

/** Tells the cluster's time, whatever this machine's wall clock shows. Older replicas do not report it: then that clock counts. */
export async function clusterClock(client: Pick<KvorumClient, 'status'>): Promise<() => number> {
  const askedMs = systemClock.monotonicMs();
  const { cluster_time_ms: timeMs } = await client.status();
  if (timeMs === undefined) return () => systemClock.wallMs();
  // Counted from the request: its latency may lengthen a time to live, but never shortens one.
  return () => timeMs + systemClock.monotonicMs() - askedMs;
}
