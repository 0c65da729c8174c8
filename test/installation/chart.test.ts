import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { parse } from 'yaml';
import { loadTopology } from '../../src/config/load.js';
import { VERSION } from '../../src/version.js';
import { portsBelowEphemeral } from '../cluster/ports.js';
import { CALM } from '../fixtures/calm.js';
import { CHART, find, Helm, needing, secretValue, type Manifest } from '../fixtures/helm.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil } from '../fixtures/until.js';
import { https, Pods } from './pods.js';

t.setTimeout(300_000);
const WITH_HELM = { ...needing('helm'), timeout: 240_000 };
const EVERYTHING = '--set=monitoring.enabled=true,backup.claimName=backups,archive.claimName=archive';
const OWN_SECRETS = '--set=tls.existingSecret=a,tls.existingClientSecret=b,auth.existingSecret=c';
const read = (file: string): string => readFileSync(join(CHART, file), 'utf8');

t.test('the chart has the version and the alerts of the package', async (t) => {
  t.hasStrict(parse(read('Chart.yaml')), { version: VERSION, appVersion: VERSION });
  // Helm reads no file outside a chart, and npm packs no symbolic link.
  t.equal(read('files/alerts.yaml'), read('../monitoring/alerts.yaml'), 'files/alerts.yaml is a copy');
});

t.test('it passes helm lint, and refuses wrong values', WITH_HELM, async (t) => {
  const helm = new Helm(testDirectory(t));
  t.matchStrict(await helm.run('lint', '--strict', CHART, EVERYTHING), /0 chart\(s\) failed/);
  for (const wrong of ['replicas=2', 'backup.keep=0', 'replcas=3', 'topology.auth.password=in-the-clear']) {
    await t.rejects(helm.render(`--set=${wrong}`), /specifications of the schema/, wrong);
  }
  await t.rejects(helm.render('--set=tls.existingSecret=a'), /Set both/);
  await t.rejects(helm.render('--set=tls.extraNames={192.0.2.1}'), /takes host names/);
  await t.rejects(helm.render('--set=topology.keyspaces.jobs.engine=raft'), /Set topology.keyspaces.jobs.database/);
  await t.resolves(helm.render('--set=topology.keyspaces.jobs.database=2,tls.extraNames={kv.example}'));
});

t.test('the readiness probe can name keyspaces', WITH_HELM, async (t) => {
  const manifests = await new Helm(testDirectory(t)).render(OWN_SECRETS, '--set=readinessKeyspaces={likes,carts}');
  const [container] = find(manifests, 'StatefulSet').spec.template.spec.containers;
  t.equal(container.readinessProbe.httpGet.path, '/readyz?keyspace=likes,carts');
});

t.test('as a dependency it takes a name of its own, and it can listen on IPv6', WITH_HELM, async (t) => {
  const values = '--set=enabled=true,fullnameOverride=store';
  const manifests = await new Helm(testDirectory(t)).render(EVERYTHING, OWN_SECRETS, values);
  t.notMatch(JSON.stringify(manifests), /\bkv\b/);
  const { topology } = loadTopology({ text: find(manifests, 'ConfigMap', 'store-topology').data['topology.yaml'] });
  t.hasStrict(topology.replicas[0], { id: 'store-0', peer: { listen: { host: '*' } } });
});

t.test("its Service can keep a client's connections together", WITH_HELM, async (t) => {
  const manifests = await new Helm(testDirectory(t)).render(EVERYTHING, OWN_SECRETS, '--set=sessionAffinity=ClientIP');
  t.hasStrict(find(manifests, 'Service', 'kv').spec, { sessionAffinity: 'ClientIP' });
});

t.test('its manifests fit together', WITH_HELM, async (t) => {
  const helm = new Helm(testDirectory(t));
  const closed = '--set-json=networkPolicy.clients=[],networkPolicy.scrapers=[]';
  const manifests = await helm.render(EVERYTHING, OWN_SECRETS, closed, '--set=replicas=5,monitoring.tokenSecret=d');
  const { serviceName, template } = find(manifests, 'StatefulSet').spec;
  const { labels } = template.metadata;
  t.notOk(manifests.some(({ kind }) => kind === 'Secret'));
  t.strictSame(
    template.spec.volumes.flatMap(({ secret }: Manifest) => secret?.secretName ?? []),
    ['c', 'b', 'a'],
  );
  t.hasStrict(template.spec.securityContext, { runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } });
  t.hasStrict(template.spec.containers[0].securityContext, {
    allowPrivilegeEscalation: false,
    capabilities: { drop: ['ALL'] },
  });

  const { topology } = loadTopology({ text: find(manifests, 'ConfigMap', 'kv-topology').data['topology.yaml'] });
  t.equal(topology.replicas.length, 5);
  t.equal(topology.auth.openMetrics, false);
  const headless = find(manifests, 'Service', serviceName);
  t.hasStrict(headless.spec, { clusterIP: 'None', publishNotReadyAddresses: true });
  for (const { spec } of [headless, find(manifests, 'Service')]) {
    t.strictSame(spec.selector, labels);
    for (const { name, port } of spec.ports)
      t.hasStrict(topology.replicas[0], { [name]: { listen: { host: '*', port } } });
  }
  t.hasStrict(headless.metadata.labels, find(manifests, 'ServiceMonitor').spec.selector.matchLabels);
  t.strictSame(find(manifests, 'PodDisruptionBudget').spec, { maxUnavailable: 1, selector: { matchLabels: labels } });

  const job = find(manifests, 'CronJob', 'kv-backup').spec.jobTemplate.spec.template.metadata.labels;
  t.notHasStrict(job, labels, 'no Service selects a backup');
  const [peers, clients, ...others] = find(manifests, 'NetworkPolicy').spec.ingress;
  t.strictSame(peers, { ports: [{ port: 7101 }], from: [{ podSelector: { matchLabels: labels } }] });
  for (const pod of [job, labels]) t.hasStrict(pod, clients.from[0].podSelector.matchLabels);
  t.strictSame([clients.from.length, others], [1, []], 'empty lists admit nobody');

  const scope = 'namespace="shop",service="kv-peers"';
  const alerts = find(manifests, 'PrometheusRule').spec;
  for (const rule of alerts.groups[0].rules) {
    t.notMatch(rule.expr, /\b(up|kvorum_\w+)\b(?!\{namespace)/, `${rule.alert} sees only this release`);
    rule.expr = rule.expr.replaceAll(`{${scope}}`, '').replaceAll(`${scope},`, '');
  }
  t.hasStrict(alerts, parse(read('../monitoring/alerts.yaml')));
});

t.test('it runs the archiver on request, for a bucket or a volume', WITH_HELM, async (t) => {
  const helm = new Helm(testDirectory(t));
  for (const off of [[], ['--set=archive=null']]) {
    t.notOk((await helm.render(OWN_SECRETS, ...off)).some(({ kind }) => kind === 'Deployment'));
  }
  const bucket = '--set=archive.target=s3://b/shop,archive.keep=30d,archive.replicas=2';
  const manifests = await helm.render(
    OWN_SECRETS,
    bucket,
    '--set=archive.existingSecret=s3,archive.serviceAccountName=role',
  );
  const { replicas, selector, strategy, template } = find(manifests, 'Deployment', 'kv-archive').spec;
  const { labels } = template.metadata;
  const [container] = template.spec.containers;
  t.strictSame(
    [replicas, strategy, selector.matchLabels, template.spec.serviceAccountName],
    [2, undefined, labels, 'role'],
  );
  t.notMatch(JSON.stringify(container), /auth|admin/, "the archiver's container lacks the administrator's password");
  t.strictSame(container.command.slice(3), ['kvorum', 'archive', 'run', 's3://b/shop', '--keep', '30d']);
  t.strictSame(container.envFrom, [{ secretRef: { name: 's3' } }]);
  const replica = find(manifests, 'StatefulSet').spec.template;
  t.strictSame(template.spec.securityContext, replica.spec.securityContext);
  t.strictSame(container.securityContext, replica.spec.containers[0].securityContext);
  t.notMatch(JSON.stringify(replica), /"s3"|"role"/, 'replicas get no access to the bucket');
  t.notHasStrict(labels, replica.metadata.labels, 'no Service selects the archiver');
  t.hasStrict(labels, find(manifests, 'NetworkPolicy').spec.ingress[1].from[0].podSelector.matchLabels);

  const { spec } = find(await helm.render(OWN_SECRETS, '--set=archive.claimName=disk'), 'Deployment', 'kv-archive');
  t.strictSame(spec.strategy, { type: 'Recreate' });
  t.strictSame(spec.template.spec.volumes.at(-1), { name: 'archive', persistentVolumeClaim: { claimName: 'disk' } });
  t.strictSame(spec.template.spec.containers[0].command.slice(6), ['/archive/kv'], 'no default shortens the retention');

  await t.rejects(helm.render(bucket, '--set=archive.claimName=disk'), /not both/);
  await t.rejects(helm.render('--set=archive.keep=7'), /specifications of the schema/);
  for (const wrong of ['/data', 's3://ann:secret@b/shop']) {
    await t.rejects(helm.render(`--set=archive.target=${wrong}`), /archive\.target must be s3:/);
  }
});

t.test(
  'replicas start from its files, pass its probes, and are archived, backed up and restored',
  WITH_HELM,
  async (t) => {
    const folder = testDirectory(t);
    const [peer, http, redis] = await portsBelowEphemeral(3);
    const values = `--set=ports.peer=${peer},ports.http=${http},ports.redis=${redis},backup.keep=2`;
    // The default election timeout is too short for a machine that runs other tests.
    const timing = `--set-json=topology.timing=${JSON.stringify(CALM)}`;
    const manifests = await new Helm(folder).render(EVERYTHING, values, timing);
    const pods = new Pods(t, folder, manifests);
    const { spec } = find(manifests, 'StatefulSet').spec.template;
    const [container] = spec.containers;
    const portOf = (name: string): number => container.ports.find((port: Manifest) => port.name === name).containerPort;
    const passProbes = async (): Promise<void> => {
      for (const [pod, host] of pods.addresses) {
        for (const probe of ['startupProbe', 'readinessProbe', 'livenessProbe']) {
          const { path, port, scheme } = container[probe].httpGet;
          // The kubelet verifies no certificate, and presents none.
          const options = {
            protocol: `${scheme.toLowerCase()}:`,
            host,
            port: portOf(port),
            path,
            rejectUnauthorized: false,
          };
          await retryUntil(`${probe} of ${pod}`, async () => (await https(options)).status === 200);
        }
      }
    };
    const kvorum = (...args: string[]): Promise<string> =>
      retryUntil(args.join(' '), async () => (await pods.exec('kv-0', spec, ['kvorum', ...args])).stdout);
    const runJob = (name: string): Promise<unknown> =>
      pods.start('job', find(manifests, 'CronJob', name).spec.jobTemplate.spec.template.spec);

    const [first] = [...pods.addresses.keys()].map((pod) => pods.start(pod, spec));
    await passProbes();
    await kvorum('put', 'greeting', 'hello');

    const [{ path, port, tlsConfig }] = find(manifests, 'ServiceMonitor').spec.endpoints;
    const [ca, cert, key] = [tlsConfig.ca.secret, tlsConfig.cert.secret, tlsConfig.keySecret].map((reference) =>
      secretValue(manifests, reference),
    );
    const target = { host: pods.addresses.get('kv-0'), port: portOf(port), path, servername: tlsConfig.serverName, ca };
    t.matchStrict(await https({ ...target, cert, key }), { status: 200, body: /^kvorum_raft_has_leader/m });
    t.hasStrict(await https(target), { status: 403 }, 'metrics need a certificate');
    t.hasStrict(await https({ ...target, cert, key, path: '/kv/greeting' }), { status: 401 }, 'data needs a login too');

    const archiving = find(manifests, 'Deployment', 'kv-archive').spec.template.spec;
    // The second run is that of a restart or a standby.
    for (const _run of [1, 2]) await pods.start('archive', { ...archiving, containers: archiving.initContainers });
    t.matchStrict(await kvorum('user', 'list'), /^kvorum-archive +backup +yes/m);
    t.equal(readFileSync(join(folder, 'archive/etc/kvorum/login/user'), 'utf8'), 'kvorum-archive\n');
    const archiver = pods.start('archive', archiving);
    const exported = ['kvorum', 'export', '/archive/kv'];
    await retryUntil('the archive', async () =>
      (await pods.exec('archive', archiving, exported)).stdout.includes('hello'),
    );
    archiver.child.kill('SIGTERM');
    await t.resolves(archiver, 'the archiver exits with 0');

    const backups = join(folder, 'job/backups/kv');
    mkdirSync(backups, { recursive: true });
    for (const name of ['20010101T020000Z', '20010102T020000Z', 'manual'])
      writeFileSync(join(backups, `${name}.backup`), '');
    await retryUntil('a backup', () => runJob('kv-backup'));
    t.matchStrict(
      readdirSync(backups).sort().join(' '),
      /^20010102T020000Z\.backup \d{8}T\d{6}Z\.backup manual\.backup$/,
    );
    await kvorum('del', 'greeting');
    await runJob('kv-restore');

    first?.child.kill('SIGTERM');
    t.notMatch((await first)?.stderr, /KVORUM_/, 'the replica exits with 0, and knew all variables');
    void pods.start('kv-0', spec);
    await passProbes();
    t.equal((await kvorum('get', 'greeting')).trim(), 'hello');
  },
);
