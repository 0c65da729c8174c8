import { spawn, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { silentLogger } from '../../src/base/logger.js';
import { connect } from '../../src/client/client.js';
import { loadTopology } from '../../src/config/load.js';
import { freePorts } from '../../src/host/cluster.js';
import { Launcher } from '../../src/host/launcher.js';
import type { SupervisedReplica } from '../../src/host/supervisor.js';
import { until } from '../../test/fixtures/until.js';
import { checkUsage, hasFlag, numberArgument } from '../arguments.js';
import { print, type Row } from './output.js';
import { processorUs } from './processes.js';

/**
 * `kvorum import` of a dump.rdb beside `redis-cli --pipe` of the same data, each into three new replicas on disk, at their leader.
 * redis-server writes the file, and so needs memory for the data. `--kill` adds an import whose leader dies after a third of the keys.
 */
checkUsage('[--mib 1024] [--kill] [--verify]');

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const EXECUTABLE = fileURLToPath(new URL('../../src/cli/kvorum.cjs', import.meta.url));
const MIB = 1024 * 1024;
const BYTES = numberArgument('mib', 1024) * MIB;
const POLL_MS = 100;

mkdirSync(join(ROOT, '.out'), { recursive: true });
const folder = mkdtempSync(join(ROOT, '.out/import-'));
const [commandsFile, rdbFile] = [join(folder, 'commands'), join(folder, 'dump.rdb')];
const TEXT = randomBytes(MIB).toString('base64');

/** The keys are 60 % strings, 20 % expiring strings, 14 % hashes, and 2 % each lists, sets and sorted sets. */
function commandOf(at: number): string[] {
  let taken = at * 7919;
  const text = (length: number): string => {
    taken = (taken + 104_729) % MIB;
    return TEXT.slice(taken, taken + length);
  };
  const each = (count: number, words: (index: number) => string[]): string[] =>
    Array.from({ length: count }, (_, index) => words(index)).flat();
  const [key, share] = [`key:${at}`, at % 100];
  if (share < 60) return ['SET', key, text(256)];
  if (share < 80) return ['SET', key, text(256), 'EX', '86400'];
  if (share < 94) return ['HSET', key, ...each(10, (index) => [`field${index}`, text(40)])];
  if (share < 96) return ['RPUSH', key, ...each(50, () => [text(40)])];
  return share < 98
    ? ['SADD', key, ...each(50, () => [text(20)])]
    : ['ZADD', key, ...each(50, (index) => [String(index), text(20)])];
}

/** Writes commands whose arguments have about BYTES, and returns their number. */
function writeCommands(): number {
  const fd = openSync(commandsFile, 'w');
  let [keys, bytes] = [0, 0];
  while (bytes < BYTES) {
    const commands = Array.from({ length: 1000 }, () => commandOf(keys++));
    for (const words of commands) bytes += words.slice(1).reduce((sum, { length }) => sum + length + 1, 0);
    const encoded = commands.map(
      (words) => `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`,
    );
    writeFileSync(fd, encoded.join(''));
  }
  closeSync(fd);
  return keys;
}

function start(program: string, args: readonly string[], stdin: number | 'ignore' = 'ignore'): ChildProcess {
  const child = spawn(program, args, { stdio: [stdin, 'pipe', 'inherit'] });
  process.once('exit', () => child.kill('SIGKILL'));
  return child;
}

/** Waits for the success of a process, and returns its seconds and its peak resident memory. */
async function finished(child: ChildProcess): Promise<{ readonly seconds: number; readonly peakMiB: number }> {
  const startMs = performance.now();
  let [peakMiB, output] = [0, ''];
  child.stdout?.on('data', (chunk: Buffer) => (output += String(chunk)));
  const timer = setInterval(() => {
    if (child.exitCode !== null) return;
    const peak = /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))?.[1];
    peakMiB = Math.max(peakMiB, Number(peak ?? 0) / 1024);
  }, POLL_MS);
  const [code] = (await once(child, 'close').finally(() => clearInterval(timer))) as [number | null];
  if (code !== 0) throw new Error(`${child.spawnargs.join(' ')} ended with ${code}: ${output.slice(-500)}`);
  return { seconds: (performance.now() - startMs) / 1000, peakMiB };
}

function pipe(port: string): ChildProcess {
  return start('redis-cli', ['-p', port, '--pipe', '--pipe-timeout', '0'], openSync(commandsFile, 'r'));
}

async function writeRdbFile(): Promise<void> {
  const port = String((await freePorts(1))[0]);
  const server = start('redis-server', ['--port', port, '--bind', '127.0.0.1', '--save', '', '--dir', folder]);
  const ended = finished(server);
  await new Promise<void>((resolve) =>
    server.stdout?.on('data', (chunk: Buffer) => String(chunk).includes('Ready to accept') && resolve()),
  );
  await finished(pipe(port));
  await finished(start('redis-cli', ['-p', port, 'SHUTDOWN', 'SAVE']));
  await ended;
}

function leaderOf(replicas: readonly SupervisedReplica[]): SupervisedReplica | undefined {
  return replicas.find(({ roles }) => [...roles.values()].some(({ role }) => role === 'leader'));
}

async function measure(way: 'import' | 'import, leader killed' | 'redis-cli --pipe', keys: number): Promise<Row[]> {
  const [ports, dataDir] = [await freePorts(9), join(folder, 'data')];
  const replicas = [0, 1, 2].map((at) => ({
    id: `n${at + 1}`,
    peer: `127.0.0.1:${ports[at * 3]}`,
    http: `127.0.0.1:${ports[at * 3 + 1]}`,
    redis: `127.0.0.1:${ports[at * 3 + 2]}`,
  }));
  const { topology } = loadTopology({ text: JSON.stringify({ cluster: 'import', dataDir, replicas }) });
  const launcher = new Launcher({ topology, logger: silentLogger });
  const supervised = [...launcher.replicas.values()];
  await launcher.start();
  await launcher.until(() => supervised.every(({ state }) => state === 'ready') && leaderOf(supervised) !== undefined);
  const leader = leaderOf(supervised);
  const nodes = [leader, ...supervised.filter((each) => each !== leader)].map((each) => each?.endpoints?.http ?? '');
  const client = connect({ node: nodes[1] ?? '', timeoutMs: 60_000 });
  const stored = async (): Promise<number> => (await client.status()).keyspaces[0]?.keys ?? 0;
  const importing = (...flags: string[]): ChildProcess =>
    start(process.execPath, [EXECUTABLE, 'import', rdbFile, '--node', nodes.join(), ...flags]);
  const rowOf = async (name: string, child: ChildProcess): Promise<Row> => {
    const [before, ofAll] = [process.cpuUsage(), processorUs(process.pid)];
    const { peakMiB, seconds } = await finished(child);
    const { system, user } = process.cpuUsage(before);
    const processor = {
      'CPU s of the replicas': ((user + system) / 1e6).toFixed(1),
      'of the client': ((processorUs(process.pid) - ofAll - user - system) / 1e6).toFixed(1),
    };
    const rates = {
      'MiB/s': (statSync(rdbFile).size / MIB / seconds).toFixed(1),
      'keys/s': Math.round(keys / seconds),
    };
    return {
      way: name,
      seconds: seconds.toFixed(1),
      ...rates,
      ...processor,
      'peak MiB of the client': Math.round(peakMiB),
    };
  };
  const killLeader = async (): Promise<void> => {
    await until('a third of the import', async () => (await stored()) >= keys / 3, { timeoutMs: 3_600_000 });
    await leaderOf(supervised)?.kill();
  };
  const child = way === 'redis-cli --pipe' ? pipe(leader?.endpoints?.redis?.split(':').at(-1) ?? '') : importing();
  const [row] = await Promise.all([rowOf(way, child), way === 'import, leader killed' ? killLeader() : null]);
  const rows = [
    row,
    ...(hasFlag('verify') && way !== 'redis-cli --pipe' ? [await rowOf('--verify', importing('--verify'))] : []),
  ];
  await until('all keys', async () => (await stored()) === keys);
  await launcher.stop();
  rmSync(dataDir, { recursive: true, force: true });
  return rows;
}

try {
  const keys = writeCommands();
  await writeRdbFile();
  const rows = [...(await measure('import', keys)), ...(await measure('redis-cli --pipe', keys))];
  if (hasFlag('kill')) rows.push(...(await measure('import, leader killed', keys)));
  print(rows, { keys, fileMiB: Math.round(statSync(rdbFile).size / MIB) });
} finally {
  rmSync(folder, { recursive: true, force: true });
}
