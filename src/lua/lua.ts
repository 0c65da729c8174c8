import { Buffer } from 'node:buffer';
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { InvariantViolation } from '../base/assert.js';
import {
  TYPE,
  TYPE_NAMES,
  type Address,
  type LuaExports,
  type LuaState,
  type WasmModule,
  type WasmRuntime,
} from './lua-exports.js';
import { MEMORY_BYTES_MAX, type Output } from './output.js';

const { Instance, Module } = (globalThis as unknown as { readonly WebAssembly: WasmRuntime }).WebAssembly;

/** Memory of a module comes in pages. */
const PAGE_BYTES = 64 * 1024;
/** More than the module ever has, and less than a 32-bit address can count. */
const UNAVAILABLE_BYTES = 1.5 * 2 ** 30;
const ZEROS = Buffer.alloc(PAGE_BYTES);
/** What emscripten throws in place of C's longjmp, which ends the innermost protected call of Lua. */
const LONGJMP = Number.POSITIVE_INFINITY;

/** Ends a function with an error of Lua, which the script may catch. `isPlaced`: the place in the script comes before the message. */
export class LuaError extends Error {
  readonly isPlaced: boolean;

  constructor(message: string, isPlaced = true) {
    super(message);
    this.isPlaced = isPlaced;
  }
}

/** A function for Lua: takes its arguments from the stack and answers how many results it has left there. */
export type LuaFunction = (l: LuaState) => number;

/** A WebAssembly module that exports `f`, which calls the imported `e.f`: a JavaScript function in the form that the table takes. */
const WRAPPER = new Module(
  Uint8Array.from([
    0,
    0x61,
    0x73,
    0x6d,
    1,
    0,
    0,
    0,
    1,
    6,
    1,
    0x60,
    1,
    0x7f,
    1,
    0x7f, // Type 0: (i32) -> i32
    2,
    7,
    1,
    1,
    0x65,
    1,
    0x66,
    0,
    0, // Import e.f
    7,
    5,
    1,
    1,
    0x66,
    0,
    0, // Export f
  ]),
);

/**
 * Lua 5.1 in a memory of its own. It has no access to files, clocks or anything else of the machine: what C would ask of the system is
 * refused. `keep` remembers the memory as it is, and `reset` brings it back, so that each script begins in the same state whatever ran
 * before it: addresses, and with them the order of `pairs`, are the same on every replica.
 */
export class Lua {
  readonly exports: LuaExports;
  readonly state: LuaState;
  /** Where `lua_tolstring` leaves the length. */
  readonly #length: Address;
  #view: Buffer;
  #kept: readonly { readonly at: Address; readonly bytes: Uint8Array }[] = [];

  constructor(module: WasmModule) {
    const instance = new Instance(module, { env: this.#environment(), wasi_snapshot_preview1: this.#system() });
    this.exports = instance.exports as LuaExports;
    this.#view = Buffer.from(this.exports.memory.buffer);
    this.exports.steps.value = 2 ** 31 - 1;
    this.exports.emscripten_stack_init();
    this.exports.__wasm_call_ctors();
    this.#length = this.exports.malloc(4);
    this.state = this.exports.luaL_newstate();
  }

  /** Functions that the C library takes from outside. All others of the system must not be called. */
  #environment(): Readonly<Record<string, unknown>> {
    return refusing({
      invoke_vii: (fn: number, one: number, two: number) => this.#protected(fn, one, two),
      _emscripten_throw_longjmp: () => {
        throw LONGJMP;
      },
      emscripten_memcpy_js: (to: Address, from: Address, bytes: number) => this.#copy(to, from, bytes),
      emscripten_resize_heap: (bytes: number) => this.#grow(bytes >>> 0), // Unsigned in C.
      // Lua seeds nothing with it: only `os` would show it to a script.
      emscripten_date_now: () => 0,
    });
  }

  #system(): Readonly<Record<string, unknown>> {
    return refusing({
      environ_sizes_get: (count: Address, bytes: Address) => {
        this.#memory.writeUInt32LE(0, count);
        this.#memory.writeUInt32LE(0, bytes);
        return 0;
      },
      environ_get: () => 0,
    });
  }

  /** All memory; a new view after it has grown. */
  get #memory(): Buffer {
    const { buffer } = this.exports.memory;
    if (this.#view.buffer !== buffer) this.#view = Buffer.from(buffer);
    return this.#view;
  }

  /** What C's setjmp comes to. */
  #protected(fn: number, one: number, two: number): void {
    const { __indirect_function_table: table, setThrew, stackRestore, stackSave } = this.exports;
    const stack = stackSave();
    try {
      table.get(fn)(one, two);
    } catch (error) {
      stackRestore(stack);
      if (error !== LONGJMP) throw error;
      setThrew(1, 0);
    }
  }

  #copy(to: Address, from: Address, bytes: number): void {
    this.charge(bytes / 64);
    this.#memory.copyWithin(to, from, from + bytes);
  }

  #grow(bytes: number): number {
    const { memory } = this.exports;
    if (bytes > MEMORY_BYTES_MAX) return 0;
    memory.grow(Math.ceil((bytes - memory.buffer.byteLength) / PAGE_BYTES));
    return 1;
  }

  /** Counts work outside of the module as if it had been done there. */
  charge(steps: number): void {
    this.exports.steps.value -= Math.ceil(steps);
  }

  /** The stack is left out: nothing is read there before it was written. */
  keep(): void {
    const memory = this.#memory;
    const base = this.exports.emscripten_stack_get_base();
    const end = this.exports.emscripten_stack_get_end();
    let top = memory.length;
    // Nearly all of the memory is still zero.
    while (top - PAGE_BYTES > base && memory.compare(ZEROS, 0, PAGE_BYTES, top - PAGE_BYTES, top) === 0)
      top -= PAGE_BYTES;
    const part = (from: Address, to: Address) => ({ at: from, bytes: Uint8Array.from(memory.subarray(from, to)) });
    this.#kept = [part(0, end), part(base, top)];
  }

  reset(): void {
    const memory = this.#memory;
    for (const { at, bytes } of this.#kept) memory.set(bytes, at);
  }

  /** Where the function is in the table of functions: what `lua_pushcclosure` takes. */
  function(run: LuaFunction): number {
    const { __indirect_function_table: table } = this.exports;
    const called = (l: LuaState): number => {
      try {
        return run(l);
      } catch (error) {
        if (!(error instanceof LuaError)) throw error;
        return this.fail(l, error);
      }
    };
    const { f } = new Instance(WRAPPER, { e: { f: called } }).exports as { readonly f: unknown };
    const at = table.grow(1);
    table.set(at, f);
    return at;
  }

  /** Does not return. */
  fail(l: LuaState, { isPlaced, message }: LuaError): number {
    const { luaL_where, lua_concat, lua_error } = this.exports;
    if (isPlaced) luaL_where(l, 1);
    this.pushText(l, message);
    if (isPlaced) lua_concat(l, 2);
    return lua_error(l);
  }

  pushBytes(l: LuaState, bytes: Uint8Array): void {
    const { free, lua_pushlstring, malloc } = this.exports;
    const at = malloc(bytes.length + 1);
    if (at === 0) throw new LuaError('not enough memory', false);
    this.charge(bytes.length / 64);
    this.#memory.set(bytes, at);
    lua_pushlstring(l, at, bytes.length);
    free(at);
  }

  /** Throws LuaError when Lua has no memory for it. */
  pushOutput(l: LuaState, { bytes, length }: Output): void {
    if (bytes !== null) return this.pushBytes(l, bytes);
    // The allocation fails, but takes steps, which decide how a script in the log ends.
    this.exports.malloc(Math.min(length, UNAVAILABLE_BYTES) + 1);
    throw new LuaError('not enough memory', false);
  }

  /** A byte string. */
  pushText(l: LuaState, text: string): void {
    this.pushBytes(l, latin1ToBytes(text));
  }

  /**
   * A string, or the text of a number, which stays a number, in Lua's memory. Valid until Lua next allocates. Any other value is empty, as
   * `lua_tolstring` has it.
   */
  viewAt(l: LuaState, index: number): Buffer {
    const { lua_pushvalue, lua_settop, lua_tolstring } = this.exports;
    lua_pushvalue(l, index); // A number is turned into a string where it is.
    const at = lua_tolstring(l, -1, this.#length);
    const length = this.#memory.readUInt32LE(this.#length);
    this.charge(length / 64);
    lua_settop(l, -2);
    return this.#memory.subarray(at, at + length);
  }

  /** A copy of `viewAt`. */
  bytesAt(l: LuaState, index: number): Uint8Array<ArrayBuffer> {
    return new Uint8Array(this.viewAt(l, index));
  }

  textAt(l: LuaState, index: number): string {
    return this.viewAt(l, index).toString('latin1');
  }

  /** The named value of the table at `index`, which must be a table, is pushed. */
  pushField(l: LuaState, index: number, name: string): number {
    const { lua_gettop, lua_rawget, lua_type } = this.exports;
    const table = index < 0 ? lua_gettop(l) + 1 + index : index;
    this.pushText(l, name);
    lua_rawget(l, table);
    return lua_type(l, -1);
  }

  /** Sets a field of the table on top of the stack to the value that `push` pushes. */
  setField(l: LuaState, name: string, push: () => void): void {
    this.pushText(l, name);
    push();
    this.exports.lua_rawset(l, -3);
  }

  typeName(l: LuaState, index: number): string {
    const type = this.exports.lua_type(l, index);
    return type === TYPE.none ? 'no value' : (TYPE_NAMES[type] ?? 'userdata');
  }
}

/** Functions of the system that are not among `known` end the script: a library that this is part of would call them. */
function refusing(known: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  return new Proxy(known, {
    get: (target, name) =>
      target[String(name)] ??
      (() => {
        throw new InvariantViolation(`Lua has no access to ${String(name)}`);
      }),
  });
}
