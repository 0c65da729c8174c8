import t from 'tap';
import { Caller } from '../../../../fixtures/replica/caller.js';
import { LocalCluster, until } from '../../../../fixtures/replica/local-cluster.js';

/** Long enough for a busy machine: only the lost leader is replaced. */
const timing = { heartbeatMs: 50, electionTimeoutMs: [400, 600], requestTimeoutMs: 20_000 };

t.test('writes that reach a follower after its leader was lost wait for the next one', async (t) => {
  const cluster = await LocalCluster.start({ timing });
  t.teardown(() => cluster.close());
  const leader = await cluster.leader();
  const follower = await cluster.follower();
  const caller = new Caller();
  t.matchStrict(await caller.put(follower.keyspace, 'k', '0'), { ok: true });
  await cluster.stopReplica(leader.id);
  t.equal(follower.member.raft.leader, leader.id, 'it does not know yet');
  const outcomes = [];
  for (let at = 0; at < 20; at++) {
    outcomes.push(caller.put(follower.keyspace, `k${at}`, `${at}`));
    await new Promise((resolve) => setTimeout(resolve, 10));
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
    const cluster = await LocalCluster.start({ timing });
    t.teardown(() => cluster.close());
    const leader = await cluster.leader();
    const follower = await cluster.follower();
    const caller = new Caller();
    t.matchStrict(await caller.put(follower.keyspace, 'k', '0'), { ok: true });
    const increment = { op: 'increment', key: 'n', delta: 1n } as const;
    const outcome = caller.submit(follower.keyspace, increment);
    await until('it is on its way', () => follower.member.writes.pendingBatches > 0 || undefined);
    cluster.isolate(leader.id); // The link takes messages with it that it had taken.
    t.matchStrict(await outcome, { ok: true });
    cluster.isolate(leader.id, false);
    await cluster.converged();
    t.matchStrict(
      await caller.submit(follower.keyspace, increment),
      { result: { operations: [{ integer: 2n }] } },
      'once',
    );
  },
);
