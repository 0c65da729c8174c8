import { readFileSync } from 'node:fs';
import { Ajv } from 'ajv';
import t from 'tap';
import { generateConfigurationDocs } from '../../manual/configuration.js';
import { loadTopology } from '../../../src/config/load.js';
import { environmentName, flagName, parseText } from '../../../src/config/option.js';
import { findOption, OPTIONS, SCOPES } from '../../../src/config/options.js';
import { generateConfigurationSchema, topologySchema } from '../../../src/config/schema.js';
import { isRecord } from '../../../src/config/validate.js';

const SHIPPED = ['local', 'raft', 'lww', 'causal', 'semisync', 'hosts/n1', 'hosts/n2', 'hosts/n3', 'geo'].map(
  (name) => `configs/${name}.yaml`,
);

t.test('generated files are those of the option table', (t) => {
  t.equal(readFileSync('docs/configuration.md', 'utf8'), generateConfigurationDocs());
  t.equal(readFileSync('configs/schema.json', 'utf8'), generateConfigurationSchema());
  t.end();
});

t.test('the schema is one', (t) => {
  const ajv = new Ajv();
  t.ok(ajv.validateSchema(topologySchema()), ajv.errorsText());
  t.end();
});

t.test('environment names and flags are unique', (t) => {
  const variables = OPTIONS.map((spec) => environmentName(spec.path));
  t.equal(new Set(variables).size, OPTIONS.length);
  const flags = OPTIONS.map((spec) => flagName(spec)).filter((flag) => flag !== null);
  t.equal(new Set(flags).size, flags.length);
  t.equal(environmentName('dataDir'), 'KVORUM_DATA_DIR');
  t.equal(environmentName('timing.heartbeatMs'), 'KVORUM_TIMING_HEARTBEAT_MS');
  t.end();
});

t.test('every default is allowed, and the unit stands in the name', (t) => {
  for (const spec of OPTIONS) {
    if (spec.unit === 'ms') t.matchStrict(spec.path, /Ms$/);
    if (spec.unit === 'bytes') t.matchStrict(spec.path, /Bytes$/);
    if (spec.default === undefined || spec.path.includes('*')) continue;
    const text = Array.isArray(spec.default)
      ? spec.default.join(',')
      : JSON.stringify(spec.default).replaceAll('"', '');
    t.strictSame(parseText(spec, text), spec.default, `${spec.path} can be written as text`);
    const replicas = 'replicas: [{ id: n1, peer: 127.0.0.1:7101 }]';
    t.doesNotThrow(() => loadTopology({ text: `cluster: demo\n${replicas}`, flags: { [spec.path]: text } }), spec.path);
  }
  t.end();
});

t.test('the resolved topology holds exactly the sections and options of the table', (t) => {
  const { topology } = loadTopology({ file: 'configs/local.yaml' });
  for (const [name, section] of Object.entries(topology)) {
    if (!isRecord(section)) continue;
    const keys = OPTIONS.filter(({ scope }) => scope === name).map(({ path }) => path.slice(name.length + 1));
    t.strictSame(Object.keys(section), keys, name);
  }
  const sections = Object.keys(topology).filter((name) => name in SCOPES);
  t.strictSame(sections, [
    'timing',
    'limits',
    'storage',
    'raft',
    'session',
    'network',
    'auth',
    'api',
    'redis',
    'repair',
    'supervisor',
    'log',
  ]);
  t.end();
});

t.test('concrete paths find their option', (t) => {
  t.equal(findOption('replicas.n1.peer')?.path, 'replicas.*.peer');
  t.equal(findOption('keyspaces.carts.reads')?.path, 'keyspaces.*.reads');
  t.equal(findOption('replicas.n1'), undefined);
  t.end();
});

for (const file of SHIPPED) {
  t.test(`${file} is valid`, (t) => {
    const { topology, warnings } = loadTopology({ file });
    t.equal(topology.replicas.length, /semisync|geo/.test(file) ? 6 : 3);
    t.equal(topology.defaultKeyspace, 'default');
    const expected = /geo|hosts|semisync/.test(file) ? 1 : 0;
    t.equal(warnings.length, expected, 'the exposure of a real network, or a slow one');
    t.matchStrict(readFileSync(file, 'utf8'), /^# yaml-language-server: \$schema=(\.\.?\/)+schema\.json\n/);
    t.end();
  });
}

t.test('shipped topologies have the promised ports and do not collide', (t) => {
  const seen = SHIPPED.map((file) => loadTopology({ file }).topology);
  t.equal(new Set(seen.slice(0, 6).map(({ cluster }) => cluster)).size, 6, 'clusters have names of their own');
  t.equal(new Set(seen.slice(0, 6).map(({ dataDir }) => dataDir)).size, 6, 'and directories of their own');
  const ports = (at: number) =>
    seen[at]?.replicas.map(({ http, redis, peer }) => [http?.listen.port, redis?.listen.port, peer.listen.port]);
  t.strictSame(
    ports(0),
    [1, 2, 3].map((n) => [8100 + n, 6100 + n, 7100 + n]),
  );
  t.strictSame(
    ports(1),
    [0, 1, 2].map((n) => [8080 + n, 6080 + n, 7080 + n]),
  );
  t.strictSame(
    ports(2),
    [0, 1, 2].map((n) => [8000 + n, 6000 + n, 7000 + n]),
  );
  t.strictSame(
    ports(3),
    [0, 1, 2].map((n) => [8090 + n, 6090 + n, 7090 + n]),
  );
  t.strictSame(
    ports(4),
    [0, 1, 2, 3, 4, 5].map((n) => [8200 + n, 6200 + n, 7200 + n]),
  );
  t.strictSame(
    ports(5),
    Array.from({ length: 3 }, () => [8101, 6101, 7101]),
  );
  t.strictSame(
    ports(8),
    [0, 1, 2, 3, 4, 5].map((n) => [8300 + n, 6300 + n, 7300 + n]),
  );
  t.strictSame(
    seen.slice(5, 8).map(({ local }) => local),
    [['n1'], ['n2'], ['n3']],
  );
  t.end();
});
