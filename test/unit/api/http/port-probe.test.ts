import { Buffer } from 'node:buffer';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import t, { type Test } from 'tap';
import { getAtPort } from '../../../../src/api/http/peers/port-probe.js';
import { assertDefined } from '../../../../src/base/assert.js';
import { loadTopology } from '../../../../src/config/load.js';
import { createCluster } from '../../../../src/host/cluster.js';
import { portsBelowEphemeral } from '../../../cluster/ports.js';
import { CALM, untilReady } from '../../../fixtures/calm.js';
import { TestAuthority } from '../../../fixtures/certificates.js';
import { FakeRouter } from '../../../fixtures/fake-router.js';
import { testDirectory } from '../../../fixtures/test-directory.js';

const TIMEOUT_MS = 30_000;

/** Starts a server in the place of another replica, and returns its URL. */
async function startPeer(t: Test, answer: RequestListener, host = '127.0.0.1'): Promise<string> {
  const server = createServer(answer).listen(0, host);
  await once(server, 'listening');
  t.teardown(() => {
    server.close();
    server.closeAllConnections();
  });
  const { port } = server.address() as AddressInfo;
  return `http://${host.includes(':') ? `[${host}]` : host}:${port}`;
}

t.test('an address of IPv6', async (t) => {
  const base = await startPeer(t, ({ headers }, response) => response.end(headers.host), '::1').catch(() => null);
  if (base === null) return t.plan(0, 'this machine has no IPv6');
  const outcome = await getAtPort(new FakeRouter(), base, '/', TIMEOUT_MS);
  t.hasStrict(outcome, { status: 200, body: Buffer.from(base.slice('http://'.length)) }, 'Host has the brackets');
});

t.test('a response that never ends is a failure', async (t) => {
  const base = await startPeer(t, (_request, response) => response.write('{'));
  t.hasStrict(await getAtPort(new FakeRouter(), base, '/', 50), { failed: 'no answer within 50 ms' });
});

t.test('with mutual TLS and users, a replica is admitted by its certificate and its signature', async (t) => {
  const tls = { ...new TestAuthority(testDirectory(t)).files('all', { name: 'kvorum' }), clients: 'required' };
  const ports = await portsBelowEphemeral(4);
  const replicas = ['n1', 'n2'].map((id, at) => ({
    id,
    peer: `127.0.0.1:${ports[at]}`,
    http: `127.0.0.1:${ports[2 + at]}`,
  }));
  const text = JSON.stringify({ cluster: 'tls', memory: true, replicas, tls, timing: CALM });
  const cluster = await createCluster({ topology: loadTopology({ text }).topology });
  t.teardown(() => cluster.close());
  await untilReady(cluster.nodes);
  const { router } = assertDefined(cluster.nodes[1], 'n2 runs');
  const { users } = assertDefined(router.system, 'a keyspace votes');
  await users.create('root', 'a password of some length', [{ role: 'admin' }]);
  t.hasStrict(await getAtPort(router, `https://127.0.0.1:${ports[2]}`, '/admin/sample', TIMEOUT_MS), { status: 200 });
});
