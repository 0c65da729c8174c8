import type { Test } from 'tap';
import { silentLogger } from '../../src/base/logger.js';
import { loadTopology } from '../../src/config/load.js';
import { Launcher } from '../../src/host/launcher.js';
import type { SupervisedReplica } from '../../src/host/supervisor.js';
import { CALM } from '../fixtures/calm.js';
import { until } from '../fixtures/until.js';
import { TestCluster } from './test-cluster.js';

/** Runs three replicas under the product's launcher, a thread each, so that a test can kill a thread and see it restarted. */
export async function launch(t: Test, timing: object = CALM): Promise<{ cluster: TestCluster; launcher: Launcher }> {
  const cluster = await TestCluster.of(t, { hosts: 'one process', settings: { timing } });
  const { topology } = loadTopology({ file: cluster.file('n1'), env: {}, flags: {} });
  const launcher = new Launcher({ topology, logger: silentLogger });
  t.teardown(() => launcher.stop());
  await launcher.start();
  return { cluster, launcher };
}

/** Waits for the replica that leads the default keyspace, which need not lead the system group. */
export function leaderOf({ replicas }: Launcher): Promise<SupervisedReplica> {
  return until('a leader', () => [...replicas.values()].find(({ roles }) => roles.get('default/0')?.role === 'leader'));
}
