import t from 'tap';
import { startReferenceRedis } from '../fixtures/redis-server.js';
import { eventually, PATIENCE_MS } from './eventually.js';
import { arrived, AT_ONCE, inSync, moveFrom, say, sourceOf } from './following.js';

t.test('of many expiries only the earliest are held, and MOVE is batched', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, AT_ONCE);
  const { client, finish, follow } = await moveFrom(t, url);
  const isHeld = async (key: string): Promise<boolean> => Number(await client.command(['TTL', key])) > 1e9;
  await redis.eval("for at = 1, 20010 do redis.call('SET', at, 1, 'EX', at <= 19900 and 700 or 850) end", 0);
  const importer = await inSync(follow());
  t.same([await isHeld('1'), await isHeld('20000')], [true, false]);
  await say(redis, 'RENAME 20000 renamed');
  await redis.del(Array.from({ length: 19_500 }, (_, at) => String(301 + at)));
  await eventually('the hold moves ahead', PATIENCE_MS, async () => (await isHeld('renamed')) || undefined);
  await redis.eval(
    "redis.call('SET', 'before', 1) for at = 1, 300 do redis.call('MOVE', at, 1) end redis.call('SET', 'after', 1)",
    0,
  );
  await arrived(client, 'after');
  t.equal((await client.get('after'))?.revision, (await client.get('before'))?.revision, 'in one log entry');
  await finish(importer);
});
