import t from 'tap';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import { METRICS } from '../../../src/observe/catalogue.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { CALM, untilReady } from '../../fixtures/calm.js';
import { TestAuthority } from '../../fixtures/certificates.js';
import { alerts, shown, tiles } from '../../fixtures/monitoring.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { retryUntil } from '../../fixtures/until.js';

t.test('alerts and dashboard use metrics that there are, with labels that they have', async (t) => {
  t.ok(shown.length > 10 && alerts.length > 5);
  for (const expression of [...shown, ...alerts]) {
    for (const [, name = '', selector = ''] of expression.matchAll(/(kvorum_[a-z_]+)(?:\{([^}]*)\})?/g)) {
      const metric = METRICS[name.replace(/_bucket$/, '') as keyof typeof METRICS];
      t.ok(metric, `${name} is in the catalogue`);
      const labels = ['replica', ...metric.labels] as readonly string[];
      for (const [, label = ''] of selector.matchAll(/([a-z]+)=/g))
        t.ok(labels.includes(label), `${name} has ${label}`);
    }
  }
});

t.test('tiles use instant queries: the last value of a range shows a dead replica as ready', async (t) => {
  t.strictSame(new Set(tiles.map(({ instant }) => instant)), new Set([true]));
});

t.test('each of these metrics is in /metrics of a running cluster', async (t) => {
  const folder = testDirectory(t);
  const until = new Date(Date.now() + 5 * 24 * 3_600_000); // There is no kvorum_warning without a warning.
  const files = new TestAuthority(folder).files('all', { name: 'kvorum', until });
  const ports = await portsBelowEphemeral(6);
  const replicas = ['n1', 'n2', 'n3'].map((id) => {
    return { id, peer: `127.0.0.1:${ports.pop()}`, http: `127.0.0.1:${ports.pop()}` };
  });
  const keyspaces = {
    default: { engine: 'raft', maxBytes: 1_000_000, eviction: 'allkeys-lru' },
    feed: { engine: 'semisync', leader: 'n1' },
    likes: { engine: 'lww' },
  };
  const tls = { ...files, http: { accept: 'both' } };
  const text = JSON.stringify({ cluster: 'metrics', dataDir: folder, replicas, keyspaces, tls, timing: CALM });
  await using cluster = await createCluster({ topology: loadTopology({ text }).topology });
  await untilReady(cluster.nodes);
  const urls = replicas.map(({ http }) => `http://${http}`);
  await (await fetch(`${urls[0]}/kv/k?consistency=none`)).text(); // It is refused, which is counted as well.
  const body = JSON.stringify({ target: '/archive', writer: 'w', reports: 0 });
  const headers = { 'content-type': 'application/json' };
  await retryUntil('a report of an archiver', async () => {
    const response = await fetch(`${urls[0]}/admin/archive/report`, { method: 'POST', headers, body });
    return (await response.text()).includes('granted');
  });
  const names = [...shown, ...alerts].join().match(/kvorum_[a-z_]+/g) ?? [];
  const missing = new Set(names);
  await retryUntil('all of them', async () => {
    for (const url of urls) {
      const lines = await (await fetch(`${url}/metrics`)).text();
      for (const [, name = ''] of lines.matchAll(/^(\w+)[{ ]/gm)) missing.delete(name);
    }
    if (missing.size > 0) throw new Error([...missing].join());
    return true;
  });
  t.equal(missing.size, 0);
});
