import t from 'tap';
import { Warnings } from '../../../src/host/warnings.js';
import { createMetrics } from '../../../src/observe/metrics.js';
import { startRaft } from '../../fixtures/replica/engine-clusters.js';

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
