import type { MessagePort } from 'node:worker_threads';
import { toKvorumError, type KvorumError } from '../base/errors/error.js';
import type { Logger } from '../base/logger.js';
import { systemScheduler } from '../base/scheduler.js';
import { setImmediate, setTimeout } from '../base/timers.js';
import { scriptLog, scriptsFailure } from '../lua/index.js';
import { createLogger } from '../observe/logger.js';
import { isMachineCode, withMachineCause } from '../storage/machine-failure.js';
import { AllocationWatch } from './allocation-watch.js';
import { FullHeap } from './full-heap.js';
import { expectTransfers } from './heap.js';
import { FATAL_CODES, type GroupRole, type HostToReplica, type ReplicaStart, type ReplicaToHost } from './messages.js';
import { startNode, type NodeOptions, type ReplicaNode } from './node.js';
import { StandIn } from './stand-in.js';
import { reportWaiting } from './waiting.js';

/**
 * Timeout for closing a failed replica, in case the disk hangs; after that the supervisor takes over. A thread must not
 * exit with anything open: the parsers of open HTTP connections would abort the process.
 */
const CLOSE_MS_MAX = 12_000;
/** Delay between the start of a replica and the loading of the Lua runtime. */
const SCRIPTS_MS = 1000;

/** `kvorum lab` adds a network that injects faults, and tunes the store. */
type ThreadStart = ReplicaStart & Pick<NodeOptions, 'network' | 'runTuning'>;

/**
 * The main object of a replica's thread: starts the replica, executes the launcher's commands, and reports its state.
 */
class ReplicaThread {
  readonly #port: MessagePort;
  readonly #logger: Logger;
  readonly #standIn: StandIn;
  readonly #starting: Promise<ReplicaNode>;
  /** The shutdown after a failure, once it has begun. */
  #ending: Promise<never> | null = null;
  /** Role changes batched for the next message: at startup, hundreds of groups may elect a leader in one iteration. */
  readonly #changedRoles = new Map<string, GroupRole>();

  constructor(port: MessagePort, start: ThreadStart) {
    const { replica, topology } = start;
    const logger = createLogger({ level: topology.log.level, replica });
    this.#port = port;
    this.#logger = logger;
    process.on('uncaughtException', (error) => {
      logger.error('replica_crashed', { error: error.message, stack: error.stack });
      this.#fail(error);
    });
    expectTransfers();
    const allocation = new AllocationWatch((part) => this.#send({ type: 'busy', part }));
    allocation.start();
    process.on('worker', (worker) => worker.once('online', () => this.#send({ type: 'threadStarted' })));
    this.#standIn = new StandIn(logger);
    this.#starting = startNode({
      ...start,
      logger,
      heap: new FullHeap(logger),
      standIn: this.#standIn,
      onLongWork: () => allocation.onLongWork(),
      onRole: (role) => this.#reportRole(role),
      onFailed: (error) => this.#fail(error),
    });
    this.#starting.then(
      (node) => this.#serve(node),
      (error: unknown) => this.#onStartFailed(error),
    );
  }

  get node(): Promise<ReplicaNode> {
    return this.#starting;
  }

  #send(message: ReplicaToHost): void {
    const port = this.#port;
    port.postMessage(message);
  }

  #reportRole(role: GroupRole): void {
    const changed = this.#changedRoles;
    if (changed.size === 0) {
      setImmediate(() => {
        this.#send({ type: 'roles', roles: [...changed.values()] });
        changed.clear();
      });
    }
    changed.set(role.group, role);
  }

  #serve(node: ReplicaNode): void {
    this.#obey(node);
    if (this.#ending !== null) return;
    this.#send({ type: 'ready', endpoints: node.endpoints, recovered: node.recovered });
    reportWaiting(node, (reason) => {
      this.#send({ type: 'databases', databases: node.router.describeDatabases() });
      this.#send({ type: 'waiting', reason, isRemoved: node.replica.cluster.ownStatus === 'removed' });
    });
    systemScheduler.after(SCRIPTS_MS, () => this.#loadScripts());
  }

  /** Preloads the Lua runtime, which takes about 100 ms, so that neither the start nor the first script pays for it. */
  #loadScripts(): void {
    scriptLog.logger = this.#logger;
    const failure = scriptsFailure();
    if (failure !== null) this.#logger.warn('scripts_unavailable', { detail: failure.message });
  }

  #obey(node: ReplicaNode): void {
    let draining = false;
    this.#port.on('message', (message: HostToReplica) => {
      if (message.type === 'ping') {
        this.#send({ type: 'pong' });
        return;
      }
      if (message.type === 'crash') process.exit(1);
      if (message.type === 'reload') {
        node.router.certificates?.reload().catch(() => undefined); // `reload` logs its own failures.
        return;
      }
      if (draining && message.type === 'drain') return;
      draining = true;
      this.#end(node, message.type === 'drain' ? 'drain' : 'close').catch((error: unknown) => this.#fail(error));
    });
  }

  async #end(node: ReplicaNode, how: 'drain' | 'close'): Promise<never> {
    await node[how]();
    await this.#standIn.close();
    this.#send({ type: 'stopped' });
    process.exit(0);
  }

  #onStartFailed(error: unknown): void {
    const failure = withMachineCause(toKvorumError(error));
    // The launcher explains errors that an operator must fix; all others are logged with their stack.
    if (!FATAL_CODES.includes(failure.code) && !isMachineCode(failure.code)) {
      this.#logger.error('start_failed', { code: failure.code, detail: failure.message, stack: failure.stack });
    }
    this.#fail(failure);
  }

  /**
   * Closes the node, reports the error and exits the thread, in this order: the process must not exit with open files.
   */
  #fail(error: unknown): void {
    this.#ending ??= this.#endFailed(withMachineCause(toKvorumError(error)));
  }

  async #endFailed(error: KvorumError): Promise<never> {
    await within(CLOSE_MS_MAX, this.#closeNode());
    this.#send({ type: 'failed', code: error.code, detail: error.message, fatal: FATAL_CODES.includes(error.code) });
    process.exit(1); // Acknowledged writes are durable, and recovery reads only the disk.
  }

  async #closeNode(): Promise<void> {
    await this.#standIn.close();
    const node = await this.#starting.catch(() => null); // A failed start has already closed everything.
    await node?.close().catch((error: unknown) => this.#logger.warn('close_failed', { detail: String(error) }));
  }
}

export function startReplicaThread(port: MessagePort, start: ThreadStart): { readonly node: Promise<ReplicaNode> } {
  return new ReplicaThread(port, start);
}

/** Waits for `done`, but at most `milliseconds`. */
function within(milliseconds: number, done: Promise<unknown>): Promise<unknown> {
  return Promise.race([done, new Promise<void>((resolve) => setTimeout(resolve, milliseconds))]);
}
