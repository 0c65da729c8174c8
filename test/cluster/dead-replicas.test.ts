import t from 'tap';
import type { KvorumClient } from '../../src/client/client.js';
import { findingsOf, type Finding } from '../../src/observe/findings.js';
import { exactly } from '../fixtures/patterns.js';
import { PATIENCE_MS, retryUntil } from '../fixtures/until.js';
import { TestCluster } from './test-cluster.js';

const ENGINES = ['raft', 'semisync', 'lww', 'causal'];
const LEADERLESS = ['lww', 'causal'];
const KEYS = Array.from({ length: 16 }, (_, at) => `k${at}`);
const TIMING = { electionTimeoutMs: [500, 1000], gossipMs: 50 };

/** What `kvorum doctor` finds about one replica. */
async function findings(cluster: TestCluster, replica: string): Promise<readonly Finding[]> {
  const examined = cluster.ids.map(async (id) => {
    const isRunning = cluster.running.some((each) => each.id === id);
    const status = isRunning ? await cluster.client(id).status() : 'no answer';
    return { id, node: cluster.url(id), askedMs: 0, answeredMs: Date.now(), status };
  });
  return findingsOf(await Promise.all(examined)).filter((each) => each.replica === replica);
}

function finding(cluster: TestCluster, replica: string, name: string, detail = /./): Promise<Finding> {
  return retryUntil(
    name,
    async () => (await findings(cluster, replica)).find((each) => each.finding === name && detail.test(each.detail)),
    { timeoutMs: 2 * PATIENCE_MS },
  );
}

function groupsAt(cluster: TestCluster, id: string): readonly string[] {
  return [...cluster.node(id).replica.members.keys()].filter((group) => /^\w+~/.test(group));
}

function tombstonesAt(cluster: TestCluster, id: string): number {
  return cluster.node(id).replica.leaderlessMembers.reduce((sum, { kv }) => sum + kv.tombstones.count, 0);
}

function clientOf(cluster: TestCluster, id: string, keyspace: string): KvorumClient {
  return cluster.client(id, { keyspace });
}

async function write(cluster: TestCluster, keyspace: string, value: string): Promise<void> {
  const client = clientOf(cluster, 'n1', keyspace);
  const options = LEADERLESS.includes(keyspace) ? ({ consistency: 'quorum' } as const) : {};
  for (const key of KEYS) await retryUntil(`${key} is written`, () => client.put(key, value, options));
}

function placed(engines: readonly string[]): object {
  const keyspaces = engines.map((engine) => [engine, { engine, partitions: 4, replicationFactor: 3 }]);
  return { default: { engine: 'raft' }, ...Object.fromEntries(keyspaces) };
}

t.test(
  'the partitions of a dead replica move in every engine, and its own writes arrive when it returns',
  async (t) => {
    const settings = { keyspaces: placed(ENGINES), timing: TIMING, repair: { deadAfterMs: 1500 } };
    const cluster = await TestCluster.start(t, { replicas: 5, hosts: 'this thread', settings });
    const others = ['n1', 'n2', 'n3', 'n4'];
    for (const engine of ENGINES) await write(cluster, engine, 'one');

    await Promise.all(others.map((id) => cluster.kill(id)));
    const alone: (readonly [keyspace: string, key: string])[] = [];
    for (const keyspace of LEADERLESS) {
      const { partitions } = cluster.node('n5').router.keyspace(keyspace) ?? {};
      const key = KEYS.map((each) => `alone-${each}`).find((each) => partitions?.groups[partitions.of(each)]?.admin);
      await clientOf(cluster, 'n5', keyspace).put(key ?? '', 'only here', { consistency: 'one' });
      alone.push([keyspace, key ?? '']);
    }
    await cluster.kill('n5');
    await Promise.all(others.map((id) => cluster.start(id)));

    await finding(cluster, 'n5', 'replica_dead', /no placed partition is left/);
    await retryUntil('the moves end', async () => (await cluster.client('n1').rebalanceProgress()).done, {
      timeoutMs: 2 * PATIENCE_MS,
    });
    await retryUntil('three copies of each', () => others.flatMap((id) => groupsAt(cluster, id)).length === 4 * 4 * 3, {
      timeoutMs: 2 * PATIENCE_MS,
    });
    for (const engine of ENGINES) await write(cluster, engine, 'two');
    for (const [keyspace, key] of alone) {
      await retryUntil('a write at all replicas', () =>
        clientOf(cluster, 'n1', keyspace).put(`{${key}}`, 'x', { consistency: 'all' }),
      );
    }

    await cluster.start('n5');
    await retryUntil('n5 deletes its copies', () => groupsAt(cluster, 'n5').length === 0, {
      timeoutMs: 2 * PATIENCE_MS,
    });
    for (const [keyspace, key] of alone)
      t.equal((await clientOf(cluster, 'n1', keyspace).get(key, { consistency: 'quorum' }))?.value, 'only here');
    for (const engine of ENGINES) {
      const items = await retryUntil('a read', () => clientOf(cluster, 'n5', engine).mget(KEYS));
      t.strictSame(new Set(items.map((item) => item?.value)), new Set(['two']), engine);
    }
    await retryUntil('n5 is not dead', async () => (await cluster.client('n1').status()).dead_replicas?.length === 0, {
      timeoutMs: 2 * PATIENCE_MS,
    });
  },
);

t.test('an announced replica keeps its partitions, and removal releases the tombstones of a dead one', async (t) => {
  const settings = { keyspaces: placed(['lww']), timing: TIMING, repair: { deadAfterMs: 500 } };
  const cluster = await TestCluster.start(t, { replicas: 5, hosts: 'this thread', settings });
  const admin = cluster.client('n1');
  await write(cluster, 'lww', 'one');
  await t.rejects(admin.announceDowntime('n9', 1000), { code: exactly('unknown_member') });
  await admin.announceDowntime('n4', 600_000);
  await cluster.kill('n4');
  await cluster.kill('n5');
  await finding(cluster, 'n5', 'replica_dead');
  t.strictSame(
    (await findings(cluster, 'n4')).map((each) => each.finding),
    ['no_answer', 'downtime_announced'],
  );
  await cluster.start('n4');
  await retryUntil('the announcement ends', async () => (await admin.status()).downtimes?.length === 0, {
    timeoutMs: 2 * PATIENCE_MS,
  });

  await finding(cluster, 'n5', 'replica_dead', /no placed partition is left/);
  for (const key of KEYS) await retryUntil('a delete', async () => [await clientOf(cluster, 'n1', 'lww').delete(key)]);
  await finding(cluster, 'n5', 'tombstones_held', /has: kvorum member remove n5$/);
  await admin.removeMember('n5');
  await retryUntil('no tombstone is left', () => cluster.running.every(({ id }) => tombstonesAt(cluster, id) === 0), {
    timeoutMs: 2 * PATIENCE_MS,
  });
  t.strictSame((await admin.status()).dead_replicas, []);
});

t.test('without automatic moves, a drain and a removal release the tombstones', async (t) => {
  const settings = { keyspaces: placed(['lww']), timing: TIMING };
  const cluster = await TestCluster.start(t, { replicas: 4, hosts: 'this thread', settings });
  await write(cluster, 'lww', 'one');
  await cluster.kill('n4');
  for (const key of KEYS) await retryUntil('a delete', async () => [await clientOf(cluster, 'n1', 'lww').delete(key)]);
  await finding(cluster, 'n4', 'tombstones_held', /has: kvorum member remove n4$/);
  await retryUntil('the drain', () => cluster.client('n1').rebalance({ drain: ['n4'] }));
  await retryUntil('the removal', () => cluster.client('n1').removeMember('n4'));
  await retryUntil('no tombstone is left', () => cluster.running.every(({ id }) => tombstonesAt(cluster, id) === 0), {
    timeoutMs: 2 * PATIENCE_MS,
  });
});

t.test('with only leaderless keyspaces, a topology without the member releases the tombstones', async (t) => {
  const settings = { keyspaces: { default: { engine: 'causal' } }, timing: TIMING };
  const cluster = await TestCluster.start(t, { hosts: 'this thread', settings });
  await cluster.client('n3').put('k', 'v', { consistency: 'all' });
  await cluster.kill('n3');
  await cluster.client('n1').delete('k', { consistency: 'quorum' });
  await finding(cluster, 'n3', 'tombstones_held', /delete n3 from `replicas` in every topology file/);
  const replicas = cluster.running.map(({ id, host, httpPort, peerPort }) => {
    return { id, peer: `${host}:${peerPort}`, http: `${host}:${httpPort}` };
  });
  for (const { id } of replicas) {
    await cluster.drain(id);
    await cluster.start(id, { settings: { replicas } });
    await cluster.ready([id]);
  }
  await retryUntil('no tombstone is left', () => replicas.every(({ id }) => tombstonesAt(cluster, id) === 0), {
    timeoutMs: 2 * PATIENCE_MS,
  });
  t.equal(await cluster.client('n2').get('k'), null);
});
