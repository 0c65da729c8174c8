import t from 'tap';
import { startReferenceRedis } from '../fixtures/redis-server.js';
import { arrived, AT_ONCE, inSync, moveFrom, say, sourceOf } from './following.js';

t.test('many keys keep their true expiries, and MOVE is batched', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, AT_ONCE);
  const { client, finish, follow } = await moveFrom(t, url);
  const checkExpiry = async (key: string): Promise<void> =>
    void t.equal(Number(await client.command(['PEXPIRETIME', key])), Number(await redis.call('PEXPIRETIME', key)), key);
  await redis.eval("for at = 1, 20010 do redis.call('SET', at, 1, 'EX', at <= 19900 and 700 or 850) end", 0);
  const importer = await inSync(follow());
  await checkExpiry('1');
  await say(redis, 'RENAME 20000 renamed');
  await redis.del(Array.from({ length: 19_500 }, (_, at) => String(301 + at)));
  await say(redis, 'SET deleted 1');
  await arrived(client, 'deleted');
  await checkExpiry('renamed');
  await redis.eval(
    "redis.call('SET', 'before', 1) for at = 1, 300 do redis.call('MOVE', at, 1) end redis.call('SET', 'after', 1)",
    0,
  );
  await arrived(client, 'after');
  t.equal((await client.get('after'))?.revision, (await client.get('before'))?.revision, 'in one log entry');
  await finish(importer);
});
