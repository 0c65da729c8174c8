import t from 'tap';
import { assertDefined } from '../../../../src/base/assert.js';
import { loadTopology } from '../../../../src/config/load.js';
import { createCluster } from '../../../../src/host/cluster.js';
import { portsBelowEphemeral } from '../../../cluster/ports.js';
import { CALM, untilReady } from '../../../fixtures/calm.js';
import { TestAuthority } from '../../../fixtures/certificates.js';
import { testDirectory } from '../../../fixtures/test-directory.js';

t.test('with mutual TLS, a follower reaches both a current and an older leader', async (t) => {
  const tls = { ...new TestAuthority(testDirectory(t)).files('all', { name: 'kvorum' }), clients: 'required' };
  const ports = await portsBelowEphemeral(4);
  const replicas = ['n1', 'n2'].map((id, at) => ({
    id,
    peer: `127.0.0.1:${ports[at]}`,
    http: `127.0.0.1:${ports[2 + at]}`,
  }));
  const keyspaces = { default: { engine: 'semisync', leader: 'n1', writeQuorum: 1, maxLagMs: 60_000 } };
  const text = JSON.stringify({ cluster: 'tls', memory: true, replicas, keyspaces, tls, timing: CALM });
  const cluster = await createCluster({ topology: loadTopology({ text }).topology });
  t.teardown(() => cluster.close());
  await untilReady(cluster.nodes);
  const follower = assertDefined(cluster.nodes[1], 'n2 runs');
  const client = cluster.client(follower);
  t.hasStrict(await client.put('k', 'over the peer link'), { result: 'created' });
  const api = assertDefined(follower.router.peerApi, 'n2 has peers');
  api.isSupportedBy = () => false;
  api.ask = () => t.fail('an older replica does not know the request');
  t.hasStrict(await client.put('k', 'over HTTPS'), { result: 'replaced' });
});
