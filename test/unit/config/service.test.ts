import { readFileSync } from 'node:fs';
import t from 'tap';
import { parse } from 'yaml';
import { loadTopology } from '../../../src/config/load.js';

const read = (file: string): string => readFileSync(`configs/service/${file}`, 'utf8');
const { topology } = loadTopology({ text: read('topology.yaml'), flags: { replica: ['kv-0'] } });

t.test('the topology is valid without --replica', async (t) => {
  t.doesNotThrow(() => loadTopology({ text: read('topology.yaml') }));
});

t.test('each replica of the topology has the name and the address of its container', async (t) => {
  const { services } = parse(read('compose.yaml'), { merge: true });
  t.strictSame(
    Object.keys(services),
    topology.replicas.map(({ id }) => id),
  );
  for (const { id, peer } of topology.replicas) {
    t.strictSame(services[id].command, ['/etc/kvorum/topology.yaml', '--replica', id]);
    t.strictSame(services[id].networks.kv.aliases, [peer.advertise.host]);
    t.ok(services[id].volumes.includes(`${id}:/data`));
  }
});
