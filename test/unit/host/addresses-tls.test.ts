import t from 'tap';
import { addressesOf } from '../../cluster/network.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { untilReady } from '../../fixtures/calm.js';
import { TestAuthority } from '../../fixtures/certificates.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { until } from '../../fixtures/until.js';

t.test('a cluster without a system group follows a moved replica, under TLS', async (t) => {
  const authority = new TestAuthority(testDirectory(t));
  // With repair, a new directory that has not met n2 yet would wait for it.
  const settings = { keyspaces: { default: { engine: 'lww' } }, repair: { auto: false } };
  const cluster = await TestCluster.of(t, { hosts: 'this thread', settings });
  const start = (id: string, more = {}): Promise<void> =>
    cluster.start(id, { settings: { tls: authority.files(id), ...more } });
  for (const id of cluster.ids) await start(id);
  await untilReady(cluster.ids.map((id) => cluster.node(id)));
  for (const id of ['n2', 'n3']) await cluster.kill(id);
  const peer = `127.0.0.1:${(await portsBelowEphemeral(1)).join()}`;
  await start('n3', {
    replicas: cluster.network.places.map((place) => ({ ...addressesOf(place), ...(place.id === 'n3' && { peer }) })),
  });
  const [n1, n3] = [cluster.node('n1'), cluster.node('n3')];
  await untilReady([n1, n3]);
  await until('both links', () => n1.replica.transport.isUp(n3.id) && n3.replica.transport.isUp(n1.id));
  t.hasStrict(n1.router.links()[1], { address: peer, connected: true, encrypted: true });
});
