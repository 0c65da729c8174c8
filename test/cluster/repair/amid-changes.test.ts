import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { PATIENCE_MS, retryUntil } from '../../fixtures/until.js';
import { type TestCluster } from '../test-cluster.js';
import { systemLeader } from './logged.js';
import { RepairingCluster } from './repairing-cluster.js';

async function loseDisk(cluster: TestCluster, id: string): Promise<void> {
  await cluster.kill(id);
  cluster.wipe(id);
  await cluster.start(id);
}

function promote(cluster: TestCluster, id: string): Promise<true> {
  return retryUntil(
    `the promotion of ${id}`,
    async () => {
      const { status, text } = await cluster.ask(id, 'POST', '/admin/promote', { force: true });
      if (status !== 200) throw new Error(text);
      return true;
    },
    { timeoutMs: 2 * PATIENCE_MS },
  );
}

t.test('a disk is lost while splits and moves run', async (t) => {
  const placed = { partitions: 4, replicationFactor: 3 };
  const quorum = { reads: 'quorum', writes: 'quorum' };
  const split = { default: { engine: 'raft' }, feed: { engine: 'semisync' }, likes: { engine: 'lww', ...quorum } };
  const moved = { orders: { engine: 'raft', ...placed }, carts: { engine: 'causal', ...placed, ...quorum } };
  const repairing = await RepairingCluster.start(t, { ...split, ...moved }, { log: { level: 'info' } }, 4);
  const { cluster } = repairing;
  const admin = cluster.client('n1');
  await repairing.write('n1');

  const [first, second] = systemLeader(cluster) === 'n3' ? ['n2', 'n3'] : ['n3', 'n2'];
  // The stopped process keeps the splits and the moves from ending before its disk is lost.
  cluster.process(first).pause();
  const splits = Object.keys(split).map((name) => admin.splitKeyspace(name).catch(() => undefined));
  await retryUntil('the plan of the moves', async () => (await admin.rebalance({ drain: ['n4'] })).moves > 0, {
    timeoutMs: 2 * PATIENCE_MS,
  });
  await retryUntil(
    'the splits',
    async () => (await cluster.status('n1')).splits.some((each) => each.keyspace === 'likes'),
    { timeoutMs: 2 * PATIENCE_MS },
  );
  t.equal((await admin.rebalanceProgress()).done, false);
  await loseDisk(cluster, first);
  await repairing.write(second);
  await Promise.all(splits);

  await retryUntil('the end of the moves', async () => (await admin.rebalanceProgress()).done, {
    timeoutMs: 2 * PATIENCE_MS,
  });
  await retryUntil(
    'the end of the splits',
    async () => {
      const { keyspaces } = await cluster.status(first);
      return keyspaces.every(({ keyspace, partitions }) => partitions === (keyspace in split ? 2 : 4));
    },
    { timeoutMs: 2 * PATIENCE_MS },
  );
  await cluster.ready();
  await repairing.write(first);
  // The new incarnation now has to stand in for another member.
  await loseDisk(cluster, second);
  await cluster.ready();
  for (const id of cluster.ids) {
    t.strictSame(await repairing.wrongAt(id), [], `${id} has every acknowledged write`);
    t.notMatch(cluster.process(id).stderr, /replica_(failed|crashed)/);
  }
});

t.test('copies are rebuilt after a forced promotion, from the history that it chose', async (t) => {
  const keyspaces = { default: { engine: 'semisync', writeQuorum: 1, promotion: 'manual', leader: 'n1' } };
  const repairing = await RepairingCluster.start(t, keyspaces, { storage: { checkpointBytes: 65_536 } });
  const { cluster } = repairing;
  const isAt = async (id: string, key: string): Promise<boolean> =>
    (await cluster.ask(id, 'GET', `/kv/${key}?consistency=one`)).status !== 404;
  await repairing.write('n1');
  await retryUntil('the writes at n3', async () => (await repairing.wrongAt('n3')).length === 0 && isAt('n3', 'k7'), {
    timeoutMs: 2 * PATIENCE_MS,
  });
  await cluster.kill('n3');
  // The abandoned history of n1 is longer than the new one will be, and reaches its checkpoint.
  const manifest = join(cluster.dataDir, 'n1', 'checkpoint', 'default%2F0', 'MANIFEST');
  for (let count = 0; count < 40 || !existsSync(manifest); count++)
    await retryUntil(
      'a write',
      async () => (await cluster.ask('n1', 'PUT', '/kv/lost', { value: '.'.repeat(4000) })).status < 300,
      { timeoutMs: 2 * PATIENCE_MS },
    );
  await cluster.stopAll('kill');
  await cluster.start('n3');
  await promote(cluster, 'n3');
  await cluster.start('n2');
  await repairing.write('n3');

  writeFileSync(manifest, readFileSync(manifest).reverse());
  await cluster.startAll();
  await retryUntil(
    'the rebuild of n1',
    async () => /^kvorum_repair_rebuilt_total.* 1$/m.test((await cluster.ask('n1', 'GET', '/metrics')).text),
    { timeoutMs: 2 * PATIENCE_MS },
  );
  t.equal(await isAt('n1', 'lost'), false, 'a damaged copy of the abandoned history follows the new one');

  await loseDisk(cluster, 'n3');
  await cluster.ready();
  await repairing.write('n3');
  for (const id of cluster.ids) {
    t.strictSame(await repairing.wrongAt(id), [], `${id} has every write of the chosen history`);
    t.equal(await isAt(id, 'lost'), false);
    t.notMatch(cluster.process(id).stderr, /replica_(failed|crashed)/);
  }
});
