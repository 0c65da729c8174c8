import { setTimeout as sleep } from 'node:timers/promises';
import { spawnTopology, type SpawnedCluster } from '../../src/lab/report/cluster.js';
import type { MeteredRun } from '../../src/lab/workload/meter.js';
import { LoadGenerator } from '../../src/lab/workload/run.js';
import { resolveTarget } from '../../src/lab/workload/targets.js';
import { argument, checkUsage } from '../arguments.js';
import { OUTPUT, serversOf, settingsOf, SHAPES } from './engine-load.js';
import { print, type Rates, type Row } from './output.js';
import { processorUs, residentMiB } from './processes.js';
import { alternate, generated, ROUND_OPTIONS, SECONDS, warm, type Contender } from './rounds.js';
import { cpuCell, marksCell, RATE, rateCell, ratioCell, spreadIn } from './series.js';

/**
 * The cost of idle raft groups (skipped with `--groups 1`), and the throughput of 64 partitions against that of one, on three
 * replicas in one process. `--only` selects the rows whose load and route contain a text.
 */
checkUsage(`[--groups 512] [--rest 30] [--idle 20] [--only 'write, 800 in flight, any'] ${ROUND_OPTIONS}`);

const GROUPS = Number(argument('groups') ?? 512);
const REST_MS = Number(argument('rest') ?? 30) * 1000;
const IDLE_MS = Number(argument('idle') ?? 20) * 1000;
const ONLY = argument('only') ?? '';

function start(keyspaces: object): Promise<SpawnedCluster> {
  const replicas = ['n1', 'n2', 'n3'].map((id) => ({ id }));
  return spawnTopology(JSON.stringify({ cluster: 'partitions', replicas, keyspaces }), {
    delays: false,
    parent: OUTPUT,
  });
}

async function idle(partitions: number): Promise<{ processor: number; memory: number; ready: number }> {
  const startMs = performance.now();
  await using cluster = await start({ default: { engine: 'raft', partitions } });
  const ready = (performance.now() - startMs) / 1000;
  await sleep(REST_MS);
  const beforeUs = processorUs(cluster.pid);
  const fromMs = performance.now();
  await sleep(IDLE_MS);
  const processor = (processorUs(cluster.pid) - beforeUs) / (performance.now() - fromMs) / 10;
  return { processor, memory: residentMiB(cluster.pid), ready };
}

/** `leaderOnly`: clients send each write to the replica that leads its partition, as those of Redis Cluster do. */
const ROUTES = [
  { name: 'leaders', leaderOnly: true },
  { name: 'any replica', leaderOnly: false },
] as const;
const SATURATED = { name: '20,000 in flight', clients: 50, pipeline: 400 } as const;
const LOADS = [
  ...[...SHAPES, SATURATED].map((shape) => ({ work: 'write', shape })),
  { work: 'read', shape: SHAPES[2] },
];

/**
 * Measures both clusters in turns. Each keyspace has its own cluster, because in a shared log the writes of one force
 * checkpoints of the other.
 */
async function throughput(generator: LoadGenerator): Promise<{ rows: Row[]; rates: Rates }> {
  await using one = await start({ default: { engine: 'raft' } });
  await using many = await start({ default: { engine: 'raft', partitions: 64 } });
  const found = { rows: [] as Row[], rates: {} as Rates };
  for (const { leaderOnly, name: route } of ROUTES) {
    const contendersOf = (work: string, shape: (typeof LOADS)[number]['shape']): Contender<MeteredRun>[] =>
      Object.entries({ one, many }).map(([name, cluster]) => {
        const request = {
          nodes: cluster.nodes,
          topology: null,
          protocol: 'resp',
          keyspace: 'default',
          leaderOnly,
        } as const;
        const settings = settingsOf('default', shape, work === 'read' ? 1 : 0, SECONDS);
        return generated(
          name,
          generator,
          serversOf(cluster, 'default'),
          settings,
          async () => (await resolveTarget(request)).endpoints,
        );
      });
    const cold: Record<string, string[]> = {};
    for (const { shape, work } of LOADS) {
      const load = `${work}, ${shape.name}`;
      if (!`${load}, ${route}`.includes(ONLY)) continue;
      cold[work] ??= await warm(contendersOf(work, SHAPES[2]));
      // A saturated run is longer, so that it includes several checkpoints of every group.
      const [single, split] = await alternate(
        contendersOf(work, shape),
        cold[work],
        (shape === SATURATED ? 2 : 1) * SECONDS,
      );
      if (single === undefined || split === undefined) continue;
      if (leaderOnly) found.rates[load] = spreadIn(single, RATE);
      found.rows.push({
        'per second': load,
        'clients at': route,
        '1 partition': rateCell(single),
        '64 partitions': rateCell(split),
        ratio: ratioCell(split, single, RATE),
        '1: CPU µs': cpuCell(single),
        '64: CPU µs': cpuCell(split),
        marks: marksCell(single, split),
      });
    }
  }
  return found;
}

/** Measures the CPU time and memory of idle groups. */
async function groups(): Promise<Row[]> {
  const found = { one: await idle(1), many: await idle(GROUPS) };
  return Object.entries(found).map(([which, { memory, processor, ready }]) => ({
    groups: which === 'one' ? 1 : GROUPS,
    'ready after': `${ready.toFixed(1)} s`,
    'processor, idle': `${processor.toFixed(1)} %`,
    memory: `${Math.round(memory)} MiB`,
    'per further group':
      which === 'one' ? '' : `${(((memory - found.one.memory) / (GROUPS - 1)) * 1024).toFixed(0)} KiB`,
  }));
}

if (GROUPS > 1) print(await groups(), { what: 'groups' });
const generator = new LoadGenerator(1);
try {
  const { rates, rows } = await throughput(generator);
  if (rows.length > 0) print(rows, { what: 'throughput', rates });
} finally {
  await generator.close();
}
