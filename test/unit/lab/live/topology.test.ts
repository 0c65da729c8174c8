import t from 'tap';
import { loadTopology } from '../../../../src/config/load.js';
import type { Topology } from '../../../../src/config/topology.js';
import { labTopology, PortAllocator } from '../../../../src/lab/live/topology.js';
import { portsBelowEphemeral } from '../../../cluster/ports.js';
import { exactly } from '../../../fixtures/patterns.js';

function topologyOf(count: number, more: object = {}): Topology {
  const replicas = Array.from({ length: count }, (_, at) => ({
    id: `h${at}`,
    region: 'eu',
    peer: `host${at}.test:7000`,
  }));
  return loadTopology({ text: JSON.stringify({ cluster: 'real', insecureAllowRemote: true, replicas, ...more }) })
    .topology;
}

t.test("nothing of the lab's topology reaches the real cluster", async (t) => {
  const [port = 0] = await portsBelowEphemeral(12);
  const given = topologyOf(3, {
    dataDir: '/srv/real',
    local: ['h1'],
    auth: { password: 'a real password' },
    api: { allowedHosts: ['*'], ui: false },
    keyspaces: { default: { engine: 'lww' } },
  });
  const topology = await labTopology(given, '/tmp/own', new PortAllocator(port));
  t.hasStrict(topology, {
    dataDir: '/tmp/own',
    cluster: 'lab',
    local: ['h0', 'h1', 'h2'],
    replicas: [{ region: 'eu' }],
  });
  t.notMatch(JSON.stringify(topology), /real|\.test|\*/);
  t.ok(topology.api.ui, "the lab's page needs /admin/live");
  const addresses = topology.replicas.flatMap(({ http, peer, redis }) => [http, peer, redis]);
  t.equal(new Set(addresses.map((address) => address?.listen.port)).size, 9);
  t.strictSame([...new Set(addresses.map((address) => address?.listen.host))], ['127.0.0.1']);
  t.strictSame(
    topology.keyspaces.map(({ engine, name }) => `${name} ${engine}`),
    [
      'default lww',
      'lab-raft raft',
      'lab-semisync semisync',
      'lab-causal causal',
      'lab-lww lww',
      'lab-siblings causal',
      'lab-merge lww',
    ],
  );
});

t.test('a topology that the lab cannot run is refused', async (t) => {
  const clashing = { keyspaces: { 'lab-lww': { engine: 'lww' } } };
  for (const [given, message] of [
    [topologyOf(1), /2 to 12 replicas, and the topology has 1/],
    [topologyOf(13), /has 13/],
    [topologyOf(3, clashing), /lab-lww: rename yours/],
  ] as const) {
    await t.rejects(labTopology(given, '/tmp/own', new PortAllocator(65_535)), { code: exactly('usage'), message });
  }
});
