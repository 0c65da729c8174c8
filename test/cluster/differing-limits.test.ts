import { Redis } from 'ioredis';
import t from 'tap';
import { TestCluster } from './test-cluster.js';

t.test('a replica with a lower key limit reads and deletes a longer key', async (t) => {
  const keyspaces = { default: { engine: 'raft' }, likes: { engine: 'lww', reads: 'quorum', writes: 'all' } };
  const cluster = await TestCluster.of(t, { replicas: 2, hosts: 'this thread', settings: { keyspaces } });
  await cluster.start('n1');
  await cluster.start('n2', { settings: { limits: { keyBytes: 100 } } });
  await cluster.ready();
  const key = 'k'.repeat(200);
  for (const db of [0, 1]) {
    const [high, low] = cluster.ids.map((id) => new Redis({ port: cluster.replica(id).redisPort, db })) as [
      Redis,
      Redis,
    ];
    await high.set(key, 'v');
    t.strictSame([await low.get(key), await low.del(key), await high.get(key)], ['v', 1, null], `database ${db}`);
    for (const client of [high, low]) client.disconnect();
  }
});
