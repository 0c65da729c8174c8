import type { GroupId, ReplicaId } from '../../../base/brand.js';
import type { Dot } from '../../../base/dot.js';
import type { Prng } from '../../../base/prng.js';
import type { Release } from '../../../base/releases.js';
import type { HostPort, Topology } from '../../../config/topology.js';
import type { MemberInfo } from '../../../engines/raft/membership.js';
import type { OriginBatch } from '../../../engines/leaderless/types.js';
import type { Discarded } from '../../../engines/semisync/events.js';
import type { EngineMessage } from '../../../engines/messages.js';
import type { Entry } from '../../../engines/raft/messages.js';
import type { Command } from '../../../kv/types.js';
import type { AnyMember } from '../../../replica/groups/any-member.js';
import type { LeaderlessMember } from '../../../replica/groups/leaderless/member.js';
import type { RaftMember } from '../../../replica/groups/raft/member.js';
import type { SemisyncMember } from '../../../replica/groups/semisync/member.js';
import type { Keyspace } from '../../../replica/router.js';
import type { SystemControl } from '../../../replica/system-control.js';
import type { SimulatedFileSystem } from '../../../storage/memory/simulated-file-system.js';
import type { RejoinFloor, RepairRecord } from '../../../storage/repair-record.js';
import type { CheckpointMark, RecoveredGroup } from '../../../storage/storage.js';
import type { StoredRecord } from '../../../storage/wal/unit-encoder.js';
import type { Served } from './served.js';

/**
 * The simulated world: production replicas on one thread and virtual time, with a network and disks that fail like real
 * ones. Nothing in it depends on the host machine.
 */
export interface World {
  readonly time: AsyncTime;
  readonly network: SimNetwork;
  /** Every process that was ever created, by replica id, in order of creation. */
  readonly processes: ReadonlyMap<ReplicaId, SimProcess>;
  readonly topology: Topology;
  /** Creates a joining replica, which waits to be added to the group once it is started. */
  addProcess(id: ReplicaId): SimProcess;
  /** Ends a process that has left the cluster, and forgets it. */
  removeProcess(id: ReplicaId): void;
  infoOf(id: ReplicaId): MemberInfo;
  /** Cuts the power of the given machines at the same instant. */
  powerLoss(ids: readonly ReplicaId[]): void;
  /** Ends all processes and events. The world must not be used afterwards. */
  close(): void;
}

/** The event queue. Events run by time, then by order of scheduling, and nothing runs outside them. */
export interface VirtualTime {
  /** True time since the start of the world. Unlike the processes' clocks, it is global and monotonic. */
  readonly nowMs: number;
  /** The number of events run so far. */
  readonly events: number;
  /** Runs `task` after `delayMs`, and returns a function that cancels it. */
  after(delayMs: number, task: () => void): () => void;
  /** Runs events until `untilMs`, until `stop` returns true after an event, or until none is left. */
  run(untilMs: number, stop?: () => boolean): Promise<void>;
  /** A hash over all events so far. Two runs of one seed must produce the same hash (rule T1). */
  readonly hash: number;
  /** Folds an additional value, such as an engine's state, into the hash. */
  fold(value: number | string): void;
}

/** Virtual time with support for clients that use promises. */
export interface AsyncTime extends VirtualTime {
  /** Makes promise continuations run before the next event. Call it in any event that may resolve a promise. */
  settle(): void;
  /** Ends the run after this event. It serves promises and callbacks of production code, which cannot throw. */
  violate(violation: Violation | Inconclusive): void;
}

/** Faults of one directed link. Times in milliseconds, chances in [0, 1]. */
export interface LinkFaults {
  readonly loss: number;
  /** The chance that a write arrives twice. Forwarded proposals are exempt (transport.ts). */
  readonly duplicate: number;
  /** The chance that a byte of a write is corrupted, on which the receiver must close the connection. */
  readonly corrupt: number;
  /** The chance that a write may overtake earlier ones. */
  readonly reorder: number;
  readonly delayMinMs: number;
  readonly delayMeanMs: number;
  /** Chance of a delay ten to a hundred times the mean. */
  readonly slowTail: number;
  /** The limit on a link's send queue, fixed at process start. Messages beyond it are dropped. */
  readonly capacityBytes: number;
}

export interface SimNetwork {
  /** The default faults of every link. */
  faults: LinkFaults;
  /** Blocks traffic from `from` to `to`. If `silent`, neither end notices (half-open); otherwise the link goes down. */
  cut(from: ReplicaId, to: ReplicaId, silent: boolean): void;
  heal(from: ReplicaId, to: ReplicaId): void;
  healAll(): void;
  /** Holds frames on this link until `untilMs` (swizzle-clog). */
  clog(from: ReplicaId, to: ReplicaId, untilMs: number): void;
  /** Resets the connection from `from` to `to`, which then reconnects. */
  reset(from: ReplicaId, to: ReplicaId): void;
}

/** The data lost in a crash: nothing (kill -9), all unsynced writes, or random sectors or bytes of them. */
export type CrashLoss = 'nothing' | 'unsynced' | 'sectors' | 'bytes';

export interface DiskFaults {
  /** The mean fsync latency. */
  readonly syncMeanMs: number;
  /** Chance of a sync that takes ten to a hundred times as long. */
  readonly slowTail: number;
}

/** The lifecycle of a process. In the state `examined`, recovery reads its log without starting a replica. */
export type ProcessState = 'new' | 'starting' | 'running' | 'paused' | 'down' | 'refused' | 'examined';

/** The error with which a process failed to start or stopped itself. */
export interface Failure {
  readonly code: string;
  readonly detail: string;
}

/** A replica's process with its clock and disk. The object outlives crashes and keeps its id after a wipe. */
export interface SimProcess {
  readonly id: ReplicaId;
  /** The peer address in the process's own topology. */
  readonly address: HostPort;
  readonly state: ProcessState;
  /** The end of the last pause; 0 if there was none. */
  readonly resumedAtMs: number;
  /** The error that stopped the process, or null. */
  readonly failure: Failure | null;
  /** The Raft member while running or paused. With placed partitions, it is the member of the system group. */
  readonly member: RaftMember | null;
  /** The leaderless member while running or paused. */
  readonly leaderless: LeaderlessMember | null;
  /** The semisync member while starting, running or paused. */
  readonly semisync: SemisyncMember | null;
  /**
   * The member of a group, named without move numbers, while running or paused; for non-Raft groups also while
   * starting.
   */
  memberOf(group: GroupId): AnyMember | null;
  readonly keyspace: Keyspace | null;
  /** The control interface of the system group, if the replica runs and has one. */
  readonly system: SystemControl | null;
  /** The current run's keyspaces and clock; null while down. */
  readonly served: Served | null;
  readonly disk: SimDisk;
  /** The replicas listed in this process's topology file. */
  readonly listed: readonly ReplicaId[];
  /** The true rack of any replica, even of one that the topology lacks; its id if the world has no racks. */
  rackOf(id: ReplicaId): string;
  /** The topology of the next start. */
  readonly topology: Topology;
  /** Adds replicas to the process's topology file, with effect from its next start. */
  inform(ids: readonly ReplicaId[]): void;
  /** Edits the process's topology file, with effect from its next start. */
  configure(edit: (topology: Topology) => Topology): void;
  /** The release with which the process last started, or will first start. */
  readonly release: Release;
  /** Installs a release, with effect from the process's next start. */
  install(release: Release): void;
  /** Starts the process, which recovers from its disk. */
  start(): void;
  /** Kills the process. With `loss` 'nothing' the page cache survives (kill -9); other values are a power loss. */
  crash(loss: CrashLoss): void;
  /** Begins a graceful shutdown, as SIGTERM does. The process is down when it has drained. */
  shutDown(): void;
  /** Stops the process like SIGSTOP, or with `isAsleep` suspends its machine. Its timers and messages wait until `resume`. */
  pause(isAsleep?: boolean): void;
  resume(): void;
  /** Makes each turn take `turnMs` longer, as on a busy machine; 0 restores normal speed. */
  slow(turnMs: number): void;
  /** The machine's wall clock, in milliseconds since 1970. */
  readonly wallMs: number;
  /** The number of times that the machine has lost power. */
  readonly reboots: number;
  /** Sets the clock's rate (1 is correct) and steps the wall clock by `jumpMs`. */
  setClock(rate: number, jumpMs: number): void;
  /** Steps the machine's uptime alone, although it has not slept. */
  jumpUptime(jumpMs: number): void;
  /** Runs recovery on a stopped process without starting it, and passes any refusal to `done`. */
  examine(done: (refusal: Failure | null) => void): void;
  /** Replaces the disk by an empty one. The process must be down. */
  wipe(): void;
  /** Rolls the disk back to the last `disk.keep`, and returns false if there was none. The process must be down. */
  rollBack(): boolean;
  /** Puts back the disk that the last `wipe` removed, and returns false if there is none. The process must be down. */
  giveBack(): boolean;
  /** The id of the data directory that the process last opened; null after a wipe, and without `repair.auto`. */
  readonly folder: string | null;
  /** The state of self-repair in that directory. */
  readonly repair: RepairRecord;
  /** Writes a checkpoint now. */
  checkpoint(): void;
  /**
   * Runs `call` inside the process like an incoming client request, at once or after a pause. Returns false, a refused
   * connection, if the process is not running.
   */
  request(call: (keyspace: Keyspace, member: AnyMember) => void): boolean;
}

export interface SimDisk {
  faults: DiskFaults;
  /** Fails the `count`-th mutating operation from now. The replica must stop without losing data. */
  failNext(count: number, fault: 'EIO' | 'ENOSPC' | 'short write'): void;
  /** Lets another program take all but `freeBytes` of a small disk; Infinity removes its files. */
  fill(freeBytes: number): void;
  /** The kind of operation that `failNext` last failed, such as `write` or `sync`; null if none has failed. */
  readonly failedOperation: string | null;
  /**
   * Makes the next fsync report success without making anything durable, then calls `onLost`. A later fsync of the same
   * file repairs the loss.
   */
  loseNextSync(onLost: () => void): void;
  /** Cancels a pending `loseNextSync`. */
  loseNoSync(): void;
  /** True while a dropped fsync is pending or unrepaired, so that a power loss may destroy acknowledged data. */
  readonly lies: boolean;
  /** True if the power failed while the disk lied, so that unknown data is missing. */
  readonly broken: boolean;
  /** The start time of the oldest I/O that the running process is waiting for, or null. */
  readonly busySinceMs: number | null;
  /** Copies what is durable now, as a backup of the volume does. */
  keep(): void;
  /** A copy of the disk as the end of its process would leave it now. */
  image(): SimulatedFileSystem;
  /** Replaces the contents by a copy of `image`. */
  load(image: SimulatedFileSystem): void;
  /** Flips one bit of the WAL while the process is down. Returns false if the log is empty. */
  rot(prng: Prng): boolean;
  /** Damages a random file of a kind, so that a replica can notice it. Returns null if there is no such file. */
  damage(prng: Prng, target: DamageTarget): FileDamage | null;
  /** The injected damage in the file and block that a `checkpoint_corrupt` message names. */
  damageNamedBy(message: string): FileDamage | undefined;
  /** Ends the run with a violation unless a fault of this disk explains a `checkpoint_corrupt` message. */
  checkCorruption(message: string): void;
}

export interface DamageTarget {
  readonly file: 'table' | 'manifest' | 'segment' | 'identity';
  readonly how: 'flip' | 'scatter' | 'delete';
  /** The group whose table or manifest is meant. */
  readonly group: GroupId;
}

export interface FileDamage {
  readonly group: GroupId;
  readonly path: string;
  /** Whether `offset` lies in a damaged block. Only tables have several blocks, and a deleted file has no intact one. */
  covers(offset: number): boolean;
  /** Whether a flipped bit is still in the data directory, and not set aside, compacted away or overwritten. */
  remains(): boolean;
}

/**
 * The events that checkers observe, delivered at the instant they happen. All methods are optional. A checker reports a
 * violation by throwing Violation.
 */
export interface Observer {
  onStarted?(process: SimProcess, recovered: ReadonlyMap<GroupId, RecoveredGroup>): void;
  onCrashed?(process: SimProcess): void;
  onWiped?(process: SimProcess): void;
  /** The data directory was rolled back to an older copy, whose contents `onStarted` will report. */
  onRolledBack?(process: SimProcess): void;
  /** A member's checkpoint and logs were set aside. The reset of its log becomes durable later. */
  onSetAside?(process: SimProcess, group: GroupId): void;
  /** A process with `repair.auto` has read or durably changed its state of self-repair, `process.repair`. */
  onRepair?(process: SimProcess): void;
  /** The member's repair record holds a rejoin floor, whose ballot stands in for a durable term. */
  onFloor?(process: SimProcess, floor: RejoinFloor): void;
  /** Records have become durable. They are decoded from the bytes on disk, in order. */
  onDurable?(process: SimProcess, records: readonly StoredRecord[]): void;
  /** Records that were in flight when the replica left the group have become durable, after `onWiped`. */
  onDurableLate?(process: SimProcess, records: readonly StoredRecord[]): void;
  /** A process sends a message; reported before any network fault applies. */
  onMessage?(process: SimProcess, group: GroupId, message: EngineMessage): void;
  /** A process has decoded a message from a peer. */
  onReceived?(process: SimProcess, group: GroupId, message: EngineMessage): void;
  /** An entry was applied to the state machine of a member. */
  onApplied?(process: SimProcess, group: GroupId, entry: Entry): void;
  /** A semisync member is removing entries from its log, and has saved them in its lost-writes file. */
  onDiscarded?(process: SimProcess, group: GroupId, discarded: Discarded): void;
  /** A batch was applied to the state of a leaderless member. */
  onDelivered?(process: SimProcess, group: GroupId, batch: OriginBatch): void;
  /** A member of a merging keyspace has run commands on its applied state, and logs their effects at `dot`. */
  onExecuted?(
    process: SimProcess,
    group: GroupId,
    dot: Dot,
    commands: readonly Command[],
    nowMs: number,
    stepMs: number,
  ): void;
  /** A checkpoint was written (`installed` false) or a snapshot installed. */
  onCheckpoint?(
    process: SimProcess,
    group: GroupId,
    mark: CheckpointMark,
    installed: boolean,
    /** A digest of mark and state, which must be equal on all replicas with a checkpoint at this index. */
    digest?: number,
  ): void;
  /** A starting process has found a checkpoint, which a crash may have kept `onCheckpoint` from reporting. */
  onCheckpointFound?(process: SimProcess, group: GroupId, mark: CheckpointMark): void;
  /** Called after each event in which the process ran, when its role, term or commit index may have changed. */
  onTurn?(process: SimProcess): void;
  /** A replica acknowledges a write to its client. `dot` is set in leaderless groups. */
  onAcknowledged?(process: SimProcess, revision: number, dot?: Dot): void;
  /**
   * A linearizable read is served. `floor` is the highest revision acknowledged to any client before it was invoked.
   */
  onRead?(process: SimProcess, revision: number, floor: number): void;
}

/** Ends a run without a verdict, because a fault outside the fault model has occurred. */
export class Inconclusive extends Error {
  override readonly name = 'Inconclusive';
}

/** An invariant violation found by a checker. */
export class Violation extends Error {
  override readonly name = 'Violation';
  /** The invariant's name, for example `election-safety`. */
  readonly invariant: string;

  constructor(invariant: string, detail: string) {
    super(`${invariant}: ${detail}`);
    this.invariant = invariant;
  }
}
