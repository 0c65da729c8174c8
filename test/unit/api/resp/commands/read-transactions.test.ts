import t from 'tap';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { connectTo } from '../../../../fixtures/virtual-redis.js';

const KEYS = 'a b c d e f g h'.split(' ');

t.test('a transaction of reads works while only some partitions of a replica merge', async (t) => {
  const plain = { engine: 'lww', partitions: 2 };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { keyspaces: { default: plain } } });
  const ask = async (id: string, ...commands: string[]) => {
    const client = connectTo(cluster.node(id));
    client.send(...commands);
    await cluster.sleep(500);
    return client.take();
  };
  await ask('n1', ...KEYS.map((key) => `SET ${key} 1`));
  const members = cluster.node('n1').replica.leaderlessMembers;
  await cluster.restart('n2', { topology: { keyspaces: { default: { ...plain, conflicts: 'merge' } } } });
  await cluster.sleep(3000);
  await ask('n2', `SET ${KEYS.find((key) => members[0]?.reader.has(key) === true)} 1`);
  t.strictSame(
    members.map(({ merges }) => merges),
    [true, false],
  );
  for (const key of KEYS) t.strictSame(await ask('n1', 'MULTI', `GET ${key}`, 'EXEC'), ['+OK', '+QUEUED', '*1 1'], key);
});

t.test('a transaction of reads sees the collections of a merging partition at any replica', async (t) => {
  const keyspaces = { default: { engine: 'lww', conflicts: 'merge', partitions: 4, replicationFactor: 1 } };
  const cluster = await VirtualCluster.start(t, { topology: { keyspaces } });
  for (const node of cluster.running) {
    const client = connectTo(node);
    client.send('DEL h', 'HSET h f v', 'MULTI', 'TYPE h', 'EXISTS h', 'TTL h', 'EXEC', 'MULTI', 'HGET h f', 'EXEC');
    await cluster.sleep(2000);
    t.strictSame(
      client.take().filter((reply) => reply.startsWith('*')),
      ['*3 +hash :1 :-1', '*1 v'],
      node.id,
    );
  }
});
