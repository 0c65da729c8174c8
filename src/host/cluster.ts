// First, since the imports of a bundle may fail.
import { checkNotBundled } from './not-bundled.js';
import { createServer, type AddressInfo } from 'node:net';
import { silentLogger, type Logger } from '../base/logger.js';
import { replicaId } from '../base/brand.js';
import { embeddedClock } from '../base/clock.js';
import { KvorumError } from '../base/errors/error.js';
import { runningClock } from '../base/running-clock.js';
import { systemScheduler } from '../base/scheduler.js';
import { connect, type KvorumClient } from '../client/client.js';
import { checkOptions } from '../client/options.js';
import { loadTopology } from '../config/load.js';
import type { Topology } from '../config/topology.js';
import { clientFiles } from '../tls/client-files.js';
import type { ReplicaNode } from './node.js';
import { checkRunsHere } from './runs-here.js';

export interface CreateClusterOptions {
  /** Number of replicas, 3 by default; an odd number. */
  readonly replicas?: number;
  /** Directory for the data. Without one, all data is in memory. */
  readonly dataDir?: string;
  /** A custom topology, used instead of one generated from `replicas` and `dataDir`. Its local replicas are started. */
  readonly topology?: Topology;
  readonly logger?: Logger;
}

/** Replicas running in this thread, for tests and for embedding. */
export interface Cluster extends AsyncDisposable {
  readonly topology: Topology;
  readonly nodes: readonly ReplicaNode[];
  /**
   * Returns the leader of the default keyspace, as reported by a majority of the running nodes, waiting for an election
   * if needed. Rejects with `no_leader` after ten seconds without a leader.
   */
  leader(): Promise<ReplicaNode>;
  /** Returns a client of `node`, or without an argument a client that fails over between all nodes. */
  client(node?: ReplicaNode): KvorumClient;
  close(): Promise<void>;
}

/** Timeout of `Cluster.leader()`. */
const LEADER_WAIT_MS = 10_000;
const POLL_MS = 5;

/**
 * Starts a cluster in this thread. Every replica has its own sockets, data directory and peer links, as in production.
 */
export async function createCluster(options: CreateClusterOptions = {}): Promise<Cluster> {
  checkOptions('createCluster', options, ['replicas', 'dataDir', 'topology', 'logger']);
  checkNotBundled();
  const topology = options.topology ?? (await makeTopology(options));
  checkRunsHere(topology);
  // The server is imported lazily, so that programs which only use the client load neither it nor a native addon.
  const { startNode } = await import('./node.js');
  const logger = options.logger ?? silentLogger;
  const machine = embeddedClock();
  const incarnation = Math.floor(machine.wallMs());
  const isWhole = topology.local.length === topology.replicas.length;
  // Remote replicas do not pause with this thread.
  const clock = isWhole ? runningClock(topology.timing.heartbeatMs, machine) : machine;
  const starting = topology.local.map((replica) => startNode({ topology, replica, incarnation, logger, clock }));
  const started = await Promise.allSettled(starting);
  const nodes = started.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
  const failed = started.find((result) => result.status === 'rejected');
  const close = async (): Promise<void> => {
    await Promise.all(nodes.map((node) => node.close()));
  };
  if (failed !== undefined) {
    await close();
    throw failed.reason;
  }
  return {
    topology,
    nodes,
    leader: () => leaderOf(nodes),
    client: (node) => clientOf(topology, nodes, node),
    close,
    [Symbol.asyncDispose]: close,
  };
}

function clientOf(topology: Topology, nodes: readonly ReplicaNode[], node: ReplicaNode | undefined): KvorumClient {
  const tls = clientFiles(topology);
  if (node !== undefined) return connect({ node: node.endpoints.http ?? '', ...tls });
  return connect({ nodes: nodes.flatMap(({ endpoints }) => endpoints.http ?? []), ...tls });
}

function leaderOf(nodes: readonly ReplicaNode[]): Promise<ReplicaNode> {
  if (nodes.some(({ router }) => !router.defaultKeyspace.can.order)) {
    const detail = 'The default keyspace has no leader: every node takes writes';
    return Promise.reject(new KvorumError('unsupported_by_engine', detail));
  }
  return new Promise((resolve, reject) => {
    let waitedMs = 0;
    const stop = systemScheduler.every(POLL_MS, () => {
      waitedMs += POLL_MS;
      const leader = namedLeader(nodes);
      if (leader === undefined && waitedMs < LEADER_WAIT_MS) return;
      stop();
      if (leader === undefined) reject(new KvorumError('no_leader', `No leader within ${LEADER_WAIT_MS / 1000} s`));
      else resolve(leader);
    });
  });
}

/** Finds the leader named by a majority of the running nodes, since a closed or isolated node keeps a stale view. */
function namedLeader(nodes: readonly ReplicaNode[]): ReplicaNode | undefined {
  const running = nodes.filter(({ router }) => !router.leaving);
  const named = running.map(({ router: { defaultKeyspace } }) => {
    return (defaultKeyspace.partitions?.groups[0] ?? defaultKeyspace).leader()?.id;
  });
  return running.find(({ id }) => named.filter((other) => other === id).length > running.length / 2);
}

async function makeTopology({ replicas = 3, dataDir }: CreateClusterOptions): Promise<Topology> {
  const ports = await freePorts(replicas * 3);
  const address = (replica: number, which: number): string => `127.0.0.1:${ports[replica * 3 + which] ?? 0}`;
  const text = JSON.stringify({
    cluster: 'embedded',
    ...(dataDir === undefined ? { memory: true } : { dataDir }),
    replicas: Array.from({ length: replicas }, (_, at) => ({
      id: replicaId(`n${at + 1}`),
      peer: address(at, 0),
      http: address(at, 1),
      redis: address(at, 2),
    })),
    keyspaces: { default: { engine: 'raft' } },
  });
  return loadTopology({ text }).topology;
}

/** Finds `count` free ports on the loopback interface. */
export async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer());
  await Promise.all(
    servers.map((server) => new Promise<void>((resolve) => server.listen(0, '127.0.0.1', () => resolve()))),
  );
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  return ports;
}
