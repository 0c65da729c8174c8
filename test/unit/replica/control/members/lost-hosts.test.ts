import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { replicaId } from '../../../../../src/base/brand.js';
import { splitBegun } from '../../../../../src/replica/control/splits/split.js';
import { add, change, controlOf, found, holders, put, remove, settle, voters } from './support.js';

const CARTS = { carts: { engine: 'lww', replicationFactor: 3 } };

t.test('the replacement of a lost host cancels the split that waits for that host', async (t) => {
  const cluster = await found(t, CARTS);
  const lost = controlOf(cluster, 'n1').replica.system?.store.leads === true ? 'n3' : 'n1';
  const { store } = assertDefined(controlOf(cluster, 'n2').replica.system, 'there is a system group');
  const record = assertDefined(
    controlOf(cluster, 'n2').records.find(({ config }) => config.name === 'carts'),
    'it is placed',
  );
  cluster.isolate(lost);
  t.ok(await store.replace(record, splitBegun(record)));
  await cluster.start('n4');
  t.equal(await change(cluster, 'n2', add('n4', lost), 20_000), 'ok');
  t.strictSame(
    controlOf(cluster, 'n2').records.flatMap(({ cancelledSplit }) => cancelledSplit?.reason ?? []),
    [`${lost} is unreachable, and is being removed`],
  );
});

t.test('a leaderless move does not wait for a lost holder that is being removed', async (t) => {
  const cluster = await found(t, CARTS);
  for (const id of ['n4', 'n5']) {
    await cluster.start(id);
    await change(cluster, 'n1', add(id));
  }
  await settle(cluster, 'n1');
  const [staying = '', source = '', lost = ''] = holders(cluster, 'n1').split(',');
  cluster.isolate(lost);
  await cluster.sleep(4000);
  t.equal(await put(cluster, source, 'carts', 'k'), 'ok');
  await controlOf(cluster, staying).system.placement.rebalance({
    drain: [replicaId(source)],
    undrain: [],
    dryRun: false,
  });
  await cluster.until('the move', () => !holders(cluster, staying).includes(source));
  t.equal(await change(cluster, staying, remove(lost), 20_000), 'ok');
});

t.test('a request outwaits a failover that takes longer than one read', async (t) => {
  const cluster = await found(t);
  cluster.isolate('n3');
  cluster.isolate('n1');
  const removal = change(cluster, 'n2', remove('n3'));
  await cluster.sleep(5500);
  cluster.isolate('n1', false);
  cluster.isolate('n3');
  t.equal(await removal, 'ok');
  cluster.isolate('n1');
  t.matchStrict(
    await change(cluster, 'n2', add('n4')),
    /^(no_leader|read_timeout)/,
    'a lost majority is still reported',
  );
});

t.test('a detached request outwaits a failover too', async (t) => {
  const cluster = await found(t);
  for (const id of ['n1', 'n3']) cluster.isolate(id);
  await cluster.sleep(4000);
  const addition = change(cluster, 'n2', add('n4'), null);
  await cluster.sleep(3500);
  cluster.isolate('n1', false);
  t.equal(await addition, 'ok');
});

t.test('a leaver returns to promise in a semisync group that it has missed, whose leader is lost', async (t) => {
  const cluster = await found(t);
  for (const id of ['n4', 'n5']) {
    await cluster.start(id);
    await change(cluster, 'n1', add(id));
  }
  cluster.isolate('n5');
  await controlOf(cluster, 'n1').system.create('feed', {
    engine: 'semisync',
    leader: 'n1',
    promotion: 'auto',
    writeQuorum: 1,
  });
  const { reconciler } = controlOf(cluster, 'n1');
  const check = reconciler.check.bind(reconciler);
  const isFinal = (): boolean => reconciler.intents.list[0]?.stage === 'removed';
  reconciler.check = (nowMs) => (isFinal() ? cluster.isolate('n1') : check(nowMs));
  await change(cluster, 'n2', remove('n5'), null);
  await cluster.until('the last stage', isFinal);
  await cluster.sleep(5000);
  t.hasStrict(controlOf(cluster, 'n2').members.changes, [{ waitsFor: 'a leader in keyspace feed' }]);
  cluster.isolate('n5', false);
  cluster.isolate('n1');
  await settle(cluster, 'n2');
  t.strictSame(voters(cluster, 'n2'), ['n1,n2,n3,n4']);
});
