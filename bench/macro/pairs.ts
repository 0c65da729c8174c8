import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { spawnCluster, type SpawnedCluster } from '../../src/lab/report/cluster.js';
import { LoadGenerator } from '../../src/lab/workload/run.js';
import type { WorkloadSettings } from '../../src/lab/workload/settings.js';
import { argument, CANDIDATES, endpointsOf, settingsOf, SHAPES, topologyOf } from './engine-load.js';
import { processorUs } from './processes.js';

/**
 * The cost of an operation in this build and in another one: processor time of all three replicas, which other work on the machine
 * changes less than it changes operations per second. Both clusters run all the time and take each load in turns, so that the two figures
 * of a round are seconds apart. With this build as the other one, the result shows how much of a change is chance.
 * `node dist/bench/macro/pairs.js <folder of the other build> [--rounds 7] [--seconds 1] [--driver http] [--only default,semisync]`
 */
const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const EXECUTABLE = 'dist/src/cli/kvorum.cjs';
/** Not counted: V8 compiles the code of a load in its first seconds, and the checkpoint of the load before ends in them. */
const WARM_UP_SECONDS = 5;

const [, , other] = process.argv;
if (other === undefined) throw new Error('usage: pairs.js <folder of the other build>');
const ROUNDS = Number(argument('rounds') ?? 7);
const SECONDS = Number(argument('seconds') ?? 1);
/** Keyspaces separated by commas; without it, all engines. */
const ONLY = argument('only')?.split(',');
const DRIVER = argument('driver') === 'http' ? 'http' : 'resp';
/** The most requests in flight first: they warm up the code soonest. */
const LOADS = SHAPES.filter(({ pipeline }) => DRIVER === 'resp' || pipeline === 1).toReversed();

type Load = WorkloadSettings & { readonly keyspace: string };
type Pair = readonly [other: SpawnedCluster, own: SpawnedCluster];

/** Microseconds per operation. */
async function cost(generator: LoadGenerator, cluster: SpawnedCluster, settings: Load): Promise<number> {
  const endpoints = await endpointsOf(cluster.nodes, settings.keyspace, DRIVER);
  const beforeUs = processorUs(cluster.pid);
  const { operations } = await generator.run({ ...settings, driver: DRIVER, warmUpSeconds: 0 }, endpoints);
  return (processorUs(cluster.pid) - beforeUs) / operations;
}

function median(values: readonly number[]): number {
  return values.toSorted((one, another) => one - another)[values.length >> 1] ?? Number.NaN;
}

function percent(ratio: number): string {
  return `${ratio < 1 ? '' : '+'}${((ratio - 1) * 100).toFixed(0)}`;
}

/** The cells of one row of the table. */
async function compare(generator: LoadGenerator, pair: Pair, settings: Load): Promise<readonly string[]> {
  for (const cluster of pair) await cost(generator, cluster, { ...settings, seconds: WARM_UP_SECONDS });
  const runs: readonly [number[], number[]] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    for (const build of round % 2 === 0 ? ([0, 1] as const) : ([1, 0] as const)) {
      runs[build].push(await cost(generator, pair[build], settings));
    }
  }
  const ratios = runs[1].map((us, round) => us / (runs[0][round] ?? Number.NaN));
  return [
    ...runs.map((each) => median(each).toFixed(1)),
    `${percent(median(ratios))} %`,
    `${percent(Math.min(...ratios))} to ${percent(Math.max(...ratios))} %`,
  ];
}

mkdirSync(join(ROOT, '.out'), { recursive: true });
const folder = mkdtempSync(join(ROOT, '.out/pairs-'));
const generator = new LoadGenerator(1);
try {
  const topology = join(folder, 'topology.yaml');
  writeFileSync(topology, topologyOf());
  const start = (build: string): Promise<SpawnedCluster> =>
    spawnCluster(topology, { delays: false, parent: folder, executable: resolve(build, EXECUTABLE) });
  await using theirs = await start(other);
  await using ours = await start(ROOT);
  process.stdout.write('| work | shape | engine | other, µs | this, µs | change | of the rounds |\n');
  process.stdout.write('|---|---|---|--:|--:|--:|--:|\n');
  for (const { keyspace, name } of CANDIDATES.filter((candidate) => ONLY?.includes(candidate.keyspace) ?? true)) {
    for (const work of ['write', 'read'] as const) {
      for (const shape of LOADS) {
        const settings = { ...settingsOf(keyspace, shape, work === 'read' ? 1 : 0, SECONDS), keyspace };
        const cells = await compare(generator, [theirs, ours], settings);
        process.stdout.write(`| ${[work, shape.name, name, ...cells].join(' | ')} |\n`);
      }
    }
  }
} finally {
  await generator.close();
  rmSync(folder, { recursive: true, force: true });
}
