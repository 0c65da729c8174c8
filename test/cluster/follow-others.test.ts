import t from 'tap';
import { startReferenceRedis } from '../fixtures/redis-server.js';
import { arrived, AT_ONCE, failure, inSync, moveFrom, refusal, say, sourceOf } from './following.js';

t.test('after writes of others the importer neither continues nor deletes, except with --overwrite', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, AT_ONCE);
  const { cli, client, finish, follow } = await moveFrom(t, url, 1, 2);
  const killed = await inSync(follow());
  await redis.set('a', 1);
  await arrived(client, 'a');
  await killed.kill();
  await say(redis, 'INCR a; RPUSH l job');
  t.matchStrict(await cli('import', url), { exit: 0 });
  t.matchStrict(await refusal(follow()), /^2[^]*changed by another client[^]*--overwrite/);
  await finish(await inSync(follow('--overwrite')));

  await client.deleteRange({ all: true });
  const running = await inSync(follow());
  await client.put('mine', '1');
  await redis.swapdb(1, 2);
  t.matchStrict(await failure(running), /^2[^]*changed by another client/);
  t.equal((await client.get('mine'))?.value, '1');

  const last = await inSync(follow('--overwrite'));
  await client.delete('a');
  last.signal('SIGINT');
  t.matchStrict(await failure(last), /^9[^]*changed by another client[^]*--verify/);
});

t.test('--verify tells a delivery count or an idle consumer from another value', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, AT_ONCE);
  const { cli } = await moveFrom(t, url);
  await say(
    redis,
    'XADD w 1-1 a 1; XGROUP CREATE w g 0; XREADGROUP GROUP g c STREAMS w >; COPY w v; COPY w i; COPY w o',
  );
  await cli('import', url);
  await say(redis, 'XREADGROUP GROUP g c STREAMS w 0; XACK v g 1-1');
  await say(redis, 'XREADGROUP GROUP g idle STREAMS i 0; XCLAIM o g owner 0 1-1 JUSTID');
  t.matchStrict(await cli('import', url, '--verify'), {
    exit: 9,
    stdout: /idle consumers.*counters only.*\(i, w\)[^]*another value \(o, v\)/,
  });
});

t.test('keys in a database that is empty at the source stop --follow, and --verify counts them', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, AT_ONCE);
  const { cli, client, finish, follow } = await moveFrom(t, url);
  await client.put('own', '1');
  await say(redis, 'SELECT 1; SET a 1');
  t.matchStrict(
    await failure(follow('--overwrite')),
    /Database 0 is empty at the source, but keyspace default has keys/,
  );
  await cli('import', url);
  t.matchStrict(await cli('import', url, '--verify'), { exit: 9, stdout: /1 only in the cluster \(own\)/ });
  await client.delete('own');
  await finish(await inSync(follow('--overwrite')));
});

t.test('a writer that still runs at Ctrl-C leaves the import unfinished', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, [...AT_ONCE, '--save', '']);
  const { finish, follow } = await moveFrom(t, url);
  const importer = await inSync(follow());
  const ended = failure(importer);
  importer.signal('SIGINT');
  while (typeof (await Promise.race([ended, redis.incr('n')])) === 'number');
  t.matchStrict(await ended, /^2[^]*a writer still runs/);
  await finish(await inSync(follow()));
});

t.test('the importer continues through a split', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, AT_ONCE);
  const { client, finish, follow } = await moveFrom(t, url);
  await say(redis, 'SET a 0');
  const importer = await inSync(follow());
  await client.splitKeyspace('default');
  await say(redis, 'INCR a; MSET b 2 c 3 d 4; RENAME a b');
  await finish(importer);
});
