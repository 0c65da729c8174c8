// The cost of each engine: keyspaces of one three-replica cluster under the same load in turns, with an fsync before the
// reply everywhere. Clients are at the keyspace's leader, and where there is none at the first replica.

import { spawnTopology } from '../../src/lab/report/cluster.js';
import type { MeteredRun } from '../../src/lab/workload/meter.js';
import { LoadGenerator } from '../../src/lab/workload/run.js';
import { checkUsage } from '../arguments.js';
import { CANDIDATES, endpointsOf, OUTPUT, serversOf, settingsOf, SHAPES, topologyOf } from './engine-load.js';
import { print, type Rates, type Row } from './output.js';
import { alternate, generated, ROUND_OPTIONS, ROUNDS, SECONDS, warm, type Contender } from './rounds.js';
import { cpuCell, latencyCell, marksCell, RATE, rateCell, spreadIn } from './series.js';

checkUsage(ROUND_OPTIONS);

await using cluster = await spawnTopology(topologyOf(), { delays: false, parent: OUTPUT });
const generator = new LoadGenerator(1);
const rows: Row[] = [];
const rates: Rates = {};
try {
  for (const work of ['write', 'read'] as const) {
    const contendersOf = (shape: (typeof SHAPES)[number]): Contender<MeteredRun>[] =>
      CANDIDATES.map(({ keyspace, name }) => {
        const settings = settingsOf(keyspace, shape, work === 'read' ? 1 : 0, SECONDS);
        return generated(name, generator, serversOf(cluster, keyspace), settings, () =>
          endpointsOf(cluster.nodes, keyspace),
        );
      });
    const cold = await warm(contendersOf(SHAPES[2]));
    for (const shape of SHAPES) {
      for (const [at, series] of (await alternate(contendersOf(shape), cold)).entries()) {
        if (series.name === 'raft') rates[`${work}, ${shape.name}`] = spreadIn(series, RATE);
        rows.push({
          work,
          shape: shape.name,
          engine: series.name,
          disks: work === 'write' ? (CANDIDATES[at]?.disks ?? '') : '',
          'per second': rateCell(series),
          'CPU µs': cpuCell(series),
          p50: latencyCell(series, 'p50Us'),
          p99: latencyCell(series, 'p99Us'),
          marks: marksCell(series),
        });
      }
    }
  }
} finally {
  await generator.close();
}
const promises = Object.fromEntries(CANDIDATES.map(({ name, promise }) => [name, promise]));
print(rows, { rounds: ROUNDS, seconds: SECONDS, promises, rates });
