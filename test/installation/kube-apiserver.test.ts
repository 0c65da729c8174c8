import { X509Certificate } from 'node:crypto';
import t from 'tap';
import { CHART, needing, type Manifest } from '../fixtures/helm.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil } from '../fixtures/until.js';
import { startApiServer, type Api } from './api-server.js';

/** Registers a kind of the Prometheus Operator, without its schema. */
async function define(api: Api, kind: string): Promise<void> {
  const [group, plural] = ['monitoring.coreos.com', `${kind.toLowerCase()}s`];
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  const versions = [{ name: 'v1', served: true, storage: true, schema }];
  await api('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: `${plural}.${group}` },
    spec: { group, scope: 'Namespaced', names: { kind, plural }, versions },
  });
  await retryUntil(kind, () => api('GET', `/apis/${group}/v1/${plural}`));
}

t.setTimeout(400_000);
const OPTIONS = { ...needing('helm', 'etcd', 'kube-apiserver'), timeout: 400_000 };

t.test('a real API server accepts the chart, and its upgrades', OPTIONS, async (t) => {
  const { api, helm } = await startApiServer(t, testDirectory(t));
  const shop = '/api/v1/namespaces/shop';
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
  await api('POST', '/api/v1/namespaces', { metadata: { name: 'shop', labels } });
  await api('POST', `${shop}/serviceaccounts`, { metadata: { name: 'default' } });
  for (const kind of ['ServiceMonitor', 'PrometheusRule']) await define(api, kind);
  const install = (...flags: string[]): Promise<string> =>
    helm.run(
      'upgrade',
      '--install',
      'kv',
      CHART,
      '--set=monitoring.enabled=true,backup.claimName=backups,archive.claimName=archive',
      ...flags,
    );
  const secrets = (): Promise<Manifest[]> =>
    Promise.all(
      ['auth', 'ca', 'client', 'tls'].map(async (name) => (await api('GET', `${shop}/secrets/kv-${name}`)).data),
    );
  const template = async (): Promise<Manifest> =>
    (await api('GET', '/apis/apps/v1/namespaces/shop/statefulsets/kv')).spec.template;

  t.matchStrict(await install(), /STATUS: deployed/);
  const [generated, replica] = [await secrets(), await template()];
  const { items } = await api('GET', '/apis/batch/v1/namespaces/shop/cronjobs');
  const archiver = (await api('GET', '/apis/apps/v1/namespaces/shop/deployments/kv-archive')).spec.template;
  for (const { spec } of [replica, archiver, ...items.map((job: Manifest) => job.spec.jobTemplate.spec.template)]) {
    const volumes = [...spec.volumes, { name: 'data', persistentVolumeClaim: { claimName: 'data-kv-0' } }];
    const pod = { metadata: { name: 'pod' }, spec: { ...spec, volumes } };
    await t.resolves(api('POST', `${shop}/pods?dryRun=All`, pod), 'the standard "restricted" admits the pod');
  }

  await install(
    '--set=topology.log.level=info,spread.nodes=preferred,spread.zones=required,monitoring.tokenSecret=a,monitoring.labels.b=c',
    '--set=image.pullSecrets={a},nodeSelector.b=c,tolerations[0].key=d,podAnnotations.e=f,backup.restoreArgs={g,--overwrite}',
  );
  t.strictSame(await secrets(), generated, 'an upgrade keeps the Secrets');
  const [before, after] = [replica, await template()].map(({ metadata }) => metadata.annotations['checksum/topology']);
  t.not(after, before, 'a new topology replaces the pods');
  await t.rejects(install('--set=replicas=1,topology.keyspaces.default.engine=lww'), /replicas must stay 3/);
  for (const fixed of ['topology.cluster=a', 'clusterDomain=a.local', 'ports.peer=7200'])
    await t.rejects(install(`--set=${fixed}`), /must stay/, fixed);

  await helm.run('uninstall', 'kv');
  await install();
  t.strictSame(await secrets(), generated, 'the Secrets outlive the release');

  await api('DELETE', `${shop}/secrets/kv-tls`);
  await install();
  const renewed = (await secrets())[3];
  const certificate = (data: Manifest): X509Certificate => new X509Certificate(Buffer.from(data['tls.crt'], 'base64'));
  t.strictNotSame(renewed, generated[3]);
  t.ok(certificate(renewed).verify(certificate(generated[1]).publicKey), 'the same CA renews a deleted certificate');
  t.strictSame(await template(), replica, 'without a restart');
  await helm.run('rollback', 'kv', '1', '--no-hooks');
  t.strictSame((await secrets())[3], renewed, 'a rollback keeps the renewed certificate');

  await api('DELETE', `${shop}/secrets/kv-ca`);
  await t.rejects(install(), /does not trust kv-ca/);
});

t.test('an upgrade that names no size keeps the installed one', OPTIONS, async (t) => {
  const { api, helm } = await startApiServer(t, testDirectory(t));
  await api('POST', '/api/v1/namespaces', { metadata: { name: 'shop' } });
  const size = async (...flags: string[]): Promise<unknown> => {
    await helm.run('upgrade', '--install', 'kv', CHART, '--no-hooks', ...flags);
    return (await api('GET', '/apis/apps/v1/namespaces/shop/statefulsets/kv')).spec.replicas;
  };
  t.equal(await size(), 3);
  t.equal(await size('--set=replicas=5'), 5);
  t.equal(await size('--set=image.tag=next'), 5);
  t.equal(await size('--set=replicas=3'), 3);
});
