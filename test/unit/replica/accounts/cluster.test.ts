import t from 'tap';
import { assertDefined } from '../../../../src/base/assert.js';
import { useHashOf } from '../../../../src/kv/eviction/use-sketch.js';
import type { ReadOptions } from '../../../../src/replica/router.js';
import type { VirtualCluster } from '../../../fixtures/virtual-cluster.js';
import { controlOf, found, holders, put } from '../control/members/support.js';

const IDS = ['n1', 'n2', 'n3'];
const KEY_BYTES = 100;
const CACHE = { maxBytes: 100 * KEY_BYTES, eviction: 'allkeys-lru' } as const;

/** Writes keys of KEY_BYTES each, and returns the distinct outcomes. */
async function fill(cluster: VirtualCluster, keyspace: string, prefix: string, count: number): Promise<string[]> {
  const keys = Array.from({ length: count }, (_, at) => `${prefix}${at}`.padEnd(KEY_BYTES - 26, '.'));
  const outcomes = await Promise.all(keys.map((key) => put(cluster, 'n1', keyspace, key)));
  await cluster.sleep(1500);
  return [...new Set(outcomes)];
}

/** The distinct numbers of keys that the replicas' accounts give. */
function keysIn(cluster: VirtualCluster, keyspace: string): number[] {
  return [
    ...new Set(
      IDS.map((id) => (controlOf(cluster, id).replica.accounts.of(keyspace).status?.storedBytes ?? NaN) / KEY_BYTES),
    ),
  ];
}

for (const placement of [{}, { replicationFactor: 1 }]) {
  t.test(`the partitions of ${JSON.stringify(placement)} share one bound`, async (t) => {
    const cluster = await found(t, { pages: { ...CACHE, partitions: 8, ...placement } });
    await fill(cluster, 'pages', '{one}', 95);
    t.strictSame(keysIn(cluster, 'pages'), [95], 'one partition may fill it');
    await cluster.sleep(5000);
    await fill(cluster, 'pages', '{two}', 30);
    t.strictSame(keysIn(cluster, 'pages'), [99], 'an idle partition makes room');
    await controlOf(cluster, 'n2').system.setBound('pages', { eviction: 'noeviction', maxBytes: 90 * KEY_BYTES });
    await cluster.sleep(1500);
    t.strictSame([await fill(cluster, 'pages', 'any', 40), keysIn(cluster, 'pages')], [['keyspace_full'], [99]]);
    await controlOf(cluster, 'n3').system.setBound('pages', { maxBytes: 0 });
    t.strictSame(await fill(cluster, 'pages', 'any', 40), ['ok']);
  });
}

t.test('a database gets a bound of its own, written or not, and no other one changes', async (t) => {
  const cluster = await found(t, { likes: { engine: 'lww', database: 9 } });
  const { replica, router, system } = controlOf(cluster, 'n2');
  await system.setBound('default', { ...CACHE, boundScripts: false });
  await system.databases.create(1);
  t.strictSame(replica.accounts.of('default.1').options, { boundScripts: false });
  await fill(cluster, 'default.1', 'job', 150);
  await system.setBound('default.1', { maxBytes: CACHE.maxBytes });
  await system.setBound('default.2', CACHE);
  for (const name of ['default', 'default.2']) await fill(cluster, name, 'page', 150);
  t.strictSame(
    ['default', 'default.1', 'default.2'].flatMap((name) => keysIn(cluster, name)),
    [99, 150, 99],
  );
  await t.rejects(system.setBound('default.3', { eviction: 'allkeys-lfu' }), { message: /needs a bound/ });
  t.equal(router.keyspace('default.3'), undefined);
  await t.rejects(system.setBound('likes', CACHE), { message: /needs raft or semisync/ });
  await t.rejects(system.setBound('likes.2', CACHE), { code: /^unknown_keyspace$/ });
});

t.test('concurrent changes both hold, and end with their keyspace', async (t) => {
  const cluster = await found(t);
  const { replica, system } = controlOf(cluster, 'n1');
  await system.create('pages', {});
  await Promise.all([
    system.setBound('pages', CACHE),
    controlOf(cluster, 'n2').system.setBound('pages', { boundScripts: false }),
  ]);
  t.strictSame(replica.accounts.of('pages').options, { ...CACHE, boundScripts: false });
  await system.drop('pages');
  await system.create('pages', {});
  t.strictSame([replica.accounts.of('pages').options, replica.system?.member.reader.has('bound/pages')], [{}, false]);
});

t.test('a forwarded read is a use at the holder, unless it is marked', async (t) => {
  const cluster = await found(t, { pages: { ...CACHE, replicationFactor: 1 } });
  const holder = holders(cluster, 'n1');
  const pages = assertDefined(controlOf(cluster, holder === 'n1' ? 'n2' : 'n1').router.keyspace('pages'), 'it exists');
  const isIdleAfter = async (options: ReadOptions): Promise<boolean> => {
    await new Promise((onReadable, onError) => pages.read('linearizable', { onReadable, onError }, 0, options));
    return controlOf(cluster, holder).replica.accounts.of('pages').recency.idleSeconds(useHashOf('k')) > 2;
  };
  await put(cluster, holder, 'pages', 'k');
  await cluster.sleep(6000);
  t.strictSame([await isIdleAfter({ keys: ['k'], noTouch: true }), await isIdleAfter({ keys: ['k'] })], [true, false]);
});
