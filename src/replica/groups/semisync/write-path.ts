import type { LogIndex, ReplicaId, Term } from '../../../base/brand.js';
import { assert } from '../../../base/assert.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Entry } from '../../../engines/entry.js';
import type { ProposalOutcome, WriteRefusal } from '../../../engines/semisync/events.js';
import type { KvStateMachine } from '../../../state-machine/index.js';
import type { Command, ValueRef } from '../../../kv/types.js';
import type { Declined } from '../execution/executor.js';
import { OrderedWrites, type OrderedWritesOptions } from '../ordered/ordered-writes.js';
import { PARKED_MS_MAX } from '../common/parked.js';
import type { WriteBatch } from '../common/pending.js';
import type { ReadWaiter, WriteWaiter } from '../../router.js';
import { notLeader } from '../ordered/not-leader.js';
import { refusalError } from './refusals.js';
import type { SemisyncStats } from './stats.js';

/**
 * The share of the leader wait during which a new leader may still be finding its followers: a few round trips and an
 * fsync.
 */
const OPENING_SHARE = 1 / 4;

export interface WritePathOptions extends OrderedWritesOptions {
  readonly stats: SemisyncStats;
  epoch(): Term;
  /** The leader as far as the engine knows, which may be this member. */
  leader(): ReplicaId | null;
  /** How long this member has led its current epoch. */
  ledMs(): number;
  /** The refusal for client writes while the leader cannot open its epoch or log the initial write quorum; else null. */
  refusal(): WriteRefusal | null;
  /** The received and required acknowledgements of an appended entry; null once it is committed. */
  acksOf(index: LogIndex): { readonly acks: number; readonly required: number } | null;
}

/**
 * The write path of a semisync member. Only the leader accepts writes; the routing layer forwards those of other
 * replicas. When the member stops leading, its appended writes fail at once with an unknown outcome (rule Q4).
 */
export class WritePath extends OrderedWrites {
  readonly #options: WritePathOptions;

  constructor(options: WritePathOptions) {
    super(options);
    this.#options = options;
  }

  override put(key: ValueRef, value: ValueRef, waiter: WriteWaiter, token: number): void {
    const refusal = this.#refusal();
    if (refusal === null) super.put(key, value, waiter, token);
    else waiter.onError(token, refusal);
  }

  override submit(command: Command, waiter: WriteWaiter, token: number): void {
    const refusal = this.#refusal();
    if (refusal === null) super.submit(command, waiter, token);
    else waiter.onError(token, refusal);
  }

  #refusal(): KvorumError | null {
    const leader = this.#options.leader();
    if (this.stopped !== null || leader === null || leader === this.#options.self) return this.stopped;
    this.#options.stats.proposalsRefused++;
    return notLeader(leader);
  }

  override read(waiter: ReadWaiter, token: number): boolean {
    return this.#options.leader() === this.#options.self && super.read(waiter, token);
  }

  protected propose(batch: WriteBatch): void {
    const leader = this.#options.leader();
    if (leader === null) return this.park(batch);
    if (leader !== this.#options.self) return this.refuse(batch, notLeader(leader));
    if (!this.#options.time.isReady(batch.payload)) return this.park(batch);
    const refused = this.#options.refusal();
    if (refused !== null) return this.#onRefused(batch, refused);
    this.send(batch, leader, this.#options.epoch());
  }

  protected onDeclined(id: number, reason: Declined): void {
    this.onOutcomes([{ id, accepted: null, refused: { reason } }], 0 as LogIndex);
  }

  protected parkedTooLong(): KvorumError {
    return new KvorumError('no_leader');
  }

  /**
   * Processes the proposal outcomes of one drain. All refused batches leave the table before any is retried, which
   * keeps their order.
   */
  onOutcomes(outcomes: readonly ProposalOutcome[], appliedIndex: LogIndex): void {
    const refused: (readonly [WriteBatch, WriteRefusal])[] = [];
    for (const outcome of outcomes) {
      if (outcome.accepted !== null && this.isTicket(outcome.id)) continue;
      const batch = this.table.takeProposed(outcome.id);
      if (batch === undefined) continue; // The batch has timed out, and its waiters have been told that the outcome is unknown.
      const { accepted } = outcome;
      if (accepted === null) {
        refused.push([batch, outcome.refused ?? { reason: 'not_leader' }]);
        continue;
      }
      assert(accepted.index > appliedIndex, 'nothing is applied before its outcome is reported');
      this.table.appended(batch, accepted.index, accepted.term);
    }
    for (const [batch, refusal] of refused) this.#onRefused(batch, refusal);
  }

  #onRefused(batch: WriteBatch, refused: WriteRefusal): void {
    // A new leader's followers count only after their logs are compared, so writes wait for that instead of failing.
    const isOpening = this.#options.ledMs() < (this.#options.leaderWaitMs ?? PARKED_MS_MAX) * OPENING_SHARE;
    if (refused.reason !== 'not_leader' && !(refused.reason === 'not_enough_replicas' && isOpening)) {
      if (refused.reason === 'not_enough_replicas') {
        this.#options.stats.refusedNotEnoughReplicas += batch.waiters.length;
      }
      this.refuse(batch, refusalError(refused));
      return;
    }
    // Nothing was appended, so the batch may be retried, unless a later batch is already proposed.
    if (batch.isOverdue === true || this.table.hasLater(batch.id))
      this.refuse(batch, new KvorumError('lost_leadership'));
    else if (this.#options.leader() === this.#options.self) this.park(batch);
    else this.propose(batch);
  }

  /** Applies one committed entry and answers its waiters. */
  applyEntry(entry: Entry, kv: KvStateMachine): void {
    const [mine] = this.table.takeAppended(entry.index);
    assert(mine === undefined || mine.term === entry.term, 'only the leader of an epoch appends its entries');
    assert(mine === undefined || entry.kind === 'commands', 'an entry of a local batch holds commands');
    if (entry.kind === 'commands') this.applyCommands(entry, kv, mine?.batch ?? null);
  }

  /**
   * Fails the proposed batches after a loss of leadership, because the next epoch may roll them back. `now` is an epoch
   * that this member has led since, whose batches stay.
   */
  stopLeading(now: Term | null): void {
    const gone =
      now === null ? this.table.takeAll() : [...this.table.takeOlderThan(now), ...this.table.takeRequestsBefore(now)];
    for (const batch of gone) this.unknown(batch, 'The replica stopped leading before enough followers had the write');
  }

  /** Fails the batches whose deadline has passed. */
  expire(nowMs: number): void {
    this.waitForPatient(nowMs);
    for (const { batch, index } of this.table.takeLate(nowMs)) this.unknown(batch, ...this.#lateAt(index));
    for (const batch of this.table.takeExpired(nowMs)) this.unknown(batch, 'The write was not committed in time');
    this.expireParked(nowMs);
  }

  /**
   * The error detail for an appended batch that timed out. It stays in the log and may still be committed (rule Q1).
   */
  #lateAt(index: LogIndex): readonly [detail: string, extra: Readonly<Record<string, unknown>>] {
    const acks = this.#options.acksOf(index);
    if (acks === null) return ['The write was committed, but not applied in time', { index }];
    const detail = `${acks.acks} of ${acks.required} followers have acknowledged it, it may still take effect`;
    return [detail, { index, ...acks }];
  }
}
