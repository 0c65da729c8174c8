import t from 'tap';
import { startRaft } from '../../../../fixtures/replica/engine-clusters.js';
import { aheadBy } from '../../../../fixtures/replica/test-time.js';

const READS = 40;

t.test('slow reads that are confirmed together are spread over turns, in order', async (t) => {
  let spentMs = 0;
  const cluster = await startRaft(t, {
    replicas: 1,
    setup: (_id, time) => aheadBy(time, () => spentMs),
    timing: { requestTimeoutMs: 60_000 },
  });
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
