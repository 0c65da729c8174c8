import { readFileSync } from 'node:fs';
import { runInThisContext } from 'node:vm';
import { createClient } from 'redis';
import t from 'tap';
import { retryUntil } from '../../fixtures/until.js';
import { CachedCluster } from './cached-cluster.js';
import { openNodeRedis } from './readers.js';

type Client = ReturnType<typeof createClient>;

/** Runs the example of the manual against a port, and returns its client. */
function runExample(port: number): Promise<Client> {
  const page = readFileSync(new URL('../../../../docs/client-caching.md', import.meta.url), 'utf8');
  const [, before, after] = /```js\n([^`]*)localhost:6101([^`]*)```/.exec(page) ?? [];
  const source = `async (createClient) => { ${before}127.0.0.1:${port}${after} return client; }`;
  return (runInThisContext(source) as (create: typeof createClient) => Promise<Client>)(createClient);
}

t.test('node-redis caches at every replica', async (t) => {
  const cached = await CachedCluster.start(t, openNodeRedis, { hosts: 'this thread' });
  await t.resolves(cached.update(), 'a write reaches each cache');

  await t.test("the manual's example", async (t) => {
    const client = await runExample(cached.cluster.replica('n1').redisPort);
    t.teardown(() => client.destroy());
    const hitOf = (value: string | null): Promise<boolean> =>
      retryUntil(`a hit of ${value}`, async () => {
        const hits = client.clientSideCache?.stats().hitCount;
        const isCurrent = (await client.get('price:17')) === value;
        return isCurrent && client.clientSideCache?.stats().hitCount !== hits;
      });
    await t.resolves(hitOf(null), 'answers from memory');
    await cached.cluster.client('n2').put('price:17', '5');
    await t.resolves(hitOf('5'), 'until the key changes');
  });

  await t.resolves(cached.killLeader(), 'each cache becomes current after the loss of the leader');
});
