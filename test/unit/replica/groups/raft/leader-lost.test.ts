import t from 'tap';
import { Caller } from '../../../../fixtures/replica/caller.js';
import { converged, startRaft } from '../../../../fixtures/replica/engine-clusters.js';

const timing = { heartbeatMs: 50, electionTimeoutMs: [400, 600], requestTimeoutMs: 20_000 };

t.test('writes that reach a follower after its leader was lost wait for the next one', async (t) => {
  const cluster = await startRaft(t, { timing });
  const leader = await cluster.leader();
  const follower = await cluster.follower();
  const caller = new Caller();
  t.matchStrict(await caller.put(follower.keyspace, 'k', '0'), { ok: true });
  await cluster.stop(leader.id);
  t.equal(follower.member.raft.leader, leader.id, 'it does not know yet');
  const outcomes = [];
  for (let at = 0; at < 20; at++) {
    outcomes.push(caller.put(follower.keyspace, `k${at}`, `${at}`));
    await cluster.sleep(10);
  }
  t.strictSame(
    (await Promise.all(outcomes)).filter(({ ok }) => !ok),
    [],
  );
  t.hasStrict(await caller.read(follower.keyspace, 'k19'), { ok: true, value: '19' });
});

t.test(
  'writes that a leader took with it are proposed again, once it is certain that it never appended them',
  async (t) => {
    const cluster = await startRaft(t, { timing });
    const leader = await cluster.leader();
    const follower = await cluster.follower();
    const caller = new Caller();
    t.matchStrict(await caller.put(follower.keyspace, 'k', '0'), { ok: true });
    const increment = { op: 'increment', key: 'n', delta: 1n } as const;
    const outcome = caller.submit(follower.keyspace, increment);
    await cluster.until('it is on its way', () => follower.member.writes.pendingBatches > 0);
    cluster.isolate(leader.id); // The link takes messages with it that it had taken.
    t.matchStrict(await outcome, { ok: true });
    cluster.isolate(leader.id, false);
    await converged(cluster);
    t.matchStrict(
      await caller.submit(follower.keyspace, increment),
      { result: { operations: [{ integer: 2n }] } },
      'once',
    );
  },
);
