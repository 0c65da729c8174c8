import type { Histogram } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type KvorumClient } from '../../../src/client/client.js';
import { PATIENCE_MS, until } from '../../fixtures/until.js';
import type { TestCluster } from '../test-cluster.js';
import { CheckingClients, type Load } from './clients.js';
import { add, COMING, geoCluster, holdersOf, REPLICAS, regionOf, type GeoOptions } from './cluster.js';
import { fewestMoves, movesBetween } from './fewest-moves.js';

const REMOVAL_MS = 600_000;

export interface Phase {
  readonly name: string;
  readonly seconds: number;
  readonly writes: Histogram;
  /** As planned, as seen in the placement, and what any plan needs; null: nothing moves. */
  readonly moves: { readonly planned: number; readonly done: number; readonly fewest: number } | null;
}

export interface MovesReport {
  readonly phases: readonly Phase[];
  readonly writes: number;
  readonly failed: Readonly<Record<string, object>>;
  readonly outdatedReads: number;
  /** Acknowledged writes that a replica does not have. */
  readonly lost: readonly string[];
}

/** Two replicas join six, are drained and refilled, and leave again, while clients write and read. `restSeconds`: how long is measured before and after. */
export async function growAndShrink(options: GeoOptions, load: Load, restSeconds: number): Promise<MovesReport> {
  const cluster = await geoCluster(options);
  const nodes = cluster.members.map(({ http }) => http);
  using client = connect({ nodes });
  const clients = new CheckingClients(nodes, load);
  const phases: Phase[] = [];
  const phase = async (name: string, work: () => Promise<Phase['moves']>): Promise<void> => {
    clients.beginPhase();
    const startMs = performance.now();
    const moves = await work();
    phases.push({ name, seconds: (performance.now() - startMs) / 1000, writes: clients.latencies, moves });
  };
  const rest = async (): Promise<null> => sleep(restSeconds * 1000, null);
  try {
    await cluster.startAll();
    await clients.start();
    await phase('before', rest);
    await phase('2 join', async () => {
      for (const id of COMING) await add(cluster, client, id);
      await settled(client);
      return null;
    });
    await phase('8 → 6', () => rebalance(cluster, client, COMING));
    await phase('between', rest);
    await phase('6 → 8', () => rebalance(cluster, client, []));
    await phase('2 are removed', async () => {
      for (const id of COMING) {
        await client.removeMember(id, { timeoutMs: REMOVAL_MS });
        await cluster.kill(id);
      }
      return null;
    });
    await phase('after', rest);
    await clients.stop();
    const { failed, outdatedReads, writes } = clients;
    return {
      phases,
      writes,
      failed: Object.fromEntries(failed),
      outdatedReads,
      lost: await clients.lost(nodes),
    };
  } finally {
    await clients.stop();
    clients.close();
    await cluster.close();
  }
}

async function settled(client: KvorumClient): Promise<void> {
  await until('the end of the moves', async () => (await client.rebalanceProgress()).done, {
    timeoutMs: 10 * PATIENCE_MS,
  });
}

/** Resolves when all moves are done. */
async function rebalance(
  cluster: TestCluster,
  client: KvorumClient,
  drain: readonly string[],
): Promise<Phase['moves']> {
  const before = await holdersOf(cluster);
  const plan = await client.rebalance({ drain, undrain: COMING.filter((id) => !drain.includes(id)) });
  await settled(client);
  const after = await holdersOf(cluster);
  const staying = REPLICAS.filter((id) => !drain.includes(id));
  return {
    planned: plan.moves,
    done: movesBetween(before, after),
    fewest: fewestMoves(before, staying, regionOf),
  };
}
