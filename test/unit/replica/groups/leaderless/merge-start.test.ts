import t from 'tap';
import { submit } from '../../../../fixtures/replica/leaderless-caller.js';
import { LeaderlessCluster } from '../../../../fixtures/replica/leaderless-cluster.js';
import { until } from '../../../../fixtures/replica/local-cluster.js';
import { testDirectory } from '../../../../fixtures/test-directory.js';

t.test('a restarted member of a merging group writes, although the only holder of other writes has died', async (t) => {
  const cluster = await LeaderlessCluster.start({
    replicas: 2,
    dir: testDirectory(t),
    keyspace: { conflicts: 'merge' },
  });
  t.teardown(() => cluster.close());
  const increment = (id: string) =>
    submit(cluster.node(id).keyspace, { operations: [{ op: 'increment', key: 'k', delta: 1n }] });
  await until('merging', () => cluster.running.every(({ member }) => member.merges) || undefined);
  await increment('n1');
  await cluster.stopReplica('n1');
  await increment('n2');

  cluster.isolate('n1');
  const { member } = await cluster.startReplica('n1');
  const onMessage = member.onMessage.bind(member);
  member.onMessage = (message) => (message.type === 'gossipDigest' ? onMessage(message) : undefined);
  cluster.isolate('n1', false);
  await until('the digest of n2', () => member.core.state === 'behind' || undefined);
  await cluster.stopReplica('n2');

  const { error, result } = await increment('n1');
  t.equal(error, null);
  t.ok(member.isServing, 'and passes its readiness check');
  t.equal(result?.operations[0]?.integer, 2n);
});
