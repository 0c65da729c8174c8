import type { ReplicaId } from '../base/brand.js';
import { assertDefined } from '../base/assert.js';
import { systemClock } from '../base/clock.js';
import { KvorumError } from '../base/errors/error.js';
import type { Logger } from '../base/logger.js';
import { systemScheduler } from '../base/scheduler.js';
import { groupsWithLeader } from '../cluster/placement.js';
import type { Topology } from '../config/topology.js';
import { GcModes } from './gc-modes.js';
import { heapSizes, memoryShortage } from './heap.js';
import { openFilesLimit } from './open-files.js';
import { SupervisedReplica } from './supervisor.js';

/**
 * How long the launcher waits for a first leader before it shows the endpoints anyway, when the majority is in other
 * processes that may not be running.
 */
const LEADER_WAIT_MS = 1200;
/**
 * How long the launcher waits for a leader when the majority is local, and so will elect one even on a busy machine.
 */
const OWN_LEADER_WAIT_MS = 10_000;

/** Number of files that a thread holds open briefly while it loads its modules. */
const LOADING_FILES = 150;

export interface LauncherOptions {
  readonly topology: Topology;
  readonly logger: Logger;
}

/**
 * Runs the local replicas of a topology, each in a thread of its own under a supervisor. Runs in the main thread and
 * carries no data.
 */
export class Launcher {
  readonly replicas: ReadonlyMap<ReplicaId, SupervisedReplica>;
  readonly #gcModes = new GcModes();
  /** The replicas whose threads have compiled the bundle. */
  readonly #compiled = new Set<ReplicaId>();
  readonly #watchers = new Set<() => void>();
  /** Number of groups that are expected to have a leader. */
  readonly #led: number;
  readonly #leaderWaitMs: number;
  /** Number of permanently failed local replicas at which the process gives up. */
  readonly #failuresMax: number;
  #ending = false;

  constructor({ topology, logger }: LauncherOptions) {
    this.#led = groupsWithLeader(topology);
    const members = topology.replicas.filter(({ joining }) => !joining);
    const own = members.filter(({ id }) => topology.local.includes(id));
    // Without a majority no keyspace has a leader, whatever the remaining replicas do.
    const majorityLost = Math.ceil(members.length / 2);
    this.#failuresMax = Math.min(topology.local.length, this.#led > 0 ? majorityLost : Number.POSITIVE_INFINITY);
    this.#leaderWaitMs = 2 * own.length > members.length ? OWN_LEADER_WAIT_MS : LEADER_WAIT_MS;
    const heap = heapSizes(topology.local.length);
    const shortage = memoryShortage(topology.local.length);
    if (shortage !== null) logger.warn('memory_limit_low', { detail: shortage });
    const replicas = new Map<ReplicaId, SupervisedReplica>();
    for (const replica of topology.local) {
      replicas.set(
        replica,
        new SupervisedReplica({
          topology,
          replica,
          clock: systemClock,
          scheduler: systemScheduler,
          logger,
          heap,
          events: {
            onBusy: (part) => this.#gcModes.onBusy(part),
            onThreadStarted: () => {
              if (this.#compiled.add(replica).size === replicas.size) this.#gcModes.apply(replicas.size);
            },
            onChanged: () => {
              for (const watcher of this.#watchers) watcher();
            },
          },
        }),
      );
    }
    this.replicas = replicas;
  }

  /**
   * Starts every replica. Resolves to true when all are ready, and to false if `drain` or `stop` was called meanwhile.
   * If a replica cannot start, stops the others and rejects with its error.
   */
  async start(): Promise<boolean> {
    this.#gcModes.beforeThreads();
    const replicas = [...this.replicas.values()];
    const failure = (): SupervisedReplica | undefined =>
      replicas.find(({ state }) => state === 'failed' || state === 'backing-off');
    const started = (some: readonly SupervisedReplica[]): Promise<void> =>
      this.until(() => this.#ending || some.every(({ state }) => state === 'ready') || failure() !== undefined);
    const files = openFilesLimit();
    const oneByOne = files !== null && files < (replicas.length + 1) * LOADING_FILES;
    for (const replica of replicas) {
      if (this.#ending || failure() !== undefined) break;
      replica.start();
      if (oneByOne) await started([replica]);
    }
    await started(replicas);
    if (this.#ending) return false;
    const failed = failure();
    if (failed === undefined) return true;
    await this.stop();
    throw failed.error ?? new KvorumError('internal', `Replica ${failed.id} did not start`);
  }

  /** Waits, with a timeout, until every group has a leader and every replica is ready; returns whether that is so. */
  async waitForLeaders(): Promise<boolean> {
    const led = (): boolean =>
      this.waitingFor === null &&
      this.members.every(
        ({ roles }) => [...roles.values()].filter(({ leader }) => leader !== null).length >= this.#led,
      );
    let waiting = true;
    const cancel = systemScheduler.after(this.#leaderWaitMs, () => {
      waiting = false;
      for (const watcher of this.#watchers) watcher();
    });
    await this.until(() => led() || !waiting || this.#ending);
    cancel();
    return led();
  }

  /**
   * Waits until all replicas that have not failed permanently serve. Returns false if interrupted by `drain` or `stop`.
   */
  async untilServing(): Promise<boolean> {
    const serves = (): boolean => {
      const rest = this.members.filter(({ state }) => state !== 'failed');
      return rest.length > 0 && rest.every(({ state, waitingFor }) => state === 'ready' && waitingFor === null);
    };
    await this.until(() => this.#ending || serves());
    return !this.#ending;
  }

  /** The replicas that are expected to serve: those that the cluster has not removed, or all if it has removed all. */
  get members(): readonly SupervisedReplica[] {
    const all = [...this.replicas.values()];
    return all.every(({ isRemoved }) => isRemoved) ? all : all.filter(({ isRemoved }) => !isRemoved);
  }

  /** Whether `drain` or `stop` has been called. */
  get ending(): boolean {
    return this.#ending;
  }

  /** The reason why the first waiting replica does not serve yet; null if none is waiting. */
  get waitingFor(): string | null {
    return this.members.find(({ waitingFor }) => waitingFor !== null)?.waitingFor ?? null;
  }

  /**
   * Reports each permanently failed replica, and resolves to the last one when too few remain to be useful. The process
   * should then exit, so that its service manager can act.
   */
  async untilUseless(onFailed: (replica: SupervisedReplica) => void): Promise<SupervisedReplica> {
    const failed: SupervisedReplica[] = [];
    const next = (): SupervisedReplica | undefined =>
      [...this.replicas.values()].find((replica) => replica.state === 'failed' && !failed.includes(replica));
    for (;;) {
      await this.until(() => next() !== undefined);
      const replica = assertDefined(next(), 'just seen');
      failed.push(replica);
      onFailed(replica);
      if (failed.length >= this.#failuresMax) return replica;
    }
  }

  /** Resolves only if a replica's thread cannot be terminated. */
  async untilHung(): Promise<void> {
    await this.until(() => [...this.replicas.values()].some(({ state }) => state === 'hung'));
  }

  /** Tells every replica to reload its certificate files. */
  reloadCertificates(): void {
    for (const replica of this.replicas.values()) replica.reloadCertificates();
  }

  /** Drains all replicas concurrently; resolves when their threads have exited. */
  async drain(): Promise<void> {
    this.#end();
    await Promise.all([...this.replicas.values()].map((replica) => replica.drain()));
  }

  /** Stops all replicas without draining. */
  async stop(): Promise<void> {
    this.#end();
    await Promise.all([...this.replicas.values()].map((replica) => replica.stop()));
  }

  #end(): void {
    this.#ending = true;
    for (const watcher of this.#watchers) watcher();
  }

  /** Resolves when `condition` holds; checked whenever a replica changes. */
  until(condition: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      const check = (): void => {
        if (!condition()) return;
        this.#watchers.delete(check);
        resolve();
      };
      this.#watchers.add(check);
      check();
    });
  }
}
