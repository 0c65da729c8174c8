import type { LogIndex, ReplicaId, Term } from '../../../base/brand.js';
import { assert } from '../../../base/assert.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Prng } from '../../../base/prng.js';
import type { ProposalOutcome } from '../../../engines/raft/events.js';
import type { Entry } from '../../../engines/raft/messages.js';
import type { KvStateMachine } from '../../../state-machine/index.js';
import type { Declined } from '../execution/executor.js';
import { OrderedWrites, type OrderedWritesOptions } from '../ordered/ordered-writes.js';
import { PARKED_MS_MAX } from '../common/parked.js';
import { isUnordered, type WriteBatch } from '../common/pending.js';

export interface WritePathOptions extends OrderedWritesOptions {
  /** The source of ticket numbers and tags, seeded anew at each start of the process. */
  readonly prng: Prng;
  /** The error for a batch that has waited for a leader in vain. */
  noLeader(): KvorumError;
  /** The leader and term that a proposal would go to now, as far as the engine knows. */
  target(): { readonly leader: ReplicaId | null; readonly term: Term };
}

/**
 * The write path of a raft member. Any leader may append a batch that is proposed here, and it is answered when it is
 * applied here. A batch that certainly was not committed is proposed again, and two rules keep batches in order.
 *
 * A batch waits while a later one, or one of an earlier term, may still be committed. The first committed entry of a
 * new term settles all batches of earlier terms, so after a failover the lost batches go first.
 *
 * A batch is refused once a later one has, or may have, taken effect.
 *
 * The leader's answer names the entry of a forwarded batch. A follower also tags its batches, so that the log alone
 * tells whether one was committed, also if the leader dies before it answers and other batches have the same commands.
 */
export class WritePath extends OrderedWrites {
  readonly #options: WritePathOptions;
  #appliedTerm = 0 as Term;
  /** The term of the last proposal, and the highest batch id proposed so far. */
  #proposedTerm = 0 as Term;
  #proposedId = 0;
  /** The highest batch id that has, or may have, taken effect. */
  #effectiveId = 0;
  /** The random number below 2^52 at which this process starts its tags; null until the first. */
  #tagOffset: number | null = null;

  constructor(options: WritePathOptions) {
    super(options);
    this.#options = options;
  }

  protected propose(batch: WriteBatch): void {
    const { leader, term } = this.#options.target();
    if (batch.id < this.#effectiveId) {
      return isUnordered(batch)
        ? this.send(batch, leader, term)
        : this.refuse(batch, new KvorumError('lost_leadership'));
    }
    if (this.#mustWait(batch, term) || !this.#options.time.isReady(batch.payload)) return this.park(batch);
    this.#proposedTerm = term;
    this.#proposedId = Math.max(this.#proposedId, batch.id);
    this.send(batch, leader, term);
  }

  protected override ticketOffset(): number {
    return this.#options.prng.uint32() * 2 ** 20;
  }

  protected override tagOf(id: number): number | null {
    const { prng, self } = this.#options;
    if (this.#options.target().leader === self) return null;
    this.#tagOffset ??= prng.uint32() * 2 ** 20 + (prng.uint32() >>> 12);
    return this.#tagOffset + id;
  }

  protected onDeclined(id: number, refused: Declined): void {
    this.onOutcomes([{ id, accepted: null, refused }], 0 as LogIndex);
  }

  protected override onEffective({ id }: WriteBatch): void {
    this.#mayHaveTakenEffect(id);
  }

  #mustWait({ id }: WriteBatch, term: Term): boolean {
    if (this.table.size === 0) return false;
    if (term > this.#proposedTerm && this.#appliedTerm <= this.#proposedTerm) return true;
    return id < this.#proposedId && this.table.hasLater(id);
  }

  protected override unknown(batch: WriteBatch, detail: string): void {
    this.#mayHaveTakenEffect(batch.id);
    super.unknown(batch, detail);
  }

  #mayHaveTakenEffect(id: number): void {
    if (id > this.#effectiveId) this.#effectiveId = id;
  }

  protected parkedTooLong(): KvorumError {
    return this.#options.noLeader();
  }

  /** Processes the proposal outcomes of one drain. */
  onOutcomes(outcomes: readonly ProposalOutcome[], appliedIndex: LogIndex): void {
    for (const outcome of outcomes) {
      if (outcome.accepted !== null && this.isTicket(outcome.id)) continue;
      const batch = this.table.takeProposed(outcome.id);
      if (batch === undefined) continue; // The batch has timed out, and its waiters have been told that the outcome is unknown.
      const { accepted, refused } = outcome;
      if (accepted !== null) this.#onAccepted(batch, accepted.index, accepted.term, appliedIndex);
      else if (refused === 'busy')
        this.refuse(batch, new KvorumError('busy', 'Too many writes are waiting to be committed'));
      else this.park(batch);
    }
  }

  #onAccepted(batch: WriteBatch, index: LogIndex, term: Term, appliedIndex: LogIndex): void {
    if (index <= appliedIndex) {
      // The entry overtook the leader's answer and was applied without its waiters, so its results are lost.
      this.unknown(batch, 'The result was lost on the way from the leader');
      return;
    }
    if (term < this.#appliedTerm) this.park(batch);
    else this.table.appended(batch, index, term);
  }

  /** Applies one committed entry and answers its waiters. */
  applyEntry(entry: Entry, kv: KvStateMachine): void {
    const waiting = this.table.takeAppended(entry.index);
    const mine = waiting.find(({ term }) => term === entry.term)?.batch ?? this.table.takeTagged(entry);
    assert(mine === undefined || entry.kind === 'commands', 'an entry of a local batch holds commands');
    if (mine !== undefined) this.#mayHaveTakenEffect(mine.id);
    // Overwritten batches are parked before any answer, because a waiter may submit its next write at once.
    for (const { batch } of waiting) if (batch !== mine) this.park(batch);
    if (entry.kind === 'commands') this.applyCommands(entry, kv, mine ?? null);
    this.#onCommittedTerm(entry.term);
  }

  /** Retries the batches of older terms once an entry of `term` is applied, because they can no longer be committed. */
  #onCommittedTerm(term: Term): void {
    if (term <= this.#appliedTerm) return;
    this.#appliedTerm = term;
    for (const batch of this.table.takeOlderThan(term)) this.park(batch);
    // All receipts of older terms are applied, so the unanswered commands of their requests have not taken effect.
    for (const batch of this.table.takeRequestsBefore(term)) this.park(batch);
    // The engine has refused the forwarded batches that the log lacks. The remaining ones may be in the log.
    this.#mayHaveTakenEffect(this.table.lastProposedBefore(term));
    this.retryParked();
  }

  /** Shortens the wait for batches that were forwarded to `peer`, whose answers are lost with the link. */
  onPeerDown(peer: ReplicaId): void {
    this.table.shortenDeadlinesAt(peer, this.#lateAnswerDeadlineMs());
  }

  /**
   * Shortens the wait for batches that went to a leader before `term`, which appends nothing more and rarely answers.
   */
  onTerm(term: Term): void {
    this.table.shortenDeadlinesBefore(term, this.#lateAnswerDeadlineMs());
  }

  /**
   * The deadline for a batch whose leader is disconnected or deposed. Its answer rarely comes, but the next leader's
   * first entry shows whether the batch was appended (engines/raft/forwards.ts), so the batch waits for one election.
   */
  #lateAnswerDeadlineMs(): number {
    return this.#options.clock.monotonicMs() + (this.#options.leaderWaitMs ?? PARKED_MS_MAX);
  }

  /**
   * Fails with an unknown outcome the batches that a snapshot up to (index, term) may contain, because their results
   * are lost.
   */
  onSnapshotInstalled(index: LogIndex, term: Term): void {
    const replaced = [...this.table.takeUpTo(index), ...this.table.takeRequestsBefore(term + 1)];
    for (const batch of replaced) this.unknown(batch, 'A snapshot replaced the log meanwhile');
    this.#onCommittedTerm(term);
  }

  /** Fails the batches whose deadline has passed. */
  expire(nowMs: number): void {
    this.waitForPatient(nowMs);
    for (const batch of this.table.takeExpired(nowMs)) this.unknown(batch, 'No majority confirmed the write in time');
    this.expireParked(nowMs);
  }
}
