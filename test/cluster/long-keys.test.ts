/** Keys of the greatest length, through every engine and every tool. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { LIMITS } from '../../src/base/limits.js';
import type { KvorumClient } from '../../src/client/client.js';
import { run } from '../cli/program.js';
import { exactly } from '../fixtures/patterns.js';
import { talkTo } from '../fixtures/redis-connections.js';
import { PATIENCE_MS, retryUntil } from '../fixtures/until.js';
import { TestCluster } from './test-cluster.js';

t.setTimeout(300_000);

const KEYSPACES = {
  default: { engine: 'raft' },
  feed: { engine: 'semisync', leader: 'n1', writeQuorum: 1 },
  likes: { engine: 'lww' },
  notes: { engine: 'causal', conflicts: 'siblings' },
  placed: { engine: 'raft', partitions: 2, replicationFactor: 1 },
};
const storage = { fsync: false, checkpointBytes: 65_536, segmentBytes: 131_072, retainBytes: 65_536 };
/** Each byte takes three characters in a URL, and the keys differ only at their ends. */
const PREFIX = Buffer.alloc(LIMITS.keyBytes - 1, 0xff);
const KEYS = [1, 2, 3, 4].map((last) => Buffer.concat([PREFIX, Buffer.of(last)]));
const LONG = 'k'.repeat(LIMITS.keyBytes - 1);

const cluster = await TestCluster.start(t, { hosts: 'this thread', settings: { keyspaces: KEYSPACES, storage } });
const kvorum = (...words: string[]): ReturnType<typeof run> =>
  run([...words, '--node', cluster.url('n1')], { cwd: cluster.folder });

/** The last byte and the value of each of KEYS, listed in pages. */
async function listed(client: KvorumClient): Promise<string[]> {
  const found: string[] = [];
  for (let cursor: string | null | undefined; cursor !== null;) {
    const page = await client.scan({
      prefix: PREFIX.subarray(0, 1),
      limit: 2,
      ...(cursor !== undefined && { cursor }),
    });
    found.push(...page.items.map(({ keyBytes, value }) => `${keyBytes.length} ${keyBytes.at(-1)} ${value}`));
    cursor = page.cursor;
  }
  return found;
}

async function holdsKeys(id: string, keyspace: string): Promise<void> {
  const expected = [1, 2, 3].map((last) => `${LIMITS.keyBytes} ${last} v${last}`).join();
  const client = cluster.client(id, { keyspace });
  await retryUntil(`the keys of ${keyspace} at ${id}`, async () => {
    return (await listed(client)).join() === expected;
  });
}

t.test('every engine stores, lists and deletes them, and a replica that was down catches up', async (t) => {
  await cluster.drain('n3');
  for (const keyspace of Object.keys(KEYSPACES)) {
    if (keyspace === 'placed') await cluster.startAll();
    const client = cluster.client('n1', { keyspace, timeoutMs: PATIENCE_MS });
    for (const key of KEYS) await client.put(key, `v${key.at(-1)}`, { ttlMs: 3_600_000 });
    await client.delete(KEYS[3] ?? '');
    await t.rejects(
      client.put(`${LONG}kk`, 'v'),
      { code: exactly('key_too_large'), message: /limit is 65536/ },
      keyspace,
    );
  }
  for (const keyspace of Object.keys(KEYSPACES)) await holdsKeys('n3', keyspace);
  const bounds = { start: KEYS[1] ?? '', end: KEYS[2] ?? '' };
  t.strictSame(
    (await cluster.client('n2').scan(bounds)).items.map(({ value }) => value),
    ['v2'],
  );
  const item = await cluster.client('n2', { keyspace: 'likes' }).get(KEYS[0] ?? '', { consistency: 'all' });
  t.equal(item?.value, 'v1');
});

t.test('collections, scripts, transactions and watches take them', async (t) => {
  const talk = await talkTo(t, cluster, 'n2');
  const fields = Array.from({ length: 600 }, (_, at) => `field${at} value${at}`).join(' ');
  t.strictSame(await talk(`HSET ${LONG}h ${fields}`, `RENAME ${LONG}h ${LONG}g`), [':600', '+OK']);
  t.strictSame(await talk(`HPEXPIRE ${LONG}g 3600000 FIELDS 1 field7`, `HGET ${LONG}g field7`), ['*1 :1', 'value7']);
  t.strictSame(await talk(`EVAL return(redis.call('SADD',ARGV[1]..'s',1)) 0 ${LONG}`), [':1']);
  t.strictSame(await talk(`WATCH ${LONG}w`, `SET ${LONG}w 1`, 'MULTI', 'SET a 2', 'EXEC'), [
    '+OK',
    '+OK',
    '+OK',
    '+QUEUED',
    '*-1',
  ]);
  t.strictSame(await talk('KEYS k*g'), [`*1 ${LONG}g`]);
  const [refusal] = await talk(`EVAL return(redis.call('SET',ARGV[1]..'ss',1)) 0 ${LONG}`);
  t.matchStrict(refusal, /65537 bytes.*Nothing was changed\. Use a shorter key/);
  const seen: string[] = [];
  for await (const { changes, synced } of cluster.client('n2').watch({ prefix: LONG, state: true })) {
    seen.push(...changes.map(({ key, type }) => `${type} ${key?.slice(LONG.length)}`));
    if (synced === true) await talk(`DEL ${LONG}s`);
    if (seen.length === 4) break;
  }
  t.strictSame(seen, ['update g', 'update s', 'put w', 'delete s']);
});

t.test('they outlast a restart, a backup and an export', async (t) => {
  await cluster.stopAll('drain');
  await cluster.startAll();
  const talk = await talkTo(t, cluster, 'n1');
  t.matchStrict(await kvorum('backup', 'all.backup'), { exit: 0 });
  for (const format of ['jsonl', 'rdb-redis-7.4']) {
    const { exit, stderr, stdout } = await kvorum('export', '--format', format, '--keyspace', 'default');
    t.equal(exit, 0, stderr);
    writeFileSync(join(cluster.folder, format), stdout, 'latin1');
  }
  const ways = [
    ['restore', 'all.backup', '--keyspace', 'default'],
    ['import', 'jsonl'],
    ['import', 'rdb-redis-7.4', '--verify'],
  ];
  for (const words of ways) {
    t.strictSame(await talk('FLUSHDB'), ['+OK']);
    const { exit, stderr } = await kvorum(...words.filter((word) => word !== '--verify'));
    t.equal(exit, 0, stderr);
    if (words.includes('--verify')) t.matchStrict(await kvorum(...words, '--keyspace', 'default'), { exit: 0 });
    await holdsKeys('n2', 'default');
    t.strictSame(await talk(`HLEN ${LONG}g`), [':600']);
  }
  for (const keyspace of Object.keys(KEYSPACES)) await holdsKeys('n3', keyspace);
});
