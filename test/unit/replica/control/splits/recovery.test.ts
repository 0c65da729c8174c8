import t, { type Test } from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { groupId, replicaId } from '../../../../../src/base/brand.js';
import type { SimulatedFileSystem } from '../../../../../src/storage/memory/simulated-file-system.js';
import { recovered } from '../../../../explore/recovery.js';
import { effort } from '../../../../fixtures/effort.js';
import { Caller } from '../../../../fixtures/replica/caller.js';
import { VirtualCluster, type TopologyFields } from '../../../../fixtures/virtual-cluster.js';

t.setTimeout(effort(120_000, 600_000));

const KEYS = Array.from({ length: 12 }, (_, at) => `key${at}`);
const PARENT = groupId('default', 0);
const FOLDER = 'f'.repeat(32);

const systemOf = (cluster: VirtualCluster, name: string) =>
  assertDefined(cluster.node(name).router.system, 'the cluster has a system group');
const recordAt = (cluster: VirtualCluster, name: string) => cluster.node(name).replica.system?.records[0];

async function filled(t: Test, topology: TopologyFields): Promise<VirtualCluster> {
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology });
  for (const key of KEYS) {
    await cluster.until(
      `the write of ${key}`,
      async () => (await new Caller().put(cluster.node('n1').keyspace, key, key)).ok,
    );
  }
  await cluster.sleep(500);
  return cluster;
}

async function expectServing(t: Test, cluster: VirtualCluster, name: string, what: string): Promise<void> {
  const caller = new Caller();
  const keyspace = () => cluster.node(name).router.defaultKeyspace;
  const reads = keyspace().engine === 'raft' ? 'linearizable' : 'strong';
  const values: (string | null)[] = [];
  for (const key of KEYS) {
    await cluster.until(`a write ${what}`, async () => (await caller.put(keyspace(), `{${key}}new`, '')).ok);
    const read = await caller.read(keyspace(), key, reads);
    values.push(read.ok ? read.value : read.code);
  }
  t.strictSame(values, KEYS, what);
}

/** Starts `name` alone after one `kvorum recover` of `disk`. */
async function survivorOf(t: Test, name: string, disk: SimulatedFileSystem, topology: TopologyFields) {
  const cluster = new VirtualCluster(t, { hasDisks: true, topology });
  cluster.disks.set(name, await recovered(disk, '/data', FOLDER));
  await cluster.start(name);
  return cluster;
}

/** The disks that a kill of `name` would leave, one for each turn that changes a file until `end` settles. */
async function disksUntil(
  cluster: VirtualCluster,
  name: string,
  end: Promise<unknown>,
): Promise<SimulatedFileSystem[]> {
  const disks: SimulatedFileSystem[] = [];
  const disk = cluster.diskOf(name);
  const change = disk.change.bind(disk);
  let [isOver, hasChanged] = [false, false];
  disk.change = (...given) => {
    hasChanged = true;
    change(...given);
  };
  void end.then(() => cluster.sleep(300)).then(() => (isOver = true));
  await cluster.until('the end of the split', () => {
    if (hasChanged) disks.push(disk.clone());
    hasChanged = false;
    return isOver;
  });
  return disks;
}

for (const [engine, name] of [
  ['raft', 'n1'],
  ['raft', 'n3'],
  ['semisync', 'n3'],
] as const) {
  t.test(`${engine}: one recovery of ${name} is enough at any step of a split`, async (t) => {
    const topology = { keyspaces: { default: { engine } } };
    const cluster = await filled(t, topology);
    const disks = await disksUntil(cluster, name, systemOf(cluster, 'n1').split('default'));
    await cluster.stopAll();
    t.ok(disks.length > 10, `${disks.length} steps`);
    for (const [step, disk] of disks.entries()) {
      if (step % effort(4, 1) !== 0) continue;
      const alone = await survivorOf(t, name, disk, topology);
      await expectServing(t, alone, name, `at step ${step}`);
      await systemOf(alone, name).split('default');
      await expectServing(t, alone, name, `after a further split at step ${step}`);
      await alone.stopAll();
    }
  });
}

/** Splits the keyspace while n3 is down. */
async function splitWithoutN3(cluster: VirtualCluster): Promise<void> {
  const split = systemOf(cluster, 'n1').split('default');
  await cluster.until('the start of the split', () => recordAt(cluster, 'n1')?.splitting !== undefined);
  await cluster.stop('n3');
  await split;
}

t.test('a replica that has missed a split keeps the parent until it has fetched the children', async (t) => {
  const cluster = await filled(t, {});
  await splitWithoutN3(cluster);
  const { storage } = await cluster.start('n3');
  const deleted = cluster.until('the deletion of the parent', () => !storage.groups().includes(PARENT));
  const disks = await disksUntil(cluster, 'n3', deleted);
  await cluster.stopAll();
  for (const [step, disk] of disks.entries()) {
    const alone = await survivorOf(t, 'n3', disk, {});
    await expectServing(t, alone, 'n3', `at step ${step}`);
    await alone.stopAll();
  }
});

const PLACED = { replicas: 5, keyspaces: { default: { replicationFactor: 3 } } };
const LOST = ['n2', 'n5'].map(replicaId);

const hasParent = (cluster: VirtualCluster) =>
  cluster.diskOf('n3').listSync('/data/checkpoint').map(decodeURIComponent).includes('default~0/0');

/** A cluster whose replicas are stopped. Of the placed partition's holders, n3 has missed a split, and the others are lost. */
async function withMissedSplit(t: Test): Promise<VirtualCluster> {
  const cluster = await filled(t, PLACED);
  t.strictSame(recordAt(cluster, 'n1')?.assignment, [[...LOST, 'n3']]);
  await splitWithoutN3(cluster);
  await cluster.stopAll();
  return cluster;
}

/** Starts the replicas that are not lost, from copies of their disks. */
async function survivorsOf(t: Test, disks: ReadonlyMap<string, SimulatedFileSystem>): Promise<VirtualCluster> {
  const cluster = new VirtualCluster(t, { hasDisks: true, topology: PLACED, mayFail: true });
  for (const name of ['n1', 'n4', 'n3']) {
    cluster.disks.set(name, assertDefined(disks.get(name), `${name} has a disk`).clone());
    await cluster.start(name);
  }
  return cluster;
}

async function diagnosed(cluster: VirtualCluster) {
  const { recovery } = systemOf(cluster, 'n4');
  await cluster.until(
    'the diagnosis',
    () => recovery.unavailable.filter(({ survivors }) => survivors.length > 0).length === 2,
  );
  return recovery;
}

t.test('a placed partition is recovered from the parent of a split that its last holder has missed', async (t) => {
  const cluster = await survivorsOf(t, (await withMissedSplit(t)).disks);
  await cluster.until('the switch at n3', () => recordAt(cluster, 'n3')?.isSplit === true);
  await cluster.sleep(2000);
  await cluster.restart('n3');
  t.ok(hasParent(cluster));
  const plans = await (await diagnosed(cluster)).recover({ lost: LOST, dryRun: false });
  t.strictSame(
    plans.map(({ survivors }) => survivors),
    [['n3'], ['n3']],
  );
  await expectServing(t, cluster, 'n3', 'after the recovery');
  await cluster.until('the deletion of the parent', () => !hasParent(cluster));
  await cluster.restart('n3');
  await expectServing(t, cluster, 'n3', 'after a restart');
  t.strictSame(cluster.failures, []);
});

for (const fault of ['power loss', 'full disk'] as const) {
  t.test(`a ${fault} at any write of that survivor loses nothing`, async (t) => {
    const { disks } = await withMissedSplit(t);
    /** Recovers, and lets the disk of n3 fail from its write `failsAt` on. Returns the number of writes. */
    const run = async (failsAt: number): Promise<number> => {
      const cluster = await survivorsOf(t, disks);
      const disk = cluster.diskOf('n3');
      const change = disk.change.bind(disk);
      let [writes, isOver] = [0, false];
      let afterFault: SimulatedFileSystem | null = null;
      disk.change = (...given) => {
        if (++writes === failsAt) {
          afterFault = fault === 'power loss' ? disk.crash({ survives: () => false }) : disk;
          if (fault === 'power loss') cluster.isolate('n3');
          else disk.capacityBytes = 0;
        }
        change(...given);
      };
      const recovery = systemOf(cluster, 'n4').recovery;
      const recover = async (): Promise<boolean> => {
        if (recovery.unavailable.filter(({ survivors }) => survivors.length > 0).length === 2)
          await recovery.recover({ lost: LOST, dryRun: false }).catch(() => undefined);
        const holders = cluster.has('n3') ? recordAt(cluster, 'n3')?.assignment?.flat() : undefined;
        isOver = holders !== undefined && !LOST.some((id) => holders.includes(id)) && !hasParent(cluster);
        return isOver;
      };
      const first = cluster.until('the recovery', recover);
      await cluster.until('the fault', () => afterFault !== null || isOver);
      const total = writes;
      if (afterFault !== null) {
        if (fault === 'full disk') await cluster.sleep(2000);
        disk.capacityBytes = Number.POSITIVE_INFINITY;
        await cluster.stop('n3');
        cluster.disks.set('n3', afterFault);
        cluster.isolate('n3', false);
        await cluster.start('n3');
      }
      await first;
      await expectServing(t, cluster, 'n3', `at write ${failsAt}`);
      await cluster.stopAll();
      return total;
    };
    const writes = await run(0);
    t.ok(writes > 50, `${writes} writes`);
    for (let at = 1; at <= writes; at += effort(29, 1)) await run(at);
  });
}
