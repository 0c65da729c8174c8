import t from 'tap';
import { silentLogger } from '../../../src/base/logger.js';
import { performance } from '../../../src/base/timers.js';
import { Warnings } from '../../../src/host/warnings.js';
import { createMetrics } from '../../../src/observe/metrics.js';
import { startRaft } from '../../fixtures/replica/engine-clusters.js';
import { VirtualCluster } from '../../fixtures/virtual-cluster.js';
import { add, change, found, remove } from '../replica/control/members/support.js';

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
  const shown = cluster.running.flatMap(({ id, replica }) => {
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
  t.strictSame(shown, ['n3 keyspace_undeclared: the topology lacks keyspace orders']);
});

t.test('only members warn of unreachable peers, and only of members', async (t) => {
  const cluster = await found(t);
  const metrics = createMetrics({ replica: 'n1' });
  t.teardown(() => metrics.close());
  const polls: (() => void)[] = [];
  const every = (_intervalMs: number, poll: () => void): (() => void) => {
    polls.push(poll);
    return () => undefined;
  };
  const all = ['n1', 'n3'].map((id) => {
    const { replica } = cluster.node(id);
    return new Warnings({
      replica,
      metrics,
      transport: replica.transport,
      logger: silentLogger,
      restarts: 0,
      scheduler: { every },
    });
  });
  const peers = (): string[] => all.map((warnings) => warnings.all.flatMap(({ peer }) => peer ?? []).join());
  cluster.isolate('n3');
  await cluster.sleep(1000);
  for (const nowMs of [0, 20_000]) {
    const now = t.capture(performance, 'now', () => nowMs);
    for (const poll of polls) poll();
    now.restore();
  }
  t.strictSame(peers(), ['n3', 'n1,n2'], 'n4 and n5 are only listed');
  t.equal(await change(cluster, 'n1', remove('n3')), 'ok');
  cluster.isolate('n3', false);
  await cluster.until('the refusal', () => cluster.node('n3').replica.departure.stage === 'removed');
  t.strictSame(peers(), ['', '']);
});

t.test('an added host that never answers is unreachable once it is overdue', async (t) => {
  const timing = { tickMs: 250, heartbeatMs: 500, electionTimeoutMs: [4000, 8000], diskStallMs: 20_000 };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { replicas: 1, timing } });
  const metrics = createMetrics({ replica: 'n1' });
  t.teardown(() => metrics.close());
  let poll = (): void => undefined;
  const every = (_intervalMs: number, task: () => void): (() => void) => {
    poll = task;
    return () => undefined;
  };
  const { replica } = cluster.node('n1');
  const { transport } = replica;
  const warnings = new Warnings({
    replica,
    metrics,
    transport,
    logger: silentLogger,
    restarts: 0,
    scheduler: { every },
  });
  const namesAfter = async (ms: number): Promise<string[]> => {
    await cluster.sleep(ms);
    const now = t.capture(performance, 'now', () => cluster.nowMs);
    poll();
    now.restore();
    return warnings.all.flatMap(({ name, peer }) => (peer === 'n4' ? name : []));
  };
  await change(cluster, 'n1', add('n4'), null);
  t.strictSame([await namesAfter(1000), await namesAfter(170_000)], [[], []]);
  await namesAfter(20_000);
  t.strictSame(await namesAfter(20_000), ['peer_unreachable']);
});
