import { ScriptAborted, ScriptOverMemoryLimit } from './aborts.js';
import { bitFunctions } from './bits.js';
import { FueledLua, UNMETERED, type Meter } from './fueled-lua.js';
import { widenIntegers } from './integers.js';
import { JsonLibrary } from './json-library.js';
import { GLOBALS, REGISTRY, TYPE, type Address, type WasmModule } from './lua-exports.js';
import { isTrap, LuaError } from './lua.js';
import { MathRandom } from './math-random.js';
import { messagePackFunctions } from './message-pack.js';
import { RedisLibrary, type ScriptServer } from './redis-library.js';
import type { Reply } from './reply.js';
import { Sandbox } from './sandbox.js';
import type { ScriptLog } from './script-log.js';
import { readShebang } from './shebang.js';
import { structFunctions } from './struct.js';
import { Values } from './values.js';

export interface Script {
  /** The SHA-1 of `source`, in lower case. */
  readonly sha: string;
  /** The script's source, which is read only when it has to be compiled. */
  readonly source: Uint8Array;
}

interface Compiled {
  /** The reference of the compiled function in the Lua registry. */
  readonly reference: number;
  readonly isReadOnly: boolean;
  readonly weight: number;
}

/**
 * The total source size of the scripts that stay compiled. Compiled code is up to about three times as large, and the
 * collector lets the heap double, which stays within RETAINED_BYTES_MAX. BullMQ's 52 scripts have 325 KB.
 */
export const COMPILED_BYTES_MAX = 2 * 1024 * 1024;
/** The weight of a compiled script besides its source. */
const COMPILED_OVERHEAD_BYTES = 256;
/** Steps for entering and leaving a script. */
const RUN_STEPS = 200;
/** Steps for each byte of the first line, if it is a shebang. */
const SHEBANG_STEPS = 10;
const NEWLINE = 10;
const BYTECODE_MARK = 0x1b;

/** Fixed positions on the stack of the main thread, which Sandbox fills. */
const HANDLER = 1;
const GLOBALS_BEHIND_PROXY = 2;

/**
 * Runs scripts for feature level 1 and for reads. A script runs once, on one replica, so its steps and addresses need
 * not be reproducible. All scripts of a thread share one Lua state, which keeps them compiled; Sandbox keeps them
 * apart.
 *
 * An exception that unwinds the module leaves that state inconsistent. The runtime then restores the snapshot from its
 * start, and scripts are compiled again when they are next called.
 */
export class ScriptRuntime {
  /** Scripts compiled since the start of the thread. */
  compilations = 0;
  readonly #lua: FueledLua;
  readonly #values: Values;
  readonly #redis: RedisLibrary;
  readonly #json: JsonLibrary;
  readonly #sandbox: Sandbox;
  readonly #random: MathRandom;
  readonly #names: Readonly<Record<'chunk' | 'keys' | 'args', Address>>;
  readonly #stackPointer: Address;
  /** The compiled scripts by SHA-1, least recently used first. */
  readonly #compiled = new Map<string, Compiled>();
  #compiledBytes = 0;
  #newest: Compiled | null = null;

  constructor(module: WasmModule, log: ScriptLog) {
    const lua = new FueledLua(module);
    const { exports, state } = lua;
    this.#lua = lua;
    lua.openLibraries();
    widenIntegers(lua);
    this.#values = new Values(lua);
    this.#redis = new RedisLibrary(lua, this.#values, log);
    this.#json = new JsonLibrary(lua);
    this.#random = new MathRandom(lua);
    this.#defineLibraries();
    this.#sandbox = new Sandbox(lua);
    this.#names = { chunk: lua.allocateCString('@user_script'), keys: lua.pin('KEYS'), args: lua.pin('ARGV') };
    // Outside of a protected call Lua only allocates, so an error there is a lack of memory.
    const panic = lua.function(() => {
      throw new ScriptOverMemoryLimit();
    });
    exports.lua_atpanic(state, panic);
    this.#stackPointer = exports.stackSave();
    lua.settle();
    lua.keep();
  }

  #defineLibraries(): void {
    const lua = this.#lua;
    const { exports, state } = lua;
    const define = (name: string): void => exports.lua_setfield(state, GLOBALS, lua.allocateCString(name));
    this.#redis.push(state);
    define('redis');
    this.#json.push(state);
    define('cjson');
    lua.pushLibrary(state, bitFunctions(lua));
    define('bit');
    lua.pushLibrary(state, structFunctions(lua));
    define('struct');
    lua.pushLibrary(state, messagePackFunctions(lua));
    lua.setField(state, '_NAME', () => lua.pushText(state, 'cmsgpack'));
    lua.setField(state, '_VERSION', () => lua.pushText(state, 'lua-cmsgpack 0.4.0'));
    define('cmsgpack');
  }

  /** Compiles a script and keeps it. Returns the error line if it does not compile. Throws like `run`. */
  check(script: Script, budget: Meter): string | null {
    this.#enter(budget);
    try {
      const compiled = this.#compiledOf(script);
      this.#leave();
      return typeof compiled === 'string' ? compiled : null;
    } catch (error) {
      throw this.#abort(error);
    }
  }

  /** Runs a script. Throws ScriptAborted, or whatever the budget or a command throws; the script cannot catch these. */
  run(script: Script, keys: readonly Uint8Array[], args: readonly Uint8Array[], server: ScriptServer): Reply {
    this.#enter(server.budget);
    try {
      const compiled = this.#compiledOf(script);
      let reply: Reply;
      if (typeof compiled === 'string') reply = { error: compiled };
      else {
        if (compiled.isReadOnly) server.forbidWrites();
        this.#redis.bind(server);
        this.#random.bind(server, keys[0]);
        this.#setGlobalList(this.#names.keys, keys);
        this.#setGlobalList(this.#names.args, args);
        const { exports, state } = this.#lua;
        exports.lua_rawgeti(state, REGISTRY, compiled.reference);
        const status = exports.lua_pcall(state, 0, 1, HANDLER);
        // Redis has no such limit, so no script expects the error. A script that has caught it is undone as well.
        if (this.#lua.hasRunOut) throw new ScriptOverMemoryLimit();
        reply =
          status === 0 ? this.#values.read(server.hasTypedReplies === true) : { error: this.#errorLine(script.sha) };
      }
      this.#leave();
      return reply;
    } catch (error) {
      throw this.#abort(error);
    }
  }

  /**
   * Attaches the budget of a run. An exhausted one throws before the Lua state is touched, so nothing has to be
   * restored.
   */
  #enter(budget: Meter): void {
    budget.charge(RUN_STEPS);
    this.#lua.meter = budget;
    this.#lua.hasRunOut = false;
  }

  #leave(): void {
    const lua = this.#lua;
    lua.exports.lua_settop(lua.state, GLOBALS_BEHIND_PROXY);
    lua.settle();
    this.#release();
    if (lua.hasOutgrown || this.#sandbox.isTainted) this.#restore();
  }

  /** Restores the Lua state after an exception, and returns the exception to throw. */
  #abort(error: unknown): unknown {
    this.#release();
    this.#restore();
    if (isTrap(error)) return new ScriptAborted('the interpreter failed');
    if (error instanceof RangeError && error.message.includes('call stack')) return new ScriptAborted('stack overflow');
    // Unlike a logged script, this one may fail for a reason of this machine alone.
    if (error instanceof RangeError && /allocation failed|grow/i.test(error.message))
      return new ScriptOverMemoryLimit();
    // A LuaError escapes only from an allocation outside of a protected call, or when raising it needs memory.
    return error instanceof LuaError ? new ScriptOverMemoryLimit() : error;
  }

  #release(): void {
    this.#lua.meter = UNMETERED;
    this.#redis.bind(null);
    this.#json.reset();
    this.#random.bind(null);
  }

  #restore(): void {
    this.#lua.reset();
    this.#lua.exports.stackRestore(this.#stackPointer);
    this.#sandbox.isTainted = false;
    this.#compiled.clear();
    this.#compiledBytes = 0;
  }

  #setGlobalList(name: Address, list: readonly Uint8Array[]): void {
    const { exports, state } = this.#lua;
    this.#lua.pushPinned(state, name);
    this.#values.pushList(state, list, 2);
    exports.lua_rawset(state, GLOBALS_BEHIND_PROXY);
  }

  /** Compiles a script. Returns an error line if it does not compile. */
  #compiledOf(script: Script): Compiled | string {
    const compiled = this.#compiled.get(script.sha) ?? this.#compile(script.source);
    if (typeof compiled === 'string' || compiled === this.#newest) return compiled;
    this.#compiled.delete(script.sha);
    this.#compiled.set(script.sha, compiled);
    this.#newest = compiled;
    return compiled;
  }

  #compile(source: Uint8Array): Compiled | string {
    const lua = this.#lua;
    const { exports, state } = lua;
    this.compilations++;
    if (source[0] === 0x23) lua.charge(SHEBANG_STEPS * Math.max(0, source.indexOf(NEWLINE)));
    const shebang = readShebang(source);
    if (typeof shebang === 'string') return `ERR ${shebang}`;
    const program = source.subarray(shebang.start);
    // Lua does not verify bytecode, which could therefore corrupt the interpreter.
    const failure =
      program[0] === BYTECODE_MARK
        ? 'user_script: bad header in precompiled chunk'
        : lua.load(program, this.#names.chunk);
    if (failure !== null) return `ERR Error compiling script (new function): ${failure}`;
    const weight = source.length + COMPILED_OVERHEAD_BYTES;
    this.#compiledBytes += weight;
    for (const [sha, oldest] of this.#compiled) {
      if (this.#compiledBytes <= COMPILED_BYTES_MAX) break;
      this.#compiled.delete(sha);
      this.#compiledBytes -= oldest.weight;
      exports.luaL_unref(state, REGISTRY, oldest.reference);
    }
    return { reference: exports.luaL_ref(state, REGISTRY), isReadOnly: shebang.isReadOnly, weight };
  }

  /** Reads the table that the error handler has returned, or the message of an error that bypassed the handler. */
  #errorLine(sha: string): string {
    const lua = this.#lua;
    const { state } = lua;
    if (lua.typeAt(state, -1) !== TYPE.table) {
      const text = lua.typeAt(state, -1) === TYPE.string ? lua.textAt(state, -1) : 'execution failure';
      return `ERR Error running script ${sha}, ${text}`;
    }
    const field = (name: string): string | null => {
      const type = lua.pushField(state, -1, name);
      const text = type === TYPE.string || type === TYPE.number ? lua.textAt(state, -1) : null;
      lua.pop(state);
      return text;
    };
    const message = field('err') ?? 'ERR unknown error';
    const [source, line] = [field('source'), field('line')];
    return source === null || line === null ? message : `${message} script: ${sha}, on ${source}:${line}.`;
  }
}
