import type { LogIndex, ReplicaId, Revision, Term } from '../../../base/brand.js';
import type { Mutable } from '../../../base/mutable.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Entry } from '../../../engines/entry.js';
import type { ReplayRequest, ReplayResponse } from '../../../engines/messages.js';
import { withIdleCommands } from '../../../kv/batch-reader.js';
import { uncompressBatch } from '../../../kv/compressed-batch.js';
import type { Command, CommandResult, KvReader } from '../../../kv/types.js';
import { BatchBuilder, type KvStateMachine } from '../../../state-machine/index.js';
import type { WriteWaiter } from '../../router.js';
import type { MemberStats } from '../common/stats.js';
import { failBatch, isUnordered, type WriteBatch } from '../common/pending.js';
import { Writes, type WritesOptions } from '../common/writes.js';
import type { Declined, Executor } from '../execution/executor.js';
import type { EntryPublisher } from '../execution/publisher.js';
import { readChunk, ReceiptAssembler, type Receipt } from '../execution/receipt.js';
import { encodeRequest, needsLeader, withoutSentSources } from '../execution/request.js';
import type { AppliedState } from './applied-state.js';
import { DeferredAnswers, type UnappliedEntry } from './deferred-answers.js';
import { NO_RESULTS, type EntryResult } from './entry-results.js';
import type { TimeEntries } from './time-entries.js';

/** Tickets share the engine's proposal ids with batches, whose ids never get this high. */
const TICKET_MIN = 2 ** 48;

/** Stands in for a waiter that has been answered. */
const NOBODY: WriteWaiter = { onPut: () => undefined, onResult: () => undefined, onError: () => undefined };

function isWithdrawn(waiter: WriteWaiter): boolean {
  return waiter.isWithdrawn?.() === true;
}

function patientUntilMs({ proposedMs, waiters }: WriteBatch): number {
  return proposedMs + waiters.reduce((longestMs, { patienceMs = 0 }) => Math.max(longestMs, patienceMs), 0);
}

/** The member, as its write path needs it after damage. */
export interface HaltableMember {
  readonly state: Pick<AppliedState, 'damage' | 'revision'>;
  /** Halts the member if `error` is repairable damage; returns whether it did. */
  halts(error: unknown): boolean;
  peers(): readonly ReplicaId[];
  send(request: ReplayRequest): void;
}

/** A state at `revision` whose keys cannot be read. A read that meets it is repeated at another replica. */
function unreadableAt(revision: () => Revision, damage: unknown): KvReader {
  const fail = (): never => {
    throw damage;
  };
  return {
    get: fail,
    has: fail,
    scan: fail,
    elementsOf: fail,
    get size() {
      return fail();
    },
    get nowMs() {
      return fail();
    },
    get revision() {
      return revision();
    },
  };
}

export interface OrderedWritesOptions extends WritesOptions {
  readonly member: HaltableMember;
  readonly self: ReplicaId;
  readonly stats: MemberStats;
  readonly time: Pick<TimeEntries, 'isReady' | 'isWanted'>;
  readonly executor: Pick<Executor, 'passes' | 'propose' | 'takeReceipt'>;
  readonly publisher?: Pick<EntryPublisher, 'isOwn' | 'onBatch'> | null;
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
  /** The index of the entry whose deferred answers are being given; otherwise null. */
  answeredIndex: LogIndex | null = null;
  readonly #options: OrderedWritesOptions;
  readonly #deferred: DeferredAnswers;
  /** The highest revision that a deferred answer has shown. */
  #deferredRevision = 0;
  /** The hashes of the scripts in the open batch. */
  readonly #sources = new Set<string>();
  readonly #assembler = new ReceiptAssembler();
  /** True if the open batch has calls that the leader executes. */
  #needsLeader = false;
  /** The last ticket issued; 0 until the first request. */
  #lastTicket = 0;
  /** The leader's replies for the entry that is being applied. */
  #answers: Receipt['answers'] | null = null;
  /** True if that entry has messages. */
  #hasMessages = false;

  protected constructor(options: OrderedWritesOptions) {
    super(options, new BatchBuilder(true));
    this.#options = options;
    const { clock, member, requestTimeoutMs, self } = options;
    this.#deferred = new DeferredAnswers({
      self,
      clock,
      requestTimeoutMs,
      peers: () => member.peers(),
      send: (request) => member.send(request),
      answer: (entry, results) => this.#answerDeferred(entry, results),
      countUnknown: () => this.countUnknown(),
    });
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
    return this.#options.time.isWanted;
  }

  protected override encode(command: Command, builder: BatchBuilder): void {
    const { calls, guards } = command;
    const searches = guards?.some(({ unwrittenFrom }) => unwrittenFrom !== undefined) === true;
    if (!needsLeader(calls) || (!searches && this.#options.executor.passes(calls))) return builder.addCommand(command);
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
    if (batch.mayBeWithdrawn === true && batch.waiters.some(isWithdrawn))
      batch.payload = withIdleCommands(batch.payload, batch.waiters.map(isWithdrawn));
    const isBehindRequest = this.#lastTicket > 0 && !isUnordered(batch) && this.table.hasRequests;
    const isRequest = batch.needsLeader || batch.answered > 0 || isBehindRequest;
    const id = isRequest ? this.#nextTicket() : batch.id;
    this.table.propose(batch, leader, term, id);
    executor.propose({
      from: self,
      payload: isRequest ? encodeRequest(id, batch.answered, batch.payload, batch.reads?.positions) : batch.payload,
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
    const { executor, publisher } = this.#options;
    if (publisher) publisher.isOwn = mine !== null;
    if (mine !== null) return this.#applyBatch(entry, entry.payload, kv, mine);
    const payload = uncompressBatch(entry.payload);
    const receipt =
      this.#lastTicket === 0
        ? null
        : (executor.takeReceipt(entry) ?? (this.table.size > 0 ? this.#receiptIn(payload, kv) : null));
    const batch = receipt === null ? undefined : this.table.proposedAs(receipt.ticket);
    const isOwn = batch !== undefined;
    if (publisher) publisher.isOwn = isOwn;
    this.#hasMessages = publisher?.onBatch(entry, payload) === true && isOwn;
    if (receipt === null || batch === undefined) this.#applyBatch(entry, payload, kv, null);
    else this.#applyEffects(entry, payload, kv, batch, receipt);
  }

  #receiptIn(payload: Uint8Array, { reader }: KvStateMachine): Receipt | null {
    const chunk = readChunk(payload);
    if (chunk === null || this.table.proposedAs(chunk.ticket) === undefined) return null;
    return this.#assembler.add(chunk, reader.onProgress);
  }

  #applyEffects(entry: Entry, payload: Uint8Array, kv: KvStateMachine, batch: WriteBatch, receipt: Receipt): void {
    const { answers, ticket } = receipt;
    const { clock, requestTimeoutMs } = this.#options;
    const answered = batch.answered + answers.length;
    if (answered === batch.waiters.length) this.table.takeProposed(ticket);
    this.onEffective(batch);
    this.#answers = answers;
    this.#applyBatch(entry, payload, kv, batch);
    this.#answers = null;
    this.#hasMessages = false;
    batch.answered = answered;
    this.table.prolong(batch.id, clock.monotonicMs(), requestTimeoutMs);
  }

  /** Applies the entry's commands and answers `batch`. From the first damaged block on, the answers are deferred. */
  #applyBatch(entry: Entry, payload: Uint8Array, kv: KvStateMachine, batch: WriteBatch | null): void {
    const { member, stats } = this.#options;
    if (batch !== null) stats.proposalsCommitted++;
    if (member.state.damage !== null) return batch === null ? undefined : this.#defer(entry, batch, batch.answered);
    try {
      if (batch === null) return kv.applyBatch(payload, null);
      this.beginAnswers(batch, kv.reader);
      kv.applyBatch(payload, this);
      this.endAnswers();
    } catch (error) {
      if (!member.halts(error)) throw error;
      if (batch !== null) this.#defer(entry, batch, this.interruptAnswers());
    }
  }

  #defer({ index, term }: Entry, batch: WriteBatch, next: number): void {
    const answers = this.#answers;
    const waiters = answers === null ? batch.waiters : batch.waiters.slice(0, batch.answered + answers.length);
    if (next < waiters.length) this.#deferred.add({ index, term, batch: { ...batch, waiters }, next, answers });
  }

  #answerDeferred({ answers, batch, index, next }: UnappliedEntry, results: readonly EntryResult[]): void {
    this.answeredIndex = index;
    this.#answers = answers;
    this.beginAnswers(
      batch,
      unreadableAt(() => this.shownRevision, this.#options.member.state.damage),
    );
    for (const [at, result] of results.entries()) if (batch.answered + at >= next) this.#answerWith(at, result);
    this.endAnswers();
    this.#answers = this.answeredIndex = null;
    this.#options.wake();
  }

  #answerWith(at: number, answer: EntryResult): void {
    if (answer.kind === 'error') return this.onFailed(at, answer.error);
    const { revision } = answer.kind === 'put' ? answer : answer.result;
    this.#deferredRevision = Math.max(this.#deferredRevision, revision);
    if (answer.kind === 'put') this.onPut(at, answer.created, revision);
    else this.onResult(at, answer.result);
  }

  /** The highest revision that this member has shown to clients. */
  get shownRevision(): Revision {
    return Math.max(this.#options.member.state.revision, this.#deferredRevision) as Revision;
  }

  override get deferredEntries(): number {
    return this.#deferred.size;
  }

  onReplayed(response: ReplayResponse): void {
    this.#deferred.onResponse(response);
  }

  /** Stops waiting for a peer whose link has refused the request. */
  onReplayDropped({ index, term, to }: ReplayRequest): void {
    this.#deferred.onResponse({ from: to, index, term, results: NO_RESULTS });
  }

  expireDeferred(nowMs: number): void {
    this.#deferred.settle(nowMs);
  }

  override failAll(unknown: KvorumError, certain: KvorumError): void {
    this.#deferred.failAll(unknown);
    super.failAll(unknown, certain);
  }

  override onResult(at: number, result: CommandResult): void {
    const answer = this.#answers?.[at] ?? null;
    if (answer === null) return super.onResult(at, result);
    const { executedUs, published, refusal, replies } = answer;
    if (refusal !== undefined) return this.onFailed(at, refusal);
    const { duplicate, error, operations, revision } = result;
    const answered: Mutable<CommandResult> = { revision, operations, error, duplicate, replies };
    if (executedUs !== undefined) answered.executedMs = executedUs / 1000;
    if (this.#hasMessages) return super.onResult(at, { ...answered, hasMessages: true });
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
