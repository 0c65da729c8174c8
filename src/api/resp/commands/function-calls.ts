/** FCALL and FCALL_RO, which run like scripts, and the functions of a transaction. */
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { stringOf } from '../../../commands/arguments.js';
import { boundCall } from '../../../commands/function-calls.js';
import { NO_LIBRARIES, type FoundFunction, type Libraries } from '../../../commands/libraries.js';
import type { LibraryCompiler } from '../../../commands/library-compiler.js';
import { isFunctionCall, refusedScript } from '../../../commands/scripts.js';
import type { CallRequest } from '../../../kv/types.js';
import { FUNCTION_NOT_FOUND, NOT_READ_ONLY } from '../../../lua/function-runtime.js';
import { scriptsFailure } from '../../../lua/index.js';
import { currentConsistency } from '../../../replica/routing/supply.js';
import { needsCalls } from '../../leaderless.js';
import { keyspaceOf, type Client } from '../client.js';
import { isCutOff, unlessCutOff } from '../cut-off.js';
import { leaderlessRefusal } from '../leaderless.js';
import { maxMemoryRefusal } from '../max-memory.js';
import { Refusal } from '../replies.js';
import { writeReply } from '../reply-writer.js';
import type { Request } from '../request.js';
import type { Queued, Transaction } from '../transaction.js';
import type { RespCommand } from './command.js';
import { changeLibraries, FunctionRequest } from './functions.js';
import { callerOf, isSystemCurrent, reading, running } from './scripts.js';

/** The size up to which a library always travels with its calls, as a script does, so that no leader can lack it. */
const CARRIED_BYTES_MAX = 4096;

const NOT_FOUND = Refusal.ofReply(FUNCTION_NOT_FOUND);
const NOT_KNOWN = Refusal.of(
  new KvorumError('no_leader', 'This replica does not know the function, and cannot reach the system group'),
);

function knownTo({ server }: Client): Libraries {
  return server.router.system?.functions.known ?? NO_LIBRARIES;
}

function find(libraries: Libraries, name: Uint8Array | undefined): FoundFunction | undefined {
  return name === undefined || name.length > LIMITS.functionNameBytes ? undefined : libraries.find(stringOf(name));
}

/** Catches up with the system group if the function is unknown here, or may have been changed. */
function before(client: Client, request: Request): Promise<void> | null {
  const { system } = client.server.router;
  if (system === undefined) return null;
  const control = system.functions;
  return isSystemCurrent(client, system) && find(control.known, request.bytes(1)) !== undefined
    ? null
    : unlessCutOff(client, control.catchUp());
}

function unavailable(client: Client, name: string): Refusal | null {
  const need = name === 'fcall' ? needsCalls('A function reads and writes') : undefined;
  return leaderlessRefusal(keyspaceOf(client), client.server.router, need);
}

/** Binds a call to a function of this replica's libraries. Only a leader supplies code that a call does not carry. */
function bound(client: Client, call: CallRequest, found: FoundFunction | undefined, isRead = false): CallRequest {
  const runsAtLeader = !isRead && keyspaceOf(client).can.order;
  const isLarge = runsAtLeader && found !== undefined && found.library.source.length > CARRIED_BYTES_MAX;
  const carriesCode = !isLarge || client.server.router.system?.functions.isEverywhere() !== true;
  return boundCall(call, { found, revision: knownTo(client).revision, carriesCode, caller: callerOf(client) });
}

function checkedCall(name: string, request: Request, client: Client): CallRequest | Refusal {
  const { router } = client.server;
  const failure = scriptsFailure();
  const refusal = failure === null ? unavailable(client, name) : Refusal.of(failure);
  if (refusal !== null) return refusal;
  const call = { name, args: request.copyArguments() };
  const found = find(knownTo(client), call.args[0]);
  if (found === undefined)
    return router.system?.functions.isCutOff === true || isCutOff(client) ? NOT_KNOWN : NOT_FOUND;
  const { flags } = found.info;
  const [isRead, writes] = [name === 'fcall_ro', !flags.includes('no-writes')];
  const error = refusedScript(call) ?? (isRead && writes ? NOT_READ_ONLY : null);
  if (error !== null) return Refusal.ofReply(error);
  const full = writes && !flags.includes('allow-oom') ? maxMemoryRefusal(client) : null;
  return full ?? bound(client, call, found, isRead);
}

export const FUNCTION_CALLS: readonly RespCommand[] = [
  running('fcall', '7.0.0', 'Invoke a function', checkedCall),
  reading('fcall_ro', 'Invoke a read-only function', checkedCall),
].map((command) => ({ ...command, before, unavailable: (client: Client) => unavailable(client, command.name) }));

/** Looks up the functions of a transaction's calls, unless `changeQueued` has done so. */
export function withFunctions(calls: readonly CallRequest[], client: Client): readonly CallRequest[] {
  if (!calls.some(({ name }) => isFunctionCall(name))) return calls;
  return calls.map((call) =>
    isFunctionCall(call.name) && call.script === undefined
      ? bound(client, call, find(knownTo(client), call.args[0]))
      : call,
  );
}

/**
 * Runs the FUNCTION commands of a transaction that changes libraries, and stores their outcome atomically. The system
 * group cannot be part of the keyspace's entry, so its change commits first. Null: the transaction changes no library.
 */
export function changeQueued(client: Client, transaction: Transaction): Promise<void> | null {
  const requests = transaction.queued.map((each) =>
    each.kind === 'local' && each.command.name === 'function' ? FunctionRequest.of(client, each.request) : null,
  );
  const control = requests.find((asked) => asked?.changes)?.control;
  if (control === undefined) return null;
  const change = async (): Promise<void> => {
    if (await hasWatchFailed(client)) return client.watches.touch();
    const edited = await changeLibraries(client, control, (libraries, compiler) =>
      runQueued(client, transaction.queued, requests, { libraries, compiler }),
    );
    transaction.queued = edited.queued;
  };
  return change().catch((error: unknown) => transaction.fail(Refusal.of(toKvorumError(error))));
}

/** Gives each FUNCTION command its reply, and each function call the code that is loaded at its place. */
async function runQueued(
  client: Client,
  before: readonly Queued[],
  requests: readonly (FunctionRequest | null)[],
  start: { readonly libraries: Libraries; readonly compiler: LibraryCompiler },
): Promise<{ readonly libraries: Libraries; readonly queued: Queued[] }> {
  let { libraries } = start;
  const caller = callerOf(client);
  const queued: Queued[] = [];
  for (const [at, each] of before.entries()) {
    const asked = requests[at] ?? null;
    client.server.keepAlive();
    if (asked !== null && each.kind === 'local') {
      const outcome = await asked.apply(libraries, start.compiler);
      ({ libraries } = outcome);
      queued.push({ ...each, run: (_request, out) => writeReply(out, outcome.reply()) });
    } else if (each.kind === 'call' && each.head !== null && isFunctionCall(each.head.name)) {
      const found = find(libraries, each.head.args[0]);
      queued.push({ ...each, head: boundCall(each.head, { found, revision: 0, carriesCode: true, caller }) });
    } else queued.push(each);
  }
  return { libraries, queued };
}

/** Whether a watched key has changed by now. */
function hasWatchFailed(client: Client): Promise<boolean> {
  const { watches } = client;
  const { keys } = watches;
  if (watches.isTouched || keys.length === 0) return Promise.resolve(watches.isTouched);
  const keyspace = keyspaceOf(client);
  return new Promise((resolve, reject) => {
    keyspace.read(
      currentConsistency(keyspace),
      { onReadable: (_token, reader) => resolve(!watches.holdIn(reader)), onError: (_token, error) => reject(error) },
      0,
      { keys },
    );
  });
}
