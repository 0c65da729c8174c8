import { join } from 'node:path';
import t from 'tap';
import { groupId, replicaId } from '../../../src/base/brand.js';
import type { KvorumError } from '../../../src/base/errors/error.js';
import { silentLogger } from '../../../src/base/logger.js';
import { loadTopology } from '../../../src/config/load.js';
import type { Topology } from '../../../src/config/topology.js';
import { startNode, type ReplicaNode } from '../../../src/host/node.js';
import { groupChecks } from '../../../src/host/readiness.js';
import type { HealthCheck } from '../../../src/replica/router.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { containing, exactly } from '../../fixtures/patterns.js';
import { Caller } from '../../fixtures/replica/caller.js';
import { LocalCluster, type LocalReplica } from '../../fixtures/replica/local-cluster.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { THREAD_CLOCK } from '../../fixtures/thread-clock.js';
import { until } from '../../fixtures/until.js';

const GROUP = `group ${groupId('default', 0)}`;

t.test('a replica that cannot connect to its leader is not ready, and names the address that fails', async (t) => {
  const ports = await portsBelowEphemeral(6);
  const dataDir = join(testDirectory(t), 'data');
  /** As n1's own file has it: the addresses of the others may be wrong there. */
  const topologyOf = (others: number): Topology => {
    const replicas = [0, 1, 2].map((at) => ({
      id: `n${at + 1}`,
      peer: `127.0.0.1:${ports[at === 0 ? 0 : at + others]}`,
    }));
    return loadTopology({ text: JSON.stringify({ cluster: 'c', dataDir, replicas, keyspaces: { default: {} } }) })
      .topology;
  };
  const nodes: ReplicaNode[] = [];
  t.teardown(async () => {
    for (const node of nodes) await node.close();
  });
  const start = async (id: string, topology = topologyOf(0)): Promise<ReplicaNode> => {
    const incarnation = nodes.length + 1;
    const node = await startNode({
      topology,
      replica: replicaId(id),
      incarnation,
      logger: silentLogger,
      clock: THREAD_CLOCK,
    });
    nodes.push(node);
    return node;
  };
  const checkOf = (node: ReplicaNode): HealthCheck | undefined =>
    node.router.readiness().find(({ name }) => name === GROUP);
  const [n1, n2, n3] = [await start('n1'), await start('n2'), await start('n3')];
  for (const node of [n1, n2, n3]) await until('all are ready', () => checkOf(node)?.ok);
  await n1.close();
  await until('another one leads', () => n2.router.defaultKeyspace.leader()?.id !== replicaId('n1'));

  const misled = await start('n1', topologyOf(2));
  const leader = await until('it receives from a leader', () => misled.router.defaultKeyspace.leader());
  const check = await until('its dials have failed', () => {
    const found = checkOf(misled);
    return found?.detail.includes('ECONNREFUSED') ? found : undefined;
  });
  t.equal(check.ok, false);
  const address = `127.0.0.1:${ports[leader.id === 'n2' ? 3 : 4]}`;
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
});

t.test('a replica whose snapshot cannot be stored is not ready, and gives the reason', async (t) => {
  const cluster = await LocalCluster.start({ storage: { checkpointBytes: 256 * 1024, retainBytes: 1024 } });
  t.teardown(() => cluster.close());
  const check = ({ replica }: LocalReplica): HealthCheck | undefined =>
    groupChecks({ replica, links: () => [], joining: () => false, admissionError: () => null })[0];
  const leader = await cluster.leader();
  const away = await cluster.follower();
  await until('it is ready', () => check(away)?.ok);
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
  await until('it has no leader', () => away.member.raft.leader === null);
  t.matchStrict(check(away), { ok: false, detail: /^no leader is known/ });
  cluster.isolate(away.id, false);
  const failed = await until('it has tried', () => {
    const found = check(away);
    return found?.detail.includes('no space') ? found : undefined;
  });
  t.equal(failed.ok, false);
  t.matchStrict(
    failed.detail,
    /^has applied \d+ of \d+ \(leader n\d\); the snapshot that it needs cannot be stored: no space/,
  );
  full = false;
  await until('there is room', () => check(away)?.ok);
  await until('it has everything', () => away.member.appliedIndex === leader.member.appliedIndex);
});
