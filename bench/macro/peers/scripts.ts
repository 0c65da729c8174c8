// The CPU time of scripts over large data, at one Kvorum replica and one Redis server, both with an fsync for each write.

import { deepStrictEqual } from 'node:assert';
import { spawn, type ChildProcess } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { freePorts } from '../../../src/host/cluster.js';
import { retryUntil } from '../../../test/fixtures/until.js';
import { argument, checkUsage, numberArgument } from '../../arguments.js';
import { OUTPUT } from '../engine-load.js';
import { median, print, type Row } from '../output.js';
import { SCRIPT_LOADS, type ScriptLoad } from './script-loads.js';
import { EXECUTABLE, processesOf, reachable, spawnRedis } from './systems.js';

checkUsage('[--other directory] [--rows pattern] [--rounds 3]');

const ROUNDS = numberArgument('rounds', 3);
const ROWS = new RegExp(argument('rows') ?? '');
const OTHER = argument('other');
/** A server has finished its flushes and merges once it uses less than `cpuMs` within `forMs`. */
const QUIET = { cpuMs: 15, forMs: 300 } as const;

interface Server {
  readonly child: ChildProcess;
  readonly client: Redis;
}

/** The CPU time of all threads. The ticks of /proc/<pid>/stat are too coarse for a script of a few milliseconds. */
function cpuMs({ pid }: ChildProcess): number {
  const of = (thread: string): number =>
    Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10);
  return readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + of(thread) / 1e6, 0);
}

async function start(folder: string, executable: string | null): Promise<Server> {
  const [port = 0, peer] = await freePorts(2);
  const file = join(folder, `${port}.yaml`);
  const replicas = [{ id: 'n1', peer: `127.0.0.1:${peer}`, redis: `127.0.0.1:${port}` }];
  writeFileSync(file, JSON.stringify({ cluster: 'bench', dataDir: join(folder, `${port}`), replicas }));
  const child =
    executable === null
      ? spawnRedis('redis-server', folder, port, null, ['--auto-aof-rewrite-percentage', '0'])
      : spawn(process.execPath, [executable, 'start', file], { stdio: 'ignore' });
  await reachable(port);
  const client = new Redis(port, '127.0.0.1');
  await retryUntil('the newest commands', () => client.sadd('ready', 1));
  return { child, client };
}

async function measure({ child, client }: Server, load: ScriptLoad): Promise<{ ms: number; result: unknown }> {
  await client.flushall();
  await load.fill(client);
  for (let lastMs = -Infinity; cpuMs(child) - lastMs > QUIET.cpuMs; await sleep(QUIET.forMs)) lastMs = cpuMs(child);
  const beforeMs = cpuMs(child);
  const result = await load.run(client);
  return { ms: cpuMs(child) - beforeMs, result };
}

async function rowOf(servers: readonly Server[], load: ScriptLoad): Promise<Row> {
  const times = servers.map((): number[] => []);
  let expected: unknown;
  for (let round = 0; round < ROUNDS; round++) {
    for (const [at, server] of servers.entries()) {
      const { ms, result } = await measure(server, load);
      deepStrictEqual(result, (expected ??= result), load.name);
      times[at]?.push(ms);
    }
  }
  const [redis = 0, ours = 0, other] = times.map(median);
  return {
    script: load.name,
    'Kvorum, CPU ms': ours.toFixed(0),
    'Redis, CPU ms': redis.toFixed(0),
    '÷ Redis': (ours / redis).toFixed(1),
    ...(other !== undefined && { '÷ other': (ours / other).toFixed(2) }),
  };
}

mkdirSync(OUTPUT, { recursive: true });
const folder = mkdtempSync(join(OUTPUT, 'scripts-'));
const servers: Server[] = [];
try {
  const other = OTHER === undefined ? [] : [resolve(OTHER, 'dist/src/cli/kvorum.cjs')];
  for (const executable of [null, EXECUTABLE, ...other]) servers.push(await start(folder, executable));
  const rows: Row[] = [];
  for (const load of SCRIPT_LOADS.filter(({ name }) => ROWS.test(name))) rows.push(await rowOf(servers, load));
  print(rows, { rounds: ROUNDS });
} finally {
  for (const { client } of servers) client.disconnect();
  await processesOf(servers.map(({ child }) => child)).stop();
  rmSync(folder, { recursive: true, force: true });
}
