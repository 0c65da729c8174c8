import { varintSize } from '../../native-like/bytes/index.js';
import { FLUSHES } from '../access/denied-commands.js';
import { hashTag } from '../base/hash-slot.js';
import { LIMITS } from '../base/limits.js';
import { CommandAborted, failureOf } from '../kv/containment.js';
import { ADMISSION_LEVEL, QUEUED_CALLS_LEVEL, RUNS_ONCE_LEVEL } from '../kv/feature-level.js';
import type { CallRequest, Calls, KvReader } from '../kv/types.js';
import { ScriptAborted } from '../lua/index.js';
import { stringOf } from './arguments.js';
import { ARGUMENT_HEAP_BYTES, BUDGET, Budget, PROGRESS_WORK, UNLIMITED, type BudgetLimits } from './budget.js';
import { flushReport } from './flush-report.js';
import { runLoggedScript } from './legacy/logged-scripts.js';
import { PRIVATE_CHECK } from './private-calls.js';
import { ReadTransaction, readContained } from './read.js';
import { isError, limitReasonOf, sizeAdviceOf, sizeLimitError, unsupportedOf } from './replies.js';
import { REVISION_CHECK, REWIND_HOLD } from './revert-calls.js';
import type { FullKeyspace } from './script-bound.js';
import { AdmittedReplies, REPLY_DROPPED, REPLY_TOO_LARGE, ReplyLimit, sizeOfReply } from './reply-limit.js';
import {
  callFunction,
  evalScript,
  isFunctionCall,
  isScript,
  refusedScript,
  scriptKeys,
  type ScriptHost,
} from './scripts.js';
import { ALL_CALLS, COMMANDS_LEVEL, findCall, keyArguments, refusalOfUnknown, runCall, sizeError } from './table.js';
import { StagedTransaction, type KeysBelow, type StagingOptions, type Transaction } from './transaction.js';
import type { CallSpec, Reply } from './types.js';
import { ADD, PATCH } from './undo-calls.js';
import { withoutUses } from '../kv/eviction/no-touch.js';
import { FootprintRecorder } from './footprint.js';
import type { RisingClock } from '../base/rising-clock.js';
import { runQueuedCall } from './queued-calls.js';
import type { ScriptReplica } from './script-replica.js';
import { RequestTime } from './script-time.js';

type Limits = Omit<Calls, 'list'>;

/** The most bytes that the log takes for a call or a message besides its name and arguments. */
const LOGGED_CALL_BYTES = 8;

/** The size from which the reply of a write counts against the heap: that of a pop of thousands of elements. */
const LARGE_REPLY_BYTES = 1024 * 1024;

/** A request that begins with one of these calls is undone by its first error. */
const ALL_OR_NOTHING: ReadonlySet<string | undefined> = new Set([
  PRIVATE_CHECK,
  REVISION_CHECK,
  REWIND_HOLD,
  PATCH,
  ADD,
]);

export interface StagedCalls {
  /** The transaction with the staged changes, which the caller commits. */
  readonly tx: StagedTransaction;
  /** The reply of each call. Then come, where there is one, the footprint, `RequestTime.toldUs` and the report of a script's flush. */
  readonly replies: readonly Reply[];
}

/** The scripts' environment, besides the keys. */
export interface ScriptContext {
  /** The clock for TIME, which the scripts of a partition share. */
  readonly clock?: RisingClock | undefined;
  readonly replica?: ScriptReplica | undefined;
}

export interface CallOptions {
  readonly context?: ScriptContext | undefined;
  /** True if a client of this replica waits for the replies. Otherwise large ones are dropped. */
  readonly wantsReplies: boolean;
  readonly keepsEvents?: boolean;
  readonly eventsMax?: number;
  readonly direct?: StagingOptions['direct'];
  /** Callback for every few milliseconds of a long request, so that the replica keeps sending heartbeats. */
  readonly onProgress?: (() => void) | undefined;
  /** The limits of the leader's run, which precedes the entry. Absent for logged calls, whose level decides. */
  readonly limits?: BudgetLimits | undefined;
  /** See ScriptHost.full. */
  readonly full?: FullKeyspace | undefined;
  /** Creates the transaction, if it is to be of a subclass. */
  readonly open?: (below: KeysBelow, options: StagingOptions) => StagedTransaction;
}

/** The parts of a run that only some requests have. */
interface Extras {
  readonly full: FullKeyspace | undefined;
  readonly footprint: FootprintRecorder | null;
  /** The widest flush command that a script has run, unless that script was undone. */
  flush: string | null;
  readonly time: RequestTime;
  readonly replica: ScriptReplica | undefined;
}

type Replies = Pick<ReplyLimit, 'bytes' | 'take'>;

function loggedLimitsOf({ isEffects, level = 0 }: Calls): BudgetLimits {
  return level === 0 || level >= ADMISSION_LEVEL || isEffects === true ? UNLIMITED : BUDGET;
}

/**
 * Runs the calls of one request in order, in one transaction with one budget. A call that fails (containment.ts) is
 * undone, and the others still take effect. If the budget is exceeded, all are undone and each reply is that error. In
 * the leader's run, so does every other limit that Redis lacks.
 */
export function stageCalls(below: KeysBelow, calls: Calls, options: CallOptions): StagedCalls {
  const { isPartition = false, keyBytes, level = 0, list, valueBytes } = calls;
  const budget = new Budget(options.limits ?? loggedLimitsOf(calls), options.onProgress);
  const keepsEvents = options.keepsEvents === true;
  const { direct, eventsMax } = options;
  const staging = { level, isPartition, keyBytes, valueBytes, budget, keepsEvents, eventsMax, direct };
  const tx = options.open?.(below, staging) ?? new StagedTransaction(below, staging);
  const replyLimit = budget.isLocal
    ? new AdmittedReplies(budget, calls.isForwarded === true, options.onProgress)
    : new ReplyLimit(options.wantsReplies, options.onProgress);
  const replies: Reply[] = [];
  const isAllOrNothing = ALL_OR_NOTHING.has(list[0]?.name);
  const footprint = budget.isLocal && list[0]?.wantsFootprint ? new FootprintRecorder() : null;
  const time = new RequestTime(tx, options.context?.clock);
  const extras: Extras = { full: options.full, footprint, flush: null, time, replica: options.context?.replica };
  for (const call of list) {
    const runOne = (): Reply => runContained(tx, call, calls, replyLimit, extras);
    replies.push(call.noTouch ? withoutUses(runOne) : runOne());
    if (budget.exceeded === null && !(isAllOrNothing && hasFailed(replies.at(-1)))) continue;
    tx.discard();
    if (budget.exceeded === null) return { tx, replies: list.map((_, at) => replies[at] ?? null) };
    const refusal = { error: budget.exceeded.message };
    return { tx, replies: list.map(() => refusal) };
  }
  if (footprint !== null) replies.push(footprint.reply(tx));
  if (time.toldUs > 0) replies.push(time.toldUs);
  if (extras.flush !== null && budget.isLocal) replies.push(flushReport(extras.flush));
  return { tx, replies };
}

/** The room for replies differs between replicas, so it must not decide the outcome. */
function hasFailed(reply: Reply | undefined): boolean {
  return isError(reply) && reply !== REPLY_DROPPED && reply !== REPLY_TOO_LARGE;
}

function runContained(
  tx: StagedTransaction,
  call: CallRequest,
  calls: Calls,
  replyLimit: Replies,
  extras: Extras,
): Reply {
  const spec = findCall(call.name, calls.level, ALL_CALLS);
  // The error of a single command has changed nothing, and keeps its own text.
  const isPart = calls.list.length > 1;
  tx.replyBytes = replyBytesOf(tx, spec, replyLimit);
  tx.save(spec === undefined);
  const { flush } = extras;
  try {
    const reply = spec === undefined ? runUnlisted(tx, call, calls, extras) : run(tx, spec, call, extras);
    const taken = replyLimit.take(reply, spec?.writes !== false);
    return isPart ? unlessLimit(tx, taken) : taken;
  } catch (error) {
    const failure = failureOf(error);
    tx.rollBack();
    extras.flush = flush;
    const reason = isPart && tx.budget.isLocal ? limitReasonOfAbort(error, tx) : undefined;
    if (reason !== undefined) tx.budget.exceed(reason);
    return { error: failure.error };
  }
}

/** Passes on the reply of one of several calls. In the leader's run, the error of a limit ends the request instead. */
function unlessLimit({ budget, valueBytes }: Transaction, reply: Reply): Reply {
  if (!budget.isLocal || !isError(reply)) return reply;
  const [why, reason] = [unsupportedOf(reply), limitReasonOf(reply, valueBytes)];
  if (why !== undefined) return budget.decline(why);
  return reason === undefined ? reply : budget.refuse(reason, sizeAdviceOf(reply));
}

function limitReasonOfAbort(error: unknown, { valueBytes }: Transaction): string | undefined {
  if (error instanceof ScriptAborted) return `a script has ended: ${error.reason}`;
  const isReplyLimit = error instanceof CommandAborted && error.message === REPLY_TOO_LARGE.error;
  return isReplyLimit ? limitReasonOf(REPLY_TOO_LARGE, valueBytes) : undefined;
}

/** The reply size at which a call may stop reading. */
function replyBytesOf({ budget }: Transaction, spec: CallSpec | undefined, replyLimit: Replies): number {
  // A script's own limits bound the replies that it receives.
  if (spec === undefined) return Number.POSITIVE_INFINITY;
  // The space left for replies differs between replicas. Neither the effect of a logged write nor the work that a logged
  // budget counts may depend on it.
  return !budget.isLocal && (budget.isLimited || spec.writes) ? LIMITS.replyBytes : replyLimit.bytes;
}

function runUnlisted(tx: StagedTransaction, call: CallRequest, limits: Limits, extras: Extras): Reply {
  const { level = 0 } = limits;
  const host = hostOf(call, limits, tx.seed, extras, (spec, args) => {
    const reply = unlessLimit(tx, run(tx, spec, { name: spec.name, args }, extras));
    if (spec.coversShard === true && FLUSHES.includes(spec.name) && !isError(reply) && extras.flush !== 'flushall')
      extras.flush = spec.name;
    return reply;
  });
  host.full = extras.full;
  host.publish = (message) => {
    tx.budget.chargeLogged(4 * LOGGED_CALL_BYTES + message.channel.length + message.payload.length);
    tx.budget.retain(2 * ARGUMENT_HEAP_BYTES + message.channel.length);
    tx.published.push(message);
  };
  if (isScript(call.name)) return runScriptCall(call, tx, host);
  return (
    (level >= QUEUED_CALLS_LEVEL ? runQueuedCall(call, host, tx.budget) : undefined) ??
    (level > 0 ? refusalOfUnknown(call.name, level) : null) ?? { error: `ERR unknown command '${call.name}'` }
  );
}

function runScriptCall(call: CallRequest, tx: Transaction, host: ScriptHost): Reply {
  const { args, name, script } = call;
  if (isFunctionCall(name)) return callFunction(call, tx, host);
  const [source] = args;
  if (script === undefined || source === undefined) {
    // A logged script counts its own steps. A flat charge lets heartbeats and other turns in between such scripts.
    if (name !== 'script') tx.budget.charge(PROGRESS_WORK);
    return runLoggedScript(call, tx, host);
  }
  const refusal = refusedScript(call);
  if (refusal !== null) return refusal;
  const { caller, sha } = script;
  const keys = scriptKeys(call);
  const isReadOnly = name === 'eval_ro';
  return evalScript({ script: { sha, source }, keys, args: args.slice(2 + keys.length), isReadOnly, caller }, tx, host);
}

/**
 * Runs a read-only script outside the log. A call that wants a footprint gets the pair of its reply and that. The clock
 * of `context` is that of the caller's connection.
 */
export function readScript(reader: KvReader, call: CallRequest, limits: Limits, context?: ScriptContext): Reply {
  const tx = new ReadTransaction(reader);
  const time = new RequestTime(tx, reader.scriptClock ?? context?.clock);
  tx.isPartition = limits.isPartition === true;
  const footprint = call.wantsFootprint && new FootprintRecorder();
  const around = { time, replica: context?.replica };
  const host = hostOf(call, { ...limits, level: COMMANDS_LEVEL }, reader.revision, around, (spec, args) => {
    chargeCall(tx.budget, args);
    footprint?.onCall(spec, args);
    const result = runCall(tx, spec, args);
    const why = unsupportedOf(result);
    return why === undefined ? result : tx.budget.decline(why);
  });
  // The reader of a script without keys has all partitions.
  host.seesAllKeys = !tx.isPartition || scriptKeys(call).length === 0;
  const reply = readContained(() => runScriptCall(call, tx, host), reader.onProgress);
  context?.clock?.raise(time.toldUs);
  return footprint === undefined ? reply : [reply, footprint.reply()];
}

function hostOf(
  call: CallRequest,
  { isPartition, level = 0 }: Limits,
  seed: number,
  { replica, time }: Pick<ScriptHost, 'replica' | 'time'>,
  runCommand: ScriptHost['run'],
): ScriptHost {
  const tags = isPartition === true ? new Set(scriptKeys(call).map((key) => hashTag(stringOf(key)))) : null;
  return {
    seed,
    level,
    time,
    replica,
    commands: { get: (name) => findCall(name, level) },
    run: runCommand,
    seesAllKeys: tags === null || level < RUNS_ONCE_LEVEL,
    // Only keys that share a hash tag with the script's declared keys are certain to be in this partition.
    isElsewhere: (spec, args) =>
      tags !== null && keyArguments(spec, args).some((key) => !tags.has(hashTag(stringOf(key)))),
  };
}

/** Charges for dispatching a call, and returns the total bytes of its arguments. */
function chargeCall(budget: Budget, args: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const { length } of args) bytes += length;
  budget.chargeCall(args.length, bytes);
  return bytes;
}

/** Charges for a call, and returns the error for a key or value that it cannot store, or null. */
export function admitArguments(tx: Transaction, spec: CallSpec, args: readonly Uint8Array[]): Reply {
  const { keyBytes, level, valueBytes } = tx;
  const bytes = chargeCall(tx.budget, args);
  if ((bytes <= Math.min(keyBytes, valueBytes) && !args.some(isEmpty)) || !spec.creates) return null;
  const refusal = sizeError(spec, args, { keyBytes, valueBytes }, level);
  return refusal === null ? null : sizeLimitError(refusal);
}

function run(tx: StagedTransaction, spec: CallSpec, call: CallRequest, { footprint }: Extras): Reply {
  const { args } = call;
  footprint?.onCall(spec, args, tx.changes);
  const refusal = admitArguments(tx, spec, args);
  if (refusal !== null) return refusal;
  const { writeCount } = tx;
  tx.loggedArguments = null;
  tx.beginCall?.(spec, args);
  const reply = runCall(tx, spec, args);
  tx.share(reply);
  if (tx.budget.isLocal && tx.writeCount !== writeCount) {
    addEffect(tx, call, reply);
    footprint?.onWritten(spec, args, tx.changes);
  }
  return reply;
}

/** Records a call that has written, for the log. Every replica decodes its arguments, and builds its reply. */
function addEffect(tx: StagedTransaction, call: CallRequest, reply: Reply): void {
  const { name } = call;
  const args = tx.loggedArguments ?? call.args;
  let bytes = LOGGED_CALL_BYTES + name.length;
  for (const { length } of args) bytes += 1 + varintSize(length) + length;
  tx.budget.chargeLogged(bytes);
  tx.budget.retain(ARGUMENT_HEAP_BYTES * (1 + args.length));
  const replyBytes = sizeOfReply(reply, () => tx.budget.chargeLocal(PROGRESS_WORK));
  if (replyBytes > LARGE_REPLY_BYTES) tx.budget.expect({ heapBytes: replyBytes });
  tx.done.push(args === call.args && !call.wantsFootprint ? call : { name, args });
}

function isEmpty({ length }: Uint8Array): boolean {
  return length === 0;
}
