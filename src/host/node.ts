import { join } from 'node:path';
import { randomBytes } from 'node:crypto';
import type { ReplicaId } from '../base/brand.js';
import { assertDefined } from '../base/assert.js';
import { systemClock, type Clock } from '../base/clock.js';
import { hasLeader } from '../base/engines.js';
import type { KvorumError } from '../base/errors/error.js';
import type { Logger } from '../base/logger.js';
import { createPrng } from '../base/prng.js';
import { systemScheduler } from '../base/scheduler.js';
import { nextTurn, performance } from '../base/timers.js';
import { createHttpServer, type HttpServer } from '../api/http/index.js';
import type { SampleSources } from '../api/http/context.js';
import { createRespServer, type RespServer } from '../api/resp/index.js';
import { RespService } from '../api/resp/service.js';
import { limitReads } from '../commands/read.js';
import type { KvReader } from '../kv/types.js';
import { httpUrl } from '../config/address.js';
import type { ReplicaConfig, Topology } from '../config/topology.js';
import { Journal } from '../observe/journal.js';
import { createMetrics, type Metrics } from '../observe/metrics.js';
import { BlockedCalls, cutOffMsOf } from '../replica/streams/blocking/blocked-calls.js';
import type { PubSub } from '../replica/streams/pubsub/pubsub.js';
import { leaderWaitMsOf } from '../replica/groups/common/parked.js';
import type { Replica } from '../replica/loop/replica.js';
import { redisSettingsOf } from '../config/redis-options.js';
import { SYSTEM_GROUP } from '../replica/control/metadata/records.js';
import { openRepairing, RestartToRepair } from '../replica/control/repair/directory.js';
import type { StorageOptions } from '../storage/disk-storage.js';
import { openMemoryStorage } from '../storage/index.js';
import { exchangeAt } from '../storage/pinned-directory.js';
import type { Storage } from '../storage/storage.js';
import { Certificates } from '../tls/certificates.js';
import { assembleReplica, type AssemblyOptions } from './assembly.js';
import type { GroupRole, RecoverySummary, ReplicaEndpoints } from './messages.js';
import { createLinks, type LinksOptions } from './links.js';
import type { Memtables, FullHeap } from './full-heap.js';
import { heapLimitBytes, oldSpaceBytes } from '../base/heap-limit.js';
import { ClockFile } from './clock-file.js';
import { collectReplicaMetrics } from './collect-metrics.js';
import { checkpointFilesMax, openFilesLimit } from './open-files.js';
import { AdminReset, userOfTopology } from './first-user.js';
import { formatAddress, type NodeRouter } from './node-router.js';
import { NoteFile } from './note-file.js';
import { refuseOlderPeers } from './older-peers.js';
import { drainReplica, handOver } from './shutdown.js';
import type { StandIn } from './stand-in.js';
import { Warnings } from './warnings.js';
import { Sweeper } from '../api/resp/across/sweeper.js';

export interface NodeOptions extends Pick<LinksOptions, 'network'>, Pick<StorageOptions, 'runTuning'> {
  readonly topology: Topology;
  readonly replica: ReplicaId;
  /** The replica's start number, which must increase with every start. */
  readonly incarnation: number;
  /** Number of restarts after a crash, reported as a metric. */
  readonly restarts?: number;
  readonly logger: Logger;
  /** The clock of the replica and its WAL; the system clock by default. */
  readonly clock?: Clock;
  /** The full-heap monitor, given only if the replica has its thread to itself. */
  readonly heap?: FullHeap;
  /** Speaks for the replica during long commands; given only if the replica has its thread to itself. */
  readonly standIn?: StandIn;
  /** Called repeatedly from within a long command or a replay, which block the event loop. */
  onLongWork?(): void;
  onRole?(role: GroupRole): void;
  /** Called once when the replica fails; the caller must then close the node. */
  onFailed?(error: KvorumError): void;
}

/** A running replica with its client protocols, in this thread. */
export interface ReplicaNode {
  readonly id: ReplicaId;
  readonly endpoints: ReplicaEndpoints;
  readonly recovered: RecoverySummary | null;
  /** @internal */
  readonly router: NodeRouter;
  /** @internal */
  readonly replica: Replica;
  /** Shuts down gracefully: fails readiness, hands over leadership, finishes requests, fsyncs and closes. */
  drain(): Promise<void>;
  /** Closes the node immediately; requests in progress fail with `outcome_unknown`. */
  close(): Promise<void>;
}

/** Starts one replica. On failure, closes everything it has opened and rejects with a KvorumError. */
export async function startNode(options: NodeOptions): Promise<ReplicaNode> {
  const journal = new Journal(options.replica, options.clock ?? systemClock);
  for (;;) {
    const closers: (() => Promise<void>)[] = [];
    // A replica meets its peers before it listens, and so may fail before the caller has a node to close.
    let onFailed: NodeOptions['onFailed'];
    try {
      const own = { logger: journal.tee(options.logger), onFailed: (error: KvorumError) => onFailed?.(error) };
      const node = await start({ ...options, ...own }, journal, closers);
      if (node.replica.failure !== null) throw node.replica.failure;
      onFailed = (error) => options.onFailed?.(error);
      return node;
    } catch (error) {
      for (const close of closers.reverse()) await close().catch(() => undefined);
      if (!(error instanceof RestartToRepair)) throw error; // Each such attempt has recorded data to set aside.
    }
  }
}

function configOf({ replica, topology }: NodeOptions): ReplicaConfig {
  return assertDefined(
    topology.replicas.find(({ id }) => id === replica),
    `the topology lists ${replica}`,
  );
}

async function start(options: NodeOptions, journal: Journal, closers: (() => Promise<void>)[]): Promise<ReplicaNode> {
  const { heap, logger, restarts = 0, topology } = options;
  const config = configOf(options);
  const certificates = await openCertificates(topology, config, logger);
  closers.push(async () => certificates?.close());
  await refuseOlderPeers({ ...options, config, certificates });
  const firstUser = await userOfTopology(topology, logger);
  const startMs = performance.now();
  const storage = await openReplicaStorage(options);
  closers.push(() => storage.close());
  const recovered = summarise(storage, performance.now() - startMs);
  if (storage.log.report.tornTail !== null) logger.warn('torn_tail_cut', { ...storage.log.report.tornTail });

  const prng = createPrng(randomBytes(4).readUInt32LE(0));
  const dir = join(topology.dataDir, config.id);
  const link = { ...options, startNumber: options.incarnation, config, storage, certificates };
  const links = createLinks({ ...link, prng: prng.fork('transport') });
  const clockFile = topology.memory ? undefined : new ClockFile(dir, options.clock ?? systemClock);
  closers.push(async () => clockFile?.close());
  const metrics = createMetrics({ replica: config.id });
  closers.push(async () => metrics.close());
  limitReads({ timeMs: topology.limits.commandTimeMs, heapBytes: oldSpaceBytes(), clock: systemClock });
  const assembly = assembleReplica({
    ...serverOptions(options, dir),
    storage,
    links,
    clockMemory: clockFile,
    prng: prng.fork('replica'),
    routing: {
      metrics,
      certificates,
      firstUser,
      heap,
      warnings: {
        get all() {
          return warnings.all;
        },
      },
    },
  });
  closers.push(() => assembly.close());
  const { pubsub, replica, router, space, transport } = assembly;
  const parts = { topology, replica, storage, transport, metrics, logger, space, heap, certificates, restarts };
  const warnings: Warnings = new Warnings({ ...parts, router });
  closers.push(async () => warnings.close());
  heap?.watch(memtablesOf(replica));
  replica.onTimer = (lagMs): void => {
    metrics.onLag(lagMs);
    heap?.checkIfDue();
  };
  collectReplicaMetrics(metrics, {
    ...parts,
    pubsub: transport,
    liveness: () => router.liveness(),
    readiness: () => router.readiness(),
  });
  await replica.start();
  router.updateUsers();
  await replica.admission.firstContact.over;
  await router.clientOrders.followPauses();
  if (replica.failure !== null) throw replica.failure;
  const reset = topology.memory ? null : new AdminReset(dir, router.system?.users ?? null, logger);
  closers.push(async () => reset?.close());
  const http = await startHttp(router, config, topology, logger, { journal, requests: () => metrics.requestTotals() });
  if (http !== null) closers.push(() => http.close());
  const blockedCalls = createBlockedCalls(topology, replica, metrics);
  const { resp, portless } = await startResp(router, config, topology, logger, { blockedCalls, pubsub });
  closers.push(async () => (resp ?? portless)?.close());
  metrics.onListening();
  options.standIn?.standFor({ router, http });
  const moves = new Sweeper(router, systemScheduler, logger);
  const watches = [warnings, space, heap, metrics, certificates, router, reset, moves, portless];
  return new RunningNode({ config, router, replica, http, resp, recovered, topology, clockFile, watches });
}

/**
 * Maximum age of the cached memtable count. Memtables grow only in turns, so without a turn it can only be too high.
 */
const RECOUNT_MS = 1000;

function memtablesOf({ members, stats }: Replica): Memtables {
  const countOf = ({ reader }: { reader: KvReader }): number => reader.changes ?? 0;
  let last = { turns: -1, atMs: 0, count: 0, heapBytes: 0 };
  const measure = (): typeof last => {
    const atMs = performance.now();
    if (stats.turns === last.turns && atMs - last.atMs < RECOUNT_MS) return last;
    last = { turns: stats.turns, atMs, count: 0, heapBytes: 0 };
    for (const member of members.values()) {
      last.count += countOf(member);
      last.heapBytes += member.reader.heapBytes ?? 0;
    }
    return last;
  };
  return {
    count: () => measure().count,
    heapBytes: () => measure().heapBytes,
    write: async () => {
      const all = [...members.values()];
      const first = all.reduce((one, other) => (countOf(other) > countOf(one) ? other : one));
      await first.checkpointNow();
    },
  };
}

/** Heap share that the change history of one keyspace may use. */
const HISTORY_SHARE = 0.02;
/** Heap share that caches may use. */
const CACHE_SHARE = 0.1;

/** The options of the assembly that come from the process: its heap, its files and its supervisor. */
function serverOptions(options: NodeOptions, dir: string): Omit<AssemblyOptions, 'links' | 'prng' | 'storage'> {
  const { heap, logger, replica: self, topology } = options;
  const heapBytes = heapLimitBytes();
  const cacheBytes = Math.min(topology.storage.cacheBytes, Math.floor(heapBytes * CACHE_SHARE));
  return {
    topology: { ...topology, storage: { ...topology.storage, cacheBytes } },
    self,
    disk: topology.memory ? undefined : { dir },
    handOver: (router, group) => void handOver(topology, router, group),
    note: topology.memory ? undefined : new NoteFile(topology, self),
    heapBytes: oldSpaceBytes(),
    onBlocked: (blockedMs) => {
      if (blockedMs > 0) options.onLongWork?.();
      options.standIn?.onBlocked();
    },
    onReplayProgress: () => {
      options.onLongWork?.();
      heap?.checkReplay();
    },
    historyBytes: Math.min(topology.storage.retainBytes, heapBytes * HISTORY_SHARE),
    logger,
    ...(options.clock === undefined ? {} : { clock: options.clock }),
    exchanged: () => exchangeAt(dir),
    onFailed: (error) => options.onFailed?.(error),
    onChanged: (group, status) => {
      if (!hasLeader(status)) return;
      const { role, term, leader } = status;
      logger.info('role_changed', { group, role, term, leader });
      // Leadership of the system group is not reported: it says nothing about where clients write.
      if (group !== SYSTEM_GROUP) options.onRole?.({ group, role, term, leader });
    },
  };
}

function openCertificates(
  topology: Topology,
  { id, peer }: ReplicaConfig,
  logger: Logger,
): Promise<Certificates> | null {
  const { local, replicas, tls } = topology;
  if (tls === undefined) return null;
  const others = replicas.map((replica) => replica.id).filter((other) => other !== id);
  const replica = { id, host: peer.advertise.host, others, sharesFiles: local.length > 1 };
  return Certificates.open(tls, { logger, clock: systemClock, scheduler: systemScheduler, replica });
}

function openReplicaStorage({ clock, topology, replica, logger, runTuning }: NodeOptions): Promise<Storage> {
  const identity = { cluster: topology.cluster, replica };
  if (topology.memory) return openMemoryStorage({ identity });
  const options: StorageOptions = {
    dir: join(topology.dataDir, replica),
    identity,
    layouts: topology.keyspaces,
    segmentBytes: topology.storage.segmentBytes,
    fsync: topology.storage.fsync,
    compresses: topology.storage.compression !== 'none',
    scrubRateBytes: topology.repair.scrubRateBytes,
    checkpointFilesMax: checkpointFilesMax(topology, openFilesLimit()),
    ...(clock === undefined ? {} : { clock }),
    ...(runTuning !== undefined && { runTuning }),
    logger: (event, fields) => logger[event.startsWith('damage_') ? 'warn' : 'info'](event, fields),
  };
  return openRepairing(options, topology, logger);
}

function summarise(storage: Storage, tookMs: number): RecoverySummary {
  const { records, bytes, tornTail } = storage.log.report;
  return { records, bytes, tornBytes: tornTail?.bytes ?? 0, tookMs: Math.round(tookMs) };
}

async function startHttp(
  router: NodeRouter,
  config: ReplicaConfig,
  topology: Topology,
  logger: Logger,
  sampleSources: SampleSources,
): Promise<HttpServer | null> {
  if (config.http === null) return null;
  const { host, port } = config.http.listen;
  const tls = router.certificates?.http ?? null;
  const { allowedHosts, connectionsMax, ui } = topology.api;
  return createHttpServer(router, { host, port, logger, tls, allowedHosts, connectionsMax, ui, sampleSources });
}

function createBlockedCalls({ timing }: Topology, { keepAlive }: Replica, metrics: Metrics): BlockedCalls {
  const cutOffMs = cutOffMsOf(timing);
  const calls = new BlockedCalls({ clock: systemClock, scheduler: systemScheduler, cutOffMs, onProgress: keepAlive });
  metrics.onScrape((sink) => sink.set('kvorum_blocking_commands', calls.size));
  return calls;
}

/** A replica without a Redis port may lead, and so needs a service with the settings by which it sends keyspace events. */
async function startResp(
  router: NodeRouter,
  config: ReplicaConfig,
  topology: Topology,
  logger: Logger,
  shared: { readonly blockedCalls: BlockedCalls; readonly pubsub: PubSub },
): Promise<{ readonly resp: RespServer | null; readonly portless: RespService | null }> {
  const settings = redisSettingsOf(topology.redis);
  if (config.redis === null)
    return { resp: null, portless: new RespService(router, { host: '', port: 0, logger, settings, ...shared }) };
  const { host, port } = config.redis.listen;
  const tls = router.certificates?.redis ?? null;
  const { connectionsMax, redirect: redirects, redisCluster: isCluster, redisStandalone: isStandalone } = topology.api;
  const api = { connectionsMax, redirects, isCluster, isStandalone, leaderWaitMs: leaderWaitMsOf(topology.timing) };
  return {
    resp: await createRespServer(router, { host, port, logger, tls, settings, ...shared, ...api }),
    portless: null,
  };
}

interface Parts {
  readonly clockFile: ClockFile | undefined;
  readonly config: ReplicaConfig;
  readonly router: NodeRouter;
  readonly replica: Replica;
  readonly http: HttpServer | null;
  readonly resp: RespServer | null;
  readonly recovered: RecoverySummary | null;
  readonly topology: Topology;
  readonly watches: readonly ({ close(): void } | null | undefined)[];
}

class RunningNode implements ReplicaNode {
  readonly id: ReplicaId;
  readonly endpoints: ReplicaEndpoints;
  readonly recovered: RecoverySummary | null;
  readonly router: NodeRouter;
  readonly replica: Replica;
  readonly #parts: Parts;
  #closing: Promise<void> | null = null;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.id = parts.config.id;
    this.router = parts.router;
    this.replica = parts.replica;
    this.recovered = parts.recovered;
    this.endpoints = {
      peer: formatAddress(parts.config.peer.listen),
      http: parts.http === null ? null : httpUrl(parts.http.address, parts.topology.tls),
      redis: parts.resp === null ? null : formatAddress(parts.resp.address),
    };
  }

  async drain(): Promise<void> {
    const { http, resp, router, topology } = this.#parts;
    const drainPorts = (): Promise<unknown> => Promise.all([http?.drain(), resp?.drain()]);
    await drainReplica({ topology, router, scheduler: systemScheduler, drainPorts });
    await this.close();
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    const { clockFile, http, resp, replica, watches } = this.#parts;
    this.router.leaving = true;
    this.router.draining = true;
    for (const watch of watches) watch?.close();
    for (const member of replica.members.values()) member.cancelMaintenance();
    const stopped = replica.close(); // Closing fails all pending requests at once.
    await nextTurn(); // Let the error replies be written before their connections close.
    const closed = await Promise.allSettled([http?.close(), resp?.close(), clockFile?.close(), stopped]);
    for (const outcome of closed) if (outcome.status === 'rejected') throw outcome.reason;
  }
}
