/** Undeclared databases with backups, splits, changes of leader and other engines. unit/host/databases.test.ts has the rest. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { ItemWriter } from '../../src/transfer/backup/format/items.js';
import { ChunkBuilder } from '../../src/kv/collections/chunk.js';
import { run } from '../cli/program.js';
import { numbersAt, start } from '../fixtures/database-cluster.js';
import { exactly } from '../fixtures/patterns.js';
import { talkTo } from '../fixtures/redis-connections.js';
import { retryUntil } from '../fixtures/until.js';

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
  t.matchStrict(await run(['backup', file, '--node', cluster.url('n1')]), { exit: 0 });
  const target = await start(t, { cache: {} }, 1);
  await target.client('n1').createKeyspace('other');
  const restored = await run(['restore', file, '--node', target.url('n1')]);
  t.matchStrict(restored, {
    exit: 0,
    stderr: /late is Redis database 66 here \(was 64\)[^]*CONFIG SET notify-keyspace-events/,
  });
  t.matchStrict(await numbersAt(target, 'n1'), { cache: 0, 'cache.6': 6, jobs: 12 });
  t.strictSame(await (await talkTo(t, target, 'n1'))('SELECT 6', 'GET k', 'SELECT 12', 'GET k'), [
    '+OK',
    '6',
    '+OK',
    '12',
  ]);
  const taken = await start(t, { default: {}, likes: { engine: 'lww' } }, 1);
  t.matchStrict(await run(['restore', file, '--node', taken.url('n1')]), {
    stderr: /default.1 is database 1, which is keyspace likes/,
  });
});

t.test('a restore into an unwritten database does not say that it exists', async (t) => {
  const cluster = await start(t, { default: {} }, 1);
  await cluster.client('n1').createKeyspace('wide', { partitions: 2 });
  await cluster.client('n1').createKeyspace('loose', { engine: 'lww' });
  const file = join(cluster.folder, 'all.backup');
  t.hasStrict(await run(['backup', file, '--node', cluster.url('n1')]), { exit: 0 });
  const restore = async (keyspace: string, into: string): Promise<unknown> => {
    const words = ['--keyspace', keyspace, '--into', into, '-o', 'json', '--node', cluster.url('n1')];
    const { created, warnings } = JSON.parse((await run(['restore', file, ...words])).stdout) as Record<
      string,
      unknown
    >;
    return { created, warnings };
  };
  t.strictSame(await restore('wide', '7'), { created: ['default.7'], warnings: [] });
  t.strictSame(await restore('wide', '7'), {
    created: [],
    warnings: ['Keyspace default.7 exists, and keeps its options: partitions is 1 (was 2).'],
  });
  t.strictSame(await restore('loose', '8'), {
    created: ['default.8'],
    warnings: [
      'Keyspace default.8 was created with the options of the default keyspace: engine is "raft" (was "lww").',
    ],
  });
});

t.test('a restore under another default keyspace carries the grants over to the restored databases', async (t) => {
  const password = 'a-long-password';
  const cluster = await start(t, { default: {}, cache: { database: 20 } }, 1);
  await talkTo(t, cluster, 'n1', 'SELECT 5', 'SET app:k 5', 'SELECT 6', 'SET app:k 6');
  await cluster.client('n1').createUser({ name: 'root', password, role: 'admin' });
  const admin = cluster.client('n1', { user: 'root', password });
  await admin.createUser({ name: 'app', password, role: 'read', keyspace: 'default', prefix: 'app:' });
  await admin.createUser({ name: 'five', password, role: 'write', keyspace: 'default.5' });
  await admin.createUser({ name: 'guest', password, role: 'read', keyspace: 'cache' });
  const file = join(cluster.folder, 'all.backup');
  const login = { env: { KVORUM_USER: 'root', KVORUM_PASSWORD: password } };
  t.matchStrict(await run(['backup', file, '--node', cluster.url('n1')], login), { exit: 0 });
  const target = await start(t, { cache: {} }, 1);
  const restore = ['restore', file, '--node', target.url('n1')];
  t.matchStrict(await run(restore), { exit: 0, stderr: /the grants of guest for it also cover cache.5, cache.6/ });
  const app = await talkTo(t, target, 'n1', `AUTH app ${password}`, 'SELECT 6');
  const denied = /^-NOPERM/;
  t.matchStrict(await app('GET app:k', 'GET k', 'SET app:k v', 'SELECT 0', 'GET app:k'), [
    /^6$/,
    denied,
    denied,
    exactly('+OK'),
    denied,
  ]);
  const five = await talkTo(t, target, 'n1', `AUTH five ${password}`, 'SELECT 5');
  t.matchStrict(await five('GETSET app:k v', 'SELECT 6', 'GET app:k'), [/^5$/, exactly('+OK'), denied]);
  const repeated = await run([...restore, '--overwrite', '--users'], login);
  t.equal(repeated.exit, 0);
  t.notMatch(repeated.stderr, /other rights/);
});

t.test('a hash with expiring fields is in a backup once its load is complete', async (t) => {
  const cluster = await start(t, { default: {} }, 1);
  const backupAfterChunk = async (index: number, isLast: boolean): Promise<string> => {
    const builder = new ChunkBuilder();
    builder.add({
      kind: 'field',
      field: Buffer.from(`field${index}`),
      value: Buffer.from('v'),
      ...(!isLast && { expiresAtMs: 4_102_444_800_000 }),
    });
    const chunk = { type: 'hash', index, isLast, expiresAtMs: null, elements: builder.take() } as const;
    const writer = new ItemWriter();
    writer.add({ key: 'h', revision: 0, values: [], chunk });
    const headers = { 'content-type': 'application/octet-stream' };
    t.ok(
      (await fetch(`${cluster.url('n1')}/admin/restore?load=7`, { method: 'POST', headers, body: writer.take() })).ok,
    );
    const file = join(cluster.folder, `${index}.backup`);
    t.matchStrict(await run(['backup', file, '--node', cluster.url('n1')]), { exit: 0 });
    return readFileSync(file, 'latin1');
  };
  const half = await backupAfterChunk(0, false);
  t.equal(half.includes('field0'), false);
  const whole = await backupAfterChunk(1, true);
  t.equal(whole.includes('field0'), true);
});

t.test('a write quorum and a forced promotion in the default keyspace include its databases', async (t) => {
  const cluster = await start(
    t,
    { default: { engine: 'semisync', leader: 'n1', writeQuorum: 2, promotion: 'manual' } },
    4,
    {
      timing: { electionTimeoutMs: [200, 300] },
    },
  );
  await talkTo(t, cluster, 'n1', 'SELECT 2', 'SET k 2', 'SELECT 9', 'SET k 9');
  t.hasStrict(await cluster.client('n1').setWriteQuorum(1), { new: 1, databases: ['default.2', 'default.9'] });
  t.matchStrict(await cluster.client('n1').writeQuorum('default.9'), { write_quorum: 1 });
  await Promise.all([cluster.kill('n1'), cluster.kill('n2')]);
  const force = ['leader', 'transfer', '--force', '--to', 'n3', '--write-quorum', '1', '--node', cluster.url('n3')];
  t.matchStrict(await run(force), { exit: 0, stdout: /n3 also leads default.2, default.9\n/, stderr: /may be lost/ });
  const talk = await talkTo(t, cluster, 'n3');
  t.strictSame(await talk('SELECT 2', 'SET k new', 'SELECT 9', 'SET k new'), ['+OK', '+OK', '+OK', '+OK']);

  // Promoted alone, the default keyspace keeps its databases busy with promotions that lack promises.
  await cluster.node('n4').router.defaultKeyspace.admin?.semisync?.promote(true);
  const { admin } = cluster.node('n4').router.keyspace('default.2') ?? {};
  await retryUntil('an automatic promotion', () => {
    const engine = admin?.status().engine;
    return engine?.engine === 'semisync' && engine.role === 'pre-candidate';
  });
  t.hasStrict(await cluster.client('n4').promote({ force: true }), { databases: ['default.2', 'default.9'] });
  t.strictSame(await (await talkTo(t, cluster, 'n4', 'SELECT 2'))('SET k newer'), ['+OK']);
});

t.test('a survivor recovers after members have left, and after a split and a drop', async (t) => {
  const cluster = await start(t, { default: {} }, 4);
  await cluster.client('n1').removeMember('n4');
  await talkTo(t, cluster, 'n1', 'SELECT 1', 'SET k 1');
  await cluster.client('n1').removeMember('n3');
  await talkTo(t, cluster, 'n1', 'SELECT 2', 'SET k 2');
  await cluster.client('n1').createKeyspace('brief');
  await cluster.client('n1').dropKeyspace('brief');
  await cluster.client('n1').splitKeyspace('default');
  await cluster.stopAll('drain');
  t.matchStrict(await run(['recover', join(cluster.dataDir, 'n1'), '--yes']), { exit: 0 });
  // The topology of a survivor that had joined the cluster marks it as joining.
  const { replicas } = JSON.parse(readFileSync(cluster.file('n1'), 'utf8')) as { replicas: object[] };
  await cluster.start('n1', { settings: { replicas: replicas.with(0, { ...replicas[0], joining: true }) } });
  await cluster.ready(['n1']);
  const talk = await talkTo(t, cluster, 'n1');
  t.strictSame(await talk('SELECT 1', 'INCR k', 'SELECT 2', 'INCR k', 'SELECT 3', 'INCR k'), [
    '+OK',
    ':2',
    '+OK',
    ':3',
    '+OK',
    ':1',
  ]);
});

t.test('a survivor recovers a semisync database that was created after a member had left', async (t) => {
  const cluster = await start(t, {
    default: { engine: 'semisync', leader: 'n2', writeQuorum: 1, promotion: 'manual' },
  });
  await cluster.client('n2').removeMember('n1');
  await talkTo(t, cluster, 'n2', 'SELECT 1', 'SET k 1');
  await cluster.stopAll('kill');
  const { exit, stdout } = await run(['recover', join(cluster.dataDir, 'n2'), '--yes']);
  t.equal(exit, 0);
  t.matchStrict(stdout, /default\.1\/0 +semisync +n2 n3 /);
  await cluster.start('n2');
  await cluster.ready(['n2']);
  t.strictSame(await (await talkTo(t, cluster, 'n2', 'SELECT 1'))('INCR k'), [':2']);
});

t.test('a database follows the leader of the default keyspace, and can be split', async (t) => {
  const cluster = await start(t, { default: {} });
  await talkTo(t, cluster, 'n1', 'SELECT 10', 'SET first v');
  const { id: before } = await cluster.leader('default');
  const target = before === 'n1' ? 'n2' : 'n1';
  await cluster.client(before).transferLeader(target);
  await cluster.leader('default.10', new Set(cluster.ids.filter((id) => id !== target)));
  const talk = await talkTo(t, cluster, target, 'SELECT 10');
  t.strictSame(await talk('SET k v', 'WAIT 2 0'), ['+OK', ':2']);
  t.matchStrict(await cluster.client('n1').splitKeyspace('default.10'), { database: 10, partitions: 2 });
  t.strictSame(await talk('GET k', 'DBSIZE', 'FLUSHDB'), ['v', ':2', '+OK']);
});

t.test('a database is leaderless or placed like the default keyspace', async (t) => {
  for (const options of [{ engine: 'lww' }, { engine: 'semisync', partitions: 2, replicationFactor: 2 }]) {
    const cluster = await start(t, { default: options, votes: {} });
    const [one, other] = await Promise.all([
      talkTo(t, cluster, 'n1', 'SELECT 2'),
      talkTo(t, cluster, 'n3', 'SELECT 2'),
    ]);
    t.matchStrict(await other('GET k', 'DEL k', 'ROLE'), [exactly('$-1'), exactly(':0'), /^\*3 master/]);
    t.strictSame(await one('SET k v', 'GET k'), ['+OK', 'v']);
    await retryUntil('the write arrives', async () => (await other('GET k'))[0] === 'v');
    t.hasStrict(await cluster.client('n2').database(2), {
      engine: options.engine,
      partitions: options.partitions ?? 1,
    });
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
      retryUntil('a reply', async () => {
        const [reply] = await (await talkTo(t, cluster, 'n3', `SELECT ${database}`))('GET k');
        return reply?.startsWith('-') === true ? undefined : reply;
      });
    await cluster.start('n3');
    t.equal(await read('4'), '4');
    await cluster.kill('n3');
    cluster.wipe('n3');
    await cluster.start('n3', { settings: { keyspaces: { default: {}, b: {}, a: {} } } });
    t.strictSame(await Promise.all([read('1'), read('4')]), ['1', '4']);
    t.strictSame(await (await talkTo(t, cluster, 'n3'))('CONFIG GET slowlog-max-len'), ['*2 slowlog-max-len 3']);
  },
);
