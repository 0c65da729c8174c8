import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { connect } from '../../../src/client/client.js';
import { loadTopology } from '../../../src/config/load.js';
import type { Topology } from '../../../src/config/topology.js';
import { createCluster } from '../../../src/host/cluster.js';
import { startNode, type ReplicaNode } from '../../../src/host/node.js';
import { silentLogger } from '../../../src/base/logger.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { CALM, untilReady } from '../../fixtures/calm.js';
import { exactly } from '../../fixtures/patterns.js';
import { putEach } from '../../fixtures/put-each.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { THREAD_CLOCK } from '../../fixtures/thread-clock.js';
import { retryUntil, until } from '../../fixtures/until.js';

const ENGINES = { orders: 'raft', likes: 'lww', carts: 'causal', feed: 'semisync' };

async function topologyIn(dataDir: string): Promise<Topology> {
  const ports = await portsBelowEphemeral(6);
  const replicas = [1, 2, 3].map((at) => ({
    id: `n${at}`,
    peer: `127.0.0.1:${ports[2 * at - 2]}`,
    http: `127.0.0.1:${ports[2 * at - 1]}`,
  }));
  const text = JSON.stringify({
    cluster: 'runtime',
    dataDir,
    replicas,
    keyspaces: { default: { engine: 'raft' } },
    timing: CALM,
  });
  return loadTopology({ text }).topology;
}

function clientOf({ endpoints }: ReplicaNode, keyspace: string) {
  return connect({ node: endpoints.http ?? '', keyspace });
}

t.test('keyspaces of every engine are created, used on all replicas, and are there after a restart', async (t) => {
  const topology = await topologyIn(testDirectory(t));
  const cluster = await createCluster({ topology });
  const [first, second, third] = cluster.nodes as [ReplicaNode, ReplicaNode, ReplicaNode];
  await untilReady(cluster.nodes);
  for (const [name, engine] of Object.entries(ENGINES)) {
    t.hasStrict(await clientOf(first, 'default').createKeyspace(name, { engine }), {
      keyspace: name,
      engine,
      created: true,
    });
    await until('the new keyspace', () => [second, third].every(({ router }) => router.keyspace(name) !== undefined));
    await untilReady(cluster.nodes);
    await retryUntil('a write', () => clientOf(second, name).put('k', engine));
    await retryUntil('a read', async () => (await clientOf(third, name).get('k'))?.value === engine);
  }
  await clientOf(third, 'default').createKeyspace('wide', { partitions: 4 });
  await untilReady(cluster.nodes);
  await putEach(clientOf(third, 'wide'), [['a', '1'], ['b', '2'], ['c', '3']]); // prettier-ignore
  await t.rejects(clientOf(second, 'default').createKeyspace('wide'), { code: exactly('keyspace_exists') });
  await t.rejects(clientOf(second, 'default').createKeyspace('bad', { engine: 'raft', writes: 'one' }), {
    code: exactly('bad_request'),
    message: /keyspaces\.bad\.writes/,
  });
  await cluster.close();

  await using again = await createCluster({ topology });
  await untilReady(again.nodes);
  const [node] = again.nodes as [ReplicaNode];
  t.strictSame(
    (await clientOf(node, 'default').keyspaces()).map(({ keyspace }) => keyspace),
    ['default', ...Object.keys(ENGINES), 'wide'],
  );
  for (const [name, engine] of Object.entries(ENGINES)) {
    await retryUntil('a read', async () => (await clientOf(node, name).get('k'))?.value === engine);
  }
  t.strictSame((await clientOf(node, 'wide').mget(['a', 'b', 'c'])).map((item) => item?.value), ['1', '2', '3']); // prettier-ignore
});

t.test('a keyspace that is dropped is gone from every disk, also where the replica was down meanwhile', async (t) => {
  const dataDir = testDirectory(t);
  const topology = await topologyIn(dataDir);
  await using cluster = await createCluster({ topology });
  await untilReady(cluster.nodes);
  const [first, , third] = cluster.nodes as [ReplicaNode, ReplicaNode, ReplicaNode];
  const client = clientOf(first, 'default');
  await client.createKeyspace('orders', { engine: 'raft' });
  await client.createKeyspace('likes', { engine: 'lww' });
  await untilReady(cluster.nodes);
  await clientOf(first, 'orders').put('k', 'old');
  await clientOf(first, 'likes').put('k', 'old');
  await until('the new keyspace', () => third.router.keyspace('likes') !== undefined);
  await retryUntil('a read', () => clientOf(third, 'likes').get('k'));
  for (const member of third.replica.members.values()) await member.checkpointNow();
  const dropped = [...third.replica.members.keys()].filter((group) => /^(?:orders|likes)~/.test(group));
  await third.close();
  await client.dropKeyspace('orders');
  await client.dropKeyspace('likes');
  await t.rejects(clientOf(first, 'orders').get('k'), { code: exactly('unknown_keyspace') });
  await t.rejects(client.dropKeyspace('default'), { code: exactly('unsupported_operation') });
  await client.createKeyspace('orders', { engine: 'causal' });
  t.equal(await clientOf(first, 'orders').get('k'), null, 'another keyspace with the same name');

  const kept = (id: string): readonly string[] => {
    const path = join(dataDir, id, 'checkpoint');
    return existsSync(path)
      ? readdirSync(path).filter((name) => dropped.some((group) => name.startsWith(encodeURIComponent(group))))
      : [];
  };
  await until('the removal of the files', () => kept('n1').length === 0);
  t.not(kept('n3').length, 0);
  const node = await startNode({
    topology,
    replica: third.id,
    incarnation: Date.now(),
    logger: silentLogger,
    clock: THREAD_CLOCK,
  });
  t.teardown(() => node.close());
  await until(
    'the replacement of the keyspace',
    () => kept('n3').length === 0 && node.router.keyspace('orders')?.engine === 'causal',
  );
  t.equal(node.router.keyspace('likes'), undefined);
});

t.test('a replica that has missed the creation of a keyspace does not deny that it exists', async (t) => {
  const topology = await topologyIn(testDirectory(t));
  await using cluster = await createCluster({ topology });
  await untilReady(cluster.nodes);
  const [first, second, third] = cluster.nodes as [ReplicaNode, ReplicaNode, ReplicaNode];
  await third.close();
  await retryUntil('the creation', () => clientOf(first, 'default').createKeyspace('orders'));
  await retryUntil('a write', () => clientOf(first, 'orders').put('k', 'v'));
  await Promise.all([first.close(), second.close()]);
  const start = async ({ id }: ReplicaNode): Promise<ReplicaNode> => {
    const options = { topology, replica: id, incarnation: Date.now(), logger: silentLogger, clock: THREAD_CLOCK };
    const node = await startNode(options);
    t.teardown(() => node.close());
    return node;
  };
  const stale = await start(third);
  const get = (keyspace: string) => fetch(`${stale.endpoints.http}/keyspaces/${keyspace}/kv/k`);
  const alone = await get('orders');
  t.equal(alone.status, 503);
  t.hasStrict(await alone.json(), {
    code: 'no_leader',
    detail: 'This replica knows no keyspace "orders", and reaches no majority to confirm that',
  });

  await start(first);
  t.equal((await clientOf(stale, 'orders').get('k'))?.value, 'v', 'a client retries until the replica has caught up');
  await t.rejects(clientOf(stale, 'absent').get('k'), { code: exactly('unknown_keyspace') });
});
