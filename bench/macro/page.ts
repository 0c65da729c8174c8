import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { get, type ClientRequest } from 'node:http';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { createPrng } from '../../src/base/prng.js';
import { spawnCluster, type SpawnedCluster } from '../../src/lab/report/cluster.js';
import type { MergedSecond } from '../../src/lab/workload/merge.js';
import { LoadGenerator } from '../../src/lab/workload/run.js';
import { argument, checkUsage } from '../arguments.js';
import { endpointsOf, serversOf, settingsOf, SHAPES, topologyOf } from './engine-load.js';
import { print, type Row } from './output.js';
import { processorUs } from './processes.js';
import { generated, warm, WARM_UP_OPTION } from './rounds.js';

/**
 * The cost of an open web page to a busy cluster: throughput, and processor time of all three replicas per operation. One
 * load of pipelined reads and writes runs throughout, and /admin/live is read during one second of each pair of seconds.
 * The order within a pair is random, since checkpoints recur at a steady rate and would fall on one side.
 */
checkUsage(`[--pairs 30] ${WARM_UP_OPTION}`);

const PAIRS = Number(argument('pairs') ?? 30);
/** The seconds, with an open stream, in which V8 compiles the code of the stream. The load is warm by then. */
const WARM_UP_SECONDS = 4;

interface Second {
  readonly isWatched: boolean;
  readonly perSecond: number;
  readonly costUs: number;
}

async function measure(
  generator: LoadGenerator,
  { nodes, pid }: SpawnedCluster,
): Promise<{ seconds: Second[]; views: number }> {
  const prng = createPrng(1);
  const pairs = Array.from({ length: PAIRS }, () => (prng.float() < 0.5 ? [true, false] : [false, true]));
  const plan = [...Array.from({ length: WARM_UP_SECONDS }, () => true), ...pairs.flat()];
  const result = { seconds: [] as Second[], views: 0 };
  let stream: ClientRequest | null = null;
  const watch = (isWatched: boolean): void => {
    if (isWatched === (stream !== null)) return;
    stream?.destroy();
    stream = isWatched ? get(`${nodes[0]}/admin/live`, { agent: false }).on('error', () => undefined) : null;
    stream?.on('response', (response) =>
      response.on('data', (chunk) => (result.views += String(chunk).split('event: cluster').length - 1)),
    );
  };
  let lastUs = 0;
  const onSecond = ({ lengthMs, operations, second }: MergedSecond): void => {
    const [isWatched, nowUs] = [plan[second - 1], processorUs(pid)];
    if (second > WARM_UP_SECONDS && isWatched !== undefined) {
      result.seconds.push({
        isWatched,
        perSecond: (1000 * operations) / lengthMs,
        costUs: (nowUs - lastUs) / operations,
      });
    }
    lastUs = nowUs;
    watch(plan[second] === true);
  };
  const settings = { ...settingsOf('default', SHAPES[2], 0.5, plan.length), warmUpSeconds: 0 };
  watch(true);
  await generator.run(settings, await endpointsOf(nodes, 'default'), { onSecond });
  watch(false);
  if (result.views === 0) throw new Error('the stream delivered no view');
  return result;
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

/** Compares the means of one figure. The uncertainty is two standard errors of the differences within the pairs. */
function compare(seconds: readonly Second[], figure: string, field: 'perSecond' | 'costUs', digits: number): Row {
  const valuesOf = (wanted: boolean): number[] =>
    seconds.flatMap((each) => (each.isWatched === wanted ? each[field] : []));
  const [closed, open] = [valuesOf(false), valuesOf(true)];
  const changes = open.map((value, pair) => (100 * (value - (closed[pair] ?? Number.NaN))) / mean(closed));
  const error = Math.sqrt(mean(changes.map((change) => (change - mean(changes)) ** 2)) / (changes.length - 1));
  return {
    figure,
    'without a page': mean(closed).toFixed(digits),
    'with a page': mean(open).toFixed(digits),
    change: `${mean(changes).toFixed(1)} % ± ${(2 * error).toFixed(1)}`,
  };
}

const parent = join(fileURLToPath(new URL('../../..', import.meta.url)), '.out');
mkdirSync(parent, { recursive: true });
const folder = mkdtempSync(join(parent, 'page-'));
const generator = new LoadGenerator(1);
try {
  writeFileSync(join(folder, 'topology.yaml'), topologyOf());
  await using cluster = await spawnCluster(join(folder, 'topology.yaml'), { delays: false, parent: folder });
  const mixed = settingsOf('default', SHAPES[2], 0.5, 1);
  await warm([
    generated('kvorum', generator, serversOf(cluster, 'default'), mixed, () => endpointsOf(cluster.nodes, 'default')),
  ]);
  const { seconds, views } = await measure(generator, cluster);
  const rows = [compare(seconds, 'operations/s', 'perSecond', 0), compare(seconds, 'µs per operation', 'costUs', 2)];
  print(rows, { pairs: PAIRS, views });
} finally {
  await generator.close();
  rmSync(folder, { recursive: true, force: true });
}
