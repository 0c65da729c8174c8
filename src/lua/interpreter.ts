import { systemClock } from '../base/clock.js';
import { isError } from '../base/errors/is-error.js';
import { ScriptAborted, ScriptOverMemoryLimit } from './aborts.js';
import { bitFunctions } from './bits.js';
import { FueledLua, UNMETERED, type Meter } from './fueled-lua.js';
import { widenIntegers } from './integers.js';
import { JsonLibrary } from './json-library.js';
import { GLOBALS, REGISTRY, TYPE, type Address, type LuaState, type WasmModule } from './lua-exports.js';
import { isTrap, LuaError } from './lua.js';
import { MathRandom } from './math-random.js';
import { messagePackFunctions } from './message-pack.js';
import { RedisLibrary, type ScriptServer } from './redis-library.js';
import type { Reply } from './reply.js';
import { Sandbox } from './sandbox.js';
import type { ScriptLog } from './script-log.js';
import { structFunctions } from './struct.js';
import { Values } from './values.js';

export interface Script {
  /** Identifies `source`: its SHA-1 in lower case, which for a library also covers the load that stored it. */
  readonly sha: string;
  /** The source, which is read only when it has to be compiled. */
  readonly source: Uint8Array;
}

export interface Compiled {
  /** The reference of the compiled code in the Lua registry. */
  readonly reference: number;
  /** The code's size in the cache, in bytes of source. */
  readonly weight: number;
}

export interface InterpreterOptions {
  /** The total source size of the code that stays compiled. */
  readonly compiledBytesMax: number;
  /** The Lua heap that may stay between runs. */
  readonly retainedBytesMax: number;
}

/** The size of an entry in the cache besides its weight. */
const ENTRY_BYTES = 256;
/** Steps for entering and leaving a run. */
const RUN_STEPS = 200;

/** Fixed positions on the stack of the main thread, which Sandbox fills. */
const HANDLER = 1;
export const GLOBALS_BEHIND_PROXY = 2;

/**
 * A Lua state with Redis' libraries and a cache of compiled code. Code runs once, on one replica, so its steps and
 * addresses need not be reproducible. Sandbox keeps the runs apart.
 *
 * An exception that unwinds the module leaves the state inconsistent. The interpreter then restores the snapshot from
 * its start, and code is compiled again when it is next called.
 */
export abstract class Interpreter<Code extends Compiled> {
  /** Sources compiled since the start of the thread. */
  compilations = 0;
  readonly module: WasmModule;
  protected readonly lua: FueledLua;
  protected readonly values: Values;
  protected readonly sandbox: Sandbox;
  readonly #redis: RedisLibrary;
  readonly #json: JsonLibrary;
  readonly #random: MathRandom;
  readonly #stackPointer: Address;
  /** The compiled code by `Script.sha`, least recently used first. */
  readonly #compiled = new Map<string, Code>();
  readonly #compiledBytesMax: number;
  #compiledBytes = 0;
  #newest: Code | null = null;

  /** The constructor of a subclass ends with `keep`. */
  constructor(module: WasmModule, log: ScriptLog, options: InterpreterOptions) {
    const lua = new FueledLua(module, options.retainedBytesMax);
    const { exports, state } = lua;
    this.module = module;
    this.lua = lua;
    this.#compiledBytesMax = options.compiledBytesMax;
    lua.openLibraries();
    widenIntegers(lua);
    this.values = new Values(lua);
    this.#redis = new RedisLibrary(lua, this.values, log);
    this.#json = new JsonLibrary(lua);
    this.#random = new MathRandom(lua);
    this.#defineLibraries();
    this.#defineClock();
    this.sandbox = new Sandbox(lua);
    // Outside of a protected call Lua only allocates, so an error there is a lack of memory.
    const panic = lua.function(() => {
      throw new ScriptOverMemoryLimit();
    });
    exports.lua_atpanic(state, panic);
    this.#stackPointer = exports.stackSave();
  }

  get memoryBytes(): number {
    return this.lua.memory.length;
  }

  /** Takes the snapshot that is restored after an exception. */
  protected keep(): void {
    this.lua.settle();
    this.lua.keep();
  }

  #defineLibraries(): void {
    const { lua } = this;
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

  /** Defines `os.clock`, by which code measures its own duration. */
  #defineClock(): void {
    const { lua } = this;
    const clock = (l: LuaState): number => {
      lua.exports.lua_pushnumber(l, systemClock.monotonicMs() / 1000);
      return 1;
    };
    lua.pushLibrary(lua.state, { clock });
    lua.exports.lua_setfield(lua.state, GLOBALS, lua.allocateCString('os'));
  }

  /** Compiles a source, and stores the result in the registry. Returns an error line if that fails. */
  protected abstract compile(source: Uint8Array): Code | string;

  /** Compiles a source if necessary, and passes its code or error line to `use`. Both are charged to `budget`. */
  protected withCode<T>(script: Script, budget: Meter, use: (code: Code | string) => T): T {
    // An exhausted budget throws before the Lua state is touched, so nothing has to be restored.
    budget.charge(RUN_STEPS);
    this.lua.meter = budget;
    this.lua.hasRunOut = false;
    try {
      const result = use(this.#compiledOf(script));
      this.#leave();
      return result;
    } catch (error) {
      throw this.#abort(error);
    }
  }

  /** Calls the Lua function below `argumentCount` arguments on the stack. A non-empty `name` appears in its errors. */
  protected invoke(name: string, argumentCount: number, server: ScriptServer, firstKey: Uint8Array | undefined): Reply {
    const { lua } = this;
    this.#redis.bind(server);
    this.#random.bind(server, firstKey);
    const status = lua.exports.lua_pcall(lua.state, argumentCount, 1, HANDLER);
    // Redis has no such limit, so no script expects the error. A script that has caught it is undone as well.
    if (lua.hasRunOut) throw new ScriptOverMemoryLimit();
    return status === 0 ? this.values.read() : { error: this.#errorLine(name) };
  }

  #leave(): void {
    const { lua } = this;
    lua.exports.lua_settop(lua.state, GLOBALS_BEHIND_PROXY);
    lua.settle();
    this.#release();
    if (lua.hasOutgrown || this.sandbox.isTainted) this.#restore();
  }

  /** Restores the Lua state after an exception, and returns the exception to throw. */
  #abort(error: unknown): unknown {
    this.#release();
    this.#restore();
    if (isTrap(error)) return new ScriptAborted('the interpreter failed');
    if (isError(error, RangeError) && error.message.includes('call stack')) return new ScriptAborted('stack overflow');
    // Unlike a logged script, this one may fail for a reason of this machine alone.
    if (isError(error, RangeError) && /allocation failed|grow/i.test(error.message)) return new ScriptOverMemoryLimit();
    // A LuaError escapes only from an allocation outside of a protected call, or when raising it needs memory.
    return error instanceof LuaError ? new ScriptOverMemoryLimit() : error;
  }

  #release(): void {
    this.lua.meter = UNMETERED;
    this.#redis.bind(null);
    this.#json.reset();
    this.#random.bind(null);
  }

  #restore(): void {
    this.lua.reset();
    this.lua.exports.stackRestore(this.#stackPointer);
    this.sandbox.isTainted = false;
    this.#compiled.clear();
    this.#compiledBytes = 0;
  }

  /** Returns the compiled code of a source, or an error line if it does not compile. */
  #compiledOf(script: Script): Code | string {
    const { sha } = script;
    const code = this.#compiled.get(sha) ?? this.#added(script.source);
    if (typeof code === 'string' || code === this.#newest) return code;
    this.#compiled.delete(sha);
    this.#compiled.set(sha, code);
    return (this.#newest = code);
  }

  /** Compiles a source, and evicts the least recently used code to make room for it. */
  #added(source: Uint8Array): Code | string {
    this.compilations++;
    const code = this.compile(source);
    if (typeof code === 'string') return code;
    this.#compiledBytes += ENTRY_BYTES + code.weight;
    for (const [sha, oldest] of this.#compiled) {
      if (this.#compiledBytes <= this.#compiledBytesMax) break;
      this.#compiled.delete(sha);
      this.#compiledBytes -= ENTRY_BYTES + oldest.weight;
      this.lua.exports.luaL_unref(this.lua.state, REGISTRY, oldest.reference);
    }
    return code;
  }

  /** Reads the table that the error handler has returned, or the message of an error that bypassed the handler. */
  #errorLine(name: string): string {
    const { lua } = this;
    const { state } = lua;
    if (lua.typeAt(state, -1) !== TYPE.table) {
      const text = lua.typeAt(state, -1) === TYPE.string ? lua.textAt(state, -1) : 'execution failure';
      return `ERR Error running script${name === '' ? '' : ` ${name}`}, ${text}`;
    }
    const message = this.fieldText('err') ?? 'ERR unknown error';
    const [source, line] = [this.fieldText('source'), this.fieldText('line')];
    return source === null || line === null
      ? message
      : `${message} script: ${name === '' ? '' : `${name}, `}on ${source}:${line}.`;
  }

  /** Reads a field of the table on top of the stack; null unless it is a string or a number. */
  protected fieldText(name: string): string | null {
    const { lua } = this;
    const type = lua.pushField(lua.state, -1, name);
    const text = type === TYPE.string || type === TYPE.number ? lua.textAt(lua.state, -1) : null;
    lua.pop(lua.state);
    return text;
  }
}
