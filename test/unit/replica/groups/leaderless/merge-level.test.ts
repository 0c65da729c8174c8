import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { GENERATIONS_LEVEL } from '../../../../../src/kv/feature-level.js';
import { LeaderlessCluster } from '../../../../fixtures/replica/leaderless-cluster.js';
import { until } from '../../../../fixtures/replica/local-cluster.js';
import { call, calls, submit } from '../../../../fixtures/replica/scripts.js';

t.test('no replica writes or stores a merge batch below the feature level', async (t) => {
  const cluster = LeaderlessCluster.prepare({ keyspace: { conflicts: 'merge' } });
  t.teardown(() => cluster.close());
  cluster.network.cut(replicaId('n2'), replicaId('n3'));
  const [n1, n2] = [await cluster.startReplica('n1'), await cluster.startReplica('n2')];
  await until('two replicas are ready', () => (n1.member.caughtUp && n2.member.caughtUp) || undefined);
  t.hasStrict(
    await submit(n1.keyspace, calls(call('incr', 'k'))),
    { code: 'unsupported_by_engine' },
    'n3 may be older',
  );
  await cluster.startReplica('n3');
  await until('n1 has met all members', () => n1.member.merges || undefined);
  t.equal(n2.storage.featureLevel, 0);
  await submit(n1.keyspace, calls(call('incr', 'k')));
  await until('the batch is at n2', () => n2.member.reader.get('k'));
  t.equal(n2.storage.featureLevel, GENERATIONS_LEVEL);
});
