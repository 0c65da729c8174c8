import { assert } from '../../base/assert.js';
import { indexAfter, type LogIndex, type Term } from '../../base/brand.js';
import type { HardState, Persist } from '../raft/events.js';
import type { MembershipPair } from '../raft/membership.js';
import type { LogEntry, RaftLog } from './log.js';
import type { Entry } from '../raft/messages.js';

/**
 * The commit index is piggybacked on a log write once it has advanced by this many entries. Persisting it only speeds
 * up a restart and is not needed for safety (rules C6, R3). It gets a write of its own only when idle (`noteCommit`).
 */
const COMMIT_STRIDE = 64;

interface Batch {
  readonly batch: number;
  /** Last log index that this batch makes durable; lowered if the log is truncated while the write is in flight. */
  lastIndex: LogIndex;
  readonly term: Term;
  /** The term of this member's candidacy, if the batch persists its vote for itself (rule R1). */
  readonly selfVote: Term | null;
  readonly sentTick: number;
  readonly synced: boolean;
}

/** Window for the median fsync latency; a median ignores a single slow or fast outlier. */
const FSYNC_WINDOW = 3;

/**
 * Tracks which prefix of the log is durable, and the writes in flight.
 *
 * Writes complete in order of batch number. A batch must not acknowledge entries that were overwritten after the batch
 * was issued, even if equal entries later replaced them (ABA, rule R5). For example, batch 1 writes entry 7, batch 2
 * overwrites entry 7 for another leader, and batch 3 writes the first entry 7 again. When batch 1 completes, entry 7 is
 * not durable: a crash after batch 2 would leave the other entry on disk. `onTruncated` therefore lowers the last index
 * of every batch in flight, and no terms need to be compared.
 */
export class Persistence<E extends LogEntry = Entry, M = MembershipPair> {
  /** Highest index up to which the log on disk equals the log in memory. */
  persistedIndex: LogIndex;
  /** Highest term on disk; a message of this term need not wait for an fsync. */
  durableTerm: Term;
  readonly #inFlight: Batch[] = [];
  #nextBatch = 1;
  /** First log index not yet included in a write. */
  #unsentFrom: LogIndex;
  #hardStateDirty = false;
  #selfVote: Term | null = null;
  #commitWritten: LogIndex;
  #commitDue = false;
  #commitTick = 0;
  /** Recent fsync latencies in ticks, oldest first. Seeded with 0 so that the first fsync alone is not the median. */
  readonly #syncTicks: number[] = [0];
  /** Median fsync latency in ticks, initially 0. Cached because it is read on every tick. */
  typicalSyncTicks = 0;

  constructor(persistedIndex: LogIndex, durableTerm: Term, commit: LogIndex) {
    this.persistedIndex = persistedIndex;
    this.durableTerm = durableTerm;
    this.#unsentFrom = indexAfter(persistedIndex);
    this.#commitWritten = commit;
  }

  /** Marks the hard state dirty after a change of term or vote. `selfVote` is the term of an own candidacy. */
  markHardState(selfVote: Term | null = null): void {
    this.#hardStateDirty = true;
    this.#selfVote = selfVote;
  }

  /** Marks the membership pair dirty, so that it is written atomically with its entries (rule R4). */
  markMemberships(): void {
    this.#hardStateDirty = true;
  }

  /**
   * Called on every tick: schedules a write of the commit index, without fsync, if it has advanced, no write is pending
   * and `everyTicks` have passed. A killed member then still knows which entries were committed, and can detect a later
   * leader that lacks them (lost-history.ts).
   */
  noteCommit(log: RaftLog<E>, commit: LogIndex, tick: number, everyTicks: number): void {
    if (commit <= this.#commitWritten || tick - this.#commitTick < everyTicks) return;
    if (this.#inFlight.length > 0 || this.hasWork(log)) return;
    this.#commitDue = true;
    this.#commitTick = tick;
  }

  /** Records that the in-memory log was truncated from `index` on. */
  onTruncated(index: LogIndex): void {
    const before = indexAfter(index, -1);
    if (this.persistedIndex > before) this.persistedIndex = before;
    if (this.#unsentFrom > index) this.#unsentFrom = index;
    for (const batch of this.#inFlight) if (batch.lastIndex > before) batch.lastIndex = before;
  }

  onReset(index: LogIndex): void {
    for (const batch of this.#inFlight) batch.lastIndex = Math.min(batch.lastIndex, index) as LogIndex;
    this.persistedIndex = index;
    this.#unsentFrom = indexAfter(index);
  }

  /** Records that a snapshot made the log durable up to `index`, with later entries retained. */
  onCovered(index: LogIndex): void {
    if (this.persistedIndex < index) this.persistedIndex = index;
    if (this.#unsentFrom <= index) this.#unsentFrom = indexAfter(index);
  }

  hasWork(log: RaftLog<E>): boolean {
    return this.#hardStateDirty || this.#commitDue || this.#unsentFrom <= log.lastIndex;
  }

  /** True when no write is due or in flight and the commit index is on disk. */
  isSettled(log: RaftLog<E>, commit: LogIndex): boolean {
    return this.#inFlight.length === 0 && commit <= this.#commitWritten && !this.hasWork(log);
  }

  /** Issues the next batch for the write-ahead log; null if there is nothing to write. */
  take(log: RaftLog<E>, hardState: HardState, memberships: M, tick: number): Persist<E, M> | null {
    if (!this.hasWork(log)) return null;
    const entries = this.#unsentFrom <= log.lastIndex ? log.range(this.#unsentFrom, log.lastIndex) : [];
    const mustSync = this.#hardStateDirty || entries.length > 0;
    const withHardState = !mustSync || this.#hardStateDirty || hardState.commit >= this.#commitWritten + COMMIT_STRIDE;
    if (withHardState) this.#commitWritten = hardState.commit;
    const batch = this.#nextBatch++;
    this.#inFlight.push({
      batch,
      lastIndex: log.lastIndex,
      term: hardState.term,
      selfVote: this.#selfVote,
      sentTick: tick,
      synced: mustSync,
    });
    this.#unsentFrom = indexAfter(log.lastIndex);
    this.#hardStateDirty = false;
    this.#commitDue = false;
    this.#selfVote = null;
    return {
      batch,
      hardState: withHardState ? hardState : null,
      memberships: withHardState ? memberships : null,
      entries,
      mustSync,
    };
  }

  /** Marks all batches up to `batch` durable. Returns the latest term whose self-vote became durable, or null. */
  complete(batch: number, tick: number): Term | null {
    assert(batch < this.#nextBatch, () => `batch ${batch} was issued before it completed`);
    let selfVote: Term | null = null;
    for (;;) {
      const oldest = this.#inFlight[0];
      if (oldest === undefined || oldest.batch > batch) return selfVote;
      this.#inFlight.shift();
      if (oldest.synced) this.#noteSync(tick - oldest.sentTick);
      if (oldest.lastIndex > this.persistedIndex) this.persistedIndex = oldest.lastIndex;
      if (oldest.term > this.durableTerm) this.durableTerm = oldest.term;
      selfVote = oldest.selfVote ?? selfVote;
    }
  }

  /** Age in ticks of the oldest write that is waiting for an fsync (rule R7). */
  oldestAgeTicks(tick: number): number {
    if (this.#inFlight.length === 0) return 0;
    const oldest = this.#inFlight.find(({ synced }) => synced);
    return oldest === undefined ? 0 : tick - oldest.sentTick;
  }

  #noteSync(ticks: number): void {
    this.#syncTicks.push(ticks);
    if (this.#syncTicks.length > FSYNC_WINDOW) this.#syncTicks.shift();
    if (ticks === this.typicalSyncTicks) return; // The median is unchanged: the usual case needs no sort.
    const sorted = [...this.#syncTicks].sort((a, b) => a - b);
    this.typicalSyncTicks = sorted[Math.floor((sorted.length - 1) / 2)] ?? 0;
  }
}
