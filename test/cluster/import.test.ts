import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { chosenKeyspace, copyKeyspace } from '../../src/transfer/shared/cluster/keyspace-copy.js';
import { run, type RunOptions, type Outcome } from '../cli/program.js';
import { containing, exactly } from '../fixtures/patterns.js';
import { startRedisCluster } from '../fixtures/redis-cluster.js';
import { startRedisServer } from '../fixtures/redis-server.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { startCalmCluster } from './calm-cluster.js';
import { portsBelowEphemeral } from './ports.js';

t.test('keys come from files, backups and Redis', async (t) => {
  const cluster = await startCalmCluster({ default: { engine: 'raft' }, likes: { engine: 'lww' } });
  t.teardown(() => cluster.close());
  const leader = await cluster.leader();
  const node = leader.endpoints.http ?? '';
  const client = cluster.client(leader);
  const folder = testDirectory(t);
  const kvorum = (args: readonly string[], options: RunOptions = {}): Promise<Outcome> =>
    run([...args, '--node', node], options);

  await t.test('JSON lines', async (t) => {
    const file = join(folder, 'keys.jsonl');
    writeFileSync(
      file,
      '\ufeff{"key":"a","value":"1"}\r\n\r\n{"key":"a","value":"2"}\r\n{"key":"gone","value":"x","expires_at_ms":7}',
    );
    t.hasStrict(await kvorum(['import', file]), { exit: 0, stdout: '2 keys imported, 1 had expired\n' });
    t.hasStrict(await client.get('a'), { value: '2' }, 'the last line of a key counts');
    const input = Buffer.from('{"key":"b","value":"3"}\n{"key":"c"}\n');
    t.matchStrict(await kvorum(['import', '-'], { input }), { exit: 2, stderr: /stdin:2 has no "value"/ });
    t.equal(await client.get('b'), null, 'nothing of a wrong file is written');
    const named = Buffer.from('{"keyspace":"nope","key":"b","value":"3"}');
    t.matchStrict(await kvorum(['import', '-'], { input: named }), { exit: 7, stderr: /stdin:1 is for keyspace nope/ });
    const large = Buffer.from(`{"key":"b","value":"3"}\n{"key":"large","value":"${'x'.repeat(8_400_000)}"}`);
    t.matchStrict(await kvorum(['import', '-'], { input: large }), {
      exit: 2,
      stderr: /stdin:2 \(large\) has a value of 8400000 bytes/,
    });
    t.equal(await client.get('b'), null, 'sizes are checked before the first write');
  });

  await t.test('a running cluster and a backup are exported', async (t) => {
    const running = await kvorum(['export', '--keyspace', 'default']);
    t.matchStrict(running, { exit: 0, stdout: /^\{"keyspace":"default","key":"a","value":"2","revision":\d+\}\n$/ });
    const file = join(folder, 'all.backup');
    await kvorum(['backup', file]);
    t.matchStrict(await kvorum(['export', file]), {
      exit: 0,
      stdout: exactly(running.stdout),
      stderr: /default: 1 keys\n/,
    });
    t.matchStrict(await kvorum(['export', file, '--keyspace', 'nope']), { exit: 7 });
    t.matchStrict(await kvorum(['export', join(folder, 'none')]), { exit: 2 });
  });

  await t.test('Redis', async (t) => {
    const redis = await startRedisServer();
    if (redis === null) return t.plan(0, 'redis-server is not installed');
    t.teardown(() => redis.stop());
    const source = await RawClient.open(redis.port);
    for (const command of ['SET s 1', 'SET e 2 EX 5000', 'RPUSH list x', 'HSET hash f v', 'SADD \u001b[2J\nset x']) {
      await source.ask(...command.split(' '));
    }
    await source.ask('SELECT', '1');
    for (const command of ['SET far v PX 9007199254740991', 'SETRANGE large 8388608 x', 'SET  v']) {
      await source.ask(...command.split(' '));
    }
    source.close();
    const limited = await kvorum(['import', `redis://127.0.0.1:${redis.port}/1`]);
    t.matchStrict(limited, {
      exit: 2,
      stdout: exactly('1 keys imported, 0 had expired\n'),
      stderr: /2 keys do not fit/,
    });
    for (const line of ['more than 8388608 bytes (large)', '1 with an empty name']) {
      t.matchStrict(limited.stderr, containing(line));
    }
    t.matchStrict(await client.get('far'), { expiresAtMs: Number.MAX_SAFE_INTEGER });
    const args = ['import', `redis://127.0.0.1:${redis.port}/0`, '--keyspace', 'likes'];
    const { exit, stderr, stdout } = await kvorum(args);
    t.hasStrict({ exit, stdout }, { exit: 2, stdout: '2 keys imported, 0 had expired\n' });
    t.matchStrict(stderr, /1 of type list \(list\)/);
    t.matchStrict(stderr, /1 of type hash \(hash\), as the engine lww of keyspace likes holds only strings/);
    t.matchStrict(stderr, containing('1 of type set (\\x1b[2J\\nset)'));
    t.matchStrict((await kvorum(['get', 'e', '--keyspace', 'likes', '-o', 'json'])).stdout, /"expires_at_ms": \d{13}/);
    const [free = 0] = await portsBelowEphemeral(1);
    const refused = await kvorum(['import', `redis://127.0.0.1:${free}`]);
    t.matchStrict(refused, { stdout: '', exit: 4, stderr: /Redis at 127\.0\.0\.1:\d+ cannot be reached/ });
  });

  await t.test('all masters of a Redis Cluster', async (t) => {
    const ports = await startRedisCluster(t);
    for (const port of ports) {
      const node = await RawClient.open(port);
      for (let at = 0; at < 20; at++) await node.ask('SET', `key${at}`, 'v'); // Each node takes the keys of its slots.
      node.close();
    }
    for (const port of ports.slice(0, 1)) {
      t.matchStrict(await kvorum(['import', `redis://127.0.0.1:${port}`]), { exit: 0, stdout: /^20 keys imported/ });
    }
  });

  await t.test('a split during an export loses and repeats no key', async (t) => {
    await client.createKeyspace('halved', { partitions: 2 });
    const keys = Array.from({ length: 40 }, (_, at) => `key${at}`).sort();
    const input = Buffer.from(keys.map((key) => `{"key":"${key}","value":"v"}\n`).join(''));
    await kvorum(['import', '-', '--keyspace', 'halved'], { input });
    const exported: string[] = [];
    for await (const items of copyKeyspace(client, await chosenKeyspace(client, 'halved'))) {
      if (exported.length === 0) await client.splitKeyspace('halved');
      exported.push(...items.map(({ key }) => key));
    }
    t.strictSame(exported.sort(), keys);

    const earlier = await chosenKeyspace(client, 'halved');
    await client.dropKeyspace('halved');
    await client.createKeyspace('halved', { partitions: 4 });
    await t.rejects(copyKeyspace(client, earlier).next(), /created anew/, 'a new keyspace of that name is noticed');
  });
});
