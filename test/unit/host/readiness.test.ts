import t from 'tap';
import { groupId } from '../../../src/base/brand.js';
import type { KvorumError } from '../../../src/base/errors/error.js';
import { groupChecks } from '../../../src/host/readiness.js';
import type { HealthCheck } from '../../../src/replica/router.js';
import { containing, exactly } from '../../fixtures/patterns.js';
import { Caller } from '../../fixtures/replica/caller.js';
import { startRaft } from '../../fixtures/replica/engine-clusters.js';
import { VirtualCluster, type VirtualNode } from '../../fixtures/virtual-cluster.js';
import { add, change, put, remove, REPLICAS, settle } from '../replica/control/members/support.js';

const GROUP = `group ${groupId('default', 0)}`;

t.test('a replica that cannot compare its log with the leader follows none, and names the addresses', async (t) => {
  const cluster = await VirtualCluster.start(t, { hasDisks: true });
  const replicas = [{}, { peer: '127.0.0.1:12' }, { peer: '127.0.0.1:13' }];
  const { router } = await cluster.restart('n1', { topology: { replicas } });
  await cluster.sleep(5000);
  t.matchStrict(
    router.readiness().find(({ name }) => name === GROUP),
    { ok: false, detail: /^no leader is known: no connection to n2 at 127\.0\.0\.1:12 / },
  );
});

t.test(
  'a replica in memory that cannot connect to its leader is not ready, and names the address that fails',
  async (t) => {
    // The server's default timing. With longer election timeouts, the read ends as `read_timeout` before it is refused.
    const timing = { tickMs: 10, heartbeatMs: 50, electionTimeoutMs: [150, 300] };
    const cluster = await VirtualCluster.start(t, { topology: { timing } });
    const checkOf = (node: VirtualNode): HealthCheck | undefined =>
      node.router.readiness().find(({ name }) => name === GROUP);
    await cluster.stop('n1');
    await cluster.leader();

    // The file of n1 has wrong addresses of the others.
    const replicas = [{}, { peer: '127.0.0.1:12' }, { peer: '127.0.0.1:13' }];
    const misled = await cluster.start('n1', { topology: { replicas } });
    const leader = await cluster.until('it receives from a leader', () => misled.router.defaultKeyspace.leader());
    const check = await cluster.until('its dials have failed', () => {
      const found = checkOf(misled);
      return found?.detail.includes('ECONNREFUSED') ? found : undefined;
    });
    t.equal(check.ok, false);
    const address = `127.0.0.1:${leader.id === 'n2' ? 12 : 13}`;
    t.matchStrict(
      check.detail,
      containing(
        `receives from the leader ${leader.id}, but cannot connect to it: no connection to ${leader.id} at ${address}`,
      ),
    );
    const refused = await new Promise((resolve) => {
      const onError = (_token: number, error: KvorumError): void => resolve(error);
      misled.router.defaultKeyspace.read('linearizable', { onError, onReadable: () => resolve(null) }, 0);
    });
    t.matchStrict(refused, {
      code: exactly('no_leader'),
      message: containing(`n1 cannot reach the leader ${leader.id}. Use another replica`),
    });
  },
);

t.test('a replica whose snapshot cannot be stored is not ready, and gives the reason', async (t) => {
  const cluster = await startRaft(t, { storage: { checkpointBytes: 256 * 1024, retainBytes: 1024 } });
  const check = ({ replica }: VirtualNode): HealthCheck | undefined =>
    groupChecks({ replica, links: () => [], joining: () => false, admissionError: () => null })[0];
  const leader = await cluster.leader();
  const away = await cluster.follower();
  await cluster.until('it is ready', () => check(away)?.ok);
  cluster.isolate(away.id);
  const store = away.storage.checkpoint(groupId('default', 0));
  let full = true;
  const openInstall = store.openInstall.bind(store);
  store.openInstall = () => {
    if (full) throw new Error('no space left on device');
    return openInstall();
  };
  const caller = new Caller();
  for (let at = 0; leader.member.raft.firstIndex <= away.member.raft.lastIndex + 1; at++) {
    await caller.put(leader.keyspace, `k${at}`, 'v'.repeat(16 * 1024));
  }
  await cluster.until('it has no leader', () => away.member.raft.leader === null);
  t.matchStrict(check(away), { ok: false, detail: /^no leader is known/ });
  cluster.isolate(away.id, false);
  const failed = await cluster.until('it has tried', () => {
    const found = check(away);
    return found?.detail.includes('no space') ? found : undefined;
  });
  t.equal(failed.ok, false);
  t.matchStrict(
    failed.detail,
    /^has applied \d+ of \d+ \(leader n\d\); the snapshot that it needs cannot be stored: no space/,
  );
  full = false;
  await cluster.until('there is room', () => check(away)?.ok);
  await cluster.until('it has everything', () => away.member.appliedIndex === leader.member.appliedIndex);
});

t.test('a removed replica whose groups have never begun says that it was removed', async (t) => {
  const topology = { replicas: REPLICAS, repair: { auto: false } };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology });
  await cluster.start('n4');
  t.equal(await change(cluster, 'n1', add('n4')), 'ok');
  await settle(cluster, 'n1');
  await cluster.wipe('n4');
  await cluster.start('n4');
  await cluster.sleep(1000);
  await cluster.stop('n4');
  t.equal(await change(cluster, 'n1', remove('n4')), 'ok');
  await settle(cluster, 'n1');

  const { replica, router } = await cluster.start('n4');
  await cluster.until('the refusal', () => replica.cluster.ownStatus === 'removed');
  t.strictSame(router.readiness().find(({ name }) => name === GROUP)?.detail, 'removed from the cluster');
  t.equal(await put(cluster, 'n4', 'default', 'k'), 'not_member');
});

t.test('a follower without a leader advises a promotion only if that is manual', async (t) => {
  for (const promotion of ['manual', 'auto']) {
    const keyspaces = { default: { engine: 'semisync', leader: 'n1', writeQuorum: 1, promotion } };
    const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { keyspaces } });
    const check = (): HealthCheck | undefined =>
      cluster
        .node('n2')
        .router.readiness()
        .find(({ name }) => name === GROUP);
    await cluster.until('readiness', () => check()?.ok);
    cluster.isolate('n2');
    await cluster.until('no leader', () => check()?.detail.startsWith('no leader is known'));
    t.equal(
      check()?.detail.endsWith('`kvorum leader transfer --to <follower> --keyspace default`'),
      promotion === 'manual',
      promotion,
    );
  }
});
