import { groupId, type GroupId } from '../../../base/brand.js';
import type { Dot } from '../../../base/dot.js';
import type { KvorumError } from '../../../base/errors/error.js';
import { silentLogger } from '../../../base/logger.js';
import { createPrng, type Prng } from '../../../base/prng.js';
import { RELEASE_0_6, type Release } from '../../../base/releases.js';
import { votes } from '../../../cluster/placement.js';
import { delaysOf } from '../../../config/region-delays.js';
import type { Topology } from '../../../config/topology.js';
import type { OriginBatch } from '../../../engines/leaderless/types.js';
import type { Discarded } from '../../../engines/semisync/events.js';
import type { EngineMessage } from '../../../engines/messages.js';
import type { Entry } from '../../../engines/raft/messages.js';
import type { Command } from '../../../kv/types.js';
import { openRepairing } from '../../../replica/control/repair/directory.js';
import type { AnyMember } from '../../../replica/groups/any-member.js';
import { LeaderlessKeyspace } from '../../../replica/groups/leaderless/keyspace.js';
import { RaftKeyspace } from '../../../replica/groups/raft/keyspace.js';
import { SemisyncKeyspace } from '../../../replica/groups/semisync/keyspace.js';
import { Replica } from '../../../replica/loop/replica.js';
import type { Keyspace } from '../../../replica/router.js';
import type { SystemControl } from '../../../replica/system-control.js';
import { SYSTEM_GROUP } from '../../../replica/control/system/records.js';
import type { SpaceLeft } from '../../../storage/disk-limits.js';
import { openStorage, type StorageOptions } from '../../../storage/disk-storage.js';
import type { FileSystem } from '../../../storage/file-system.js';
import type { RepairRecord } from '../../../storage/repair-record.js';
import { TINY_TUNING } from '../../../storage/runs/index.js';
import type { CheckpointMark, Storage } from '../../../storage/storage.js';
import { incarnationAt } from '../../../storage/writer-identity.js';
import { createDelayedTransport } from '../../../transport/delayed.js';
import type { Transport } from '../../../transport/transport.js';
import { monitorOf, watchDisk } from './disk/monitor.js';
import type { Machine } from './machine.js';
import { createLinks } from './network/links.js';
import type { Network } from './network/network.js';
import { isCheckerReading, type CheckedDisk } from './damaged-reads.js';
import { ObservedCheckpoint } from './observed-checkpoint.js';
import type { Knobs, LeaderlessOptions } from './options.js';
import { placedKeyspaces, replicasOf, withPubSub, type Served } from './served.js';
import { TINY_SYNC_TUNING } from '../../../replica/sync-tuning.js';

/** The only group of a world without placed partitions. */
const GROUP = groupId('default', 0);
/** The number of zero bytes that the WAL preallocates. */
const PREALLOCATE_BYTES = 2048;
const DIRECTORY_ID_WORDS = 4;
/** The pace of worlds with the knob `paced`, which a few clients exceed. */
const SLOW_PACE = { batchMs: 5, writesMin: 2 };

export interface DirectoryOptions extends CheckedDisk {
  readonly topology: Topology;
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
  readonly knobs: Knobs;
  readonly leaderless?: LeaderlessOptions;
  readonly semisync: boolean;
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
  onExecuted(group: GroupId, dot: Dot, commands: readonly Command[], nowMs: number): void;
  /** Called once the replica has its members, before it starts. */
  onReplica(replica: Replica): void;
}

/** One run of a process: the parts that src/host assembles, on a simulated machine. */
export interface ProcessRun {
  readonly replica: Replica;
  readonly transport: Transport;
  readonly member: AnyMember;
  readonly keyspace: Keyspace;
  /** The control interface of the system group; null unless partitions are placed. */
  readonly system: SystemControl | null;
  /** The replica's keyspaces and clock; null unless partitions are placed. */
  readonly served: Served | null;
}

/** Opens the data directory, recovers and starts. Rejects as openStorage does. */
export async function startRun(options: ProcessRunOptions): Promise<ProcessRun> {
  const { topology, machine, runId, prng, network, self, leaderless } = options;
  const storage = await openDirectory(options);
  options.onOpened(storage);
  if (topology.repair.auto) observeRepair(storage, options);
  const { folder } = storage;
  const transport = createLinks({
    self,
    topology,
    network,
    machine,
    runId,
    prng: prng.fork('links'),
    folder,
    protocol: options.release.protocol,
    onMessage: (group, message) => options.onMessage(group, message),
    onReceived: (group, message) => options.onReceived(group, message),
  });
  const scheduler = machine.schedulerOf(runId);
  const space = monitorOf(options, storage);
  const delayed = withDelay(options, space?.reportOver(transport) ?? transport);
  const replica = new Replica({
    topology: { ...topology, local: [self] },
    self,
    storage,
    transport: delayed,
    ...(isRouted(topology) && { wrapLinks: (links: Transport) => withPubSub(options, links) }),
    disks: space?.rooms,
    prng: prng.fork('replica'),
    logger: silentLogger,
    clock: machine.clock,
    clockMemory: machine.clockMemory,
    note: machine.note,
    scheduler,
    engineLimits: options.knobs.engineLimits,
    quiesces: options.knobs.quiesces === true || isRouted(topology),
    syncTuning: TINY_SYNC_TUNING,
    sharedPace: options.knobs.paced === true ? SLOW_PACE : undefined,
    supportedLevel: options.release.level,
    heapBytes: options.knobs.heapBytes,
    exchangesAddresses: options.knobs.exchangesAddresses === true && options.release.protocol >= RELEASE_0_6.protocol,
    hasSystemGroup: options.knobs.hasSystemGroup === true || hasSystemGroup(topology),
    ...(leaderless === undefined ? {} : { leaderlessLimits: leaderless.limits }),
    onFailed: (error) => options.onFailed(error),
    onChanged: (_, status) => 'role' in status && status.role === 'leader' && space?.onLeading(),
    onApplied: (group, entry) => options.onApplied(group, entry),
    onDiscarded: (group, discarded) => options.onDiscarded(group, discarded),
    onDelivered: (group, batch) => options.onDelivered(group, batch),
    onExecuted: (...event) => options.onExecuted(...event),
  });
  options.onReplica(replica);
  const keyspaces = isRouted(topology)
    ? placedKeyspaces(options, replica, storage, replica.transport, space)
    : { keyspace: keyspaceOf(options, replica, storage), system: null, served: null };
  if (space !== null) watchDisk(space, replica, () => keyspaces.served?.router.groups ?? []);
  storage.scrubber?.watch(replica.members);
  await replica.start();
  return { replica, transport, member: replica.member(groupShown(topology)), ...keyspaces };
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

/** Whether requests may have to be forwarded, so that the replica needs the production router. */
function isRouted({ keyspaces, repair }: Topology): boolean {
  return repair.auto || keyspaces.some(({ placement }) => placement !== undefined);
}

export function hasSystemGroup(topology: Topology): boolean {
  return isRouted(topology) && votes(topology);
}

/** The group that `SimProcess.member` refers to: the one that all replicas hold. */
export function groupShown(topology: Topology): GroupId {
  return hasSystemGroup(topology) ? SYSTEM_GROUP : GROUP;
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

function keyspaceOf(
  { leaderless, machine, runId, self, semisync, topology }: ProcessRunOptions,
  replica: Replica,
  storage: Storage,
): Keyspace {
  if (leaderless !== undefined) {
    return new LeaderlessKeyspace({
      name: 'default',
      member: replica.leaderlessMember(GROUP),
      limits: topology.limits,
      consistency: leaderless.reads ?? 'one',
      writes: 'one',
      conflicts: leaderless.conflicts === 'merge' ? 'lww' : leaderless.conflicts,
      ordered: [],
      draining: () => false,
      failure: () => replica.failure,
    });
  }
  const replicas = replicasOf(topology);
  if (semisync) {
    return new SemisyncKeyspace({
      name: 'default',
      self,
      member: replica.semisyncMember(GROUP),
      limits: topology.limits,
      consistency: 'leader',
      replicas,
      draining: () => false,
      failure: () => replica.failure,
    });
  }
  return new RaftKeyspace({
    name: 'default',
    self,
    member: replica.raftMember(GROUP),
    limits: topology.limits,
    consistency: 'linearizable',
    replicas,
    scheduler: machine.schedulerOf(runId),
    transferTimeoutMs: 2 * topology.timing.electionTimeoutMs[1],
    joining: () => storage.formation?.joining === true,
    draining: () => false,
    failure: () => replica.failure,
  });
}

/** Opens and recovers the data directory without starting a replica. */
export function openDirectory(options: DirectoryOptions): Promise<Storage> {
  const { topology, machine, runId, fs, dir, prng, self } = options;
  const scheduler = machine.schedulerOf(runId);
  const storage: StorageOptions = {
    dir,
    identity: { cluster: topology.cluster, replica: self },
    segmentBytes: topology.storage.segmentBytes,
    fsync: topology.storage.fsync,
    fs,
    ...(options.measure !== undefined && { measure: options.measure }),
    clock: machine.clock,
    scheduler,
    preallocateBytes: PREALLOCATE_BYTES,
    mintDirectoryId: () => newDirectoryId(prng),
    mintIncarnation: () => incarnationAt(machine.clock.wallMs(), prng.uint32()),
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
