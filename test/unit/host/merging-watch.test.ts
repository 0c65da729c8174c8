import t from 'tap';
import type { Watch } from '../../../src/client/watch.js';
import { start } from '../../fixtures/database-cluster.js';
import { startTwoRegions } from '../../fixtures/merging-regions.js';
import { exactly } from '../../fixtures/patterns.js';
import { talkTo, type Talk } from '../../fixtures/redis-connections.js';
import { retryUntil } from '../../fixtures/until.js';

const EVENTS = { redis: { notifyKeyspaceEvents: 'KA' } };
const MERGING = { engine: 'causal', conflicts: 'merge' };
const COMPACTED = { code: exactly('compacted') };

/** The changes of a watch's next event, sorted. */
async function next(watch: Watch): Promise<string> {
  const { changes = [] } = (await watch.next()).value ?? {};
  const texts = changes.map(({ item, key, type }) => `${type} ${key} ${item?.length ?? item?.value ?? ''}`.trim());
  return texts.sort().join(', ');
}

/** A subscriber's next keyspace events, each as its key and name. */
async function events(subscriber: Talk, count: number): Promise<string> {
  const heard: string[] = [];
  while (heard.length < count) heard.push((await subscriber.next()).replace(/.*__:/, ''));
  return heard.join(', ');
}

t.test('watchers and subscribers learn of local and remote changes, and of expiry', async (t) => {
  const { cluster, cut, heal } = await startTwoRegions(t, EVENTS);
  const [here, there] = [await talkTo(t, cluster, 'n2'), await talkTo(t, cluster, 'n1')];
  const subscriber = await talkTo(t, cluster, 'n2');
  await subscriber('PSUBSCRIBE __keyspace@0__:k*');
  await there('INCRBY k1 10');
  await heal();
  cut();
  const watch = cluster.client('n2').watch({ prefix: 'k', state: true });
  t.equal(await next(watch), 'put k1 10', 'the state, while cut off');
  await there('MULTI', 'INCRBY k1 5', 'HSET k2 a 1 b 2', 'EXEC');
  await here('INCR k1');
  t.equal(await next(watch), 'put k1 11');
  await heal();
  t.equal(await next(watch), 'put k1 16, update k2 2', 'a transaction is one event, with merged values');
  await there('DEL k2');
  t.equal(await next(watch), 'delete k2');
  await here('PEXPIRE k1 300');
  await next(watch);
  t.equal(await next(watch), 'expire k1');
  t.equal(await events(subscriber, 7), 'k1 incrby, k1 incrby, k1 incrby, k2 hset, k2 del, k1 expire, k1 expired');
});

t.test('a watch resumes without a gap, or says that it cannot', async (t) => {
  const cluster = await start(t, { default: { engine: 'raft' }, likes: { ...MERGING, partitions: 2 } }, 2);
  const [one, other] = [cluster.client('n1', { keyspace: 'likes' }), cluster.client('n2', { keyspace: 'likes' })];
  const first = one.watch({ prefix: '' });
  await first.ready;
  await other.put('a', '1');
  const after = (await first.next()).value?.id ?? '';
  first.close();
  await other.put('a', '2', { consistency: 'all' });
  const resumed = one.watch({ prefix: '', after });
  t.equal(await next(resumed), 'put a 2');
  await t.rejects(other.watch({ prefix: '', after }).ready, COMPACTED, 'at another replica');
  await t.rejects(one.watch({ prefix: '', from: 1 }).ready, { code: exactly('unsupported_by_engine') });
  await cluster.kill('n1');
  await cluster.startAll();
  await t.rejects(resumed.next(), COMPACTED, 'after a restart');

  const anew = one.watch({ prefix: '', state: true });
  t.equal(await next(anew), 'put a 2');
  await one.splitKeyspace('likes');
  await t.rejects(anew.next(), COMPACTED, 'after a split');
  t.equal(await next(one.watch({ prefix: '', state: true })), 'put a 2');
});

t.test('a full sync reports the keys that it has changed', async (t) => {
  const storage = { fsync: false, retainBytes: 0 };
  const { cluster, heal, network } = await startTwoRegions(t, { ...EVENTS, storage });
  const [there, subscriber] = [await talkTo(t, cluster, 'n1'), await talkTo(t, cluster, 'n2')];
  await there('SET k0 same', 'SET k1 old');
  await heal();
  await subscriber('PSUBSCRIBE __keyspace@0__:k*');
  const watch = cluster.client('n2').watch({ prefix: 'k' });
  await watch.ready;
  for (const link of network.links) await link.refuse();
  await there('DEL k1', 'SADD k2 a b', 'INCR k3');
  await there(`SET filler ${'x'.repeat(30_000)}`);
  for (const member of cluster.node('n1').replica.members.values()) await member.checkpointNow();
  await heal();
  t.equal(await next(watch), 'delete k1, put k3 1, update k2 2');
  t.equal(await events(subscriber, 3), 'k1 del, k2 sadd, k3 set');
});

t.test('a watch of an unwritten database gets its first write', async (t) => {
  const cluster = await start(t, { default: MERGING, ordered: { engine: 'raft' } }, 1);
  const watch = cluster.client('n1', { keyspace: 'default.5' }).watch({ prefix: '' });
  await watch.ready;
  await (
    await talkTo(t, cluster, 'n1', 'SELECT 5')
  )('INCR k');
  t.equal(await next(watch), 'put k 1');
});

t.test(
  'after a switch, a watch follows the old keys, and the writes of a replica that does not merge yet',
  async (t) => {
    const { cluster, heal } = await startTwoRegions(t, { keyspaces: { default: { engine: 'lww' } } });
    await t.rejects(cluster.client('n2').watch({ prefix: 'k' }).ready, { message: /conflicts: merge/ });
    await cluster.client('n1').put('k1', '1');
    await heal();
    await cluster.drain('n2');
    await cluster.start('n2', { settings: { keyspaces: { default: { engine: 'lww', conflicts: 'merge' } } } });
    await cluster.ready();
    const watch = cluster.client('n2').watch({ prefix: 'k' });
    await watch.ready;
    await cluster.client('n1').put('k2', 'plain');
    t.equal(await next(watch), 'put k2 plain');
    await (
      await talkTo(t, cluster, 'n2')
    )('INCR k1', 'DEL k2');
    t.strictSame([await next(watch), await next(watch)], ['put k1 2', 'delete k2']);
    await retryUntil('the collection of tombstones', () => {
      return cluster.node('n2').router.defaultKeyspace.admin?.leaderless?.tombstones.count === 0;
    });
    await cluster.client('n2').put('k3', 'last');
    t.equal(await next(watch), 'put k3 last', 'a collected tombstone is no change');
  },
);
