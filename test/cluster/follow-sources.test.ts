import type { Redis } from 'ioredis';
import t from 'tap';
import { portsBelowEphemeral } from '../cluster/ports.js';
import { startRedisCluster } from '../fixtures/redis-cluster.js';
import { startRedis8, startReferenceRedis, startValkeyServer } from '../fixtures/redis-server.js';
import { retryUntil } from '../fixtures/until.js';
import { arrived, AT_ONCE, connectTo, inSync, library, moveFrom, say, sourceOf } from './following.js';

t.test('commands across databases and partitions, libraries and expiries arrive from Valkey', async (t) => {
  const [redis, url] = await sourceOf(t, startValkeyServer, ['--repl-diskless-sync', 'no']);
  const { client, finish, follow } = await moveFrom(t, url, 1, 4);
  await t.rejects(client.commandsIf({ key: 'a', exists: false }, [['INCR', 'b']]), { code: /^crosses_partitions$/ });
  await say(redis, 'SET stale 1; HSETEX old EX 600 FIELDS 1 f v');
  await redis.call('FUNCTION', 'LOAD', library('old'));
  const importer = await inSync(follow());
  await redis.swapdb(0, 1);
  await importer.until('stderr', /starting over: the source ran SWAPDB[^]*in sync/);
  t.equal(await client.get('stale'), null, 'starting over deletes stale keys');
  await redis.call('FUNCTION', 'LOAD', library('new'));
  await say(
    redis,
    `SET flushed 1; FLUSHALL; FUNCTION DELETE old; MSET a 1 b 2 c 3 d 4 e 5; DEL c d; EXPIRE a 600; RENAME a b;
    COPY b c DB 1; MOVE b 1; EXPIRE e 600; EXPIRE e 90000 GT; HSETEX h EX 600 FIELDS 2 ex 1 g 2; HEXPIRE h 700 GT FIELDS 1 g;
    RENAME h {h}2; SADD s 1 2 3; SPOP s; INCRBYFLOAT f 0.1; XADD x MAXLEN ~ 9 * f v; XGROUP CREATE x g 0;
    XREADGROUP GROUP g c STREAMS x >; MSETEX 2 {m}1 ex {m}2 2 EX 600; SET late 1 EX 600`,
  );
  await redis.set('bitmap', Buffer.alloc(3_000_000));
  await arrived(client, 'late');
  t.equal(await client.command(['PEXPIRETIME', 'late']), await redis.pexpiretime('late'), 'expiries are true');
  await finish(importer);
  t.strictSame(
    (await client.functionLibraries()).map(({ name }) => name),
    ['new'],
  );
});

t.test('all masters of a Redis Cluster are followed, and each flushes only its slots', async (t) => {
  const ports = await startRedisCluster(t, startReferenceRedis, AT_ONCE);
  const [low, high] = ports.map((port) => connectTo(t, `redis://127.0.0.1:${port}`)) as [Redis, Redis];
  const { client, finish, follow } = await moveFrom(t, `redis://127.0.0.1:${ports[0]}`);
  await Promise.all([low.incr('b'), high.incr('a')]);
  const importer = await inSync(follow());
  await Promise.all([say(low, 'FLUSHALL; INCR c'), high.incr('a')]);
  await finish(importer);
  t.strictSame(
    (await client.mget(['a', 'b', 'c'])).map((item) => item?.value),
    ['2', undefined, '1'],
  );
});

t.test('a slot migration is awaited, and then loaded anew', async (t) => {
  const ports = await startRedisCluster(t, startReferenceRedis, AT_ONCE);
  const [low, high] = ports.map((port) => connectTo(t, `redis://127.0.0.1:${port}`)) as [Redis, Redis];
  const { finish, follow } = await moveFrom(t, `redis://127.0.0.1:${ports[0]}`);
  await say(low, 'INCR {b}1; INCR {b}2');
  const importer = await inSync(follow());
  const [slot, from, to] = [await low.cluster('KEYSLOT', 'b'), await low.cluster('MYID'), await high.cluster('MYID')];
  await say(high, `CLUSTER SETSLOT ${slot} IMPORTING ${from}`);
  await say(low, `CLUSTER SETSLOT ${slot} MIGRATING ${to}; MIGRATE 127.0.0.1 ${ports[1]} {b}1 0 60000`);
  await importer.until('stderr', /waiting for the end of a slot migration/);
  await say(low, `MIGRATE 127.0.0.1 ${ports[1]} {b}2 0 60000`);
  for (const node of [high, low]) await say(node, `CLUSTER SETSLOT ${slot} NODE ${to}`);
  await importer.until('stderr', /migration[^]*in sync/);
  await high.incr('{b}1');
  await finish(importer);
});

t.test('Valkey moves a slot without waiting for the importer', async (t) => {
  const ports = await startRedisCluster(t, startValkeyServer, AT_ONCE);
  const [low, high] = ports.map((port) => connectTo(t, `redis://127.0.0.1:${port}`)) as [Redis, Redis];
  const [bus] = await portsBelowEphemeral(1);
  const [replica] = await sourceOf(t, startValkeyServer, ['--cluster-enabled', 'yes', '--cluster-port', `${bus}`]);
  const [from, to] = [await low.cluster('MYID'), await high.cluster('MYID')];
  // Only a master with a replica in the cluster waits.
  await say(low, `CLUSTER MEET 127.0.0.1 ${replica.options.port} ${bus}; HSETEX b EX 900 FIELDS 1 f 1`);
  await retryUntil('the replica knows its master', () => replica.call('CLUSTER', 'REPLICATE', from));
  await retryUntil('the replica is online', async () => (await low.info()).includes('state=online'));
  await retryUntil('the master knows its replica', async () => String(await low.cluster('NODES')).includes('slave'));
  const { finish, follow } = await moveFrom(t, `redis://127.0.0.1:${ports[0]}`);
  const importer = await inSync(follow());
  await say(high, `CLUSTER SETSLOT 7 IMPORTING ${from}`);
  await say(low, `CLUSTER SETSLOT 7 MIGRATING ${to} TIMEOUT 20000`);
  for (const node of [high, low]) await say(node, `CLUSTER SETSLOT 7 NODE ${to} TIMEOUT 20000`);
  await importer.until('stderr', /starting over[^]*in sync/);
  await say(low, 'HSETEX b EX 900 FIELDS 1 g 2');
  await finish(importer);
  t.notMatch(importer.stderr, /reconnecting/);
});

t.test('comparisons by digest arrive from a stream and from an append-only file', async (t) => {
  const [redis, url] = await sourceOf(t, startRedis8, [...AT_ONCE, '--appendonly', 'yes', '--appendfsync', 'always']);
  const { cli, client, finish, follow } = await moveFrom(t, url);
  const importer = await inSync(follow());
  await say(redis, 'MSET a 1 b 1 c 1 d 1 e 1 kept 1 ifdeq ifdne; EXPIRE b 900');
  const [same, other] = [String(await redis.call('DIGEST', 'a')), '0'.repeat(16)];
  await say(redis, `SET a 2 IFDEQ ${same}; SET b 2 GET ifdne ${other} KEEPTTL; SET new 2 IFDNE ${same}`);
  await say(redis, `SET c 2 IFDEQ ${same} PXAT ${Date.now() + 900_000}; SET ifdeq ifdeq IFEQ ifdne KEEPTTL`);
  await say(redis, `MULTI; DELEX d IFDEQ ${same}; DELEX e IFDNE ${other}; EXEC`);
  await say(redis, `SET kept 2 IFDEQ ${other}; SET kept 3 IFDNE ${same} GET; DELEX kept IFDNE ${same}`);
  await finish(importer);
  await client.deleteRange({ all: true });
  const [, directory] = await redis.config('GET', 'dir');
  t.hasStrict(await cli('import', `${directory}/appendonlydir`), { exit: 0 });
  t.matchStrict(await cli('import', url, '--verify'), { exit: 0, stdout: /^6 keys are equal/ });
});
