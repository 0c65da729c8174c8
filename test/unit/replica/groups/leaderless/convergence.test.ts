import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { converged, startLeaderless } from '../../../../fixtures/replica/engine-clusters.js';
import { del, put, read } from '../../../../fixtures/replica/leaderless-caller.js';

for (const engine of ['lww', 'causal'] as const) {
  for (const kind of ['memory', 'disk'] as const) {
    t.test(`${engine}, ${kind}: concurrent writes end in the same state everywhere`, async (t) => {
      const cluster = await startLeaderless(t, { keyspace: { engine }, hasDisks: kind === 'disk' });
      const writes = cluster.running.flatMap(({ id, keyspace }) =>
        Array.from({ length: 100 }, (_, at) =>
          at % 7 === 6 ? del(keyspace, `k${at % 10}`) : put(keyspace, `k${at % 10}`, `${id}-${at}`),
        ),
      );
      for (const outcome of await Promise.all(writes)) t.equal(outcome.code, null);
      await converged(cluster);
      const values = await Promise.all(cluster.running.map(({ keyspace }) => read(keyspace, 'k3')));
      t.equal(new Set(values.map(({ value }) => value)).size, 1);
    });

    t.test(`${engine}, ${kind}: a replica that was stopped catches up without a further write (rule G9)`, async (t) => {
      const cluster = await startLeaderless(t, { keyspace: { engine }, hasDisks: kind === 'disk' });
      await put(cluster.node('n3').keyspace, 'before', '3');
      await converged(cluster);
      await cluster.stop('n3');
      await put(cluster.node('n1').keyspace, 'a', '1');
      await put(cluster.node('n2').keyspace, 'b', '2');
      await converged(cluster);
      // The one that wrote is gone: the other one has its log too (rule G3).
      await cluster.stop('n1');
      const n3 = await cluster.start('n3');
      await converged(cluster);
      t.hasStrict(await read(n3.keyspace, 'a'), { value: '1' });
      t.hasStrict(await read(n3.keyspace, 'b'), { value: '2' });
      await cluster.until('n3 is ready', () => n3.member.caughtUp);
    });
  }
}

t.test('what is deleted at one replica is deleted everywhere, and forgotten when all have it (rule G6)', async (t) => {
  const cluster = await startLeaderless(t);
  const [n1, n2] = cluster.running;
  await put(assertDefined(n1, 'n1').keyspace, 'k', 'v');
  await converged(cluster);
  t.hasStrict((await del(assertDefined(n2, 'n2').keyspace, 'k')).result?.operations, [{ status: 'deleted' }]);
  await converged(cluster);
  for (const { keyspace } of cluster.running) t.matchStrict(await read(keyspace, 'k'), { ok: true, value: null });
  await cluster.until('tombstones go', () => cluster.running.every(({ member }) => member.kv.tombstones.count === 0));
});

t.test('a down member keeps deletes from being forgotten, and is named', async (t) => {
  const cluster = await startLeaderless(t, { hasDisks: true });
  const n1 = cluster.node('n1');
  await put(n1.keyspace, 'k', 'v');
  await converged(cluster);
  await cluster.stop('n3');
  await del(n1.keyspace, 'k');
  await converged(cluster);
  await cluster.until('n3 is named', () => n1.member.status().stableBlockedBy.includes('n3' as never));
  t.equal(n1.member.kv.tombstones.count, 1);
  await cluster.start('n3');
  await converged(cluster);
  t.matchStrict(await read(cluster.node('n3').keyspace, 'k'), { value: null });
  await cluster.until('the tombstone goes', () => n1.member.kv.tombstones.count === 0);
});

t.test('deleting what is not there writes nothing (decided by what is here)', async (t) => {
  const cluster = await startLeaderless(t);
  const n1 = cluster.node('n1');
  const outcome = await del(n1.keyspace, 'never');
  t.hasStrict(outcome.result?.operations, [{ status: 'absent' }]);
  t.equal(outcome.dot, null);
  t.equal(n1.member.kv.vector.size, 0);
});

t.test('a member stops after its gossip with one of two others: they hold the same items (rule G6)', async (t) => {
  const cluster = await startLeaderless(t, { hasDisks: true });
  const [n1, n2, n3] = [cluster.node('n1'), cluster.node('n2'), cluster.node('n3')];
  const collected = () => [n1, n2].map(({ member }) => member.kv.collectedTo);
  cluster.network.cut(n1.id, n3.id);
  await put(n2.keyspace, 'a', '1');
  await cluster.until('that n2 has all watermarks', () => n2.member.core.closedTo === 1);
  // A member quiesces only when both others have acknowledged its digest.
  await cluster.until('that n3 has the watermark of n2', () => n2.member.quiescent);
  cluster.network.cut(n2.id, n3.id);
  cluster.network.heal(n1.id, n3.id);
  await cluster.until('that n1 collects', () => collected()[0] === 1);
  await cluster.stop('n3');
  await converged(cluster);
  t.strictSame(collected(), [1, 0], 'n2 does not know that n3 has the watermark of n1');

  cluster.network.heal(n2.id, n3.id);
  await cluster.start('n3');
  await converged(cluster);
  t.strictSame(collected(), [1, 1]);
});
