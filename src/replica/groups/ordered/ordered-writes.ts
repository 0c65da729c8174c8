import type { ReplicaId, Term } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Entry } from '../../../engines/entry.js';
import { uncompressBatch } from '../../../kv/compressed-batch.js';
import type { Command, CommandResult } from '../../../kv/types.js';
import { BatchBuilder, type KvStateMachine } from '../../../state-machine/index.js';
import type { WriteWaiter } from '../../router.js';
import type { MemberStats } from '../common/stats.js';
import { failBatch, type WriteBatch } from '../common/pending.js';
import { Writes, type WritesOptions } from '../common/writes.js';
import type { Declined, Executor } from '../execution/executor.js';
import { readChunk, ReceiptAssembler, type Receipt } from '../execution/receipt.js';
import { encodeRequest, needsLeader, withoutScriptRequests, withoutSentSources } from '../execution/request.js';
import type { TimeEntries } from './time-entries.js';

/** Tickets share the engine's proposal ids with batches, whose ids never get this high. */
const TICKET_MIN = 2 ** 48;

/** Stands in for a waiter that has been answered. */
const NOBODY: WriteWaiter = { onPut: () => undefined, onResult: () => undefined, onError: () => undefined };

function patientUntilMs({ proposedMs, waiters }: WriteBatch): number {
  return proposedMs + waiters.reduce((longestMs, { patienceMs = 0 }) => Math.max(longestMs, patienceMs), 0);
}

export interface OrderedWritesOptions extends WritesOptions {
  readonly self: ReplicaId;
  readonly stats: MemberStats;
  readonly time: Pick<TimeEntries, 'isReady' | 'isUsed'>;
  readonly executor: Pick<Executor, 'passes' | 'propose' | 'takeReceipt'>;
  /** Sends heartbeats while a large command is encoded. */
  readonly keepAlive?: () => void;
  /** Hands a proposal to the engine and schedules a turn. */
  step(event: { readonly type: 'propose'; readonly id: number; readonly payload: Uint8Array }): void;
}

/**
 * The write path of a leader-based group. A batch with calls that the leader executes is proposed as a request under a ticket. The leader
 * appends its effects in one or more entries, and their receipts, not the engine's outcome, say which commands to
 * answer.
 */
export abstract class OrderedWrites extends Writes {
  readonly #options: OrderedWritesOptions;
  /** The hashes of the scripts in the open batch. */
  readonly #sources = new Set<string>();
  readonly #assembler = new ReceiptAssembler();
  /** True if the open batch has calls that the leader executes. */
  #needsLeader = false;
  /** The last ticket issued; 0 until the first request. */
  #lastTicket = 0;
  /** The leader's replies for the entry that is being applied. */
  #answers: Receipt['answers'] | null = null;

  protected constructor(options: OrderedWritesOptions) {
    super(options, new BatchBuilder(true));
    this.#options = options;
  }

  /** Called when the leader's queue has refused a proposal before the engine saw it. */
  protected abstract onDeclined(id: number, reason: Declined): void;

  /** Called just before commands of `batch` are applied. */
  protected onEffective(_batch: WriteBatch): void {}

  /** A number below 2^52 at which this process starts its tickets. Tickets in the log must differ between processes. */
  protected ticketOffset(): number {
    return 0;
  }

  protected override get isTimed(): boolean {
    return this.#options.time.isUsed;
  }

  protected override encode(command: Command, builder: BatchBuilder): void {
    const { calls } = command;
    if (!needsLeader(calls) || this.#options.executor.passes(calls))
      return builder.addCommand(withoutScriptRequests(command));
    builder.addCommand({ ...command, calls: withoutSentSources(calls, this.#sources) }, this.#options.keepAlive);
    this.#needsLeader = true;
    for (const { script } of calls.list) if (script !== undefined) this.#sources.add(script.sha);
  }

  protected override takeNeedsLeader(): boolean {
    if (!this.#needsLeader) return false;
    this.#needsLeader = false;
    if (this.#sources.size > 0) this.#sources.clear();
    return true;
  }

  /**
   * Hands a batch to the leader of `term`. A batch behind a request becomes a request, too: it may wait for longer than
   * the engine remembers a forwarded proposal.
   */
  protected send(batch: WriteBatch, leader: ReplicaId | null, term: Term): void {
    const { executor, self } = this.#options;
    const isRequest = batch.needsLeader || batch.answered > 0 || (this.#lastTicket > 0 && this.table.hasRequests);
    const id = isRequest ? this.#nextTicket() : batch.id;
    this.table.propose(batch, leader, term, id);
    executor.propose({
      from: self,
      payload: isRequest ? encodeRequest(id, batch.answered, batch.payload) : batch.payload,
      submit: (payload) => this.#options.step({ type: 'propose', id, payload }),
      decline: (reason) => this.onDeclined(id, reason),
    });
  }

  #nextTicket(): number {
    if (this.#lastTicket === 0) this.#lastTicket = TICKET_MIN + this.ticketOffset();
    return ++this.#lastTicket;
  }

  /** True for the id of a request. The engine accepts its first entry only, so an acceptance says nothing. */
  protected isTicket(id: number): boolean {
    return id > TICKET_MIN;
  }

  /**
   * Applies a batch entry. `mine` is the local batch that was appended as this entry, or null if there is none or it
   * has timed out.
   */
  protected applyCommands(entry: Entry, kv: KvStateMachine, mine: WriteBatch | null): void {
    if (mine !== null) return this.#applyOwn(entry.payload, kv, mine);
    if (this.#lastTicket === 0) return kv.applyBatch(entry.payload, null);
    let { payload } = entry;
    let receipt = this.#options.executor.takeReceipt(entry);
    if (receipt === null && this.table.size > 0) {
      payload = uncompressBatch(payload);
      receipt = this.#receiptIn(payload, kv);
    }
    const batch = receipt === null ? undefined : this.table.proposedAs(receipt.ticket);
    if (receipt === null || batch === undefined) kv.applyBatch(payload, null);
    else this.#applyEffects(payload, kv, batch, receipt);
  }

  #receiptIn(payload: Uint8Array, { reader }: KvStateMachine): Receipt | null {
    const chunk = readChunk(payload);
    if (chunk === null || this.table.proposedAs(chunk.ticket) === undefined) return null;
    return this.#assembler.add(chunk, reader.onProgress);
  }

  #applyEffects(payload: Uint8Array, kv: KvStateMachine, batch: WriteBatch, { answers, ticket }: Receipt): void {
    const { clock, requestTimeoutMs } = this.#options;
    const answered = batch.answered + answers.length;
    if (answered === batch.waiters.length) this.table.takeProposed(ticket);
    this.onEffective(batch);
    this.#answers = answers;
    this.#applyOwn(payload, kv, batch);
    this.#answers = null;
    batch.answered = answered;
    this.table.prolong(batch.id, clock.monotonicMs(), requestTimeoutMs);
  }

  #applyOwn(payload: Uint8Array, kv: KvStateMachine, batch: WriteBatch): void {
    this.beginAnswers(batch, kv.reader);
    kv.applyBatch(payload, this);
    this.endAnswers();
    this.#options.stats.proposalsCommitted++;
  }

  override onResult(at: number, result: CommandResult): void {
    const answer = this.#answers?.[at] ?? null;
    if (answer === null) return super.onResult(at, result);
    const { published, refusal, replies } = answer;
    if (refusal !== undefined) return this.onFailed(at, refusal);
    const { duplicate, error, operations, revision } = result;
    const answered = { revision, operations, error, duplicate, replies };
    super.onResult(at, published.length === 0 ? answered : { ...answered, published });
  }

  /** Extends the deadlines of expired batches for their waiters with `patienceMs`, and times out the other waiters. */
  protected waitForPatient(nowMs: number): void {
    for (const batch of this.table.postponeDue(nowMs, patientUntilMs)) {
      const { waiters } = batch;
      batch.isOverdue = true;
      batch.waiters = waiters.map((waiter) => (waiter.patienceMs === undefined ? NOBODY : waiter));
      const impatient = waiters.map((waiter) => (waiter.patienceMs === undefined ? waiter : NOBODY));
      failBatch(
        { ...batch, waiters: impatient },
        new KvorumError('outcome_unknown', 'The write was not committed in time'),
      );
    }
  }

  protected countRefused(): void {
    this.#options.stats.proposalsRefused++;
  }

  protected countUnknown(): void {
    this.#options.stats.proposalsUnknown++;
  }

  protected countReads(served: number): void {
    this.#options.stats.readsServed += served;
  }
}
