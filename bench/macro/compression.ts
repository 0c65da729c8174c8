import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { freePorts } from '../../src/host/cluster.js';
import { sentPeerBytes } from '../../src/lab/report/cluster.js';
import { argument } from './engine-load.js';
import { median, print, type Row } from './output.js';
import { processorUs } from './processes.js';

/**
 * The savings and cost of `storage.compression`: three replicas in one process, a keyspace with the engine raft, clients that write new keys
 * with the Redis protocol. `node dist/bench/macro/compression.js [--rounds 3]`
 */
const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const EXECUTABLE = fileURLToPath(new URL('../../src/cli/kvorum.cjs', import.meta.url));
const ROUNDS = Number(argument('rounds') ?? 3);
const CONNECTIONS = 8;
const PIPELINE = 8;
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
  { name: '256-byte JSON', writes: 8000, values: Array.from({ length: 200 }, () => json(256)) },
  { name: '4 KiB JSON', writes: 4800, values: Array.from({ length: 200 }, () => json(4096)) },
  { name: '4 KiB random', writes: 4800, values: Array.from({ length: 200 }, () => noise(4096)) },
] as const;

async function start(topology: string): Promise<ChildProcess> {
  const child = spawn(process.execPath, [EXECUTABLE, 'start', topology], { stdio: ['ignore', 'pipe', 'inherit'] });
  await new Promise<void>((resolve, reject) => {
    createInterface({ input: child.stdout }).on('line', (line) => {
      if (line.startsWith('ready ')) resolve();
    });
    child.on('exit', (code) => reject(new Error(`ended with ${code}`)));
  });
  return child;
}

/** Writes keys of its own, always PIPELINE in flight. */
function write(socket: Socket, name: string, writes: number, values: readonly Buffer[]): Promise<void> {
  let [sent, answered] = [0, 0];
  const put = (): void => {
    const key = `${name}:${sent}`;
    const value = values[sent++ % values.length] ?? Buffer.alloc(0);
    socket.write(`*3\r\n$3\r\nSET\r\n$${key.length}\r\n${key}\r\n$${value.length}\r\n`);
    socket.write(value);
    socket.write('\r\n');
  };
  return new Promise((resolve, reject) => {
    const lines = createInterface({ input: socket }).on('line', (line) => {
      // A busy machine elects another leader now and then.
      if (line.startsWith('-')) setTimeout(put, 100);
      else if (++answered === writes) {
        lines.close();
        resolve();
      } else if (sent < writes) put();
    });
    socket.on('error', reject).on('close', () => reject(new Error('the replica has closed the connection')));
    for (let at = 0; at < PIPELINE; at++) put();
  });
}

function bytesBelow(folder: string): number {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return files.reduce((sum, { name, parentPath }) => sum + statSync(join(parentPath, name)).size, 0);
}

interface Result {
  readonly processorUs: number;
  readonly sent: number;
  readonly log: number;
}

async function measure(compression: string, { values, writes }: (typeof WORKLOADS)[number]): Promise<Result> {
  const ports = await freePorts(9);
  mkdirSync(join(ROOT, '.out'), { recursive: true });
  const folder = mkdtempSync(join(ROOT, '.out/compression-'));
  const file = join(folder, 'topology.yaml');
  const replicas = [0, 1, 2].map((at) => {
    const [peer, http, redis] = ports.slice(at * 3).map((port) => `127.0.0.1:${port}`);
    return { id: `n${at + 1}`, peer, http, redis };
  });
  // Nothing is cut from the log: its size is what was written.
  const storage = { compression, retainBytes: 2 ** 30, checkpointBytes: 2 ** 30 };
  const dataDir = join(folder, 'data');
  writeFileSync(file, JSON.stringify({ cluster: 'compression', dataDir, storage, replicas }));
  const child = await start(file);
  try {
    const https = [1, 4, 7].map((at) => ports[at] ?? 0);
    for (const port of https) while (!(await fetch(`http://127.0.0.1:${port}/readyz`)).ok) await sleep(100);
    const sockets = Array.from({ length: CONNECTIONS }, (_, at) => connect(ports[2 + 3 * (at % 3)] ?? 0, '127.0.0.1'));
    const each = writes / CONNECTIONS;
    await Promise.all(sockets.map((socket, at) => write(socket, `warm${at}`, each / 4, values)));
    const pid = child.pid ?? 0;
    const logs = ['n1', 'n2', 'n3'].map((id) => join(dataDir, id, 'log'));
    const before = [processorUs(pid), await sentPeerBytes(https.map((port) => `http://127.0.0.1:${port}`))] as const;
    await Promise.all(sockets.map((socket, at) => write(socket, `key${at}`, each, values)));
    const after = [processorUs(pid), await sentPeerBytes(https.map((port) => `http://127.0.0.1:${port}`))] as const;
    for (const socket of sockets) socket.destroy();
    child.kill('SIGTERM'); // The log is trimmed to what was written.
    await once(child, 'exit');
    return {
      processorUs: (after[0] - before[0]) / writes,
      sent: (after[1] - before[1]) / writes,
      log: logs.reduce((sum, path) => sum + bytesBelow(path), 0) / (1.25 * writes),
    };
  } finally {
    child.kill('SIGKILL');
    rmSync(folder, { recursive: true, force: true });
  }
}

const rows: Row[] = [];
for (const workload of WORKLOADS) {
  const results: Record<string, Result[]> = { none: [], snappy: [] };
  // In turns, so that other work on the machine meets both.
  for (let round = 0; round < ROUNDS; round++) {
    for (const [compression, list] of Object.entries(results)) list.push(await measure(compression, workload));
  }
  for (const [compression, list] of Object.entries(results)) {
    const of = (key: keyof Result): number => median(list.map((result) => result[key]));
    rows.push({
      values: workload.name,
      compression,
      'processor time per write': `${of('processorUs').toFixed(0)} µs`,
      'bytes sent between replicas': Math.round(of('sent')),
      'bytes in the three logs': Math.round(of('log')),
    });
  }
}
print(rows, { what: 'compression', rounds: ROUNDS, connections: CONNECTIONS, pipeline: PIPELINE });
