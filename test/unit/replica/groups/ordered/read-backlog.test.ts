import t from 'tap';
import { LocalCluster } from '../../../../fixtures/replica/local-cluster.js';

const READS = 40;

t.test('slow reads that are confirmed together are spread over turns, in order', async (t) => {
  let spentMs = 0;
  const clock = { monotonicMs: () => performance.now() + spentMs, wallMs: () => Date.now() };
  const cluster = await LocalCluster.start({ replicas: 1, clock, timing: { requestTimeoutMs: 60_000 } });
  t.teardown(() => cluster.close());
  const { keyspace, member, replica } = await cluster.leader();
  const served: { token: number; turn: number }[] = [];
  const read = (token: number): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const onReadable = (): void => {
        spentMs += 30;
        resolve(served.push({ token, turn: replica.stats.turns }));
      };
      keyspace.read('linearizable', { onReadable, onError: (_token, error) => reject(error) }, token);
    });
  await read(0);
  const tokens = Array.from({ length: READS }, (_, at) => at + 1);
  const reads = tokens.map(read);
  await reads[0];
  await Promise.all([...reads, read(READS + 1)]);
  t.strictSame(
    served.map(({ token }) => token),
    [0, ...tokens, READS + 1],
  );
  t.ok(new Set(served.map(({ turn }) => turn)).size > READS / 2);
  t.equal(member.reads.pending, 0);
});
