import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePorts } from '../../src/host/cluster.js';
import { LoadGenerator } from '../../src/lab/workload/run.js';
import type { WorkloadSettings } from '../../src/lab/workload/settings.js';
import { until } from '../../test/fixtures/until.js';
import { argument, checkUsage } from '../arguments.js';
import { median, print, type Row } from './output.js';
import { directoryBytes, processorUs } from './processes.js';

/**
 * The cost of self-repair in three processes: the rebuild of a wiped replica under load beside a plain copy of its files,
 * and paired runs with and without the scrubber and the comparison of copies.
 */
checkUsage('[--mib 1024] [--engine raft] [--rate 2000] [--rebuilds 3] [--pairs 3] [--seconds 10]');

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const EXECUTABLE = fileURLToPath(new URL('../../src/cli/kvorum.cjs', import.meta.url));
const MIB = 1024 * 1024;
const VALUE_BYTES = 1024;
const KEYS = (Number(argument('mib') ?? 1024) * MIB) / VALUE_BYTES;
const ENGINE = argument('engine') ?? 'raft';
const RATE = Number(argument('rate') ?? 2000);
const SECONDS = Number(argument('seconds') ?? 10);
/** Longer than the delay of the scrubber's first pass. */
const WARM_UP_SECONDS = 6;
const UPDATES = { read: 0, update: 1, insert: 0, scan: 0, readModifyWrite: 0 };

mkdirSync(join(ROOT, '.out'), { recursive: true });
const folder = mkdtempSync(join(ROOT, '.out/repair-'));
const file = join(folder, 'topology.yaml');
const ports = await freePorts(9);
const replicas = [0, 1, 2].map((at) => {
  const [peer, http, redis] = ports.slice(3 * at).map((port) => `127.0.0.1:${port}`);
  return { id: `n${at + 1}`, peer, http, redis };
});
type Replica = (typeof replicas)[number];
const running = new Map<Replica, ChildProcess>();
const generator = new LoadGenerator(1);

function writeTopology(repair: object): void {
  const topology = { cluster: 'repair', dataDir: join(folder, 'data'), replicas, repair };
  const keyspaces = { default: { engine: ENGINE } };
  writeFileSync(file, JSON.stringify({ ...topology, keyspaces, storage: { compression: 'none' } }));
}

/** Resolves when `/readyz` passes. */
async function start(replica: Replica): Promise<void> {
  const child = spawn(process.execPath, [EXECUTABLE, 'start', file, '--replica', replica.id], { stdio: 'ignore' });
  running.set(replica, child);
  await until(
    `the readiness of ${replica.id}`,
    () => {
      if (child.exitCode !== null) throw new Error(`${replica.id} ended with ${child.exitCode}`);
      return isReady(replica);
    },
    { timeoutMs: 600_000 },
  );
}

async function isReady({ http }: Replica): Promise<boolean> {
  const response = await fetch(`http://${http}/readyz`).catch(() => null);
  await response?.arrayBuffer();
  return response?.ok === true;
}

async function end(replica: Replica, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  const child = running.get(replica);
  running.delete(replica);
  if (child?.kill(signal) === true) await once(child, 'exit');
}

function write({ id, redis = '' }: Replica, load: Partial<WorkloadSettings>): ReturnType<LoadGenerator['run']> {
  const settings: WorkloadSettings = {
    driver: 'resp',
    keyspace: null,
    clients: 4,
    pipeline: 50,
    threads: 1,
    rate: null,
    mix: UPDATES,
    distribution: 'uniform',
    keys: KEYS,
    valueBytes: { min: VALUE_BYTES, max: VALUE_BYTES },
    seed: 1,
    warmUpSeconds: 0,
    timeoutMs: 60_000,
    waitReplicas: 0,
    operations: null,
    seconds: null,
    ...load,
  };
  return generator.run(settings, [{ host: '127.0.0.1', port: Number(redis.split(':')[1]), name: id }]);
}

/** The seconds that `cp` and `sync` take for a stopped replica's directory. */
function copySeconds(directory: string): number {
  const copy = join(folder, 'copy');
  execFileSync('sync', ['-f', folder]);
  const startMs = performance.now();
  execFileSync('cp', ['-r', '--reflink=never', directory, copy]);
  execFileSync('sync', ['-f', copy]);
  const seconds = (performance.now() - startMs) / 1000;
  rmSync(copy, { recursive: true });
  return seconds;
}

async function rebuild(victim: Replica, client: Replica): Promise<Row> {
  const directory = join(folder, 'data', victim.id);
  await end(victim, 'SIGKILL');
  const [bytes, copy] = [directoryBytes(directory), copySeconds(directory)];
  rmSync(directory, { recursive: true });
  const startMs = performance.now();
  const progress = { seconds: 0, isOver: false };
  const rebuilt = start(victim).finally(() => {
    Object.assign(progress, { seconds: (performance.now() - startMs) / 1000, isOver: true });
  });
  const rates: number[] = [];
  let failed = 0;
  while (!progress.isOver) {
    const { errors, operationsPerSecond } = await write(client, { rate: RATE, seconds: 1, seed: rates.length + 2 });
    rates.push(operationsPerSecond);
    failed += errors.reduce((sum, { count }) => sum + count, 0);
  }
  await rebuilt;
  return {
    replica: victim.id,
    'files MiB': Math.round(bytes / MIB),
    'copy s': copy.toFixed(1),
    'rebuild s': progress.seconds.toFixed(1),
    ratio: (progress.seconds / copy).toFixed(1),
    'writes/s': Math.round(median(rates)),
    failed,
  };
}

/** Restarts the cluster with these repair options, and measures the writes and their CPU time in all replicas. */
async function measure(client: Replica, repair: object): Promise<{ readonly rate: number; readonly us: number }> {
  await Promise.all(replicas.map((replica) => end(replica, 'SIGTERM')));
  writeTopology(repair);
  await Promise.all(replicas.map(start));
  await write(client, { seconds: WARM_UP_SECONDS });
  const cpuUs = (): number => [...running.values()].reduce((sum, { pid = 0 }) => sum + processorUs(pid), 0);
  const beforeUs = cpuUs();
  const { operationsPerSecond: rate } = await write(client, { seconds: SECONDS });
  return { rate: Math.round(rate), us: Math.round((cpuUs() - beforeUs) / (rate * SECONDS)) };
}

try {
  const [first] = replicas as [Replica];
  writeTopology({});
  await Promise.all(replicas.map(start));
  await write(first, { keys: 0, mix: { ...UPDATES, update: 0, insert: 1 }, operations: KEYS });
  const rebuilds: Row[] = [];
  for (let count = 0; count < Number(argument('rebuilds') ?? 3); count++)
    rebuilds.push(await rebuild(replicas[(count + 1) % 3] as Replica, replicas[count % 3] as Replica));
  print(rebuilds, { what: 'rebuild', engine: ENGINE, keys: KEYS, rate: RATE });
  const pairs: Row[] = [];
  for (let count = 0; count < Number(argument('pairs') ?? 3); count++) {
    // The order alternates, so that a drift of the machine favours neither side.
    const early = count % 2 === 0 ? null : await measure(first, {});
    const off = await measure(first, { scrubRateBytes: 0 });
    const on = early ?? (await measure(first, {}));
    const ratio = (on.rate / off.rate).toFixed(2);
    pairs.push({
      'off: writes/s': off.rate,
      'on: writes/s': on.rate,
      ratio,
      'off: CPU µs': off.us,
      'on: CPU µs': on.us,
    });
  }
  print(pairs, { what: 'scrubber', engine: ENGINE, keys: KEYS });
} finally {
  await generator.close();
  await Promise.all(replicas.map((replica) => end(replica, 'SIGKILL')));
  rmSync(folder, { recursive: true, force: true });
}
