import t, { type Test } from 'tap';
import { assertDefined } from '../../../../src/base/assert.js';
import { SYSTEM_GROUP } from '../../../../src/replica/control/metadata/records.js';
import { PROVEN_CLONE } from '../../../../src/transport/tcp/clones.js';
import { VirtualCluster } from '../../../fixtures/virtual-cluster.js';
import { controlOf, holders, put } from '../control/members/support.js';

async function start(t: Test, engine: string) {
  const topology = { replicas: 5, keyspaces: { default: {}, app: { engine, replicationFactor: 2 } } };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology });
  await cluster.sleep(3000);
  const find = (holds: boolean) =>
    assertDefined(
      cluster.ids.find((id) => holders(cluster, 'n1').includes(id) === holds),
      'there is such a replica',
    );
  return { cluster, holder: find(true), other: find(false) };
}

for (const engine of ['raft', 'semisync', 'lww']) {
  t.test(`a replica that has missed a split serves its first write (${engine})`, async (t) => {
    const { cluster, holder, other } = await start(t, engine);
    const { system } = controlOf(cluster, holder);
    await cluster.lead(holder, SYSTEM_GROUP);
    const split = system.split('app');
    await cluster.until('the split', () => system.splits.length > 0);
    await cluster.stop(other);
    await split;
    await cluster.sleep(1000);
    cluster.isolate(other);
    await cluster.start(other);
    await cluster.sleep(100);
    const written = put(cluster, other, 'app', 'k');
    cluster.isolate(other, false);
    t.equal(await written, 'ok');
  });
}

t.test('a replica that has missed a split of the first keyspace stays a member', async (t) => {
  const { cluster, holder, other } = await start(t, 'raft');
  await cluster.lead(holder, SYSTEM_GROUP);
  await cluster.lead(holder);
  const { system } = controlOf(cluster, holder);
  const split = system.split('default');
  await cluster.until('the split', () => system.splits.length > 0);
  await cluster.stop(other);
  await split;
  await cluster.sleep(1000);
  const { replica } = await cluster.start(other);
  const written = put(cluster, other, 'app', 'k');
  const statuses = new Set<string>();
  await cluster.until('the children', () => {
    const { ownStatus, voting } = replica.cluster;
    statuses.add(ownStatus);
    return voting.length === 2 && voting.every(({ caughtUp }) => caughtUp);
  });
  t.strictSame([...statuses], ['voter']);
  t.equal(await written, 'ok');
});

t.test('the holders take writes although the system group has no leader', async (t) => {
  const { cluster, holder } = await start(t, 'raft');
  const ids = holders(cluster, holder).split(',');
  await cluster.stopAll();
  for (const id of ids) await cluster.start(id);
  await cluster.sleep(500);
  t.equal(await put(cluster, holder, 'app', 'k'), 'ok');
});

t.test('a shutdown ends the hold', async (t) => {
  const { cluster, other } = await start(t, 'raft');
  cluster.isolate(other);
  await cluster.restart(other);
  await cluster.sleep(100);
  const written = put(cluster, other, 'app', 'k');
  await cluster.stop(other);
  t.equal(await written, 'draining');
});

for (const [isAccepted, outcome] of [
  [true, 'ok'],
  [false, 'not_member'],
] as const) {
  t.test(`a write waits while a peer takes the starting replica for a duplicate (${outcome})`, async (t) => {
    const topology = { keyspaces: { default: {}, app: { engine: 'lww' } } };
    const cluster = await VirtualCluster.start(t, { hasDisks: true, topology });
    await cluster.sleep(3000);
    cluster.isolate('n1');
    const { replica } = await cluster.restart('n1');
    // Only the refusal of a proven clone outlasts the absence of its sender.
    const text = isAccepted ? 'replica n1 may still run' : `${PROVEN_CLONE} replica n1`;
    replica.admission.onRefused(cluster.node('n2').id, 'duplicate_replica', text);
    const written = put(cluster, 'n1', 'app', 'k');
    await cluster.sleep(100);
    cluster.isolate('n1', !isAccepted);
    t.equal(await written, outcome);
  });
}
