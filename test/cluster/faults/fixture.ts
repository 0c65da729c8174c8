import type { Test } from 'tap';
import { createPrng, type Prng } from '../../../src/base/prng.js';
import { FIRST_SEED } from '../../fixtures/effort.js';
import { ProxyNetwork } from '../network.js';
import { TestCluster } from '../test-cluster.js';
import { checkLinks, FAULT_SETTINGS } from './fault-cluster.js';

export interface Fixture {
  readonly cluster: TestCluster;
  readonly network: ProxyNetwork;
  readonly prng: Prng;
}

/** A running cluster behind proxies, with places for `spare` replicas that may join. */
export async function runningCluster(t: Test, replicas: number, spare = 0): Promise<Fixture> {
  t.comment(`seed ${FIRST_SEED}`);
  const prng = createPrng(FIRST_SEED);
  const network = await ProxyNetwork.create(replicas, prng.fork('network'), spare);
  const cluster = await network.withoutSpares(() => TestCluster.start(t, { network, settings: FAULT_SETTINGS }));
  await checkLinks(cluster);
  return { cluster, network, prng };
}

/** For faults that have to last: the time is the fault. */
export function lasting(durationMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, durationMs));
}

/** Why connections between replicas were closed, over all replicas; and how often they were made again. */
export async function linkCounters(
  cluster: TestCluster,
): Promise<{ closed: Record<string, number>; reconnects: number }> {
  const closed: Record<string, number> = {};
  let reconnects = 0;
  for (const id of cluster.ids) {
    for (const link of (await cluster.status(id)).links) {
      reconnects += link.reconnects;
      for (const [reason, count] of Object.entries(link.closed_by)) closed[reason] = (closed[reason] ?? 0) + count;
    }
  }
  return { closed, reconnects };
}
