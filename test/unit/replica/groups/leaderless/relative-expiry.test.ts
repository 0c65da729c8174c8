import t from 'tap';
import { startLeaderless } from '../../../../fixtures/replica/engine-clusters.js';
import { read, submit } from '../../../../fixtures/replica/leaderless-caller.js';

t.test('a put with a time to live is logged with a deadline, which the peers accept', async (t) => {
  const cluster = await startLeaderless(t, { keyspace: { engine: 'lww', writes: 'all' } });
  await cluster.until('the start', () => cluster.running.every(({ member }) => member.caughtUp));
  const operation = { op: 'put', key: 'k', value: Buffer.from('v'), ttlMs: 3_600_000 } as const;
  await submit(cluster.node('n1').keyspace, { operations: [operation] });
  const { keyspace, member } = cluster.node('n2');
  t.equal((await read(keyspace, 'k', 'one')).value, 'v');
  t.equal(Math.round(((member.reader.get('k')?.expiresAtMs ?? 0) - member.reader.nowMs) / 3_600_000), 1);
});
