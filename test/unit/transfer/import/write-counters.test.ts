import t from 'tap';
import { stillnessOf, writeCountersOf } from '../../../../src/transfer/import/redis/write-counters.js';
import { redisAddress } from '../../../../src/transfer/shared/redis.js';
import { Nodes } from '../../../fixtures/nodes.js';
import { PATIENCE_MS, until } from '../../../fixtures/until.js';

t.test('a Kvorum source has not stood still if another replica took a write', async (t) => {
  const nodes = await Nodes.create(t, { keyspaces: { default: { engine: 'raft' }, likes: { engine: 'lww' } } });
  await nodes.start('n1', 'n2', 'n3');
  const counters = () => writeCountersOf(redisAddress(`redis://${nodes.node('n1').endpoints.redis}`), PATIENCE_MS);
  for (const keyspace of ['default', 'likes']) {
    const before = await counters();
    await nodes.pipeline('n2', ['SELECT', keyspace], ['GET', 'k']);
    t.equal(await stillnessOf(before, await counters()), 'still', keyspace);
    await nodes.pipeline('n2', ['SET', 'k', 'v']);
    await until(
      'the write at n1',
      async () => (await nodes.pipeline('n1', ['SELECT', keyspace], ['EXISTS', 'k']))[1] === ':1\r\n',
    );
    t.equal(await stillnessOf(before, await counters()), 'written', keyspace);
  }
});
