import t, { type Test } from 'tap';
import { SYSTEM_GROUP } from '../../../../../src/replica/control/metadata/records.js';
import { DEFAULT_TIMINGS } from '../../../../../src/transport/tcp/index.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { change, put, remove, voters } from './support.js';

/** A cluster in which n1 and n3 talk through n2. */
async function withTunnel(test: Test, systemLeader: string): Promise<VirtualCluster> {
  const topology = { repair: { auto: true } };
  const cluster = await VirtualCluster.start(test, { hasDisks: true, topology, linkTimings: DEFAULT_TIMINGS });
  // Virtual time skips to the next timer, also while a segment is between two hops.
  test.teardown(cluster.time.scheduler.every(10, () => undefined));
  cluster.network.cut('n1', 'n3');
  await cluster.sleep(5000);
  await cluster.lead(systemLeader, SYSTEM_GROUP);
  return cluster;
}

t.test('the middle of a tunnel that the majority needs is not removed until the link works', async (t) => {
  const cluster = await withTunnel(t, 'n2');
  for (const id of cluster.ids) {
    const refusal = /^would_lose_quorum: .*\(a broken link of n[13] is tunnelled through n2\)$/;
    t.matchStrict(await change(cluster, id, remove('n2')), refusal, `at ${id}`);
  }
  cluster.network.heal('n1', 'n3');
  await cluster.sleep(8000);
  t.equal(await change(cluster, 'n2', remove('n2')), 'ok');
});

t.test('an end of a tunnel is removed, and learns of it', async (t) => {
  const cluster = await withTunnel(t, 'n3');
  t.equal(await change(cluster, 'n2', remove('n3')), 'ok');
  await cluster.until('that n3 knows', () => cluster.node('n3').member.membershipStatus === 'removed');
  t.strictSame([voters(cluster, 'n1'), await put(cluster, 'n1', 'default', 'k')], [['n1,n2'], 'ok']);
});

t.test('a lost disk is rebuilt although its link to the leader is broken', async (t) => {
  const cluster = await withTunnel(t, 'n1');
  t.equal(await put(cluster, 'n1', 'default', 'k'), 'ok');
  await cluster.wipe('n3');
  await cluster.start('n3');
  await cluster.ready();
  t.equal(cluster.node('n3').member.reader.has('k'), true);
});
