/** A cluster that the last release has recovered from one survivor and grown again is upgraded one replica at a time. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { CURRENT_RELEASE } from '../../src/base/releases.js';
import { TestCluster } from '../cluster/test-cluster.js';
import { retryUntil } from '../fixtures/until.js';
import { buildReleased, CURRENT_CLI, LAST_RELEASE, releasedCli } from './build.js';
import { EVERY_ENGINE, PATIENCE_MS, SETTINGS } from './hosts.js';
import { holdsAll, Load } from './load.js';

const SURVIVOR = 'n2';
const SUCCESSORS = ['n4', 'n5'];
const USER = { user: 'ann', password: 'correct horse' };
const LOGIN = { authorization: `Basic ${btoa(`${USER.user}:${USER.password}`)}` };
const WRITES = 30;
const PATIENT = { timeoutMs: PATIENCE_MS };

t.setTimeout(1_200_000);

async function untilReady(cluster: TestCluster): Promise<void> {
  for (const id of cluster.ids)
    await retryUntil(`${id} is ready`, async () => (await cluster.ask(id, 'GET', '/readyz')).status === 200, PATIENT);
}

async function statusesWithoutLogin(cluster: TestCluster): Promise<readonly number[]> {
  return Promise.all(cluster.ids.map(async (id) => (await cluster.ask(id, 'GET', '/kv/any')).status));
}

/** Founds a cluster with a user. The survivor has every write, so that the recovery may lose none. */
async function found(t: Test, cluster: TestCluster, cli: string): Promise<Load> {
  await cluster.startAll({ cli });
  const created = await cluster.ask('n1', 'POST', '/admin/users', { name: USER.user, password: USER.password });
  t.equal(created.status, 201, created.text);
  const load = new Load(cluster, LOGIN);
  t.teardown(() => load.stop());
  await load.until(WRITES);
  await load.stop();
  await holdsAll(t, cluster, load);
  return load;
}

async function recoverAndGrow(cluster: TestCluster, cli: string): Promise<void> {
  await cluster.stopAll('kill');
  for (const replica of cluster.members) if (replica.id !== SURVIVOR) replica.stage = 'removed';
  execFileSync(process.execPath, [cli, 'recover', join(cluster.dataDir, SURVIVOR), '--yes']);
  await cluster.start(SURVIVOR, { cli });
  await untilReady(cluster);
  for (const id of SUCCESSORS) {
    await cluster.start(id, { cli });
    await cluster.client(SURVIVOR, USER).addMember({ id }, { promote: true, ...PATIENT });
    cluster.replica(id).stage = 'member';
    await untilReady(cluster);
  }
}

for (const order of ['first', 'last']) {
  t.test(`a recovered and regrown cluster is upgraded while it takes writes, its survivor ${order}`, async (t) => {
    const folder = buildReleased(LAST_RELEASE);
    if (folder === null) return t.plan(0, `the history of this repository does not hold ${LAST_RELEASE}`);
    const cluster = await TestCluster.of(t, {
      replicas: [{ id: 'n1' }, { id: 'n2' }, { id: 'n3' }, ...SUCCESSORS.map((id) => ({ id, joining: true }))],
      settings: { ...SETTINGS, keyspaces: EVERY_ENGINE },
    });
    const before = await found(t, cluster, releasedCli(folder));
    await recoverAndGrow(cluster, releasedCli(folder));
    const load = new Load(cluster, LOGIN, 'later-');
    t.teardown(() => load.stop());
    await load.until(WRITES);

    for (const id of order === 'first' ? cluster.ids : cluster.ids.toReversed()) {
      await cluster.drain(id);
      await cluster.start(id, { cli: CURRENT_CLI });
      await untilReady(cluster);
      await load.until(load.least + WRITES);
      t.strictSame(await statusesWithoutLogin(cluster), [401, 401, 401], `all ask for a login after ${id}`);
    }
    for (const id of cluster.ids) {
      const level = async (): Promise<unknown> => (await cluster.client(id, USER).status()).feature_level?.current;
      await retryUntil(`the new level at ${id}`, async () => (await level()) === CURRENT_RELEASE.level, PATIENT);
    }
    await load.until(load.least + WRITES);
    await load.stop();

    // What the upgrade has stored must let the replicas accept each other at their next start, too.
    await cluster.stopAll('kill');
    await Promise.all(cluster.ids.map((id) => cluster.start(id)));
    await untilReady(cluster);
    for (const each of [before, load]) await holdsAll(t, cluster, each);
    t.strictSame(await statusesWithoutLogin(cluster), [401, 401, 401]);
  });
}
