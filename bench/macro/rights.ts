// The cost of ACL rules: CPU time of all three replicas for each operation of a user with all rights, of one without channels,
// and of one with ten key patterns, of which the last matches. With another build, each line is also measured there, in turns.

import { resolve } from 'node:path';
import { Redis } from 'ioredis';
import { spawnTopology, type SpawnedCluster } from '../../src/lab/report/cluster.js';
import { setCredentialsOfRun } from '../../src/lab/workload/credentials.js';
import type { MeteredRun } from '../../src/lab/workload/meter.js';
import { LoadGenerator } from '../../src/lab/workload/run.js';
import { argument, checkUsage } from '../arguments.js';
import { endpointsOf, OUTPUT, serversOf, settingsOf, SHAPES } from './engine-load.js';
import { print, type Row } from './output.js';
import { alternate, generated, ROUND_OPTIONS, ROUNDS, SECONDS, warm, type Contender } from './rounds.js';
import { CPU, cpuCell, marksCell, ratioCell } from './series.js';

checkUsage(`[--build <directory of another build>] ${ROUND_OPTIONS}`);

const PASSWORD = 'of the benchmark';
const PATTERNS = [...Array.from({ length: 9 }, (_, at) => `~service${at}:*`), '~key:*'];
const LINES = { all: '~* &* +@all', keys: '~* +@all', patterns: `${PATTERNS.join(' ')} +@all -@dangerous` };
const SHAPE = SHAPES[2];
const TOPOLOGY = JSON.stringify({
  cluster: 'rights',
  replicas: ['n1', 'n2', 'n3'].map((id) => ({ id })),
  auth: { password: PASSWORD, openMetrics: true },
});

function signIn(user: string): void {
  setCredentialsOfRun({ user, password: PASSWORD });
}

const other = argument('build');
const clusters = new Map<string, SpawnedCluster>();
const generators: LoadGenerator[] = [];

/** Creates the users. Each gets a generator of its own, whose threads take the credentials at their start. */
async function contendersAt(
  build: string,
  cluster: SpawnedCluster,
): Promise<(reads: number) => Contender<MeteredRun>[]> {
  signIn('admin');
  const endpoints = await endpointsOf(cluster.nodes, 'default');
  const admin = new Redis({
    host: endpoints[0]?.host ?? '',
    port: endpoints[0]?.port ?? 0,
    username: 'admin',
    password: PASSWORD,
  });
  for (const [user, line] of Object.entries(LINES))
    await admin.call('ACL', 'SETUSER', user, 'on', `>${PASSWORD}`, ...line.split(' '));
  admin.disconnect();
  const own = Object.keys(LINES).map((user) => {
    signIn(user);
    return { user, generator: new LoadGenerator(1) };
  });
  generators.push(...own.map(({ generator }) => generator));
  return (reads) =>
    own.map(({ generator, user }) =>
      generated(
        `${build} ${user}`,
        generator,
        serversOf(cluster, 'default'),
        settingsOf('default', SHAPE, reads, SECONDS),
        async () => {
          signIn(user);
          return endpoints;
        },
      ),
    );
}

const rows: Row[] = [];
try {
  signIn('admin');
  const options = { delays: false, parent: OUTPUT };
  clusters.set('this', await spawnTopology(TOPOLOGY, options));
  if (other !== undefined)
    clusters.set(
      'other',
      await spawnTopology(TOPOLOGY, { ...options, executable: resolve(other, 'dist/src/cli/kvorum.cjs') }),
    );
  const makers = [];
  for (const [build, cluster] of clusters) makers.push(await contendersAt(build, cluster));
  for (const work of ['write', 'read'] as const) {
    const contenders = makers.flatMap((make) => make(work === 'read' ? 1 : 0));
    const series = await alternate(contenders, await warm(contenders));
    for (const [at, user] of Object.keys(LINES).entries()) {
      const [all, ours, theirs] = [series[0], series[at], series[at + Object.keys(LINES).length]];
      if (all === undefined || ours === undefined) continue;
      rows.push({
        work,
        user,
        'CPU µs': cpuCell(ours),
        '÷ all': ratioCell(ours, all, CPU),
        ...(theirs && { '÷ the other build': ratioCell(ours, theirs, CPU) }),
        marks: marksCell(all, ours, ...(theirs ? [theirs] : [])),
      });
    }
  }
} finally {
  for (const generator of generators) await generator.close();
  for (const cluster of clusters.values()) await cluster[Symbol.asyncDispose]();
}
print(rows, { rounds: ROUNDS, seconds: SECONDS });
