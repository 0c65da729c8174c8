import t from 'tap';
import { connect, type KvorumClient } from '../../../src/client/client.js';
import { loadTopology } from '../../../src/config/load.js';
import type { Topology } from '../../../src/config/topology.js';
import { createCluster, type Cluster } from '../../../src/host/cluster.js';
import type { ReplicaNode } from '../../../src/host/node.js';
import type { PlacementControl, RebalancePlan, RebalanceRequest } from '../../../src/replica/system-control.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { until } from '../../fixtures/until.js';

const REGIONS = ['us', 'us', 'eu', 'eu'];
const KEYS = Array.from({ length: 40 }, (_, at) => `k${at}`);
const NOTHING: RebalanceRequest = { drain: [], undrain: [], dryRun: false };

async function topologyOf(dataDir: string, keyspaces: object): Promise<Topology> {
  const ports = await portsBelowEphemeral(2 * REGIONS.length);
  const replicas = REGIONS.map((region, at) => ({
    id: `${region}${(at % 2) + 1}`,
    region,
    peer: `127.0.0.1:${ports[2 * at]}`,
    http: `127.0.0.1:${ports[2 * at + 1]}`,
  }));
  return loadTopology({ text: JSON.stringify({ cluster: 'moves', dataDir, replicas, keyspaces }) }).topology;
}

function clientOf({ endpoints }: ReplicaNode): KvorumClient {
  return connect({ node: endpoints.http ?? '' });
}

function placementOf({ nodes }: Cluster, at = 0): PlacementControl {
  const control = nodes[at]?.router.system?.placement;
  if (control === undefined) throw new Error('there is a system group');
  return control;
}

/** Resolves when all moves are done, everywhere. */
async function rebalance(cluster: Cluster, request: Partial<RebalanceRequest>): Promise<RebalancePlan> {
  const plan = await placementOf(cluster).rebalance({ ...NOTHING, ...request });
  await until('the end of the moves', () =>
    cluster.nodes.every((_, at) => placementOf(cluster, at).progress.keyspaces.length === 0),
  );
  return plan;
}

function held({ nodes }: Cluster): readonly number[] {
  return nodes.map(({ replica }) => [...replica.members.keys()].filter((group) => group.startsWith('default~')).length);
}

for (const engine of ['raft', 'semisync', 'lww', 'causal']) {
  t.test(`partitions of a ${engine} keyspace leave a replica, and come back`, async (t) => {
    const topology = await topologyOf(testDirectory(t), { default: { engine, partitions: 8, replicasPerRegion: 1 } });
    const cluster = await createCluster({ topology });
    const [first, , , last] = cluster.nodes as [ReplicaNode, ReplicaNode, ReplicaNode, ReplicaNode];
    const write = (value: string): Promise<boolean[]> =>
      Promise.all(
        KEYS.map((key) =>
          until('a write', () =>
            clientOf(first)
              .put(key, `${key} ${value}`)
              .then(
                () => true,
                () => false,
              ),
          ),
        ),
      );
    const read = (value: string): Promise<boolean> =>
      until('the values', async () => {
        const items = await clientOf(last)
          .mget(KEYS)
          .catch(() => []);
        return items.length > 0 && items.every((item, at) => item?.value === `${KEYS[at]} ${value}`);
      });
    await write('one');
    t.strictSame(held(cluster), [4, 4, 4, 4]);

    const drained = [first.id];
    const plan = await rebalance(cluster, { drain: drained });
    t.equal(plan.keyspaces[0]?.moves.length, 4, 'not more than it held');
    t.strictSame(held(cluster), [0, 8, 4, 4]);
    await read('one');
    await write('two');

    await rebalance(cluster, { undrain: drained });
    t.strictSame(held(cluster), [4, 4, 4, 4]);
    await read('two');
    await write('three');
    await rebalance(cluster, { drain: drained });
    await rebalance(cluster, { undrain: drained });
    await read('three');
    await cluster.close();

    const again = await createCluster({ topology });
    t.strictSame(held(again), [4, 4, 4, 4]);
    await until('a read', async () => (await clientOf(again.nodes[0] as ReplicaNode).get('k1').catch(() => null))?.value === 'k1 three'); // prettier-ignore
    await rebalance(again, { drain: drained });
    await again.close();

    const empty = await createCluster({ topology });
    await rebalance(empty, { undrain: drained });
    t.strictSame(held(empty), [4, 4, 4, 4], 'the first partition of a replica that held none when it was started');
    await empty.close();
  });
}

t.test('a drain names what becomes of a write quorum, which returns with the copies', async (t) => {
  const keyspaces = {
    default: { engine: 'semisync', partitions: 2, replicasPerRegion: 1 },
    wide: { engine: 'semisync', partitions: 1, replicasPerRegion: 2, writeQuorum: 2 },
  };
  const cluster = await createCluster({ topology: await topologyOf(testDirectory(t), keyspaces) });
  t.teardown(() => cluster.close());
  const client = clientOf(cluster.nodes[0] as ReplicaNode);
  const quorumIs = (name: string, wanted: number): Promise<boolean> =>
    until(`the write quorum ${wanted} of ${name}`, async () => {
      const view = await client.writeQuorum(name).catch(() => null);
      return view?.write_quorum === wanted;
    });
  await quorumIs('wide', 2);
  const europe = cluster.nodes.slice(2).map(({ id }) => id);
  const plan = await client.rebalance({ drain: europe });
  const waiting = 'a write quorum above 1 holds the moves up: kvorum quorum 1 --keyspace';
  t.strictSame(Object.fromEntries(plan.keyspaces.map(({ keyspace, violations }) => [keyspace, violations])), {
    default: [
      'the write quorum falls: an acknowledged write may be held by only 1 replica, instead of 2',
      `${waiting} default`,
    ],
    wide: [
      'the write quorum falls: an acknowledged write may be held by only 2 replicas, instead of 3',
      `${waiting} wide`,
    ],
  });
  await quorumIs('default', 0);
  await until('a lower write quorum', () => client.setWriteQuorum(1, 'wide').catch(() => null));
  await until('the end of the moves', () => placementOf(cluster).progress.keyspaces.length === 0);
  await rebalance(cluster, { undrain: europe });
  await quorumIs('default', 1);
});
