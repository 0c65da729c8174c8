import t from 'tap';
import { connect, type KvorumClient } from '../../../src/client/client.js';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import type { ReplicaNode } from '../../../src/host/node.js';
import type { PlacementControl } from '../../../src/replica/system-control.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { retryUntil } from '../../fixtures/until.js';

const REPLICAS = 5;
const COPIES = 3;
const PARTITIONS = 4;
const KEYS = Array.from({ length: 40 }, (_, at) => `k${at}`);
const PATIENCE_MS = 90_000;

function clientOf({ endpoints }: ReplicaNode): KvorumClient {
  return connect({ node: endpoints.http ?? '' });
}

function placementOf({ router }: ReplicaNode): PlacementControl {
  const control = router.system?.placement;
  if (control === undefined) throw new Error('there is a system group');
  return control;
}

function heldBy({ replica }: ReplicaNode): number {
  return [...replica.members.keys()].filter((group) => group.startsWith('default~')).length;
}

for (const engine of ['semisync', 'raft']) {
  for (const when of ['in the middle of a move', 'after it']) {
    t.test(`partitions of a ${engine} keyspace survive a replica that is lost for good ${when}`, async (t) => {
      const ports = await portsBelowEphemeral(2 * REPLICAS);
      const replicas = Array.from({ length: REPLICAS }, (_, at) => ({
        id: `n${at + 1}`,
        peer: `127.0.0.1:${ports[2 * at]}`,
        http: `127.0.0.1:${ports[2 * at + 1]}`,
      }));
      const keyspaces = { default: { engine, partitions: PARTITIONS, replicationFactor: COPIES } };
      const text = JSON.stringify({ cluster: 'lost', dataDir: testDirectory(t), replicas, keyspaces });
      await using cluster = await createCluster({ topology: loadTopology({ text }).topology });
      const [drained, lost, ...others] = cluster.nodes as [ReplicaNode, ReplicaNode, ReplicaNode];
      const [first] = others;
      const client = clientOf(first);
      const write = async (value: string): Promise<void> => {
        for (const key of KEYS) {
          await retryUntil(`${key} is written`, () => client.put(key, `${key} ${value}`), { timeoutMs: PATIENCE_MS });
        }
      };
      const isDone = (): Promise<true | undefined> =>
        Promise.resolve(others.every((node) => placementOf(node).progress.keyspaces.length === 0) || undefined);

      await write('one');
      await client.rebalance({ drain: [drained.id] });
      if (when === 'after it') await retryUntil('the moves are done', isDone, { timeoutMs: PATIENCE_MS });
      else t.equal(placementOf(first).progress.keyspaces.length, 1, 'partitions are moving');
      await lost.close();
      await write('two');

      await client.rebalance({ drain: [lost.id] });
      await retryUntil('the others have its partitions', isDone, { timeoutMs: PATIENCE_MS });
      t.strictSame(others.map(heldBy), [PARTITIONS, PARTITIONS, PARTITIONS]);
      await write('three');
      for (const node of others) {
        const items = await retryUntil(`${node.id} answers`, () => clientOf(node).mget(KEYS), {
          timeoutMs: PATIENCE_MS,
        });
        t.strictSame(
          items.map((item) => item?.value),
          KEYS.map((key) => `${key} three`),
        );
      }
    });
  }
}
