import { Redis } from 'ioredis';
import t from 'tap';
import { connect, type KvorumClient } from '../../../src/client/client.js';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import type { ReplicaNode } from '../../../src/host/node.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { CALM } from '../../fixtures/calm.js';
import { exactly } from '../../fixtures/patterns.js';
import { putEach } from '../../fixtures/put-each.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { retryUntil } from '../../fixtures/until.js';

const PATIENCE_MS = 60_000;
/** `a` and `d` are in partition 1 of two, `b` and `c` in partition 0. */
const KEYS = ['a', 'b', 'c', 'd'];

const ports = await portsBelowEphemeral(9);
const replicas = [0, 1, 2].map((at) => ({
  id: `n${at + 1}`,
  peer: `127.0.0.1:${ports[3 * at]}`,
  http: `127.0.0.1:${ports[3 * at + 1]}`,
  redis: `127.0.0.1:${ports[3 * at + 2]}`,
}));
const keyspaces = {
  default: { engine: 'semisync', partitions: 2 },
  votes: { engine: 'raft', partitions: 2 },
  placed: { engine: 'semisync', partitions: 4, replicationFactor: 2 },
  likes: { engine: 'lww', partitions: 2 },
};
// Leaders stay where the tests put them, on a busy machine too.
const timing = { ...CALM, heartbeatMs: 100 };
const { topology } = loadTopology({
  text: JSON.stringify({ cluster: 'leaders', dataDir: testDirectory(t), replicas, keyspaces, timing }),
});
const cluster = await createCluster({ topology });
t.teardown(() => cluster.close());
const [n1, n2, n3] = cluster.nodes as [ReplicaNode, ReplicaNode, ReplicaNode];

function clientOf({ endpoints }: ReplicaNode, keyspace = 'default'): KvorumClient {
  return connect({ node: endpoints.http ?? '', keyspace });
}

function patiently<T>(what: string, task: () => Promise<T | undefined>): Promise<T> {
  return retryUntil(what, task);
}

/** Resolves when every replica knows these leaders of the partitions. */
async function ledBy(name: string, leaders: readonly string[]): Promise<void> {
  await patiently(`${leaders.join(', ')} lead ${name}`, () => {
    const known = cluster.nodes.map(({ router }) =>
      router
        .keyspace(name)
        ?.partitions?.groups.map((group) => group.leader()?.id)
        .join(),
    );
    return Promise.resolve(known.every((each) => each === leaders.join()) || undefined);
  });
}

for (const name of ['default', 'votes']) {
  for (const [partition, id] of ['n1', 'n2'].entries()) {
    await patiently(`${id} leads`, () => clientOf(n1).transferLeader(id, `${name}/${partition}`));
  }
  await ledBy(name, ['n1', 'n2']);
}
await patiently('both partitions take writes', () =>
  putEach(
    clientOf(n1),
    KEYS.map((key) => [key, '']),
  ),
);

t.test('requests that span semisync partitions with different leaders work at every replica', async (t) => {
  for (const node of cluster.nodes) {
    const client = clientOf(node);
    const expected = KEYS.map(() => node.id);
    await putEach(
      client,
      KEYS.map((key) => [key, node.id]),
    );
    t.strictSame(
      (await client.mget(KEYS)).map((item) => item?.value),
      expected,
      `mget at ${node.id}`,
    );
    t.strictSame(
      (await client.scan()).items.map(({ value }) => value),
      expected,
      `scan at ${node.id}`,
    );
    await (await client.lock('lock')).release();
  }
});

t.test('so they do on the Redis port of a replica that leads nothing', async (t) => {
  const redis = new Redis(Number(ports[8]), '127.0.0.1');
  t.teardown(() => redis.disconnect());
  for (const [at, key] of KEYS.entries()) t.equal(await redis.set(key, at + 1), 'OK');
  t.equal(await redis.incr('a'), 2);
  t.strictSame(await redis.mget(KEYS), ['2', '2', '3', '4']);
  t.strictSame((await redis.keys('?')).sort(), KEYS);
  t.strictSame(await redis.multi().incr('b').get('b').exec(), [
    [null, 3],
    [null, '3'],
  ]);
  t.equal(await redis.del(KEYS), 4);
});

t.test('a client that declines forwarding is sent to the leader of its partition', async (t) => {
  const answer = await fetch(`${n3.endpoints.http}/kv/a?forward=false`, { redirect: 'manual' });
  t.equal(answer.status, 307);
  t.hasStrict(await answer.json(), { leader: 'n2' });
});

t.test('members, failovers and the state of gossip cover all partitions', async (t) => {
  const { keyspaces: shown, members } = await clientOf(n3).members();
  t.hasStrict(shown, [{ keyspace: 'default', leader: null, leaders: { n1: 1, n2: 1 } }, { keyspace: 'votes' }]);
  t.strictSame(
    members.map(({ role }) => role),
    ['leader', 'leader', 'voter'],
  );
  t.matchStrict(
    (await clientOf(n2).failovers()).failovers.find(({ leader }) => leader === 'n2'),
    { partition: 1 },
  );
  const dump = await fetch(`${n1.endpoints.http}/dump`);
  t.matchStrict(await dump.json(), { code: exactly('bad_request'), detail: /name one, default\/0 to default\/1/ });
  t.equal((await fetch(`${n1.endpoints.http}/admin/sync`)).status, 200);
});

t.test('any replica changes the write quorum of all partitions, also of those that it does not hold', async (t) => {
  t.hasStrict(await clientOf(n3).setWriteQuorum(2), { keyspace: 'default', old: 1, new: 2, partitions: 2 });
  t.matchStrict(await clientOf(n1).writeQuorum('default/0'), { write_quorum: 2 });
  t.matchStrict(await clientOf(n2).writeQuorum('default/1'), { write_quorum: 2 });
  t.matchStrict(await clientOf(n3).setWriteQuorum(1), { old: 2, new: 1 });
  t.hasStrict(await clientOf(n1).writeQuorum(), { keyspace: 'default', write_quorum: 1, leader: null });
  t.matchStrict(await patiently('all have leaders', () => clientOf(n3).setWriteQuorum(1, 'placed')), { partitions: 4 });
});

t.test('a transfer gives the target all partitions', async (t) => {
  for (const name of ['default', 'votes']) {
    t.hasStrict(await patiently('n3 leads', () => clientOf(n1).transferLeader('n3', name)), {
      leader: 'n3',
      partitions: 2,
    });
    await ledBy(name, ['n3', 'n3']);
  }
});

t.test('a plan counts data that is in no checkpoint yet', async (t) => {
  const entries = Array.from({ length: 100 }, (_, at): [string, string] => [`k${at}`, `${at}`.padEnd(20, 'x')]);
  await patiently('it is written', () => putEach(clientOf(n1, 'placed'), entries));
  const {
    keyspaces: [plan],
  } = await clientOf(n1).rebalance({ drain: ['n3'], dryRun: true });
  t.ok(plan?.moves.length, 'n3 holds partitions');
  for (const { bytes } of plan?.moves ?? []) t.ok(bytes > 0, 'each has data');
});

t.test('a keyspace that needs all its followers: warned of, named in the status, and freed by force', async (t) => {
  const client = clientOf(n1);
  await patiently('n3 is drained', () => client.rebalance({ drain: ['n3'] }));
  await patiently('its partitions have moved', async () => (await client.rebalanceProgress()).done || undefined);
  await patiently('n1 leads', () => client.transferLeader('n1', 'votes'));
  const created = await client.createKeyspace('all', { engine: 'semisync', writeQuorum: 2, partitions: 2 });
  t.matchStrict(created.warnings, [/writeQuorum is 2, all followers/]);
  await patiently('it takes writes', () =>
    putEach(
      clientOf(n1, 'all'),
      KEYS.map((key) => [key, '']),
    ),
  );
  await n3.close();
  const wayOut = /kvorum leader transfer --keyspace all --to n1 --force --write-quorum 1/;
  const [short] = await patiently('n3 is missed', async () => {
    const { without_write_quorum: found } = await client.status();
    return found.length > 0 ? found : undefined;
  });
  t.matchStrict(short, { keyspace: exactly('all'), detail: wayOut });
  await t.rejects(client.removeMember('n3', { timeoutMs: PATIENCE_MS }), {
    code: exactly('change_pending'),
    message: wayOut,
  });
  t.matchStrict(await client.promote({ keyspace: 'all', force: true, writeQuorum: 1 }), {
    write_quorum: 1,
    partitions: 2,
  });
  await patiently('n3 is removed', () => client.removeMember('n3'));
  await patiently('it takes writes again', () =>
    putEach(
      clientOf(n2, 'all'),
      KEYS.map((key) => [key, '']),
    ),
  );
  t.strictSame(
    (await client.status()).replicas.map(({ id }) => id),
    ['n1', 'n2'],
    'a removed replica is not listed',
  );
});
