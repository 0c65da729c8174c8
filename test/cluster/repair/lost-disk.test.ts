import { existsSync, readdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { RepairingCluster } from './repairing-cluster.js';
import { run } from '../../cli/program.js';

t.test('each replica in turn loses its disk, and comes back under its name', async (t) => {
  const repairing = await RepairingCluster.start(t);
  const { cluster } = repairing;
  for (const id of cluster.ids) {
    await repairing.write(id);
    await cluster.kill(id);
    cluster.wipe(id);
    await cluster.start(id);
    await cluster.ready([id]);
  }
  await cluster.ready();
  for (const id of cluster.ids) t.strictSame(await repairing.wrongAt(id), [], `${id} has every acknowledged write`);

  await cluster.stopAll('kill');
  await cluster.startAll();
  await repairing.write('n1');
  t.strictSame(await repairing.wrongAt('n2'), [], 'the new incarnations restart like any member');
});

t.test('a directory that returns after its replacement is set aside', async (t) => {
  const repairing = await RepairingCluster.start(t, { default: { engine: 'raft' } });
  const { cluster } = repairing;
  const [dir, unmounted] = [join(cluster.dataDir, 'n3'), join(cluster.folder, 'unmounted')];
  await repairing.write('n3');
  await cluster.kill('n3');
  renameSync(dir, unmounted);
  await cluster.startAll();
  await repairing.write('n3');
  await cluster.kill('n3');
  cluster.wipe('n3');
  renameSync(unmounted, dir);
  await cluster.startAll();
  const [entry = ''] = readdirSync(join(dir, 'set-aside'));
  t.ok(existsSync(join(dir, 'set-aside', entry, 'IDENTITY')), 'its data is kept');
  t.strictSame(await repairing.wrongAt('n3'), []);

  for (const isHeld of [false, true]) {
    await cluster.kill('n3');
    cluster.wipe('n3');
    await cluster.start('n3');
    if (!isHeld) await cluster.ready();
  }
  t.matchStrict(await repairing.readyzMatches('n3', /is held/), /n3 has come back empty 4 times within an hour/);
});

t.test('two of three empty replicas are not admitted, and found no cluster', async (t) => {
  const repairing = await RepairingCluster.start(t);
  const { cluster } = repairing;
  await repairing.write('n1');
  const unmounted = join(cluster.folder, 'unmounted');
  await cluster.kill('n2');
  await cluster.kill('n3');
  renameSync(join(cluster.dataDir, 'n2'), unmounted);
  cluster.wipe('n3');
  for (const id of ['n2', 'n3']) await cluster.start(id);
  for (const id of ['n2', 'n3']) await repairing.readyzMatches(id, /repair failed: .*a majority of the members/);
  const writes = cluster.ids.flatMap((id) =>
    ['default', 'feed'].map((name) => cluster.ask(id, 'PUT', `/keyspaces/${name}/kv/x`, { value: 'x' })),
  );
  for (const { status, text } of await Promise.all(writes)) t.ok(status >= 400, text);

  await cluster.kill('n2');
  cluster.wipe('n2');
  renameSync(unmounted, join(cluster.dataDir, 'n2'));
  await cluster.startAll();
  t.strictSame(await repairing.wrongAt('n3'), [], 'with a majority of intact members, the third is rebuilt');
});

t.test('a rebuilt replica can be the survivor of kvorum recover, and the cluster grows from it', async (t) => {
  const replicas = [{ id: 'n1' }, { id: 'n2' }, { id: 'n3' }, { id: 'n4', joining: true }];
  const repairing = await RepairingCluster.start(t, { default: { engine: 'raft' } }, {}, replicas);
  const { cluster } = repairing;
  await repairing.write('n1');
  await cluster.kill('n1');
  cluster.wipe('n1');
  await cluster.startAll();
  await cluster.stopAll('kill');
  t.matchStrict(await run(['recover', join(cluster.dataDir, 'n1'), '--yes']), { exit: 0 });
  await cluster.start('n1');
  await cluster.start('n4');
  const { peerPort } = cluster.replica('n4');
  await cluster.client('n1').addMember({ id: 'n4', peer: `127.0.0.1:${peerPort}` }, { promote: true });
  await cluster.ready(['n1', 'n4']);
  t.strictSame(await repairing.wrongAt('n4'), []);
});
