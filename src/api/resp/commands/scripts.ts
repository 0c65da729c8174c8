import { Buffer } from 'node:buffer';
import { assertDefined } from '../../../base/assert.js';
import { integerOf } from '../../../commands/arguments.js';
import { readScript } from '../../../commands/execute.js';
import type { ArgumentList } from '../../../commands/facts.js';
import type { Reply } from '../../../commands/index.js';
import { rightsOfScripts } from '../../../commands/script-caller.js';
import { checkScript, isFunctionCall, NO_SCRIPT, refusedScript } from '../../../commands/scripts.js';
import {
  anyNumber,
  integer,
  key,
  multiple,
  oneOf,
  optional,
  string,
  word,
  type Argument,
  type KeyAccess,
} from '../../../commands/syntax.js';
import type { ScriptCaller } from '../../../kv/script-caller.js';
import type { SystemControl } from '../../../replica/system-control.js';
import type { CallRequest } from '../../../kv/types.js';
import { scriptCache, scriptsFailure, type Script } from '../../../lua/index.js';
import { sha1 } from '../../../lua/redis-helpers.js';
import { hasPartitions, merges } from '../../../replica/capabilities.js';
import type { ScriptControl } from '../../../replica/system-control.js';
import { needsCalls } from '../../leaderless.js';
import { keyspaceOf, levelOf, trackerOf, type Client } from '../client.js';
import { isCutOff, unlessCutOff } from '../cut-off.js';
import { subcommandNamed } from '../metadata.js';
import { Refusal, SYNTAX_ERROR } from '../replies.js';
import { writeReply } from '../reply-writer.js';
import type { Request } from '../request.js';
import { refusedIn } from '../rights.js';
import { answerCall, callsOf } from './calls.js';
import {
  readCommand,
  type Answer,
  type CommandFlag,
  type LaterCommand,
  type RespCommand,
  type WritePlan,
} from './command.js';
import { container, type Subcommand } from './subcommands.js';
import { keysOfCall } from '../../../commands/command-keys.js';
import { noteTime } from '../time.js';

const FLAGS: readonly CommandFlag[] = ['noscript', 'stale', 'skip_monitor', 'no_mandatory_keys', 'movablekeys'];
const FACTS = { arity: -3, flags: FLAGS, keys: [0, 0, 0], movableKeys: declaredKeys, group: 'scripting' } as const;

/** The indices of the keys that follow `numkeys`; none if that number is invalid. */
function declaredKeys(args: ArgumentList): readonly number[] {
  const count = Number(integerOf(args.at(1)) ?? 0);
  return count > 0 && count <= args.length - 2 ? Array.from({ length: count }, (_, at) => 2 + at) : [];
}

function argumentsOf(name: string, access: KeyAccess): readonly Argument[] {
  const script = string(isFunctionCall(name) ? 'function' : name.startsWith('evalsha') ? 'sha1' : 'script');
  return [script, integer('numkeys'), anyNumber(key(access)), anyNumber(string('arg'))];
}

/** Null without a system group, where loaded scripts are not replicated. */
function loadedScripts({ server }: Client): ScriptControl | null {
  return server.router.system?.scripts ?? null;
}

/** Looks in the cache, then in the system group: a flush or an eviction may empty the cache while a request is held. */
function scriptOf(client: Client, sha: string): Script | undefined {
  return (
    scriptCache.get(sha) ??
    (loadedScripts(client)?.fetch(sha.toLowerCase()) === true ? scriptCache.get(sha) : undefined)
  );
}

/**
 * The call for EVAL, EVALSHA and their read-only forms, with its first argument only. It shares the cached source. EVAL
 * fills the cache at once, because an EVALSHA may follow in the same pipeline or transaction. An unknown hash stays
 * `evalsha`, which answers NOSCRIPT.
 */
export function scriptHead(
  name: string,
  request: Request,
  client: Client,
): CallRequest & { readonly args: Uint8Array[] } {
  const script = name.startsWith('evalsha')
    ? scriptOf(client, request.byteString(1))
    : scriptCache.add(request.bytes(1));
  if (script === undefined) return { name, args: [request.copy(1)] };
  const args = [script.source];
  return {
    name: name.endsWith('_ro') ? 'eval_ro' : 'eval',
    args,
    script: { sha: script.sha, caller: callerOf(client) },
  };
}

export function callerOf(client: Client): ScriptCaller {
  const { database, principal, time } = client;
  const rights = principal.unlimited ? null : rightsOfScripts(principal, keyspaceOf(client).name, levelOf(client));
  const caller = { database, rights, toldUs: time.lastUs };
  return client.server.settings.luaNumberFormat === '17-digits' ? { ...caller, uses17Digits: true } : caller;
}

/** Whether a script may rely on this replica's copy of the libraries and settings. */
export function isSystemCurrent(client: Client, { functions }: SystemControl): boolean {
  return functions.isCaughtUp || isCutOff(client);
}

/** Catches up with the system group: a replica that has just started may lack the stored `lua-number-format`. */
function awaitSettings(client: Client): Promise<void> | null {
  const { system } = client.server.router;
  return system === undefined || isSystemCurrent(client, system)
    ? null
    : unlessCutOff(client, system.functions.catchUp());
}

/** Gives the scripts among `calls` the database and the current rights of the client. */
export function withCaller(calls: readonly CallRequest[], client: Client): readonly CallRequest[] {
  if (calls.every(({ script }) => script === undefined)) return calls;
  const caller = callerOf(client);
  return calls.map((call) => {
    const { script } = call;
    return script === undefined || isSameCaller(script.caller, caller)
      ? call
      : { ...call, script: { ...script, caller } };
  });
}

/** Compares two callers of one transaction, whose database cannot change. */
function isSameCaller(a: ScriptCaller, b: ScriptCaller): boolean {
  return a.rights === b.rights && a.toldUs === b.toldUs && a.uses17Digits === b.uses17Digits;
}

function checkedCall(name: string, request: Request, client: Client): CallRequest | Refusal {
  const failure = scriptsFailure();
  if (failure !== null) return Refusal.of(failure);
  const call = scriptHead(name, request, client);
  request.copyArguments(2, call.args);
  const refusal = refusedScript(call) ?? (call.script === undefined ? NO_SCRIPT : null);
  return refusal === null ? call : new Refusal(refusal.error);
}

/** Brings the script of an EVALSHA into the cache, if it was loaded or run at any replica. */
function fetchScript(client: Client, request: Request): Promise<void> | null {
  const sha = request.byteString(1);
  const loaded = scriptCache.get(sha) === undefined ? loadedScripts(client) : null;
  if (loaded === null || loaded.fetch(sha.toLowerCase())) return null;
  return loaded.find([sha.toLowerCase()], (catchUp) => unlessCutOff(client, catchUp));
}

function beforeEvalSha(client: Client, request: Request): Promise<void> | null {
  const fetched = fetchScript(client, request);
  return awaitSettings(client)?.then(() => fetched ?? undefined) ?? fetched;
}

/** The arguments of a SCRIPT EXISTS. */
function hashesOf(request: Request): readonly string[] {
  return Array.from({ length: request.count - 2 }, (_, at) => request.byteString(2 + at).toLowerCase());
}

function isKnown(client: Client, sha: string): boolean {
  return scriptCache.get(sha) !== undefined || loadedScripts(client)?.has(sha) === true;
}

/** Caches the source of a SCRIPT LOAD. Null: it does not compile. */
function compiled(source: Uint8Array): Script | null {
  if (scriptsFailure() !== null) return null;
  const sha = sha1(source);
  return checkScript({ sha, source }) === null ? scriptCache.add(source, sha) : null;
}

function planOf(call: CallRequest, client: Client): WritePlan {
  return {
    operations: [],
    command: { operations: [], calls: callsOf([call], keyspaceOf(client).limits) },
    need: needsCalls('A script reads and writes'),
    answer: (out, result) => {
      noteTime(client, result, 1);
      answerCall(out, result);
    },
  };
}

/** A command that runs Lua as a write. `callOf` builds its call. */
export function running(name: string, since: string, summary: string, callOf = checkedCall): RespCommand {
  return {
    ...FACTS,
    name,
    hasEffect: true,
    kind: 'write',
    arguments: argumentsOf(name, 'RW access update'),
    since,
    summary,
    plan: (request, _limits, _keyspace, client) => {
      const call = callOf(name, request, client);
      return call instanceof Refusal ? call : planOf(call, client);
    },
  };
}

interface Read {
  readonly call: CallRequest;
  readonly client: Client;
}

/** A command that runs Lua as a read. `callOf` builds its call. */
export function reading(name: string, summary: string, callOf = checkedCall): RespCommand {
  return readCommand<Read, Reply>({
    ...FACTS,
    flags: ['readonly', ...FLAGS],
    name,
    kind: 'read',
    work: 'unbounded',
    since: '7.0.0',
    summary,
    categories: { without: 'read' },
    arguments: argumentsOf(name, 'RO access'),
    prepare: (request, client) => {
      const call = callOf(name, request, client);
      if (call instanceof Refusal) return call;
      // The request's observer takes the footprint out of the reply.
      return { call: trackerOf(client)?.caches === true ? { ...call, wantsFootprint: true } : call, client };
    },
    call: ({ call }) => call,
    keysIn: ({ call }) => keysOfCall(call),
    look: (reader, { call, client }) => {
      const keyspace = keyspaceOf(client);
      const context = { clock: client.time, replica: client.server.router.scriptReplica };
      return readScript(reader, call, { ...keyspace.limits, isPartition: hasPartitions(keyspace) }, context);
    },
    answer: writeReply,
  });
}

const LOCAL = { flags: ['noscript'] } as const;

/** A valid LOAD or FLUSH does not get here, so their `run` reports the mistake. */
const SUBCOMMANDS: readonly Subcommand[] = [
  {
    ...LOCAL,
    name: 'script|exists',
    arity: -3,
    arguments: [multiple(string('sha1'))],
    since: '2.6.0',
    summary: 'Check existence of scripts in the script cache.',
    help: ['<sha1> [<sha1> ...]', 'Return information about the existence of the scripts in the script cache.'],
    run: (client, request, out) => {
      out.array(request.count - 2);
      for (const sha of hashesOf(request)) out.integer(Number(isKnown(client, sha)));
    },
  },
  {
    ...LOCAL,
    name: 'script|flush',
    arity: -2,
    arguments: [optional(oneOf('async', [word('ASYNC'), word('SYNC')]))],
    since: '2.6.0',
    summary: 'Remove all the scripts from the script cache.',
    help: ['[ASYNC|SYNC]', 'Flush the Lua scripts cache of all replicas.'],
    run: (_client, _request, out) => out.error('ERR SCRIPT FLUSH only support SYNC|ASYNC option'),
  },
  {
    ...LOCAL,
    name: 'script|kill',
    arity: 2,
    flags: ['noscript', 'allow_busy'],
    since: '2.6.0',
    summary: 'Kill the script currently in execution.',
    help: ['', 'Kill the currently executing Lua script: there is none, as each ends before another command runs.'],
    run: (_client, _request, out) => out.error('NOTBUSY No scripts in execution right now.'),
  },
  {
    ...LOCAL,
    name: 'script|load',
    arity: 3,
    flags: ['noscript', 'stale'],
    arguments: [string('script')],
    since: '2.6.0',
    summary: 'Load the specified Lua script into the script cache.',
    help: ['<script>', 'Load a script into the script caches of all replicas without executing it.'],
    run: (_client, _request, out) => out.error(SYNTAX_ERROR.message),
  },
];

const SCRIPT = container(
  {
    name: 'script',
    arity: -2,
    flags: [],
    group: 'scripting',
    categories: { without: 'scripting' },
    since: '2.6.0',
    summary: 'A container for Lua scripts management commands',
  },
  SUBCOMMANDS,
);

/** SCRIPT LOAD or SCRIPT FLUSH as a call in a keyspace's log. Null: another subcommand, or a malformed one. */
export function scriptEntry(request: Request): CallRequest | null {
  const found = subcommandNamed(SCRIPT, request)?.name;
  const isFlush = found === 'script|flush' && (request.count === 2 || (request.count === 3 && isFlushMode(request)));
  if (isFlush) return { name: 'script', args: [Buffer.from('flush')] };
  if (found !== 'script|load' || request.count !== 3) return null;
  return { name: 'script', args: [Buffer.from('load'), new Uint8Array(request.bytes(2))] };
}

/** Refuses the SCRIPT FLUSH of a user who may not run it in every keyspace, because all of them share the scripts. */
export function flushRefusal(client: Client, { args }: CallRequest): Refusal | null {
  return args.length > 1 ? null : refusedIn(client, client.server.router.keyspaces, 'script|flush');
}

function isFlushMode(request: Request): boolean {
  return request.is(2, 'sync') || request.is(2, 'async');
}

function isLoad(request: Request): boolean {
  return request.count === 3 && request.is(1, 'load');
}

function isExists(request: Request): boolean {
  return request.count > 2 && request.is(1, 'exists');
}

/** SCRIPT LOAD stores its script, and SCRIPT EXISTS asks the cluster before it denies one. */
function beforeScript(client: Client, request: Request): Promise<void> | null {
  const script = isLoad(request) ? compiled(request.bytes(2)) : null;
  const loaded = client.transaction === null ? loadedScripts(client) : null;
  if (loaded === null) return null;
  if (script !== null) return unlessCutOff(client, loaded.load(script));
  const missing = isExists(request) ? hashesOf(request).filter((sha) => !isKnown(client, sha)) : [];
  return missing.length === 0 ? null : loaded.find(missing, (catchUp) => unlessCutOff(client, catchUp));
}

/** Replicates the SCRIPT LOAD and SCRIPT FLUSH calls of a transaction, in order. Rejects if a flush fails. */
export async function replicateQueued(client: Client, calls: readonly CallRequest[]): Promise<void> {
  const loaded = loadedScripts(client);
  if (loaded === null) return;
  for (const { args } of calls) {
    const [, source] = args;
    if (source === undefined) await loaded.flush();
    const script = source === undefined ? null : compiled(source);
    if (script !== null) await unlessCutOff(client, loaded.load(script));
  }
}

/**
 * Answers a SCRIPT request without the selected keyspace, so that a follower of a semisync keyspace can do it too.
 * Null: a load or flush that the system group has not taken goes through the keyspace's log, and so reaches the
 * caches of its members. A merging keyspace logs no calls, so there it changes the local cache alone.
 */
function withoutKeyspace(client: Client, request: Request): LaterCommand | null {
  const later = (run: LaterCommand['run']): LaterCommand => ({ ...SCRIPT, kind: 'later', run });
  const call = scriptEntry(request);
  if (call === null) return later(() => (out) => SCRIPT.run(client, request, out));
  const refusal = flushRefusal(client, call);
  if (refusal !== null) return later(() => (out) => out.error(refusal.message));
  const loaded = loadedScripts(client);
  const isLogged = !merges(keyspaceOf(client));
  if ((loaded === null && isLogged) || scriptsFailure() !== null) return null;
  const [, source] = call.args;
  if (source === undefined) return later(() => flushScripts(loaded));
  const sha = sha1(source);
  if (loaded?.has(sha) === true) return later(() => (out) => out.text(sha));
  const error = checkScript({ sha, source });
  if (error !== null) return later(() => (out) => out.error(error));
  return isLogged ? null : later(() => (out) => out.text(sha));
}

async function flushScripts(loaded: ScriptControl | null): Promise<Answer> {
  if (loaded === null) scriptCache.clear();
  else await loaded.flush();
  return (out) => out.ok();
}

function planScript(request: Request, client: Client): WritePlan | Refusal {
  const failure = scriptsFailure();
  if (failure !== null) return Refusal.of(failure);
  const call = assertDefined(scriptEntry(request), 'other subcommands are answered without the keyspace');
  // An EVALSHA behind a flush is looked up before the entry is applied.
  if (!isLoad(request)) scriptCache.clear();
  return planOf(call, client);
}

export const SCRIPT_COMMANDS: readonly RespCommand[] = [
  { ...running('eval', '2.6.0', 'Execute a Lua script server side'), before: awaitSettings },
  { ...running('evalsha', '2.6.0', 'Execute a Lua script server side'), before: beforeEvalSha },
  { ...reading('eval_ro', 'Execute a read-only Lua script server side'), before: awaitSettings },
  { ...reading('evalsha_ro', 'Execute a read-only Lua script server side'), before: beforeEvalSha },
  {
    ...SCRIPT,
    hasEffect: true,
    kind: 'write',
    before: beforeScript,
    across: withoutKeyspace,
    plan: (request, _limits, _keyspace, client) => planScript(request, client),
  },
];
