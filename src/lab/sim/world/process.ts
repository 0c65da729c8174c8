import { assert, assertDefined } from '../../../base/assert.js';
import type { GroupId, ReplicaId } from '../../../base/brand.js';
import { toKvorumError, type KvorumError } from '../../../base/errors/error.js';
import type { Prng } from '../../../base/prng.js';
import { CURRENT_RELEASE, type Release } from '../../../base/releases.js';
import type { HostPort, Topology } from '../../../config/topology.js';
import { RestartToRepair } from '../../../replica/control/repair/directory.js';
import { isLeaderless, type AnyMember } from '../../../replica/groups/any-member.js';
import type { LeaderlessMember } from '../../../replica/groups/leaderless/member.js';
import type { RaftMember } from '../../../replica/groups/raft/member.js';
import type { SemisyncMember } from '../../../replica/groups/semisync/member.js';
import type { Replica } from '../../../replica/loop/replica.js';
import type { Keyspace } from '../../../replica/router.js';
import type { SystemControl } from '../../../replica/system-control.js';
import { NO_REPAIR, type RepairRecord } from '../../../storage/repair-record.js';
import type { Storage } from '../../../storage/storage.js';
import { Disk } from './disk/disk.js';
import { EVENT } from './event-kinds.js';
import { partitionOfGroup } from './group-names.js';
import { groupShown, startRun, openDirectory, type DirectoryOptions, type ProcessRun } from './process-run.js';
import type { Served } from './served.js';
import { drain } from './shutdown.js';
import { Machine } from './machine.js';
import type { Network } from './network/network.js';
import type { Knobs, LeaderlessOptions } from './options.js';
import {
  Violation,
  type CrashLoss,
  type DiskFaults,
  type Failure,
  type ProcessState,
  type SimProcess,
} from './types.js';
import type { WorldTime } from './virtual-time.js';
import type { ObserverDispatcher } from './observer-dispatcher.js';
import { withLater } from './topology.js';

/** The delay from a process's start until it opens its data directory. */
const START_MIN_MS = 0.2;
const START_JITTER_MS = 3;
/** The delay from a machine's restart until the operator examines its log. */
const EXAMINE_MS = 1;

export interface ProcessOptions {
  readonly id: ReplicaId;
  readonly ordinal: number;
  readonly topology: Topology;
  readonly knobs: Knobs;
  readonly leaderless?: LeaderlessOptions;
  readonly disk: DiskFaults;
  readonly time: WorldTime;
  readonly network: Network;
  readonly dispatcher: ObserverDispatcher;
  readonly prng: Prng;
  /** Called when a task of this process runs in the current event. */
  onRan(process: Process): void;
}

/** One replica's process with its machine. */
export class Process implements SimProcess {
  readonly id: ReplicaId;
  readonly machine: Machine;
  reboots = 0;
  readonly disk: Disk;
  state: ProcessState = 'new';
  resumedAtMs = 0;
  failure: Failure | null = null;
  release = CURRENT_RELEASE;
  folder: string | null = null;
  repair = NO_REPAIR;
  /** True if the process ran in the current event; maintained by the world. */
  ran = false;
  readonly #options: ProcessOptions;
  readonly #dir: string;
  #topology: Topology;
  #installed = CURRENT_RELEASE;
  /** The id of the data directory that the last wipe removed. */
  #formerDirectoryId: string | null = null;
  /** False until a data directory exists on the disk. A full disk may refuse its creation, which has no reserve to draw on. */
  #hasDirectory = false;
  #run: ProcessRun | null = null;
  /** The replica while it is still starting and replaying its log. */
  #starting: Replica | null = null;

  constructor(options: ProcessOptions) {
    this.#options = options;
    const { id, ordinal, prng, time, dispatcher } = options;
    this.id = id;
    this.#topology = options.topology;
    this.#dir = `/sim/${id}`;
    this.machine = new Machine(time, ordinal, prng.fork('machine'));
    this.machine.onRan = () => options.onRan(this);
    this.machine.onThrown = (error) => this.#onThrown(error);
    this.disk = new Disk({
      time,
      machine: this.machine,
      prng: prng.fork('disk'),
      faults: options.disk,
      dir: this.#dir,
      onDurable: (records) => dispatcher.onDurable(this, records),
    });
  }

  memberOf(group: GroupId): AnyMember | null {
    const starting = memberIn(this.#starting, group);
    if (starting !== null && starting.engine !== 'raft') return starting;
    return memberIn(this.#run?.replica, group);
  }

  get #shown(): AnyMember | null {
    return this.memberOf(groupShown(this.#topology));
  }

  get member(): RaftMember | null {
    const member = this.#shown;
    return member?.engine === 'raft' ? member : null;
  }

  get leaderless(): LeaderlessMember | null {
    const member = this.#shown;
    return member !== null && isLeaderless(member) ? member : null;
  }

  get semisync(): SemisyncMember | null {
    const member = this.#shown;
    return member?.engine === 'semisync' ? member : null;
  }

  get system(): SystemControl | null {
    return this.#run?.system ?? null;
  }

  get served(): Served | null {
    return this.#run?.served ?? null;
  }

  get keyspace(): Keyspace | null {
    return this.#run?.keyspace ?? null;
  }

  /** The process's transport, replica and member; null unless it runs. */
  get run(): ProcessRun | null {
    return this.#run;
  }

  get listed(): readonly ReplicaId[] {
    return this.#topology.replicas.map(({ id }) => id);
  }

  rackOf(id: ReplicaId): string {
    if (this.#topology.replicas[0]?.rack === undefined) return id;
    const replica = withLater(this.#topology, id).replicas.find((each) => each.id === id);
    return `${replica?.region}/${replica?.rack}`;
  }

  get topology(): Topology {
    return this.#topology;
  }

  inform(ids: readonly ReplicaId[]): void {
    this.#topology = ids.reduce(withLater, this.#topology);
  }

  get address(): HostPort {
    const own = this.#topology.replicas.find(({ id }) => id === this.id);
    return assertDefined(own, 'a replica is in its topology').peer.advertise;
  }

  configure(edit: (topology: Topology) => Topology): void {
    this.#topology = edit(this.#topology);
  }

  install(release: Release): void {
    this.#installed = release;
    if (this.state === 'new') this.release = release;
  }

  start(): void {
    assert(['new', 'down', 'refused'].includes(this.state), `${this.id} is ${this.state}: it cannot be started`);
    this.state = 'starting';
    this.release = this.#installed;
    this.failure = null;
    const runId = this.machine.begin();
    const delayMs = START_MIN_MS + START_JITTER_MS * this.#options.prng.float();
    this.machine.later(runId, delayMs, EVENT.start, () => {
      this.#options.time.settle();
      void this.#open(runId);
    });
  }

  async #open(runId: number): Promise<void> {
    try {
      const begun = await this.#begin(runId);
      if (this.machine.runId !== runId) return;
      this.#run = begun;
      this.#starting = null;
      this.state = this.machine.paused ? 'paused' : 'running';
    } catch (error) {
      if (this.machine.runId === runId) this.#stopped(toKvorumError(error), true);
    }
  }

  #begin(runId: number): Promise<ProcessRun> {
    const { leaderless, network, dispatcher } = this.#options;
    const alive = (): boolean => this.machine.runId === runId;
    return startRun({
      ...this.#directory(runId),
      ...(leaderless === undefined ? {} : { leaderless }),
      network,
      release: this.release,
      onOpened: (storage) => this.#onOpened(storage),
      onRepair: (record) => this.#onRepair(record),
      onSetAside: (group) => dispatcher.onSetAside(this, group),
      onFailed: (error) => {
        if (alive()) this.#stopped(error, false);
      },
      onMessage: (group, message) => dispatcher.onMessage(this, group, message),
      onReceived: (group, message) => dispatcher.onReceived(this, group, message),
      onApplied: (group, entry) => dispatcher.onApplied(this, group, entry),
      onDiscarded: (group, discarded) => dispatcher.onDiscarded(this, group, discarded),
      onDelivered: (group, batch) => dispatcher.onDelivered(this, group, batch),
      onExecuted: (...event) => dispatcher.onExecuted(this, ...event),
      onReplica: (replica) => {
        if (alive()) this.#starting = replica;
      },
    });
  }

  #onOpened({ folder, log, repair }: Pick<Storage, 'folder' | 'log' | 'repair'>): void {
    const { dispatcher } = this.#options;
    const repairs = this.#topology.repair.auto;
    this.#hasDirectory = true;
    if (this.folder !== null && this.folder !== folder) {
      // The replica has set its directory aside.
      this.disk.forgetLog();
      dispatcher.onWiped(this);
    }
    if (repairs) this.folder = folder;
    const recovered = new Map(log.recovered);
    const wrong = this.disk.opened(recovered);
    if (wrong !== null) this.#violate('durable-log-lost', wrong);
    dispatcher.onStarted(this, recovered);
    if (repairs) this.#onRepair(repair);
  }

  #onRepair(record: RepairRecord): void {
    this.repair = record;
    this.#options.dispatcher.onRepair(this);
  }

  #directory(runId: number): DirectoryOptions {
    const { id, knobs, prng, dispatcher } = this.#options;
    return {
      ...(knobs.smallDisks === true && { measure: () => this.disk.measure() }),
      topology: this.#topology,
      knobs,
      machine: this.machine,
      runId,
      prng: prng.fork(`life ${runId}`),
      fs: this.disk.beginOpen(),
      dir: this.#dir,
      self: id,
      onCheckpoint: (group, mark, installed, digest) => {
        if (this.machine.runId === runId) dispatcher.onCheckpoint(this, group, mark, installed, digest);
      },
      checkCorruption: (message) => this.disk.checkCorruption(message),
      onCheckpointFound: (group, mark) => dispatcher.onCheckpointFound(this, group, mark),
    };
  }

  examine(done: (refusal: Failure | null) => void): void {
    assert(this.state === 'down', `${this.id} is ${this.state}: its disk is in use`);
    this.state = 'examined';
    const runId = this.machine.begin();
    this.machine.later(runId, EXAMINE_MS, EVENT.start, () => {
      this.#options.time.settle();
      void this.#examine(runId, done);
    });
  }

  async #examine(runId: number, done: (refusal: Failure | null) => void): Promise<void> {
    let refusal: Failure | null = null;
    try {
      await openDirectory(this.#directory(runId));
    } catch (error) {
      refusal = this.#failureOf(toKvorumError(error));
    }
    this.#end('nothing');
    this.state = 'down';
    done(refusal);
  }

  crash(loss: CrashLoss): void {
    const ran = this.machine.runId !== 0;
    this.#end(loss);
    if (!ran) return;
    this.state = 'down';
    this.failure = null;
    this.#options.dispatcher.onCrashed(this);
  }

  shutDown(): void {
    const { served } = assertDefined(this.#run, 'the process runs');
    const exit = (): void => {
      if (this.served !== served) return;
      served.redis.close();
      this.crash('nothing');
    };
    const scheduler = this.machine.settling(served.scheduler);
    this.request(() => void drain(served, this.#topology, scheduler).then(exit, this.machine.onThrown));
  }

  pause(isAsleep = false): void {
    if (this.state !== 'running') return;
    this.state = 'paused';
    this.machine.pause(isAsleep);
  }

  resume(): void {
    if (this.state !== 'paused') return;
    this.state = 'running';
    this.resumedAtMs = this.#options.time.nowMs;
    this.machine.resume();
  }

  slow(turnMs: number): void {
    this.machine.slow(turnMs);
  }

  get wallMs(): number {
    return this.machine.clock.wallMs();
  }

  setClock(rate: number, jumpMs: number): void {
    this.machine.setClock(rate, jumpMs);
  }

  jumpUptime(jumpMs: number): void {
    this.machine.jumpUptime(jumpMs);
  }

  wipe(): void {
    assert(this.machine.runId === 0, 'a disk is replaced while its machine is down');
    this.disk.wipe();
    this.#hasDirectory = false;
    this.#formerDirectoryId = this.folder;
    this.#useDirectory(null);
    this.#options.dispatcher.onWiped(this);
  }

  giveBack(): boolean {
    assert(this.machine.runId === 0, 'a disk is replaced while its machine is down');
    if (!this.disk.giveBack()) return false;
    this.#hasDirectory = true;
    this.#useDirectory(this.#formerDirectoryId);
    this.#options.dispatcher.onRolledBack(this);
    return true;
  }

  #useDirectory(folder: string | null): void {
    this.folder = folder;
    this.repair = NO_REPAIR;
    this.machine.clockMemory.clear();
  }

  rollBack(): boolean {
    assert(this.machine.runId === 0, 'a data directory is rolled back while its machine is down');
    if (!this.disk.rollBack()) return false;
    this.#options.dispatcher.onRolledBack(this);
    return true;
  }

  checkpoint(): void {
    const replica = this.#run?.replica;
    this.request(() => {
      this.#options.time.settle();
      for (const member of replica?.members.values() ?? []) void member.checkpointNow();
    });
  }

  request(call: (keyspace: Keyspace, member: AnyMember) => void): boolean {
    const run = this.#run;
    if (run === null) return false;
    this.machine.deliver(this.machine.runId, () => call(run.keyspace, run.member));
    return true;
  }

  /** Handles a process that stopped itself: a refused start, or a replica that failed. */
  #stopped(error: KvorumError, starting: boolean): void {
    const refused = starting && error.code !== 'storage_failed';
    const failure = this.#failureOf(error);
    this.#end('nothing');
    this.state = refused ? 'refused' : 'down';
    this.failure = failure;
    this.#options.dispatcher.onCrashed(this);
  }

  #failureOf(error: KvorumError): Failure {
    if (error.code === 'internal') this.#violate('internal-error', stackOf(error.cause ?? error));
    const isFull = this.#options.knobs.smallDisks === true && ['disk_full', 'storage_failed'].includes(error.code);
    if (isFull && this.#hasDirectory && this.disk.faultsInjected === 0 && !(error instanceof RestartToRepair))
      this.#violate('full-disk-survived', error.message);
    return { code: error.code, detail: error.message };
  }

  #onThrown(error: unknown): void {
    this.#violate('uncaught-error', stackOf(error));
    this.crash('nothing');
  }

  /** Ends the current run, with its tasks, connections and disk handles. */
  #end(loss: CrashLoss): void {
    const { network } = this.#options;
    this.machine.end();
    this.#run = null;
    this.#starting = null;
    if (loss === 'nothing') network.leave(this.id);
    else network.vanish(this.id);
    this.disk.crash(loss);
    if (loss === 'nothing') return;
    this.reboots++;
    this.machine.clockMemory.clear();
  }

  #violate(invariant: string, detail: string): void {
    this.#options.time.violate(new Violation(invariant, `${this.id}: ${detail}`));
  }

  /** Folds the state of each member's engine into the event hash. */
  fold(): void {
    for (const member of this.#run?.replica.members.values() ?? []) foldMember(member, this.#options.time);
  }
}

/** Finds a replica's member of a group. A moved partition has a different name on each replica. */
function memberIn(replica: Replica | null | undefined, group: GroupId): AnyMember | null {
  if (!replica) return null;
  const member = replica.members.get(group);
  if (member !== undefined) return member;
  for (const each of replica.members.values()) if (partitionOfGroup(each.group) === group) return each;
  return null;
}

const ROLES = { follower: 1, 'pre-candidate': 2, candidate: 3, leader: 4 } as const;

function foldMember(member: AnyMember, time: WorldTime): void {
  if (isLeaderless(member)) return foldVector(member, time);
  const core = member.engine === 'raft' ? member.raft : member.core;
  if (core === null) return;
  time.fold(ROLES[core.role]);
  time.fold(core.term);
  time.fold(core.commitIndex);
  time.fold(member.appliedIndex);
  time.fold(core.lastIndex);
}

function foldVector({ kv, core }: LeaderlessMember, time: WorldTime): void {
  for (const seq of kv.vector.values()) time.fold(seq);
  time.fold(kv.counter);
  time.fold(core.ready ? 1 : 0);
}

function stackOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
