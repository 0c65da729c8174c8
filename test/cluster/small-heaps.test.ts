import { setTimeout as sleep } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { assertDefined } from '../../src/base/assert.js';
import type { CallRequest } from '../../src/kv/types.js';
import { FIRST_SEED } from '../fixtures/effort.js';
import { startRaft } from '../fixtures/replica/engine-clusters.js';
import { call, calls, submit } from '../fixtures/replica/scripts.js';
import { encodeRequest, RawClient } from '../fixtures/resp-wire.js';
import { until } from '../fixtures/until.js';
import { HEAVY_KINDS, heaviestOf, LightClient, type HeavyRequest, type Ports } from './heavy-requests.js';
import { TestCluster, type StartOptions } from './test-cluster.js';

const CLIENTS = 400;
const LOAD_MS = 30_000;
const PATIENCE_MS = 300_000;
const ENDED = /replica_crashed|replica_failed|replica_exited|FATAL ERROR/;

function clusterOf(t: Test, replicas: number): Promise<TestCluster> {
  const timing = { heartbeatMs: 200, electionTimeoutMs: [3000, 6000], diskStallMs: 20_000 };
  return TestCluster.of(t, { replicas, settings: { cluster: 'local', timing } });
}

function heap(mib: number): StartOptions {
  return { env: { NODE_OPTIONS: `--max-old-space-size=${mib}` } };
}

/** Leaves a data directory whose log holds `entries` at feature level 2, which admitted them whatever the heap. */
async function logUnflushed(t: Test, dir: string, entries: readonly (readonly CallRequest[])[]): Promise<void> {
  const cluster = await startRaft(t, { dir, replicas: 1, timing: { requestTimeoutMs: 60_000 } });
  const { keyspace, member } = await cluster.leader();
  const log = async (list: readonly CallRequest[]): Promise<void> => {
    const command = calls(...list);
    const outcome = await submit(keyspace, {
      ...command,
      ...(command.calls && { calls: { ...command.calls, level: 2 } }),
    });
    if (outcome instanceof Error) throw outcome;
  };
  await log([call('sadd', 'set', ...Array.from({ length: 20_000 }, (_, at) => `m${at}`))]);
  const release = await new Promise<() => void>((onHeld) => {
    void member.withCheckpoint(() => new Promise((resolve) => onHeld(resolve)));
  });
  for (const list of entries) await log(list);
  const closed = cluster.stopAll();
  release();
  await closed;
}

const copies = (count: number): CallRequest[] =>
  Array.from({ length: count }, (_, at) => call('copy', 'set', `copy${at}`));

async function sizeOf(cluster: TestCluster, key: string): Promise<string> {
  await cluster.ready(['n1'], PATIENCE_MS);
  const client = await RawClient.open(cluster.replica('n1').redisPort);
  return client.ask('SCARD', key).finally(() => client.close());
}

t.test('a heap of 128 MiB replays a log whose entries together change 800,000 records', async (t) => {
  t.setTimeout(PATIENCE_MS);
  const cluster = await clusterOf(t, 1);
  await logUnflushed(
    t,
    cluster.dataDir,
    copies(40).map((copy) => [copy]),
  );
  await cluster.start('n1', heap(128));
  t.equal(await sizeOf(cluster, 'copy39'), ':20000\r\n');
  t.notMatch(cluster.process('n1').stderr, ENDED);
});

t.test('a replica that cannot replay an entry names a heap with which it can', async (t) => {
  t.setTimeout(PATIENCE_MS);
  const cluster = await clusterOf(t, 1);
  // COPY builds its result outside the heap, whereas SADD to an existing set keeps each change in the heap.
  const members = Array.from({ length: 15_000 }, (_, at) => String(at));
  const adds = Array.from({ length: 50 }, (_, at) => call('sadd', `copy${at}`, ...members));
  await logUnflushed(t, cluster.dataDir, [copies(50), adds]);
  await cluster.start('n1', heap(128)).catch(() => undefined); // The process may end before it listens.
  const small = assertDefined(await cluster.process('n1').ended, 'n1 was started');
  t.equal(small.exit, 5);
  t.equal(small.stderr.match(/replica_exited/g)?.length, 1, 'it does not try again');
  await cluster.start('n1', heap(Number(/--max-old-space-size=(\d+)/.exec(small.stderr)?.[1])));
  t.equal(await sizeOf(cluster, 'copy49'), ':35000\r\n');
});

/** Lets CLIENTS clients, spread over the replicas, repeat each request in turn. One round of all requests takes LOAD_MS. */
function startLoad(ports: readonly Ports[], requests: readonly HeavyRequest[]) {
  const clients = Array.from({ length: CLIENTS }, (_, at) => new LightClient(ports[at % ports.length] as Ports));
  const startMs = performance.now();
  let isStopped = false;
  let hasSucceeded = false;
  const current = (): HeavyRequest | undefined => {
    const turn = Math.floor(((performance.now() - startMs) / LOAD_MS) * requests.length);
    return isStopped ? undefined : requests[turn % requests.length];
  };
  const repeat = async (client: LightClient): Promise<void> => {
    for (let request = current(); request !== undefined; request = current()) {
      if ((await request(client)) === 'ok') hasSucceeded = true;
      else await sleep(100);
    }
  };
  const running = clients.map(repeat);
  const stop = async (): Promise<void> => {
    isStopped = true;
    for (const client of clients) client.close();
    await Promise.all(running);
  };
  return { hasSucceeded: () => hasSucceeded, stop };
}

for (const [turn, heapsMiB] of [
  [128, 128, 128],
  [1024, 1024, 128],
].entries()) {
  t.test(`with heaps of ${heapsMiB.join(', ')} MiB, the heaviest admitted requests end no replica`, async (t) => {
    t.setTimeout(4 * PATIENCE_MS);
    const cluster = await clusterOf(t, 3);
    const ports = cluster.members.map(({ http, redisPort }) => ({ http, redis: redisPort }));
    const start = (): Promise<unknown> =>
      Promise.all(heapsMiB.map((mib, at) => cluster.start(`n${at + 1}`, heap(mib))));
    await start();
    await cluster.ready();
    const client = new LightClient(ports[2] as Ports);
    t.teardown(() => client.close());
    const requests: HeavyRequest[] = [];
    // The search for a size is slow, so the two clusters share the kinds, by the seed of the run.
    const kinds = Object.entries(HEAVY_KINDS).filter((_, at) => (at + FIRST_SEED) % 2 === turn);
    for (const [name, kind] of kinds) {
      const { request, size } = await heaviestOf(client, kind);
      t.comment(`${name}: ${size}`);
      requests.push(request);
    }

    const load = startLoad(ports, requests);
    try {
      await sleep(LOAD_MS / 2);
      await until('a request that succeeds', load.hasSucceeded, { timeoutMs: PATIENCE_MS });
      await cluster.stopAll('kill');
      await Promise.all([start(), sleep(LOAD_MS / 2)]);
    } finally {
      await load.stop();
    }
    await cluster.ready(cluster.ids, PATIENCE_MS);
    t.equal(await client.insist((each) => each.send(encodeRequest('SET', 'after', '1'))), 'ok');
    for (const { process } of cluster.members)
      t.strictSame(
        process.stderr.split('\n').filter((line) => ENDED.test(line)),
        [],
      );
  });
}
