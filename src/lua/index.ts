import { readFileSync } from 'node:fs';
import { KvorumError } from '../base/errors/error.js';
import { ScriptCache } from './cache.js';
import { Interpreter } from './interpreter.js';
import type { WasmRuntime } from './lua-exports.js';
import { METERED_LUA } from './metering.js';

export { ScriptAborted, ScriptTooLong } from './aborts.js';
export { readShebang } from './shebang.js';

let interpreter: Interpreter | KvorumError | null = null;

/** Of all replicas of this thread. */
export const scriptCache = new ScriptCache();

function load(): Interpreter | KvorumError {
  const { Module } = (globalThis as unknown as { readonly WebAssembly: WasmRuntime }).WebAssembly;
  try {
    return new Interpreter(new Module(readFileSync(METERED_LUA)));
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    return new KvorumError('unsupported_operation', `Scripts cannot run here: Lua was not loaded: ${reason}`, {
      cause: error,
    });
  }
}

/** Why scripts cannot run on this machine; null: they can. The first call takes about a tenth of a second. */
export function scriptsFailure(): KvorumError | null {
  interpreter ??= load();
  return interpreter instanceof KvorumError ? interpreter : null;
}

/** Throws where scripts cannot run: a replica that left one out would no more agree with the others. */
export function scriptInterpreter(): Interpreter {
  const failure = scriptsFailure();
  if (failure !== null) throw failure;
  return interpreter as Interpreter;
}
