import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import t, { type Test } from 'tap';
import type { CallRequest } from '../../src/kv/types.js';
import { Server } from '../cli/program.js';
import { FIRST_SEED } from '../fixtures/effort.js';
import { LocalCluster } from '../fixtures/replica/local-cluster.js';
import { call, calls, submit } from '../fixtures/replica/scripts.js';
import { encodeRequest, RawClient } from '../fixtures/resp-wire.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { HEAVY_KINDS, heaviestOf, LightClient, type HeavyRequest, type Ports } from './heavy-requests.js';
import { portsBelowEphemeral } from './ports.js';
import { eventually } from './process-cluster.js';

const CLIENTS = 400;
const LOAD_MS = 30_000;
const PATIENCE_MS = 300_000;
const ENDED = /replica_crashed|replica_failed|replica_exited|FATAL ERROR/;

interface Processes {
  readonly ports: readonly Ports[];
  /** Starts a replica in a process of its own. */
  readonly start: (at: number, heapMiB: number) => Server;
  readonly untilReady: (at: number) => Promise<unknown>;
}

async function processesOf(t: Test, dataDir: string, count: number): Promise<Processes> {
  const free = await portsBelowEphemeral(3 * count);
  const replicas = Array.from({ length: count }, (_, at) => {
    const [peer, http, redis] = free.slice(3 * at).map((port) => `127.0.0.1:${port}`);
    return { id: `n${at + 1}`, peer, http, redis };
  });
  const file = join(dataDir, 'topology.yaml');
  const timing = { heartbeatMs: 200, electionTimeoutMs: [3000, 6000], diskStallMs: 20_000 };
  const keyspaces = { default: { engine: 'raft' } };
  writeFileSync(file, JSON.stringify({ cluster: 'local', dataDir, replicas, keyspaces, timing }));
  const ports = replicas.map(({ http }, at) => ({ http: `http://${http}`, redis: free[3 * at + 2] as number }));
  return {
    ports,
    start(at, heapMiB) {
      const server = new Server([file, '--replica', `n${at + 1}`], { NODE_OPTIONS: `--max-old-space-size=${heapMiB}` });
      t.teardown(() => server.kill());
      return server;
    },
    untilReady: (at) =>
      eventually(`n${at + 1} is ready`, PATIENCE_MS, async () => {
        const answer = await fetch(`${ports[at]?.http}/readyz`).catch(() => null);
        await answer?.text();
        return answer?.ok === true || undefined;
      }),
  };
}

/** Leaves a data directory whose log holds `entries` at feature level 2, which admitted them whatever the heap. */
async function logUnflushed(dir: string, entries: readonly (readonly CallRequest[])[]): Promise<void> {
  const cluster = await LocalCluster.start({ dir, replicas: 1, timing: { requestTimeoutMs: 60_000 } });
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
  const closed = cluster.close();
  release();
  await closed;
}

const copies = (count: number): CallRequest[] =>
  Array.from({ length: count }, (_, at) => call('copy', 'set', `copy${at}`));

async function sizeOf(ports: Ports | undefined, key: string): Promise<string> {
  const client = await RawClient.open(ports?.redis ?? 0);
  return client.ask('SCARD', key).finally(() => client.close());
}

t.test('a heap of 128 MiB replays a log whose entries together change 800,000 records', async (t) => {
  t.setTimeout(PATIENCE_MS);
  const dir = testDirectory(t);
  await logUnflushed(
    dir,
    copies(40).map((copy) => [copy]),
  );
  const { ports, start, untilReady } = await processesOf(t, dir, 1);
  const server = start(0, 128);
  await untilReady(0);
  t.equal(await sizeOf(ports[0], 'copy39'), ':20000\r\n');
  t.notMatch(server.stderr, ENDED);
});

t.test('a replica that cannot replay an entry names a heap with which it can', async (t) => {
  t.setTimeout(PATIENCE_MS);
  const dir = testDirectory(t);
  await logUnflushed(dir, [copies(50)]);
  const { ports, start, untilReady } = await processesOf(t, dir, 1);
  const small = start(0, 128);
  t.equal(await small.ended(), 5);
  t.equal(small.stderr.match(/replica_exited/g)?.length, 1, 'it does not try again');
  start(0, Number(/--max-old-space-size=(\d+)/.exec(small.stderr)?.[1]));
  await untilReady(0);
  t.equal(await sizeOf(ports[0], 'copy49'), ':20000\r\n');
});

/** Lets CLIENTS clients repeat each request in turn, spread over the replicas. Returns the number of successes. */
async function load(ports: readonly Ports[], requests: readonly HeavyRequest[], durationMs: number): Promise<number> {
  const clients = Array.from({ length: CLIENTS }, (_, at) => new LightClient(ports[at % ports.length] as Ports));
  const startMs = performance.now();
  const current = (): HeavyRequest | undefined =>
    requests[Math.floor(((performance.now() - startMs) / durationMs) * requests.length)];
  let successes = 0;
  const repeat = async (client: LightClient): Promise<void> => {
    for (let request = current(); request !== undefined; request = current()) {
      if ((await request(client)) === 'ok') successes++;
      else await sleep(100);
    }
  };
  const running = clients.map(repeat);
  await sleep(durationMs);
  for (const client of clients) client.close();
  await Promise.all(running);
  return successes;
}

for (const [turn, heapsMiB] of [
  [128, 128, 128],
  [1024, 1024, 128],
].entries()) {
  t.test(`with heaps of ${heapsMiB.join(', ')} MiB, the heaviest admitted requests end no replica`, async (t) => {
    t.setTimeout(4 * PATIENCE_MS);
    const { ports, start, untilReady } = await processesOf(t, testDirectory(t), 3);
    const servers = heapsMiB.map((heapMiB, at) => start(at, heapMiB));
    const untilAllReady = (): Promise<unknown> => Promise.all(heapsMiB.map((_, at) => untilReady(at)));
    await untilAllReady();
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

    const loaded = load(ports, requests, LOAD_MS);
    await sleep(LOAD_MS / 2);
    await Promise.all(servers.map((server) => server.kill()));
    servers.push(...heapsMiB.map((heapMiB, at) => start(at, heapMiB)));
    t.ok((await loaded) > 0, 'requests succeed');
    await untilAllReady();
    t.equal(await client.insist((each) => each.send(encodeRequest('SET', 'after', '1'))), 'ok');
    for (const { stderr } of servers)
      t.same(
        stderr.split('\n').filter((line) => ENDED.test(line)),
        [],
      );
  });
}
