/** A replica that starts without its disk, and the advice that it gives meanwhile. */
import type { Test } from 'tap';
import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { replicaId } from '../../../../../src/base/brand.js';
import { repairChecks } from '../../../../../src/host/readiness.js';
import { repairWarnings } from '../../../../../src/host/repair-warnings.js';
import { claimedDirectoryIn } from '../../../../../src/replica/control/admission/claims.js';
import { isLeaderless } from '../../../../../src/replica/groups/any-member.js';
import { VirtualCluster, type VirtualNode } from '../../../../fixtures/virtual-cluster.js';
import { controlOf, put } from '../members/support.js';

function start(t: Test, stats: object): Promise<VirtualCluster> {
  return VirtualCluster.start(t, { hasDisks: true, topology: { keyspaces: { default: {}, stats } } });
}

/** The texts about repairs in the readiness checks and warnings of all replicas. */
function advice(cluster: VirtualCluster): readonly string[] {
  const statuses = cluster.running.map(({ replica }) => replica.repair.status());
  return statuses.flatMap((status) => [...repairChecks(status), ...repairWarnings(status)]).map(({ detail }) => detail);
}

function has(cluster: VirtualCluster, id: string, key: string): boolean {
  return [...cluster.node(id).replica.members.values()].some(
    (member) => isLeaderless(member) && member.reader.has(key),
  );
}

for (const [name, stats] of Object.entries({
  declared: { engine: 'lww' },
  placed: { engine: 'causal', replicationFactor: 3 },
})) {
  t.test(`the write that only an unmounted disk has in a ${name} keyspace returns with the disk`, async (t) => {
    const cluster = await start(t, stats);
    cluster.isolate('n3');
    t.equal(await put(cluster, 'n3', 'stats', 'lone'), 'ok');
    const disk = cluster.diskOf('n3');
    await cluster.wipe('n3');
    cluster.isolate('n3', false);
    const { storage } = await cluster.start('n3');
    await cluster.sleep(20_000);
    const texts = advice(cluster);
    t.strictSame(texts.map(claimedDirectoryIn), [storage.folder, storage.folder, storage.folder]);
    for (const text of texts) t.matchStrict(text, /only copy of acknowledged writes to stats\. Mount that disk/);
    await cluster.stop('n3');
    cluster.disks.set('n3', disk);
    await cluster.start('n3');
    await cluster.ready();
    await cluster.until('the write at n1', () => has(cluster, 'n1', 'lone'));
  });
}

t.test('an operator admits one directory, and the next empty one waits again', async (t) => {
  const cluster = await start(t, { engine: 'lww', writes: 'one' });
  await cluster.wipe('n3');
  const { storage } = await cluster.start('n3');
  await controlOf(cluster, 'n1').system.members.admit(replicaId('n3'), assertDefined(storage.folder, 'it has a disk'));
  await cluster.until('the admission', () => cluster.node('n3').replica.repair.isReplacement);
  await cluster.ready();
  await cluster.wipe('n3');
  const { replica } = await cluster.start('n3');
  await cluster.sleep(20_000);
  t.matchStrict(replica.repair.status().waitsBecause, /kvorum member admit n3 /);
});

t.test('an admission lapses when the member returns with its disk', async (t) => {
  const cluster = await start(t, { engine: 'lww' });
  const disk = cluster.diskOf('n3');
  await cluster.wipe('n3');
  const { storage } = await cluster.start('n3');
  const underMountPoint = cluster.diskOf('n3');
  await cluster.stop('n3');
  await cluster.sleep(5000);
  await controlOf(cluster, 'n1').system.members.admit(replicaId('n3'), assertDefined(storage.folder, 'it has a disk'));
  const restartWith = async (mounted: typeof disk): Promise<VirtualNode> => {
    cluster.disks.set('n3', mounted);
    const node = await cluster.start('n3');
    await cluster.sleep(20_000);
    return node;
  };
  await restartWith(disk);
  await cluster.stop('n3');
  const { replica } = await restartWith(underMountPoint);
  t.equal(replica.repair.isReplacement, false);
  t.matchStrict(replica.repair.status().waitsBecause, /kvorum member admit n3 /);
});

for (const stats of [
  { engine: 'lww', writes: 'quorum' },
  { engine: 'semisync', leader: 'n1' },
]) {
  t.test(`an ordinary rebuild beside ${stats.engine} needs no operator, and advises no command`, async (t) => {
    const cluster = await start(t, stats);
    const advised = new Set<string>();
    t.teardown(
      cluster.time.scheduler.every(5, () => {
        for (const text of advice(cluster)) if (text.includes('kvorum ')) advised.add(text);
      }),
    );
    for (const id of cluster.ids) {
      await cluster.wipe(id);
      await cluster.start(id);
      await cluster.until('the admission', () => cluster.node(id).replica.repair.isReplacement);
      await cluster.ready();
    }
    t.strictSame([...advised], []);
  });
}

t.test('`kvorum recover` is advised once the lack of a majority lasts', async (t) => {
  const cluster = await start(t, {});
  await cluster.stop('n2');
  await cluster.wipe('n3');
  await cluster.start('n3');
  await cluster.until('the advice', () => advice(cluster).some((text) => text.includes('`kvorum recover`')));
  t.pass();
});
