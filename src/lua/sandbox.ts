/**
 * Keeps scripts that share one Lua state apart. Every table that outlives a script (the globals, the libraries, their
 * metatables) is reachable only through an empty proxy that refuses writes, so a script can leave nothing behind but
 * garbage. The functions that bypass metatables are wrapped: a read reaches the table behind a proxy, and a write is
 * refused.
 */
import { Buffer } from 'node:buffer';
import { InvariantViolation } from '../base/assert.js';
import { ScriptAborted } from './aborts.js';
import type { FueledLua } from './fueled-lua.js';
import { GLOBALS, REGISTRY, TYPE, type Address, type LuaState } from './lua-exports.js';
import { LuaError, type LuaFunction } from './lua.js';

const READ_ONLY = 'Attempt to modify a readonly table';
/** The most quantifiers and captures in a Lua pattern. The matcher recurses for each, on the thread's stack. */
const PATTERN_DEPTH_MAX = 1000;
/** The actions of `collectgarbage` whose effect lasts. */
const COLLECTOR_SETTINGS = /^(?:stop|set)/;
const RECURSIVE_BYTES: ReadonlySet<number> = new Set(Buffer.from('?*+-()'));

/**
 * The Lua code that sets up the sandbox, and returns the error handler, the globals, their proxy and `defineLoading`.
 * Its messages are those of Redis.
 */
const PRELUDE = `
local register = ...
local error, load, loadstring, tostring, type = error, load, loadstring, tostring, type
local byte, getinfo = string.byte, debug.getinfo

local function refuse()
  error('${READ_ONLY}', 2)
end
local function readonly(behind)
  local meta = { __index = behind, __newindex = refuse }
  local proxy = setmetatable({}, meta)
  register(proxy, behind)
  return proxy, meta
end

local globals = {}
for name in ([[
  _VERSION assert collectgarbage error gcinfo getmetatable ipairs next pairs pcall rawequal rawget rawset select
  setmetatable tonumber tostring type unpack xpcall
]]):gmatch('%S+') do
  globals[name] = _G[name]
end
math.mod = math.fmod
for name in ('bit cjson cmsgpack coroutine math os redis string struct table'):gmatch('%S+') do
  globals[name] = readonly(_G[name])
end
globals.server = globals.redis
local proxy, proxyMeta = readonly(globals)
globals._G = proxy
getmetatable('').__metatable = readonly({ __index = globals.string })

local function missing(_, name)
  if type(name) ~= 'string' and type(name) ~= 'number' then
    error('Second argument to luaProtectedTableError must be a string or number', 2)
  end
  error("Script attempted to access nonexistent global variable '" .. name .. "'", 2)
end
local strict = { __index = missing, __metatable = (readonly({ __index = missing })) }
setmetatable(globals, strict)

-- Returns a function that switches between all globals and the few that a library has while it is loaded.
local pairs, redis, setmetatable = pairs, redis, setmetatable
local function defineLoading(registerFunction)
  local api = { register_function = registerFunction, log = redis.log }
  for name, value in pairs(redis) do
    if name:find('^LOG_') or name:find('_VERSION') or name == 'SERVER_NAME' then api[name] = value end
  end
  api = readonly(setmetatable(api, strict))
  local few = setmetatable({ redis = api, server = api }, strict)
  return function(isLoading)
    proxyMeta.__index = isLoading and few or globals
  end
end

-- Lua does not verify bytecode, which could therefore corrupt the interpreter.
local BYTECODE = 'compiled code is not loaded'
local function isBytecode(source)
  return type(source) == 'string' and byte(source) == 27
end
function globals.loadstring(source, name)
  if isBytecode(source) then return nil, BYTECODE end
  return loadstring(source, name)
end
function globals.load(read, name)
  if type(read) ~= 'function' then return load(read) end
  local isRefused
  local chunk, message = load(function()
    local part = read()
    if isRefused == nil then isRefused = isBytecode(part) end
    if not isRefused then return part end
  end, name)
  if isRefused then return nil, BYTECODE end
  if chunk then return chunk end
  return nil, message
end

local function handler(err)
  local where
  for level = 2, 8 do
    where = getinfo(level, 'Sl')
    if not where or (where.what ~= 'C' and where.source ~= '=kvorum') then break end
  end
  if type(err) ~= 'table' then
    err = { err = 'ERR ' .. tostring(err) }
  end
  return { err = err.err, source = where and where.source, line = where and where.currentline }
end

return handler, globals, proxy, defineLoading
`;

export class Sandbox {
  /** True if a script has changed shared state, so that the runtime must restore it before the next script. */
  isTainted = false;
  readonly #lua: FueledLua;
  /** Registry references of the tables behind the proxies, by the address of the proxy. */
  readonly #behind = new Map<Address, number>();
  /** The registry reference of the prelude's `defineLoading` and, once that has run, of the switch that it returns. */
  #loading = 0;

  /** Seals the libraries that are defined by now. Leaves the error handler and the table of globals on the stack. */
  constructor(lua: FueledLua) {
    this.#lua = lua;
    this.#guardWrites();
    this.#forwardReads();
    this.#boundPatterns();
    lua.wrap('_G', 'collectgarbage', (original) => (l) => {
      this.isTainted ||= COLLECTOR_SETTINGS.test(lua.textAt(l, 1));
      return original(l);
    });
    this.#runPrelude();
  }

  #runPrelude(): void {
    const lua = this.#lua;
    const { exports, state } = lua;
    const failure = lua.load(Buffer.from(PRELUDE), lua.allocateCString('=kvorum'));
    if (failure !== null) throw new InvariantViolation(`the prelude of scripts does not compile: ${failure}`);
    const register = lua.function((l) => {
      this.#behind.set(lua.addressAt(l, 1), exports.luaL_ref(l, REGISTRY));
      return 0;
    });
    exports.lua_pushcclosure(state, register, 0);
    exports.lua_call(state, 1, 4);
    this.#loading = exports.luaL_ref(state, REGISTRY);
    // Chunks and coroutines inherit their environment from the main thread.
    exports.lua_replace(state, GLOBALS);
  }

  /** Defines the globals of `whileLoading`, with this `redis.register_function`. */
  defineLoading(register: LuaFunction): void {
    const { exports, state } = this.#lua;
    exports.lua_rawgeti(state, REGISTRY, this.#loading);
    exports.lua_pushcclosure(state, this.#lua.function(register), 0);
    exports.lua_call(state, 1, 1);
    this.#loading = exports.luaL_ref(state, REGISTRY);
  }

  /** Runs the code of a library with only the globals for registering. After an exception the state is restored. */
  whileLoading<T>(load: () => T): T {
    const { exports, state } = this.#lua;
    const switchTo = (isLoading: boolean): void => {
      exports.lua_rawgeti(state, REGISTRY, this.#loading);
      exports.lua_pushboolean(state, Number(isLoading));
      exports.lua_call(state, 1, 0);
    };
    switchTo(true);
    const result = load();
    switchTo(false);
    return result;
  }

  /** The reference of the table behind the first argument; undefined: that argument is no proxy. */
  #referenceBehind(l: LuaState): number | undefined {
    return this.#lua.typeAt(l, 1) === TYPE.table ? this.#behind.get(this.#lua.addressAt(l, 1)) : undefined;
  }

  /** Refuses raw writes to the globals and libraries. `table.remove` and `table.sort` write nothing to an empty table. */
  #guardWrites(): void {
    for (const [library, name] of [
      ['_G', 'setmetatable'],
      ['_G', 'rawset'],
      ['table', 'insert'],
    ] as const) {
      this.#lua.wrap(library, name, (original) => (l) => {
        if (this.#referenceBehind(l) !== undefined) throw new LuaError(READ_ONLY, false);
        return original(l);
      });
    }
  }

  /** Replaces a proxy in the first argument with the table behind it. */
  #unwrap(l: LuaState): void {
    const reference = this.#referenceBehind(l);
    if (reference === undefined) return;
    this.#lua.exports.lua_rawgeti(l, REGISTRY, reference);
    this.#lua.exports.lua_replace(l, 1);
  }

  /** Makes raw reads and iteration see through proxies, without handing the table behind one to the script. */
  #forwardReads(): void {
    const lua = this.#lua;
    const { exports, state } = lua;
    for (const [library, name] of [
      ['_G', 'next'],
      ['_G', 'rawget'],
      ['_G', 'getmetatable'],
      ['table', 'foreach'],
    ] as const) {
      lua.wrap(library, name, (original) => (l) => {
        this.#unwrap(l);
        return original(l);
      });
    }
    exports.lua_getfield(state, GLOBALS, lua.allocateCString('next'));
    const next = exports.luaL_ref(state, REGISTRY);
    lua.wrap('_G', 'pairs', (original) => (l) => {
      if (this.#referenceBehind(l) === undefined) return original(l);
      exports.lua_rawgeti(l, REGISTRY, next);
      exports.lua_pushvalue(l, 1);
      exports.lua_pushnil(l);
      return 3;
    });
  }

  #boundPatterns(): void {
    const lua = this.#lua;
    for (const name of ['find', 'match', 'gmatch', 'gfind', 'gsub']) {
      lua.wrap('string', name, (original) => (l) => {
        const isLong = lua.typeAt(l, 2) === TYPE.string && lua.lengthOf(lua.addressAt(l, 2)) > PATTERN_DEPTH_MAX;
        if (isLong && !(name === 'find' && lua.exports.lua_toboolean(l, 4) !== 0)) this.#checkDepth(lua.viewAt(l, 2));
        return original(l);
      });
    }
  }

  #checkDepth(pattern: Uint8Array): void {
    this.#lua.charge(3 * pattern.length);
    let depth = 0;
    for (const byte of pattern) if (RECURSIVE_BYTES.has(byte)) depth++;
    if (depth > PATTERN_DEPTH_MAX) {
      throw new ScriptAborted(`the pattern has more than ${PATTERN_DEPTH_MAX} quantifiers and parentheses`);
    }
  }
}
