import t, { type Test } from 'tap';
import { replicaId } from '../../src/base/brand.js';
import { changeDefaultAlone } from '../fixtures/one-keyspace.js';
import { PATIENCE_MS, retryUntil } from '../fixtures/until.js';
import { TestCluster } from './test-cluster.js';

const CREATED = ['one', 'two'];

/** Starts a cluster with keyspaces that are not in its topology, all led by n2. n1 leads the system group. */
async function start(t: Test, replicas: number, engine: string): Promise<TestCluster> {
  const cluster = await TestCluster.start(t, {
    replicas,
    hosts: 'this thread',
    settings: { keyspaces: { default: { engine } } },
  });
  for (const name of CREATED) await cluster.client('n1').createKeyspace(name);
  await cluster.ready();
  for (const keyspace of engine === 'raft' ? ['default', ...CREATED] : CREATED) {
    await retryUntil(`n2 leads ${keyspace}`, async () => {
      const { id } = await cluster.leader(keyspace);
      if (id === 'n2') return true;
      await cluster.ask(id, 'POST', '/admin/transfer-leader', { keyspace, target: 'n2' });
      return false;
    });
  }
  return cluster;
}

for (const [replicas, asked, engine] of [
  [3, 'n1', 'raft'],
  [3, 'n1', 'semisync'],
  [2, 'n1', 'raft'],
  [2, 'n2', 'raft'],
] as const) {
  t.test(`${asked} removes n1 from every group of ${replicas} replicas, with a ${engine} topology`, async (t) => {
    const cluster = await start(t, replicas, engine);
    const { results } = await cluster.client(asked).removeMember('n1', { timeoutMs: PATIENCE_MS });
    await cluster.kill('n1');
    for (const name of CREATED)
      t.strictSame(results.find(({ keyspace }) => keyspace === name)?.done, ['removed'], name);
    const client = cluster.client('n2');
    for (const { keyspace, voters } of (await client.members()).keyspaces)
      t.strictSame(voters, cluster.ids.slice(1), keyspace);
    await t.resolves(client.createKeyspace('later'), 'the system group has a quorum');
  });
}

t.test('a removed replica is disconnected once the last keyspace that lists it is dropped', async (t) => {
  const cluster = await start(t, 3, 'raft');
  const client = cluster.client('n2');
  const isConnected = async (): Promise<boolean> =>
    (await client.members()).members.some(({ connected, id }) => id === 'n1' && connected);
  await t.rejects(client.removeMember('n1', { keyspace: 'default' } as object), {
    code: /^usage$/,
    message: /keyspace/,
  });
  await changeDefaultAlone(cluster.node('n2').replica, { op: 'remove', replica: replicaId('n1') });
  t.ok(await isConnected());
  for (const name of CREATED) await client.dropKeyspace(name);
  await retryUntil('the end of the link', async () => !(await isConnected()));
});

t.test('a removal that would stop a semisync keyspace is refused before any keyspace changes', async (t) => {
  const keyspaces = { default: { engine: 'raft' }, feed: { engine: 'semisync', writeQuorum: 2 } };
  const cluster = await TestCluster.start(t, { replicas: 3, hosts: 'this thread', settings: { keyspaces } });
  const client = cluster.client((await cluster.leader('feed')).id);
  const voters = async () => (await client.members()).keyspaces.map((keyspace) => keyspace.voters.length);
  await retryUntil('a write', () => client.setWriteQuorum(2, 'feed'));
  for (const id of cluster.ids)
    await t.rejects(client.removeMember(id), { code: /^would_lose_quorum$/, message: /quorum 1 --keyspace feed$/ });
  t.strictSame(await voters(), [3, 3]);
  await client.setWriteQuorum(1, 'feed');
  const { id: leader } = await cluster.leader('feed');
  await client.removeMember(leader === 'n3' ? 'n2' : 'n3', { timeoutMs: PATIENCE_MS });
  t.strictSame(await voters(), [2, 2]);
});
