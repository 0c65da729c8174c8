import t from 'tap';
import { prepareLeaderless } from '../../../../fixtures/replica/engine-clusters.js';
import { call, calls, submit } from '../../../../fixtures/replica/scripts.js';

t.test('a new cluster merges before all its members have been up, and records a level only then', async (t) => {
  const cluster = prepareLeaderless(t, { keyspace: { conflicts: 'merge' } });
  const [n1, n2] = [await cluster.start('n1'), await cluster.start('n2')];
  await cluster.until('two replicas are ready', () => n1.member.caughtUp && n2.member.caughtUp);
  t.hasStrict(await submit(n1.keyspace, calls(call('incr', 'k'))), { replies: [1n] });
  await cluster.until('the batch is at n2', () => n2.member.reader.get('k'));
  t.equal(n2.storage.featureLevel, 0);
  await cluster.start('n3');
  await cluster.until('the level', () => n2.storage.featureLevel > 0);
  t.equal(n2.storage.featureLevel, n2.replica.level.supported);
});
