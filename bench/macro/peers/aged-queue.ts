// Passes millions of jobs through one queue with a backlog, and compares its speed before and after with that of a new
// queue. Then empties it, and waits for the disk space to come back. Linux only.

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import type { Sample } from '../../../src/lab/workload/meter.js';
import { argument, checkUsage } from '../../arguments.js';
import { writeCheckpoints } from '../checkpoints.js';
import { print, type Row } from '../output.js';
import { anonymousMiB, directoryBytes } from '../processes.js';
import { alternate, looped, ROUND_OPTIONS, warm, type Contender } from '../rounds.js';
import { cpuCell, marksCell, RATE, rateCell, ratioCell } from '../series.js';
import { withSystem } from './selection.js';
import { kvorum, type RunningSystem } from './systems.js';

checkUsage(`[--jobs 10000000] [--backlog 500000] [--types list,zset,stream] ${ROUND_OPTIONS}`);

const JOBS = Number(argument('jobs') ?? 10_000_000);
const BACKLOG = Number(argument('backlog') ?? 500_000);
const TYPES = (argument('types') ?? 'list').split(',');
/** Jobs per command while the queue ages. */
const BATCH = 1000;
const PROBE_PAIRS = 100;
const SPACE_WAIT_MS = 65_000;
const REPLICAS = 3;
const MIB = 1024 * 1024;

type Call = [name: string, ...args: (string | number)[]];

interface QueueType {
  push(key: string, jobs: readonly number[]): Call[];
  /** Removes the `count` oldest jobs, the last of which is `last`. */
  pop(key: string, count: number, last: number): Call;
}

const jobOf = (job: number): string => `{"id":${job},"class":"Mailer","args":["${(job * 2654435761).toString(36)}"]}`;

const QUEUE_TYPES: Readonly<Record<string, QueueType>> = {
  list: { push: (key, jobs) => [['rpush', key, ...jobs.map(jobOf)]], pop: (key, count) => ['lpop', key, count] },
  zset: {
    push: (key, jobs) => [['zadd', key, ...jobs.flatMap((job) => [job, jobOf(job)])]],
    pop: (key, count) => ['zpopmin', key, count],
  },
  stream: {
    push: (key, jobs) => jobs.map((job) => ['xadd', key, `${job}-1`, 'job', jobOf(job)]),
    pop: (key, _count, last) => ['xtrim', key, 'minid', last + 1],
  },
};

class Queue {
  pushed = 0;
  popped = 0;
  readonly #redis: Redis;
  readonly #type: QueueType;
  readonly #key: string;

  constructor(redis: Redis, type: QueueType, key: string) {
    this.#redis = redis;
    this.#type = type;
    this.#key = key;
  }

  push(count: number): Call[] {
    return this.#type.push(
      this.#key,
      Array.from({ length: count }, () => ++this.pushed),
    );
  }

  pop(count: number): Call[] {
    return [this.#type.pop(this.#key, count, (this.popped += count))];
  }

  async send(calls: Call[]): Promise<void> {
    const failed = (await this.#redis.pipeline(calls).exec())?.find(([error]) => error !== null)?.[0];
    if (failed !== undefined && failed !== null) throw failed;
  }

  async fill(): Promise<void> {
    while (this.pushed < BACKLOG) await this.send(this.push(BATCH));
  }

  /** Single pushes and pops, with PROBE_PAIRS of each in flight. */
  probe(pids: readonly number[]): Contender<Sample> {
    return looped(this.#key, { pids }, { lanes: 1, operationsPerCall: PROBE_PAIRS }, () =>
      this.send(Array.from({ length: PROBE_PAIRS }, () => [...this.push(1), ...this.pop(1)]).flat()),
    );
  }
}

async function measure(
  name: string,
  type: QueueType,
  { nodes = [], pids, port }: RunningSystem,
  folder: string,
): Promise<Row> {
  const redis = new Redis({ host: '127.0.0.1', port });
  const sizeOf = (part: string): number => directoryBytes(join(folder, 'data', 'n1', part)) / MIB;
  const aged = new Queue(redis, type, 'aged');
  await aged.fill();
  const peak = { checkpoint: 0, memory: 0 };
  while (aged.popped < JOBS) {
    await aged.send([...aged.push(BATCH), ...aged.pop(BATCH)]);
    if (aged.popped % (50 * BATCH) !== 0) continue;
    peak.checkpoint = Math.max(peak.checkpoint, sizeOf('checkpoint'));
    peak.memory = Math.max(peak.memory, pids.reduce((sum, pid) => sum + anonymousMiB(pid), 0) / REPLICAS);
  }
  const fresh = new Queue(redis, type, 'new');
  await fresh.fill();
  await writeCheckpoints(nodes);
  const probes = [aged.probe(pids), fresh.probe(pids)];
  // Both queues run the same code, so one warm-up serves both.
  const [old, young] = await alternate(probes, await warm(probes.slice(0, 1)));
  if (old === undefined || young === undefined) throw new Error('a queue was not measured');
  for (const queue of [aged, fresh]) {
    while (queue.popped < queue.pushed) await queue.send(queue.pop(Math.min(BATCH, queue.pushed - queue.popped)));
  }
  await sleep(SPACE_WAIT_MS);
  redis.disconnect();
  return {
    type: name,
    'jobs passed': JOBS.toLocaleString('en'),
    'aged jobs/s': rateCell(old),
    'CPU µs': cpuCell(old),
    'aged ÷ new': ratioCell(old, young, RATE),
    'peak memory MiB': Math.round(peak.memory),
    'peak checkpoint MiB': Math.round(peak.checkpoint),
    'emptied: checkpoint MiB': sizeOf('checkpoint').toFixed(1),
    'WAL MiB': Math.round(sizeOf('log')),
    marks: marksCell(old, young),
  };
}

const rows: Row[] = [];
for (const name of TYPES) {
  const type = QUEUE_TYPES[name];
  if (type === undefined) throw new Error(`--types takes ${Object.keys(QUEUE_TYPES).join(', ')}`);
  rows.push(await withSystem(kvorum(1), (running, folder) => measure(name, type, running, folder)));
}
print(rows, { what: 'an aged queue', jobs: JOBS, backlog: BACKLOG });
