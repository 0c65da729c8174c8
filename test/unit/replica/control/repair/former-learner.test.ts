/** The directory of a learner returns to a cluster that has begun another history, and has given its id to a new replica. */
import { renameSync, rmSync } from 'node:fs';
import t, { type Test } from 'tap';
import { groupId } from '../../../../../src/base/brand.js';
import { SYSTEM_GROUP } from '../../../../../src/replica/control/metadata/records.js';
import { StoppedDirectory } from '../../../../../src/replica/control/offline/directory.js';
import { planRecovery, recoverAlone } from '../../../../../src/replica/control/offline/recover.js';
import { testDirectory } from '../../../../fixtures/test-directory.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { add, change, put, REPLICAS } from '../members/support.js';

const KEYSPACES = { default: {}, feed: { engine: 'semisync' }, cart: { engine: 'lww' } };
const NAMES = Object.keys(KEYSPACES);
const TOPOLOGY = { replicas: REPLICAS, keyspaces: KEYSPACES, repair: { auto: true } };

async function join(t: Test, cluster: VirtualCluster, id: string, asked: string, promote: boolean): Promise<void> {
  await cluster.start(id);
  const request = add(id);
  t.equal(await change(cluster, asked, { ...request, ...(request.op === 'add' && { promote }) }), 'ok');
  await cluster.ready();
}

async function write(t: Test, cluster: VirtualCluster, id: string, key: string): Promise<void> {
  for (const name of NAMES) t.equal(await put(cluster, id, name, key), 'ok');
  await cluster.sleep(1000);
}

/** The keyspaces in which a replica has the key. */
function having(cluster: VirtualCluster, id: string, key: string): readonly string[] {
  const { members } = cluster.node(id).replica;
  return NAMES.filter((name) => members.get(groupId(name, 0))?.reader.has(key) === true);
}

async function recover(cluster: VirtualCluster): Promise<void> {
  const stopped = await StoppedDirectory.open(cluster.dirOf('n1'));
  await recoverAlone(stopped, planRecovery(stopped), 'ab'.repeat(16));
  await stopped.close();
  await cluster.start('n1');
}

async function bootstrapAgain(cluster: VirtualCluster): Promise<void> {
  for (const id of ['n1', 'n2', 'n3']) {
    rmSync(cluster.dirOf(id), { recursive: true });
    await cluster.start(id, { note: undefined });
  }
}

for (const [after, begin, votes, leader] of [
  ['a recovery', recover, true, 'n1'],
  ['a recovery', recover, false, 'n1'],
  ['a new bootstrap', bootstrapAgain, false, 'n5'],
] as const) {
  t.test(`after ${after}, it does not stand in for a ${votes ? 'voter' : 'learner'}`, async (t) => {
    const cluster = await VirtualCluster.start(t, { dir: testDirectory(t), mayFail: true, topology: TOPOLOGY });
    const [dir, groups] = [cluster.dirOf('n4'), [SYSTEM_GROUP, cluster.group, groupId('feed', 0)]];
    for (const group of groups) await cluster.lead('n2', group);
    await cluster.stop('n1'); // A survivor that knows n4 would use its id up.
    await join(t, cluster, 'n4', 'n2', false);
    await write(t, cluster, 'n2', 'old');
    await cluster.stopAll();
    renameSync(dir, `${dir}.old`);

    await begin(cluster);
    await cluster.ready();
    await join(t, cluster, 'n5', 'n1', true);
    await join(t, cluster, 'n4', 'n1', votes);
    await cluster.stop('n4');
    for (const group of groups) await cluster.lead(leader, group);
    renameSync(dir, `${dir}.new`);
    renameSync(`${dir}.old`, dir);
    const { replica, router } = await cluster.start('n4');
    await cluster.sleep(3000);
    await write(t, cluster, leader, 'new');
    t.strictSame(cluster.failures, []);
    t.equal(replica.repair.isReplacement, false);
    t.strictSame([having(cluster, 'n4', 'new'), having(cluster, 'n5', 'old')], [[], []], 'the histories do not mix');
    t.equal(router.readiness().find(({ name }) => name === 'admission')?.ok, false);

    await cluster.stop('n4');
    rmSync(dir, { recursive: true });
    renameSync(`${dir}.new`, dir);
    await cluster.start('n4');
    await cluster.ready();
    await cluster.until('the write', () => having(cluster, 'n4', 'new').includes('default'));
    t.strictSame(cluster.failures, []);
  });
}
