import t from 'tap';
import { startReferenceRedis } from '../fixtures/redis-server.js';
import { arrived, AT_ONCE, failure, inSync, moveFrom, say, sourceOf } from './following.js';

t.test('after writes of others the importer neither continues nor deletes, except with --overwrite', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, AT_ONCE);
  const { cli, client, finish, follow } = await moveFrom(t, url, 1, 2);
  const killed = await inSync(follow());
  await redis.set('a', 1);
  await arrived(client, 'a');
  await killed.kill();
  await say(redis, 'INCR a; RPUSH l job');
  t.match(await cli('import', url), { exit: 0 });
  t.match(await failure(follow()), /^2[^]*changed by another client[^]*--overwrite/);
  await finish(await inSync(follow('--overwrite')));

  await client.deleteRange({ all: true });
  const running = await inSync(follow());
  await client.put('mine', '1');
  await redis.swapdb(1, 2);
  t.match(await failure(running), /^2[^]*changed by another client/);
  t.equal((await client.get('mine'))?.value, '1');

  const last = await inSync(follow('--overwrite'));
  await client.delete('a');
  last.signal('SIGINT');
  t.match(await failure(last), /^9[^]*changed by another client[^]*--verify/);
});
