import { Buffer } from 'node:buffer';
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { InvariantViolation } from '../base/assert.js';
import { isError } from '../base/errors/is-error.js';
import {
  TYPE,
  TYPE_NAMES,
  type Address,
  type LuaExports,
  type LuaState,
  type WasmModule,
  type WasmRuntime,
} from './lua-exports.js';
import { REFUEL_IMPORT } from './metering.js';
import type { Output } from './output.js';

const { Instance, Module } = (globalThis as unknown as { readonly WebAssembly: WasmRuntime }).WebAssembly;

const PAGE_BYTES = 64 * 1024;
/** An allocation of this size always fails, and still fits a 32-bit address. */
const UNAVAILABLE_BYTES = 1.5 * 2 ** 30;
const ZEROS = Buffer.alloc(PAGE_BYTES);
/** Emscripten throws this value in place of C's longjmp, which ends Lua's innermost protected call. */
const LONGJMP = Number.POSITIVE_INFINITY;

/** Surcharges for crossing between WebAssembly and JavaScript. Exceptions capture and unwind the stack. */
const STEPS = { hostCall: 10, protectedCall: 40, longjmp: 1200, luaError: 4000 } as const;

/** Ends a host function with a Lua error, which the script may catch. */
export class LuaError extends Error {
  /** True if the error message gets the position in the script as a prefix. */
  readonly isPlaced: boolean;

  constructor(message: string, isPlaced = true) {
    super(message);
    this.isPlaced = isPlaced;
  }
}

export function isTrap(error: unknown): boolean {
  return isError(error) && error.name === 'RuntimeError';
}

/** A host function: takes its arguments from Lua's stack and returns the number of results that it has pushed. */
export type LuaFunction = (l: LuaState) => number;

/** A module that re-exports its import `e.f`. A function table accepts a JavaScript function only in this form. */
const WRAPPER = new Module(
  Uint8Array.from([
    0, 0x61, 0x73, 0x6d, 1, 0, 0, 0,
    1, 6, 1, 0x60, 1, 0x7f, 1, 0x7f, // Type 0: (i32) -> i32
    2, 7, 1, 1, 0x65, 1, 0x66, 0, 0, // Import e.f
    7, 5, 1, 1, 0x66, 0, 0, // Export f
  ]), // prettier-ignore
);

/**
 * An instance of Lua 5.1 in its own WebAssembly memory, without access to files, clocks or the rest of the machine.
 * `keep` takes a snapshot of the memory and `reset` restores it.
 *
 * The legacy runtime depends on this class: the calls into the module and the `charge`s here decide how logged scripts
 * end, and must not change. `surcharge`s may.
 */
export abstract class Lua {
  readonly exports: LuaExports;
  abstract readonly state: LuaState;
  /** Views of the whole memory. Both are replaced when it grows, so no copy of them may outlive an allocation. */
  memory: Buffer;
  protected words: DataView;
  /** True once an allocation has failed at the memory limit. Only the owner resets it. */
  hasRunOut = false;
  readonly #memoryBytesMax: number;
  /** Targets of protected calls by table index, because `Table.get` is slow. */
  readonly #protectedFunctions = new Map<number, (...args: number[]) => unknown>();
  #snapshot: readonly { readonly at: Address; readonly bytes: Uint8Array }[] = [];

  constructor(module: WasmModule, memoryBytesMax: number) {
    const instance = new Instance(module, { env: this.#environment(), wasi_snapshot_preview1: this.#system() });
    this.exports = instance.exports as LuaExports;
    this.#memoryBytesMax = memoryBytesMax;
    this.memory = Buffer.from(this.exports.memory.buffer);
    this.words = new DataView(this.exports.memory.buffer);
    this.exports.steps.value = 2 ** 31 - 1;
    this.exports.emscripten_stack_init();
    this.exports.__wasm_call_ctors();
  }

  /** Counts work that is done outside of the module. */
  abstract charge(steps: number): void;

  /** Counts work outside of the module that the runtime of feature level 0 does not count. */
  abstract surcharge(steps: number): void;

  /** Returns the next value of the step counter, which has run out. */
  protected abstract refuel(): number;

  /** Pushes bytes as a Lua string. Throws LuaError when Lua has no memory for it. */
  abstract pushBytes(l: LuaState, bytes: Uint8Array): void;

  /**
   * Returns a string, or the text of a number, as a view of Lua's memory that is valid until the next allocation. A
   * number stays a number on the stack. Any other value gives an empty view.
   */
  abstract viewAt(l: LuaState, index: number): Buffer;

  #environment(): Readonly<Record<string, unknown>> {
    return refusingOthers({
      invoke_vii: (fn: number, one: number, two: number) => this.#protectedCall(fn, one, two),
      _emscripten_throw_longjmp: () => {
        this.surcharge(STEPS.longjmp);
        throw LONGJMP;
      },
      emscripten_memcpy_js: (to: Address, from: Address, bytes: number) => this.#copy(to, from, bytes),
      emscripten_resize_heap: (bytes: number) => this.#grow(bytes >>> 0), // The size is unsigned in C.
      // Only the `os` library would show the time to a script.
      emscripten_date_now: () => 0,
      [REFUEL_IMPORT]: () => this.refuel(),
    });
  }

  #system(): Readonly<Record<string, unknown>> {
    return refusingOthers({
      environ_sizes_get: (count: Address, bytes: Address) => {
        this.memory.writeUInt32LE(0, count);
        this.memory.writeUInt32LE(0, bytes);
        return 0;
      },
      environ_get: () => 0,
    });
  }

  /** Emscripten's replacement for C's setjmp. */
  #protectedCall(fn: number, one: number, two: number): void {
    const { exports } = this;
    this.surcharge(STEPS.protectedCall);
    let target = this.#protectedFunctions.get(fn);
    if (target === undefined) {
      target = exports.__indirect_function_table.get(fn);
      this.#protectedFunctions.set(fn, target);
    }
    const stack = exports.stackSave();
    try {
      target(one, two);
    } catch (error) {
      exports.stackRestore(stack);
      if (error !== LONGJMP) throw error;
      exports.setThrew(1, 0);
    }
  }

  #copy(to: Address, from: Address, bytes: number): void {
    this.charge(bytes / 64);
    this.surcharge(bytes / 64);
    this.memory.copyWithin(to, from, from + bytes);
  }

  #grow(bytes: number): number {
    const { memory } = this.exports;
    if (bytes > this.#memoryBytesMax) {
      this.hasRunOut = true;
      return 0;
    }
    memory.grow(Math.ceil((bytes - memory.buffer.byteLength) / PAGE_BYTES));
    this.memory = Buffer.from(memory.buffer);
    this.words = new DataView(memory.buffer);
    return 1;
  }

  /** The snapshot omits the C stack, which is never read before it is written, and the zero pages above the heap. */
  keep(): void {
    const { memory } = this;
    const base = this.exports.emscripten_stack_get_base();
    const end = this.exports.emscripten_stack_get_end();
    let top = memory.length;
    while (top - PAGE_BYTES > base && memory.compare(ZEROS, 0, PAGE_BYTES, top - PAGE_BYTES, top) === 0)
      top -= PAGE_BYTES;
    const part = (from: Address, to: Address) => ({ at: from, bytes: Uint8Array.from(memory.subarray(from, to)) });
    this.#snapshot = [part(0, end), part(base, top)];
  }

  reset(): void {
    for (const { at, bytes } of this.#snapshot) this.memory.set(bytes, at);
  }

  /** Adds a host function to the function table, and returns the index that `lua_pushcclosure` takes. */
  function(run: LuaFunction): number {
    const { __indirect_function_table: table } = this.exports;
    const called = (l: LuaState): number => {
      this.surcharge(STEPS.hostCall);
      try {
        return run(l);
      } catch (error) {
        if (error === LONGJMP) this.surcharge(STEPS.longjmp);
        if (!(error instanceof LuaError)) throw error;
        this.surcharge(STEPS.luaError);
        return this.#raise(l, error);
      }
    };
    const { f } = new Instance(WRAPPER, { e: { f: called } }).exports as { readonly f: unknown };
    const at = table.grow(1);
    table.set(at, f);
    return at;
  }

  /** Raises a Lua error in the running script, and so never returns. */
  #raise(l: LuaState, { isPlaced, message }: LuaError): number {
    const { luaL_where, lua_concat, lua_error } = this.exports;
    if (isPlaced) luaL_where(l, 1);
    this.pushText(l, message);
    if (isPlaced) lua_concat(l, 2);
    return lua_error(l);
  }

  /** Allocates a zero-terminated string that is never freed. */
  allocateCString(text: string): Address {
    const bytes = Buffer.from(`${text}\0`, 'latin1');
    const at = this.exports.malloc(bytes.length);
    this.memory.set(bytes, at);
    return at;
  }

  /** Compiles `source` and pushes the function. Returns the compiler's message, which is pushed instead, or null. */
  load(source: Uint8Array, name: Address): string | null {
    const { exports, state } = this;
    const at = exports.malloc(source.length + 1);
    if (at === 0) return 'not enough memory';
    this.memory.set(source, at);
    const status = exports.luaL_loadbuffer(state, at, source.length, name);
    exports.free(at);
    return status === 0 ? null : this.textAt(state, -1);
  }

  /** Opens the standard libraries that need no operating system. */
  openLibraries(): void {
    const { exports, state } = this;
    for (const open of ['luaopen_base', 'luaopen_table', 'luaopen_string', 'luaopen_math', 'luaopen_debug'] as const) {
      const opening = this.function((l) => exports[open](l));
      exports.lua_pushcclosure(state, opening, 0);
      exports.lua_call(state, 0, 0);
    }
  }

  pushLibrary(l: LuaState, functions: Readonly<Record<string, LuaFunction>>): void {
    const { exports } = this;
    exports.lua_createtable(l, 0, Object.keys(functions).length);
    for (const [name, run] of Object.entries(functions)) {
      this.setField(l, name, () => exports.lua_pushcclosure(l, this.function(run), 0));
    }
  }

  /** Pushes bytes as a Lua string. Throws LuaError when Lua has no memory for it. */
  pushOutput(l: LuaState, { bytes, length }: Output): void {
    if (bytes !== null) return this.pushBytes(l, bytes);
    // The allocation fails, but takes steps, which decide how a logged script ends.
    this.exports.malloc(Math.min(length, UNAVAILABLE_BYTES) + 1);
    this.hasRunOut = true;
    throw new LuaError('not enough memory', false);
  }

  /** Pushes a latin1 byte string as a Lua string. */
  pushText(l: LuaState, text: string): void {
    this.pushBytes(l, latin1ToBytes(text));
  }

  /** Copies a string, or the text of a number, from the Lua stack. */
  bytesAt(l: LuaState, index: number): Uint8Array<ArrayBuffer> {
    return new Uint8Array(this.viewAt(l, index));
  }

  textAt(l: LuaState, index: number): string {
    return this.viewAt(l, index).toString('latin1');
  }

  /** Pushes a field of the table at `index`, without metamethods, and returns its type. */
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

/** Supplies every import that is not in `known` as a function that throws. Only `io` and `os` would call them. */
function refusingOthers(known: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  return new Proxy(known, {
    get: (target, name) =>
      target[String(name)] ??
      (() => {
        throw new InvariantViolation(`Lua has no access to ${String(name)}`);
      }),
  });
}
