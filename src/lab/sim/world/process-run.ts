import type { GroupId } from '../../../base/brand.js';
import type { Dot } from '../../../base/dot.js';
import type { KvorumError } from '../../../base/errors/error.js';
import { silentLogger } from '../../../base/logger.js';
import { createPrng, type Prng } from '../../../base/prng.js';
import type { Release } from '../../../base/releases.js';
import { votes } from '../../../cluster/placement.js';
import { delaysOf } from '../../../config/region-delays.js';
import type { Topology } from '../../../config/topology.js';
import type { OriginBatch } from '../../../engines/leaderless/types.js';
import type { Discarded } from '../../../engines/semisync/events.js';
import type { EngineMessage } from '../../../engines/messages.js';
import type { Entry } from '../../../engines/raft/messages.js';
import { assembleReplica, type AssemblyOptions } from '../../../host/assembly.js';
import type { Command } from '../../../kv/types.js';
import { openRepairing } from '../../../replica/control/repair/directory.js';
import type { AnyMember } from '../../../replica/groups/any-member.js';
import type { Replica } from '../../../replica/loop/replica.js';
import type { Keyspace } from '../../../replica/router.js';
import type { SystemControl } from '../../../replica/system-control.js';
import { SYSTEM_GROUP } from '../../../replica/control/metadata/records.js';
import type { SpaceLeft } from '../../../storage/disk-limits.js';
import { openStorage, type StorageOptions } from '../../../storage/disk-storage.js';
import type { FileSystem } from '../../../storage/file-system.js';
import type { RepairRecord } from '../../../storage/repair-record.js';
import { TINY_TUNING } from '../../../storage/runs/index.js';
import type { CheckpointMark, Storage } from '../../../storage/storage.js';
import { writerIdAt } from '../../../storage/writer-identity.js';
import { createDelayedTransport } from '../../../transport/delayed.js';
import type { Transport } from '../../../transport/transport.js';
import { bareKeyspace } from './bare-keyspace.js';
import { ONLY_GROUP } from './group-names.js';
import type { Machine } from './machine.js';
import { createLinks } from './network/links.js';
import type { Network } from './network/network.js';
import { isCheckerReading, type CheckedDisk } from './damaged-reads.js';
import { ObservedCheckpoint } from './observed-checkpoint.js';
import type { Knobs, LeaderlessOptions } from './options.js';
import { Relaying, serve, type Served } from './served.js';
import { TINY_SYNC_TUNING } from '../../../replica/sync-tuning.js';

/** The number of zero bytes that the WAL preallocates. */
const PREALLOCATE_BYTES = 2048;
const DIRECTORY_ID_WORDS = 4;
/** The pace of worlds with the knob `paced`, which a few clients exceed. */
const SLOW_PACE = { batchMs: 5, writesMin: 2 };

export interface DirectoryOptions extends CheckedDisk {
  readonly topology: Topology;
  readonly knobs: Knobs;
  readonly machine: Machine;
  readonly runId: number;
  readonly prng: Prng;
  readonly fs: FileSystem;
  readonly dir: string;
  /** Measures a small disk. */
  readonly measure?: () => SpaceLeft;
  readonly self: Replica['self'];
  onCheckpoint(group: GroupId, mark: CheckpointMark, installed: boolean, digest?: number): void;
  onCheckpointFound(group: GroupId, mark: CheckpointMark): void;
}

export interface ProcessRunOptions extends DirectoryOptions {
  readonly leaderless?: LeaderlessOptions;
  readonly network: Network;
  /** The release whose peer protocol and highest feature level the replica offers. */
  readonly release: Release;
  onOpened(storage: Pick<Storage, 'folder' | 'log' | 'repair'>): void;
  onRepair(record: RepairRecord): void;
  onSetAside(group: GroupId): void;
  onFailed(error: KvorumError): void;
  onMessage(group: GroupId, message: EngineMessage): void;
  onReceived(group: GroupId, message: EngineMessage): void;
  onApplied(group: GroupId, entry: Entry): void;
  onDiscarded(group: GroupId, discarded: Discarded): void;
  onDelivered(group: GroupId, batch: OriginBatch): void;
  onExecuted(group: GroupId, dot: Dot, commands: readonly Command[], nowMs: number, stepMs: number): void;
  /** Called once the replica has its members, before it starts. */
  onReplica(replica: Replica): void;
}

/** One run of a process: the parts that src/host assembles, on a simulated machine. */
export interface ProcessRun {
  readonly replica: Replica;
  readonly transport: Transport;
  readonly member: AnyMember;
  readonly keyspace: Keyspace;
  /** The control interface of the system group; null if the replica has none. */
  readonly system: SystemControl | null;
  readonly served: Served;
}

/** Opens the data directory, recovers and starts. Rejects as openStorage does. */
export async function startRun(options: ProcessRunOptions): Promise<ProcessRun> {
  const { dir, knobs, leaderless, machine, measure, prng, release, runId, self, topology } = options;
  const storage = await openDirectory(options);
  options.onOpened(storage);
  if (topology.repair.auto) observeRepair(storage, options);
  const transport = createLinks({
    ...options,
    prng: prng.fork('links'),
    folder: storage.folder,
    protocol: release.protocol,
    statesLayouts: knobs.asServer === true,
    tunnels: knobs.tunnels === true,
  });
  const relaying = new Relaying();
  const assembly = assembleReplica({
    topology: { ...topology, local: [self] },
    self,
    storage,
    links: withDelay(options, transport),
    disk: measure && { dir, measure },
    routing: idMinters(options),
    ...configurationOf(options),
    prng: prng.fork('replica'),
    logger: silentLogger,
    clock: machine.clock,
    clockMemory: machine.clockMemory,
    note: machine.note,
    scheduler: machine.schedulerOf(runId),
    engineLimits: knobs.engineLimits,
    syncTuning: TINY_SYNC_TUNING,
    sharedPace: knobs.paced === true ? SLOW_PACE : undefined,
    supportedLevel: release.level,
    heapBytes: knobs.heapBytes,
    flushListedMax: 16, // A few keys make a large flush.
    ...(leaderless === undefined ? {} : { leaderlessLimits: leaderless.limits }),
    onFailed: (error) => options.onFailed(error),
    onApplied: (group, entry) => options.onApplied(group, entry),
    onDiscarded: (group, discarded) => options.onDiscarded(group, discarded),
    onDelivered: (group, batch) => options.onDelivered(group, batch),
    onExecuted: (...event) => options.onExecuted(...event),
    onReplica: (replica) => {
      relaying.observe(replica);
      options.onReplica(replica);
    },
  });
  const { replica, router } = assembly;
  const served = serve(options, assembly, storage, relaying);
  const keyspace = isBare(options) ? bareKeyspace(options, replica, storage) : router.defaultKeyspace;
  await replica.start();
  const member = replica.member(groupShown(topology));
  return { replica, transport, member, keyspace, system: router.system ?? null, served };
}

/** Whether the world is a single group of a plan without the knob `asServer`, which has no more than that group needs. */
function isBare({ knobs, topology }: ProcessRunOptions): boolean {
  return knobs.asServer !== true && !isRouted(topology);
}

/** The parts of a server that the replica runs: all, unless its plan predates them. */
function configurationOf(options: ProcessRunOptions): Pick<AssemblyOptions, 'quiesces' | 'without'> {
  const { knobs } = options;
  const bare = isBare(options);
  const addressExchange = knobs.asServer !== true && knobs.exchangesAddresses !== true;
  return { quiesces: !bare || knobs.quiesces === true, without: { systemGroup: bare, pubsub: bare, addressExchange } };
}

/** Replaces the router's random ids by ids that follow from the run. */
function idMinters({ runId, self }: ProcessRunOptions): NonNullable<AssemblyOptions['routing']> {
  let sessions = 0;
  const loadIds = createPrng(runId).fork(self);
  return { mintClientId: () => `${self} ${runId} ${++sessions}`, mintLoadId: () => loadIds.uint32() + 1 };
}

function observeRepair(storage: Storage, observer: Pick<ProcessRunOptions, 'onRepair' | 'onSetAside'>): void {
  const [recordRepair, setAside] = [storage.recordRepair.bind(storage), storage.setAside.bind(storage)];
  storage.recordRepair = (record) => {
    recordRepair(record);
    observer.onRepair(record);
  };
  storage.setAside = (group) => {
    setAside(group);
    observer.onSetAside(group);
  };
}

/** Whether the world has several groups, or self-repair, so that replicas may have to forward requests. */
function isRouted({ keyspaces, repair }: Topology): boolean {
  return repair.auto || keyspaces.some(({ placement }) => placement !== undefined);
}

/** The group that `SimProcess.member` refers to: the keyspace's only group, or else the system group. */
export function groupShown(topology: Topology): GroupId {
  return isRouted(topology) && votes(topology) ? SYSTEM_GROUP : ONLY_GROUP;
}

/** Wraps the transport in the topology's injected delay, as src/host does. */
function withDelay({ runId, machine, prng, self, topology }: ProcessRunOptions, transport: Transport): Transport {
  const rangeMs = delaysOf(topology, self);
  if (rangeMs === null) return transport;
  const seed = prng.fork('delays').uint32();
  return createDelayedTransport(transport, {
    self,
    rangeMs,
    seed,
    clock: machine.clock,
    scheduler: machine.schedulerOf(runId),
  });
}

/** Opens and recovers the data directory without starting a replica. */
export function openDirectory(options: DirectoryOptions): Promise<Storage> {
  const { topology, knobs, machine, runId, fs, dir, prng, self } = options;
  const scheduler = machine.schedulerOf(runId);
  const storage: StorageOptions = {
    dir,
    identity: { cluster: topology.cluster, replica: self },
    segmentBytes: topology.storage.segmentBytes,
    fsync: topology.storage.fsync,
    ...(knobs.asServer === true && {
      layouts: topology.keyspaces,
      compresses: topology.storage.compression !== 'none',
    }),
    fs,
    ...(options.measure !== undefined && { measure: options.measure }),
    clock: machine.clock,
    scheduler,
    preallocateBytes: PREALLOCATE_BYTES,
    mintDirectoryId: () => newDirectoryId(prng),
    mintWriterId: () => writerIdAt(machine.clock.wallMs(), prng.uint32()),
    runTuning: TINY_TUNING,
    hidesDamage: () => {
      if (isCheckerReading()) return true;
      machine.settle(); // Damage is reported in a microtask, which must precede the turn that repeats the read.
      return false;
    },
    wrapCheckpoint: (store, group) =>
      new ObservedCheckpoint(store, createPrng(runId).fork(`${self} ${group}`), {
        onWritten: (mark, installed, digest) => options.onCheckpoint(group, mark, installed, digest),
        checkCorruption: (message) => options.checkCorruption(message),
        onFound: (mark) => options.onCheckpointFound(group, mark),
      }),
  };
  if (!topology.repair.auto) return openStorage(storage);
  const { scrubRateBytes } = topology.repair;
  return openRepairing({ ...storage, scrubRateBytes, scheduler: machine.settling(scheduler) }, topology, silentLogger);
}

function newDirectoryId(prng: Prng): string {
  let name = '';
  for (let word = 0; word < DIRECTORY_ID_WORDS; word++) name += prng.uint32().toString(16).padStart(8, '0');
  return name;
}
