import { setImmediate } from 'node:timers/promises';
import t from 'tap';
import { start } from '../../fixtures/database-cluster.js';
import { converged } from '../../fixtures/merging-cluster.js';
import { talkTo } from '../../fixtures/redis-connections.js';

for (const keyspace of [{ engine: 'lww' }, { engine: 'causal', replicationFactor: 2 }]) {
  t.test(`${keyspace.engine}: reads wait for the children of a split to start`, async (t) => {
    const cluster = await start(t, { default: keyspace, voting: { engine: 'raft' } }, 3, { timing: {} });
    const talk = await talkTo(t, cluster, 'n1');
    await talk('SET a 1');
    await converged(cluster);
    const progress = { isDone: false };
    const answers = new Set<boolean | string>();
    // A child starts within one round trip, so each replica reads in every iteration of the event loop.
    const reading = cluster.ids.map(async (id) => {
      const routed = cluster.node(id).router.keyspace('default')!;
      for (; !progress.isDone; await setImmediate()) {
        const answer = await new Promise<boolean | string>((resolve) =>
          routed.read(
            'one',
            { onReadable: (_, reader) => resolve(reader.has('a')), onError: (_, { code }) => resolve(code) },
            0,
            { keys: ['a'] },
          ),
        );
        answers.add(answer);
      }
    });
    try {
      for (const partitions of [2, 4]) t.hasStrict(await cluster.client('n1').splitKeyspace('default'), { partitions });
    } finally {
      progress.isDone = true;
      await Promise.all(reading);
    }
    t.strictSame([...answers], [true]);
  });
}
