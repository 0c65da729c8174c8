import { readFileSync } from 'node:fs';
import { KvorumError } from '../base/errors/error.js';
import { messageOf } from '../base/errors/is-error.js';
import { ScriptCache } from './cache.js';
import { FunctionRuntime } from './function-runtime.js';
import { LegacyRuntime } from './legacy/runtime.js';
import type { WasmModule, WasmRuntime } from './lua-exports.js';
import { METERED_LUA, REFUELED_LUA } from './metering.js';
import { ScriptRuntime } from './runtime.js';
import { ScriptLog } from './script-log.js';

export { ScriptAborted, ScriptTooLong } from './aborts.js';
export type { ScriptServer } from './redis-library.js';
export type { Script } from './runtime.js';
export { readShebang } from './shebang.js';

/** The runtimes and the cache are shared by all replicas of this thread. */
let runtime: ScriptRuntime | KvorumError | null = null;
let functions: FunctionRuntime | null = null;
let legacy: LegacyRuntime | KvorumError | null = null;
export const scriptCache = new ScriptCache();
export const scriptLog = new ScriptLog();

function load<T>(file: URL, create: (module: WasmModule) => T): T | KvorumError {
  try {
    const { Module } = (globalThis as unknown as { readonly WebAssembly: WasmRuntime }).WebAssembly;
    return create(new Module(readFileSync(file)));
  } catch (error) {
    const reason = messageOf(error);
    return new KvorumError('unsupported_operation', `Scripts cannot run here: Lua was not loaded: ${reason}`, {
      cause: error,
    });
  }
}

function loadedRuntime(): ScriptRuntime | KvorumError {
  return (runtime ??= load(REFUELED_LUA, (module) => new ScriptRuntime(module, scriptLog)));
}

/** The reason why scripts cannot run on this machine, or null. The first call takes about a tenth of a second. */
export function scriptsFailure(): KvorumError | null {
  const loaded = loadedRuntime();
  return loaded instanceof KvorumError ? loaded : null;
}

/** The runtime of scripts that run once. Throws the error of `scriptsFailure`. */
export function scriptRuntime(): ScriptRuntime {
  const loaded = loadedRuntime();
  if (loaded instanceof KvorumError) throw loaded;
  return loaded;
}

/** The WebAssembly memory of the two runtimes; 0 for one that is not loaded. */
export function luaMemory(): { readonly scriptBytes: number; readonly functionBytes: number } {
  return {
    scriptBytes: runtime instanceof ScriptRuntime ? runtime.memoryBytes : 0,
    functionBytes: functions?.memoryBytes ?? 0,
  };
}

/** The runtime of functions, created on first use. Throws the error of `scriptsFailure`. */
export function functionRuntime(): FunctionRuntime {
  return (functions ??= new FunctionRuntime(scriptRuntime().module, scriptLog));
}

/**
 * The frozen runtime of feature level 0, loaded on first use. Throws where it cannot be loaded, because a replica that
 * skipped a logged script would diverge.
 */
export function legacyRuntime(): LegacyRuntime {
  legacy ??= load(METERED_LUA, (module) => new LegacyRuntime(module));
  if (legacy instanceof KvorumError) throw legacy;
  return legacy;
}
