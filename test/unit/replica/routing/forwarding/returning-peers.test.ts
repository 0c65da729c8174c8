import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { controlOf, put } from '../../control/members/support.js';

for (const engine of ['raft', 'lww', 'causal']) {
  t.test(`${engine}: a restarted holder is asked last until it has caught up`, async (t) => {
    const keyspaces = { default: {}, placed: { engine, replicationFactor: 3 } };
    const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { replicas: 4, keyspaces } });
    const holders = assertDefined(controlOf(cluster, 'n1').records[0]?.assignment?.[0], 'the keyspace is placed');
    const [first = '', ...others] = holders;
    const sender = cluster.ids.find((id) => !holders.includes(id)) ?? '';
    const { router } = cluster.node(sender);
    const order = (): unknown =>
      (router.keyspace('placed')?.partitions?.groups[0] as { holders?: unknown } | undefined)?.holders;
    t.equal(await put(cluster, sender, 'placed', 'before'), 'ok');
    await cluster.stop(first);
    await cluster.sleep(5000);
    cluster.isolate(first, true, others);
    await cluster.start(first);
    await cluster.until('the link', () => router.links().every(({ connected }) => connected));
    await cluster.sleep(1000);
    t.strictSame(order(), [...others, first]);
    cluster.network.pause(first, true);
    t.equal(await put(cluster, sender, 'placed', 'during'), 'ok');
    cluster.network.pause(first, false);
    cluster.isolate(first, false);
    await cluster.until('the former order', () => String(order()) === String(holders));
  });
}
