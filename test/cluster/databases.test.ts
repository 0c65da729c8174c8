/** Undeclared databases with backups, splits, changes of leader and other engines. unit/host/databases.test.ts has the rest. */
import { join } from 'node:path';
import t from 'tap';
import { run } from '../cli/program.js';
import { numbersAt, start } from '../fixtures/database-cluster.js';
import { talkTo } from '../fixtures/redis-connections.js';
import { eventually, PATIENCE_MS } from './eventually.js';

t.test('a backup restores databases and keyspaces under their numbers', async (t) => {
  const cluster = await start(t, { default: {} }, 1);
  await cluster.client('n1').createKeyspace('jobs', { database: 12 });
  await cluster.client('n1').createKeyspace('late');
  await talkTo(
    t,
    cluster,
    'n1',
    'CONFIG SET notify-keyspace-events Ex',
    'SELECT 1',
    'SET k 1',
    'SELECT 6',
    'SET k 6',
    'SELECT 12',
    'SET k 12',
  );
  const file = join(cluster.folder, 'all.backup');
  t.match(await run(['backup', file, '--node', cluster.url('n1')]), { exit: 0 });
  const target = await start(t, { cache: {} }, 1);
  await target.client('n1').createKeyspace('other');
  const restored = await run(['restore', file, '--node', target.url('n1')]);
  t.match(restored, {
    exit: 0,
    stderr: /late is Redis database 66 here \(was 64\)[^]*CONFIG SET notify-keyspace-events/,
  });
  t.match(await numbersAt(target, 'n1'), { cache: 0, 'cache.6': 6, jobs: 12 });
  t.same(await (await talkTo(t, target, 'n1'))('SELECT 6', 'GET k', 'SELECT 12', 'GET k'), ['+OK', '6', '+OK', '12']);
  const taken = await start(t, { default: {}, likes: { engine: 'lww' } }, 1);
  t.match(await run(['restore', file, '--node', taken.url('n1')]), {
    stderr: /default.1 is database 1, which is keyspace likes/,
  });
});

t.test('a database follows the leader of the default keyspace, and can be split', async (t) => {
  const cluster = await start(t, { default: {} });
  await talkTo(t, cluster, 'n1', 'SELECT 10', 'SET first v');
  const { id: before } = await cluster.leader('default');
  const target = before === 'n1' ? 'n2' : 'n1';
  await cluster.client(before).transferLeader(target);
  await cluster.leader('default.10', new Set(cluster.ids.filter((id) => id !== target)));
  const talk = await talkTo(t, cluster, target, 'SELECT 10');
  t.same(await talk('SET k v', 'WAIT 2 0'), ['+OK', ':2']);
  t.match(await cluster.client('n1').splitKeyspace('default.10'), { database: 10, partitions: 2 });
  t.same(await talk('GET k', 'DBSIZE', 'FLUSHDB'), ['v', ':2', '+OK']);
});

t.test('a database is leaderless or placed like the default keyspace', async (t) => {
  for (const options of [{ engine: 'lww' }, { engine: 'semisync', partitions: 2, replicationFactor: 2 }]) {
    const cluster = await start(t, { default: options, votes: {} });
    const [one, other] = await Promise.all([
      talkTo(t, cluster, 'n1', 'SELECT 2'),
      talkTo(t, cluster, 'n3', 'SELECT 2'),
    ]);
    t.match(await other('GET k', 'DEL k', 'ROLE'), ['$-1', ':0', /^\*3 master/]);
    t.same(await one('SET k v', 'GET k'), ['+OK', 'v']);
    await eventually('the write arrives', PATIENCE_MS, async () => (await other('GET k'))[0] === 'v' || undefined);
    t.match(await cluster.client('n2').database(2), { engine: options.engine, partitions: options.partitions ?? 1 });
  }
});

t.test(
  'a replica that has missed a first write reads it, and a wiped one with another file finds the numbers',
  async (t) => {
    const cluster = await start(t, { default: {}, a: {}, b: {} }, 3, { repair: { auto: true } });
    await talkTo(t, cluster, 'n3', 'SELECT 1', 'SET k 1');
    await cluster.drain('n3');
    await talkTo(t, cluster, 'n1', 'SELECT 4', 'SET k 4', 'CONFIG SET slowlog-max-len 3');
    /** The first reply of GET that is no error. */
    const read = (database: string): Promise<string> =>
      eventually('a reply', PATIENCE_MS, async () => {
        const [reply] = await (await talkTo(t, cluster, 'n3', `SELECT ${database}`))('GET k');
        return reply?.startsWith('-') === true ? undefined : reply;
      });
    await cluster.start('n3');
    t.equal(await read('4'), '4');
    await cluster.kill('n3');
    cluster.wipe('n3');
    await cluster.start('n3', { settings: { keyspaces: { default: {}, b: {}, a: {} } } });
    t.same(await Promise.all([read('1'), read('4')]), ['1', '4']);
    t.same(await (await talkTo(t, cluster, 'n3'))('CONFIG GET slowlog-max-len'), ['*2 slowlog-max-len 3']);
  },
);
