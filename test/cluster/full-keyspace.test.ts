import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { connect } from '../../src/client/client.js';
import { run, type Outcome } from '../cli/program.js';
import { CALM } from '../fixtures/calm.js';
import { talkTo } from '../fixtures/redis-connections.js';
import { retryUntil } from '../fixtures/until.js';
import { TestCluster } from './test-cluster.js';

t.setTimeout(300_000);

const settings = { timing: CALM };
const cluster = await TestCluster.start(t, { hosts: 'this thread', settings });
const PARTITIONS = 4;
const KEYS = 200;

function kvorum(words: string): Promise<Outcome> {
  return run([...words.split(' '), '--node', cluster.url('n1')], { cwd: cluster.folder });
}

function keys(prefix: string): string[] {
  return Array.from({ length: KEYS }, (_, at) => `${prefix}${at}`);
}

// With one copy of each partition, n1 forwards most writes.
const options = { partitions: PARTITIONS, replicationFactor: 1, maxBytes: 1_000_000, eviction: 'noeviction' };
await cluster.client('n1').createKeyspace('capped', options);
const talk = await talkTo(t, cluster, 'n1', 'SELECT capped');

function untilAllAnswer(reply: RegExp): Promise<true> {
  return retryUntil(`all partitions answer ${String(reply)}`, async () => {
    const replies = await talk(...keys('k').map((key) => `SET ${key} v`));
    return replies.every((each) => reply.test(each));
  });
}

t.test('a lowered bound refuses writes, which doctor reports', async (t) => {
  await untilAllAnswer(/^\+OK/);
  await talk(...keys('saved').map((key, at) => `SET ${key} v${at % 2 === 0 ? '' : ' EX 9999'}`));
  t.hasStrict(await kvorum('keyspace alter capped --max-bytes 400'), { exit: 0 });
  await untilAllAnswer(/^-OOM .*capped stores more than its bound of 400 bytes/);
  t.matchStrict(await kvorum('put x 1 --keyspace capped'), { exit: 6, stderr: /keyspace_full/ });
  t.matchStrict(await kvorum('doctor'), { exit: 9, stdout: /keyspace_full +capped/ });
  t.matchStrict(await kvorum('keyspace list'), { stdout: /^capped .* noeviction +400 +\d{5} +bounded$/m });
  const { keyspaces } = await cluster.client('n1').status();
  t.hasStrict(
    keyspaces.find(({ keyspace }) => keyspace === 'capped'),
    { eviction: 'noeviction', max_bytes: 400 },
  );
});

t.test('the bound does not stop a restore', async (t) => {
  t.hasStrict(await kvorum('backup capped.backup --keyspace capped'), { exit: 0 });
  await talk(...keys('saved').map((key) => `DEL ${key}`));
  t.hasStrict(await kvorum('restore capped.backup --keyspace capped --overwrite'), { exit: 0 });
  t.strictSame(await talk('DBSIZE'), [`:${2 * KEYS}`]);
});

t.test('an import and its dry run warn of data that exceeds the bound', async (t) => {
  const importing = async (bytes: number, flags = ''): Promise<Outcome> => {
    writeFileSync(join(cluster.folder, 'keys.jsonl'), `${JSON.stringify({ key: 'big', value: 'v'.repeat(bytes) })}\n`);
    return await kvorum(`import keys.jsonl --keyspace capped${flags}`);
  };
  const warned = { exit: 0, stderr: /capped exceeds its bound of 400 bytes, so it will refuse writes/ };
  t.notMatch((await importing(300, ' --dry-run')).stderr, /exceeds/);
  t.matchStrict(await importing(500, ' --dry-run'), warned);
  t.matchStrict(await importing(500), warned);
});

t.test('a raised bound takes writes again', async (t) => {
  t.hasStrict(await cluster.client('n2').setMaxBytes('capped', 1_000_000), { max_bytes: 1_000_000 });
  await untilAllAnswer(/^\+OK/);
  await t.rejects(cluster.client('n2').setMaxBytes('capped', -1), { message: /must be an integer from 0/ });
  t.matchStrict(await kvorum('keyspace alter 3 --eviction allkeys-lru'), { stderr: /needs a bound beside it/ });
  t.hasStrict(await kvorum('keyspace alter 3 --max-bytes 400 --eviction allkeys-lru --bound-scripts'), {
    stdout: 'keyspace default.3 has maxBytes: 400, eviction: allkeys-lru, boundScripts: true\n',
  });
  t.hasStrict(await kvorum('keyspace alter default.3 --max-bytes 0'), {
    stdout: 'keyspace default.3 has eviction: noeviction, boundScripts: true\n',
  });
  t.hasStrict(await kvorum('keyspace alter capped'), { exit: 2 });
});

t.test('a full keyspace renews a held lock, and grants no new one', async (t) => {
  using client = connect({ node: cluster.url('n1'), keyspace: 'capped' });
  const lease = (condition: Record<string, string>): Promise<Response> =>
    fetch(`${cluster.url('n1')}/keyspaces/capped/kv/held?ttl_ms=600000`, {
      method: 'PUT',
      headers: { ...condition, 'x-kvorum-lock': 'true' },
      body: 'me',
    });
  const [taken, other] = [await lease({ 'if-none-match': '*' }), await client.put('other', 'v')];
  await cluster.client('n1').setMaxBytes('capped', 400);
  await untilAllAnswer(/^-OOM/);
  t.equal((await lease({ 'if-match': taken.headers.get('etag') ?? '' })).status, 200);
  const full = { code: /^keyspace_full$/ };
  await t.rejects(client.put('other', 'longer', { ifRevision: other.revision }), full);
  await t.rejects(client.lock('second'), full);
});

t.test('a restore gives an undeclared database its bound', async (t) => {
  await cluster.client('n1').setBound('4', { maxBytes: 5000, eviction: 'volatile-ttl' });
  t.hasStrict(await kvorum('backup four.backup --keyspace default.4'), { exit: 0 });
  t.hasStrict(await kvorum('restore four.backup --keyspace default.4 --into default.5'), { exit: 0 });
  t.hasStrict(await cluster.client('n1').database(5), { max_bytes: 5000, eviction: 'volatile-ttl' });
});

t.test('a restore evicts no key that the saved bound kept', async (t) => {
  const client = cluster.client('n1');
  const boundAfter = async (saved: string, name: string): Promise<unknown> => {
    t.hasStrict(await kvorum(`restore ${saved} --into ${name}`), { exit: 0 });
    return (await client.keyspaces()).find(({ keyspace }) => keyspace === name);
  };
  const [capped, four] = ['capped.backup --keyspace capped', 'four.backup --keyspace default.4'];
  await client.createKeyspace('small', { maxBytes: 100, eviction: 'volatile-lru' });
  t.hasStrict(await boundAfter(four, 'small'), { max_bytes: 5000, eviction: 'volatile-ttl' });
  t.hasStrict(await boundAfter(capped, 'small'), { max_bytes: 400, eviction: 'noeviction' });
  t.hasStrict(await boundAfter(capped, 'default'), { eviction: 'noeviction' }, 'maxmemory would evict');
});
