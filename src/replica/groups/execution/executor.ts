import { assert } from '../../../base/assert.js';
import { indexAfter, type LogIndex, type ReplicaId, type Term } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { ARGUMENT_HEAP_BYTES, type BudgetLimits } from '../../../commands/budget.js';
import type { Libraries } from '../../../commands/libraries.js';
import { sizeOfReply } from '../../../commands/reply-limit.js';
import { isLight } from '../../../commands/light.js';
import type { Entry } from '../../../engines/entry.js';
import { takeTimed, withLead, withTime } from '../../../kv/batch-time.js';
import { ReportingWriter, type ByteWriter } from '../../../kv/byte-writer.js';
import type { BatchCompressor } from '../../../kv/compressed-batch.js';
import type { Calls, ScriptMessage } from '../../../kv/types.js';
import type { GroupDisks } from '../../disks/group-disks.js';
import type { AppliedState } from '../ordered/applied-state.js';
import type { TimeEntries } from '../ordered/time-entries.js';
import { admitStaged } from './disk-admission.js';
import { Projection } from './projection.js';
import { withReceipt, type Receipt } from './receipt.js';
import { decodeRequest, isRenewalBatch, isRequest, type ExecutionRequest } from './request.js';
import { Slice, type AdmitStaged } from './slice.js';
import { beginTurn, EXECUTED, SLOW_MS, type FairShare, type IsTurnOver } from '../../fair-share.js';
import { isDamage } from '../../damage-errors.js';
import { JobQueue } from './job-queue.js';
import type { ScriptContext } from '../../../commands/execute.js';
import { BATCH } from '../../../kv/command-fields.js';
import { encodeMessages } from '../../../kv/batch-notes.js';

const MIB = 1024 * 1024;
/** Staged values and replies after which a slice ends. */
const SLICE_BYTES = MIB;
/**
 * Memory of unapplied entries at which execution pauses. Their bytes fit the kernel's socket buffers, so the heartbeats
 * that are sent during a long script do not wait behind them for the event loop.
 */
const AHEAD_BYTES = 2 * MIB;
/** Bytes of queued batches beyond which proposals are refused, as those of uncommitted entries are. */
const QUEUED_BYTES = LIMITS.uncommittedBytes;
/** Queued batches of renewals. They wait only for the end of a slice, or for a new leader's first entry. */
const RENEWALS_MAX = 4096;
/** The slices that a job must have waited for to be shed: one long command, however slow, only delays others. */
const SHEDDING_SLICES_MIN = 8;

/**
 * The share of the request timeout after which a stalled queue is emptied, so that its own clients get a certain
 * answer.
 */
const STALL_SHARE = 0.8;

/** The reason why the queue has refused a proposal, of which nothing was appended. */
export type Declined = 'not_leader' | 'busy';

/** A batch or a request on its way into the log. */
export interface Proposal {
  readonly from: ReplicaId;
  readonly payload: Uint8Array;
  /** Hands a payload to the engine, which reports the outcome to the proposer. Called at most once. */
  submit(payload: Uint8Array): void;
  /** Refuses the proposal to its proposer, instead of `submit`. */
  decline(reason: Declined): void;
  /** Reports a request that does not decode, instead of `submit`. */
  onMalformed?(): void;
  /** Tells the engine that a follower waits for the commit of a further entry of its request. */
  expedite?(): void;
}

/** The engine, as far as the executor reads it. */
export interface LeaderLog {
  readonly role: string;
  readonly term: Term;
  readonly lastIndex: LogIndex;
  entryAt(index: LogIndex): Entry;
}

export interface ExecutorOptions {
  readonly self: ReplicaId;
  readonly clock: Clock;
  readonly requestTimeoutMs: number;
  readonly applied: Pick<AppliedState, 'damage' | 'index' | 'kv' | 'term'>;
  readonly time: Pick<TimeEntries, 'canStamp' | 'logDowntime' | 'onAppended' | 'stamp' | 'take'>;
  readonly compressor: Pick<BatchCompressor, 'pack'>;
  /** The engine; null until the replica belongs to the group. */
  log(): LeaderLog | null;
  /** Appends an entry whose outcome nobody waits for, unless the engine refuses it. */
  readonly append: (payload: Uint8Array) => void;
  /** True while the memtables, the disks or a cache are full, so that proposals wait in the queue. */
  readonly isStalled?: () => boolean;
  /** See FloorGate.holds. */
  readonly awaitsFloor?: () => boolean;
  /** See Slice.account. */
  readonly account?: () => Slice['account'];
  /** Reports a damaged block, and returns whether another member is about to lead. */
  readonly expectsHandover?: ((damage: KvorumError) => boolean) | undefined;
  /** True if the comparison of copies has found this one to differ from the majority. */
  readonly isOutvoted: () => boolean;
  /** False if effects must always be logged as write commands. */
  readonly logsChangeSets: () => boolean;
  /** The limits of one request, which follow the heaps of the group's members. */
  readonly limits: () => BudgetLimits;
  /** The function libraries that this replica has applied. */
  readonly libraries?: (() => Libraries) | undefined;
  readonly context?: ScriptContext;
  /** See SliceOptions. */
  readonly logsMessages?: boolean;
  /** The room on the members' disks. Without it no request is checked against it. */
  readonly disks?: GroupDisks | null;
  /** Sends heartbeats during long work. */
  readonly keepAlive: () => void;
  /** Without it, no request waits for a pause, and none is hurried. */
  readonly share?: FairShare | undefined;
  readonly wake: () => void;
  /** True if `run` is about to be called, so that a proposal need not ask for a turn. */
  readonly isRunDue?: () => boolean;
}

interface Job {
  readonly proposal: Proposal;
  /** The request, decoded when its turn comes: its objects take up to 80 times its bytes. Null for a plain batch. */
  request: ExecutionRequest | null;
  /** The number of commands that are appended. */
  done: number;
  /** True once the engine has been given the job's first entry, and so reports an outcome to the proposer. */
  isSubmitted: boolean;
  /** The time, the executor's count of slices and the replica's time of slow requests when the job was queued. */
  readonly queuedMs: number;
  readonly slicesBefore: number;
  readonly slowBeforeMs: number;
}

/** An executed slice of the first job, until all of its entries are appended. */
interface Output {
  readonly receipt: Receipt;
  readonly payloads: Uint8Array[];
  readonly timeMs: number;
  readonly isPredicted: boolean;
  /** The last index of the log that the slice has taken into account. */
  after: LogIndex;
}

/**
 * The queue in front of a leader's log. It executes requests on the projection of the log's end and appends their
 * effects. Other batches pass at once unless they have to wait behind a request, or for a write stall to end. See
 * DESIGN.md.
 */
export class Executor {
  readonly #options: ExecutorOptions;
  readonly #writer: ByteWriter;
  /** Receipts of this replica's own requests, by the index of their entries. */
  readonly #receipts = new Map<LogIndex, { readonly term: Term; readonly receipt: Receipt }>();
  readonly #jobs = new JobQueue<Job>();
  /** The queued batches of renewals, which pass all jobs. */
  readonly #renewals: Proposal[] = [];
  /** The latest entries that have passed the queue in a row. Applying them is no progress of a stalled queue. */
  #passed = { after: 0, last: 0 };
  #queuedBytes = 0;
  /** The term to which the jobs, the projection, the output and the barrier belong; null on a follower. */
  #term: Term | null = null;
  #projection: Projection | null = null;
  #output: Output | null = null;
  /** Nothing is executed before this index is applied. */
  #barrier = 0;
  #progressMs = 0;
  #slices = 0;
  #executedTerm = 0 as Term;
  /** The first damage that a call has met. */
  #damage: KvorumError | null = null;

  constructor(options: ExecutorOptions) {
    this.#options = options;
    this.#writer = new ReportingWriter(options.keepAlive);
  }

  get isIdle(): boolean {
    return this.#jobs.size === 0 && this.#renewals.length === 0;
  }

  /**
   * True while executed effects wait to be appended. Any other batch ahead of them, even one with only a time, would
   * void them.
   */
  get holdsEffects(): boolean {
    return this.#output !== null;
  }

  /** The latest term in which this process has executed a request; 0 if there is none. */
  get executedTerm(): Term {
    return this.#executedTerm;
  }

  /** True if calls may enter the log without the leader's run: they fit the budget, and no disk needs them measured. */
  passes(calls: Calls): boolean {
    return this.#options.disks?.rooms.areAmple !== false && isLight(calls);
  }

  /** Takes a proposal for the current term. */
  propose(proposal: Proposal): void {
    const { payload } = proposal;
    const leads = this.checkLeadership();
    if (!leads || (this.isIdle && !isRequest(payload) && !this.#mustWait(payload))) {
      this.#submitPlain(proposal);
    } else if (isRenewalBatch(payload)) this.#proposeRenewals(proposal);
    else if (this.#queuedBytes + payload.length > QUEUED_BYTES) proposal.decline('busy');
    else {
      const queuedMs = this.#options.clock.monotonicMs();
      if (this.isIdle) this.#progressMs = queuedMs;
      const before = { queuedMs, slicesBefore: this.#slices, slowBeforeMs: this.#options.share?.slowMs ?? 0 };
      this.#jobs.push(proposal.from, { proposal, request: null, done: 0, isSubmitted: false, ...before });
      this.#queuedBytes += payload.length;
      if (this.#options.isRunDue?.() !== true) this.#options.wake();
    }
  }

  #proposeRenewals(proposal: Proposal): void {
    if (this.#renewals.length >= RENEWALS_MAX) return proposal.decline('busy');
    if (this.isIdle) this.#progressMs = this.#options.clock.monotonicMs();
    this.#renewals.push(proposal);
    this.#options.wake();
  }

  /** Appends the queued renewals, unless they would void executed effects or can get no timestamp. */
  #passRenewals(log: LeaderLog): void {
    const [first] = this.#renewals;
    if (first === undefined || this.#output !== null || !this.#options.time.canStamp(first.payload)) return;
    if (this.#options.awaitsFloor?.() === true) return; // The gate needs a moment in which the whole log is applied.
    const after = log.lastIndex === this.#passed.last ? this.#passed.after : log.lastIndex;
    for (const proposal of this.#renewals.splice(0)) this.#submitPlain(proposal);
    this.#passed = { after, last: log.lastIndex };
  }

  #mustWait(payload: Uint8Array): boolean {
    const { awaitsFloor, isStalled, time } = this.#options;
    return isStalled?.() === true || !time.canStamp(payload) || awaitsFloor?.() === true;
  }

  #submitPlain(proposal: Proposal): void {
    this.#options.time.stamp(proposal.payload, (stamped) => proposal.submit(stamped));
  }

  /** A leader has applied all earlier terms, and installed its last snapshot, once it applies an entry of its own. */
  #isAppliedFrom(log: LeaderLog): boolean {
    const { damage, term } = this.#options.applied;
    return term === log.term && damage === null;
  }

  /**
   * Discards everything that was queued or computed in a term that this member no longer leads. Returns whether it
   * leads.
   */
  checkLeadership(): boolean {
    const log = this.#options.log();
    const term = log?.role === 'leader' ? log.term : null;
    if (term !== this.#term) {
      this.#term = term;
      this.#projection = this.#output = null;
      this.#barrier = 0;
      this.#decline('not_leader');
    }
    return term !== null;
  }

  /** Empties the queue; `busy` keeps the submitted jobs. The proposer of a submitted job learns from the log how far it has come. */
  #decline(reason: Declined): void {
    const jobs = this.#jobs.takeAll();
    const kept = jobs.filter(({ isSubmitted }) => isSubmitted && reason === 'busy');
    for (const job of kept) this.#jobs.push(job.proposal.from, job);
    this.#queuedBytes = kept.reduce((sum, { proposal }) => sum + proposal.payload.length, 0);
    // Last first: a proposer does not retry a batch while a later one may still take effect.
    for (const { isSubmitted, proposal } of jobs.toReversed()) if (!isSubmitted) proposal.decline(reason);
    for (const proposal of this.#renewals.splice(0)) proposal.decline(reason);
  }

  /** Works on the queue for one turn. */
  run(): void {
    if (this.isIdle || !this.checkLeadership()) return;
    const { clock, wake } = this.#options;
    const log = this.#options.log() as LeaderLog;
    this.#passRenewals(log);
    if (this.#jobs.first === undefined) return;
    const isTurnOver = beginTurn(clock, this.#jobs.first.queuedMs);
    for (let job = this.#jobs.first; job !== undefined; job = this.#jobs.first) {
      if (!this.#advance(job, log, isTurnOver)) return;
      this.#passRenewals(log);
      this.#progressMs = clock.monotonicMs();
      if (isTurnOver(this.#progressMs)) return wake();
    }
  }

  /** Appends the first job's next entry. Returns false if the job has to wait. */
  #advance(job: Job, log: LeaderLog, isTurnOver: IsTurnOver): boolean {
    const { proposal } = job;
    if (this.#output === null && this.#mustWait(proposal.payload)) return false;
    const isPlain = !isRequest(proposal.payload);
    if (!isPlain) job.request ??= this.#decode(proposal.payload);
    if (job.request === null) {
      this.#finish(job);
      if (isPlain) this.#submitPlain(proposal);
      else proposal.onMalformed?.();
      return true;
    }
    if (this.#output !== null && hasBatchAfter(log, this.#output.after, this.#options.applied.index)) {
      this.#projection = this.#output = null;
    }
    if (this.#output === null && this.#pauses()) return false;
    this.#output ??= this.#executeUnlessDamaged(job, job.request, log, isTurnOver);
    return this.#output !== null && this.#appendNext(job, this.#output, log);
  }

  #pauses(): boolean {
    const { clock, share, wake } = this.#options;
    if (share === undefined || share.admits(EXECUTED)) return false;
    this.#progressMs = clock.monotonicMs();
    share.wait(EXECUTED, wake);
    return true;
  }

  #decode(payload: Uint8Array): ExecutionRequest | null {
    const { keepAlive, limits } = this.#options;
    return decodeRequest(payload, (limits().heapBytes ?? Infinity) / ARGUMENT_HEAP_BYTES, keepAlive);
  }

  #finish(job: Job): void {
    assert(this.#jobs.shift() === job, 'jobs end in the order of the queue');
    this.#queuedBytes -= job.proposal.payload.length;
  }

  /** Extends the projection to the end of the log. Returns null if entries must be applied first. */
  #project(log: LeaderLog): Projection | null {
    const { applied, keepAlive } = this.#options;
    if (!this.#isAppliedFrom(log) || applied.index < this.#barrier) return null;
    const projection = (this.#projection ??= new Projection(applied.kv.projectionBase, keepAlive));
    const first = indexAfter(Math.max(projection.index, applied.index) as LogIndex);
    for (let index = first; index <= log.lastIndex && projection.bytes < AHEAD_BYTES; index = indexAfter(index)) {
      const { kind, payload } = log.entryAt(index);
      if (kind === 'commands' && !projection.addEntry(index, payload)) return this.#waitFor(index);
      keepAlive();
    }
    return projection.bytes < AHEAD_BYTES ? projection : null;
  }

  #waitFor(index: LogIndex): null {
    this.#barrier = index;
    this.#projection = null;
    return null;
  }

  /** Leaves a job that meets a damaged block in the queue. The next leader gets it from its proposer. */
  #executeUnlessDamaged(job: Job, request: ExecutionRequest, log: LeaderLog, isTurnOver: IsTurnOver): Output | null {
    if (this.#damage !== null && this.#options.expectsHandover?.(this.#damage) === true) return null;
    try {
      return this.#execute(job, request, log, isTurnOver);
    } catch (error) {
      if (!isDamage(error) || this.#damage !== null) throw error;
      this.#damage = error;
      this.#projection = null;
      this.#writer.at = 0;
      this.#options.wake();
      return null;
    }
  }

  /** Executes the job's next commands. Returns null if none can run now. */
  #execute(job: Job, request: ExecutionRequest, log: LeaderLog, isTurnOver: IsTurnOver): Output | null {
    const { compressor, context = {}, keepAlive, limits, logsMessages = false, self, time } = this.#options;
    time.logDowntime();
    const projection = this.#project(log);
    if (projection === null) return null;
    const writer = this.#writer;
    const { lag, leadMs, timeMs } = time.take();
    const bytesMax = projection.bytes + SLICE_BYTES;
    projection.begin(timeMs, leadMs);
    const admit = this.#admitter(projection, job.proposal.from);
    // Disk admission counts write commands, and the records of an outvoted copy must not replace those of the majority.
    const allowsChangeSets = this.#options.logsChangeSets() && admit === undefined && !this.#options.isOutvoted();
    const slice = new Slice(projection, writer, {
      limits: limits(),
      admit,
      allowsChangeSets,
      libraries: this.#options.libraries,
      context,
      logsMessages,
    });
    slice.sheds = this.#isOverdue(job);
    slice.account = this.#options.account?.();
    slice.refusesDamage = this.#damage !== null;
    this.#slices++;
    const beforeUs = context.clock?.lastUs ?? 0;
    this.#fill(slice, job, request, (nowMs) => projection.bytes >= bytesMax || isTurnOver(nowMs));
    const { answers } = slice;
    // Nothing runs before a large slice is applied, so its layer is dropped rather than held beside the applied copy.
    const isPredicted = slice.isPredicted && projection.bytes < bytesMax + AHEAD_BYTES;
    if (answers.length === 0) return this.#waitFor(log.lastIndex);
    projection.hold(writer.at);
    const seenUs = context.clock?.lastUs ?? 0;
    prependNotes(writer, slice.messages, seenUs === beforeUs ? null : seenUs - timeMs * 1000);
    this.#executedTerm = log.term;
    const receipt = { ticket: request.ticket, answers };
    const batches = job.proposal.from === self ? [takeTimed(writer)] : withReceipt(receipt, writer.take(), writer);
    const payloads = batches.map((batch) => {
      keepAlive();
      const timed = withTime(compressor.pack(batch, answers.length), timeMs, lag);
      return leadMs > 0 ? withLead(timed, leadMs) : timed;
    });
    return { receipt, payloads, timeMs, isPredicted, after: log.lastIndex };
  }

  #fill(slice: Slice, job: Job, { commands, source }: ExecutionRequest, isOver: (nowMs: number) => boolean): void {
    const { clock, limits, share } = this.#options;
    const hasWaited = this.#hasWaitedForSlow(job);
    let startMs = clock.monotonicMs();
    for (let at = job.done, next = commands[at]; next !== undefined; next = commands[++at]) {
      slice.isHurried = hasWaited && (at + 1 < commands.length || this.#jobs.size > 1);
      const isAdded = slice.add(next, source);
      const nowMs = clock.monotonicMs();
      const elapsedMs = nowMs - startMs;
      const answer = isAdded && elapsedMs > 0 && share?.reportsTimes === true ? slice.answers.at(-1) : null;
      if (answer) answer.executedUs = Math.round(elapsedMs * 1000);
      // On a fast processor the work limit ends a runaway command early.
      const isRunaway = slice.hasRunaway && elapsedMs >= SLOW_MS;
      share?.onExecuted(isRunaway ? Math.max(elapsedMs, limits().policy?.timeMs ?? 0) : elapsedMs, nowMs);
      if (!isAdded || !slice.isPredicted || slice.bytes >= LIMITS.entryPayloadBytes) break;
      if (elapsedMs >= SLOW_MS || isOver(nowMs)) break;
      startMs = nowMs;
    }
    slice.end();
  }

  /**
   * True if slow requests have delayed a job for as long as one may run. The queue keeps its order, so the job must not
   * make those behind it wait for the sum of all time limits.
   */
  #hasWaitedForSlow({ slowBeforeMs }: Job): boolean {
    const { limits, share } = this.#options;
    const waitedMs = (share?.slowMs ?? 0) - slowBeforeMs;
    return waitedMs > 0 && waitedMs >= (limits().policy?.timeMs ?? Infinity);
  }

  /**
   * True if a job has waited for longer than one command may run. Each slice extends the deadlines of the queue, so
   * without load shedding hundreds of heavy commands would keep all later clients waiting for minutes.
   */
  #isOverdue({ queuedMs, slicesBefore }: Job): boolean {
    if (this.#slices - slicesBefore < SHEDDING_SLICES_MIN) return false;
    const { clock, limits, requestTimeoutMs } = this.#options;
    return clock.monotonicMs() - queuedMs > Math.max(requestTimeoutMs, limits().policy?.timeMs ?? 0);
  }

  /** The check of the disks for the commands that `askedAt` has proposed; undefined if they have ample room. */
  #admitter(projection: Projection, askedAt: ReplicaId): AdmitStaged | undefined {
    const { disks = null, self } = this.#options;
    if (disks === null || disks.rooms.areAmple) return undefined;
    return (staged, replies) => {
      const receiptBytes = askedAt === self ? 0 : sizeOfReply(replies);
      return admitStaged(disks, projection, { ...staged, askedAt, receiptBytes });
    };
  }

  /** Appends the next entry of the output. Returns false if the engine takes none now. */
  #appendNext(job: Job, output: Output, log: LeaderLog): boolean {
    const { append, applied, time } = this.#options;
    const { isSubmitted, proposal } = job;
    const [payload] = output.payloads;
    assert(payload !== undefined, 'an output ends with its last entry');
    if (isSubmitted && bytesAfter(log, applied.index) >= AHEAD_BYTES) return false;
    const before = log.lastIndex;
    job.isSubmitted = true;
    if (isSubmitted) append(payload);
    else proposal.submit(payload);
    if (log.lastIndex === before) {
      if (isSubmitted) return false;
      // The engine has refused the whole request, and tells the proposer.
      this.#projection = this.#output = null;
      this.#finish(job);
      return true;
    }
    if (isSubmitted) proposal.expedite?.();
    time.onAppended(output.timeMs);
    output.after = log.lastIndex;
    output.payloads.shift();
    if (output.payloads.length === 0) this.#onSliceAppended(job, output, log);
    return true;
  }

  #onSliceAppended(job: Job, { isPredicted, receipt }: Output, { lastIndex, term }: LeaderLog): void {
    const { from } = job.proposal;
    this.#output = null;
    if (isPredicted) this.#projection?.end(lastIndex);
    else this.#waitFor(lastIndex);
    if (from === this.#options.self) this.#receipts.set(lastIndex, { term, receipt });
    job.done += receipt.answers.length;
    if (job.done === job.request?.commands.length) this.#finish(job);
    // The batches of other replicas go first, so that a long pipeline does not make them time out.
    if (this.#jobs.size > 1) this.#jobs.yieldTurn(from);
  }

  /** The receipt of an entry that is being applied, if it holds a request of this replica that it executed itself. */
  takeReceipt({ index, term }: Entry): Receipt | null {
    if (this.#receipts.size === 0) return null;
    const kept = this.#receipts.get(index);
    this.#receipts.delete(index);
    return kept?.term === term ? kept.receipt : null;
  }

  /** Drops the layers and receipts of applied entries, and resumes the queue. */
  onApplied(): void {
    const { applied, clock, wake } = this.#options;
    this.#projection?.dropUpTo(applied.index);
    // A receipt that is left belongs to an entry that another leader has overwritten.
    for (const index of this.#receipts.keys()) {
      if (index > applied.index) break;
      this.#receipts.delete(index);
    }
    if (this.isIdle) return;
    if (applied.index <= this.#passed.after || applied.index > this.#passed.last)
      this.#progressMs = clock.monotonicMs();
    wake();
  }

  /** Drops everything that was computed from the state that a snapshot has replaced. */
  onInstalled(): void {
    this.#projection = this.#output = null;
    this.#receipts.clear();
  }

  /** Refuses the waiting proposals if no entry has been appended or applied for too long. */
  tick(dueMs: number): void {
    if (this.isIdle) return;
    this.#options.wake();
    if (dueMs - this.#progressMs < this.#options.requestTimeoutMs * STALL_SHARE) return;
    this.#progressMs = this.#options.clock.monotonicMs();
    this.#decline('busy');
  }
}

/** Puts the messages and the script time of a slice before its commands in `writer` (kv/batch-notes.ts). */
function prependNotes(writer: ByteWriter, messages: readonly ScriptMessage[], scriptTime: number | null): void {
  if (messages.length === 0 && scriptTime === null) return;
  const commands = writer.take();
  if (messages.length > 0) {
    const encoded = encodeMessages(messages, writer);
    writer.head(BATCH.messages, encoded.length);
    writer.bytes(encoded, 0, encoded.length);
  }
  if (scriptTime !== null) writer.head(BATCH.scriptTime, scriptTime);
  writer.bytes(commands, 0, commands.length);
}

/** True if the log has a batch after `after`, or may have had one that is applied and cut by now. */
function hasBatchAfter(log: LeaderLog, after: LogIndex, appliedIndex: LogIndex): boolean {
  if (appliedIndex > after) return true;
  for (let index = indexAfter(after); index <= log.lastIndex; index = indexAfter(index)) {
    if (log.entryAt(index).kind === 'commands') return true;
  }
  return false;
}

function bytesAfter(log: LeaderLog, after: LogIndex): number {
  let bytes = 0;
  for (let index = indexAfter(after); index <= log.lastIndex; index = indexAfter(index)) {
    bytes += log.entryAt(index).payload.length;
  }
  return bytes;
}
