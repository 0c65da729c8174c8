/** History ids, claims to a name, and the system group of a topology that has no voting keyspace. */
import t, { type Test } from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { groupId, replicaId } from '../../../../../src/base/brand.js';
import { readIdentity as readClusterIdentity } from '../../../../../src/replica/control/founding/cluster-identity.js';
import { StoppedDirectory } from '../../../../../src/replica/control/offline/directory.js';
import { planRecovery, recoverAlone } from '../../../../../src/replica/control/offline/recover.js';
import { RestartToRepair } from '../../../../../src/replica/control/repair/directory.js';
import { readIdentity, writeIdentity } from '../../../../../src/storage/identity.js';
import { nodeFileSystem } from '../../../../../src/storage/node-file-system.js';
import { exactly } from '../../../../fixtures/patterns.js';
import { testDirectory } from '../../../../fixtures/test-directory.js';
import { VirtualCluster, type ReplicaSetup } from '../../../../fixtures/virtual-cluster.js';
import { add, change, controlOf, put, REPLICAS } from '../members/support.js';

const FOUNDERS = ['n1', 'n2', 'n3'];
const LEADERLESS = { default: { engine: 'lww' } };
const MIXED = { ...LEADERLESS, orders: {} };

function found(t: Test, keyspaces: object): Promise<VirtualCluster> {
  return VirtualCluster.start(t, { hasDisks: true, mayFail: true, topology: { keyspaces, repair: { auto: true } } });
}

/** The distinct history ids of the running replicas, once each has one. */
async function histories(cluster: VirtualCluster): Promise<readonly (string | null)[]> {
  await cluster.until('the ids', () => cluster.running.every(({ storage }) => storage.history !== null));
  return [...new Set(cluster.running.map(({ storage }) => storage.history))];
}

function failing(cluster: VirtualCluster, id: string): readonly string[] {
  return cluster
    .node(id)
    .router.readiness()
    .flatMap(({ name, ok }) => (ok ? [] : name));
}

/** The topology of a replica in which n1 to n3 have these ports. */
function withPorts(...ports: readonly number[]): ReplicaSetup {
  return { topology: { replicas: ports.map((port) => ({ peer: `127.0.0.1:${port}` })) } };
}

for (const [name, keyspaces] of Object.entries({ mixed: MIXED, leaderless: LEADERLESS })) {
  t.test(`${name}: only the replica on the disk of another cluster is unready, and takes no write`, async (t) => {
    const cluster = await found(t, keyspaces);
    const before = await histories(cluster);
    t.equal(await put(cluster, 'n3', 'default', 'theirs'), 'ok');
    await cluster.stop('n3');
    const theirs = cluster.diskOf('n3');
    await cluster.wipe(...FOUNDERS);
    await cluster.startAll();
    await cluster.ready();
    const ours = await histories(cluster);
    t.strictSame([before.length, ours.length, ours[0] === before[0]], [1, 1, false]);

    await cluster.stop('n3');
    cluster.disks.set('n3', theirs);
    await cluster.start('n3');
    await cluster.sleep(3000);
    t.strictSame([failing(cluster, 'n1'), failing(cluster, 'n2')], [[], []]);
    t.ok(failing(cluster, 'n3').includes('admission'));
    t.equal(await put(cluster, 'n3', 'default', 'k'), 'not_member');
    t.equal(cluster.node('n1').replica.member(groupId('default', 0)).reader.has('theirs'), false);
    const named = (id: string): readonly string[] =>
      cluster.node(id).replica.admission.refusedPeers.map(({ peer }) => peer);
    t.strictSame(FOUNDERS.map(named), [['n3'], ['n3'], []]);

    await cluster.stop('n2');
    await cluster.sleep(3000);
    t.notOk(failing(cluster, 'n1').includes('admission'), 'the member that has agreed may go down');
    await cluster.start('n2');

    await cluster.stop('n3');
    await cluster.sleep(1000);
    t.strictSame(named('n1'), [], 'a refusal lapses with its sender');
    t.strictSame(cluster.failures, []);
  });
}

t.test('an empty directory at another address waits for `member admit`, unless its topology agrees', async (t) => {
  const cluster = await found(t, MIXED);
  await cluster.wipe('n3');
  // The port 22 leads nowhere, as does the address of a replica of another cluster that has yet to start.
  const { replica, storage } = await cluster.start('n3', withPorts(1, 22, 13));
  await cluster.sleep(10_000);
  const command = `kvorum member admit n3 ${storage.folder}`;
  t.strictSame(
    cluster.node('n1').replica.admission.refusedPeers.map(({ detail }) => detail.endsWith(command)),
    [true],
  );
  t.strictSame([replica.repair.isReplacement, storage.history, storage.formation], [false, null, null]);
  t.strictSame(cluster.node('n1').replica.moveGuard?.refused, [], 'nobody is advised to follow it');

  const { members } = controlOf(cluster, 'n2');
  await t.rejects(members.admit(replicaId('n9'), 'ab'.repeat(16)), { code: exactly('unknown_member') });
  await members.admit(replicaId('n3'), 'ab'.repeat(16));
  await cluster.sleep(3000);
  t.equal(cluster.node('n1').replica.admission.refusedPeers.length, 1, 'the command admits one directory');
  await members.admit(replicaId('n3'), assertDefined(storage.folder, 'it has a directory'));
  await cluster.until('the admission', () => cluster.node('n1').replica.admission.refusedPeers.length === 0);
  await cluster.restart('n3', withPorts(1, 2, 13));
  await cluster.ready();

  await cluster.wipe('n3');
  await cluster.start('n3', withPorts(1, 2, 23));
  await cluster.admit('n3');
  await cluster.ready();
  t.equal(cluster.node('n3').replica.repair.isReplacement, true);
  t.strictSame(cluster.failures, []);
});

t.test('upgraded directories get one id, also a member that joined after a recovery', async (t) => {
  const topology = { replicas: REPLICAS, keyspaces: MIXED };
  const cluster = await VirtualCluster.start(t, { dir: testDirectory(t), topology });
  /** Rewrites IDENTITY as release 0.7 does. */
  const stopAsOld = async (id: string): Promise<void> => {
    await cluster.stop(id);
    const { history: _, ...file } = assertDefined(
      readIdentity(nodeFileSystem, cluster.dirOf(id)),
      'it has an identity',
    );
    writeIdentity(nodeFileSystem, cluster.dirOf(id), file);
  };
  const [former] = await histories(cluster);
  for (const id of FOUNDERS) await stopAsOld(id);
  const stopped = await StoppedDirectory.open(cluster.dirOf('n1'));
  await recoverAlone(stopped, planRecovery(stopped), 'ab'.repeat(16));
  await stopped.close();
  await cluster.start('n1');
  await stopAsOld('n1'); // Its checkpoint still has the former id.
  await cluster.start('n1');
  await cluster.start('n4');
  t.equal(await change(cluster, 'n1', add('n4')), 'ok');
  await cluster.ready();
  const during = await histories(cluster);
  for (const id of ['n4', 'n1']) {
    await stopAsOld(id);
    const { replica } = await cluster.start(id);
    if (id === 'n4') t.strictSame([replica.admission.history.id], during, 'before any handshake');
    await cluster.ready();
  }
  const { member } = assertDefined(cluster.node('n1').replica.system, 'there is a system group');
  t.strictSame([during, await histories(cluster)], [[readClusterIdentity(member.reader)], during]);
  t.not(during[0], former);
});

t.test('the system group stays when its last voting keyspace is deleted, also for an emptied replica', async (t) => {
  const cluster = await found(t, MIXED);
  const edited = { topology: { keyspaces: LEADERLESS } };
  for (const id of FOUNDERS) {
    t.not((await cluster.restart(id, edited)).replica.system, null);
    await cluster.ready();
  }
  await cluster.wipe('n3');
  cluster.isolate('n3');
  const alone = await cluster.start('n3', edited);
  await cluster.sleep(3000);
  t.not(alone.router.access.missing, null, 'its founding note keeps clients out');
  await cluster.wipe('n3');
  cluster.isolate('n3', false);
  const { router } = await cluster.start('n3', { ...edited, note: undefined });
  t.equal(router.access.missing?.code, 'starting', 'no client gets in before the peers have answered');
  t.type(await cluster.until('the restart', () => cluster.failures.pop()), RestartToRepair);
  t.not(router.access.missing, null);
  const { replica } = await cluster.restart('n3', edited);
  await cluster.admit('n3');
  await cluster.ready();
  t.strictSame([replica.system?.member.caughtUp, replica.repair.isReplacement], [true, true]);
  t.strictSame(cluster.failures, []);
});

t.test('leaderless keyspaces serve during the rolling restart that adds the first voting one', async (t) => {
  const cluster = await found(t, LEADERLESS);
  const before = await histories(cluster);
  for (const id of FOUNDERS) {
    await cluster.restart(id, { topology: { keyspaces: MIXED } });
    await cluster.until(`that ${id} is ready`, () => failing(cluster, id).length === 0);
    t.equal(await put(cluster, id, 'default', id), 'ok');
    const has = cluster.running.map(({ replica }) => replica.member(groupId('default', 0)).reader);
    await cluster.until('the gossip', () => has.every((reader) => reader.has(id)));
  }
  await cluster.ready();
  t.equal(await put(cluster, 'n1', 'orders', 'k'), 'ok');
  const { member } = assertDefined(cluster.node('n1').replica.system, 'there is a system group');
  t.strictSame([await histories(cluster), [readClusterIdentity(member.reader)]], [before, before]);
  t.strictSame(cluster.failures, []);
});

t.test('one peer with a system group does not make a leaderless cluster join it', async (t) => {
  const cluster = await found(t, LEADERLESS);
  t.equal(await put(cluster, 'n3', 'default', 'k'), 'ok');
  await histories(cluster);
  await cluster.restart('n3', { topology: { replicas: [{ id: 'n3', peer: '127.0.0.1:3' }], keyspaces: MIXED } });
  await cluster.sleep(2000);
  await cluster.restart('n3');
  await cluster.sleep(3000);
  t.strictSame([cluster.failures, failing(cluster, 'n1'), await put(cluster, 'n1', 'default', 'k')], [[], [], 'ok']);
});

t.test('a directory without data erases its id at a restart', async (t) => {
  const cluster = await found(t, LEADERLESS);
  await histories(cluster);
  await cluster.stopAll();
  t.equal((await cluster.start('n3')).storage.history, null);
});

t.test('a replica that one peer of another name refuses takes leaderless writes while the third is down', async (t) => {
  const cluster = await found(t, MIXED);
  await cluster.stop('n2');
  await cluster.wipe('n3');
  await cluster.start('n3', { topology: { cluster: 'other' } });
  await cluster.until('the refusal', () => failing(cluster, 'n1').includes('admission'));
  t.equal(await put(cluster, 'n1', 'default', 'k'), 'ok');
});
