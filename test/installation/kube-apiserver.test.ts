import { spawn } from 'node:child_process';
import { generateKeyPairSync, randomUUID, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { eventually, PATIENCE_MS } from '../cluster/eventually.js';
import { portsBelowEphemeral } from '../cluster/ports.js';
import { CHART, Helm, needing, type Manifest } from '../fixtures/helm.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { https } from './pods.js';

type Api = (method: string, path: string, body?: object) => Promise<Manifest>;

/** An API server on loopback. It has neither controllers nor nodes, so it validates and stores, and runs nothing. */
async function startApiServer(t: Test): Promise<{ api: Api; helm: Helm }> {
  const folder = testDirectory(t);
  const start = (program: string, flags: object): void => {
    const log = openSync(join(folder, `${program}.log`), 'w');
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    const child = spawn(program, args, {
      cwd: folder,
      env: { PATH: process.env['PATH'] },
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    const ended = once(child, 'exit');
    t.teardown(async () => {
      child.kill('SIGKILL');
      await ended;
    });
  };
  const [port, ...etcdPorts] = await portsBelowEphemeral(3);
  const [clients, peers] = etcdPorts.map((each) => `http://127.0.0.1:${each}`);
  const token = randomUUID();
  writeFileSync(join(folder, 'tokens.csv'), `${token},test,test,system:masters\n`);
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  writeFileSync(join(folder, 'accounts.key'), privateKey.export({ type: 'pkcs1', format: 'pem' }));
  const server = `https://127.0.0.1:${port}`;
  start('etcd', {
    'listen-client-urls': clients,
    'advertise-client-urls': clients,
    'listen-peer-urls': peers,
    'initial-advertise-peer-urls': peers,
    'initial-cluster': `default=${peers}`,
  });
  start('kube-apiserver', {
    'etcd-servers': clients,
    'bind-address': '127.0.0.1',
    'advertise-address': '127.0.0.1',
    'endpoint-reconciler-type': 'none',
    'secure-port': port,
    'cert-dir': folder,
    'token-auth-file': 'tokens.csv',
    'service-cluster-ip-range': '192.0.2.0/24',
    'service-account-issuer': server,
    'service-account-key-file': 'accounts.key',
    'service-account-signing-key-file': 'accounts.key',
  });
  const ca = join(folder, 'apiserver.crt');
  const api: Api = async (method, path, content) => {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    const { body, status } = await https(
      { host: '127.0.0.1', port, method, path, headers, ca: readFileSync(ca) },
      content,
    );
    if (status >= 300) throw new Error(`${method} ${path}: ${body}`);
    return body.startsWith('{') ? JSON.parse(body) : body;
  };
  await eventually('the start of the API server', 2 * PATIENCE_MS, () => api('GET', '/readyz'));
  const helm = new Helm(folder, {
    clusters: [{ name: 'test', cluster: { server, 'certificate-authority': ca } }],
    users: [{ name: 'test', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    'current-context': 'test',
  });
  return { api, helm };
}

/** Registers a kind of the Prometheus Operator, without its schema. */
async function define(api: Api, kind: string): Promise<void> {
  const [group, plural] = ['monitoring.coreos.com', `${kind.toLowerCase()}s`];
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  const versions = [{ name: 'v1', served: true, storage: true, schema }];
  await api('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: `${plural}.${group}` },
    spec: { group, scope: 'Namespaced', names: { kind, plural }, versions },
  });
  await eventually(kind, PATIENCE_MS, () => api('GET', `/apis/${group}/v1/${plural}`));
}

t.setTimeout(400_000);
const OPTIONS = { ...needing('helm', 'etcd', 'kube-apiserver'), timeout: 400_000 };

t.test('a real API server accepts the chart, and its upgrades', OPTIONS, async (t) => {
  const { api, helm } = await startApiServer(t);
  const shop = '/api/v1/namespaces/shop';
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
  await api('POST', '/api/v1/namespaces', { metadata: { name: 'shop', labels } });
  await api('POST', `${shop}/serviceaccounts`, { metadata: { name: 'default' } });
  for (const kind of ['ServiceMonitor', 'PrometheusRule']) await define(api, kind);
  const install = (...flags: string[]): Promise<string> =>
    helm.run('upgrade', '--install', 'kv', CHART, '--set=monitoring.enabled=true,backup.claimName=backups', ...flags);
  const secrets = (): Promise<Manifest[]> =>
    Promise.all(
      ['auth', 'ca', 'client', 'tls'].map(async (name) => (await api('GET', `${shop}/secrets/kv-${name}`)).data),
    );
  const template = async (): Promise<Manifest> =>
    (await api('GET', '/apis/apps/v1/namespaces/shop/statefulsets/kv')).spec.template;

  t.match(await install(), /STATUS: deployed/);
  const [generated, replica] = [await secrets(), await template()];
  const { items } = await api('GET', '/apis/batch/v1/namespaces/shop/cronjobs');
  for (const { spec } of [replica, ...items.map((job: Manifest) => job.spec.jobTemplate.spec.template)]) {
    const volumes = [...spec.volumes, { name: 'data', persistentVolumeClaim: { claimName: 'data-kv-0' } }];
    const pod = { metadata: { name: 'pod' }, spec: { ...spec, volumes } };
    await t.resolves(api('POST', `${shop}/pods?dryRun=All`, pod), 'the standard "restricted" admits the pod');
  }

  await install(
    '--set=topology.log.level=info,spread.nodes=preferred,spread.zones=required,monitoring.tokenSecret=a,monitoring.labels.b=c',
    '--set=image.pullSecrets={a},nodeSelector.b=c,tolerations[0].key=d,podAnnotations.e=f,backup.restoreArgs={g,--overwrite}',
  );
  t.same(await secrets(), generated, 'an upgrade keeps the Secrets');
  const [before, after] = [replica, await template()].map(({ metadata }) => metadata.annotations['checksum/topology']);
  t.not(after, before, 'a new topology replaces the pods');
  await t.rejects(install('--set=replicas=1'), /replicas must stay 3/);
  for (const fixed of ['topology.cluster=a', 'clusterDomain=a.local', 'ports.peer=7200'])
    await t.rejects(install(`--set=${fixed}`), /must stay/, fixed);

  await helm.run('uninstall', 'kv');
  await install();
  t.same(await secrets(), generated, 'the Secrets outlive the release');

  await api('DELETE', `${shop}/secrets/kv-tls`);
  await install();
  const renewed = (await secrets())[3];
  const certificate = (data: Manifest): X509Certificate => new X509Certificate(Buffer.from(data['tls.crt'], 'base64'));
  t.notSame(renewed, generated[3]);
  t.ok(certificate(renewed).verify(certificate(generated[1]).publicKey), 'the same CA renews a deleted certificate');
  t.same(await template(), replica, 'without a restart');
  await helm.run('rollback', 'kv', '1');
  t.same((await secrets())[3], renewed, 'a rollback keeps the renewed certificate');

  await api('DELETE', `${shop}/secrets/kv-ca`);
  await t.rejects(install(), /does not trust kv-ca/);
});
