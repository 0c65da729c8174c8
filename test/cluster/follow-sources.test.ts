import type { Redis } from 'ioredis';
import t from 'tap';
import { startRedisCluster } from '../fixtures/redis-cluster.js';
import { startReferenceRedis, startValkeyServer } from '../fixtures/redis-server.js';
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
