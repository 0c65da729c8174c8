import type { Topology } from '../../../config/topology.js';
import { leaderWaitMsOf } from '../../groups/common/parked.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { KeyString } from '../../../kv/types.js';
import type { Keyspace } from '../../router.js';
import { BlockedCall, type BlockingRequest } from './blocked-call.js';
import { KeyspaceQueues, type Unserved, type WakingWrite } from './keyspace-queues.js';
import { Runtime, type RuntimeOptions } from './runtime.js';

export { TIMED_OUT, type BlockedCall, type BlockingRequest, type Outcome } from './blocked-call.js';

const MIB = 1024 * 1024;
/** The memory that one call may hold while it waits: about a thousand short keys. */
const CALL_BYTES_MAX = MIB;
/** The memory that all calls of a replica may hold: 10,000 connections with a dozen keys each. */
const CALLS_BYTES_MAX = 128 * MIB;
/** The estimated heap bytes of an awaited key besides its names: its source, its queue and its listener. */
const SOURCE_BYTES = 800;
/** The estimated heap bytes of an argument besides its contents. */
const ARGUMENT_BYTES = 200;
/** The interval at which a replica with blocked calls checks that it still has contact with their leaders. */
const INSPECT_MS = 1000;

/** The blocking commands that are in progress at one replica. See DESIGN.md. */
export class BlockedCalls {
  readonly #runtime: Runtime;
  readonly #keyspaces = new Map<Keyspace, KeyspaceQueues>();
  /** The calls, each with its estimated memory. */
  readonly #calls = new Map<BlockedCall, number>();
  #bytes = 0;
  #stopInspecting: (() => void) | null = null;

  constructor(options: RuntimeOptions) {
    this.#runtime = new Runtime(options);
  }

  /** The number of calls that have not ended. */
  get size(): number {
    return this.#calls.size;
  }

  /** Starts a call in a keyspace with a leader. Returns null if it exceeds a bound, after `onEnd` has said so. */
  begin(request: BlockingRequest): BlockedCall | null {
    const bytes = bytesOf(request);
    const error = request.keyspace.lineage?.ended ?? this.#refusal(bytes);
    if (error !== null) {
      request.onEnd({ kind: 'error', error });
      return null;
    }
    const call = new BlockedCall(this.#queuesOf(request.keyspace), request);
    this.#calls.set(call, bytes);
    this.#bytes += bytes;
    call.start();
    return call;
  }

  #refusal(bytes: number): KvorumError | null {
    if (bytes > CALL_BYTES_MAX) {
      const detail = `A blocking command may hold ${CALL_BYTES_MAX} bytes of memory, which is about 1000 short keys`;
      return new KvorumError('request_too_large', detail);
    }
    if (this.#bytes + bytes <= CALLS_BYTES_MAX) return null;
    return new KvorumError('busy', `The blocked clients of this replica hold ${CALLS_BYTES_MAX} bytes of memory`);
  }

  #queuesOf(keyspace: Keyspace): KeyspaceQueues {
    let queues = this.#keyspaces.get(keyspace);
    if (queues === undefined) {
      queues = new KeyspaceQueues(this.#runtime, keyspace, (call) => {
        this.#bytes -= this.#calls.get(call) ?? 0;
        this.#calls.delete(call);
      });
      this.#keyspaces.set(keyspace, queues);
      this.#stopInspecting ??= this.#runtime.scheduler.every(INSPECT_MS, () => this.#inspect());
    }
    return queues;
  }

  #inspect(): void {
    for (const [keyspace, queues] of this.#keyspaces) {
      queues.inspect();
      if (!queues.isEmpty) continue;
      queues.close();
      this.#keyspaces.delete(keyspace);
    }
    if (this.#keyspaces.size === 0) this.#stopTimer();
  }

  #stopTimer(): void {
    this.#stopInspecting?.();
    this.#stopInspecting = null;
  }

  /** True if a call waits for one of the keys. */
  awaits(keyspace: Keyspace, keys: readonly KeyString[]): boolean {
    const queues = this.#calls.size === 0 ? undefined : this.#keyspaces.get(keyspace);
    return queues !== undefined && keys.some((key) => queues.has(key));
  }

  /** True if a call is owed the next supply of the key, so that no later call may attempt before it. */
  hasIdleCalls(keyspace: Keyspace, key: KeyString): boolean {
    return this.#keyspaces.get(keyspace)?.hasIdleCalls(key) === true;
  }

  /** Like `hasIdleCalls`, if another replica leads the key's partition, so that other writes may reach the log before the pop. */
  popsElsewhere(keyspace: Keyspace, key: KeyString): boolean {
    if (!this.hasIdleCalls(keyspace, key)) return false;
    const { partitions } = keyspace;
    return (partitions?.groups[partitions.of(key)] ?? keyspace).leader()?.isSelf !== true;
  }

  /**
   * Submits the pops that a write will cause right behind it, so that its client's next write need not wait for them.
   * Returns the calls for which that is not possible, or null.
   */
  serveBehind(keyspace: Keyspace, write: WakingWrite): Unserved | null {
    return this.#keyspaces.get(keyspace)?.serveBehind(write) ?? null;
  }

  /** The keys for which calls wait. */
  *awaitedKeys(): Generator<readonly [Keyspace, KeyString]> {
    for (const [keyspace, queues] of this.#keyspaces) for (const key of queues.keys) yield [keyspace, key];
  }

  /** Resolves once the calls that wait for the key have had their turn at a committed push. */
  async servePushed(keyspace: Keyspace, key: KeyString, supply: number): Promise<void> {
    await this.#keyspaces.get(keyspace)?.servePushed(key, supply);
  }

  /** True while a woken move is in flight, whose push may wake further calls. */
  isMoving(keyspace: Keyspace): boolean {
    return this.#keyspaces.get(keyspace)?.wakeUps.isMoving === true;
  }

  /** Calls `then` once the pops of woken calls have ended. Returns false, without calling it, if none is in flight. */
  afterWakeUps(keyspace: Keyspace, then: () => void): boolean {
    return this.#keyspaces.get(keyspace)?.wakeUps.after(then) === true;
  }

  /** While paused, calls that write are not woken. Their timeouts still run. */
  setPaused(isPaused: boolean): void {
    if (isPaused === this.#runtime.isPaused) return;
    this.#runtime.isPaused = isPaused;
    if (!isPaused) for (const queues of this.#keyspaces.values()) queues.serveAll();
  }

  /** Abandons all calls and stops the timers. */
  close(): void {
    for (const call of this.#calls.keys()) call.interrupt({ kind: 'abandoned' });
    for (const queues of this.#keyspaces.values()) queues.close();
    this.#keyspaces.clear();
    this.#stopTimer();
  }
}

function bytesOf({ args, wait }: BlockingRequest): number {
  let bytes = 0;
  for (const { length } of args) bytes += ARGUMENT_BYTES + length;
  for (const { key, queue } of wait.sources) bytes += SOURCE_BYTES + key.length + queue.length;
  return bytes;
}

/** The time without a leader after which blocked calls end, which outlasts a request and an election. */
export function cutOffMsOf(timing: Topology['timing']): number {
  return 2 * Math.max(timing.requestTimeoutMs, leaderWaitMsOf(timing));
}
