import { once } from 'node:events';
import { connect as connectTls } from 'node:tls';
import t from 'tap';
import { loadTopology } from '../../../src/config/load.js';
import type { Topology } from '../../../src/config/topology.js';
import { createCluster } from '../../../src/host/cluster.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { CALM, untilReady } from '../../fixtures/calm.js';
import { TestAuthority } from '../../fixtures/certificates.js';
import { testDirectory } from '../../fixtures/test-directory.js';

async function topologyWith(tls: object): Promise<Topology> {
  const ports = await portsBelowEphemeral(9);
  const address = (at: number): string => `127.0.0.1:${ports[at]}`;
  const replicas = [0, 1, 2].map((at) => ({
    id: `n${at + 1}`,
    peer: address(at * 3),
    http: address(at * 3 + 1),
    redis: address(at * 3 + 2),
  }));
  return loadTopology({ text: JSON.stringify({ cluster: 'tls', memory: true, replicas, tls, timing: CALM }) }).topology;
}

t.test('a cluster serves over TLS alone, and its replicas speak it with each other', async (t) => {
  const authority = new TestAuthority(testDirectory(t));
  // One process, so one certificate for the three: its host names decide.
  const files = authority.files('all', { name: 'kvorum' });
  await using cluster = await createCluster({ topology: await topologyWith({ ...files, clients: 'required' }) });
  await untilReady(cluster.nodes);
  using client = cluster.client();
  await client.put('x', '1');
  t.equal((await client.get('x'))?.value, '1');
  const status = await client.status();
  t.strictSame(
    status.links.map(({ connected, encrypted }) => [connected, encrypted]),
    [
      [true, true],
      [true, true],
    ],
  );
  t.matchStrict(status.replicas[0]?.http, /^https:/);
  const [host = '', port = ''] = (cluster.nodes[0]?.endpoints.redis ?? '').split(':');
  const { cert, key } = authority.issue('app', { purpose: 'client', hosts: [] });
  const redis = connectTls({ host, port: Number(port), ca: authority.pem, cert, key });
  await once(redis, 'secureConnect');
  redis.write('GET x\r\n');
  const [answer] = (await once(redis, 'data')) as [Buffer];
  t.equal(answer.toString(), '$1\r\n1\r\n');
  redis.end();
  await once(redis, 'close');
});
