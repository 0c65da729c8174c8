import t from 'tap';
import { retryUntil } from '../../fixtures/until.js';
import { heal } from './fault-cluster.js';
import { linkCounters, runningCluster } from './fixture.js';
import { assertLinearizable } from './verify.js';
import { Workload } from './workload.js';

/** What networks do to bytes and connections (rule F3): noticed, counted, and without harm. */

const CLIENTS = 6;

const { cluster, network, prng } = await runningCluster(t, 3);

t.test('bytes one by one, gathered, delayed, throttled: slower, and the same', async (t) => {
  const { closed: before } = await linkCounters(cluster);
  const workload = new Workload({ cluster, prng, clients: CLIENTS });
  workload.start();
  const shapes = {
    'segments of one byte': { segmentBytes: 1 },
    'gathered for 20 ms': { coalesceMs: 20 },
    'delayed by 5 to 25 ms': { delayMs: 5, jitterMs: 20 },
    '200 kB/s': { bytesPerSecond: 200_000 },
  };
  for (const [name, faults] of Object.entries(shapes)) {
    for (const link of network.links) link.setBoth(faults);
    const before = workload.count('ok');
    await retryUntil(`requests, ${name}`, () => workload.count('ok') > before + 40);
    await heal(cluster);
    assertLinearizable(t, await workload.nextEpoch(), name);
  }
  assertLinearizable(t, await workload.stop(), 'afterwards');
  const { closed } = await linkCounters(cluster);
  t.strictSame(closed, before, 'no connection was given up for it');
});

t.test('damaged bytes close the connection, never reach a log, and are counted', async (t) => {
  const workload = new Workload({ cluster, prng, clients: CLIENTS });
  workload.start();
  const flipped = (): number =>
    network.links.reduce((sum, link) => sum + link.counters('forward').flipped + link.counters('backward').flipped, 0);
  for (const link of network.links) link.setBoth({ corruptEveryBytes: 8000 });
  await retryUntil('damage', () => flipped() >= 12);
  await retryUntil('checksums notice it', async () => {
    const { closed } = await linkCounters(cluster);
    return (closed['bad_crc'] ?? 0) + (closed['bad_header'] ?? 0) > 0;
  });
  const during = workload.count('ok');
  await retryUntil('work goes on', () => workload.count('ok') > during + 100);
  await heal(cluster);
  await retryUntil('connections are made again', async () => {
    return (await linkCounters(cluster)).reconnects > 0;
  });
  const { closed, reconnects } = await linkCounters(cluster);
  t.comment(`${flipped()} bits flipped; closed by ${JSON.stringify(closed)}; ${reconnects} reconnects`);
  t.notOk(closed['malformed'] ?? closed['out_of_range'] ?? 0, 'nothing damaged got past the checksums');
  const metrics = await Promise.all(cluster.replicas.map(async ({ http }) => (await fetch(`${http}/metrics`)).text()));
  t.matchStrict(metrics.join('\n'), /kvorum_peer_closed_total\{[^}]*reason="bad_(crc|header)"[^}]*\} [1-9]/);
  assertLinearizable(t, await workload.stop(), 'through damaged links');
});
