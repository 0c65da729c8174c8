import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { groupId } from '../../../../../src/base/brand.js';
import { SUPPORTED_LEVEL } from '../../../../../src/state-machine/supported-level.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';

t.test("a start deletes the parent of a topology keyspace's split, which a crash has left", async (t) => {
  const keyspaces = { default: { engine: 'raft' }, other: { engine: 'raft' } };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { replicas: 1, keyspaces } });
  const { router, storage } = cluster.node('n1');
  await cluster.until('the feature level', () =>
    router.groups.every(({ admin }) => admin === null || admin.status().featureLevel === SUPPORTED_LEVEL),
  );
  const skipped = t.capture(storage, 'forget', () => Promise.resolve());
  await assertDefined(router.system, 'the cluster has a system group').split('default');
  await cluster.until('the deletion that the crash prevents', () => skipped.calls.length > 0);
  const restarted = (await cluster.restart('n1')).storage;
  t.ok(restarted.groups().includes(groupId('default', 0)));
  await cluster.until('the deletion', () => !restarted.groups().includes(groupId('default', 0)));
  t.ok(restarted.groups().includes(groupId('other', 0)));
});

t.test('the split of a placed keyspace keeps the data of a former topology keyspace with its name', async (t) => {
  const listing = (more: object) => ({ replicas: 1, keyspaces: { default: { engine: 'raft' }, ...more } });
  const placed = { topology: listing({ app: { engine: 'raft', replicationFactor: 1 } }) };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: listing({ app: { engine: 'raft' } }) });
  const settle = (): Promise<unknown> =>
    cluster.until('the feature level', () =>
      cluster
        .node('n1')
        .router.groups.every(({ admin }) => admin === null || admin.status().featureLevel === SUPPORTED_LEVEL),
    );
  await settle();
  await cluster.restart('n1', { topology: listing({}) });
  await settle();
  const { replica, router } = await cluster.restart('n1', placed);
  await cluster.until('the placement', () => replica.members.has(groupId('app~0', 0)));
  await settle();
  await assertDefined(router.system, 'the cluster has a system group').split('app');
  const { storage } = await cluster.restart('n1', placed);
  await cluster.ready();
  await cluster.sleep(2000);
  t.ok(storage.groups().includes(groupId('app', 0)));
});
