import { existsSync, mkdirSync, readdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import { run } from '../../cli/program.js';
import { retryUntil } from '../../fixtures/until.js';
import { logged, systemLeader } from './logged.js';
import { RepairingCluster } from './repairing-cluster.js';

const QUORUM = { reads: 'quorum', writes: 'quorum' };

for (const [what, keyspace, id] of [
  ['raft partitions', { engine: 'raft', partitions: 4, replicationFactor: 1 }, 'n3'],
  ['lww partitions', { engine: 'lww', partitions: 4, replicationFactor: 1 }, 'n3'],
  ['asynchronous writes', { engine: 'semisync', leader: 'n1', writeQuorum: 0, allowAsync: true }, 'n1'],
] as const) {
  t.test(`a start without the disk retires no directory with the only copy of ${what}`, async (t) => {
    const repairing = await RepairingCluster.start(t, { default: { engine: 'raft' }, single: keyspace });
    const { cluster } = repairing;
    const [dir, unmounted] = [join(cluster.dataDir, id), join(cluster.folder, 'unmounted')];
    await repairing.write(id);
    await cluster.kill(id);
    renameSync(dir, unmounted);
    await cluster.start(id);
    await repairing.readyzMatches(id, /may hold the only copy of .* single.*Mount that disk/);
    await cluster.kill(id);
    cluster.wipe(id);
    renameSync(unmounted, dir);
    await cluster.startAll();
    t.strictSame(await repairing.wrongAt(id), []);
    t.notOk(existsSync(join(dir, 'set-aside')));
  });
}

t.test(
  'asynchronous writes keep a directory although the leader of the system group lacks their partition',
  async (t) => {
    const single = { engine: 'semisync', partitions: 2, replicationFactor: 2, writeQuorum: 0, allowAsync: true };
    const settings = { log: { level: 'info' }, timing: { electionTimeoutMs: [2000, 4000], diskStallMs: 8000 } };
    const repairing = await RepairingCluster.start(t, { default: { engine: 'raft' }, single }, settings, 4);
    const { cluster } = repairing;
    const deciding = systemLeader(cluster);
    const [view] = await cluster.client(deciding).placement('single');
    const lacked = view?.partitions.find(({ replicas }) => !replicas.includes(deciding));
    const { partition, replicas } = assertDefined(lacked, 'each replica lacks one partition');
    const id = await retryUntil('a leader of that partition', async () => {
      const [held] = await cluster.client(replicas[0] ?? '').placement('single');
      return held?.partitions[partition]?.leader ?? undefined;
    });
    await cluster.kill(id);
    cluster.wipe(id);
    await cluster.start(id);
    await retryUntil('the refusal of the leader', async () => {
      const { text } = await cluster.ask(deciding, 'GET', '/status');
      return text.includes(`only copy of acknowledged writes to single/${partition}`);
    });
    t.strictSame(logged(cluster, deciding, 'replica_replaced'), []);

    const successor = replicas.find((each) => each !== id) ?? '';
    await retryUntil('a forced promotion', async () => {
      const body = { keyspace: `single/${partition}`, force: true };
      return (await cluster.ask(successor, 'POST', '/admin/promote', body)).status === 200;
    });
    await cluster.ready();
  },
);

t.test('the advised commands work although the first node is the empty replica', async (t) => {
  const single = { engine: 'semisync', leader: 'n1', writeQuorum: 0, allowAsync: true };
  const repairing = await RepairingCluster.start(t, { default: { engine: 'raft' }, single });
  const { cluster } = repairing;
  const kvorum = (line: string) => run([...line.split(' '), '--node', `${cluster.url('n1')},${cluster.url('n2')}`]);
  t.matchStrict(await kvorum('member promote n3'), { exit: 0, stderr: /kvorum quorum 1 --keyspace single/ });
  await cluster.kill('n1');
  cluster.wipe('n1');
  await cluster.start('n1');
  await repairing.readyzMatches('n1', /restart n1\. If .*kvorum leader transfer --keyspace single/);
  t.hasStrict(await kvorum('keyspace recover --plan'), { exit: 0 });
  t.hasStrict(await kvorum('leader transfer --keyspace single --to n2 --force --yes'), { exit: 0 });
  await cluster.ready();
});

t.test('an unmounted disk is kept while the only other holder that runs may have missed writes', async (t) => {
  const placed = { engine: 'raft', replicationFactor: 3 };
  const repairing = await RepairingCluster.start(t, { default: { engine: 'raft' }, placed }, {}, 5);
  const { cluster } = repairing;
  const [view] = await cluster.client('n1').placement('placed');
  const [id = '', lost = '', behind = ''] = view?.partitions[0]?.replicas ?? [];
  const [dir, unmounted] = [join(cluster.dataDir, id), join(cluster.folder, 'unmounted')];
  await cluster.kill(behind);
  await repairing.write(id);
  await cluster.kill(id);
  await cluster.kill(lost);
  renameSync(dir, unmounted);
  cluster.wipe(lost);
  await cluster.start(behind);
  await cluster.start(id);
  await repairing.readyzMatches(id, /only copy of acknowledged writes to partition 0 of placed.*Mount that disk/);
  await cluster.kill(id);
  cluster.wipe(id);
  renameSync(unmounted, dir);
  await cluster.startAll();
  t.strictSame(await repairing.wrongAt(lost), []);
});

for (const engine of ['raft', 'semisync']) {
  t.test(`an unmounted disk is kept beside a damaged and a lagging ${engine} copy`, async (t) => {
    const kept = { engine, ...(engine === 'semisync' && { writeQuorum: 1, promotion: 'auto' }) };
    const repairing = await RepairingCluster.start(t, { default: { engine: 'raft' }, kept });
    const { cluster } = repairing;
    const [dir, unmounted] = [join(cluster.dataDir, 'n1'), join(cluster.folder, 'unmounted')];
    await cluster.kill('n3');
    await repairing.write('n1');
    await cluster.stopAll('kill');
    renameSync(dir, unmounted);
    const checkpoint = join(cluster.dataDir, 'n2', 'checkpoint', encodeURIComponent('kept/0'));
    mkdirSync(checkpoint, { recursive: true });
    writeFileSync(join(checkpoint, 'MANIFEST'), 'damaged');
    for (const id of ['n2', 'n3', 'n1']) await cluster.start(id);
    await repairing.readyzMatches('n1', /only sound copy of kept: that of n2 is damaged/);
    await cluster.kill('n1');
    cluster.wipe('n1');
    renameSync(unmounted, dir);
    await cluster.startAll();
    t.strictSame(await repairing.wrongAt('n3'), []);
  });
}

t.test('an unmounted disk is kept beside a damaged and a lagging copy of a partition that has moved', async (t) => {
  const keyspaces = { default: { engine: 'raft' }, kept: { engine: 'raft', replicationFactor: 3 } };
  const repairing = await RepairingCluster.start(t, keyspaces, {}, 4, 'this thread');
  const { cluster } = repairing;
  const holds = (id: string): boolean =>
    [...cluster.node(id).replica.members.keys()].some((group) => group.startsWith('kept'));
  await repairing.write('n1');
  const drained = assertDefined(cluster.ids.find(holds), 'the partition has a holder');
  await cluster.client('n1').rebalance({ drain: [drained] });
  await retryUntil('the end of the move', () => !holds(drained));
  const [damaged = '', behind = '', id = ''] = cluster.ids.filter(holds);
  const group = [...cluster.node(damaged).replica.members.keys()].find((each) => each.startsWith('kept')) ?? '';
  const [dir, unmounted] = [join(cluster.dataDir, id), join(cluster.folder, 'unmounted')];
  await cluster.kill(behind);
  await repairing.write(id);
  await cluster.stopAll('kill');
  renameSync(dir, unmounted);
  const checkpoint = join(cluster.dataDir, damaged, 'checkpoint', encodeURIComponent(group));
  mkdirSync(checkpoint, { recursive: true });
  writeFileSync(join(checkpoint, 'MANIFEST'), 'damaged');
  // The damaged holder completes the majority, so the claim is judged before that holder reports its stall.
  for (const each of [drained, behind, id, damaged]) await cluster.start(each);
  await repairing.readyzMatches(id, /only copy of acknowledged writes to partition 0 of kept/);
  await cluster.kill(id);
  cluster.wipe(id);
  renameSync(unmounted, dir);
  await cluster.startAll();
  t.strictSame(await repairing.wrongAt(behind), []);
});

t.test('a retired disk that returns revives no deleted key, and names the groups of its unsent writes', async (t) => {
  const keyspaces = {
    default: { engine: 'raft' },
    sessions: { engine: 'lww' },
    carts: { engine: 'causal', conflicts: 'merge' },
  };
  const { cluster } = await RepairingCluster.start(t, keyspaces);
  const [dir, unmounted] = [join(cluster.dataDir, 'n3'), join(cluster.folder, 'unmounted')];
  const ask = async (id: string, method: string, level: string, value?: string): Promise<number[]> => {
    const statuses = [];
    for (const path of ['sessions', 'carts'].map((name) => `/keyspaces/${name}/kv/ann?consistency=${level}`))
      statuses.push((await cluster.ask(id, method, path, value && { value })).status);
    return statuses;
  };
  await ask('n3', 'PUT', 'all', 'shared');
  for (const id of ['n1', 'n2']) await cluster.kill(id);
  // These writes raise the Lamport counter beyond that of the delete.
  for (let count = 0; count < 8; count++) t.strictSame(await ask('n3', 'PUT', 'one', 'lone'), [200, 200]);
  await cluster.kill('n3');
  renameSync(dir, unmounted);
  for (const id of ['n1', 'n2', 'n3']) await cluster.start(id);
  await cluster.admit('n3', 'n1');
  await cluster.ready();
  t.strictSame(await ask('n1', 'DELETE', 'all'), [200, 200]);
  await cluster.kill('n3');
  cluster.wipe('n3');
  renameSync(unmounted, dir);
  await cluster.start('n3');
  await retryUntil('the warnings', () => logged(cluster, 'n3', 'writes_not_returned').length === 2);
  await retryUntil('the rebuild', () => logged(cluster, 'n3', 'data_dir_set_aside').at(0));
  // The directory that was admitted first may have acknowledged writes since.
  await cluster.admit('n3', 'n1');
  await cluster.ready();
  t.strictSame(await ask('n1', 'GET', 'all'), [404, 404]);
});

t.test('a quorum write survives two checkpoints that do not open, although the third copy lacks it', async (t) => {
  const keyspaces = { default: { engine: 'lww', ...QUORUM }, carts: { engine: 'causal', ...QUORUM } };
  const repairing = await RepairingCluster.start(t, keyspaces);
  const { cluster } = repairing;
  await repairing.write('n1');
  await cluster.kill('n3');
  await repairing.write('n1');
  await repairing.write('n2');
  await cluster.stopAll('kill');
  for (const id of ['n1', 'n2']) {
    for (const name of Object.keys(keyspaces)) {
      const checkpoint = join(cluster.dataDir, id, 'checkpoint', encodeURIComponent(`${name}/0`));
      mkdirSync(checkpoint, { recursive: true });
      writeFileSync(join(checkpoint, 'MANIFEST'), 'damaged');
    }
    await cluster.start(id);
    await cluster.kill(id); // The batches must outlast a restart in the rebuild.
    t.equal(readdirSync(join(cluster.dataDir, id, 'set-aside')).length, 2);
  }
  await cluster.startAll();
  t.strictSame(await repairing.wrongAt('n3'), []);
});

t.test('an emptied replica is not ready beside a peer that has missed every write', async (t) => {
  const repairing = await RepairingCluster.start(t, { default: { engine: 'lww', ...QUORUM } });
  const { cluster } = repairing;
  await cluster.kill('n3');
  await repairing.write('n1');
  await cluster.stopAll('kill');
  cluster.wipe('n1');
  await cluster.start('n3');
  await cluster.start('n1');
  await repairing.readyzMatches('n1', /may lack quorum writes until it has caught up with n2/);
  await cluster.startAll();
  await cluster.kill('n2');
  t.strictSame(await repairing.wrongAt('n3'), []);
});
