// Each engine in this build and in another one, in turns. Other work on the machine changes CPU time less than it changes
// rates. With this build as the other one, the result shows how much of a change is chance.

import { resolve } from 'node:path';
import { spawnTopology } from '../../src/lab/report/cluster.js';
import type { MeteredRun } from '../../src/lab/workload/meter.js';
import { LoadGenerator } from '../../src/lab/workload/run.js';
import { argument, checkUsage } from '../arguments.js';
import { CANDIDATES, endpointsOf, OUTPUT, serversOf, settingsOf, SHAPES, topologyOf } from './engine-load.js';
import { print, type Row } from './output.js';
import { alternate, generated, ROUND_OPTIONS, ROUNDS, SECONDS, warm, type Contender } from './rounds.js';
import { CPU, cpuCell, marksCell, RATE, ratioCell } from './series.js';

const [other = ''] = checkUsage(
  `<directory of the other build> [--driver http] [--only default,semisync] ${ROUND_OPTIONS}`,
);

/** Keyspaces separated by commas; without it, all engines. */
const ONLY = argument('only')?.split(',');
const DRIVER = argument('driver') === 'http' ? 'http' : 'resp';
/** The most requests in flight first, because the first shape is that of the warm-up. */
const LOADS = SHAPES.filter(({ pipeline }) => DRIVER === 'resp' || pipeline === 1).toReversed();

const options = { delays: false, parent: OUTPUT };
await using theirs = await spawnTopology(topologyOf(), {
  ...options,
  executable: resolve(other, 'dist/src/cli/kvorum.cjs'),
});
await using ours = await spawnTopology(topologyOf(), options);
const generator = new LoadGenerator(1);
const rows: Row[] = [];
try {
  for (const { keyspace, name } of CANDIDATES.filter((candidate) => ONLY?.includes(candidate.keyspace) ?? true)) {
    for (const work of ['write', 'read'] as const) {
      let cold: string[] | undefined;
      for (const shape of LOADS) {
        const settings = { ...settingsOf(keyspace, shape, work === 'read' ? 1 : 0, SECONDS), driver: DRIVER };
        const contenders = Object.entries({ other: theirs, this: ours }).map(
          ([build, cluster]): Contender<MeteredRun> =>
            generated(build, generator, serversOf(cluster, keyspace), settings, () =>
              endpointsOf(cluster.nodes, keyspace, DRIVER),
            ),
        );
        cold ??= await warm(contenders);
        const [before, after] = await alternate(contenders, cold);
        if (before === undefined || after === undefined) continue;
        rows.push({
          work,
          shape: shape.name,
          engine: name,
          'other, CPU µs': cpuCell(before),
          'this, CPU µs': cpuCell(after),
          'CPU, this ÷ other': ratioCell(after, before, CPU),
          'rate, this ÷ other': ratioCell(after, before, RATE),
          marks: marksCell(before, after),
        });
      }
    }
  }
} finally {
  await generator.close();
}
print(rows, { rounds: ROUNDS, seconds: SECONDS });
