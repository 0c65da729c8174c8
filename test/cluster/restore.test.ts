import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { ItemWriter } from '../../src/transfer/backup/format/items.js';
import { connect, type KvorumClient } from '../../src/client/client.js';
import type { Cluster } from '../../src/host/cluster.js';
import { run } from '../cli/program.js';
import { CURRENT_CLI } from '../compat/build.js';
import { Nodes } from '../fixtures/nodes.js';
import { exactly } from '../fixtures/patterns.js';
import { putEach } from '../fixtures/put-each.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { PATIENCE_MS } from '../fixtures/until.js';
import { startCalmCluster } from './calm-cluster.js';

t.setTimeout(300_000);

const ANN = { user: 'ann', password: 'a long password' };
const FAR_MS = 8_000_000_000_000_000;

function urlsOf({ nodes }: Cluster): string[] {
  return nodes.map(({ endpoints }) => endpoints.http ?? '');
}

async function fencingToken(client: KvorumClient, name = 'job'): Promise<number> {
  await using lock = await client.lock(name);
  return lock.token;
}

t.test('function libraries are saved with the whole cluster, and replace others only on request', async (t) => {
  const folder = testDirectory(t);
  const [before, full, part] = ['before', 'full', 'part'].map((name) => join(folder, name)) as [string, string, string];
  const create = (name: string): Promise<Nodes> => Nodes.create(t, { dataDir: join(folder, name) }, ['n1']);
  const [source, target] = [await create('source'), await create('target')];
  await Promise.all([source.start('n1'), target.start('n1')]);
  const kvorum = (nodes: Nodes, ...words: string[]): ReturnType<typeof run> =>
    run([...words, '--node', nodes.node('n1').endpoints.http ?? '']);
  const load = (nodes: Nodes, name: string, result: number): Promise<string> =>
    nodes
      .client('n1')
      .ask(
        'FUNCTION',
        'LOAD',
        `#!lua name=${name}\nredis.register_function('${name}', function() return ${result} end)`,
      );
  const results = (): Promise<string[]> => target.pipeline('n1', ['FCALL', 'a', '0'], ['FCALL', 'b', '0']);
  await kvorum(source, 'backup', before);
  await Promise.all([load(source, 'a', 1), load(target, 'a', 9)]);
  await load(source, 'b', 2);
  t.matchStrict(await kvorum(source, 'backup', full, '--since', before), { exit: 0, stdout: /2 function libraries/ });
  await kvorum(source, 'backup', part, '--keyspace', 'default');
  t.strictSame(
    [before, full, part].map((file) => readFileSync(file, 'latin1')[14]),
    ['5', '5', '5'],
  );

  await kvorum(target, 'restore', before, full, '--keyspace', 'default');
  t.strictSame(await results(), [':9\r\n', '-ERR Function not found\r\n']);
  t.matchStrict(await kvorum(target, 'restore', before, full), { exit: 0, stderr: /library a exists with other code/ });
  t.strictSame(await results(), [':9\r\n', ':2\r\n']);
  t.matchStrict(await kvorum(target, 'restore', before, full, '--overwrite'), {
    stdout: /1 function libraries restored/,
  });
  t.strictSame(await results(), [':1\r\n', ':2\r\n']);
});

t.test('a protected cluster is restored after the loss of all hosts', async (t) => {
  const folder = testDirectory(t);
  const file = join(folder, 'all.backup');
  const topology = { default: { engine: 'raft' }, feed: { engine: 'semisync' } };
  const first = await startCalmCluster(topology, join(folder, 'first'));
  t.teardown(() => first.close());
  const old = (keyspace = 'default'): KvorumClient =>
    connect({ nodes: urlsOf(first), keyspace, timeoutMs: PATIENCE_MS, ...ANN });
  await connect({ nodes: urlsOf(first), timeoutMs: PATIENCE_MS }).createUser({
    name: ANN.user,
    password: ANN.password,
  });
  await old().createKeyspace('placed', { partitions: 4, replicationFactor: 1, reads: 'stale' });
  await old().createUser({ name: 'shop', role: 'write', keyspace: 'placed' });
  const [shop, admin] = [await old().createToken('shop'), await old().createToken('ann')];
  await old().createKeyspace('audit', { engine: 'semisync', writeQuorum: 2, reads: 'strong' });
  await old().setWriteQuorum(2, 'feed');
  await putEach(
    old('placed'),
    Array.from({ length: 40 }, (_, at) => [`key ${at}`, 'value'] as const),
  );
  const far = new ItemWriter();
  far.add({ key: 'far', revision: 1, values: [{ source: Buffer.from('x'), start: 0, end: 1, expiresAtMs: FAR_MS }] });
  await old().restoreItems('default', far.take());
  await t.rejects(connect({ nodes: urlsOf(first), token: shop.token }).backupSettings(), {
    code: exactly('forbidden'),
  });

  const taken = await run(['backup', file, '--node', urlsOf(first)[0] ?? '', '--token', admin.token]);
  t.matchStrict(taken, { exit: 0, stdout: /2 users and 2 tokens/, stderr: /^$/ });
  const unread = spawn(
    process.execPath,
    [CURRENT_CLI, 'backup', '-', '--node', urlsOf(first).join(), '--token', admin.token],
    {
      stdio: ['ignore', 'pipe', 'ignore'],
    },
  );
  unread.stdout.destroy();
  t.strictSame(await once(unread, 'exit'), [1, null], 'a backup that has lost its reader fails');
  const bytes = readFileSync(file, 'latin1');
  t.notOk([ANN.password, shop.token, admin.token].some((secret) => bytes.includes(secret)));
  t.notMatch((await run(['restore', file, '--verify', '-o', 'json'])).stdout, /salt|"hash"/);
  const options = (await old().backupSettings()).keyspaces;
  for (let count = 0; count < 20; count++) await old('placed').put('{job}', String(count));
  const lastToken = await fencingToken(old('placed'));
  await first.close();

  const second = await startCalmCluster(topology, join(folder, 'second'));
  t.teardown(() => second.close());
  const nodes = urlsOf(second);
  const restore = (...flags: string[]): ReturnType<typeof run> =>
    run(['restore', file, '--node', nodes[1] ?? '', ...flags]);
  const now = (keyspace = 'default'): KvorumClient => connect({ nodes, keyspace, timeoutMs: PATIENCE_MS, ...ANN });

  const single = await restore('--keyspace', 'default', '--into', 'look');
  t.matchStrict(single, {
    exit: 0,
    stderr: /warning: The users of the backup \(ann, shop\) are not restored.*has no users/,
  });

  const restored = await restore();
  t.matchStrict(restored, { exit: 0, stdout: /41 keys restored.*\n2 users and 2 tokens restored/ }, restored.stderr);
  t.notMatch(restored.stderr, /warning/);
  await t.rejects(connect({ nodes }).get('far'), { code: exactly('unauthenticated') });
  const program = connect({ nodes, keyspace: 'placed', token: shop.token, timeoutMs: PATIENCE_MS });
  t.equal((await program.scan({ consistency: 'strong' })).items.length, 40);
  t.strictSame(
    (await now().tokens()).map(({ id }) => id).sort(),
    [shop.id, admin.id].sort(),
    'the restore leaves no token',
  );
  t.equal((await now().get('far'))?.expiresAtMs, FAR_MS);

  const { keyspaces } = await now().backupSettings();
  for (const name of ['placed', 'audit']) t.strictSame(keyspaces[name]?.options, options[name]?.options, name);
  await now('feed').put('after', 'the change of the quorum', { consistency: 'all' });
  t.equal((await now().writeQuorum('feed')).write_quorum, 2);

  const token = await fencingToken(program);
  t.ok(token > lastToken, 'also above the tokens that were given out after the backup');
  await now().splitKeyspace('placed');
  t.ok((await fencingToken(program)) > token);
  for (const name of ['a', 'b', 'c', 'd']) t.ok((await fencingToken(program, name)) > lastToken, name);
  t.ok((await fencingToken(now('feed'))) > lastToken);

  await now().revokeToken(shop.id);
  const again = await restore('--overwrite', '--token', admin.token, '--bump-revision', String(10 ** 13));
  t.matchStrict(again, { exit: 0, stderr: /--users adds them.*partitions is 8 \(was 4\)/s });
  await t.rejects(program.get('key 1'), { code: /wrong_password|unauthenticated/ }, 'a revoked token stays revoked');
  const { revision } = await now().put('counted', '1');
  t.ok(revision > 10 ** 13);
  await using watch = now().watch({ key: 'counted', from: revision });
  await now().put('counted', '2', { ifRevision: revision });
  t.equal((await watch.next()).value?.revision, revision);
});
