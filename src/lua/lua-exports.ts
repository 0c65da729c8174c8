/** The used part of the global `WebAssembly`, which Node's type definitions do not declare. */
export interface WasmRuntime {
  readonly Module: new (bytes: Uint8Array) => WasmModule;
  readonly Instance: new (module: WasmModule, imports: object) => { readonly exports: unknown };
}

declare const brand: unique symbol;
export interface WasmModule {
  readonly [brand]: 'module';
}

/** A Lua state or a coroutine: an address in the memory of the module. */
export type LuaState = number;
export type Address = number;

/** The used part of Lua 5.1's C interface (https://www.lua.org/manual/5.1/manual.html#3). */
export interface LuaExports {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number };
  readonly __indirect_function_table: {
    grow(by: number): number;
    get(at: number): (...args: number[]) => unknown;
    set(at: number, value: unknown): void;
  };
  /** The step counter that metering.ts adds. */
  readonly steps: { value: number };
  readonly __wasm_call_ctors: () => void;
  readonly malloc: (bytes: number) => Address;
  readonly free: (at: Address) => void;
  readonly setThrew: (threw: number, value: number) => void;
  readonly stackSave: () => Address;
  readonly stackRestore: (at: Address) => void;
  readonly emscripten_stack_init: () => void;
  readonly emscripten_stack_get_base: () => Address;
  readonly emscripten_stack_get_end: () => Address;
  readonly luaL_newstate: () => LuaState;
  readonly luaL_loadbuffer: (l: LuaState, source: Address, bytes: number, name: Address) => number;
  readonly luaL_argerror: (l: LuaState, argument: number, message: Address) => number;
  readonly luaL_checknumber: (l: LuaState, argument: number) => number;
  readonly luaL_ref: (l: LuaState, table: number) => number;
  readonly luaL_unref: (l: LuaState, table: number, reference: number) => void;
  readonly luaL_where: (l: LuaState, level: number) => void;
  readonly luaopen_base: (l: LuaState) => number;
  readonly luaopen_table: (l: LuaState) => number;
  readonly luaopen_string: (l: LuaState) => number;
  readonly luaopen_math: (l: LuaState) => number;
  readonly luaopen_debug: (l: LuaState) => number;
  readonly lua_atpanic: (l: LuaState, fn: number) => number;
  readonly lua_call: (l: LuaState, args: number, results: number) => void;
  readonly lua_pcall: (l: LuaState, args: number, results: number, handler: number) => number;
  readonly lua_checkstack: (l: LuaState, extra: number) => number;
  readonly lua_concat: (l: LuaState, count: number) => void;
  readonly lua_createtable: (l: LuaState, items: number, fields: number) => void;
  readonly lua_error: (l: LuaState) => number;
  readonly lua_gc: (l: LuaState, action: number, argument: number) => number;
  readonly lua_gettop: (l: LuaState) => number;
  readonly lua_settop: (l: LuaState, top: number) => void;
  readonly lua_insert: (l: LuaState, at: number) => void;
  readonly lua_replace: (l: LuaState, at: number) => void;
  readonly lua_getupvalue: (l: LuaState, fn: number, upvalue: number) => Address;
  readonly lua_isnumber: (l: LuaState, at: number) => number;
  readonly lua_tocfunction: (l: LuaState, at: number) => number;
  readonly lua_next: (l: LuaState, table: number) => number;
  readonly lua_objlen: (l: LuaState, at: number) => number;
  readonly lua_pushboolean: (l: LuaState, value: number) => void;
  readonly lua_pushcclosure: (l: LuaState, fn: number, upvalues: number) => void;
  readonly lua_pushlightuserdata: (l: LuaState, at: Address) => void;
  readonly lua_pushlstring: (l: LuaState, at: Address, bytes: number) => void;
  readonly lua_pushnil: (l: LuaState) => void;
  readonly lua_pushnumber: (l: LuaState, value: number) => void;
  readonly lua_pushvalue: (l: LuaState, at: number) => void;
  readonly lua_rawget: (l: LuaState, table: number) => void;
  readonly lua_rawgeti: (l: LuaState, table: number, item: number) => void;
  readonly lua_rawset: (l: LuaState, table: number) => void;
  readonly lua_rawseti: (l: LuaState, table: number, item: number) => void;
  readonly lua_getfield: (l: LuaState, table: number, name: Address) => void;
  readonly lua_setfield: (l: LuaState, table: number, name: Address) => void;
  readonly lua_toboolean: (l: LuaState, at: number) => number;
  readonly lua_tolstring: (l: LuaState, at: number, bytes: Address) => Address;
  readonly lua_tonumber: (l: LuaState, at: number) => number;
  readonly lua_touserdata: (l: LuaState, at: number) => Address;
  readonly lua_type: (l: LuaState, at: number) => number;
}

/** The results of `lua_type`. */
export const TYPE = {
  none: -1,
  nil: 0,
  boolean: 1,
  lightUserdata: 2,
  number: 3,
  string: 4,
  table: 5,
  function: 6,
} as const;
export const TYPE_NAMES = ['nil', 'boolean', 'userdata', 'number', 'string', 'table', 'function', 'userdata', 'thread'];
/** Pseudo-indices of the registry, the table of global variables, and the first upvalue of the running C function. */
export const REGISTRY = -10_000;
export const GLOBALS = -10_002;
export const FIRST_UPVALUE = -10_003;
