import t from 'tap';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { clusterClock } from '../../../../src/transfer/import/cluster-clock.js';
import { largestAccounts } from '../../../../src/transfer/import/follow/accounts.js';
import type { KeyspaceView, Status } from '../../../../src/client/status.js';

/** The error of the importer's clock after readings with these latencies and lags, on a machine that is `aheadMs` fast. */
async function errorMsOf(latencies: number[], lags: number[], aheadMs: number): Promise<number> {
  let trueMs = 1e9;
  const status = async (): Promise<Status> => {
    trueMs += latencies.shift() ?? 0;
    return { time_ms: trueMs, cluster_time_ms: trueMs - (lags.shift() ?? 0) } as Status;
  };
  const clock = { monotonicMs: () => trueMs - 1e9, wallMs: () => trueMs + aheadMs };
  const nowMs = await clusterClock({ status }, clock, async (ms) => (trueMs += ms));
  return nowMs() - trueMs;
}

t.test('slow answers and a lagging cluster time do not shift times to live', async (t) => {
  t.equal(await errorMsOf([4000, 4000, 4000, 4000], [], 0), 0, 'all answers are slow');
  t.equal(await errorMsOf([], [4000, 4000], 0), 0, 'the replica has stalled');
  for (const aheadMs of [-60_000, 60_000])
    t.equal(await errorMsOf([4000, 600, 4000, 4000], [], aheadMs), 600, 'with a wrong local clock, the best reading');
});

function viewsOf(sizes: Readonly<Record<string, number>>): KeyspaceView[] {
  return Object.entries(sizes).map(
    ([keyspace, bytes]) => ({ keyspace, bound: { stored_bytes: bytes } }) as KeyspaceView,
  );
}

t.test('the last check of the bounds passes over replicas that lag or are down', async (t) => {
  const answers: Record<string, KeyspaceView[]> = { n1: viewsOf({ a: 1, b: 7 }), n2: viewsOf({ a: 9, b: 2, new: 3 }) };
  const connectTo = (node: string) => ({
    async keyspaces(): Promise<KeyspaceView[]> {
      const views = answers[node];
      if (views === undefined) throw new KvorumError('cannot_connect');
      return views;
    },
    close: () => undefined,
  });
  const status = async () => ({ replicas: ['n1', 'n2', 'n3', null].map((http) => ({ http })) }) as unknown as Status;
  const views = await largestAccounts({ client: { ...connectTo('n1'), status }, connectTo });
  t.strictSame(views, viewsOf({ a: 9, b: 7, new: 3 }));
});
