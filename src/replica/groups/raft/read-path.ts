import type { LogIndex } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { Suspensions } from '../../../base/suspensions.js';
import type { RaftEvent, ReadOutcome } from '../../../engines/raft/events.js';
import type { KvReader } from '../../../kv/types.js';
import { tooManyReads } from '../common/reads.js';
import { OrderedReads, type OrderedReadsOptions, type ReadBatch as SharedRound } from '../ordered/ordered-reads.js';
import type { ReadWaiter } from '../../router.js';

/** How long a read waits for a leader before it is answered `no_leader`. */
const READ_RETRY_MS_MAX = 2000;

export interface ReadPathOptions extends OrderedReadsOptions {
  step(event: RaftEvent): void;
  /** The error for a read that has waited for a leader in vain. */
  noLeader(): KvorumError;
  /** True if the leader lease holds at this instant (rule L6). */
  leaseValid(): boolean;
  /** True if this member leads, and has applied its read index. */
  isCurrent(): boolean;
  /** Reports a read that was served under the lease without a request to the engine. */
  onLeaseRead(): void;
  /** Adds the batch to a shared read round, or returns false. Without it, the engine runs all rounds. */
  share?(id: number): boolean;
}

interface ReadBatch extends SharedRound {
  /** True if the reads accept the leader lease in place of a round (rule L4). */
  readonly lease: boolean;
}

/** The reads of this turn, separately for lease reads and read index rounds. */
interface OpenBatch {
  readonly lease: boolean;
  waiters: ReadWaiter[];
  tokens: number[];
}

/**
 * The read path of a raft member. All linearizable reads of a turn share one read index, and wait until it is applied
 * (rules L1, L2, L3).
 */
export class ReadPath extends OrderedReads<ReadBatch> {
  readonly #options: ReadPathOptions;
  readonly #open: readonly OpenBatch[] = [
    { lease: false, waiters: [], tokens: [] },
    { lease: true, waiters: [], tokens: [] },
  ];
  /** True if an open batch has reads. Most drains of a busy group find none. */
  #hasOpen = false;
  readonly #suspensions: Suspensions;
  #retry: ReadBatch[] = [];
  /** Every write that was acknowledged before this monotonic time is applied here. */
  #freshMs = Number.NEGATIVE_INFINITY;

  constructor(options: ReadPathOptions) {
    super(options);
    this.#options = options;
    this.#suspensions = new Suspensions(options.clock);
  }

  get pendingBatches(): number {
    const open = this.#open.filter(({ waiters }) => waiters.length > 0).length;
    return this.rounds + this.#retry.length + open;
  }

  /** True if a batch waits for `retry`. */
  get hasRetries(): boolean {
    return this.#retry.length > 0;
  }

  read(waiter: ReadWaiter, token: number, lease: boolean): void {
    if (lease && this.#needsNoRound()) {
      this.#options.onLeaseRead();
      return this.serveNow(waiter, token, this.#options.reader());
    }
    if (!this.admit(waiter, token)) return;
    const open = this.#open[lease ? 1 : 0];
    open?.waiters.push(waiter);
    open?.tokens.push(token);
    this.#hasOpen = true;
    this.#options.wake();
  }

  strong(waiter: ReadWaiter, token: number): void {
    this.read(waiter, token, false);
  }

  /** True if the applied state has every acknowledged write, by the lease, and shows no expired key. */
  #needsNoRound(): boolean {
    const options = this.#options;
    return this.stopped === null && options.isCurrent() && options.leaseValid() && !options.time.showsExpired();
  }

  /**
   * Serves a read from the local state if a read index round has confirmed that state within `maxStalenessMs`, and
   * otherwise starts a round. Only the local clock is used.
   */
  bounded(waiter: ReadWaiter, token: number, maxStalenessMs: number): void {
    if (this.#suspensions.take()) this.#freshMs = Number.NEGATIVE_INFINITY;
    const fresh = this.stopped === null && this.#options.clock.monotonicMs() - this.#freshMs <= maxStalenessMs;
    if (fresh && maxStalenessMs > 0) this.serveNow(waiter, token, this.#options.reader());
    else this.read(waiter, token, false);
  }

  /** Serves a batch and advances `#freshMs`: its round began after the batch was created, and its index is applied. */
  protected override serve(batch: ReadBatch, reader: KvReader): void {
    const askedMs = batch.deadlineMs - this.#options.requestTimeoutMs;
    if (!batch.lease && askedMs > this.#freshMs) this.#freshMs = askedMs;
    super.serve(batch, reader);
  }

  /** Seals the open batches and requests their read indexes. Called once per turn. */
  seal(): void {
    if (!this.#hasOpen) return;
    this.#hasOpen = false;
    for (const open of this.#open) {
      if (open.waiters.length === 0) continue;
      const { lease, waiters, tokens } = open;
      open.waiters = [];
      open.tokens = [];
      const { deadlineMs, id } = this.batchOf(waiters, tokens); // A spread would cost more than the rest of the round.
      this.ask({ id, waiters, tokens, deadlineMs, lease });
    }
  }

  protected request(batch: ReadBatch): void {
    const { id, lease } = batch;
    const behind = this.#options.time.isBehind();
    if (behind === null) {
      // The expiry of a key cannot be logged now, because of a leadership transfer or backpressure, so the read is
      // retried.
      this.takeAsked(id);
      this.#retry.push(batch);
      return;
    }
    if (behind) this.#options.step({ type: 'holdReads' });
    if (lease || this.#options.share?.(id) !== true) this.#options.step({ type: 'readIndex', id, lease });
  }

  retry(): void {
    if (this.#retry.length === 0) return;
    const again = this.#retry;
    this.#retry = [];
    for (const batch of again) this.ask(this.again(batch));
  }

  /** Hands the pending reads to the engine that the bootstrap has created; otherwise they would time out. */
  onEngineReplaced(): void {
    for (const batch of this.takeAll()) this.ask(this.again(batch));
  }

  /** Fails the reads that wait for a leader, because none will come. */
  refuseRetried(error: KvorumError): void {
    const again = this.#retry;
    this.#retry = [];
    for (const batch of again) this.fail(batch, error);
  }

  onOutcome({ id, index, lease, refused }: ReadOutcome, appliedIndex: LogIndex): void {
    const batch = this.takeAsked(id);
    if (batch === undefined) return;
    if (index === null) {
      if (refused === 'busy') this.fail(batch, tooManyReads());
      else this.#retry.push(batch);
    } else if (lease && !this.#options.leaseValid()) {
      // The retry uses a round, because the engine counts ticks and may not know yet that the event loop is late.
      this.ask({ ...this.again(batch), lease: false });
    } else this.confirmed(batch, index, appliedIndex);
  }

  expire(nowMs: number): void {
    this.expireRounds(nowMs, () => new KvorumError('read_timeout'));
    if (this.#retry.length === 0) return;
    const tooLateMs = nowMs + this.#options.requestTimeoutMs - READ_RETRY_MS_MAX;
    this.#retry = this.#retry.filter((batch) => {
      if (batch.deadlineMs > tooLateMs && batch.deadlineMs > nowMs) return true;
      this.fail(batch, this.#options.noLeader());
      return false;
    });
  }

  failAll(error: KvorumError): void {
    this.stopped = error;
    this.seal();
    const all = [...this.takeAll(), ...this.#retry];
    this.#retry = [];
    for (const batch of all) this.fail(batch, error);
  }
}
