import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import type { Consistency, WriteWaiter } from '../../../../../src/replica/router.js';
import { bytes } from '../../../../fixtures/replica/caller.js';
import {
  converged,
  startLeaderless,
  type LeaderlessCluster,
  type LeaderlessNode,
} from '../../../../fixtures/replica/engine-clusters.js';
import { put, read } from '../../../../fixtures/replica/leaderless-caller.js';
import { wrongBy } from '../../../../fixtures/replica/test-time.js';

const HOUR_MS = 3_600_000;
const LEVELS: readonly Consistency[] = ['one', 'quorum', 'all'];

/** Resolves when every replica knows that `name`'s clock is ahead by about `aheadMs`. */
async function noticed(cluster: LeaderlessCluster, name: string, aheadMs: number): Promise<void> {
  await cluster.until(`that the clock of ${name} is seen`, () => {
    const seen = cluster.running.map(({ member }) => [...member.time.ahead()].find(([id]) => id === name)?.[1]);
    return seen.every((ms) => ms !== undefined && Math.abs(ms - aheadMs) < 1000);
  });
}

async function shown({ keyspace }: LeaderlessNode, key: string): Promise<readonly (string | null)[]> {
  const answers = await Promise.all(LEVELS.map((level) => read(keyspace, key, level)));
  return answers.map(({ value }) => value);
}

for (const engine of ['lww', 'causal'] as const) {
  for (const jumpMs of [HOUR_MS, -HOUR_MS]) {
    t.test(
      `${engine}: a clock that jumps by ${jumpMs} ms hides nothing, at no level, then and afterwards`,
      async (t) => {
        const wrongMs = new Map<string, number>();
        const cluster = await startLeaderless(t, { keyspace: { engine }, setup: wrongBy(wrongMs) });
        await noticed(cluster, 'n3', 0);
        const write = async (name: string, key: string): Promise<void> => {
          const { keyspace } = cluster.node(name);
          const expiresAtMs = assertDefined(keyspace.leaderless, 'it has no leader').expiryMs(600_000);
          t.ok(
            Math.abs(expiresAtMs - cluster.time.clock.wallMs() - 600_000) < 1000,
            'its time to live is what was asked for',
          );
          t.ok((await put(keyspace, key, 'v', { expiresAtMs })).ok);
        };
        const everywhere = async (keys: readonly string[]): Promise<void> => {
          await converged(cluster);
          for (const node of cluster.running) {
            for (const key of keys) t.strictSame(await shown(node, key), ['v', 'v', 'v'], `${key} at ${node.id}`);
            const page = node.member.reader.scan({ start: '', end: null, limit: 10, maxBytes: 1000 });
            t.strictSame(
              page.items.map(([key]) => key),
              keys,
              `a scan at ${node.id}`,
            );
          }
        };
        await write('n1', 'before');
        wrongMs.set('n3', jumpMs);
        await noticed(cluster, 'n3', jumpMs);
        await write('n1', 'during');
        await write('n3', 'elsewhere');
        await everywhere(['before', 'during', 'elsewhere']);
        wrongMs.delete('n3');
        await noticed(cluster, 'n3', 0);
        await write('n3', 'later');
        await everywhere(['before', 'during', 'elsewhere', 'later']);
      },
    );
  }
}

t.test('a replica alone does not follow its clock at once', async (t) => {
  const wrongMs = new Map<string, number>();
  const cluster = await startLeaderless(t, { replicas: 1, setup: wrongBy(wrongMs) });
  const { keyspace, member } = cluster.node('n1');
  const write = (key: string): ReturnType<typeof put> =>
    put(keyspace, key, 'v', { expiresAtMs: assertDefined(keyspace.leaderless, 'it has no leader').expiryMs(600_000) });
  await write('before');
  for (const jumpMs of [HOUR_MS, -HOUR_MS]) {
    wrongMs.set('n1', jumpMs);
    await noticed(cluster, 'n1', jumpMs);
    t.equal(member.reader.has('before'), true);
    const { collectedTo } = member.kv;
    await write(`during ${jumpMs}`);
    await cluster.until('a collection', () => member.kv.collectedTo > collectedTo);
    wrongMs.delete('n1');
    await noticed(cluster, 'n1', 0);
    t.equal(member.reader.has('before'), true);
    t.equal(member.reader.has(`during ${jumpMs}`), true);
  }
});

t.test('what has expired is absent for a write as well', async (t) => {
  const cluster = await startLeaderless(t, { replicas: 1 });
  const { keyspace } = cluster.node('n1');
  const created = (value: string): Promise<boolean> =>
    new Promise((resolve, reject) => {
      const waiter: WriteWaiter = {
        onPut: (_token, isNew) => resolve(isNew),
        onResult: () => reject(new Error('a put has no result')),
        onError: (_token, error) => reject(error),
      };
      keyspace.put(bytes('k'), bytes(value), waiter, 0);
    });
  await put(keyspace, 'k', 'old', { expiresAtMs: 1 });
  t.equal(await created('new'), true);
  t.equal(await created('newer'), false);
});
