import { CommandFailure, contained } from '../kv/containment.js';
import type { ScriptCaller } from '../kv/script-caller.js';
import type { CallRequest } from '../kv/types.js';
import { FUNCTION_NOT_FOUND } from '../lua/function-runtime.js';
import { functionRuntime, scriptRuntime, type Script } from '../lua/index.js';
import { integerOf } from './arguments.js';
import { Budget } from './budget.js';
import { NOT_AN_INTEGER, wrongArity, type ErrorReply } from './replies.js';
import { ScriptCommands, type ScriptHost } from './script-server.js';
import type { Transaction } from './transaction.js';
import type { Reply } from './types.js';

export type { ScriptHost };

/** The script commands, which the state machine runs beside the data commands of the table. */
const SCRIPTS: ReadonlySet<string> = new Set('eval eval_ro evalsha evalsha_ro fcall fcall_ro script'.split(' '));
const ZERO = 0x30;
export const NO_SCRIPT: ErrorReply = { error: 'NOSCRIPT No matching script. Please use EVAL.' };

export function isScript(name: string): boolean {
  return SCRIPTS.has(name);
}

export function isFunctionCall(name: string): boolean {
  return name === 'fcall' || name === 'fcall_ro';
}

/** Parses `numkeys`; null if it is not an integer. A single digit, the usual case, needs no BigInt. */
function keyCountOf(args: readonly Uint8Array[]): number | null {
  const text = args[1];
  const digit = text?.length === 1 ? (text[0] as number) - ZERO : -1;
  if (digit >= 0 && digit <= 9) return digit;
  const count = integerOf(text);
  return count === null ? null : Number(count);
}

/** Returns the keys that a script declares, or none if `numkeys` is invalid. */
export function scriptKeys({ args, name }: CallRequest): readonly Uint8Array[] {
  const count = name === 'script' ? 0 : (keyCountOf(args) ?? 0);
  return count > 0 && count <= args.length - 2 ? args.slice(2, 2 + count) : [];
}

/** Checks the arity and `numkeys` of a request to run a script. Returns the error, or null. */
export function refusedScript({ args, name }: CallRequest): ErrorReply | null {
  if (args.length < 2) return wrongArity(name);
  const count = keyCountOf(args);
  if (count === null) return isFunctionCall(name) ? { error: 'ERR Bad number of keys provided' } : NOT_AN_INTEGER;
  if (count > args.length - 2) return { error: "ERR Number of keys can't be greater than number of args" };
  return count < 0 ? { error: "ERR Number of keys can't be negative" } : null;
}

/** One run of a script. */
export interface ScriptRequest {
  readonly script: Script;
  readonly keys: readonly Uint8Array[];
  readonly args: readonly Uint8Array[];
  /** True for EVAL_RO and EVALSHA_RO. */
  readonly isReadOnly: boolean;
  readonly caller: ScriptCaller;
}

/** Runs a script once, on one replica. Throws ScriptAborted, after which the caller discards the script's changes. */
export function evalScript(request: ScriptRequest, tx: Transaction, host: ScriptHost): Reply {
  const commands = new ScriptCommands(tx, host, request.caller);
  if (request.isReadOnly) commands.forbidWrites();
  return scriptRuntime().run(request.script, request.keys, request.args, commands);
}

/** Runs a function once, on one replica. Throws like `evalScript`. */
export function callFunction(call: CallRequest, tx: Transaction, host: ScriptHost): Reply {
  const { args, name, script } = call;
  const [source] = args;
  if (script?.target === undefined || source === undefined) return FUNCTION_NOT_FOUND;
  const refusal = refusedScript(call);
  if (refusal !== null) return refusal;
  const keys = scriptKeys(call);
  const library = { sha: script.sha, source };
  return functionRuntime().call(
    { library, name: script.target.name, keys, args: args.slice(2 + keys.length), isReadOnly: name === 'fcall_ro' },
    new ScriptCommands(tx, host, script.caller),
  );
}

/** Compiles a script. Returns the error line if it does not compile, else null. */
export function checkScript(script: Script): string | null {
  const result = contained(() => scriptRuntime().check(script, new Budget()));
  return result instanceof CommandFailure ? result.error : result;
}
