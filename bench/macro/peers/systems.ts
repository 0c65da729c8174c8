import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePorts } from '../../../src/host/cluster.js';
import { commitOf } from '../../../src/lab/workload/machine.js';

/** A running three-replica system, reached at the port of its leader. */
export interface RunningSystem {
  readonly port: number;
  /** The leader's HTTP/JSON port; absent for a system without one. */
  readonly httpPort?: number;
  /** The HTTP addresses of Kvorum's replicas; absent for other systems. */
  readonly nodes?: readonly string[];
  /** The Redis ports of all replicas; absent for etcd. */
  readonly redisPorts?: readonly number[];
  /** Finds the ports of the present leader; absent if the leader does not move. */
  leader?(): Promise<Pick<RunningSystem, 'port' | 'httpPort'>>;
  /** The ids of the system's processes. */
  readonly pids: readonly number[];
  stop(): Promise<void>;
  /** After `stop`, starts new processes on the same data and ports. Absent for etcd. */
  startAgain?(): Promise<RunningSystem>;
}

export interface SystemSpec {
  readonly name: string;
  /** The durability of an acknowledged write. */
  readonly promise: string;
  readonly protocol: 'kvorum' | 'redis' | 'etcd';
  /** The command that follows each pipeline of writes and waits for their replication. */
  readonly confirmation?: (connections: number) => string;
  /** The program and the first arguments of Kvorum's command line; absent for other systems. */
  readonly commandLine?: readonly string[];
  /** The installed version; null when the system is not installed. */
  version(): string | null;
  /** `hasLeases` makes Kvorum serve reads under the leader's lease. */
  start(folder: string, hasLeases?: boolean): Promise<RunningSystem>;
}

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url));
/** The command line of the build that this file belongs to. */
export const EXECUTABLE = fileURLToPath(new URL('../../../src/cli/kvorum.cjs', import.meta.url));

function versionOf(program: string, args: string[], pattern: RegExp): string | null {
  const { stdout, error } = spawnSync(program, args, { encoding: 'utf8' });
  return error === undefined ? (pattern.exec(stdout)?.[1] ?? null) : null;
}

export async function reachable(port: number): Promise<void> {
  for (let attempt = 0; attempt < 400; attempt++) {
    const up = await new Promise<boolean>((resolve) => {
      const socket = connect({ port, host: '127.0.0.1' }, () => resolve(true));
      socket.on('error', () => resolve(false)).on('connect', () => socket.destroy());
    });
    if (up) return;
    await new Promise((resolve) => setTimeout(resolve, 25));
  }
  throw new Error(`nothing listens on port ${port}`);
}

/** The children are also killed if this process exits before `stop`. */
export function processesOf(children: readonly ChildProcess[]): Pick<RunningSystem, 'pids' | 'stop'> {
  const kill = (): void => children.forEach((child) => child.kill('SIGKILL'));
  process.once('exit', kill);
  const stop = async (): Promise<void> => {
    await stopAll(children);
    process.off('exit', kill);
  };
  return { pids: children.flatMap(({ pid }) => pid ?? []), stop };
}

async function stopAll(children: readonly ChildProcess[]): Promise<void> {
  const running = children.filter((child) => child.exitCode === null && child.signalCode === null);
  for (const child of running) child.kill('SIGTERM');
  await Promise.all(running.map((child) => once(child, 'exit')));
}

/** Starts Node.js, and shows the end of its stderr only if it fails. */
function spawnQuietly(node: string, args: readonly string[]): ChildProcess {
  const child = spawn(node, args, { stdio: ['ignore', 'ignore', 'pipe'] });
  let stderr = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr = (stderr + text).slice(-4000)));
  return child.on('close', (code) => code !== 0 && process.stderr.write(stderr));
}

interface KvorumOptions {
  /** The command line to start; this build's by default. */
  readonly executable?: string;
  /** The executable of Node.js; that of this process by default. */
  readonly node?: string;
  readonly nodeFlags?: readonly string[];
}

/** Three Kvorum replicas, either as threads of one process (the default of `kvorum start`) or a process each. */
export function kvorum(
  processes: 1 | 3,
  { executable = EXECUTABLE, node = process.execPath, nodeFlags = [] }: KvorumOptions = {},
): SystemSpec {
  return {
    name: processes === 1 ? 'kvorum' : 'kvorum-processes',
    promise: 'fsync on a majority',
    protocol: 'kvorum',
    commandLine: [node, executable],
    version: () => commitOf(ROOT) ?? 'unknown',
    start: async (folder, hasLeases = false) => {
      const ports = await freePorts(9);
      const replicas = [0, 1, 2].map((at) => {
        const [peer, http, redis] = ports.slice(at * 3, at * 3 + 3).map((port) => `127.0.0.1:${port}`);
        return { id: `n${at + 1}`, peer, http, redis };
      });
      const keyspaces = { default: { engine: 'raft', ...(hasLeases && { reads: 'lease' }) } };
      // Release 0.3 needs `raft.leaseReads` beside the option of the keyspace.
      const options = { keyspaces, ...(hasLeases && { raft: { leaseReads: true } }) };
      const file = join(folder, 'topology.yaml');
      writeFileSync(file, JSON.stringify({ cluster: 'bench', dataDir: join(folder, 'data'), replicas, ...options }));
      const which = processes === 1 ? [[]] : replicas.map(({ id }) => ['--replica', id]);
      const leader = async (): Promise<{ port: number; httpPort: number }> => {
        const [httpPort = 0, port = 0] = ports.slice((await kvorumLeader(ports)) * 3 + 1);
        return { port, httpPort };
      };
      const redisPorts = ports.filter((_, at) => at % 3 === 2);
      const nodes = replicas.map(({ http }) => `http://${http}`);
      const launch = async (): Promise<RunningSystem> => {
        const children = which.map((args) => spawnQuietly(node, [...nodeFlags, executable, 'start', file, ...args]));
        const running = processesOf(children);
        return { ...(await leader()), leader, redisPorts, nodes, startAgain: launch, ...running };
      };
      return launch();
    },
  };
}

/** The build of Kvorum in `folder`, which gives it its name. `systemOf` decides how the build runs. */
export function otherKvorum(
  folder: string,
  systemOf = (executable: string): SystemSpec => kvorum(1, { executable }),
): SystemSpec {
  const executable = join(folder, 'dist/src/cli/kvorum.cjs');
  if (!existsSync(executable)) throw new Error(`${folder} is no built checkout: it lacks ${executable}`);
  // An exported tree inside another checkout must not report the commit of that checkout.
  const version = (): string | null =>
    (existsSync(join(folder, '.git')) ? commitOf(folder) : null) ??
    versionOf(process.execPath, [executable, '--version'], /(\d[\d.]+)/);
  return { ...systemOf(executable), name: `kvorum ${basename(folder)}`, version };
}

/** This build on another executable of Node.js, whose version gives it its name. */
export function kvorumOn(node: string): SystemSpec {
  const version = versionOf(node, ['--version'], /^(v\d[\d.]+)/);
  if (version === null) throw new Error(`--node: ${node} is no executable of Node.js`);
  return { ...kvorum(1, { node }), name: `kvorum on Node ${version}` };
}

export async function kvorumLeader(ports: readonly number[]): Promise<number> {
  for (let attempt = 0; attempt < 2400; attempt++) {
    for (let at = 0; at < 3; at++) {
      const status = (await fetch(`http://127.0.0.1:${ports[at * 3 + 1]}/status`)
        .then((response) => response.json())
        .catch(() => null)) as { keyspaces?: { role: string }[] } | null;
      if (status?.keyspaces?.some(({ role }) => role === 'leader') === true) return at;
    }
    await new Promise((resolve) => setTimeout(resolve, 25));
  }
  throw new Error('kvorum has no leader');
}

export const valkey: SystemSpec = {
  ...redisServer('valkey'),
  promise: 'fsync on the primary and one replica (WAITAOF 1 1; serial: WAIT 1)',
  // A replica reports its fsync with the next write or on a timer, so WAITAOF answers a lone client twice a second.
  confirmation: (connections) => (connections === 1 ? 'WAIT 1 0' : 'WAITAOF 1 1 0'),
};

export const redis: SystemSpec = {
  ...redisServer('redis'),
  promise: 'fsync on the primary, memory of one replica (WAIT 1)',
  confirmation: () => 'WAIT 1 0',
};

/** Starts a server with `appendfsync always`: a replica of the port `primary`, or a primary if that is null. */
export function spawnRedis(
  program: string,
  folder: string,
  port: number,
  primary: number | null,
  options: readonly string[] = [],
): ChildProcess {
  const dir = join(folder, `redis-${port}`);
  mkdirSync(dir, { recursive: true });
  const args = ['--port', String(port), '--bind', '127.0.0.1', '--dir', dir, '--save', '', '--appendonly', 'yes'];
  args.push('--appendfsync', 'always', '--repl-diskless-sync-delay', '0', ...options);
  if (primary !== null) args.push('--replicaof', '127.0.0.1', String(primary));
  return spawn(program, args, { stdio: 'ignore' });
}

/** A primary and two replicas, all with `appendfsync always`. */
function redisServer(name: 'redis' | 'valkey'): Omit<SystemSpec, 'promise'> {
  const program = `${name}-server`;
  return {
    name,
    protocol: 'redis',
    version: () => versionOf(program, ['--version'], /v=([\d.]+)/),
    start: async (folder) => {
      const ports = await freePorts(3);
      const [port = 0] = ports;
      const launch = async (): Promise<RunningSystem> => {
        const children = ports.map((each) => spawnRedis(program, folder, each, each === port ? null : port));
        for (const each of ports) await reachable(each);
        await redisReplicated(port);
        return { port, redisPorts: ports, startAgain: launch, ...processesOf(children) };
      };
      return launch();
    },
  };
}

export async function redisReplicated(port: number): Promise<void> {
  for (let attempt = 0; attempt < 400; attempt++) {
    const answer = await new Promise<string>((resolve, reject) => {
      const socket = connect({ port, host: '127.0.0.1' }, () => socket.write('INFO replication\r\n'));
      socket.on('data', (data) => {
        resolve(data.toString());
        socket.destroy();
      });
      socket.on('error', reject);
    });
    if ((answer.match(/state=online/g)?.length ?? 0) === 2) return;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  throw new Error('the replicas of redis are not online');
}

export const etcd: SystemSpec = {
  name: 'etcd',
  promise: 'fsync on a majority',
  protocol: 'etcd',
  version: () => versionOf('etcd', ['--version'], /etcd Version: ([\d.]+)/),
  start: async (folder) => {
    const ports = await freePorts(6);
    const peers = [0, 1, 2].map((at) => `e${at}=http://127.0.0.1:${ports[at * 2]}`).join(',');
    const children = [0, 1, 2].map((at) => {
      const peer = `http://127.0.0.1:${ports[at * 2]}`;
      const client = `http://127.0.0.1:${ports[at * 2 + 1]}`;
      const args = ['--name', `e${at}`, '--data-dir', join(folder, `etcd-${at}`), '--listen-peer-urls', peer];
      args.push(
        '--initial-advertise-peer-urls',
        peer,
        '--listen-client-urls',
        client,
        '--advertise-client-urls',
        client,
      );
      args.push('--initial-cluster', peers, '--initial-cluster-state', 'new', '--log-level', 'error');
      args.push('--quota-backend-bytes', String(8 * 1024 ** 3));
      return spawn('etcd', args, { stdio: 'ignore' });
    });
    for (let at = 0; at < 3; at++) await reachable(ports[at * 2 + 1] ?? 0);
    const port = await etcdLeader(ports);
    return { port, httpPort: port, ...processesOf(children) };
  },
};

/** The client port of the leader, by etcd's JSON gateway. */
async function etcdLeader(ports: readonly number[]): Promise<number> {
  for (let attempt = 0; attempt < 400; attempt++) {
    for (let at = 0; at < 3; at++) {
      const port = ports[at * 2 + 1] ?? 0;
      const status = (await fetch(`http://127.0.0.1:${port}/v3/maintenance/status`, { method: 'POST', body: '{}' })
        .then((response) => response.json())
        .catch(() => null)) as { leader?: string; header?: { member_id: string } } | null;
      if (status?.leader !== undefined && status.leader === status.header?.member_id) return port;
    }
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  throw new Error('etcd has no leader');
}
