import t from 'tap';
import type { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { connectTo, startVirtualRedis } from '../../../../fixtures/virtual-redis.js';
import { controlOf, put } from '../members/support.js';

/** The replies to a pipeline, up to the end of its connection. */
async function ask(cluster: VirtualCluster, id: string, ...commands: readonly string[]): Promise<string[]> {
  const socket = connectTo(cluster.node(id));
  const replies: string[] = [];
  socket.send(...commands);
  await cluster.until('the replies', () => replies.push(...socket.take()) === commands.length || socket.isClosed);
  return replies;
}

t.test('without a majority, a setting is refused and has no effect', async (t) => {
  const { cluster } = await startVirtualRedis(t, { replicas: 3 });
  const get = 'CONFIG GET maxmemory maxmemory-policy lua-number-format hz notify-keyspace-events';
  const before = await ask(cluster, 'n3', get);
  cluster.isolate('n3');
  for (const setting of [
    'MAXMEMORY 1',
    'maxmemory-policy allkeys-lru',
    'lua-number-format 17-digits',
    'notify-keyspace-events Ex',
  ]) {
    const set = `CONFIG SET hz 11 ${setting}`;
    t.matchStrict((await ask(cluster, 'n3', set))[0], /^-(CLUSTERDOWN|TRYAGAIN)/);
    t.matchStrict((await ask(cluster, 'n3', 'MULTI', set, 'EXEC'))[2], /^-EXECABORT .*CLUSTERDOWN/);
  }
  t.strictSame(await ask(cluster, 'n3', 'CONFIG SET appendonly yes'), ['+OK'], 'a fixed value needs no majority');
  cluster.isolate('n3', false);
  await cluster.sleep(5000);
  for (const id of cluster.ids) t.strictSame(await ask(cluster, id, get), before);
  const replies = await ask(
    cluster,
    'n3',
    'MULTI',
    'SET k v',
    'CONFIG SET maxmemory 1',
    'CONFIG GET maxmemory',
    'EXEC',
  );
  t.equal(replies.at(-1), '*3 +OK +OK *2 maxmemory 1');
  t.strictSame(await ask(cluster, 'n1', 'CONFIG GET maxmemory'), ['*2 maxmemory 1']);
});

t.test('a setting whose majority is lost while it is stored is not acknowledged', async (t) => {
  const { cluster } = await startVirtualRedis(t, { replicas: 3 });
  const { settings } = controlOf(cluster, 'n3').system;
  const store = settings.store.bind(settings);
  settings.store = (changes) => {
    cluster.isolate('n3');
    return store(changes);
  };
  const set = 'CONFIG SET maxmemory-policy allkeys-lru';
  const [reply, policy] = await ask(cluster, 'n3', set, 'CONFIG GET maxmemory-policy');
  t.matchStrict(reply, /^-(UNKNOWN|CLUSTERDOWN)/);
  t.equal(policy, '*2 maxmemory-policy noeviction');
  cluster.isolate('n3', false);
  await cluster.sleep(5000);
  t.strictSame((await ask(cluster, 'n3', 'MULTI', set, 'EXEC')).slice(2), [], 'EXEC gets no reply');
});

t.test('maxmemory refuses only Redis writes, also at a replica that forwards them', async (t) => {
  const { cluster } = await startVirtualRedis(t, {
    replicas: 3,
    keyspaces: { default: { partitions: 2, replicationFactor: 1 } },
  });
  t.strictSame(await ask(cluster, 'n1', `SET large ${'v'.repeat(700_000)}`, 'CONFIG SET maxmemory 1mb'), [
    '+OK',
    '+OK',
  ]);
  const outcomes = async (): Promise<string[]> => {
    await cluster.sleep(3000);
    const at = async (id: string): Promise<string> =>
      `${(await ask(cluster, id, 'SET k v')).join().slice(0, 4)} ${await put(cluster, id, 'default', 'k')}`;
    return [...new Set(await Promise.all(cluster.ids.map(at)))];
  };
  t.strictSame(await outcomes(), ['-OOM ok']);
  await controlOf(cluster, 'n1').system.setBound('default', { maxBytes: 1000, eviction: 'noeviction' });
  t.strictSame(await outcomes(), ['-OOM keyspace_full'], "the keyspace's own bound");
});
