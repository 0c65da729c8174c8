import type { Test } from 'tap';
import type { Answer } from '../cluster/status.js';
import { TestCluster } from '../cluster/test-cluster.js';
import { CALM } from '../fixtures/calm.js';
import { retryUntil } from '../fixtures/until.js';

const SETTINGS = {
  cluster: 'shop',
  keyspaces: {
    default: { engine: 'raft' },
    orders: { engine: 'raft', partitions: 4 },
    carts: { engine: 'causal', conflicts: 'siblings' },
    likes: { engine: 'lww' },
    feed: { engine: 'semisync', leader: 'n1', writeQuorum: 1 },
    votes: { engine: 'lww', conflicts: 'merge' },
  },
  // The timeouts are long, so that a busy machine causes no request of unknown outcome.
  timing: { ...CALM, heartbeatMs: 200, requestTimeoutMs: 60_000, diskStallMs: 60_000 },
  storage: { fsync: false },
};

/** Three replicas in this thread, in three regions and with all engines. */
export function startPageCluster(t: Test): Promise<TestCluster> {
  const replicas = ['eu-west', 'us-east', 'ap-south'].map((region, at) => ({ id: `n${at + 1}`, region }));
  return TestCluster.start(t, { hosts: 'this thread', replicas, settings: SETTINGS });
}

/** Repeats a request while it is refused without effect. */
export function unrefused(request: () => Promise<Answer>): Promise<Answer> {
  return retryUntil('an answer', async () => {
    const answer = await request();
    return answer.status === 503 ? undefined : answer;
  });
}
