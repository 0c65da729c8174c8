/** A founder creates keyspaces for voters that its topology does not list. */
import t from 'tap';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { add, change, controlOf, holders, put, REPLICAS } from '../members/support.js';

t.test('the options of a new keyspace are checked against the added voters too', async (t) => {
  const founder = { id: 'n1', peer: '127.0.0.1:1' };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { replicas: [founder] } });
  const { system } = controlOf(cluster, 'n1');
  await t.rejects(system.create('feed', { engine: 'semisync' }), /there is no follower/);
  for (const joining of REPLICAS.slice(3)) {
    await cluster.start(joining.id, { topology: { replicas: [founder, joining] } });
    t.equal(await change(cluster, 'n1', add(joining.id)), 'ok');
  }

  await t.rejects(system.create('feed', { engine: 'semisync', writeQuorum: 3 }), /there are 2 followers/);
  await t.rejects(system.create('feed', { engine: 'semisync', leader: 'n9' }), /those are n1, n4, n5/);
  await system.create('feed', { engine: 'semisync', leader: 'n4' });
  await system.create('orders', { engine: 'raft', replicationFactor: 3 });
  t.equal(holders(cluster, 'n1'), 'n1,n4,n5');
  for (const name of ['feed', 'orders']) t.equal(await put(cluster, 'n4', name, 'k'), 'ok');
});
