import type { BusyPart } from './gc-modes.js';
import { Worker } from 'node:worker_threads';
import type { ReplicaId } from '../base/brand.js';
import type { Clock } from '../base/clock.js';
import { KvorumError } from '../base/errors/error.js';
import type { Logger } from '../base/logger.js';
import type { Scheduler } from '../base/scheduler.js';
import type { Topology } from '../config/topology.js';
import { isMachineCode } from '../storage/machine-failure.js';
import { oldSpaceBytes } from '../base/heap-limit.js';
import { heapAdvice, threadLimits, type HeapSizes } from './heap.js';
import type {
  DatabaseSummary,
  GroupRole,
  HostToReplica,
  ReplicaEndpoints,
  ReplicaStart,
  ReplicaToHost,
} from './messages.js';
import { ThreadWatch } from './thread-watch.js';

const MIB = 1024 * 1024;
/** Time beyond the drain timeout after which a draining thread is told to stop. */
const DRAIN_GRACE_MS = 5000;
/** Time that a stopping thread gets to close its files and sockets before it is terminated. */
const CLOSE_MS_MAX = 15_000;
/** Time before a thread that is still starting is terminated: it reads no messages yet, and has little open. */
const START_STOP_MS = 1000;
/** Time after which a stopping thread counts as hung in native code, which only the exit of the process resolves. */
const END_MS_MAX = 20_000;

/** The state of a supervised replica. `failed` is permanent; `hung` means that its thread cannot be terminated. */
export type ReplicaState = 'starting' | 'ready' | 'backing-off' | 'draining' | 'stopped' | 'failed' | 'hung';

export interface SupervisorEvents {
  /** Called when the state, endpoints or roles of the replica change. */
  onChanged(replica: SupervisedReplica): void;
  /** Called repeatedly while the replica is under load. */
  onBusy?(part: BusyPart): void;
  /** Called when the replica's thread has compiled its code, and whenever that thread has started another. */
  onThreadStarted?(): void;
}

export interface SupervisorOptions {
  readonly topology: Topology;
  readonly replica: ReplicaId;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  readonly events: SupervisorEvents;
  /** Heap limits of the thread; null keeps the default of Node.js. */
  readonly heap?: HeapSizes | null;
  /** The thread's entry module; ./worker.js by default. */
  readonly workerModule?: URL;
}

/**
 * Supervises one replica's thread, and restarts it after a crash with bounded exponential backoff. Failures caused by
 * the machine (a full disk, too few file descriptors) are retried indefinitely. A crash loop, or an error that a
 * restart cannot cure, stops the replica permanently.
 */
export class SupervisedReplica {
  readonly id: ReplicaId;
  readonly roles = new Map<string, GroupRole>();
  restarts = 0;
  endpoints: ReplicaEndpoints | null = null;
  databases: readonly DatabaseSummary[] = [];
  error: KvorumError | null = null;
  /** The reason why the replica does not serve yet; null if it serves or has not reported. */
  waitingFor: string | null = null;
  /** Whether the replica has found at its start that it was removed from the cluster. */
  isRemoved = false;
  readonly #options: SupervisorOptions;
  readonly #watch: ThreadWatch;
  #state: ReplicaState = 'stopped';
  #worker: Worker | null = null;
  #startNumber = 0;
  #crashesMs: number[] = [];
  /** Number of consecutive failures caused by the machine, such as a full disk. */
  #machineFailures = 0;
  #heapMiB: number | null;
  /** True once the current thread has served, and so has replayed its log. */
  #hasServed = false;
  #cancelRestart: () => void = () => undefined;
  #cancelEnd: () => void = () => undefined;
  #waitingForEnd: (() => void)[] = [];

  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.id = options.replica;
    this.#heapMiB = options.heap?.firstMiB ?? null;
    const { logger, replica, scheduler } = options;
    this.#watch = new ThreadWatch({ replica, logger, scheduler, ping: () => this.#post({ type: 'ping' }) });
  }

  get topology(): Topology {
    return this.#options.topology;
  }

  get state(): ReplicaState {
    return this.#state;
  }

  start(): void {
    // The start number must increase with every start, even if the wall clock jumps back while this process runs.
    this.#startNumber = Math.max(this.#startNumber + 1, Math.floor(this.#options.clock.wallMs()) * 1000);
    const worker = this.#createWorker({
      topology: this.#options.topology,
      replica: this.id,
      incarnation: this.#startNumber,
      restarts: this.restarts,
    });
    this.#worker = worker;
    this.#hasServed = false;
    this.#enter('starting');
    worker.on('message', (message: ReplicaToHost) => this.#onMessage(message));
    worker.on('error', (cause: NodeJS.ErrnoException) => {
      const { code, message, stack } = cause;
      this.error =
        code === 'ERR_WORKER_OUT_OF_MEMORY'
          ? new KvorumError('memory_full', this.#outOfHeapText(), { cause })
          : new KvorumError('internal', `The thread of ${this.id} crashed: ${message}`, { cause });
      this.#options.logger.error('replica_crashed', { replica: this.id, error: message, stack });
    });
    worker.on('exit', (code) => this.#onExit(worker, code));
  }

  #createWorker(start: ReplicaStart): Worker {
    const module = this.#options.workerModule ?? new URL('./worker.js', import.meta.url);
    const limits = { resourceLimits: threadLimits(this.#heapMiB) };
    const worker = new Worker(module, { workerData: start, name: `kvorum ${this.id}`, stderr: true, ...limits });
    // Only libraries write to stderr.
    worker.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.#options.logger.info('library_output', { replica: this.id, detail: text.trimEnd() });
    });
    return worker;
  }

  #outOfHeapText(): string {
    const heapMiB = this.#heapMiB ?? Math.round(oldSpaceBytes() / MIB);
    const text = `Replica ${this.id} ran out of its heap of ${heapMiB} MiB`;
    return this.#hasServed ? text : `${text}. ${heapAdvice(heapMiB)}`;
  }

  #onMessage(message: ReplicaToHost): void {
    switch (message.type) {
      case 'pong':
        this.#watch.answered();
        return;
      case 'busy':
        this.#options.events.onBusy?.(message.part);
        return;
      case 'threadStarted':
        this.#options.events.onThreadStarted?.();
        return;
      case 'ready':
        this.endpoints = message.endpoints;
        this.error = null;
        this.#machineFailures = 0;
        // If a drain was requested during the start, the replica stays in the state `draining`.
        if (this.#state === 'starting') this.#enter('ready');
        return;
      case 'roles':
        for (const role of message.roles) this.roles.set(role.group, role);
        this.#options.events.onChanged(this);
        return;
      case 'databases':
        this.databases = message.databases;
        return;
      case 'waiting':
        this.waitingFor = message.reason;
        this.isRemoved = message.isRemoved === true;
        this.#hasServed ||= message.reason === null;
        this.#options.events.onChanged(this);
        return;
      case 'failed':
        this.error = new KvorumError(message.code, message.detail);
        if (message.fatal && this.#state !== 'draining') this.#enter('failed');
        this.#expectEnd();
        return;
      case 'stopped':
        this.#enter('stopped');
        this.#expectEnd();
        return;
    }
  }

  #onExit(worker: Worker, code: number): void {
    if (this.#worker !== worker) return;
    this.#worker = null;
    this.#cancelEnd();
    this.roles.clear();
    this.waitingFor = null;
    if (this.#state === 'starting' || this.#state === 'ready') this.#afterCrash(code);
    else if (this.#state === 'draining' || this.#state === 'hung') this.#enter('stopped');
    for (const ended of this.#waitingForEnd.splice(0)) ended();
  }

  #afterCrash(code: number): void {
    if (this.error !== null && isMachineCode(this.error.code)) {
      this.#machineFailures++;
      this.#options.logger.warn('replica_exited', { replica: this.id, code, reason: this.error.code });
      this.#startAfterPause(this.#machineFailures);
      return;
    }
    const { supervisor } = this.#options.topology;
    const nowMs = this.#options.clock.monotonicMs();
    this.#crashesMs = [...this.#crashesMs.filter((at) => nowMs - at < supervisor.crashLoopWindowMs), nowMs];
    const crashes = this.#crashesMs.length;
    this.#options.logger.warn('replica_exited', { replica: this.id, code, crashes });
    if (crashes >= supervisor.crashLoopCount) {
      this.error ??= new KvorumError('internal', `The thread of ${this.id} ended with code ${code}`);
      this.#options.logger.error('crash_loop', { replica: this.id, crashes, windowMs: supervisor.crashLoopWindowMs });
      this.#enter('failed');
      return;
    }
    if (this.error?.code === 'memory_full' && !this.#growHeap()) {
      this.#options.logger.error('heap_too_small', { replica: this.id, detail: this.error.message });
      this.#enter('failed');
      return;
    }
    this.#startAfterPause(crashes);
  }

  /**
   * Raises the heap limit after an out-of-memory crash. Returns false if a restart is pointless, because the replica
   * exhausted the largest heap before it served.
   */
  #growHeap(): boolean {
    const { heap = null } = this.#options;
    if (heap === null || this.#heapMiB === heap.lastMiB) return this.#hasServed;
    this.#heapMiB = heap.lastMiB;
    return true;
  }

  #startAfterPause(crashes: number): void {
    const { backoffMaxMs, backoffMinMs } = this.#options.topology.supervisor;
    this.#enter('backing-off');
    const pauseMs = Math.min(backoffMaxMs, backoffMinMs * 2 ** (crashes - 1));
    this.#cancelRestart = this.#options.scheduler.after(pauseMs, () => {
      this.restarts++;
      this.start();
    });
  }

  #enter(state: ReplicaState): void {
    this.#state = state;
    if (state === 'ready') this.#watch.begin();
    else if (state === 'starting') this.#watch.beginStart();
    else this.#watch.end();
    this.#options.events.onChanged(this);
  }

  reloadCertificates(): void {
    this.#post({ type: 'reload' });
  }

  /**
   * Ends the thread like a crash, for failover tests; the supervisor restarts it. A serving thread exits by itself,
   * because `terminate` during a native call of lmdb-js aborts the whole process.
   */
  async kill(): Promise<void> {
    if (this.#state === 'ready') {
      this.#post({ type: 'crash' });
      await this.#ended();
    } else {
      await this.#worker?.terminate();
    }
  }

  /** Drains the replica; resolves when its thread has exited or is hung. */
  async drain(): Promise<void> {
    this.#cancelRestart();
    if (this.#worker === null || this.#state === 'failed') {
      if (this.#state === 'backing-off') this.#enter('stopped');
      return this.#ended();
    }
    this.#enter('draining');
    this.#post({ type: 'drain' });
    const { timing } = this.#options.topology;
    const cancel = this.#options.scheduler.after(timing.drainTimeoutMs + DRAIN_GRACE_MS, () => {
      this.#options.logger.error('drain_timed_out', { replica: this.id });
      this.#expectEnd();
      this.#post({ type: 'stop' });
    });
    await this.#ended();
    cancel();
  }

  /**
   * Stops the thread now, even during a drain. Acknowledged writes are durable; other writes have an unknown outcome.
   */
  async stop(): Promise<void> {
    this.#cancelRestart();
    if (this.#worker === null) {
      if (this.#state === 'backing-off') this.#enter('stopped');
      return;
    }
    const closeMs = this.#state === 'starting' ? START_STOP_MS : CLOSE_MS_MAX;
    if (this.#state !== 'failed') this.#enter('draining');
    this.#expectEnd(closeMs);
    this.#post({ type: 'stop' });
    await this.#ended();
  }

  /**
   * Gives the thread `closeMs` to close and exit, then terminates it. Terminating at once could abort
   * the process, during a native call of lmdb-js or with open HTTP connections.
   */
  #expectEnd(closeMs = CLOSE_MS_MAX): void {
    const { logger, scheduler } = this.#options;
    const worker = this.#worker;
    if (worker === null) return;
    this.#cancelEnd();
    const cancelClose = scheduler.after(closeMs, () => void worker.terminate());
    const cancelHung = scheduler.after(END_MS_MAX, () => {
      logger.error('thread_hangs', {
        replica: this.id,
        detail: 'The replica thread cannot be terminated: restart the process',
      });
      this.#enter('hung');
      for (const ended of this.#waitingForEnd.splice(0)) ended();
    });
    this.#cancelEnd = () => {
      cancelClose();
      cancelHung();
    };
  }

  #post(message: HostToReplica): void {
    this.#worker?.postMessage(message);
  }

  #ended(): Promise<void> {
    if (this.#worker === null || this.#state === 'hung') return Promise.resolve();
    return new Promise((resolve) => this.#waitingForEnd.push(resolve));
  }
}
