import { logIndex, term, type OriginId, type ReplicaId, type Revision } from '../../../base/brand.js';
import type { Dot } from '../../../base/dot.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { LeaderlessEvent, Requirement, WriteOutcome } from '../../../engines/leaderless/events.js';
import { BatchCompressor } from '../../../kv/compressed-batch.js';
import type { CommandResult, KvReader, ResultSink } from '../../../kv/types.js';
import { UnderRepair } from '../../damage-errors.js';
import type { WriteBatch } from '../common/pending.js';
import { Writes, type WritesOptions } from '../common/writes.js';
import type { Level, ReadWaiter, WriteWaiter } from '../../router.js';
import type { WaitOutcome, ReplicationWaits } from './replication-waits.js';
import { isLocal, tooFewHave, type GroupScope } from '../common/levels.js';
import type { LeaderlessStats } from './stats.js';
import { FetchingWrites, type FetchingWritesOptions } from './fetching-writes.js';
import type { MergeCommand } from './merge-executor.js';
import { MergeQueue, MergeRequest, type MergeQueueOptions } from './merge-queue.js';

export interface WritePathOptions extends WritesOptions, FetchingWritesOptions {
  readonly stats: LeaderlessStats;
  readonly replicationWaits: ReplicationWaits;
  step(event: LeaderlessEvent): void;
  requirement(level: Level, use: 'write'): Requirement;
  /** A reader of the applied state. */
  reader(): KvReader;
  /** The members known to have durably stored `dot`, a write of this replica. */
  holders(dot: Dot): readonly ReplicaId[];
  readonly regionOf: GroupScope['regionOf'];
  /** Whether large batches are compressed. */
  readonly compresses: boolean;
  /** Whether writes wait for a memtable flush. */
  isStalled(): boolean;
  /** The cluster time, by which an archive dates a batch. */
  nowMs(): number;
  /** Whether new writes go into merge batches. */
  merges(): boolean;
  queuedTooLong(): KvorumError;
  readonly merging: MergeQueueOptions;
  onExecuted?(commands: readonly MergeCommand[], nowMs: number): void;
}

/** The result of an applied write, held until enough members have the write. */
interface Held {
  readonly waiter: WriteWaiter;
  readonly token: number;
  readonly answer: (dot: Dot) => void;
}

/**
 * The write path of a leaderless group: each batch becomes the next entry of this replica's own origin log. A write at
 * a level above `one` is answered when enough members have it.
 */
export class WritePath extends Writes {
  readonly fetching: FetchingWrites;
  readonly #options: WritePathOptions;
  /** Whether batches are parked instead of proposed in this turn. */
  #holding = false;
  /** Number of times this replica has taken a new writer id, and with it a new log. */
  #renewals = 0;
  #applied: Dot | null = null;
  readonly #held = new Map<Level, Held[]>();
  readonly #queue: MergeQueue;
  /** The id of the last merge batch, and whether the last appended batch was one. */
  #mergeId = 0;
  #followsMerge = false;
  /** True from `keepRefused` until `takeQueued`. */
  #handsOver = false;

  constructor(options: WritePathOptions) {
    const compressor = new BatchCompressor(options.stats, options.compresses);
    super({ ...options, compressor });
    this.#options = options;
    this.fetching = new FetchingWrites(options);
    this.#queue = new MergeQueue(options.merging, compressor);
  }

  override get pendingBatches(): number {
    return super.pendingBatches + Number(this.hasQueued || this.fetching.isPending);
  }

  override get pendingWrites(): number {
    return super.pendingWrites + Number(this.hasQueued || this.fetching.isPending);
  }

  override get hasReadsToHandOver(): boolean {
    return super.pendingWrites === 0 && super.pendingBatches > 0;
  }

  /** True while writes of a merging group wait for `execute`. */
  get hasQueued(): boolean {
    return !this.#queue.isEmpty && !this.#handsOver;
  }

  override keepRefused(): void {
    super.keepRefused();
    this.#handsOver = true;
  }

  /** The writes of a merging group that were not executed since `keepRefused`, in order. */
  takeQueued(): readonly MergeRequest[] {
    this.#handsOver = false;
    return this.#queue.takeAll();
  }

  override submit(
    command: MergeCommand,
    waiter: WriteWaiter,
    token: number,
    level: Level = 'one',
    seenCounter = 0,
  ): void {
    if (this.stopped !== null || !this.#options.merges()) super.submit(command, waiter, token, level, seenCounter);
    else this.#queue.add(new MergeRequest(command, waiter, token, level, seenCounter));
  }

  override read(waiter: ReadWaiter, token: number): boolean {
    if (!this.fetching.isEmpty) return false;
    return this.hasQueued ? this.#queue.read(waiter, token) : super.read(waiter, token);
  }

  /** Executes and appends the next merge batch. The engine must be writable, and have no undelivered batch. */
  execute(): void {
    this.seal(false); // Serves the reads that precede the queued writes.
    if (super.pendingBatches > 0) return;
    this.#queue.execute((batch, requests, nowMs) => {
      this.#mergeId = this.takeId();
      this.#options.onExecuted?.(
        requests.map(({ command }) => command),
        nowMs,
      );
      this.propose({ ...batch, id: this.#mergeId }, nowMs);
    });
  }

  /** Closes the open batch, and hands it to the engine unless `hold` is set. */
  override seal(hold = this.#holding): void {
    this.#holding = hold;
    super.seal();
  }

  override retryParked(): void {
    this.#holding = false;
    super.retryParked();
  }

  /** A merge batch has the time that its commands have seen, since members compare it with deadlines. */
  protected propose(batch: WriteBatch, wallMs = this.#options.nowMs()): void {
    if (this.#holding) return this.park(batch);
    const { id, payload, seenCounter, tokens } = batch;
    this.table.propose(batch, null, term(0));
    const restates = id === this.#mergeId && !this.#followsMerge;
    this.#options.step({ type: 'write', id, payload, commands: tokens.length, wallMs, seenCounter, restates });
  }

  protected parkedTooLong(): KvorumError {
    if (this.#options.isStalled()) return new KvorumError('busy', 'Writes wait for a memtable flush');
    return new KvorumError(
      'starting',
      'The replica has not received a digest from the other members of the keyspace yet',
    );
  }

  onWritten(outcomes: readonly WriteOutcome[]): void {
    for (const { id, dot, refused } of outcomes) {
      if (dot !== null) this.#followsMerge = id === this.#mergeId;
      const batch = this.table.takeProposed(id);
      if (batch === undefined) continue; // The batch timed out, and was answered as unknown.
      if (dot !== null) this.table.appended(batch, logIndex(dot.seq), term(this.#renewals));
      else if (refused === 'starting') this.park(batch);
      else if (refused === 'clock_exhausted') this.refuse(batch, new KvorumError('clock_exhausted'));
      else this.refuse(batch, new KvorumError('busy', 'Too many writes are waiting for the disk'));
    }
  }

  /**
   * Prepares to apply the batch at `dot`; returns the sink for its results, or null if no local request waits for it.
   */
  beginApply(dot: Dot, own: OriginId): ResultSink | null {
    if (dot.origin !== own) return null;
    const [mine] = this.table.takeAppended(logIndex(dot.seq));
    if (mine === undefined) return null;
    this.#applied = dot;
    this.beginAnswers(mine.batch, this.#options.reader());
    return this;
  }

  endApply(): void {
    const { applying } = this;
    const dot = this.#applied;
    if (applying === null || dot === null) return;
    this.endAnswers();
    this.#applied = null;
    for (const [level, held] of this.#held) this.#awaitLevel(dot, applying.deadlineMs, level, held);
    this.#held.clear();
  }

  override onPut(position: number, created: boolean, revision: Revision, dot?: Dot): void {
    const level = this.#levelAt(position);
    if (level === null) super.onPut(position, created, revision, dot);
    else this.#hold(position, level, (waiter, token, at) => waiter.onPut(token, created, revision, at));
  }

  override onResult(position: number, result: CommandResult): void {
    const level = this.#levelAt(position);
    if (level === null) super.onResult(position, result);
    else this.#hold(position, level, (waiter, token) => waiter.onResult(token, result));
  }

  /** The level that a write must wait for; null if it is answered at once, in which case it is counted as done. */
  #levelAt(position: number): Level | null {
    const level = this.applying?.levels?.[position] ?? 'one';
    if (!isLocal(level)) return level;
    this.#options.stats.writesDone++;
    return null;
  }

  #hold(position: number, level: Level, answer: (waiter: WriteWaiter, token: number, dot: Dot) => void): void {
    const waiter = this.applying?.waiters[position];
    const token = this.applying?.tokens[position] ?? 0;
    if (waiter !== undefined) {
      const held = { waiter, token, answer: (dot: Dot) => answer(waiter, token, dot) };
      const there = this.#held.get(level);
      if (there === undefined) this.#held.set(level, [held]);
      else there.push(held);
    }
    this.answersLater(position);
    this.serveReads(position + 1);
  }

  override failAll(unknown: KvorumError, certain: KvorumError): void {
    // Writes are held only while their batch is applied, which an exception may have ended halfway.
    for (const { token, waiter } of [...this.#held.values()].flat()) waiter.onError(token, unknown);
    this.#held.clear();
    super.failAll(unknown, certain);
    if (!(this.#handsOver && certain instanceof UnderRepair)) this.#queue.refuse(Infinity, () => certain);
    this.fetching.failAll(certain);
  }

  /**
   * Waits until enough members have a locally durable write. If too few confirm it in time, it is not undone (rule G9).
   */
  #awaitLevel(dot: Dot, deadlineMs: number, level: Level, held: readonly Held[]): void {
    const { replicationWaits, stats } = this.#options;
    const need = this.#options.requirement(level, 'write');
    replicationWaits.start([dot], need, deadlineMs, (end) => {
      if (end.result === 'covered') {
        stats.writesDone += held.length;
        for (const { answer } of held) answer(dot);
        return;
      }
      stats.writesUnknown += held.length;
      const error = this.#shortfall(end, level, need, dot);
      for (const { token, waiter } of held) waiter.onError(token, error);
    });
  }

  /** Waits until all members have `dots`, with a timeout. */
  replicateToAll(dots: readonly Dot[]): Promise<void> {
    const { clock, replicationWaits, requestTimeoutMs } = this.#options;
    const need = this.#options.requirement('all', 'write');
    return new Promise((resolve) => {
      replicationWaits.start(dots, need, clock.monotonicMs() + requestTimeoutMs, () => resolve());
    });
  }

  #shortfall({ result }: WaitOutcome, level: Level, need: Requirement, dot: Dot): KvorumError {
    const { regionOf } = this.#options;
    const why = result === 'busy' ? 'Too many writes wait for other members' : 'The write is not undone';
    return tooFewHave(level, need, this.#options.holders(dot), regionOf, why);
  }

  /** Fails the pending batches after a new writer id: whether writes of the previous log survive is unknown. */
  onRenewed(): void {
    this.#renewals++;
    for (const batch of this.table.takeOlderThan(term(this.#renewals))) {
      this.unknown(batch, 'The replica took another writer id meanwhile');
    }
  }

  expire(nowMs: number): void {
    for (const batch of this.table.takeExpired(nowMs)) this.unknown(batch, 'The write did not become durable in time');
    this.expireParked(nowMs);
    this.fetching.release();
    if (this.hasQueued)
      this.#options.stats.writesRefused += this.#queue.refuse(nowMs, () => this.#options.queuedTooLong());
  }

  protected countRefused({ tokens }: WriteBatch): void {
    this.#options.stats.writesRefused += tokens.length;
  }

  protected countUnknown({ tokens }: WriteBatch): void {
    this.#options.stats.writesUnknown += tokens.length;
  }

  protected countReads(served: number): void {
    this.#options.stats.readsServed += served;
  }
}
