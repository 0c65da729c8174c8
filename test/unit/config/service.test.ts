import { readFileSync } from 'node:fs';
import t from 'tap';
import { parse, parseAllDocuments } from 'yaml';
import { loadTopology } from '../../../src/config/load.js';

interface Port {
  readonly name: string;
  readonly port?: number;
  readonly containerPort?: number;
}
interface Resource {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  // oxlint-disable-next-line typescript/no-explicit-any -- As Kubernetes defines it: a test of each field fails where it is missing.
  readonly spec: any;
}

const read = (file: string): string => readFileSync(`configs/service/${file}`, 'utf8');
const { topology } = loadTopology({ text: read('topology.yaml'), flags: { replica: ['kv-0'] } });
const resources = parseAllDocuments(read('kubernetes.yaml')).map((document) => document.toJS() as Resource);
const [set] = resources.filter(({ kind }) => kind === 'StatefulSet') as [Resource];

t.test('each replica of the topology has the name, the address and the ports of its pod', async (t) => {
  const { replicas, serviceName, template } = set.spec;
  const ports = Object.fromEntries(
    template.spec.containers[0].ports.map(({ name, containerPort }: Port) => [name, containerPort]),
  );
  const pods = Array.from({ length: replicas }, (_, at) => `${set.metadata.name}-${at}`);
  t.same(
    topology.replicas.map(({ id }) => id),
    pods,
  );
  for (const { id, ...listeners } of topology.replicas)
    for (const name of ['peer', 'http', 'redis'] as const)
      t.has(listeners[name], {
        listen: { host: '0.0.0.0', port: ports[name] },
        advertise: { host: `${id}.${serviceName}`, port: ports[name] },
      });
  const headless = resources.find(({ metadata }) => metadata.name === serviceName);
  t.has(headless?.spec, { clusterIP: 'None', publishNotReadyAddresses: true });
  for (const { kind, spec } of resources) {
    if (kind === 'Service') for (const { name, port } of spec.ports as Port[]) t.equal(port, ports[name]);
    t.has(spec.selector.matchLabels ?? spec.selector, template.metadata.labels, `${kind} selects the pods`);
  }
});

t.test('a namespace with the Pod Security Standard "restricted" takes the pods', async (t) => {
  const { containers, securityContext } = set.spec.template.spec;
  t.has(securityContext, { runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } });
  t.has(containers[0].securityContext, { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } });
});

t.test('each replica of the topology has the name and the address of its container', async (t) => {
  const { services } = parse(read('compose.yaml'), { merge: true });
  t.same(
    Object.keys(services),
    topology.replicas.map(({ id }) => id),
  );
  for (const { id, peer } of topology.replicas) {
    t.same(services[id].command, ['/etc/kvorum/topology.yaml', '--replica', id]);
    t.same(services[id].networks.kv.aliases, [peer.advertise.host]);
    t.ok(services[id].volumes.includes(`${id}:/data`));
  }
});
