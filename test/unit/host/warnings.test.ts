import t from 'tap';
import { silentLogger } from '../../../src/base/logger.js';
import { Warnings } from '../../../src/host/warnings.js';
import { createMetrics } from '../../../src/observe/metrics.js';
import { startRaft } from '../../fixtures/replica/engine-clusters.js';
import { VirtualCluster } from '../../fixtures/virtual-cluster.js';

t.test('a warning is logged when it begins and when it ends, and is a metric meanwhile', async (t) => {
  const cluster = await startRaft(t);
  const { replica } = await cluster.leader();
  const metrics = createMetrics({ replica: 'n1' });
  t.teardown(() => metrics.close());
  const events: string[] = [];
  const log = (event: string): void => void events.push(event);
  let look = (): void => undefined;
  const heap = { share: 0.9 };
  const warnings = new Warnings({
    replica,
    metrics,
    heap,
    transport: { status: () => [] },
    logger: { debug: log, info: log, warn: log, error: log },
    restarts: 0,
    scheduler: {
      every: (_intervalMs, task) => {
        look = task;
        return () => undefined;
      },
    },
  });
  look();
  look();
  t.hasStrict(warnings.all, [{ name: 'memory_nearly_full' }]);
  t.matchStrict(await metrics.text(), /kvorum_warning\{name="memory_nearly_full",replica="n1"\} 1/);
  heap.share = 0.3;
  look();
  t.strictSame(warnings.all, []);
  t.strictSame(events, ['memory_nearly_full', 'warning_ended']);
});

t.test('only a replica whose topology lacks a keyspace warns of it', async (t) => {
  const cluster = await VirtualCluster.start(t, {
    hasDisks: true,
    topology: { keyspaces: { default: {}, orders: {} } },
  });
  await cluster.sleep(1000);
  const { router } = await cluster.restart('n3', { topology: { keyspaces: { default: {} } } });
  await cluster.until('that n3 holds orders', () => router.keyspace('orders'));
  const metrics = createMetrics({ replica: 'n1' });
  t.teardown(() => metrics.close());
  const found = cluster.running.flatMap(({ id, replica }) => {
    const warnings = new Warnings({
      replica,
      metrics,
      transport: replica.transport,
      logger: silentLogger,
      restarts: 0,
    });
    warnings.close();
    return warnings.all.map(({ detail, name }) => `${id} ${name}: ${detail.split(',')[0]}`);
  });
  t.strictSame(found, ['n3 keyspace_undeclared: the topology lacks keyspace orders']);
});
