import type { Revision } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { Dot } from '../../../base/dot.js';
import type { Mutable } from '../../../base/mutable.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { ARGUMENT_HEAP_BYTES } from '../../../commands/budget.js';
import type { BatchCompressor } from '../../../kv/compressed-batch.js';
import { FORMAT_LEVEL } from '../../../kv/feature-level.js';
import { EffectWriter } from '../../../kv/merged/effects.js';
import { isDamage } from '../../damage-errors.js';
import type { Level, ReadWaiter, WriteWaiter } from '../../router.js';
import { beginTurn, EXECUTED, type FairShare } from '../../fair-share.js';
import { InterleavedReads } from '../common/interleaved-reads.js';
import type { WriteBatch } from '../common/pending.js';
import { MergeExecutor, type MergeCommand, type MergeExecutorOptions, type Outcome } from './merge-executor.js';
import { InvariantViolation } from '../../../base/assert.js';
import type { CommandResult } from '../../../kv/types.js';

/**
 * The bytes of effects, and of staged values and replies, at which a batch ends. The batch still fits a frame after its
 * last command has exceeded these bounds.
 */
const BATCH = { effectBytes: 2 * LIMITS.entryPayloadBytes, heldBytes: 8 * 1024 * 1024 } as const;

export interface MergeQueueOptions extends MergeExecutorOptions {
  readonly clock: Clock;
  readonly requestTimeoutMs: number;
  readonly share?: FairShare | undefined;
  /** Reports a damaged block, and returns whether other replicas are about to serve the group. */
  readonly expectsHandover?: ((damage: KvorumError) => boolean) | undefined;
  readonly wake: () => void;
  read(waiter: ReadWaiter, token: number): void;
}

/** A queued write. The request is also its command's waiter in the batch, and passes the result on to the client. */
export class MergeRequest implements WriteWaiter {
  readonly command: MergeCommand;
  readonly token: number;
  readonly level: Level;
  readonly seenCounter: number;
  /** The memory of the command. */
  bytes = ARGUMENT_HEAP_BYTES;
  queuedMs = 0;
  outcome: Outcome | KvorumError | null = null;
  /** As `CommandResult.executedMs`. */
  executedMs = 0;
  /** The reads that were queued between this write and the next one. */
  reads: (readonly [ReadWaiter, number])[] | null = null;
  readonly waiter: WriteWaiter;
  readonly author: WriteWaiter['author'];

  /** Copies the command's bytes, since the caller may reuse its buffers. */
  constructor(command: MergeCommand, waiter: WriteWaiter, token: number, level: Level, seenCounter: number) {
    this.command = this.#copyOf(command);
    this.token = token;
    this.level = level;
    this.seenCounter = seenCounter;
    this.waiter = waiter;
    this.author = waiter.author;
  }

  #copyOf(command: MergeCommand): MergeCommand {
    const { calls, operations } = command;
    const copy = (bytes: Uint8Array): Uint8Array => {
      this.bytes += ARGUMENT_HEAP_BYTES + bytes.length;
      return new Uint8Array(bytes);
    };
    if (calls !== undefined) {
      const { isForwarded = false, isPartition = false, keyBytes, valueBytes } = calls;
      const list = calls.list.map((call) => ({ ...call, args: call.args.map(copy) }));
      return { operations, calls: { list, keyBytes, valueBytes, isPartition, isForwarded, level: FORMAT_LEVEL } };
    }
    for (const { key } of operations) this.bytes += ARGUMENT_HEAP_BYTES + key.length;
    return {
      ...command,
      operations: operations.map((each) => (each.op === 'put' ? { ...each, value: copy(each.value) } : each)),
    };
  }

  onPut(token: number, _created: boolean, revision: Revision, dot?: Dot): void {
    const { operations: staged, published, replies } = this.outcome as Outcome;
    if (staged.length === 1 && this.command.operations[0]?.op === 'put')
      return this.waiter.onPut(token, staged[0]?.status === 'created', revision, dot);
    const operations = staged.map((each) => (each.revision === 0 ? each : { ...each, revision }));
    const result: Mutable<CommandResult> = { revision, operations, error: null, duplicate: false, dot: dot as Dot };
    if (replies !== undefined) result.replies = replies;
    if (published !== undefined) result.published = published;
    if (this.executedMs > 0) result.executedMs = this.executedMs;
    this.waiter.onResult(token, result);
  }

  onResult(): never {
    throw new InvariantViolation('a merge batch reports each command as a put');
  }

  onError(token: number, error: KvorumError): void {
    this.waiter.onError(token, error);
  }
}

/** Appends an executed batch. `nowMs` is the time that its commands have seen. */
export type AppendBatch = (batch: Omit<WriteBatch, 'id'>, requests: readonly MergeRequest[], nowMs: number) => void;

/**
 * The writes of a merging group that are not executed yet. They wait for the previous batch to be applied, which is the
 * group commit of such a group. An error of the queue is certain: the write had no effect.
 */
export class MergeQueue {
  readonly #options: MergeQueueOptions;
  readonly #compressor: BatchCompressor;
  readonly #writer = new EffectWriter();
  readonly #requests: MergeRequest[] = [];
  #bytes = 0;
  #reads = 0;

  constructor(options: MergeQueueOptions, compressor: BatchCompressor) {
    this.#options = options;
    this.#compressor = compressor;
  }

  get isEmpty(): boolean {
    return this.#requests.length === 0;
  }

  add(request: MergeRequest): void {
    if (!this.isEmpty && this.#bytes + request.bytes > LIMITS.uncommittedBytes)
      return request.onError(request.token, new KvorumError('busy', 'Too many writes are waiting'));
    request.queuedMs = this.#options.clock.monotonicMs();
    this.#bytes += request.bytes;
    if (this.#requests.push(request) === 1) this.#options.wake();
  }

  /** Queues a read behind the last write. Returns false if it was not queued. */
  read(waiter: ReadWaiter, token: number): boolean {
    const last = this.#requests.at(-1);
    if (last === undefined || this.#reads >= LIMITS.interleavedReads) return false;
    this.#reads++;
    (last.reads ??= []).push([waiter, token]);
    return true;
  }

  /**
   * Executes the first requests. No waiter is called before `append`, so no callback can change the state that the
   * requests have read.
   */
  execute(append: AppendBatch): void {
    const { clock, share } = this.#options;
    const [first] = this.#requests;
    if (first === undefined || this.#pauses()) return;
    const executor = new MergeExecutor(this.#options, this.#writer);
    const isTurnOver = beginTurn(clock, first.queuedMs);
    const startMs = clock.monotonicMs();
    let count = 0;
    let nowMs = startMs;
    for (const request of this.#requests) {
      // Converting a plain write to a merge write reads only applied state, and later commands of the batch would not
      // see the result. So the conversion runs alone.
      const runsAlone = request.command.restated !== undefined;
      if (runsAlone && count > 0) break;
      request.outcome = executor.run(request.command, request.author);
      // This request and all later ones stay queued, so that they are forwarded to a peer in order.
      if (isDamage(request.outcome) && this.#options.expectsHandover?.(request.outcome) === true) break;
      count++;
      const isFull = this.#writer.bytes >= BATCH.effectBytes || executor.heldBytes >= BATCH.heldBytes;
      const beforeMs = nowMs;
      nowMs = clock.monotonicMs();
      if (share?.reportsTimes === true) request.executedMs = nowMs - beforeMs;
      if (runsAlone || isFull || isTurnOver(nowMs)) break;
    }
    share?.charge(EXECUTED, clock.monotonicMs() - startMs);
    if (count > 0) this.#finish(this.#take(count), executor.nowMs, append);
  }

  #finish(requests: readonly MergeRequest[], nowMs: number, append: AppendBatch): void {
    const executed: MergeRequest[] = [];
    const reads = new InterleavedReads();
    for (const request of requests) {
      if (!(request.outcome instanceof KvorumError)) executed.push(request);
      if (request.reads !== null)
        for (const [waiter, token] of request.reads) reads.add(executed.length, waiter, token);
    }
    if (executed.length > 0) append(this.#batchOf(executed, reads), executed, nowMs);
    for (const request of requests)
      if (request.outcome instanceof KvorumError) request.onError(request.token, request.outcome);
    if (executed.length > 0) return;
    reads.handOver((waiter, token) => this.#options.read(waiter, token));
    this.#options.wake();
  }

  #batchOf(requests: readonly MergeRequest[], reads: InterleavedReads): Omit<WriteBatch, 'id'> {
    const { clock, requestTimeoutMs } = this.#options;
    const proposedMs = clock.monotonicMs();
    return {
      payload: this.#writer.take((body) => this.#compressor.pack(body, requests.length)),
      needsLeader: false,
      answered: 0,
      waiters: requests,
      tokens: requests.map(({ token }) => token),
      levels: requests.map(({ level }) => level),
      seenCounter: requests.reduce((highest, { seenCounter }) => Math.max(highest, seenCounter), 0),
      reads: reads.count === 0 ? null : reads,
      deadlineMs: proposedMs + requestTimeoutMs,
      proposedMs,
    };
  }

  /** After a slow request, reads and the other groups have their turn. */
  #pauses(): boolean {
    const { share, wake } = this.#options;
    if (share === undefined || share.admits(EXECUTED)) return false;
    share.wait(EXECUTED, wake);
    return true;
  }

  #take(count: number): readonly MergeRequest[] {
    const taken = this.#requests.splice(0, count);
    for (const { bytes, reads } of taken) {
      this.#bytes -= bytes;
      this.#reads -= reads?.length ?? 0;
    }
    return taken;
  }

  takeAll(): readonly MergeRequest[] {
    return this.#take(this.#requests.length);
  }

  /** Refuses the requests whose timeout has passed at `nowMs`, and returns their number. */
  refuse(nowMs: number, errorOf: () => KvorumError): number {
    const count = this.#requests.findIndex(({ queuedMs }) => queuedMs + this.#options.requestTimeoutMs > nowMs);
    const refused = this.#take(count < 0 ? this.#requests.length : count);
    let error: KvorumError | undefined;
    for (const request of refused) {
      request.onError(request.token, (error ??= errorOf()));
      for (const [waiter, token] of request.reads ?? []) waiter.onError(token, error);
    }
    return refused.length;
  }
}
