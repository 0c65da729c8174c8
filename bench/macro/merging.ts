// The cost of merging, on three replicas in one process. Each part prints a table, and has clusters of its own.

import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { spawnTopology, type SpawnedCluster } from '../../src/lab/report/cluster.js';
import type { MeteredRun } from '../../src/lab/workload/meter.js';
import { LoadGenerator } from '../../src/lab/workload/run.js';
import type { Endpoint, WorkloadSettings } from '../../src/lab/workload/settings.js';
import { resolveTarget } from '../../src/lab/workload/targets.js';
import { argument, checkUsage, numberArgument } from '../arguments.js';
import { writeCheckpoints } from './checkpoints.js';
import { endpointsOf, OUTPUT, settingsOf, SHAPES } from './engine-load.js';
import { print, type Row } from './output.js';
import { alternate, generated, ROUND_OPTIONS, ROUNDS, SECONDS, warm, type Contender } from './rounds.js';
import { cpuCell, latencyCell, marksCell, RATE, rateCell, ratioCell, type Series } from './series.js';

checkUsage(
  `[--only rates,latency,size,plain] [--engine lww] [--count 1000000] [--other directory of a build] ${ROUND_OPTIONS}`,
);

const MERGING = { engine: argument('engine') ?? 'lww', conflicts: 'merge' };
const COUNT = numberArgument('count', 1_000_000);
const [SERIAL, , PIPELINED] = SHAPES;
/** `<score>` is a random number, so nearly every SADD adds a member. */
const COMMANDS = {
  SET: 'SET string:<key> <value>',
  INCR: 'INCR counter:<key>',
  HSET: 'HSET hash:<key> field <value>',
  SADD: 'SADD set:<key> <score>',
} as const;
const ROUND_TRIPS_MS = [0, 40, 200];
const MEMBERS_PER_CALL = 500;
/** The stored size is read until it is this small, or the time is over. */
const SHRINKING = { bytes: 8192, limitMs: 40_000, pollMs: 1000 } as const;

type Shape = (typeof SHAPES)[number];

const generator = new LoadGenerator(1);

function start(keyspace: object, roundTripMs = 0, build?: string): Promise<SpawnedCluster> {
  const topology = {
    cluster: 'merging',
    replicas: ['eu', 'us', 'ap'].map((region, at) => ({ id: `n${at + 1}`, region })),
    keyspaces: { default: keyspace },
    network: { regionDelayMs: [roundTripMs / 2, roundTripMs / 2] },
    timing: { electionTimeoutMs: [2000, 4000], diskStallMs: 10_000, requestTimeoutMs: 15_000 },
  };
  return spawnTopology(JSON.stringify(topology), {
    delays: roundTripMs > 0,
    parent: OUTPUT,
    ...(build !== undefined && { executable: resolve(build, 'dist/src/cli/kvorum.cjs') }),
  });
}

function loadOf(command: string, shape: Shape): WorkloadSettings {
  const driver = new URL(`./peers/resp-driver.js?${new URLSearchParams({ command }).toString()}`, import.meta.url);
  return { ...settingsOf('default', shape, 0, SECONDS), driver: driver.href };
}

function contender(name: string, cluster: SpawnedCluster, command: string, shape: Shape): Contender<MeteredRun> {
  const endpoints = (): Promise<readonly Endpoint[]> => endpointsOf(cluster.nodes, 'default');
  const servers = { pids: [cluster.pid], checkpoint: () => writeCheckpoints(cluster.nodes) };
  return generated(name, generator, servers, loadOf(command, shape), endpoints);
}

/** Measures rates, and compares each with the first. */
async function compare(subject: string, contenders: readonly Contender<MeteredRun>[]): Promise<Row[]> {
  const all = await alternate(contenders, await warm(contenders));
  const first = all[0] as Series;
  return all.map((series) => ({
    [subject]: series.name,
    'per second': rateCell(series),
    ...(all.length > 1 && { [`÷ ${first.name}`]: series === first ? '' : ratioCell(series, first, RATE) }),
    'CPU µs': cpuCell(series),
    marks: marksCell(series),
  }));
}

async function rates(): Promise<Row[]> {
  await using cluster = await start(MERGING);
  const contenders = Object.entries(COMMANDS).map(([name, command]) => contender(name, cluster, command, PIPELINED));
  return await compare('command', contenders);
}

async function plain(): Promise<Row[]> {
  const other = argument('other');
  await using theirs = other === undefined ? null : await start({ engine: 'lww' }, 0, other);
  await using ours = await start({ engine: 'lww' });
  return await compare('SET in plain lww', [
    ...(theirs === null ? [] : [contender('other build', theirs, COMMANDS.SET, PIPELINED)]),
    contender('this build', ours, COMMANDS.SET, PIPELINED),
  ]);
}

async function latency(): Promise<Row[]> {
  const rows: Row[] = [];
  for (const roundTripMs of ROUND_TRIPS_MS) {
    await using cluster = await start(MERGING, roundTripMs);
    const name = `${roundTripMs} ms`;
    const cold = await warm([contender(name, cluster, COMMANDS.INCR, PIPELINED)]);
    for (const series of await alternate([contender(name, cluster, COMMANDS.INCR, SERIAL)], cold, SECONDS / 2)) {
      rows.push({
        'round trip between regions': name,
        'INCR, p50': latencyCell(series, 'p50Us'),
        p99: latencyCell(series, 'p99Us'),
        marks: marksCell(series),
      });
    }
  }
  return rows;
}

/** The size of the largest replica's checkpoint. Opening a backup flushes the memtables, so that it holds everything. */
async function storedBytes({ nodes }: SpawnedCluster): Promise<number> {
  const sizes = nodes.map(async (node) => {
    const backup = await fetch(`${node}/admin/backup?keyspace=default&collections=true`);
    if (!backup.ok) throw new Error(await backup.text());
    await backup.body?.cancel();
    const metrics = await (await fetch(`${node}/metrics`)).text();
    return Number(/^kvorum_checkpoint_bytes\{.*keyspace="default".*\} (\d+)/m.exec(metrics)?.[1]);
  });
  return Math.max(...(await Promise.all(sizes)));
}

async function sizeRow(after: string, cluster: SpawnedCluster, limitMs: number): Promise<Row> {
  const startMs = performance.now();
  let bytes = await storedBytes(cluster);
  while (bytes > SHRINKING.bytes && performance.now() - startMs < limitMs) {
    await sleep(SHRINKING.pollMs);
    bytes = await storedBytes(cluster);
  }
  const seconds = Math.round((performance.now() - startMs) / 1000);
  return { after, 'checkpoint, KiB': (bytes / 1024).toFixed(1), 'seconds later': seconds };
}

async function changeMembers(redis: Redis, command: 'sadd' | 'srem'): Promise<void> {
  for (let first = 0; first < COUNT; first += MEMBERS_PER_CALL) {
    const members = Array.from({ length: Math.min(MEMBERS_PER_CALL, COUNT - first) }, (_, at) => `user:${first + at}`);
    if ((await redis[command]('members', members)) !== members.length) throw new Error(`${command} missed a member`);
  }
}

async function size(): Promise<Row[]> {
  await using cluster = await start({ ...MERGING, reads: 'all' });
  const target = { nodes: cluster.nodes, topology: null, protocol: 'resp', keyspace: 'default' } as const;
  const { endpoints } = await resolveTarget({ ...target, leaderOnly: false });
  const redis = new Redis(endpoints[0]?.port ?? 0, '127.0.0.1');
  const count = COUNT.toLocaleString('en');
  try {
    await generator.load({ ...loadOf('INCR counter', PIPELINED), keys: COUNT }, endpoints);
    const total = await redis.get('counter');
    if (Number(total) !== COUNT) throw new Error(`The counter is ${total} after ${COUNT} increments`);
    const rows = [await sizeRow(`${count} increments of one key, at all replicas`, cluster, SHRINKING.limitMs)];
    // One member stays, because removing the last one would drop the whole key with its metadata.
    await redis.sadd('members', 'stays');
    await changeMembers(redis, 'sadd');
    rows.push(await sizeRow(`adding ${count} members to a set`, cluster, 0));
    await changeMembers(redis, 'srem');
    return [...rows, await sizeRow('removing them', cluster, SHRINKING.limitMs)];
  } finally {
    redis.disconnect();
  }
}

const PARTS = new Map(Object.entries({ rates, plain, latency, size }));
try {
  for (const name of argument('only')?.split(',') ?? PARTS.keys()) {
    const part = PARTS.get(name);
    if (part === undefined) throw new Error(`There is no part ${name}: use ${[...PARTS.keys()].join(', ')}`);
    print(await part(), { part: name, engine: MERGING.engine, rounds: ROUNDS, seconds: SECONDS });
  }
} finally {
  await generator.close();
}
