import t from 'tap';
import { GENERATIONS_LEVEL } from '../../../../../src/kv/feature-level.js';
import { prepareLeaderless } from '../../../../fixtures/replica/engine-clusters.js';
import { call, calls, submit } from '../../../../fixtures/replica/scripts.js';

t.test('no replica writes or stores a merge batch below the feature level', async (t) => {
  const cluster = prepareLeaderless(t, { keyspace: { conflicts: 'merge' } });
  cluster.network.cut('n2', 'n3');
  const [n1, n2] = [await cluster.start('n1'), await cluster.start('n2')];
  await cluster.until('two replicas are ready', () => n1.member.caughtUp && n2.member.caughtUp);
  t.hasStrict(
    await submit(n1.keyspace, calls(call('incr', 'k'))),
    { code: 'unsupported_by_engine' },
    'n3 may be older',
  );
  await cluster.start('n3');
  await cluster.until('n1 has met all members', () => n1.member.merges);
  t.equal(n2.storage.featureLevel, 0);
  await submit(n1.keyspace, calls(call('incr', 'k')));
  await cluster.until('the batch is at n2', () => n2.member.reader.get('k'));
  t.equal(n2.storage.featureLevel, GENERATIONS_LEVEL);
});
