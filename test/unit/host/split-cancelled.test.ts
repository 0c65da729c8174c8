import t from 'tap';
import { connect, type KvorumClient } from '../../../src/client/client.js';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import type { ReplicaNode } from '../../../src/host/node.js';
import type { SplitReport } from '../../../src/replica/control/splits/split-reports.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { exactly } from '../../fixtures/patterns.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { retryUntil } from '../../fixtures/until.js';

const NAMES = ['raft', 'semisync', 'lww', 'causal'] as const;
const KEYS = Array.from({ length: 12 }, (_, at) => `k${at}`);

const ports = await portsBelowEphemeral(6);
const replicas = [0, 1, 2].map((at) => ({
  id: `n${at + 1}`,
  peer: `127.0.0.1:${ports[2 * at]}`,
  http: `127.0.0.1:${ports[2 * at + 1]}`,
}));
const keyspaces = { default: { engine: 'raft' }, ...Object.fromEntries(NAMES.map((engine) => [engine, { engine }])) };
const { topology } = loadTopology({
  text: JSON.stringify({ cluster: 'split', dataDir: testDirectory(t), replicas, keyspaces }),
});
let cluster = await createCluster({ topology });
t.teardown(() => cluster.close());

function node(at: number): ReplicaNode {
  return cluster.nodes[at] as ReplicaNode;
}

function clientOf(at: number, keyspace = 'default'): KvorumClient {
  return connect({ node: node(at).endpoints.http ?? '', keyspace });
}

async function writeAll(value: string): Promise<void> {
  const write = (name: string, key: string): Promise<unknown> =>
    retryUntil(`${name} takes a write`, () => clientOf(0, name).put(key, value));
  await Promise.all(NAMES.flatMap((name) => KEYS.map((key) => write(name, key))));
}

/** n3 takes the step, and its report is lost: the splits stay there. */
function withhold(kind: SplitReport['kind']): void {
  const store = node(2).replica.system?.store;
  if (store === undefined) throw new Error('there is a system group');
  const send = Object.getPrototypeOf(store).report.bind(store) as typeof store.report;
  store.report = (record, report) =>
    report.kind === kind ? new Promise((resolve) => setTimeout(resolve, 50)) : send(record, report);
}

/** Begins a split of each keyspace, and resolves when all wait for n3 alone. `codes`: what becomes of them. */
async function stalledSplits(holdsWrites: boolean): Promise<{ readonly codes: Promise<readonly string[]> }> {
  const codes = Promise.all(
    NAMES.map((name) =>
      clientOf(0)
        .splitKeyspace(name)
        .then(
          () => 'split',
          (error: { code: string }) => error.code,
        ),
    ),
  );
  await retryUntil('the splits wait for n3', async () => {
    const { splits } = await clientOf(0).status();
    return (
      splits.filter((split) => split.holds_writes === holdsWrites && split.waits_for.join() === 'n3').length ===
      NAMES.length
    );
  });
  return { codes };
}

const CANCELLED = NAMES.map(() => 'split_cancelled');

await retryUntil('all are connected', () =>
  cluster.nodes.every(({ router }) => router.links().every(({ connected }) => connected)),
);
await writeAll('first');

t.test('a split that copies takes writes, and can be cancelled', async (t) => {
  withhold('copied');
  const { codes } = await stalledSplits(false);
  await writeAll('while it copies');
  for (const name of NAMES) t.matchStrict(await clientOf(1).cancelSplit(name), { partitions: 1 });
  t.strictSame(await codes, CANCELLED);
  await t.rejects(clientOf(1).cancelSplit('lww'), { code: exactly('split_not_cancelled'), message: /No split of lww/ });
});

t.test('a split that holds writes can be cancelled: the groups reopen', async (t) => {
  withhold('prepared');
  const { codes } = await stalledSplits(true);
  await Promise.all(NAMES.map((name) => clientOf(1).cancelSplit(name)));
  t.strictSame(await codes, CANCELLED);
  await writeAll('after the cancellation');
});

t.test('a split that holds writes is rolled back when a replica that it needs ends', async (t) => {
  const { codes } = await stalledSplits(true);
  await node(2).close();
  t.strictSame(await codes, CANCELLED);
  await writeAll('last');
});

t.test('the next split does not use the halves that a replica kept of a cancelled one', async (t) => {
  await cluster.close();
  cluster = await createCluster({ topology });
  const split = (name: string): Promise<unknown> =>
    retryUntil(`${name} is split`, () => clientOf(0).splitKeyspace(name));
  t.hasStrict(
    await Promise.all(NAMES.map(split)),
    NAMES.map(() => ({ partitions: 2 })),
  );
  for (const name of NAMES) {
    await retryUntil(`n3 has the last writes of ${name}`, async () => {
      const items = await clientOf(2, name).mget(KEYS, { consistency: 'one' });
      return items.every((item) => item?.value === 'last');
    });
  }
});
