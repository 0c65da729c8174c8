import t from 'tap';
import { revision, type Revision } from '../../../../../src/base/brand.js';
import { startRaft } from '../../../../fixtures/replica/engine-clusters.js';
import { put, read } from '../../../../fixtures/replica/leaderless-caller.js';

function after(at: Revision): { seen: { revision: Revision } } {
  return { seen: { revision: at } };
}

t.test('a session reads its own writes at every replica, also stale ones (rule D5)', async (t) => {
  const cluster = await startRaft(t);
  const leader = await cluster.leader();
  const follower = await cluster.follower();
  for (let at = 0; at < 20; at++) {
    const written = await put(leader.keyspace, 'k', `${at}`);
    const seen = after(revision(written.counter));
    t.equal((await read(follower.keyspace, 'k', 'stale', seen)).value, `${at}`);
  }
});

t.test('what does not come in time is answered with what is missing, and nothing is written (rule D4)', async (t) => {
  const cluster = await startRaft(t);
  const leader = await cluster.leader();
  const follower = await cluster.follower();
  cluster.isolate(follower.id);
  const { counter } = await put(leader.keyspace, 'k', 'v');
  const seen = after(revision(counter));
  const refused = await read(follower.keyspace, 'k', 'stale', { ...seen, waitMs: 50 });
  t.equal(refused.code, 'dependencies_not_satisfied');
  t.strictSame(refused.error?.extra, { missing: [{ have: follower.member.revision, need: counter }] });
  t.equal((await put(follower.keyspace, 'k', 'w', { ...seen, waitMs: 50 })).code, 'dependencies_not_satisfied');
  t.equal(follower.member.writes.pendingBatches, 0);
  const waiting = read(follower.keyspace, 'k', 'stale', seen);
  cluster.isolate(follower.id, false);
  t.hasStrict(await waiting, { value: 'v' });
});

t.test('a session of a history that was lost is refused and does not hang', async (t) => {
  const cluster = await startRaft(t, { replicas: 1 });
  const { keyspace, member } = await cluster.leader();
  await put(keyspace, 'k', 'v');
  const future = after(revision(member.revision + 1000));
  for (const consistency of ['linearizable', 'stale'] as const) {
    t.equal((await read(keyspace, 'k', consistency, future)).code, 'causal_history_lost', consistency);
  }
  t.equal((await put(keyspace, 'k', 'w', future)).code, 'causal_history_lost');
  t.hasStrict(await read(keyspace, 'k', 'linearizable', after(member.revision)), { value: 'v' });
  await cluster.until('no session waits any more', () => member.sessions.waiting === 0);
});

t.test('requests that wait are answered when the replica stops', async (t) => {
  const cluster = await startRaft(t, { replicas: 1 });
  const { id, keyspace } = await cluster.leader();
  const waiting = read(keyspace, 'k', 'stale', after(revision(1000)));
  await cluster.stop(id);
  t.equal((await waiting).code, 'draining');
});
