import { join } from 'node:path';
import t from 'tap';
import { run, type Outcome, type RunOptions } from '../cli/program.js';
import { containing } from '../fixtures/patterns.js';
import { startReferenceRedis } from '../fixtures/redis-server.js';
import { RawClient } from '../fixtures/resp-wire.js';
import {
  contentOf,
  differences,
  filling,
  leavesOf,
  runAll,
  SAMPLE_KEYS,
  sampleCollections,
  withoutTimes,
} from '../fixtures/sample-collections.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { redisClientOf, startCalmCluster } from './calm-cluster.js';

const KEYSPACES = {
  default: { engine: 'raft' },
  spread: { engine: 'raft', partitions: 4, hashSeed: 7, replicationFactor: 1 },
  feed: { engine: 'semisync', partitions: 2 },
  likes: { engine: 'lww' },
};

t.test('collections leave and enter a cluster whole', async (t) => {
  const cluster = await startCalmCluster(KEYSPACES);
  t.teardown(() => cluster.close());
  const leader = await cluster.leader();
  const folder = testDirectory(t);
  const kvorum = (args: readonly string[], options: RunOptions = {}): Promise<Outcome> =>
    run([...args, '--node', leader.endpoints.http ?? ''], options);
  const redis = await redisClientOf(t, leader);
  const [spread, feed] = [await redisClientOf(t, leader, 'spread'), await redisClientOf(t, leader, 'feed')];
  const [full = '', increment = ''] = ['full', 'increment'].map((name) => join(folder, name));

  await runAll(redis, [
    ['SET', 'string', 'plain'],
    ['RPUSH', 'gone', 'x'],
    ['DEL', 'gone'],
  ]);
  t.matchStrict(await kvorum(['backup', '-']), { exit: 0, stdout: /^KVORUM-BACKUP 5\n/ });
  t.equal((await fetch(`${leader.endpoints.http}/admin/backup`).then((got) => got.blob().then(() => got))).status, 200);
  await runAll(redis, sampleCollections(1100));

  await t.test('a backup and an increment, into another layout', async (t) => {
    t.matchStrict(await kvorum(['backup', full, '--keyspace', 'default']), {
      exit: 0,
      stdout: containing(`\n${SAMPLE_KEYS} keys`),
    });
    await runAll(redis, [
      ['LPOP', 'list:large', '100'],
      ['ZADD', 'zset:large', '5', 'new'],
      ['DEL', 'set:long'],
      ['SET', 'hash:long', 'a string now'],
      ['RENAME', 'set:small', 'renamed'],
      ['DEL', 'string'],
      ['HSET', 'string', 'a hash', 'now'],
    ]);
    t.matchStrict(await kvorum(['backup', increment, '--since', full, '--keyspace', 'default']), {
      exit: 0,
      stdout: containing('\n5 keys'),
    });
    const refused = await kvorum(['restore', full, increment, '--into', 'likes']);
    t.matchStrict(refused, {
      exit: 2,
      stderr: /engine lww of keyspace likes holds only strings .*Nothing was restored/s,
    });
    const restored = await kvorum(['restore', full, increment, '--into', 'spread']);
    t.matchStrict(restored, { exit: 0, stdout: containing(`${SAMPLE_KEYS - 1} keys restored`) }, restored.stderr);
    t.strictSame(differences(await contentOf(spread), await contentOf(redis)), []);
  });

  await t.test('JSON lines, into another engine', async (t) => {
    const exported = await kvorum(['export', '--keyspace', 'spread']);
    t.matchStrict(exported, { exit: 0, stderr: containing(`spread: ${SAMPLE_KEYS - 1} keys\n`) });
    const input = Buffer.from(exported.stdout, 'latin1');
    const refused = await kvorum(['import', '-', '--keyspace', 'likes'], { input });
    t.matchStrict(refused, {
      exit: 2,
      stderr: /is a \w+, and the engine lww of keyspace likes .*Nothing was imported/s,
    });
    t.strictSame(await leavesOf(await redisClientOf(t, leader, 'likes'), 'DBSIZE'), ['0']);
    await runAll(feed, [
      ['RPUSH', 'list:large', 'replaced'],
      ['SET', 'hash:small', 'replaced', 'EX', '1000'],
    ]);
    const imported = await kvorum(['import', '-', '--keyspace', 'feed'], { input });
    t.matchStrict(imported, { exit: 0, stdout: containing(`${SAMPLE_KEYS - 1} keys imported`) }, imported.stderr);
    t.strictSame(differences(await contentOf(feed), await contentOf(redis)), []);
  });

  await t.test('MOVE from partitions on other replicas', async (t) => {
    const wanted = await contentOf(redis);
    await runAll(redis, [['FLUSHDB']]);
    for (const key of Object.keys(wanted)) t.strictSame(await leavesOf(spread, 'MOVE', key, 'default'), ['1']);
    t.strictSame(differences(await contentOf(redis), wanted), []);
    t.strictSame(await leavesOf(spread, 'DBSIZE'), ['0']);
  });

  const server = await startReferenceRedis();
  if (server === null) throw new Error('redis-server is not installed');
  t.teardown(() => server.stop());
  const source = await RawClient.open(server.port);
  t.teardown(() => source.close());
  const url = `redis://127.0.0.1:${server.port}`;

  await t.test('the mirror refuses them by name', async (t) => {
    t.matchStrict(await kvorum(['mirror', '--to', `${url}/1`]), {
      exit: 2,
      stderr: /The key .* holds a \w+.*--skip-collections/s,
    });
  });

  await t.test('a running Redis', async (t) => {
    await runAll(source, sampleCollections(1100));
    const wanted = await contentOf(source);
    await runAll(source, [
      ...filling('RPUSH', 'oversize', 3100, () => ['x']),
      ['RPUSH', 'oversize', 'x'.repeat(8_400_000)],
    ]);
    const imported = await kvorum(['import', `${url}/0`, '--keyspace', 'spread']);
    t.matchStrict(imported, {
      exit: 2,
      stdout: containing(`${SAMPLE_KEYS} keys imported, 0 had expired`),
      stderr: /8388608 bytes \(oversize\)/,
    });
    t.strictSame(differences(withoutTimes(await contentOf(spread)), withoutTimes(wanted)), []);
  });
});
