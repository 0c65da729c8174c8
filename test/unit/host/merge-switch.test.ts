import t from 'tap';
import { loadTopology } from '../../../src/config/load.js';
import { layoutsAfter } from '../../../src/storage/layouts.js';
import { groupId } from '../../../src/base/brand.js';
import { start } from '../../fixtures/database-cluster.js';
import { converged, leaderlessAt, untilReplies } from '../../fixtures/merging-cluster.js';
import { exactly } from '../../fixtures/patterns.js';
import { talkTo } from '../../fixtures/redis-connections.js';

t.setTimeout(300_000);

const SIBLINGS = { engine: 'causal', conflicts: 'siblings' };
const SWITCHED = { engine: 'causal', conflicts: 'merge', switchedFrom: 'siblings' };

function keyspacesWith(carts: object): object {
  return { default: carts, placed: { ...carts, replicationFactor: 2 }, votes: {} };
}

t.test('declared keyspaces with siblings are switched replica by replica, and not back', async (t) => {
  const cluster = await start(t, keyspacesWith(SIBLINGS), 3, { repair: { auto: true } });
  const startWith = (id: string, carts: object): Promise<void> =>
    cluster.start(id, { settings: { keyspaces: keyspacesWith(carts) } });
  const databases = ['SELECT 0', 'SELECT 1', 'SELECT 5'];
  for (const select of databases) await talkTo(t, cluster, 'n1', select, 'SET count 10');
  for (const value of ['milk', 'eggs']) await cluster.ask('n1', 'PUT', '/kv/cart?consistency=all', { value });
  await converged(cluster);
  for (const id of cluster.ids) {
    await cluster.drain(id);
    await t.rejects(startWith(id, { engine: 'causal', conflicts: 'merge' }), {
      message: /Set `switchedFrom: siblings`/,
    });
    await startWith(id, SWITCHED);
    await cluster.ready();
    await talkTo(t, cluster, 'n3', `SET during-${id} v`);
    await (
      await talkTo(t, cluster, id)
    )('INCR count');
  }
  for (const select of databases.slice(1)) {
    for (const id of cluster.ids) await (await talkTo(t, cluster, id, select))('INCR count');
  }
  await converged(cluster);
  await cluster.drain('n3');
  await t.rejects(startWith('n3', SIBLINGS), {
    code: exactly('data_dir_mismatch'),
    message: /cannot be switched back to siblings/,
  });
  cluster.wipe('n3');
  await startWith('n3', SWITCHED);
  await cluster.admit('n3', 'n1');
  await cluster.ready();
  await converged(cluster);
  for (const select of databases) await untilReplies(await talkTo(t, cluster, 'n3', select), { 'GET count': '13' });
  t.equal(
    leaderlessAt(cluster, 'n3')[0]?.reader.get('cart')?.siblings?.length,
    2,
    'an empty disk applies the old rule',
  );
  t.strictSame(
    await (
      await talkTo(t, cluster, 'n3')
    )('MGET during-n1 during-n2 during-n3', 'DEL cart', 'HSET cart milk 2'),
    ['*3 v v v', ':1', ':1'],
  );
});

t.test('a keyspace of run time is switched online, and not back', async (t) => {
  const cluster = await start(t, { default: {}, likes: { engine: 'lww' } });
  const admin = cluster.client('n1');
  t.hasStrict(await admin.createKeyspace('fresh', { engine: 'lww', conflicts: 'merge' }), { conflicts: 'merge' });
  await admin.createKeyspace('carts', { ...SIBLINGS, database: 7, partitions: 2, replicationFactor: 2, writes: 'all' });
  const talks = await Promise.all(cluster.ids.map((id) => talkTo(t, cluster, id, 'SELECT 7')));
  await talkTo(t, cluster, 'n1', 'SELECT 7', 'SET count 10');
  for (const id of ['n2', 'n3'])
    t.hasStrict(await cluster.client(id).setConflicts('carts', 'merge'), { conflicts: 'merge', siblings: false });
  for (const [at, talk] of talks.entries()) t.strictSame(await talk('INCR count'), [`:${11 + at}`]);
  await t.rejects(admin.setConflicts('carts', 'siblings'), { message: /no way back/ });
  await t.rejects(admin.setConflicts('carts', 'other'), { code: exactly('bad_request') });
  await t.rejects(admin.setConflicts('likes', 'merge'), { message: /set keyspaces.likes.conflicts in the file/ });
  await t.rejects(admin.setConflicts('absent', 'merge'), { code: exactly('unknown_keyspace') });
  await cluster.stopAll('drain');
  await cluster.startAll();
  await untilReplies(await talkTo(t, cluster, 'n2', 'SELECT 7'), { 'GET count': '13' });
  await cluster.client('n1').createKeyspace('plain', { engine: 'lww' });
  await cluster.drain('n3');
  t.hasStrict(await cluster.client('n1').setConflicts('plain', 'merge'), { conflicts: 'merge' }, 'with a replica down');
});

t.test('a new cluster merges as soon as it is ready', async (t) => {
  for (const more of [{}, { votes: {} }]) {
    const cluster = await start(t, { default: { engine: 'lww', conflicts: 'merge' }, ...more });
    for (const id of cluster.ids) t.strictSame(await (await talkTo(t, cluster, id))(`INCR ${id}`), [':1']);
  }
});

t.test('a causal keyspace of an older release must state its former rule, and may correct it', async (t) => {
  const old = { name: 'carts', engine: 'causal', partitions: 1 };
  const groups = [groupId('carts', 0)];
  t.throws(
    () => layoutsAfter('d', [old], groups, [{ ...old, conflicts: 'merge' }]),
    /Set `switchedFrom` to the former value/,
  );
  const mistaken = layoutsAfter('d', [old], groups, [{ ...old, ...SWITCHED, switchedFrom: 'lww' }]);
  t.hasStrict(layoutsAfter('d', mistaken, groups, [{ ...old, ...SWITCHED }]), [{ conflicts: 'merge' }]);
});

t.test('switchedFrom is refused where it means nothing', async (t) => {
  const load = (options: object) => () =>
    loadTopology({
      text: JSON.stringify({
        cluster: 'c',
        memory: true,
        replicas: [{ id: 'n1', peer: '127.0.0.1:1' }],
        keyspaces: { default: options },
      }),
    });
  t.throws(load({ ...SWITCHED, conflicts: 'lww' }), /only with conflicts: merge/);
  t.throws(load({ ...SWITCHED, engine: 'lww' }), /only the engine causal/);
  t.throws(load({ switchedFrom: 'lww' }), /nothing conflicts/);
});
