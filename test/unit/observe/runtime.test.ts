import t from 'tap';
import type { MetricSink } from '../../../src/observe/metrics.js';
import { observeRuntime } from '../../../src/observe/runtime.js';

t.test('every scraper sees the same stall of the event loop, until it is long ago', async (t) => {
  let turn = (): void => undefined;
  const probe = observeRuntime({
    every: (_intervalMs, task) => {
      turn = task;
      return () => undefined;
    },
  });
  t.teardown(() => probe.close());
  const worst = (): number => {
    let seconds = -1;
    const set = (name: string, value: number, labels?: { readonly stat?: string }): void => {
      if (name === 'kvorum_event_loop_lag_seconds' && labels?.stat === 'max') seconds = value;
    };
    probe.collect({ set } as MetricSink);
    return seconds;
  };
  for (const lagMs of [-0.5, 3000, 1]) probe.onLag(lagMs);
  t.ok(worst() > 2, 'the first scraper');
  t.ok(worst() > 2, 'the second');
  turn();
  t.ok(worst() > 2, 'and the next time');
  turn();
  probe.onLag(1);
  t.ok(worst() < 2, 'the newer windows have not seen it');
});

t.test('a stall right before a reset does not count, although no sample has shown it yet', async (t) => {
  const probe = observeRuntime();
  t.teardown(() => probe.close());
  probe.reset();
  probe.onLag(300_000);
  t.ok(probe.blockedMs() < 200_000);
});
