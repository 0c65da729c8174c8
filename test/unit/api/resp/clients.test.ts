import { Redis } from 'ioredis';
import t, { type Test } from 'tap';
import { createRespServer } from '../../../../src/api/resp/index.js';
import { createFakeRouter } from '../../../fixtures/fake-router-resp.js';
import { checkIoredisSession } from '../../../fixtures/ioredis-session.js';

async function start(t: Test, protocol: 2 | 3): Promise<Redis> {
  const server = await createRespServer(createFakeRouter(), { host: '127.0.0.1', port: 0 });
  t.teardown(() => server.close());
  const redis = new Redis({ ...server.address, protocol, connectionName: 'tests', lazyConnect: true });
  t.teardown(() => redis.disconnect());
  await redis.connect();
  return redis;
}

for (const protocol of [2, 3] as const) {
  t.test(`ioredis speaks RESP${protocol}`, async (t) => {
    const redis = await start(t, protocol);
    await checkIoredisSession(t, redis);
  });
}

t.test('ten thousand commands at once come back in order', async (t) => {
  const redis = await start(t, 2);
  const replies = await Promise.all(Array.from({ length: 10_000 }, () => redis.incr('n')));
  t.strictSame(
    replies,
    replies.map((_, at) => at + 1),
  );
});
