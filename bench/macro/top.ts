// The cost and the ranking of `kvorum top`: SET's rate in turns with and without a viewer, and the rank of one greedy client
// among a thousand. With `--build`, another checkout without a viewer takes turns too, which shows the cost of the idle hooks.

import { once } from 'node:events';
import { connect as dial, type Socket } from 'node:net';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MEASURE_NAMES } from '../../src/base/load-view.js';
import { connect } from '../../src/client/client.js';
import { spawnTopology, type SpawnedCluster } from '../../src/lab/report/cluster.js';
import type { MeteredRun } from '../../src/lab/workload/meter.js';
import { LoadGenerator } from '../../src/lab/workload/run.js';
import { argument, checkUsage, numberArgument } from '../arguments.js';
import { endpointsOf, OUTPUT, serversOf, settingsOf, SHAPES } from './engine-load.js';
import { print, type Row } from './output.js';
import { alternate, generated, ROUNDS, type Contender } from './rounds.js';
import { CPU, cpuCell, marksCell, RATE, rateCell, ratioCell } from './series.js';

checkUsage('[--build <checkout>] [--rounds 5] [--seconds 0.9]');

/** A run that fits one sample wastes no time on a second. */
const SECONDS = numberArgument('seconds', 0.9);
const WARM_UP_SECONDS = 6;
/** A little more than the time for which replicas go on counting after a sample. */
const LINGER_MS = 1200;
const CLIENTS = 1000;
/** Each ordinary client sends a SET at this interval. The greedy one sends a pipeline at the same. */
const INTERVAL_MS = 100;
const GREEDY_PIPELINE = 50;
const SAMPLE_SECONDS = 2;
const TOPOLOGY = JSON.stringify({ cluster: 'top', replicas: ['n1', 'n2', 'n3'].map((id) => ({ id })) });

/** The same load, while a viewer takes one sample after the other. */
function watched(contender: Contender<MeteredRun>, { nodes }: SpawnedCluster): Contender<MeteredRun> {
  const run: Contender<MeteredRun>['run'] = async (seconds) => {
    using viewer = connect({ nodes });
    const seen = { requests: 0, isOver: false };
    const look = async (): Promise<void> => {
      while (!seen.isOver) seen.requests += (await viewer.top({ seconds: 1 })).total.requests;
    };
    const [result] = await Promise.all([contender.run(seconds).finally(() => (seen.isOver = true)), look()]);
    if (seen.requests < result.operations / 2)
      process.stderr.write(`  top saw only ${seen.requests} of ${result.operations} SETs\n`);
    await sleep(LINGER_MS);
    return result;
  };
  return { ...contender, name: 'with a viewer', run };
}

async function compareRates(ours: SpawnedCluster, theirs: SpawnedCluster | null): Promise<Row[]> {
  const generator = new LoadGenerator(1);
  const rows: Row[] = [];
  try {
    for (const shape of [SHAPES[2], SHAPES[1]]) {
      const settings = settingsOf('default', shape, 0, SECONDS);
      const load = (name: string, cluster: SpawnedCluster): Contender<MeteredRun> =>
        generated(name, generator, serversOf(cluster, 'default'), settings, () =>
          endpointsOf(cluster.nodes, 'default'),
        );
      const plain = load('nobody looks', ours);
      const contenders = [plain, watched(plain, ours), ...(theirs === null ? [] : [load('other build', theirs)])];
      if (rows.length === 0) for (const { run } of contenders.slice(1)) await run(WARM_UP_SECONDS);
      const all = await alternate(contenders, [], SECONDS);
      for (const series of all) {
        rows.push({
          SET: shape.name,
          case: series.name,
          'per second': rateCell(series),
          'CPU µs': cpuCell(series),
          'rate ÷ nobody looks': ratioCell(series, all[0] ?? series, RATE),
          'CPU ÷ nobody looks': ratioCell(series, all[0] ?? series, CPU),
          marks: marksCell(series),
        });
      }
    }
  } finally {
    await generator.close();
  }
  return rows;
}

async function open(address: string): Promise<Socket> {
  const { hostname, port } = new URL(`redis://${address}`);
  const socket = dial(Number(port), hostname).resume();
  await once(socket, 'connect');
  return socket;
}

/** Makes one of the unnamed clients greedy, at each replica in turn, and asks the first replica who it is. */
async function findGreedy({ nodes }: SpawnedCluster): Promise<Row[]> {
  using viewer = connect({ nodes });
  const { replicas } = await viewer.status();
  const sockets: Socket[] = [];
  while (sockets.length < CLIENTS) sockets.push(await open(replicas[sockets.length % replicas.length]?.redis ?? ''));
  let greedy = 0;
  const timer = setInterval(() => {
    sockets.forEach((socket, at) =>
      socket.write(`SET key:${at} value\r\n`.repeat(at === greedy ? GREEDY_PIPELINE : 1)),
    );
  }, INTERVAL_MS);
  const rows: Row[] = [];
  try {
    for (const [at, { id }] of replicas.entries()) {
      greedy = 200 * replicas.length + at;
      const startMs = performance.now();
      const views = await Promise.all(MEASURE_NAMES.map((by) => viewer.top({ by, seconds: SAMPLE_SECONDS })));
      const ranks = views.map(({ clients }, measure) => {
        const rank = clients.findIndex(({ address }) => address.endsWith(`:${sockets[greedy]?.localPort}`)) + 1;
        if (rank !== 1) process.exitCode = 1;
        return [`rank by ${MEASURE_NAMES[measure]}`, rank === 0 ? 'none' : rank] as const;
      });
      const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
      rows.push({ 'greedy client at': id, ...Object.fromEntries(ranks), 'after seconds': seconds });
    }
  } finally {
    clearInterval(timer);
    for (const socket of sockets) socket.destroy();
  }
  return rows;
}

const options = { delays: false, parent: OUTPUT };
const other = argument('build');
await using ours = await spawnTopology(TOPOLOGY, options);
await using theirs =
  other === undefined
    ? null
    : await spawnTopology(TOPOLOGY, { ...options, executable: resolve(other, 'dist/src/cli/kvorum.cjs') });
print(await compareRates(ours, theirs), { rounds: ROUNDS, seconds: SECONDS });
print(await findGreedy(ours), { clients: CLIENTS, greedyFactor: GREEDY_PIPELINE });
