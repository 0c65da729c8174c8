import { LIMITS } from '../base/limits.js';
import { ScriptOverMemoryLimit } from './aborts.js';
import type { Meter } from './fueled-lua.js';
import { Interpreter, type Compiled, type Script } from './interpreter.js';
import { REGISTRY, TYPE, type Address, type WasmModule } from './lua-exports.js';
import type { ScriptServer } from './redis-library.js';
import { Registration, type FunctionInfo } from './registration.js';
import type { Reply } from './reply.js';
import type { ScriptLog } from './script-log.js';

/** The functions of a library by their names in lower case. */
export type Functions = ReadonlyMap<string, FunctionInfo>;

export interface FunctionCall {
  readonly library: Script;
  readonly name: string;
  readonly keys: readonly Uint8Array[];
  readonly args: readonly Uint8Array[];
  /** True for FCALL_RO. */
  readonly isReadOnly: boolean;
}

/** A compiled library. Its `reference` names a table from function names to callbacks. */
interface CompiledLibrary extends Compiled {
  readonly functions: Functions;
}

export const FUNCTION_NOT_FOUND = { error: 'ERR Function not found' } as const;
export const NOT_READ_ONLY = { error: 'ERR Can not execute a script with write flag using *_ro command.' } as const;

/** The Lua heap that may stay between calls: all libraries compiled, their upvalues, and garbage. */
const LIBRARY_STATE_BYTES_MAX = 64 * 1024 * 1024;
/** The bytes that are kept of an error that a library has raised while loading. */
const ERROR_BYTES_MAX = 4096;
const NEWLINE = 10;

/**
 * Runs the functions of libraries, in a Lua state apart from that of scripts. A library stays compiled between calls, and
 * its upvalues with it. Upvalues are local to the thread, and never reach the log: replicas apply only a call's writes.
 */
export class FunctionRuntime extends Interpreter<CompiledLibrary> {
  readonly #chunkName: Address;
  readonly #registration: Registration;

  constructor(module: WasmModule, log: ScriptLog) {
    super(module, log, {
      // All stored libraries fit, so only replaced and deleted ones need to be evicted.
      compiledBytesMax: 1.5 * LIMITS.libraryBytes,
      retainedBytesMax: LIBRARY_STATE_BYTES_MAX,
    });
    this.#chunkName = this.lua.allocateCString('@user_function');
    this.#registration = new Registration(this.lua, this.values);
    this.sandbox.defineLoading((l) => this.#registration.register(l));
    this.keep();
  }

  /** Runs the code of a library, and keeps it compiled. Returns its functions or an error line. Throws like `call`. */
  load(library: Script, budget: Meter): Functions | string {
    return this.withCode(library, budget, (code) => (typeof code === 'string' ? code : code.functions));
  }

  /** Runs a function. Throws ScriptAborted, or whatever the budget or a command throws; Lua cannot catch these. */
  call(call: FunctionCall, server: ScriptServer): Reply {
    return this.withCode(call.library, server.budget, (code) =>
      typeof code === 'string' ? { error: code } : this.#call(code, call, server),
    );
  }

  #call({ functions, reference }: CompiledLibrary, call: FunctionCall, server: ScriptServer): Reply {
    const { lua, values } = this;
    const { state } = lua;
    const info = functions.get(call.name.toLowerCase());
    if (info === undefined) return FUNCTION_NOT_FOUND;
    if (info.flags.includes('allow-oom')) server.ignoreBound?.();
    if (info.flags.includes('no-writes')) server.forbidWrites();
    else if (call.isReadOnly) return NOT_READ_ONLY;
    lua.exports.lua_rawgeti(state, REGISTRY, reference);
    lua.pushField(state, -1, info.name);
    values.pushList(state, call.keys, 2);
    values.pushList(state, call.args, 2);
    return this.invoke('', 2, server, call.keys[0]);
  }

  protected compile(source: Uint8Array): CompiledLibrary | string {
    const { lua } = this;
    const { exports, state } = lua;
    // The program begins with the line end of the shebang, so it keeps its line numbers and cannot be bytecode.
    const failure = lua.load(source.subarray(source.indexOf(NEWLINE)), this.#chunkName);
    if (lua.hasRunOut) throw new ScriptOverMemoryLimit();
    if (failure !== null) return `ERR Error compiling function: ${failure.slice(0, ERROR_BYTES_MAX)}`;
    exports.lua_createtable(state, 0, 0);
    const reference = exports.luaL_ref(state, REGISTRY);
    let status = 0;
    const functions = this.#registration.collect(reference, () => {
      status = this.sandbox.whileLoading(() => exports.lua_pcall(state, 0, 0, 0));
    });
    if (lua.hasRunOut) throw new ScriptOverMemoryLimit();
    if (status === 0 && typeof functions !== 'string')
      return { reference, functions, weight: weightOf(source, functions) };
    exports.luaL_unref(state, REGISTRY, reference);
    return status === 0 && typeof functions === 'string'
      ? functions
      : `ERR Error registering functions: ${this.#loadError()}`;
  }

  #loadError(): string {
    const { lua } = this;
    if (lua.typeAt(lua.state, -1) === TYPE.table) return this.fieldText('err') ?? 'ERR unknown error';
    const text = lua.viewAt(lua.state, -1).toString('latin1', 0, ERROR_BYTES_MAX);
    return `ERR ${text}`;
  }
}

/** The size of a library as it is stored. A short program can register many functions, and long descriptions. */
export function weightOf(source: Uint8Array, functions: Functions): number {
  let bytes = source.length;
  for (const info of functions.values()) bytes += JSON.stringify(info).length + 1;
  return bytes;
}
