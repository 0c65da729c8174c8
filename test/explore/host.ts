/** A machine with its topology file, its disk and its process. */
import { groupId, replicaId } from '../../src/base/brand.js';
import { toKvorumError, type KvorumError } from '../../src/base/errors/error.js';
import type { Logger } from '../../src/base/logger.js';
import { performance } from '../../src/base/timers.js';
import { Warnings } from '../../src/host/warnings.js';
import type { Metrics } from '../../src/observe/metrics.js';
import { RestartToRepair } from '../../src/replica/control/repair/directory.js';
import { SimulatedFileSystem } from '../../src/storage/memory/simulated-file-system.js';
import type { VirtualCluster, VirtualNode } from '../fixtures/virtual-cluster.js';
import type { Write } from './ledger.js';
import { fieldsOf, type TopologyFile } from './topologies.js';

/** Whose data a disk holds: the explored cluster's, another cluster's, or the explored cluster's before `recover`. */
export type History = 'ours' | 'theirs' | 'former';

export interface Disk {
  fs: SimulatedFileSystem;
  history: History;
  /** The keys that the disk held when a process last ran on it. */
  readonly keys: Set<string>;
}

export function emptyDisk(history: History): Disk {
  return { fs: new SimulatedFileSystem(), history, keys: new Set() };
}

export function copyOf({ fs, history, keys }: Disk): Disk {
  return { fs: fs.clone(), history, keys: new Set(keys) };
}

export interface Surroundings {
  readonly cluster: VirtualCluster;
  readonly writes: readonly Write[];
  loggerOf(name: string): Logger;
}

/** The warnings about load, which virtual time does not have, read these metrics. */
const IDLE = { onScrape: () => undefined, blockedMs: () => 0, slowRequests: () => new Map() } as unknown as Metrics;

export class Host {
  /** Unique among the machines, while several may run the replica `id`. */
  readonly name: string;
  readonly id: string;
  file: TopologyFile;
  disk: Disk;
  /** The port that it listens on. */
  port: number;
  /** The replica's own disk, while another one is mounted in its place. */
  unmounted: Disk | null = null;
  /** False from an event that may keep the replica out of service, until it is ready again. */
  isSound = true;
  /**
   * True from the return of an old copy until the replica has met all members. Its leaderless writes could reuse dots
   * meanwhile, a limit that src/engines/leaderless/DESIGN.md states, so it gets none.
   */
  mayReuseDots = false;
  /** The error with which the process has ended by itself. */
  exit: KvorumError | null = null;
  node: VirtualNode | null = null;
  startedMs = 0;
  readonly #around: Surroundings;

  constructor(around: Surroundings, name: string, id: string, file: TopologyFile, disk: Disk) {
    this.#around = around;
    this.name = name;
    this.id = id;
    this.file = file;
    this.disk = disk;
    this.port = file.ports[id] ?? 0;
  }

  /** The failed readiness checks. */
  get troubles(): readonly string[] {
    if (this.node === null) return [`${this.name} does not run`];
    return this.node.router
      .readiness()
      .flatMap(({ detail, name, ok }) => (ok ? [] : `${this.name} ${name}: ${detail}`));
  }

  get isReady(): boolean {
    return this.troubles.length === 0;
  }

  /** Starts the process, after stopping the one that runs. */
  async start(): Promise<void> {
    await this.stop();
    const { cluster } = this.#around;
    const logger = this.#around.loggerOf(this.name);
    let warnings: Warnings | null = null;
    const routing = {
      ...cluster.time,
      warnings: {
        get all() {
          return warnings?.all ?? [];
        },
      },
    };
    this.exit = null;
    this.startedMs = cluster.nowMs;
    cluster.disks.set(this.name, this.disk.fs);
    try {
      const topology = fieldsOf(this.file, this.id, this.port);
      this.node = await cluster.start(this.name, { self: replicaId(this.id), topology, logger, routing });
      const watching = (warnings = warningsOf(this.node, logger));
      this.node.closers.push(() => watching.close());
    } catch (error) {
      if (cluster.has(this.name)) await cluster.stop(this.name);
      this.disk.fs = this.disk.fs.release();
      if (error instanceof RestartToRepair) return this.start();
      this.exit = toKvorumError(error);
    }
  }

  async stop(): Promise<void> {
    if (this.node === null) return;
    this.look();
    this.node = null;
    await this.#around.cluster.stop(this.name);
  }

  /** Ends a process that has failed, and starts it again if a repair asks for that. */
  async supervise(): Promise<void> {
    const failure = this.node?.replica.failure ?? null;
    if (failure instanceof RestartToRepair) return this.start();
    if (failure === null) return;
    await this.stop();
    this.exit = failure;
  }

  /** Brings `disk.keys` up to date. The keys of a group that is not open stay as they were. */
  look(): void {
    const { keys } = this.disk;
    for (const { key, keyspace } of this.#around.writes) {
      const member = this.node?.replica.members.get(groupId(keyspace, 0));
      if (member === undefined) continue;
      if (member.reader.has(key)) keys.add(key);
      // A replica that has just started has yet to apply its log.
      else if (!('caughtUp' in member) || member.caughtUp) keys.delete(key);
    }
  }
}

/** The server's warnings. They time their conditions by `performance.now`, which shows virtual time while they sample. */
function warningsOf({ replica, time, transport }: VirtualNode, logger: Logger): Warnings {
  const every = (intervalMs: number, sample: () => void): (() => void) =>
    time.scheduler.every(intervalMs, () => {
      const { now } = performance;
      performance.now = () => time.clock.monotonicMs();
      try {
        if (replica.failure === null) sample();
      } finally {
        performance.now = now;
      }
    });
  return new Warnings({ replica, transport, logger, metrics: IDLE, restarts: 0, scheduler: { every } });
}
