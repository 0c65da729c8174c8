import { spawn, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { silentLogger } from '../../src/base/logger.js';
import { connect } from '../../src/client/client.js';
import { loadTopology } from '../../src/config/load.js';
import { freePorts } from '../../src/host/cluster.js';
import { Launcher } from '../../src/host/launcher.js';
import type { SupervisedReplica } from '../../src/host/supervisor.js';
import { checkUsage, hasFlag, numberArgument } from '../arguments.js';
import { print, type Row } from './output.js';

/**
 * `kvorum import --follow` of three databases into three replicas on disk, under BullMQ and scripts with INCR and RPUSH.
 * The rate doubles until the lag after a step exceeds LAG_MS_MAX. A last step, in which `--kill` kills the leader and the
 * importer, ends with Ctrl-C and `--verify`. `--expiring` adds keys whose expiries are spread over 15 minutes.
 */
checkUsage('[--mib 1024] [--seconds 10] [--expiring 1000] [--kill]');

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const EXECUTABLE = fileURLToPath(new URL('../../src/cli/kvorum.cjs', import.meta.url));
const [MIB, SECONDS] = [numberArgument('mib', 1024), numberArgument('seconds', 10)];
const [FIRST_RATE, LAG_MS_MAX, SCRIPT_WRITES] = [2000, 1000, 100];
const SCRIPT = `redis.call('SELECT', ARGV[1] % 3)
for at = 1, ${SCRIPT_WRITES / 2} do redis.call('RPUSH', 'list:' .. at, redis.call('INCR', 'counter:' .. at)) end`;

interface Started {
  readonly child: ChildProcess;
  readonly ended: Promise<unknown>;
}

/** Starts a program, and waits until it prints `text`. */
function start(program: string, args: readonly string[], text: string): Promise<Started> {
  const child = spawn(program, args);
  process.once('exit', () => child.kill('SIGKILL'));
  const ended = once(child, 'close');
  let output = '';
  return new Promise((resolve, reject) => {
    const onData = (chunk: Buffer): void => {
      output += String(chunk);
      if (program === process.execPath) process.stderr.write(`${Math.round(process.uptime())} s: ${String(chunk)}`);
      if (output.includes(text)) resolve({ child, ended });
    };
    for (const stream of [child.stdout, child.stderr]) stream.on('data', onData);
    child.on('close', (code) => {
      if (program !== process.execPath && code !== 0 && code !== null) process.stderr.write(output);
      reject(new Error(`${program} ended with ${code}`));
    });
  });
}

mkdirSync(join(ROOT, '.out'), { recursive: true });
const folder = mkdtempSync(join(ROOT, '.out/follow-'));
process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
const [port = 0, ...ports] = await freePorts(10);
const options = [
  '--bind',
  '127.0.0.1',
  '--save',
  '',
  '--repl-backlog-size',
  '256mb',
  '--repl-diskless-sync-delay',
  '0',
];
const server = await start('redis-server', ['--port', String(port), '--dir', folder, ...options], 'Ready to accept');
const connection = { host: '127.0.0.1', port };
const redis = new Redis(connection);
for (let mib = 0; mib < MIB; mib++) {
  const pairs = Array.from({ length: 1024 }, (_, at) => [`key:${mib}:${at}`, randomBytes(768).toString('base64')]);
  await redis
    .pipeline()
    .select(mib % 3)
    .mset(pairs.flat())
    .select(0)
    .exec();
}
await redis.eval(
  "for at = 1, ARGV[1] do redis.call('SET', 'cache:' .. at, at, 'EX', 1 + at % 900) end",
  0,
  numberArgument('expiring', 1000),
);

const replicas = [0, 1, 2].map((at) => ({
  id: `n${at + 1}`,
  peer: `127.0.0.1:${ports[at * 3]}`,
  http: `127.0.0.1:${ports[at * 3 + 1]}`,
  redis: `127.0.0.1:${ports[at * 3 + 2]}`,
}));
const { topology } = loadTopology({
  text: JSON.stringify({ cluster: 'follow', dataDir: join(folder, 'data'), replicas }),
});
const launcher = new Launcher({ topology, logger: silentLogger });
const supervised = [...launcher.replicas.values()];
const leader = (): SupervisedReplica | undefined =>
  supervised.find(({ roles }) => [...roles.values()].some(({ role }) => role === 'leader'));
await launcher.start();
await launcher.until(() => supervised.every(({ state }) => state === 'ready') && leader() !== undefined);
const nodes = replicas.map(({ http }) => `http://${http}`);
const client = connect({ nodes, timeoutMs: 60_000 });
const importing = (flag: string, text: string): Promise<Started> =>
  start(process.execPath, [EXECUTABLE, 'import', `redis://127.0.0.1:${port}`, '--node', nodes.join(), flag], text);
const queue = new Queue('jobs', { connection });
const worker = new Worker('jobs', () => Promise.resolve(), { connection });

/** Writes at `rate` until `task` ends, and returns the rate that it reached. */
async function writeDuring(rate: number, task: Promise<unknown>): Promise<number> {
  const [startMs, done] = [performance.now(), new AbortController()];
  void task.finally(() => done.abort());
  let scripts = 0;
  while (!done.signal.aborted) {
    const due = Math.min(100, Math.ceil(((performance.now() - startMs) * rate) / 1000 / SCRIPT_WRITES) - scripts);
    await Promise.all([
      ...Array.from({ length: due }, () => redis.eval(SCRIPT, 0, scripts++)),
      queue.add('job', {}),
      sleep(20),
    ]);
  }
  return Math.round((1000 * scripts * SCRIPT_WRITES) / (performance.now() - startMs));
}

const loading = importing('--follow', 'in sync');
await writeDuring(FIRST_RATE, loading);
let importer = await loading;

async function lagMs(): Promise<number> {
  const [startMs, probe] = [performance.now(), String(await redis.incr('probe'))];
  while ((await client.get('probe'))?.value !== probe) {
    if (importer.child.exitCode !== null) throw new Error('the importer has ended');
    await sleep(10);
  }
  return Math.round(performance.now() - startMs);
}

async function lastStep(): Promise<void> {
  if (hasFlag('kill')) {
    await leader()?.kill();
    await lagMs();
    importer.child.kill('SIGKILL');
    importer = await importing('--follow', 'in sync');
  }
  await sleep(1000 * SECONDS);
}

const rows: Row[] = [];
let highestRate = 0;
for (let rate = FIRST_RATE; ; rate *= 2) {
  const [reached, lag] = [await writeDuring(rate, sleep(1000 * SECONDS)), await lagMs()];
  rows.push({ step: 'follow', 'writes/s': reached, 'ms to catch up': lag });
  if (lag <= LAG_MS_MAX) highestRate = reached;
  if (lag > LAG_MS_MAX || reached < rate / 2) break;
}
const lastRate = await writeDuring(Math.max(FIRST_RATE, highestRate / 4), lastStep());
await Promise.all([worker.close(), queue.close()]);
const pausedMs = performance.now();
importer.child.kill('SIGINT');
await importer.ended;
if (importer.child.exitCode !== 0) throw new Error('the importer has failed');
rows.push({ step: 'Ctrl-C', 'writes/s': lastRate, 'ms to catch up': Math.round(performance.now() - pausedMs) });
print(rows, { mib: MIB, seconds: SECONDS, highestRate });
await (
  await importing('--verify', 'equal, 0 differ')
).ended;
client.close();
redis.disconnect();
server.child.kill('SIGKILL');
await launcher.stop();
