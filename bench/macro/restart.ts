import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { connect } from '../../src/client/client.js';
import { freePorts } from '../../src/host/cluster.js';
import { LoadGenerator } from '../../src/lab/workload/run.js';
import type { WorkloadSettings } from '../../src/lab/workload/settings.js';
import { until } from '../../test/fixtures/until.js';
import { argument, checkUsage } from '../arguments.js';
import { addKeys, hasCheckpoint } from './keys-on-disk.js';
import { print, type Row } from './output.js';
import { processorUs } from './processes.js';

/**
 * The cost of millions of keys: memory while keys of all parts of the keyspace are written, and a restart after kill -9, until every replica
 * listens and a linearizable read is answered. The keys are put into the checkpoints of stopped replicas.
 * `--folder`: keeps the data there; a later call with the same last number goes on with it.
 */
const [keyCounts = '1000000'] = checkUsage(
  '[key counts such as 1000000,5000000] [--replicas 3] [--engine raft] [--value 256] [--seconds 10] ' +
    '[--restarts 3] [--folder <directory>]',
);

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const EXECUTABLE = fileURLToPath(new URL('../../src/cli/kvorum.cjs', import.meta.url));
const STEPS = keyCounts.split(',').map(Number);
const REPLICAS = Number(argument('replicas') ?? 3);
const VALUE_BYTES = Number(argument('value') ?? 256);
const SECONDS = Number(argument('seconds') ?? 10);
const RESTARTS = Number(argument('restarts') ?? 3);
const ENGINE = argument('engine') ?? 'raft';
const MIB = 1024 * 1024;
/** Written over the protocol: a replica's first checkpoint names its group's members. */
const FIRST_KEYS = 10_000;

const folder = argument('folder') ?? mkdtempSync(join(mkdirOf(join(ROOT, '.out')), 'restart-'));
const file = join(mkdirOf(folder), 'topology.yaml');
const isNew = !existsSync(file);
const ports = isNew ? await freePorts(3 * REPLICAS) : [];
const replicas = isNew
  ? Array.from({ length: REPLICAS }, (_, at) => ({
      id: `n${at + 1}`,
      peer: `127.0.0.1:${ports[at * 3]}`,
      http: `127.0.0.1:${ports[at * 3 + 1]}`,
      redis: `127.0.0.1:${ports[at * 3 + 2]}`,
    }))
  : (JSON.parse(readFileSync(file, 'utf8')) as { replicas: { id: string; http: string; redis: string }[] }).replicas;
const [{ http, redis } = { http: '', redis: '' }] = replicas;
const directories = replicas.map(({ id }) => join(folder, 'data', id));

function mkdirOf(path: string): string {
  mkdirSync(path, { recursive: true });
  return path;
}

function writeTopology(storage: object): void {
  const keyspaces = { default: { engine: ENGINE } };
  writeFileSync(file, JSON.stringify({ cluster: 'restart', dataDir: `${folder}/data`, replicas, keyspaces, storage }));
}

async function start(): Promise<ChildProcess> {
  const child = spawn(process.execPath, [EXECUTABLE, 'start', file], { stdio: ['ignore', 'pipe', 'ignore'] });
  process.once('exit', () => child.kill('SIGKILL'));
  await new Promise<void>((resolve, reject) => {
    createInterface({ input: child.stdout }).on('line', (line) => {
      if (/^ready (in|after)/.test(line)) resolve();
    });
    child.on('exit', (code) => reject(new Error(`ended with ${code}`)));
  });
  return child;
}

async function end(child: ChildProcess, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  const exited = once(child, 'exit');
  child.kill(signal);
  await exited;
}

/** Updates and inserts, with keys from everywhere, so that each checkpoint touches most of the file. */
async function write(keys: number, amount: Pick<WorkloadSettings, 'operations' | 'seconds'>): Promise<number> {
  const generator = new LoadGenerator(1);
  const settings: WorkloadSettings = {
    driver: 'resp',
    keyspace: null,
    clients: 4,
    pipeline: 250,
    threads: 1,
    rate: null,
    mix: { read: 0, update: keys === 0 ? 0 : 0.9, insert: keys === 0 ? 1 : 0.1, scan: 0, readModifyWrite: 0 },
    distribution: 'uniform',
    keys,
    valueBytes: { min: VALUE_BYTES, max: VALUE_BYTES },
    seed: 1,
    warmUpSeconds: 0,
    timeoutMs: 60_000,
    waitReplicas: 0,
    ...amount,
  };
  const [host = '', port] = redis.split(':');
  const { errors, operationsPerSecond } = await generator.run(settings, [{ host, port: Number(port), name: 'n1' }]);
  await generator.close();
  if (errors[0] !== undefined) process.stderr.write(`${errors[0].example}\n`);
  return Math.round(operationsPerSecond);
}

async function makeFirstCheckpoints(): Promise<void> {
  writeTopology({ checkpointBytes: 65_536 });
  const child = await start();
  await write(0, { operations: FIRST_KEYS, seconds: null });
  await until('the checkpoints', () => directories.every(hasCheckpoint), { timeoutMs: 600_000 });
  await end(child, 'SIGTERM');
  writeTopology({});
}

/** The first replica's heap, and the process' resident memory with file pages counted apart. */
async function memory(pid: number): Promise<Row> {
  const metrics = await (await fetch(`http://${http}/metrics`)).text();
  const heap = Number(/^kvorum_heap_bytes\{[^}]*kind="used"[^}]*\} (\S+)/m.exec(metrics)?.[1]);
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  const [own = 0, files = 0] = ['RssAnon', 'RssFile'].map((name) =>
    Math.round(Number(new RegExp(`${name}:\\s+(\\d+)`).exec(status)?.[1]) / 1024),
  );
  return { 'heap MiB': Math.round(heap / MIB), 'resident MiB': own, 'of files MiB': files };
}

async function restart(keys: number): Promise<Row> {
  const startMs = performance.now();
  const child = await start();
  const readyMs = performance.now() - startMs;
  const last = await connect({ node: `http://${http}` }).get(`key:${String(keys - 1).padStart(12, '0')}`);
  const row = {
    'ready ms': Math.round(readyMs),
    'answer ms': Math.round(performance.now() - startMs),
    'processor ms': Math.round(processorUs(child.pid ?? 0) / 1000),
    'last key': last === null ? 'LOST' : 'there',
    ...(await memory(child.pid ?? 0)),
  };
  await end(child, 'SIGKILL');
  return row;
}

const settings = { replicas: REPLICAS, engine: ENGINE, valueBytes: VALUE_BYTES };
try {
  if (isNew) await makeFirstCheckpoints();
  const rows: Row[] = [];
  let before = isNew ? FIRST_KEYS : (STEPS.at(-1) ?? 0);
  for (const keys of isNew ? STEPS : STEPS.slice(-1)) {
    for (const directory of directories) await addKeys(directory, before, keys, VALUE_BYTES);
    before = keys;
    const child = await start();
    const rest = await memory(child.pid ?? 0);
    const writes = SECONDS === 0 ? 0 : await write(keys, { operations: null, seconds: SECONDS });
    const busy = await memory(child.pid ?? 0);
    rows.push(
      { keys, when: 'at rest', ...rest, 'writes/s': 0 },
      { keys, when: 'after writes', ...busy, 'writes/s': writes },
    );
    await end(child, 'SIGKILL');
  }
  print(rows, { what: 'memory', ...settings });
  const restarts: Row[] = [];
  for (let count = 0; count < RESTARTS; count++) restarts.push(await restart(before));
  print(restarts, { what: 'restart', keys: before, ...settings });
} finally {
  if (argument('folder') === undefined) rmSync(folder, { recursive: true, force: true });
}
