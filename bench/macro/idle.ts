import { mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { connect } from '../../src/client/client.js';
import { spawnCluster, type SpawnedCluster } from '../../src/lab/report/cluster.js';
import { argument, checkUsage } from '../arguments.js';
import { median, print, type Row } from './output.js';
import { processorUs } from './processes.js';

/**
 * The processor time of a cluster without a client, after `--keys` writes to its default keyspace. With `--other`, a
 * cluster of that build runs beside it, and both are measured in the same seconds.
 */
checkUsage(
  '[--other <directory of a build>] [--topology configs/geo.yaml] [--keys 200] [--ttl-ms 0] ' +
    '[--settle 20] [--rounds 3] [--seconds 5]',
);

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const OTHER = argument('other');
const TOPOLOGY = argument('topology') ?? join(ROOT, 'configs/geo.yaml');
const KEYS = Number(argument('keys') ?? 200);
const TTL_MS = Number(argument('ttl-ms') ?? 0);
/** Not counted: the groups become quiescent, the cluster idle, and V8 shrinks the heaps that the start has grown. */
const SETTLE_SECONDS = Number(argument('settle') ?? 20);
const ROUNDS = Number(argument('rounds') ?? 3);
const SECONDS = Number(argument('seconds') ?? 5);

async function fill({ nodes }: SpawnedCluster): Promise<void> {
  using client = connect({ node: nodes[0] ?? '' });
  const options = TTL_MS > 0 ? { ttlMs: TTL_MS } : {};
  await Promise.all(Array.from({ length: KEYS }, (_, at) => client.put(`key:${at}`, 'x'.repeat(256), options)));
}

/** Percent of one core, for each round. */
async function usage({ pid }: SpawnedCluster): Promise<number[]> {
  const percents: number[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    const beforeUs = processorUs(pid);
    const startMs = performance.now();
    await sleep(SECONDS * 1000);
    percents.push((processorUs(pid) - beforeUs) / (performance.now() - startMs) / 10);
  }
  return percents;
}

function start(build: string): Promise<SpawnedCluster> {
  const executable = resolve(build, 'dist/src/cli/kvorum.cjs');
  return spawnCluster(TOPOLOGY, { delays: true, parent: join(ROOT, '.out'), executable });
}

mkdirSync(join(ROOT, '.out'), { recursive: true });
await using ours = await start(ROOT);
await using theirs = OTHER === undefined ? null : await start(OTHER);
const clusters = theirs === null ? [ours] : [ours, theirs];
for (const cluster of clusters) await fill(cluster);
await sleep(SETTLE_SECONDS * 1000);
const rows = (await Promise.all(clusters.map(usage))).map((percents, at): Row => ({
  build: at === 0 ? 'this' : 'other',
  'of a core': `${median(percents).toFixed(1)} %`,
  rounds: percents.map((percent) => percent.toFixed(1)).join(', '),
}));
print(rows, { keys: KEYS, ttlMs: TTL_MS, seconds: SECONDS });
