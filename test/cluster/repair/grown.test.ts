import { readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { run } from '../../cli/program.js';
import { retryUntil } from '../../fixtures/until.js';
import { logged } from './logged.js';
import { RepairingCluster } from './repairing-cluster.js';

/** A cluster that n1 has formed alone, and that has grown to three. */
async function grown(t: Test): Promise<RepairingCluster> {
  const replicas = [{ id: 'n1' }, { id: 'n2', joining: true }, { id: 'n3', joining: true }];
  const keyspaces = { default: { engine: 'raft' }, likes: { engine: 'lww', reads: 'quorum', writes: 'quorum' } };
  const repairing = await RepairingCluster.start(t, keyspaces, {}, replicas);
  const { cluster } = repairing;
  for (const id of ['n2', 'n3']) {
    await cluster.start(id);
    const peer = `127.0.0.1:${cluster.replica(id).peerPort}`;
    await cluster.client('n1').addMember({ id, peer }, { promote: true });
    cluster.replica(id).stage = 'member';
  }
  await cluster.ready();
  await repairing.write('n1');
  return repairing;
}

/** Loses the whole host of n1, and with it the founding note. */
function loseFirstHost({ cluster }: RepairingCluster): void {
  cluster.wipe('n1');
  for (const name of readdirSync(cluster.folder)) if (name.endsWith('.founded')) rmSync(join(cluster.folder, name));
}

async function stopsAsSecondCluster({ cluster }: RepairingCluster): Promise<void> {
  const process = cluster.process('n1');
  const hasStopped = (): boolean => !process.running && /n1 has formed a cluster by itself/.test(process.stderr);
  await retryUntil('the end of the second cluster', () => hasStopped());
}

t.test('each replica of a grown cluster in turn loses its disk, and is rebuilt', async (t) => {
  const repairing = await grown(t);
  const { cluster } = repairing;
  for (const id of cluster.ids) {
    await cluster.kill(id);
    cluster.wipe(id);
    await cluster.startAll();
    t.strictSame(await repairing.wrongAt(id), [], id);
  }
});

t.test('the returning disk of a replica that has joined repeats no write that the cluster has', async (t) => {
  const { cluster } = await grown(t);
  const [dir, unmounted] = [join(cluster.dataDir, 'n3'), join(cluster.folder, 'unmounted')];
  const path = '/keyspaces/likes/kv/k?consistency=all';
  t.equal((await cluster.ask('n3', 'PUT', path, { value: 'old' })).status, 201);
  await cluster.kill('n3');
  renameSync(dir, unmounted);
  await cluster.startAll();
  await cluster.ask('n1', 'DELETE', path);
  await cluster.kill('n3');
  cluster.wipe('n3');
  renameSync(unmounted, dir);
  await cluster.start('n3');
  await retryUntil('the retirement of the disk', () => logged(cluster, 'n3', 'data_dir_set_aside').at(0));
  await cluster.ready();
  for (const id of cluster.ids) t.equal((await cluster.ask(id, 'GET', path)).status, 404, id);
});

t.test('the first replica waits for the members in its note, and without one for silent members', async (t) => {
  const repairing = await grown(t);
  const { cluster } = repairing;
  await cluster.kill('n1');
  await cluster.kill('n2');
  cluster.wipe('n1');
  cluster.process('n3').pause();
  await cluster.start('n1');
  await repairing.readyzMatches('n1', /with n2, n3, and waits for them/);
  await cluster.kill('n1');
  loseFirstHost(repairing);
  await cluster.start('n1');
  await repairing.readyzMatches('n1', /waiting for an answer from n3,/);
  cluster.process('n3').resume();
  await repairing.readyzMatches('n1', /repair failed/);
  await cluster.startAll();
  t.strictSame(await repairing.wrongAt('n1'), []);
});

t.test('a cluster that was formed while all members were down stops when it meets one', async (t) => {
  const repairing = await grown(t);
  const { cluster } = repairing;
  await cluster.stopAll('kill');
  loseFirstHost(repairing);
  await cluster.start('n1');
  await cluster.ready(['n1']);
  await cluster.start('n2');
  await stopsAsSecondCluster(repairing);
  await cluster.kill('n2');
  await t.rejects(cluster.start('n1'), /n1 has formed a cluster by itself/, 'it stays stopped');
  t.equal((await run(['recover', join(cluster.dataDir, 'n1'), '--yes'])).exit, 0);
  await cluster.start('n1');
  await cluster.ready(['n1']);
});

t.test('a first replica with neither a note nor a listed peer stops when a member dials it', async (t) => {
  const repairing = await grown(t);
  const { cluster } = repairing;
  await cluster.kill('n1');
  loseFirstHost(repairing);
  const { replicas } = JSON.parse(readFileSync(cluster.file('n1'), 'utf8')) as { replicas: object[] };
  await cluster.start('n1', { settings: { replicas: replicas.slice(0, 1) } }).catch(() => undefined);
  await stopsAsSecondCluster(repairing);
  cluster.wipe('n1');
  await cluster.startAll();
  t.strictSame(await repairing.wrongAt('n1'), []);
});
