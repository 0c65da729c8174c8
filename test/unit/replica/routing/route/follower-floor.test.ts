import t from 'tap';
import { controlOf, found, holders, put } from '../../control/members/support.js';

t.test('a forwarded semisync read after a write waits for no heartbeat', async (t) => {
  const cluster = await found(t, { feed: { engine: 'semisync', writeQuorum: 1, replicationFactor: 2 } });
  const holding = holders(cluster, 'n1').split(',');
  const outsider = ['n1', 'n2', 'n3'].find((id) => !holding.includes(id)) ?? '';
  const feed = controlOf(cluster, outsider).router.keyspace('feed');
  for (const leader of holding) {
    await controlOf(cluster, leader).replica.semisyncMembers[0]?.operators.promote(false);
    for (const consistency of ['leader', 'follower'] as const) {
      t.equal(await put(cluster, outsider, 'feed', 'k'), 'ok');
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
