import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { connect, type KvorumClient } from '../../src/client/client.js';
import { spawnCluster } from '../../src/lab/report/cluster.js';
import { createLatencies, percentilesOf, recordMs } from '../../src/lab/workload/latency.js';
import { argument, checkUsage } from '../arguments.js';
import { writeCheckpoints } from './checkpoints.js';
import { milliseconds, print, type Row } from './output.js';
import { looped, warm, WARM_UP_OPTION } from './rounds.js';

/**
 * The latency of each consistency level on the cluster of configs/geo.yaml, whose regions are 40 ms apart: one client, one request at a time.
 */
checkUsage(`[--requests 300] ${WARM_UP_OPTION}`);

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const REQUESTS = Number(argument('requests') ?? 300);
const KEYS = 20;
/** Enough requests in flight to reach the count of a warm-up over delayed links. */
const WARM_UP_LANES = 600;

/** The leaders of `orders` are in eu-west. */
const CLIENTS = [
  { keyspace: 'default', engine: 'lww', region: 'us-east', place: 'any region' },
  { keyspace: 'orders', engine: 'raft', region: 'eu-west', place: "the leaders' region" },
  { keyspace: 'orders', engine: 'raft', region: 'us-east', place: 'another region' },
] as const;

const REQUEST_KINDS: Readonly<Record<string, (client: KvorumClient, key: string) => Promise<unknown>>> = {
  'write, local_quorum': (client, key) => client.put(key, 'x'.repeat(256), { consistency: 'local_quorum' }),
  'write, each_quorum': (client, key) => client.put(key, 'x'.repeat(256), { consistency: 'each_quorum' }),
  'read, session': (client, key) => client.get(key, { consistency: 'session' }),
};

mkdirSync(join(ROOT, '.out'), { recursive: true });
await using cluster = await spawnCluster(join(ROOT, 'configs/geo.yaml'), { delays: true, parent: join(ROOT, '.out') });
const { replicas } = await connect({ node: cluster.nodes[0] ?? '' }).status();
const rows: Row[] = [];
for (const { engine, keyspace, place, region } of CLIENTS) {
  const node = replicas.find((replica) => replica.region === region)?.http ?? '';
  using client = connect({ node, keyspace });
  const kinds = Object.values(REQUEST_KINDS);
  // The warm-up has a client of its own, whose session the measured requests do not wait for.
  using warming = connect({ node, keyspace });
  const call = async (lane: number): Promise<unknown> =>
    kinds[lane % kinds.length]?.(warming, `warm:${lane}`).catch(() => null);
  const checkpoint = async (): Promise<void> => {
    const partitions = (await client.keyspaces()).find((view) => view.keyspace === keyspace)?.partitions ?? 0;
    for (let at = 0; at < partitions; at++) await writeCheckpoints(cluster.nodes, `${keyspace}/${at}`);
  };
  const servers = { pids: [cluster.pid], checkpoint };
  const cold = await warm([looped(`${engine}, ${place}`, servers, { lanes: WARM_UP_LANES }, call)]);
  for (const [request, send] of Object.entries(REQUEST_KINDS)) {
    const latencies = createLatencies();
    let failed = 0;
    // Every key once before: connections, and what the session has seen so far.
    for (let at = -KEYS; at < REQUESTS; at++) {
      const startMs = performance.now();
      try {
        await send(client, `key:${(at + KEYS) % KEYS}`);
        if (at >= 0) recordMs(latencies, performance.now() - startMs);
      } catch (error) {
        process.stderr.write(`${keyspace}, ${request}: ${String(error)}\n`);
        failed++;
      }
    }
    const { p50Us = 0, p99Us = 0 } = percentilesOf(latencies) ?? {};
    rows.push({
      engine,
      'client in': place,
      request,
      p50: milliseconds(p50Us),
      p99: milliseconds(p99Us),
      failed,
      marks: cold.length > 0 ? 'cold' : '',
    });
  }
}
print(rows, { requests: REQUESTS });
