import t from 'tap';
import { bytes, Caller } from '../../../../fixtures/replica/caller.js';
import { startRaft } from '../../../../fixtures/replica/engine-clusters.js';

t.test('a client that waits for all members does not wait for a tick', async (t) => {
  let stoppedMs: number | null = null;
  const cluster = await startRaft(t, {
    setup: (_id, { clock }) => ({
      clock: { wallMs: () => clock.wallMs(), monotonicMs: () => stoppedMs ?? clock.monotonicMs() },
    }),
    timing: { electionTimeoutMs: [1000, 2000] },
  });
  const { keyspace, member } = await cluster.leader();
  const lagging = (): number =>
    cluster.running.filter((node) => node.member.raft.lastIndex < member.raft.lastIndex).length;
  const caller = new Caller();
  await caller.put(keyspace, 'k', 'v');
  await cluster.sleep(100); // After a slow answer the leader sends to both followers for some ticks.
  stoppedMs = cluster.nowMs; // No tick passes from here on.
  for (let count = 0; count < 10; count++) await caller.put(keyspace, 'k', 'v');
  t.equal(lagging(), 1, 'a majority needs one follower');
  await new Promise((resolve, reject) => {
    const waiter = { onPut: resolve, onResult: resolve, onError: (_token: number, error: Error) => reject(error) };
    keyspace.put(bytes('k'), bytes('w'), waiter, 0, { level: 'all' });
  });
  t.equal(lagging(), 0);
});
