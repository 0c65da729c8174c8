import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import t from 'tap';
import { portsBelowEphemeral } from '../cluster/ports.js';
import { CHART, find, needing, type Manifest } from '../fixtures/helm.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil } from '../fixtures/until.js';
import { startApiServer } from './api-server.js';
import { Kubelet, SHOP } from './kubelet.js';
import { Pods } from './pods.js';

const STEP_MS = 180_000;
/** Longer than a preStop hook that does not wait. */
const UNHELD_STOP_MS = 12_000;
const TOPOLOGY = {
  keyspaces: { likes: { engine: 'lww', database: 1 }, orders: { partitions: 2, replicationFactor: 3, database: 2 } },
  timing: { tickMs: 100, heartbeatMs: 400, electionTimeoutMs: [2000, 4000], diskStallMs: 10_000 },
};
const KEYSPACES = ['default', 'likes', 'orders'];
const OPTIONS = { ...needing('helm', 'etcd', 'kube-apiserver', 'kube-controller-manager'), timeout: 1_800_000 };
t.setTimeout(OPTIONS.timeout);

t.test('under real controllers, a release scales, rolls out and recovers', OPTIONS, async (t) => {
  const folder = testDirectory(t);
  const { api, helm } = await startApiServer(t, folder, 'statefulset,job');
  await api('POST', '/api/v1/namespaces', {
    metadata: { name: 'shop', labels: { 'pod-security.kubernetes.io/enforce': 'restricted' } },
  });
  await api('POST', `${SHOP}/serviceaccounts`, { metadata: { name: 'default' } });
  const [peer, http, redis] = await portsBelowEphemeral(3);
  const values = [
    `--set-json=ports=${JSON.stringify({ peer, http, redis })}`,
    `--set-json=topology=${JSON.stringify(TOPOLOGY)}`,
  ];
  const upgrade = (set: string): Promise<string> =>
    helm.run('upgrade', '--install', 'kv', CHART, ...values, `--set=${set}`);
  const pods = new Pods(t, folder, await helm.render('--set=replicas=5'));
  await upgrade('replicas=3');
  const kubelet = new Kubelet(t, api, pods);

  const step = (what: string, holds: () => boolean): Promise<boolean> =>
    retryUntil(what, holds, { timeoutMs: STEP_MS });
  const pod = (name: string): Manifest => find(kubelet.listed, 'Pod', name);
  const execAt = (name: string, ...command: string[]): Promise<string> =>
    retryUntil(command.join(' '), async () => (await pods.exec(name, pod(name).spec, command)).stdout.trim(), {
      timeoutMs: STEP_MS,
    });
  const exec = (...command: string[]): Promise<string> => execAt('kv-0', ...command);
  const hasMembers = async (expected: string): Promise<void> => {
    await step(`the pods of ${expected}`, () => kubelet.ready.length === expected.split(' ').length);
    const { keyspaces } = JSON.parse(await exec('kvorum', 'member', 'list', '--wait', '-o', 'json'));
    t.equal(keyspaces[0].voters.toSorted().join(' '), expected);
  };
  const hasData = async (): Promise<void> => {
    for (const name of KEYSPACES) t.equal(await exec('kvorum', 'get', 'k', '--keyspace', name), name);
  };
  const awaitDeletion = (): Promise<boolean> =>
    step('the deletion of two pods', () => !kubelet.listed.some(({ metadata }) => /^kv-[34]$/.test(metadata.name)));

  await hasMembers('kv-0 kv-1 kv-2');
  for (const name of KEYSPACES) await exec('kvorum', 'put', 'k', name, '--keyspace', name);
  await t.rejects(upgrade('replicas=1'), /kv-shrink/, 'one replica cannot hold three copies');
  await upgrade('replicas=5');
  await hasMembers('kv-0 kv-1 kv-2 kv-3 kv-4');
  await upgrade('replicas=3');
  await awaitDeletion();
  await hasMembers('kv-0 kv-1 kv-2');
  rmSync(join(folder, 'kv-4/data'), { recursive: true });
  await upgrade('replicas=5');
  await hasMembers('kv-0 kv-1 kv-2 kv-3-2 kv-4-2');
  await helm.run('rollback', 'kv', '1');
  await awaitDeletion();
  await hasMembers('kv-0 kv-1 kv-2');
  await hasData();
  t.strictSame(
    new Set(kubelet.stops.splice(0).map((stop) => stop.pod)),
    new Set(['kv-3', 'kv-4']),
    'scaling restarts no pod',
  );

  const setBroken = async (...names: string[]): Promise<void> => {
    kubelet.broken.clear();
    for (const name of names) kubelet.broken.add(name);
    await step(`the failure of [${names.join()}]`, () => names.every((name) => !kubelet.ready.includes(name)));
  };
  const isNew = (name: string): boolean =>
    pod(name).metadata.annotations.version === 'new' && kubelet.ready.includes(name);
  await setBroken('kv-0');
  // If kv-0 has led, the other pods are unready during the election, and the chart holds no rollout without a ready pod.
  for (const name of KEYSPACES) await execAt('kv-1', 'kvorum', 'put', 'k', name, '--keyspace', name);
  await execAt('kv-1', 'kvorum', 'member', 'list');
  const since = kubelet.passes;
  await step('the readiness of the others', () => kubelet.passes >= since + 3 && kubelet.ready.length === 2);
  t.matchStrict(await upgrade('podAnnotations.version=new'), /THE ROLLOUT IS HELD, because kv-0/);
  await setBroken();
  await step('the return of kv-0', () => kubelet.ready.length === 3);
  t.notOk(kubelet.listed.some(({ metadata }) => metadata.deletionTimestamp ?? metadata.annotations?.version));
  await upgrade('podAnnotations.version=new');
  await step('the stop of kv-2', () => kubelet.stops.length === 1);
  await setBroken('kv-0');
  await step('the turn of kv-1', () => pod('kv-1').metadata.deletionTimestamp !== undefined);
  await sleep(UNHELD_STOP_MS);
  await setBroken();
  await step('the end of the rollout', () => ['kv-0', 'kv-1', 'kv-2'].every(isNew));
  t.strictSame(
    kubelet.stops,
    ['kv-2', 'kv-1', 'kv-0'].map((name) => ({ pod: name, unready: [] })),
  );

  await setBroken('kv-1', 'kv-2');
  for (const name of kubelet.broken) rmSync(join(folder, name, 'data'), { recursive: true, maxRetries: 5 });
  await setBroken();
  await exec('touch', '/data/RECOVER');
  await api('DELETE', `${SHOP}/pods/kv-0`);
  await hasMembers('kv-0 kv-1-2 kv-2-2');
  await hasData();
});
