import type { LogIndex } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { KvReader } from '../../../kv/types.js';
import { Reads, type ReadRequests } from '../common/reads.js';
import type { ReadWaiter } from '../../router.js';
import type { MemberStats } from '../common/stats.js';
import type { TimeEntries } from './time-entries.js';

/** The client reads that share one read index round. */
export interface ReadBatch extends ReadRequests {
  /** The id of this attempt: a counter of the member, never derived from client input (rule L7). */
  readonly id: number;
  readonly deadlineMs: number;
  /** True if the round was repeated because the leader had not yet logged the expiry of a key. */
  readonly isChecked?: true;
}

export interface OrderedReadsOptions {
  readonly clock: Clock;
  readonly requestTimeoutMs: number;
  readonly stats: MemberStats;
  readonly time: Pick<TimeEntries, 'isBehind' | 'isBehindOrHides' | 'showsExpired'>;
  wake(): void;
  /** The applied state. */
  reader(): KvReader;
}

/** The time for which one turn serves a batch of reads. */
const SHARE_MS = 20;
/** Reading the clock after every read would slow down the short ones. Heavy ones count in the `FairShare` besides. */
const READS_PER_CLOCK_CHECK = 8;

/**
 * The base of the raft and semisync read paths. A batch of reads first waits for its read index round, and then until
 * that index is applied here.
 */
export abstract class OrderedReads<B extends ReadBatch> extends Reads {
  readonly #options: OrderedReadsOptions;
  readonly #asked = new Map<number, B>();
  #waiting: { readonly batch: B; readonly index: LogIndex }[] = [];
  /** Confirmed batches that wait for a later turn, oldest first. */
  #backlog: B[] = [];
  #nextId = 1;

  protected constructor(options: OrderedReadsOptions) {
    super(options.stats);
    this.#options = options;
  }

  /** Asks the engine for a read index. */
  protected abstract request(batch: B): void;

  protected get rounds(): number {
    return this.#asked.size + this.#waiting.length + this.#backlog.length;
  }

  protected batchOf(waiters: readonly ReadWaiter[], tokens: readonly number[]): ReadBatch {
    const deadlineMs = this.#options.clock.monotonicMs() + this.#options.requestTimeoutMs;
    return { id: this.#nextId++, waiters, tokens, deadlineMs };
  }

  protected ask(batch: B): void {
    this.#asked.set(batch.id, batch);
    this.#options.stats.readRounds++;
    this.request(batch);
  }

  /** Returns the batch with a new id, for another attempt. */
  protected again(batch: B): B {
    return { ...batch, id: this.#nextId++ };
  }

  /** Removes the batch of a finished round; undefined if it has timed out and is already answered. */
  protected takeAsked(id: number): B | undefined {
    const batch = this.#asked.get(id);
    this.#asked.delete(id);
    return batch;
  }

  /** Serves a batch once its read index is applied (rule L3). */
  protected confirmed(batch: B, index: LogIndex, appliedIndex: LogIndex): void {
    const { requestTimeoutMs, time } = this.#options;
    if (index > appliedIndex) this.waitFor(batch, index);
    // The state still shows an expired key, for example because a new leader has just applied its predecessor's
    // entries.
    else if (batch.isChecked !== true && time.showsExpired(batch.deadlineMs - requestTimeoutMs)) {
      this.ask({ ...this.again(batch), isChecked: true });
    } else if (this.#backlog.length > 0) this.#backlog.push(batch);
    else if (batch.waiters.length === 1) this.serve(batch, this.#options.reader());
    else this.#serveShare(batch, READS_PER_CLOCK_CHECK);
  }

  /** Serves the reads that earlier turns have left. Called once per turn. */
  serveBacklog(): void {
    const batch = this.#backlog.shift();
    if (batch !== undefined) this.#serveShare(batch, 1);
  }

  /**
   * Serves reads for SHARE_MS, and leaves the rest to later turns. Replies are sent and counted against the buffer
   * limits only at the end of a turn, so hundreds of large ones in one turn would exhaust the memory.
   */
  #serveShare(batch: B, readsPerCheck: number): void {
    const { clock } = this.#options;
    const endMs = clock.monotonicMs() + SHARE_MS;
    const isOver = (served: number): boolean => served % readsPerCheck === 0 && clock.monotonicMs() >= endMs;
    const served = this.serveUntil(batch, this.#options.reader(), isOver);
    const { tokens, waiters } = batch;
    if (served < waiters.length)
      this.#backlog.unshift({ ...batch, waiters: waiters.slice(served), tokens: tokens.slice(served) });
    if (this.#backlog.length > 0) this.#options.wake();
  }

  /** Queues a batch until `index` is applied. */
  protected waitFor(batch: B, index: LogIndex): void {
    this.#waiting.push({ batch, index });
  }

  protected takeWaiting(): readonly B[] {
    const waiting = this.#waiting;
    this.#waiting = [];
    return [...this.#backlog.splice(0), ...waiting.map(({ batch }) => batch)];
  }

  /** Serves the batches whose read index is now applied. */
  onApplied(appliedIndex: LogIndex): void {
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { batch, index } of waiting) this.confirmed(batch, index, appliedIndex);
  }

  /** Fails the batches whose deadline has passed. `unanswered` gives the error for those whose round has not ended. */
  protected expireRounds(nowMs: number, unanswered: () => KvorumError): void {
    for (const [id, batch] of this.#asked) {
      if (batch.deadlineMs > nowMs) continue;
      this.#asked.delete(id);
      this.fail(batch, unanswered());
    }
    if (this.#waiting.length === 0) return;
    const late = this.#waiting.filter(({ batch }) => batch.deadlineMs <= nowMs);
    if (late.length === 0) return;
    this.#waiting = this.#waiting.filter(({ batch }) => batch.deadlineMs > nowMs);
    for (const { batch } of late) this.fail(batch, new KvorumError('read_timeout'));
  }

  /** Removes all batches, whether they wait for their round or for their index. */
  protected takeAll(): readonly B[] {
    const asked = [...this.#asked.values()];
    this.#asked.clear();
    return [...asked, ...this.takeWaiting()];
  }
}
