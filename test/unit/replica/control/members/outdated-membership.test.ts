import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { groupId, replicaId } from '../../../../../src/base/brand.js';
import { changeMembers } from '../../../../../src/lab/sim/runner/groups/member-changes.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';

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
