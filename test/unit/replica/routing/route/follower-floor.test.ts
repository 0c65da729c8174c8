import t from 'tap';
import { GrowingCluster } from '../../control/members/cluster.js';

t.test('a forwarded semisync read after a write waits for no heartbeat', async (t) => {
  const cluster = await GrowingCluster.found(t, { feed: { engine: 'semisync', writeQuorum: 1, replicationFactor: 2 } });
  const holders = cluster.holders('n1').split(',');
  const outsider = ['n1', 'n2', 'n3'].find((id) => !holders.includes(id)) ?? '';
  const feed = cluster.at(outsider).keyspaces.keyspace('feed');
  for (const leader of holders) {
    await cluster.at(leader).replica.semisyncMembers[0]?.operators.promote(false);
    for (const consistency of ['leader', 'follower'] as const) {
      t.equal(await cluster.put(outsider, 'feed', 'k'), 'ok');
      const startMs = cluster.nowMs;
      const outcome = await new Promise((resolve) => {
        const waiter = { onReadable: () => resolve('ok'), onError: (_token: number, error: Error) => resolve(error) };
        feed?.read(consistency, waiter, 0, { keys: ['k'], isMonotonic: true });
      });
      t.strictSame(
        [outcome, cluster.nowMs - startMs < 10],
        ['ok', true],
        `${consistency}, led by ${leader}, in virtual time`,
      );
    }
  }
});
