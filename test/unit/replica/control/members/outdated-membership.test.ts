import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { groupId, replicaId } from '../../../../../src/base/brand.js';
import { changeMembers } from '../../../../../src/lab/sim/runner/groups/member-changes.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { connectTo } from '../../../../fixtures/virtual-redis.js';

t.test(
  'a leaderless group keeps a peer that a replayed membership omits, until the replica has caught up',
  async (t) => {
    const cluster = await VirtualCluster.start(t, {
      topology: { replicas: 4, keyspaces: { default: {}, likes: { engine: 'lww' } } },
    });
    const { member: deciding, replica } = cluster.node('n1');
    const { core } = replica.leaderlessMember(groupId('likes', 0));
    await cluster.sleep(3000);
    t.intercept(replica.cluster, 'ids', { value: ['n1', 'n2'] });
    const replay = t.intercept(deciding, 'caughtUp', { value: false });
    await changeMembers(
      assertDefined(cluster.node('n2').router.system, 'a system group'),
      { op: 'remove', id: replicaId('n4') },
      60_000,
    );
    await cluster.sleep(1000);
    t.strictSame(core.members, ['n1', 'n2', 'n3'], 'only the removed replica is dropped');
    replay.restore();
    await cluster.sleep(1000);
    t.strictSame(core.members, ['n1', 'n2']);
  },
);

for (const conflicts of ['lww', 'merge']) {
  t.test(`with conflicts: ${conflicts}, a group recovers from the retirement of live origins`, async (t) => {
    const topology = { replicas: 4, keyspaces: { default: { engine: 'causal', conflicts } } };
    const cluster = await VirtualCluster.start(t, { hasDisks: true, topology });
    const ids = cluster.running.map(({ id }) => id);
    const first = () => cluster.node('n1').replica.leaderlessMember(groupId('default', 0));
    const ask = async (id: string, command: string): Promise<readonly string[]> => {
      const client = connectTo(cluster.node(id));
      client.send(command);
      await cluster.sleep(1000);
      return client.take();
    };
    for (const id of ids) await ask(id, conflicts === 'merge' ? 'INCR w' : 'SET w 1');
    first().onMembers(ids.slice(0, 2));
    await cluster.sleep(12_000);
    t.equal(first().kv.retired.size, 2);
    await first().checkpointNow();
    first().onMembers(ids);
    for (const id of ids.slice(2)) first().onPeerUp(id);
    await cluster.sleep(4000);
    if (conflicts === 'lww') {
      for (const id of ids) await cluster.stop(id);
      await cluster.restart('n1');
      t.strictSame(first().core.retired, [], 'the reinstatement is durable');
      return;
    }
    await ask('n3', 'INCRBY k 10');
    cluster.isolate('n2');
    await ask('n2', 'DEL k');
    await ask('n4', 'INCR k');
    cluster.isolate('n2', false);
    await cluster.sleep(3000);
    for (const id of ids) t.strictSame(await ask(id, 'GET k'), ['1'], id);
  });
}
