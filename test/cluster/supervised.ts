import type { Test } from 'tap';
import { silentLogger } from '../../src/base/logger.js';
import { loadTopology } from '../../src/config/load.js';
import { Launcher } from '../../src/host/launcher.js';
import { CALM } from '../fixtures/calm.js';
import { TestCluster } from './test-cluster.js';

/** Runs three replicas under the product's launcher, a thread each, so that a test can kill a thread and see it restarted. */
export async function launch(t: Test, timing: object = {}): Promise<{ cluster: TestCluster; launcher: Launcher }> {
  const cluster = await TestCluster.of(t, { hosts: 'one process', settings: { timing: { ...CALM, ...timing } } });
  const { topology } = loadTopology({ file: cluster.file('n1'), env: {}, flags: {} });
  const launcher = new Launcher({ topology, logger: silentLogger });
  t.teardown(() => launcher.stop());
  await launcher.start();
  return { cluster, launcher };
}
