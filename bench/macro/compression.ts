import { Redis } from 'ioredis';
import { sentPeerBytes, spawnTopology, type SpawnedCluster } from '../../src/lab/report/cluster.js';
import type { Sample } from '../../src/lab/workload/meter.js';
import { checkUsage } from '../arguments.js';
import { endpointsOf, OUTPUT, serversOf } from './engine-load.js';
import { print, type Row } from './output.js';
import { writtenBytes } from './processes.js';
import { alternate, looped, ROUND_OPTIONS, ROUNDS, warm, type Contender } from './rounds.js';
import { cpuCell, marksCell } from './series.js';

/**
 * The savings and cost of `storage.compression`: three replicas in one process, a keyspace with the engine raft, and a client that
 * writes with the Redis protocol.
 */
checkUsage(ROUND_OPTIONS);

const IN_FLIGHT = 64;
const KEYS = 10_000;
/** The count of a warm-up with large values, which follows a whole one with small values. */
const WARM_UP_WRITES_LARGE = 20_000;
const WORDS =
  'order customer status pending shipped address street city country amount price currency email phone'.split(' ');

let state = 1;
function random(below: number): number {
  state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
  return Math.floor((state / 2 ** 32) * below);
}

/** As web shops and logs write them: names that repeat, numbers that do not. */
function json(bytes: number): Buffer {
  const items: object[] = [];
  const word = (): string => WORDS[random(WORDS.length)] ?? '';
  while (JSON.stringify(items).length < bytes) {
    const created = new Date(1.7e12 + random(1e10)).toISOString();
    items.push({ id: random(1e9).toString(36), name: `${word()} ${word()}`, price: random(1e5) / 100, created });
  }
  return Buffer.from(JSON.stringify(items)).subarray(0, bytes);
}

const noise = (bytes: number): Buffer => Buffer.from(Array.from({ length: bytes }, () => random(256)));

const WORKLOADS = [
  { name: '256-byte JSON', values: Array.from({ length: 200 }, () => json(256)), warmUpOperations: undefined },
  { name: '4 KiB JSON', values: Array.from({ length: 200 }, () => json(4096)), warmUpOperations: WARM_UP_WRITES_LARGE },
  {
    name: '4 KiB random',
    values: Array.from({ length: 200 }, () => noise(4096)),
    warmUpOperations: WARM_UP_WRITES_LARGE,
  },
] as const;

interface Traffic extends Sample {
  readonly sentBytes: number;
  readonly diskBytes: number;
}

function start(compression: string): Promise<SpawnedCluster> {
  const replicas = ['n1', 'n2', 'n3'].map((id) => ({ id }));
  const topology = { cluster: 'compression', storage: { compression }, replicas };
  return spawnTopology(JSON.stringify(topology), { delays: false, parent: OUTPUT });
}

function contenderOf(
  name: string,
  cluster: SpawnedCluster,
  { values, warmUpOperations }: (typeof WORKLOADS)[number],
): Contender<Traffic> {
  const servers = { ...serversOf(cluster, 'default'), warmUpOperations };
  let next = 0;
  return {
    ...servers,
    name,
    run: async (seconds) => {
      const [leader] = await endpointsOf(cluster.nodes, 'default');
      const redis = new Redis(leader?.port ?? 0, '127.0.0.1');
      const write = (): Promise<unknown> => redis.set(`key:${++next % KEYS}`, values[random(values.length)] ?? '');
      const [sent, written] = [await sentPeerBytes(cluster.nodes), writtenBytes(cluster.pid)];
      const sample = await looped(name, servers, { lanes: IN_FLIGHT }, write)
        .run(seconds)
        .finally(() => redis.disconnect());
      return {
        ...sample,
        sentBytes: (await sentPeerBytes(cluster.nodes)) - sent,
        diskBytes: writtenBytes(cluster.pid) - written,
      };
    },
  };
}

await using none = await start('none');
await using snappy = await start('snappy');
const rows: Row[] = [];
for (const workload of WORKLOADS) {
  const contenders = Object.entries({ none, snappy }).map(([name, cluster]) => contenderOf(name, cluster, workload));
  for (const series of await alternate(contenders, await warm(contenders))) {
    const total = (field: 'operations' | 'sentBytes' | 'diskBytes'): number =>
      series.samples.reduce((sum, sample) => sum + sample[field], 0);
    rows.push({
      values: workload.name,
      compression: series.name,
      'sent between replicas, B': Math.round(total('sentBytes') / total('operations')),
      'written to disk, B': Math.round(total('diskBytes') / total('operations')),
      'CPU µs': cpuCell(series),
      marks: marksCell(series),
    });
  }
}
print(rows, { what: 'compression', rounds: ROUNDS, inFlight: IN_FLIGHT });
