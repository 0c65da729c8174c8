/**
 * The budget of a request: limits for its time, heap and writes, so that one request cannot stall or crash a replica.
 * There are two kinds of budget.
 *
 * - A **local** budget belongs to a run that only one replica makes: a read, or the leader's run of a request before the
 *   log entry exists. It has a `RequestPolicy`, may read a clock, and may change between releases.
 * - A **logged** budget belongs to a request that every replica runs from the log, as below feature level 3. All
 *   replicas, of any release, must refuse the same requests, so its limits and charges must never change.
 *
 * A command calls the same methods of `Budget` under both kinds:
 *
 *     resource       a local and a logged budget refuse           only a local budget refuses
 *     work           charge, chargeCall, chargeBytes, require     chargeLocal, the surcharge of chargeStep, expect
 *     staged bytes   checkStaged                                  expect
 *     logged bytes   chargeLogged
 *     heap                                                        hold, retain, expect, expectTotal
 *
 * So the arguments of the methods in the middle column are frozen. A new cost of an existing command goes into the last column.
 */
import type { Clock } from '../base/clock.js';
import { pinHiddenClass } from '../base/hidden-class.js';
import { LIMITS } from '../base/limits.js';
import { CommandAborted } from '../kv/containment.js';
import type { Reply } from '../lua/reply.js';
import { isError, type ErrorReply, type Unsupported } from './replies.js';

const MIB = 1024 * 1024;

/** Bounds of one request. */
export interface BudgetLimits {
  /** The limit for computation, in work units. One unit is a Lua step, or 3 to 5 ns of other work. */
  readonly work: number;
  /** The limit for the bytes of keys and values that are staged at one time. */
  readonly stagedBytes: number;
  /** The limit for the bytes that the write calls and messages of the request take in the log. */
  readonly loggedBytes: number;
  /** The limit for the heap of the request's objects; unlimited if absent. */
  readonly heapBytes?: number;
  /** The policy from which the limits follow, if one replica decides how the request ends. */
  readonly policy?: RequestPolicy;
}

/**
 * The limits that a leader sets for the requests that it executes, and a replica for its reads. No other replica
 * repeats the decision, so the policy may use a clock and may change between versions.
 */
export interface RequestPolicy {
  /** The option `limits.commandTimeMs`. */
  readonly timeMs: number;
  /** The smallest old-space limit among the replicas that run the request. */
  readonly heapBytes: number;
  /** The clock that measures `timeMs`. Where it is absent or stands still, the work limit ends a request. */
  readonly clock?: Pick<Clock, 'monotonicMs'>;
}

/** The limits of calls that every replica decides for itself (feature levels 1 and 2). They must never change. */
export const BUDGET: BudgetLimits = { work: 40_000_000, stagedBytes: 128 * MIB, loggedBytes: 30 * MIB };

/** The limits for entries that must not be refused: those of feature level 0, and those that a leader has admitted. */
export const UNLIMITED: BudgetLimits = { work: Infinity, stagedBytes: Infinity, loggedBytes: Infinity };

/** Twice the work that takes a millisecond on the reference machine, so that the clock usually ends a request first. */
const WORK_PER_MS = 500_000;
/** The objects of one request may take half of the heap beyond this much, which an idle replica needs. */
const RESERVED_HEAP_BYTES = 64 * MIB;
const REQUEST_HEAP_BYTES_MIN = 8 * MIB;
/** The staged values of one request, which lie outside the heap, may have this share of its size. */
const STAGED_SHARE = 1 / 4;
/** With its framing, the record of a request stays within LIMITS.commandBytes. */
const LOGGED_BYTES_MAX = LIMITS.commandBytes - 1024;

/**
 * The heap that one staged change takes besides its key until it is in the memtable: its slots in the transaction, the
 * projection and the memtable, and the view of its value.
 */
export const STAGED_CHANGE_HEAP_BYTES = 400;

/** The heap of one decoded argument, and of a call besides its arguments. */
export const ARGUMENT_HEAP_BYTES = 160;

export function limitsOf(policy: RequestPolicy): BudgetLimits {
  return {
    work: policy.timeMs * WORK_PER_MS,
    stagedBytes: Math.max(BUDGET.stagedBytes, policy.heapBytes * STAGED_SHARE),
    loggedBytes: LOGGED_BYTES_MAX,
    heapBytes: Math.max(REQUEST_HEAP_BYTES_MIN, (policy.heapBytes - RESERVED_HEAP_BYTES) / 2),
    policy,
  };
}

/** The policy of a leader or a reader that has been given none, as in tools and unit tests. */
export const DEFAULT_POLICY: RequestPolicy = { timeMs: 1000, heapBytes: 2048 * MIB };
export const DEFAULT_LIMITS: BudgetLimits = limitsOf(DEFAULT_POLICY);

/** Lower bounds for what a call is about to need. */
export interface Demand {
  readonly work?: number;
  /** The keys and element records that the call stages. */
  readonly changes?: number;
  /** The bytes of the values that the call stages. */
  readonly bytes?: number;
  /** The heap of the call's working set. */
  readonly heapBytes?: number;
}

/**
 * Work units of the steps that all commands share. Like every argument of `Budget.charge`, they decide how the logged
 * calls of feature levels 1 and 2 end, and must never change. `Budget.chargeLocal` adds what a step really costs.
 */
export const WORK = {
  call: 40,
  argument: 20,
  lookup: 40,
  write: 100,
  scan: 5000,
  scannedKey: 200,
  elementRead: 15,
  elementWrite: 10,
  elementScan: 1000,
  scannedElement: 10,
} as const;

/** The measured cost of the same steps beyond WORK, for keys in the checkpoint. Only local budgets count it. */
export const SURCHARGE = {
  lookup: 400,
  write: 200,
  elementRead: 400,
  elementWrite: 200,
  scannedElement: 100,
  indexedChange: 150,
} as const;

/**
 * Each of the first `count` calls of a request raises the work limit by what the previous call has cost, up to `work`.
 * A transaction of many cheap commands therefore never meets the limit. Logged budgets depend on these numbers.
 */
const FREE_CALLS = { count: 120_000, work: 1000 } as const;

/** Work units between two progress reports: about a millisecond, or ten for lookups in the checkpoint. */
export const PROGRESS_WORK = 250_000;
/** Bytes that one work unit copies or compares in native code. */
const COPIED_BYTES_PER_UNIT = 32;

const REFUSED = 'ERR Request too large: ';
const DECLINED = 'ERR Request refused: ';
const UNCHANGED = '. Nothing was changed. ';
const SPLIT_ADVICE = 'Split it into smaller requests';

/** Ends a request that has passed a bound. The message is an error line of the Redis protocol. */
export class BudgetExceeded extends CommandAborted {
  constructor(reason: string, advice = SPLIT_ADVICE, heading = REFUSED) {
    super(`${heading}${reason}${UNCHANGED}${advice}`);
    this.name = 'BudgetExceeded';
  }
}

/**
 * Returns why a transaction has exceeded its budget; null if it has not. Such a transaction answers each of its calls
 * with the message of `BudgetExceeded`. Replies travel between replicas of all releases as plain error lines
 * (reply-codec.ts), so the wording of REFUSED, DECLINED and UNCHANGED is a wire format, and this function is its only parser.
 */
export function budgetRefusal(replies: readonly Reply[]): string | null {
  const isRefusal = (reply: Reply | undefined): reply is ErrorReply =>
    isError(reply) &&
    (reply.error.startsWith(REFUSED) || reply.error.startsWith(DECLINED)) &&
    reply.error.includes(UNCHANGED);
  const [first] = replies;
  return isRefusal(first) && replies.every(isRefusal) ? first.error.slice('ERR '.length) : null;
}

/**
 * Meters one request: a command, a script, or a transaction with all of its scripts. Callers charge before they do the
 * work wherever they know its cost.
 */
export class Budget {
  /** True for a local budget, false for a logged one. */
  readonly isLocal: boolean;
  /** True if the request has ended at its limit of time or work. */
  isOutOfTime = false;
  readonly #limits: BudgetLimits;
  readonly #onProgress: (() => void) | undefined;
  #spent = 0;
  /** The limit of `#spent`, which free calls raise. */
  #workMax: number;
  /** The number of calls so far, and the value of `#spent` at the last one (FREE_CALLS). */
  #calls = 0;
  #spentAtLastCall = 0;
  /** The value of `#spent` above which `charge` reports progress or throws. Negative once the budget is exceeded. */
  #checkAt: number;
  #loggedBytes = 0;
  /** In a logged budget: the work of `chargeLocal` since the last progress report. That work counts against no limit. */
  #uncounted = 0;
  #stagedBytes = 0;
  readonly #heapBytesMax: number;
  /** The heap that stays in use until the request ends, and the working set of the current call. */
  #retainedBytes = 0;
  #heldBytes = 0;
  /** The time at which the request ends; set by the first progress report, so that short requests read no clock. */
  #deadlineMs: number | null = null;
  #exceeded: BudgetExceeded | null = null;

  /** `onProgress` is called about every PROGRESS_WORK units, in the middle of a command: it must not touch the keys. */
  constructor(limits: BudgetLimits = BUDGET, onProgress?: () => void) {
    this.#limits = limits;
    this.isLocal = limits.policy !== undefined;
    this.#heapBytesMax = limits.heapBytes ?? Infinity;
    this.#workMax = limits.work;
    this.#onProgress = onProgress;
    this.#checkAt = Math.min(PROGRESS_WORK, limits.work);
    pinHiddenClass(this);
  }

  /** Work units charged so far. */
  get spent(): number {
    return this.#spent;
  }

  /** Work units left; Infinity without a limit. */
  get remaining(): number {
    return this.#exceeded === null ? this.#workMax - this.#spent : 0;
  }

  /** The old-space limit from which the limits follow; 0 unless the budget is local. */
  get heapLimitBytes(): number {
    return this.#limits.policy?.heapBytes ?? 0;
  }

  get isLimited(): boolean {
    return this.#limits !== UNLIMITED;
  }

  /** The first bound that was passed. It stays set: catching the exception does not save the request. */
  get exceeded(): BudgetExceeded | null {
    return this.#exceeded;
  }

  /** Charges work units to the request. Throws BudgetExceeded once its limit is passed. */
  charge(work: number): void {
    this.#spent += work;
    if (this.#spent > this.#checkAt) this.#check();
  }

  /** Charges a shared step, as in `chargeStep(WORK.lookup, SURCHARGE.lookup)`. Only a local budget counts the surcharge. */
  chargeStep(work: number, surcharge: number): void {
    if (this.isLocal) return this.charge(work + surcharge);
    this.charge(work);
    this.chargeLocal(surcharge);
  }

  /** Charges for dispatching a call whose arguments have `bytes` in total. */
  chargeCall(argumentCount: number, bytes: number): void {
    if (++this.#calls <= FREE_CALLS.count) {
      this.#workMax += Math.min(FREE_CALLS.work, this.#spent - this.#spentAtLastCall);
      this.#spentAtLastCall = this.#spent;
    }
    this.charge(WORK.call + WORK.argument * argumentCount + Math.floor(bytes / COPIED_BYTES_PER_UNIT));
  }

  /** Charges work to a local budget. In a logged request it only leads to progress reports. */
  chargeLocal(work: number): void {
    if (this.isLocal) return this.charge(work);
    this.#uncounted += work;
    if (this.#uncounted < PROGRESS_WORK) return;
    this.#uncounted = 0;
    this.#onProgress?.();
  }

  /** Charges for reading, copying or comparing bytes in native code. A loop in JavaScript costs more: use `charge`. */
  chargeBytes(bytes: number): void {
    this.charge(Math.floor(bytes / COPIED_BYTES_PER_UNIT));
  }

  /** Like `chargeBytes`, for a copy that only some replicas make. */
  chargeLocalBytes(bytes: number): void {
    this.chargeLocal(Math.floor(bytes / COPIED_BYTES_PER_UNIT));
  }

  /** Throws unless `bytes` of keys and values may be staged. */
  checkStaged(bytes: number): void {
    this.#stagedBytes = bytes;
    if (bytes > this.#limits.stagedBytes) this.#refuseStaged();
  }

  /** Accounts for a write call or a message, which the log has to carry. */
  chargeLogged(bytes: number): void {
    this.#loggedBytes += bytes;
    if (this.#loggedBytes <= this.#limits.loggedBytes) return;
    this.refuse(`its write commands and messages have more than the ${mibOf(LIMITS.commandBytes)} of one log entry`);
  }

  /** Throws unless `work` is left, and charges nothing: for long work that is then charged piece by piece. */
  require(work: number): void {
    if (work > this.remaining) this.#refuseWork();
  }

  /** Refuses a call that cannot fit a local budget, before the call does the work. Charges nothing. */
  expect({ bytes = 0, changes = 0, heapBytes = 0, work = 0 }: Demand): void {
    if (!this.isLocal) return;
    this.#checkHeap(heapBytes + changes * STAGED_CHANGE_HEAP_BYTES);
    if (this.#stagedBytes + bytes > this.#limits.stagedBytes) this.#refuseStaged();
    this.require(work);
  }

  /** True unless a local budget is too small for a request that retains `heapBytes` in all. */
  couldRetain(heapBytes: number): boolean {
    return !this.isLocal || heapBytes <= this.#heapBytesMax;
  }

  /** Refuses a request that will retain at least `heapBytes` in all. Unlike in `expect`, the figure includes the heap that is retained already. */
  expectTotal(heapBytes: number): void {
    if (!this.couldRetain(heapBytes)) this.refuse(heapReason(this.#limits));
  }

  /** Accounts for heap that the current call is about to use, until `endCall`. */
  hold(heapBytes: number): void {
    this.#heldBytes += heapBytes;
    this.#checkHeap(0);
  }

  /** Accounts for heap that stays in use until the request is applied. */
  retain(heapBytes: number): void {
    this.#retainedBytes += heapBytes;
    this.#checkHeap(0);
  }

  /** Releases the working set of a call. */
  endCall(): void {
    this.#heldBytes = 0;
  }

  /** Ends the whole request. `reason` names the limit that it has met, and the option if there is one. */
  refuse(reason: string, advice?: string): never {
    throw this.exceed(reason, advice);
  }

  /** Ends the whole request at a command that Redis would run in its place, so that no request takes effect by half. */
  decline({ advice, reason }: Unsupported): never {
    this.#exceeded ??= new BudgetExceeded(reason, advice, DECLINED);
    return this.refuse(reason);
  }

  /** Like `refuse`, but returns the exception. */
  exceed(reason: string, advice?: string): BudgetExceeded {
    // Every later charge, even one of 0, now reaches `#check`, which throws again.
    this.#checkAt = -1;
    return (this.#exceeded ??= new BudgetExceeded(reason, advice));
  }

  #checkHeap(moreBytes: number): void {
    if (this.#retainedBytes + this.#heldBytes + moreBytes > this.#heapBytesMax) this.refuse(heapReason(this.#limits));
  }

  #check(): void {
    this.require(0);
    if (this.#exceeded !== null) throw this.#exceeded;
    this.#checkAt = Math.min(this.#spent + PROGRESS_WORK, this.#workMax);
    this.#checkTime();
    this.#onProgress?.();
  }

  #checkTime(): void {
    const { policy } = this.#limits;
    if (policy?.clock === undefined) return;
    const nowMs = policy.clock.monotonicMs();
    if (nowMs > (this.#deadlineMs ??= nowMs + policy.timeMs)) this.#refuseWork();
  }

  #refuseStaged(): never {
    const reason = `it writes more than ${mibOf(this.#limits.stagedBytes)} of keys and values`;
    this.refuse(this.isLocal ? `${reason}, ${heapOption(this.#limits)}` : reason);
  }

  #refuseWork(): never {
    this.isOutOfTime ||= this.#exceeded === null;
    const { policy, work } = this.#limits;
    const limit = policy === undefined ? `${work} work units` : `${policy.timeMs} ms (limits.commandTimeMs)`;
    this.refuse(`it needs more than the ${limit} of one command, script or transaction`);
  }
}

/** The reason for refusing a request whose objects exceed `limits.heapBytes`. */
export function heapReason(limits: BudgetLimits): string {
  return `it needs more than ${mibOf(limits.heapBytes ?? 0)} of heap, ${heapOption(limits)}`;
}

function heapOption({ policy }: BudgetLimits): string {
  return `the limit for a replica with a heap of ${mibOf(policy?.heapBytes ?? 0)} (--max-old-space-size)`;
}

function mibOf(bytes: number): string {
  return `${Math.round(bytes / MIB)} MiB`;
}
