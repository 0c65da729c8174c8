import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parse } from 'yaml';
import { KvorumError } from '../../base/errors/error.js';
import { systemScheduler } from '../../base/scheduler.js';
import { connect, type TlsOptions } from '../../client/client.js';
import { freePorts } from '../../host/cluster.js';
import { hasLeaders, resolveTarget } from '../workload/targets.js';

const EXECUTABLE = fileURLToPath(new URL('../../cli/kvorum.cjs', import.meta.url));
const START_TIMEOUT_MS = 60_000;
const STOP_TIMEOUT_MS = 15_000;
const LEADER_TIMEOUT_MS = 30_000;
const LEADER_POLL_MS = 50;
/** Attempts to start a cluster. Another process may take a chosen port before the cluster binds it. */
const PORT_TRIES = 3;

/** A cluster started for a report, with its own ports and a temporary directory. */
export interface SpawnedCluster extends AsyncDisposable {
  /** The replicas' HTTP addresses, in topology order. */
  readonly nodes: readonly string[];
  /** The id of the host process that runs all replicas. */
  readonly pid: number;
}

interface TopologyFile {
  readonly replicas: readonly Readonly<Record<string, unknown>>[];
  readonly [option: string]: unknown;
}

/** Relocates a topology to other ports and another data directory. `delays: false` drops its injected delays. */
function movedTopology(
  yaml: string,
  directory: string,
  ports: readonly number[],
  { delays }: { readonly delays: boolean },
): TopologyFile {
  const { network, ...file } = parse(yaml) as TopologyFile;
  const replicas = file.replicas.map(({ delayMs, id, region }, at) => {
    const [peer, http, redis] = ports.slice(at * 3, at * 3 + 3).map((port) => `127.0.0.1:${port}`);
    const kept = {
      ...(region === undefined ? {} : { region }),
      ...(delayMs === undefined || !delays ? {} : { delayMs }),
    };
    return { id, peer, http, redis, ...kept };
  });
  return { ...file, ...(delays && network !== undefined && { network }), dataDir: join(directory, 'data'), replicas };
}

export interface SpawnOptions {
  readonly delays: boolean;
  /** Parent of the cluster's directory. The system's temporary directory is often tmpfs, where fsync is free. */
  readonly parent: string;
  /** Client TLS options, with absolute paths, for a topology that has `tls`. */
  readonly tls?: TlsOptions;
  /** The path of another build's `kvorum.cjs`; defaults to this build's. */
  readonly executable?: string;
  /** Returns ports that are currently free. */
  readonly choosePorts?: (count: number) => Promise<readonly number[]>;
}

/** Runs `kvorum start` in a child process, and resolves once all replicas are ready and all groups have leaders. */
export async function spawnCluster(file: string, options: SpawnOptions): Promise<SpawnedCluster> {
  return spawnTopology(readTopology(file), options);
}

/** Like `spawnCluster`, for the text of a topology. */
export async function spawnTopology(yaml: string, options: SpawnOptions): Promise<SpawnedCluster> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await spawnOnce(yaml, options);
    } catch (error) {
      if (attempt === PORT_TRIES || !(error as Error).message.includes('address_in_use')) throw error;
    }
  }
}

async function spawnOnce(yaml: string, options: SpawnOptions): Promise<SpawnedCluster> {
  const directory = mkdtempSync(resolve(options.parent, '.cluster-'));
  const { replicas } = parse(yaml) as TopologyFile;
  const ports = await (options.choosePorts ?? freePorts)(replicas.length * 3);
  const moved = join(directory, 'topology.json');
  writeFileSync(moved, JSON.stringify(movedTopology(yaml, directory, ports, options)));
  const args = [options.executable ?? EXECUTABLE, 'start', moved, '-o', 'json'];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  const remove = (): void => rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  // Clean up even if this process exits early.
  const kill = (): void => {
    child.kill('SIGKILL');
    remove();
  };
  process.once('exit', kill);
  const stop = async (): Promise<void> => {
    await ended(child);
    process.off('exit', kill);
    remove();
  };
  const { tls = null } = options;
  const scheme = tls === null ? 'http' : 'https';
  const nodes = replicas.map((_, at) => `${scheme}://127.0.0.1:${ports[at * 3 + 1]}`);
  try {
    await listening(child);
    await led(nodes, tls);
  } catch (error) {
    await stop();
    throw error;
  }
  return { nodes, pid: child.pid ?? 0, [Symbol.asyncDispose]: stop };
}

/** The bytes that the replicas at these HTTP addresses have sent to their peers. */
export async function sentPeerBytes(nodes: readonly string[]): Promise<number> {
  const pages = await Promise.all(nodes.map(async (node) => (await fetch(`${node}/metrics`)).text()));
  const counters = pages.join('\n').matchAll(/^kvorum_peer_bytes_total\{.*direction="sent".*\} (\d+)/gm);
  return [...counters].reduce((sum, [, bytes]) => sum + Number(bytes), 0);
}

function readTopology(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch (error) {
    throw new KvorumError('usage', `${file} cannot be read: ${(error as Error).message}`, { cause: error });
  }
}

/** Waits for the child to print its endpoints, which it does once all servers listen. */
async function listening(child: ChildProcess): Promise<void> {
  let stderr = '';
  child.stderr?.setEncoding('utf8').on('data', (text: string) => (stderr = (stderr + text).slice(-4000)));
  await new Promise<void>((resolve, reject) => {
    const fail = (why: string): void =>
      reject(new KvorumError('internal', `The cluster did not start: ${why}\n${stderr}`));
    const cancel = systemScheduler.after(START_TIMEOUT_MS, () =>
      fail(`it was not ready within ${START_TIMEOUT_MS} ms`),
    );
    // Use `close`, because `exit` may fire before stderr is drained.
    child.once('close', (code, signal) => {
      cancel();
      fail(`the process exited with ${code ?? signal}`);
    });
    child.stdout?.once('data', () => {
      cancel();
      resolve();
    });
  });
}

/** Waits until every leader-based keyspace has a leader. The first epoch takes longer on a slow network. */
async function led(nodes: readonly string[], tls: TlsOptions | null): Promise<void> {
  const request = { nodes, tls, topology: null, protocol: 'http', keyspace: null, leaderOnly: false } as const;
  for (let waitedMs = 0; waitedMs < LEADER_TIMEOUT_MS; waitedMs += LEADER_POLL_MS) {
    const { keyspaces } = await resolveTarget(request);
    const isLed = keyspaces.every((each) => each.leader !== null || each.partitions > 1 || !hasLeaders(each));
    if (isLed && (await Promise.all(nodes.map((node) => isReady(node, tls)))).every(Boolean)) return;
    await new Promise<void>((resolve) => void systemScheduler.after(LEADER_POLL_MS, resolve));
  }
  throw new KvorumError('no_leader', `The report's cluster has no leader after ${LEADER_TIMEOUT_MS} ms`);
}

/** True if the replica is ready, which also requires a leader for each partition. */
async function isReady(node: string, tls: TlsOptions | null): Promise<boolean> {
  using client = connect({ node, ...(tls !== null && { tls }) });
  return (await client.health()).ready;
}

async function ended(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exit = once(child, 'exit');
  child.kill('SIGTERM');
  const cancel = systemScheduler.after(STOP_TIMEOUT_MS, () => child.kill('SIGKILL'));
  await exit;
  cancel();
}
