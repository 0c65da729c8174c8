import type { Clock } from '../../../base/clock.js';
import type { Dot } from '../../../base/dot.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { BATCH_WEIGHT, weightOf, weightOfLight } from '../../../commands/weight.js';
import type { LightCall } from '../../../kv/batch-builder.js';
import type { BatchCompressor } from '../../../kv/compressed-batch.js';
import { areRenewals } from '../../../kv/locks.js';
import { BatchBuilder } from '../../../state-machine/index.js';
import type { Command, CommandResult, KvReader, PutValue, ResultSink, ValueRef } from '../../../kv/types.js';
import type { Level, ReadWaiter, WriteWaiter } from '../../router.js';
import type { BatchPacer } from './batch-pacer.js';
import { isLocal } from './levels.js';
import { InterleavedReads } from './interleaved-reads.js';
import { ParkedWrites } from './parked.js';
import { closedGroup } from './reads.js';
import { failBatch, isUnordered, ProposalTable, type WriteBatch } from './pending.js';

/**
 * The number of pending batches above which weight no longer seals a batch: a follower's engine would soon refuse them
 * as `busy`.
 */
const WEIGHED_BATCHES_MAX = LIMITS.forwardedProposals / 2;

/** The refusals that do not apply to the other members. */
const SERVED_ELSEWHERE: ReadonlySet<string> = new Set(['not_leader', 'not_member']);

export interface WritesOptions {
  readonly clock: Clock;
  readonly requestTimeoutMs: number;
  /** How long a write waits for a leader. Default: PARKED_MS_MAX. */
  readonly leaderWaitMs?: number | undefined;
  /** The compressor for sealed batches. Without it they stay uncompressed. */
  readonly compressor?: BatchCompressor;
  /** The pacer that the partitions of a replica share. Without it, every turn seals the open batch. */
  readonly pacer?: BatchPacer | undefined;
  /** Schedules a turn, which calls `seal`. */
  wake(): void;
  /**
   * Serves, by the ordinary read path, an interleaved read that no write follows, once the writes before it are
   * answered.
   */
  read(waiter: ReadWaiter, token: number): void;
}

/**
 * The write path of one member, from a client's request to its answer. All requests of a turn are packed into one
 * batch, which becomes one log entry, so the same bytes go to every disk and link. A batch is open until the turn ends
 * or it is full. It is then proposed to the engine, or parked and retried in order while the engine cannot take it.
 * `table` tracks it by id and, once appended, by index. Applying its entry answers each request and serves the
 * interleaved reads.
 *
 * Invariants: every request is answered exactly once, and batches other than renewals take effect in submission order. An error other than
 * `outcome_unknown` means that the request had no effect.
 *
 * Each engine's subclass decides when a batch is proposed and what a refusal means.
 */
export abstract class Writes implements ResultSink {
  protected readonly table = new ProposalTable();
  /** The batch whose entry is being applied, and whose waiters get the results. */
  protected applying: WriteBatch | null = null;
  readonly #options: WritesOptions;
  readonly #parked: ParkedWrites;
  readonly #builder: BatchBuilder;
  #renewals: BatchBuilder | null = null;
  #waiters: WriteWaiter[] = [];
  #tokens: number[] = [];
  /**
   * The consistency level of each command in the open batch; null while all are answered as soon as they are applied.
   */
  #levels: Level[] | null = null;
  #seenCounter = 0;
  /** The estimated work of the open batch. */
  #weight = 0;
  #mayBeWithdrawn = false;
  #reads: InterleavedReads | null = null;
  #nextId = 1;
  #reader: KvReader | null = null;
  /** The position in `applying` of the entry's first command. */
  #first = 0;
  /** The batch position of the next interleaved read; -1 if there is none. */
  #nextRead = -1;
  /** The number of commands of `applying` that are answered. */
  #answered = 0;
  /** The id of the last batch that was applied. */
  #appliedId = 0;
  /** The batches that wait for `takeRefused`; null while refused batches fail. */
  #refused: WriteBatch[] | null = null;
  /** The error for every request once the member has stopped. */
  #stopped: KvorumError | null = null;
  /** True while the pacer keeps the open batch open. */
  #isHeld = false;
  readonly #release = (): void => {
    this.#isHeld = false;
    this.#options.wake();
  };

  protected constructor(options: WritesOptions, builder = new BatchBuilder()) {
    this.#options = options;
    this.#builder = builder;
    this.#parked = new ParkedWrites(options.leaderWaitMs);
  }

  /** True if every batch needs a timestamp field, whatever its commands. */
  protected get isTimed(): boolean {
    return false;
  }

  /** Reports whether the batch that is being sealed has calls that the leader executes, and resets that state. */
  protected takeNeedsLeader(): boolean {
    return false;
  }

  /** The tag for the batch that is being sealed (command.proto); null if it needs none. */
  protected tagOf(_id: number): number | null {
    return null;
  }

  /** Hands a batch to the engine, or parks or refuses it. */
  protected abstract propose(batch: WriteBatch): void;
  /** The error for a batch that has been parked for too long. */
  protected abstract parkedTooLong(): KvorumError;
  protected abstract countRefused(batch: WriteBatch): void;
  protected abstract countUnknown(batch: WriteBatch): void;
  protected abstract countReads(served: number): void;

  /** The number of batches with unanswered writes or interleaved reads. */
  get pendingBatches(): number {
    return this.#sealedBatches + (this.#builder.count > 0 || this.#reads !== null ? 1 : 0);
  }

  /** The number of batches with unanswered writes. */
  get pendingWrites(): number {
    return this.#sealedBatches + (this.#builder.count > 0 ? 1 : 0);
  }

  get #sealedBatches(): number {
    return this.table.size + this.#parked.count + this.deferredEntries;
  }

  /** The number of committed entries whose waiters are not answered yet, because the member is halted. */
  get deferredEntries(): number {
    return 0;
  }

  /** True if interleaved reads wait and no write is pending, so that the next turn can serve them. */
  get hasReadsToHandOver(): boolean {
    return this.#reads !== null && this.pendingWrites === 0;
  }

  get hasParked(): boolean {
    return this.#parked.count > 0;
  }

  get stopped(): KvorumError | null {
    return this.#stopped;
  }

  /** Adds a plain put to the open batch. `level` and `seenCounter` apply to leaderless groups. */
  put(key: ValueRef, value: PutValue, waiter: WriteWaiter, token: number, level?: Level, seenCounter?: number): void {
    if (this.#stopped !== null) return waiter.onError(token, this.#stopped);
    this.#builder.addPut(key, value);
    this.#enqueued(waiter, token, level, seenCounter);
  }

  submit(command: Command, waiter: WriteWaiter, token: number, level?: Level, seenCounter?: number): void {
    if (this.#stopped !== null) return waiter.onError(token, this.#stopped);
    if (areRenewals(command.operations)) return this.#renew(command, waiter, token);
    try {
      this.encode(command, this.#builder);
    } catch (error) {
      return waiter.onError(token, toKvorumError(error));
    }
    this.#weight += weightOf(command);
    this.#mayBeWithdrawn ||= waiter.isWithdrawn !== undefined;
    this.#enqueued(waiter, token, level, seenCounter);
    this.#sealIfHeavy();
  }

  /** Proposes renewals at once in a batch of their own, which passes the leader's queue. */
  #renew(command: Command, waiter: WriteWaiter, token: number): void {
    const builder = (this.#renewals ??= new BatchBuilder(true));
    try {
      builder.addCommand(command);
    } catch (error) {
      return waiter.onError(token, toKvorumError(error));
    }
    const nowMs = this.#options.clock.monotonicMs();
    this.propose({
      id: -this.#nextId++,
      payload: builder.take(),
      needsLeader: false,
      answered: 0,
      waiters: [waiter],
      tokens: [token],
      levels: null,
      seenCounter: 0,
      reads: null,
      deadlineMs: nowMs + this.#options.requestTimeoutMs,
      proposedMs: nowMs,
    });
    this.#options.wake();
  }

  /** Adds a light call to the open batch of a leader-based group. */
  call(call: LightCall, waiter: WriteWaiter, token: number): void {
    if (this.#stopped !== null) return waiter.onError(token, this.#stopped);
    this.#builder.addCall(call);
    this.#weight += weightOfLight(call.words.count - 1);
    this.#enqueued(waiter, token);
    this.#sealIfHeavy();
  }

  #sealIfHeavy(): void {
    if (this.#weight >= BATCH_WEIGHT && this.#sealedBatches < WEIGHED_BATCHES_MAX) this.seal();
  }

  /** Adds a command to the open batch. Throws as `addCommand` does. */
  protected encode(command: Command, builder: BatchBuilder): void {
    builder.addCommand(command);
  }

  #enqueued(waiter: WriteWaiter, token: number, level: Level = 'one', seenCounter = 0): void {
    if (this.#levels === null && !isLocal(level)) this.#levels = this.#tokens.map(() => 'one');
    this.#levels?.push(level);
    this.#builder.addAuthor(waiter.author);
    this.#waiters.push(waiter);
    this.#tokens.push(token);
    if (seenCounter > this.#seenCounter) this.#seenCounter = seenCounter;
    if (this.#builder.bytes >= LIMITS.entryPayloadBytes) this.seal();
    const { pacer } = this.#options;
    if (pacer !== undefined) {
      pacer.onWrite();
      this.#isHeld ||= pacer.hold(this.#release);
    }
    if (!this.#isHeld) this.#options.wake();
  }

  /**
   * Queues a read that sees the writes submitted before it and none submitted after it. It is never answered
   * synchronously. Returns false if it was not queued: the caller then waits for its writes and reads afterwards.
   */
  read(waiter: ReadWaiter, token: number): boolean {
    if (this.#stopped !== null || (this.#reads?.count ?? 0) >= LIMITS.interleavedReads) return false;
    this.#reads ??= new InterleavedReads();
    this.#reads.add(this.#builder.count, waiter, token);
    this.#options.wake();
    return true;
  }

  /** Seals the open batch at a turn, unless the pacer holds it. */
  sealIfDue(): void {
    if (this.#builder.count > 0 ? !this.#isHeld : this.#reads !== null) this.seal();
  }

  /** Closes the open batch and proposes it. Called at a turn, and whenever the batch is full. */
  seal(): void {
    const batch = this.#takeOpen();
    if (batch === null) {
      // Interleaved reads stay queued while writes are pending, to join the next batch. Otherwise they take the
      // ordinary read path.
      if (!this.hasReadsToHandOver) return;
      this.#takeReads()?.handOver((waiter, token) => {
        waiter.onDetached?.(token);
        this.#options.read(waiter, token);
      });
    } else if (this.hasParked) this.park(batch);
    else this.propose(batch);
  }

  /** An id for a batch that a subclass builds. */
  protected takeId(): number {
    return this.#nextId++;
  }

  #takeReads(): InterleavedReads | null {
    const reads = this.#reads;
    this.#reads = null;
    return reads;
  }

  #takeOpen(): WriteBatch | null {
    if (this.#builder.count === 0) return null;
    const { clock, compressor } = this.#options;
    const nowMs = clock.monotonicMs();
    const tag = this.tagOf(this.#nextId);
    this.#builder.endAuthors();
    if (tag !== null) this.#builder.addTag(tag);
    const payload = this.#builder.take(this.isTimed);
    const needsLeader = this.takeNeedsLeader();
    const batch: WriteBatch = {
      id: this.#nextId++,
      payload: needsLeader ? payload : (compressor?.pack(payload, this.#tokens.length) ?? payload),
      needsLeader,
      isTagged: tag !== null,
      mayBeWithdrawn: this.#mayBeWithdrawn,
      answered: 0,
      waiters: this.#waiters,
      tokens: this.#tokens,
      levels: this.#levels,
      seenCounter: this.#seenCounter,
      reads: this.#takeReads(),
      deadlineMs: nowMs + this.#options.requestTimeoutMs,
      proposedMs: nowMs,
    };
    this.#waiters = [];
    this.#tokens = [];
    this.#levels = null;
    this.#seenCounter = this.#weight = 0;
    this.#mayBeWithdrawn = false;
    this.#options.pacer?.onSealed(batch);
    return batch;
  }

  protected park(batch: WriteBatch): void {
    if (batch.isOverdue === true) this.refuse(batch, new KvorumError('lost_leadership'));
    else if (!this.#parked.park(batch)) this.refuse(batch, new KvorumError('busy', 'Too many writes are waiting'));
  }

  /** Proposes the parked batches again, in order. */
  retryParked(): void {
    if (!this.hasParked) return;
    for (const batch of this.#parked.takeAll()) {
      if (this.hasParked) this.park(batch); // An earlier batch was parked again, and order must be kept.
      else this.propose(batch);
    }
  }

  /** Refuses all parked batches, because the engine will never take them. */
  refuseParked(error: KvorumError): void {
    for (const batch of this.#parked.takeAll()) this.refuse(batch, error);
  }

  /** Fails a batch that certainly has had no effect. */
  protected refuse(batch: WriteBatch, error: KvorumError): void {
    this.countRefused(batch);
    this.#failUnwritten(batch, error);
  }

  #failUnwritten(batch: WriteBatch, error: KvorumError): void {
    if (this.#refused !== null && SERVED_ELSEWHERE.has(error.code)) this.#refused.push(batch);
    else failBatch(batch, error);
  }

  /** Keeps the batches that this member refuses from now on, and that another replica may take. */
  keepRefused(): void {
    this.#refused ??= [];
  }

  /** Ends `keepRefused`, and returns the batches in submission order. One that was overtaken fails instead. */
  takeRefused(): readonly WriteBatch[] {
    const refused = (this.#refused ?? []).sort((one, other) => one.id - other.id);
    this.#refused = null;
    for (const batch of refused) if (batch.id < this.#appliedId) failBatch(batch, new KvorumError('lost_leadership'));
    return refused.filter(({ id }) => id >= this.#appliedId);
  }

  protected unknown(batch: WriteBatch, detail: string, extra?: Readonly<Record<string, unknown>>): void {
    this.countUnknown(batch);
    failBatch(batch, new KvorumError('outcome_unknown', detail, extra === undefined ? undefined : { extra }));
  }

  /** Directs the results of the entry that is about to be applied to the unanswered commands of `batch`. */
  protected beginAnswers(batch: WriteBatch, reader: KvReader): void {
    this.applying = batch;
    this.#reader = reader;
    this.#first = this.#answered = batch.answered;
    if (!isUnordered(batch)) this.#appliedId = batch.id;
    this.#nextRead = batch.reads?.next ?? -1;
    if (this.#nextRead === 0) this.serveReads(0);
  }

  protected endAnswers(): void {
    if (this.applying !== null) this.#options.pacer?.onAnswered(this.applying);
    this.applying = null;
    this.#reader = null;
  }

  /** Ends the answers to an entry that an exception has interrupted. Returns the first unanswered batch position. */
  protected interruptAnswers(): number {
    this.endAnswers();
    return this.#answered;
  }

  onPut(at: number, created: boolean, revision: Parameters<ResultSink['onPut']>[2], dot?: Dot): void {
    const position = this.#first + at;
    const batch = this.applying;
    this.#answered = position + 1;
    batch?.waiters[position]?.onPut(batch.tokens[position] ?? 0, created, revision, dot);
    if (position + 1 === this.#nextRead) this.serveReads(position + 1);
  }

  onResult(at: number, result: CommandResult): void {
    const position = this.#first + at;
    const batch = this.applying;
    this.#answered = position + 1;
    batch?.waiters[position]?.onResult(batch.tokens[position] ?? 0, result);
    if (position + 1 === this.#nextRead) this.serveReads(position + 1);
  }

  onClosed(position: number): void {
    this.onFailed(position, closedGroup());
  }

  onFailed(at: number, error: KvorumError): void {
    const position = this.#first + at;
    const batch = this.applying;
    this.#answered = position + 1;
    batch?.waiters[position]?.onError(batch.tokens[position] ?? 0, error);
    if (position + 1 === this.#nextRead) this.serveReads(position + 1);
  }

  /** Notes that a subclass answers the command at `position` of the batch that is being applied. */
  protected answersLater(position: number): void {
    this.#answered = position + 1;
  }

  /** Serves the reads that follow the first `applied` commands of the batch. */
  protected serveReads(applied: number): void {
    const reads = this.applying?.reads ?? null;
    if (reads === null || this.#reader === null) return;
    this.countReads(reads.serve(applied, this.#reader));
    this.#nextRead = reads.next;
  }

  /** Refuses the batches that have been parked for too long. */
  protected expireParked(nowMs: number): void {
    for (const batch of this.#parked.takeExpired(nowMs)) this.refuse(batch, this.parkedTooLong());
  }

  /**
   * Fails all requests because the member stops for good. Proposed batches get `unknown`; open and parked ones, which
   * had no effect, get `certain`.
   */
  failAll(unknown: KvorumError, certain: KvorumError): void {
    this.#stopped = certain;
    const open = this.#takeOpen();
    const untaken = [...this.#parked.takeAll(), ...(open === null ? [] : [open])];
    if (open === null) this.#takeReads()?.fail(certain);
    const proposed = new Set(this.table.takeAll());
    // An exception has ended the apply of this batch halfway.
    if (this.applying !== null) proposed.add(Object.assign(this.applying, { answered: this.#answered }));
    this.applying = null;
    for (const batch of proposed) failBatch(batch, unknown);
    for (const batch of untaken) this.#failUnwritten(batch, certain);
  }
}
