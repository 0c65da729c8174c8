import { readFileSync } from 'node:fs';
import t from 'tap';
import { replicaId } from '../../../src/base/brand.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { retryUntil } from '../../fixtures/until.js';

t.test(
  'the replicas of a new host share no partition, although the topologies of the others do not list them',
  async (t) => {
    const old = ['a', 'b', 'c'].map((rack) => ({ id: `${rack}1`, rack }));
    const added = ['d1', 'd2'].map((id) => ({ id, rack: 'd', joining: true }));
    const cluster = await TestCluster.start(t, {
      replicas: [...old, ...added],
      hosts: 'this thread',
      settings: { keyspaces: { default: { engine: 'raft', partitions: 8, replicationFactor: 3 } } },
    });
    const { replicas } = JSON.parse(readFileSync(cluster.file('a1'), 'utf8')) as { replicas: readonly object[] };
    await cluster.kill('a1');
    await cluster.start('a1', { settings: { replicas: replicas.slice(0, old.length) } });
    await cluster.ready();
    const client = cluster.client('a1');
    for (const { id } of added) {
      await cluster.start(id);
      await client.addMember({ id, peer: `127.0.0.1:${cluster.replica(id).peerPort}` }, { promote: true });
    }
    const sharedIn = async (): Promise<readonly number[]> => {
      const { keyspaces } = await client.rebalance({ dryRun: true });
      const arriving = keyspaces.flatMap(({ moves }) => moves.filter(({ to }) => to?.startsWith('d')));
      t.ok(arriving.length > 0);
      const partitions = arriving.map(({ partition }) => partition);
      return partitions.filter((partition, at) => partitions.indexOf(partition) !== at);
    };
    t.strictSame(await sharedIn(), []);
    const { system } = cluster.node('a1').replica;
    await retryUntil('the racks', () => added.every(({ id }) => system?.statedRack(replicaId(id)) === 'd'));
    t.strictSame(await sharedIn(), []);
  },
);
