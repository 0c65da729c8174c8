import { Buffer } from 'node:buffer';
import { InvariantViolation } from '../../base/assert.js';
import { ScriptAborted, ScriptOutOfMemory, ScriptTooLong } from '../aborts.js';
import type { Reply } from '../reply.js';
import { bitFunctions } from '../bits.js';
import { decodeJson } from './json-decode.js';
import { readShebang } from '../shebang.js';
import { encodeJson } from './json-encode.js';
import { GLOBALS, TYPE, type LuaState, type WasmModule } from '../lua-exports.js';
import { isTrap, LuaError, type Lua, type LuaFunction } from '../lua.js';
import { messagePackFunctions } from '../message-pack.js';
import { Output } from '../output.js';
import { PRELUDE } from './prelude.js';
import { ScriptRandom } from '../random.js';
import { sha1 } from '../redis-helpers.js';
import { LegacyLua } from './lua.js';
import { pushRedisLibrary, type RunningScript, type ScriptCall } from './redis-library.js';
import { structFunctions } from '../struct.js';
import { readReply } from './values.js';

/**
 * The steps that one script may take: loop iterations and function calls inside the module (metering.ts). A Lua
 * instruction takes one or two, so a script runs for up to about 100 ms.
 */
export const SCRIPT_STEPS = 20_000_000;

interface Script {
  readonly source: Uint8Array;
  readonly keys: readonly Uint8Array[];
  readonly args: readonly Uint8Array[];
  /** The seed of `math.random`. */
  readonly seed: number;
}

const SOURCE_NAME = '@user_script';

/**
 * The runtime of logged scripts (feature level 0). Every replica runs them, so each script starts from the same memory
 * snapshot: addresses, and with them the order of `pairs`, are equal everywhere.
 *
 * This directory is frozen. Results, wrong ones included, and step counts must stay those of release 4495295b;
 * test/unit/lua/level-0.test.ts holds them.
 */
export class LegacyRuntime {
  readonly #lua: Lua;
  readonly #random = new ScriptRandom();
  readonly #running: RunningScript = { call: () => null, version: 2 };
  /** C strings that every run uses. */
  readonly #names: Readonly<Record<'source' | 'handler' | 'prepare', number>>;

  constructor(module: WasmModule) {
    const lua = new LegacyLua(module);
    this.#lua = lua;
    const l = lua.state;
    const { exports } = lua;
    lua.openLibraries();
    const define = (name: string, push: () => void): void => {
      push();
      exports.lua_setfield(l, GLOBALS, lua.allocateCString(name));
    };
    const functions = this.#functions();
    for (const name of Object.keys(functions)) {
      define(name, () => exports.lua_pushcclosure(l, lua.function(functions[name] as LuaFunction), 0));
    }
    define('redis', () => pushRedisLibrary(lua, l, this.#running));
    define('bit', () => lua.pushLibrary(l, bitFunctions(lua)));
    define('struct', () => lua.pushLibrary(l, structFunctions(lua)));
    define('cmsgpack', () => lua.pushLibrary(l, messagePackFunctions(lua)));
    define('cjson', () => {
      lua.pushLibrary(l, this.#jsonFunctions());
      lua.setField(l, 'null', () => exports.lua_pushlightuserdata(l, 0));
    });
    this.#names = {
      source: lua.allocateCString(SOURCE_NAME),
      handler: lua.allocateCString('kvorum_handler'),
      prepare: lua.allocateCString('kvorum_prepare'),
    };
    const failure = lua.load(Buffer.from(PRELUDE), lua.allocateCString('=kvorum'));
    if (failure !== null) throw new InvariantViolation(`the prelude of scripts is wrong: ${failure}`);
    exports.lua_call(l, 0, 0);
    // Outside of a protected call Lua only allocates, so an error there is a lack of memory.
    const panic = lua.function(() => {
      throw new ScriptOutOfMemory();
    });
    exports.lua_atpanic(l, panic);
    lua.keep();
  }

  #functions(): Readonly<Record<string, LuaFunction>> {
    const lua = this.#lua;
    const { exports } = lua;
    return {
      kvorum_randomseed: (l) => {
        this.#random.seed(exports.lua_tonumber(l, 1));
        return 0;
      },
      kvorum_random: (l) => {
        const count = exports.lua_gettop(l);
        const [from, to] =
          count < 2 ? [1, exports.lua_tonumber(l, 1)] : [1, 2].map((at) => exports.lua_tonumber(l, at));
        const next = this.#random.next();
        if (count > 2) throw new LuaError('wrong number of arguments');
        if (count > 0 && (from ?? 0) > (to ?? 0)) {
          throw new LuaError(`bad argument #${count} to 'random' (interval is empty)`);
        }
        const low = Math.trunc(from ?? 0);
        exports.lua_pushnumber(l, count === 0 ? next : Math.floor(next * (Math.trunc(to ?? 0) - low + 1)) + low);
        return 1;
      },
    };
  }

  #jsonFunctions(): Readonly<Record<string, LuaFunction>> {
    const lua = this.#lua;
    const { exports } = lua;
    const one = (l: LuaState, name: string): void => {
      if (exports.lua_gettop(l) !== 1) throw new LuaError(`bad argument #1 to '${name}' (expected 1 argument)`);
    };
    return {
      encode: (l) => {
        one(l, 'encode');
        const output = new Output();
        encodeJson(lua, l, output);
        lua.pushOutput(l, output);
        return 1;
      },
      decode: (l) => {
        one(l, 'decode');
        const type = exports.lua_type(l, 1);
        if (type !== TYPE.string && type !== TYPE.number) {
          throw new LuaError(`bad argument #1 to 'decode' (string expected, got ${lua.typeName(l, 1)})`);
        }
        decodeJson(lua, l, lua.textAt(l, 1));
        return 1;
      },
      // The encoder has no buffer to keep, so the setting has no effect.
      encode_keep_buffer: (l) => {
        exports.lua_settop(l, 1);
        return 1;
      },
    };
  }

  /** Compiles a script as a check. Returns the error line if it does not compile, else null. */
  check(source: Uint8Array): string | null {
    try {
      return this.#bounded(() => this.#compile(source));
    } catch (error) {
      if (error instanceof ScriptAborted) return error.message;
      throw error;
    }
  }

  #compile(source: Uint8Array): string | null {
    const shebang = readShebang(source);
    if (typeof shebang === 'string') return `ERR ${shebang}`;
    const program = source.subarray(shebang.start);
    // Lua would load a chunk with this first byte as bytecode, which can corrupt the interpreter.
    const failure =
      program[0] === 0x1b
        ? 'user_script: bad header in precompiled chunk'
        : this.#lua.load(program, this.#names.source);
    return failure === null ? null : `ERR Error compiling script (new function): ${failure}`;
  }

  /** Runs a logged script and returns its reply. Throws ScriptAborted. */
  run(script: Script, call: ScriptCall): Reply {
    this.#running.call = call;
    this.#running.version = 2;
    this.#random.seed(script.seed);
    return this.#bounded(() => this.#run(script));
  }

  #run({ args, keys, source }: Script): Reply {
    const lua = this.#lua;
    const { exports, state: l } = lua;
    exports.lua_getfield(l, GLOBALS, this.#names.handler);
    exports.lua_getfield(l, GLOBALS, this.#names.prepare);
    const failure = this.#compile(source);
    if (failure !== null) return { error: failure };
    for (const list of [keys, args]) {
      exports.lua_createtable(l, list.length, 0);
      for (const [at, each] of list.entries()) {
        lua.pushBytes(l, each);
        exports.lua_rawseti(l, -2, at + 1);
      }
    }
    exports.lua_call(l, 3, 1);
    if (exports.lua_pcall(l, 0, 1, 1) === 0) return readReply(lua, l);
    return { error: this.#errorOf(sha1(source)) };
  }

  /** Builds the error line from the handler's table, or from the message of an error that bypassed the handler. */
  #errorOf(sha: string): string {
    const lua = this.#lua;
    const { exports, state: l } = lua;
    if (exports.lua_type(l, -1) !== TYPE.table) {
      const text = exports.lua_type(l, -1) === TYPE.string ? lua.textAt(l, -1) : 'execution failure';
      return `ERR Error running script ${sha}, ${text}`;
    }
    const field = (name: string): string | null => {
      const type = lua.pushField(l, -1, name);
      const text = type === TYPE.string || type === TYPE.number ? lua.textAt(l, -1) : null;
      exports.lua_settop(l, -2);
      return text;
    };
    const message = field('err') ?? 'ERR unknown error';
    const [source, line] = [field('source'), field('line')];
    return source === null || line === null ? message : `${message} script: ${sha}, on ${source}:${line}.`;
  }

  /** Runs an action within SCRIPT_STEPS, and restores the memory snapshot afterwards. */
  #bounded<T>(run: () => T): T {
    const lua = this.#lua;
    const { exports } = lua;
    const stack = exports.stackSave();
    exports.steps.value = SCRIPT_STEPS;
    try {
      const result = run();
      // Charges from outside of the module do not trap, so the counter is checked once more.
      if (exports.steps.value <= 0) throw new ScriptTooLong();
      return result;
    } catch (error) {
      if (isTrap(error)) throw new ScriptTooLong();
      // A LuaError escapes only outside of a protected call, or when raising it needs memory. Other errors are left to
      // kv/containment.ts.
      throw error instanceof LuaError ? new ScriptOutOfMemory() : error;
    } finally {
      exports.steps.value = 2 ** 31 - 1;
      exports.stackRestore(stack);
      lua.reset();
    }
  }
}
