import t from 'tap';
import { systemClock } from '../../../../../src/base/clock.js';
import { bytes, Caller } from '../../../../fixtures/replica/caller.js';
import { LocalCluster, until } from '../../../../fixtures/replica/local-cluster.js';

t.test('a client that waits for all members does not wait for a tick', async (t) => {
  let stoppedMs: number | null = null;
  const clock = { ...systemClock, monotonicMs: () => stoppedMs ?? systemClock.monotonicMs() };
  const cluster = await LocalCluster.start({ clock, timing: { electionTimeoutMs: [1000, 2000] } });
  t.teardown(() => cluster.close());
  const { keyspace, member } = await until('a leader that all follow', () => {
    const leader = cluster.running.find((node) => node.member.raft.role === 'leader');
    const { progress = [] } = leader?.member.raft.status() ?? {};
    if (progress.filter(({ recentlyActive, state }) => recentlyActive && state === 'replicate').length < 2)
      return undefined;
    return leader;
  });
  const lagging = (): number =>
    cluster.running.filter((node) => node.member.raft.lastIndex < member.raft.lastIndex).length;
  const caller = new Caller();
  // After a slow answer the leader sends to both followers for some ticks, which must pass first.
  const endMs = systemClock.monotonicMs() + 30_000;
  do {
    stoppedMs = null;
    await caller.put(keyspace, 'k', 'v');
    stoppedMs = clock.monotonicMs(); // No tick passes from here on.
    for (let count = 0; count < 10; count++) await caller.put(keyspace, 'k', 'v');
  } while (lagging() === 0 && systemClock.monotonicMs() < endMs);
  t.equal(lagging(), 1, 'a majority needs one follower');
  await new Promise((resolve, reject) => {
    const waiter = { onPut: resolve, onResult: resolve, onError: (_token: number, error: Error) => reject(error) };
    keyspace.put(bytes('k'), bytes('w'), waiter, 0, { level: 'all' });
  });
  t.equal(lagging(), 0);
});
