// MULTI, EXEC, DISCARD, WATCH and UNWATCH. EXEC submits the queued data commands as one log command, with the watched
// revisions as its guards. Queued server commands run on this replica when the reply is written.

import { Buffer } from 'node:buffer';
import { LIMITS } from '../../../base/limits.js';
import type { Share } from '../../../base/shares.js';
import { budgetRefusal } from '../../../commands/budget.js';
import type { CallSpec } from '../../../commands/definition.js';
import { isFunctionCall, isScript } from '../../../commands/scripts.js';
import { key, multiple } from '../../../commands/syntax.js';
import { CALLS, sizeError, type SizeLimits } from '../../../commands/table.js';
import type { CallRequest, CommandResult, Guard } from '../../../kv/types.js';
import { runsCalls } from '../../../replica/capabilities.js';
import { SUPPORTED_LEVEL } from '../../../state-machine/supported-level.js';
import { needsOrder } from '../../leaderless.js';
import { databaseNamed, keyspaceOf, shareName, type Client } from '../client.js';
import { leaderlessRefusal } from '../leaderless.js';
import { maxMemoryRefusal } from '../max-memory.js';
import { Refusal, wrongArity } from '../replies.js';
import { writeReply, type ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import { refusedTo } from '../rights.js';
import { writeRefusal } from '../semisync.js';
import { PROGRESS_COMMANDS, Transaction, type Queued, type QueuedLocal } from '../transaction.js';
import { callsOf } from './calls.js';
import {
  readCommand,
  type AnyReadCommand,
  type CommandFlag,
  type LocalCommand,
  type RespCommand,
  type WaitCommand,
  type WriteCommand,
  type WritePlan,
} from './command.js';
import { confirmQueuedSettings } from './config.js';
import { flushAllRefusal } from './cross-keyspace.js';
import { changeQueued, withFunctions } from './function-calls.js';
import { answerHere } from './functions.js';
import { readOfTransaction, refusalWithoutCalls, runsAsRead } from './read-transactions.js';
import { flushRefusal, replicateQueued, scriptEntry, scriptHead, withCaller } from './scripts.js';
import { subcommandRefusal } from './subcommands.js';
import { timeCall } from '../../../commands/queued-calls.js';
import { noteTime } from '../time.js';
import { publishCall } from './pubsub.js';

/** Commands that are run at once after MULTI; all others are queued. */
const NOT_QUEUED: ReadonlySet<string> = new Set([
  'multi',
  'exec',
  'discard',
  'reset',
  'quit',
  'post',
  'host:',
  'watch',
]);

/** True when the command waits for EXEC. */
export function isQueued(client: Client, command: RespCommand): boolean {
  return client.transaction !== null && !NOT_QUEUED.has(command.name);
}

const NOT_INSIDE = new Refusal('ERR Command not allowed inside a transaction');

/** Refuses a call with a key or value that cannot be stored, which would otherwise fail in the middle of EXEC. */
function oversized(spec: CallSpec, request: Request, limits: SizeLimits): Refusal | null {
  if (!spec.creates) return null;
  const bytesMax = Math.min(limits.keyBytes, limits.valueBytes);
  for (let at = 1; at < request.count; at++) {
    const bytes = request.byteLength(at);
    if (bytes > 0 && bytes <= bytesMax) continue;
    const error = sizeError(spec, request.shortLivedArguments(), limits, SUPPORTED_LEVEL);
    return error && Refusal.of(error);
  }
  return null;
}

function enqueueCall(client: Client, transaction: Transaction, command: RespCommand, request: Request): Refusal | null {
  const { name } = command;
  const spec = CALLS.get(name);
  if (spec !== undefined) {
    const refusal = subcommandRefusal(command, request) ?? oversized(spec, request, keyspaceOf(client).limits);
    return refusal ?? transaction.addCall(command, request);
  }
  if (!isScript(name)) return NOT_INSIDE;
  if (isFunctionCall(name)) return transaction.addCall(command, request, { name, args: [request.copy(1)] }, 2);
  if (name !== 'script') return transaction.addCall(command, request, scriptHead(name, request, client), 2);
  const call = scriptEntry(request);
  if (call === null) return NOT_INSIDE;
  return flushRefusal(client, call) ?? transaction.addCall(command, request, call, request.count);
}

/** Queues a command until EXEC, or refuses it. */
export function enqueue(
  client: Client,
  transaction: Transaction,
  command: RespCommand,
  request: Request,
): Refusal | null {
  const { name } = command;
  const refusal =
    command.unavailable?.(client, request) ??
    refusalWithoutCalls(client, command) ??
    transaction.reserve(command, request);
  if (refusal !== null) return refusal;
  if (command.kind === 'read' || command.kind === 'write') return enqueueCall(client, transaction, command, request);
  if (name === 'function') {
    const run: QueuedLocal['run'] = (kept, out) => answerHere(client, kept, out);
    return subcommandRefusal(command, request) ?? transaction.addLocal(command, request, run);
  }
  // An asynchronous command cannot be part of one log entry.
  if (command.kind === 'later' || command.flags.includes('no_multi')) return NOT_INSIDE;
  const malformed = subcommandRefusal(command, request);
  if (malformed !== null) return malformed;
  if (name === 'select' && databaseNamed(client.server.databases, request.text(1)) !== client.database) {
    return new Refusal('ERR A transaction is for one keyspace: SELECT another one before MULTI', 'bad_request');
  }
  return transaction.addLocal(command, request, (kept, out) => runLocal(client, command, kept, out));
}

function multi(client: Client, _request: Request, out: ReplyWriter): void {
  if (client.transaction !== null) {
    out.error('ERR MULTI calls can not be nested');
    return;
  }
  const { keepAlive, limits, transactionMemory } = client.server;
  client.transaction = new Transaction(transactionMemory.open(shareName(client)), limits, keepAlive);
  out.ok();
}

/** Ends the transaction and all watches. */
export function endTransaction(client: Client): void {
  client.transaction?.release();
  client.transaction = null;
  client.watches.clear();
}

function discard(client: Client, _request: Request, out: ReplyWriter): void {
  if (client.transaction !== null) out.ok();
  else {
    out.error('ERR DISCARD without MULTI');
    return;
  }
  endTransaction(client);
}

function beforeExec(client: Client, request: Request): Promise<void> | null {
  return (
    checkFlushAll(client)?.then(() => prepareQueued(client, request) ?? undefined) ?? prepareQueued(client, request)
  );
}

/** Aborts a transaction whose FLUSHALL would be refused as a plain command. */
function checkFlushAll(client: Client): Promise<void> | null {
  const { transaction } = client;
  if (transaction?.queued.some(({ command }) => command.name === 'flushall') !== true) return null;
  return flushAllRefusal(client).then((refusal) => (refusal === null ? undefined : transaction.fail(refusal)));
}

function prepareQueued(client: Client, request: Request): Promise<void> | null {
  const { transaction } = client;
  const confirming = transaction?.serverCommands ? confirmQueuedSettings(client, transaction) : null;
  return confirming?.then(() => storeQueued(client, request) ?? undefined) ?? storeQueued(client, request);
}

/** Queued changes of scripts and libraries write to the system group, which cannot be part of the keyspace's entry. */
function storeQueued(client: Client, request: Request): Promise<void> | null {
  const { transaction } = client;
  if (transaction === null || transaction.aborted) return null;
  const has = (name: string): boolean => transaction.queued.some(({ command }) => command.name === name);
  const mayRun = (): boolean =>
    !client.gate.isRefusing &&
    execRefusal(client, request) === null &&
    writeRefusal({ keyspace: keyspaceOf(client), readOnly: false, server: client.server }) === null;
  const changed =
    transaction.serverCommands > 0 && has('function') && mayRun() ? changeQueued(client, transaction) : null;
  if (!has('script')) return changed;
  const replicated = replicateQueued(client, transaction.calls('script')).catch(() => transaction.abort());
  return Promise.all([changed, replicated]).then(() => undefined);
}

/** An EXEC with arguments ends the transaction as well, and has an error of its own. */
function planExec(client: Client, request: Request, limits: SizeLimits): WritePlan | Refusal {
  const { transaction, watches } = client;
  const why = execRefusal(client, request);
  if (transaction === null) return why ?? new Refusal('ERR EXEC without MULTI');
  const { isTouched } = watches;
  const guards = watches.take();
  endTransaction(client);
  if (why !== null) return why;
  if (logsOrderedCommands(transaction)) transaction.queued = transaction.queued.map((each) => asCall(client, each));
  const { queued } = transaction;
  const calls = withSearch(withFunctions(transaction.calls(), client), guards);
  // The arguments of calls are not kept until the answer.
  const locals = queued.map((each) => (each.kind === 'local' ? each : null));
  const answer = answerOf(client, locals, calls.length);
  if (isTouched) return { operations: [], answer: nilReply };
  if (calls.length === 0 && guards.length === 0) return { operations: [], answer };
  const command = {
    operations: [],
    ...(calls.length > 0 && { calls: callsOf(withCaller(calls, client), limits) }),
    ...(guards.length > 0 && { guards }),
  };
  return { operations: [], command, answer };
}

/** The leader executes only a command with calls, so one without gets a call whose reply is not used. */
function withSearch(calls: readonly CallRequest[], guards: readonly Guard[]): readonly CallRequest[] {
  const absent = calls.length > 0 ? undefined : guards.find(({ unwrittenFrom }) => unwrittenFrom !== undefined);
  return absent === undefined ? calls : [{ name: 'exists', args: [Buffer.from(absent.key, 'latin1')] }];
}

/**
 * True if the transaction's TIME and PUBLISH run with its data commands. Next to a change of subscriptions they stay at
 * this replica, where they see that change.
 */
function logsOrderedCommands({ isOrdered, locals, queued }: Transaction): boolean {
  if (!isOrdered || locals === queued.length) return false;
  return !queued.some(({ command }) => command.name.endsWith('subscribe'));
}

function asCall(client: Client, queued: Queued): Queued {
  if (queued.kind !== 'local') return queued;
  const { command, request } = queued;
  const { name } = command;
  const isPublish = name === 'publish' || name === 'spublish';
  const head = isPublish ? publishCall(name, request) : name === 'time' ? timeCall(client.time.lastUs) : null;
  return head === null ? queued : { kind: 'call', command, head, position: 0, count: 0 };
}

/** The read that replaces EXEC, or null. The caller ends the transaction once that read has started. */
export function execAsRead(client: Client, request: Request): AnyReadCommand | null {
  const { transaction, watches } = client;
  if (transaction === null || watches.asked > 0 || !runsAsRead(client, transaction)) return null;
  return execRefusal(client, request) === null ? readOfTransaction(EXEC, client, transaction) : null;
}

/** The error with which EXEC aborts, or null. */
function execRefusal(client: Client, request: Request): Refusal | null {
  const { transaction, watches } = client;
  const discarded = (reason: string): Refusal => new Refusal(`EXECABORT Transaction discarded because of${reason}`);
  if (request.count > 1) return discarded(`: ${wrongArity('exec').message.slice('ERR '.length)}`);
  const limit = transaction?.limit ?? null;
  if (limit !== null) return new Refusal(discarded(`: ${limit.message.replace(/^ERR /, '')}`).message, limit.code);
  if (transaction?.aborted === true) return discarded(' previous errors.');
  if (transaction === null) return null;
  // Rights may have been taken away since the commands were queued.
  for (const queued of client.principal.unlimited ? [] : transaction.queued) {
    const denied = refusedTo(client, queued.command, transaction.requestOf(queued));
    if (denied !== null) return new Refusal(discarded(`: ${denied.message}`).message, denied.code);
  }
  const full = transaction.needsMemory ? maxMemoryRefusal(client) : null;
  if (full !== null) return discarded(`: ${full.message}`);
  if (watches.isIncomplete) return discarded(': a WATCH before it has failed');
  return watches.isOther(keyspaceOf(client)) ? discarded(': the watched keys are in another keyspace') : null;
}

function nilReply(out: ReplyWriter): void {
  out.nilArray();
}

/**
 * Writes the reply of EXEC: one element per queued command, or nil if a watched key has changed. A null in `locals`
 * stands for a call.
 */
function answerOf(client: Client, locals: readonly (QueuedLocal | null)[], callCount: number): WritePlan['answer'] {
  return (out, result: CommandResult) => {
    noteTime(client, result, callCount);
    if (result.held === false) return nilReply(out);
    const refusal = budgetRefusal(result.replies ?? []);
    if (refusal !== null) return out.error(`EXECABORT Transaction discarded because of: ${refusal}`);
    const replies = result.replies?.values();
    client.matchSteps = 0;
    out.array(locals.length);
    let written = 0;
    for (const local of locals) {
      if (++written % PROGRESS_COMMANDS === 0) client.server.keepAlive();
      if (local === null) writeReply(out, replies?.next().value ?? null);
      else runHere(client, local, out);
      out.endPart();
    }
  };
}

function runHere(client: Client, { command, request, run }: QueuedLocal, out: ReplyWriter): void {
  // Rights are checked again, because a local command runs when its reply is written, possibly long after EXEC.
  const denied = client.principal.unlimited ? null : refusedTo(client, command, request);
  if (denied !== null) return out.error(denied.message);
  const { outputBytes } = client.server.limits;
  if (out.length > outputBytes)
    return out.error(`ERR The command was not run: the replies have more than ${outputBytes} bytes`);
  run(request, out);
}

function runLocal(client: Client, command: LocalCommand | WaitCommand, request: Request, out: ReplyWriter): void {
  if (command.kind !== 'wait') return command.run(client, request, out);
  const waiting = command.prepare(request, client);
  if (waiting instanceof Refusal) return out.error(waiting.message);
  // A blocking command does not block inside a transaction.
  const answer = waiting.poll(true);
  if (answer === null) out.nil();
  else answer(out);
}

const FLAGS: readonly CommandFlag[] = ['noscript', 'loading', 'stale', 'fast', 'allow_busy'];
const FACTS = { kind: 'local', arity: 1, flags: FLAGS, keys: [0, 0, 0], group: 'transactions' } as const;

const EXEC: WriteCommand = {
  name: 'exec',
  kind: 'write',
  // EXEC checks its own arity, because extra arguments also end the transaction.
  arity: -1,
  shown: { arity: 1 },
  flags: ['noscript', 'loading', 'stale', 'skip_slowlog'],
  keys: [0, 0, 0],
  group: 'transactions',
  since: '1.2.0',
  summary: 'Execute all commands issued after MULTI',
  isReady: ({ transaction, watches }, pending) => {
    // A transaction without data commands runs at once.
    if (transaction?.isOrdered === true && transaction.locals === transaction.queued.length) return pending === 0;
    // Local commands are kept until their transaction is answered, so few transactions with many of them may be pending.
    // Pending transactions are answered in one turn, so only the first may have commands about the server.
    return (
      pending === 0 ||
      (watches.asked === 0 &&
        (transaction?.serverCommands ?? 0) === 0 &&
        pending * (transaction?.locals ?? 0) <= LIMITS.batchOperations)
    );
  },
  before: beforeExec,
  plan: (request, limits, _keyspace, client) => planExec(client, request, limits),
};

interface Watched {
  readonly client: Client;
  readonly keys: readonly string[];
}

const WATCH: RespCommand = readCommand<Watched, Refusal | null>({
  ...FACTS,
  name: 'watch',
  kind: 'read',
  arity: -2,
  keys: [1, -1, 1],
  arguments: [multiple(key('RO'))],
  lookup: 'silent',
  since: '2.2.0',
  summary: 'Watch the given keys to determine execution of the MULTI/EXEC block',
  prepare: (request, client) => {
    if (client.transaction !== null) return new Refusal('ERR WATCH inside MULTI is not allowed');
    const keyspace = keyspaceOf(client);
    // A refused WATCH counts as failed, so that the transaction behind it does not run unguarded.
    if (runsCalls(keyspace)) client.watches.asked++;
    const why = leaderlessRefusal(keyspace, client.server.router, needsOrder('WATCH compares and writes'));
    return why ?? { client, keys: request.byteStrings() };
  },
  keysIn: ({ keys }) => keys,
  look: (reader, { client, keys }) => {
    const { transactionMemory, watched } = client.server;
    const openMemory = (): Share => transactionMemory.open(shareName(client));
    return client.watches.add({ keyspace: keyspaceOf(client), watched, openMemory }, keys, reader);
  },
  answer: (out, refusal) => (refusal === null ? out.ok() : out.error(refusal.message)),
});

export const TRANSACTION_COMMANDS: readonly RespCommand[] = [
  { ...FACTS, name: 'multi', since: '1.2.0', summary: 'Mark the start of a transaction block', run: multi },
  EXEC,
  { ...FACTS, name: 'discard', since: '2.0.0', summary: 'Discard all commands issued after MULTI', run: discard },
  WATCH,
  {
    ...FACTS,
    name: 'unwatch',
    kind: 'barrier',
    isCheap: true,
    since: '2.2.0',
    summary: 'Forget about all watched keys',
    run: (client, _request, out) => {
      client.watches.clear();
      out.ok();
    },
  },
];
