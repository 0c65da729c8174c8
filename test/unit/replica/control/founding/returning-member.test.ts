/** A member that was down during membership changes forms a majority with replicas that it has never heard of. */
import t, { type Test } from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { add, change, put, settle } from '../members/support.js';

const KEYSPACES = {
  default: {},
  feed: { engine: 'semisync' },
  likes: { engine: 'lww' },
  placed: { partitions: 2, replicationFactor: 3 },
  placedfeed: { engine: 'semisync', partitions: 2, replicationFactor: 3 },
};

function found(t: Test, keyspaces: object = KEYSPACES): Promise<VirtualCluster> {
  return VirtualCluster.start(t, { hasDisks: true, topology: { keyspaces, repair: { auto: true } } });
}

/** Starts a joining replica whose topology lists no peer. */
async function startJoiner(cluster: VirtualCluster, id: string): Promise<void> {
  await cluster.start(id, { topology: { replicas: [{ id, peer: `127.0.0.1:${id.slice(1)}`, joining: true }] } });
}

async function replace(cluster: VirtualCluster, old: string, id: string, through: string): Promise<string> {
  await startJoiner(cluster, id);
  const outcome = await change(cluster, through, add(id, old));
  await settle(cluster, id);
  await cluster.stop(old);
  return outcome;
}

async function untilServed(cluster: VirtualCluster): Promise<void> {
  await cluster.ready();
  for (const name of Object.keys(KEYSPACES)) {
    const isTaken = async (): Promise<boolean> =>
      (await Promise.all(cluster.running.map(({ id }) => put(cluster, id, name, 'k')))).includes('ok');
    await cluster.until(`a write to ${name}`, isTaken);
  }
}

t.test('a founder that missed the replacement of both peers serves with one successor', async (t) => {
  const cluster = await found(t);
  await cluster.stop('n3');
  t.equal(await replace(cluster, 'n1', 'n4', 'n2'), 'ok');
  t.equal(await replace(cluster, 'n2', 'n5', 'n4'), 'ok');
  await cluster.stopAll();
  const { replica } = await cluster.start('n3');
  await startJoiner(cluster, 'n5');
  await untilServed(cluster);
  t.strictSame(replica.cluster.ids.toSorted(), ['n3', 'n4', 'n5']);
  await cluster.until('the end of the contacts', () => replica.addresses.contacts.length === 0);
});

t.test('a replica that had joined, and was cut off during a replacement, serves with the successor', async (t) => {
  const cluster = await found(t);
  t.equal(await replace(cluster, 'n3', 'n4', 'n2'), 'ok');
  cluster.isolate('n4', true, ['n1', 'n2', 'n5']);
  await cluster.sleep(15_000);
  t.equal(await replace(cluster, 'n1', 'n5', 'n2'), 'ok');
  await cluster.stop('n2');
  cluster.isolate('n4', false);
  await untilServed(cluster);
  t.strictSame(cluster.node('n4').replica.cluster.ids.toSorted(), ['n2', 'n4', 'n5']);
});

t.test('a member without a leader refuses another cluster of the same name that adds it', async (t) => {
  const cluster = await found(t, { default: {} });
  for (const id of ['n1', 'n2']) await cluster.stop(id);
  const stranger = await cluster.start('n9', { topology: { replicas: [{ id: 'n9', peer: '127.0.0.1:9' }] } });
  await cluster.sleep(5000);
  t.equal(await change(cluster, 'n9', add('n3'), null), 'ok');
  t.matchStrict(await cluster.until('a refusal', () => stranger.router.links()[0]?.lastError), /^other_history/);
  const { addresses, admission } = cluster.node('n3').replica;
  admission.onSought(replicaId('n9'), '127.0.0.1:9', 'another directory');
  t.strictSame(addresses.contacts, []);
});
