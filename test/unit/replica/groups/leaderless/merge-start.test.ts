import t from 'tap';
import { startLeaderless } from '../../../../fixtures/replica/engine-clusters.js';
import { submit } from '../../../../fixtures/replica/leaderless-caller.js';

t.test('a restarted member of a merging group writes, although the only holder of other writes has died', async (t) => {
  const cluster = await startLeaderless(t, { replicas: 2, hasDisks: true, keyspace: { conflicts: 'merge' } });
  const increment = (id: string) =>
    submit(cluster.node(id).keyspace, { operations: [{ op: 'increment', key: 'k', delta: 1n }] });
  await cluster.until('merging', () => cluster.running.every(({ member }) => member.merges));
  await increment('n1');
  await cluster.stop('n1');
  await increment('n2');

  cluster.isolate('n1');
  const { member } = await cluster.start('n1');
  const onMessage = member.onMessage.bind(member);
  member.onMessage = (message) => (message.type === 'gossipDigest' ? onMessage(message) : undefined);
  cluster.isolate('n1', false);
  await cluster.until('the digest of n2', () => member.core.state === 'behind');
  await cluster.stop('n2');

  const { error, result } = await increment('n1');
  t.equal(error, null);
  t.ok(member.isServing, 'and passes its readiness check');
  t.equal(result?.operations[0]?.integer, 2n);
});
