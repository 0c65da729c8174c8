import type { Buffer } from 'node:buffer';
import { latin1Write } from '../../native-like/bytes/index.js';
import { GLOBALS, REGISTRY, TYPE, type Address, type LuaState, type WasmModule } from './lua-exports.js';
import { Lua, LuaError, type LuaFunction } from './lua.js';
import { MEMORY_BYTES_MAX } from './output.js';

/** The budget that a script draws its steps from. `charge` throws to end the script. */
export interface Meter {
  charge(steps: number): void;
  /** Accounts for JavaScript heap that the script's reply is about to take. */
  hold?(heapBytes: number): void;
}

export const UNMETERED: Meter = { charge: () => {} };

/** The heap that may stay between scripts: compiled code and garbage. It adds to the running script's memory. */
export const RETAINED_BYTES_MAX = 16 * 1024 * 1024;
/** Steps between two charges for work inside the module: about a millisecond. */
const FUEL_STEPS = 200_000;
/** Strings up to this size enter Lua through a fixed buffer, without `malloc`. */
const SCRATCH_BYTES = 16 * 1024;
/** Up to this size a loop copies faster than a call into native code. */
const SHORT_BYTES = 32;
/** Steps for creating a typed array, and for one whose bytes V8 allocates outside of its heap. */
export const ARRAY_STEPS = 15;
const EXTERNAL_ARRAY_STEPS = 150;
const HEAP_ARRAY_BYTES = 64;
const COPIED_BYTES_PER_STEP = 32;
const GC_COUNT = 3;

/** Byte offsets in the structures of Lua 5.1 (lstate.h, lobject.h) when compiled to wasm32. */
const STATE_TOP = 8;
const STATE_BASE = 12;
const VALUE_TYPE = 8;
const VALUE_BYTES = 16;
const STRING_HASH = 8;
const STRING_LENGTH = 12;
const STRING_BYTES = 16;

/**
 * Lua that charges its steps to a Meter while it runs. Hot paths read the stack straight from the module's memory. The
 * indices that these accessors take are positive or relative to the top, never pseudo-indices.
 */
export class FueledLua extends Lua {
  meter: Meter = UNMETERED;
  /**
   * True once the Lua heap has passed its retained size: even after a collection it may be too fragmented for the next
   * script.
   */
  hasOutgrown = false;
  /** The value of the step counter when it was last charged. */
  #fuel = FUEL_STEPS;
  readonly #scratch: Address = this.exports.malloc(SCRATCH_BYTES);
  readonly state: LuaState = this.exports.luaL_newstate();
  readonly #retainedBytesMax: number;

  constructor(module: WasmModule, retainedBytesMax = RETAINED_BYTES_MAX) {
    super(module, MEMORY_BYTES_MAX + retainedBytesMax);
    this.#retainedBytesMax = retainedBytesMax;
    this.exports.steps.value = FUEL_STEPS;
  }

  charge(steps: number): void {
    this.meter.charge(Math.ceil(steps));
  }

  surcharge(steps: number): void {
    this.charge(steps);
  }

  protected refuel(): number {
    const used = this.#fuel;
    this.#fuel = FUEL_STEPS;
    this.exports.steps.value = FUEL_STEPS;
    this.#checkHeap();
    this.meter.charge(used);
    return FUEL_STEPS;
  }

  /** Charges the steps since the last refueling. */
  settle(): void {
    this.#checkHeap();
    const fuel = this.exports.steps.value;
    const used = this.#fuel - fuel;
    this.#fuel = fuel;
    this.meter.charge(used);
  }

  #checkHeap(): void {
    if (this.exports.lua_gc(this.state, GC_COUNT, 0) > this.#retainedBytesMax / 1024) this.hasOutgrown = true;
  }

  override reset(): void {
    super.reset();
    this.hasOutgrown = false;
    this.#fuel = FUEL_STEPS;
    this.exports.steps.value = FUEL_STEPS;
  }

  /** Returns the number of values on the Lua stack, like `lua_gettop`. */
  top(l: LuaState): number {
    return (this.words.getInt32(l + STATE_TOP, true) - this.words.getInt32(l + STATE_BASE, true)) / VALUE_BYTES;
  }

  #slot(l: LuaState, index: number): Address {
    if (index < 0) return this.words.getInt32(l + STATE_TOP, true) + index * VALUE_BYTES;
    return this.words.getInt32(l + STATE_BASE, true) + (index - 1) * VALUE_BYTES;
  }

  /** Returns the type of a value on the Lua stack, like `lua_type`. */
  typeAt(l: LuaState, index: number): number {
    const slot = this.#slot(l, index);
    if (slot >= this.words.getInt32(l + STATE_TOP, true)) return TYPE.none;
    return this.words.getInt32(slot + VALUE_TYPE, true);
  }

  /** Reads a value on the Lua stack, which must be a number. */
  numberAt(l: LuaState, index: number): number {
    return this.words.getFloat64(this.#slot(l, index), true);
  }

  /** Returns the address of a string or table on the Lua stack, which identifies it for as long as it is alive. */
  addressAt(l: LuaState, index: number): Address {
    return this.words.getInt32(this.#slot(l, index), true);
  }

  /** The position in `memory` of the first byte of the string with this address. A zero byte follows the last one. */
  startOf(string: Address): Address {
    return string + STRING_BYTES;
  }

  lengthOf(string: Address): number {
    return this.words.getInt32(string + STRING_LENGTH, true);
  }

  hashOf(string: Address): number {
    return this.words.getInt32(string + STRING_HASH, true);
  }

  /** Copies the string with this address out of Lua's memory. */
  copyOf(string: Address): Uint8Array<ArrayBuffer> {
    const { memory } = this;
    const start = this.startOf(string);
    const length = this.lengthOf(string);
    this.charge(length > HEAP_ARRAY_BYTES ? EXTERNAL_ARRAY_STEPS + length / COPIED_BYTES_PER_STEP : ARRAY_STEPS);
    const bytes = new Uint8Array(length);
    if (length > HEAP_ARRAY_BYTES) bytes.set(memory.subarray(start, start + length));
    else for (let at = 0; at < length; at++) bytes[at] = memory[start + at] as number;
    return bytes;
  }

  viewAt(l: LuaState, index: number): Buffer {
    const { exports } = this;
    const type = this.typeAt(l, index);
    if (type !== TYPE.string && type !== TYPE.number) return this.memory.subarray(0, 0);
    exports.lua_pushvalue(l, index); // `lua_tolstring` converts a number in place.
    if (type === TYPE.number) exports.lua_tolstring(l, -1, 0);
    const string = this.addressAt(l, -1);
    exports.lua_settop(l, -2);
    const start = this.startOf(string);
    const length = this.lengthOf(string);
    this.charge(2 * ARRAY_STEPS + length / COPIED_BYTES_PER_STEP);
    return this.memory.subarray(start, start + length);
  }

  override bytesAt(l: LuaState, index: number): Uint8Array<ArrayBuffer> {
    return this.typeAt(l, index) === TYPE.string ? this.copyOf(this.addressAt(l, index)) : super.bytesAt(l, index);
  }

  pushBytes(l: LuaState, bytes: Uint8Array): void {
    const { exports, memory } = this;
    const { length } = bytes;
    this.charge(ARRAY_STEPS + length / COPIED_BYTES_PER_STEP);
    if (length > SCRATCH_BYTES) return this.#pushLong(l, bytes);
    const scratch = this.#scratch;
    if (length > SHORT_BYTES) memory.set(bytes, scratch);
    else for (let at = 0; at < length; at++) memory[scratch + at] = bytes[at] as number;
    exports.lua_pushlstring(l, scratch, length);
  }

  #pushLong(l: LuaState, bytes: Uint8Array): void {
    const { exports } = this;
    const at = exports.malloc(bytes.length);
    if (at === 0) throw new LuaError('not enough memory', false);
    this.memory.set(bytes, at);
    try {
      exports.lua_pushlstring(l, at, bytes.length);
    } finally {
      exports.free(at);
    }
  }

  override pushText(l: LuaState, text: string): void {
    if (text.length > SCRATCH_BYTES) return super.pushText(l, text);
    this.charge(ARRAY_STEPS + text.length / COPIED_BYTES_PER_STEP);
    latin1Write(this.memory, this.#scratch, text);
    this.exports.lua_pushlstring(l, this.#scratch, text.length);
  }

  /** Interns a string for good, and returns the address that `pushPinned` takes. Must be called before `keep`. */
  pin(text: string): Address {
    this.pushText(this.state, text);
    const string = this.addressAt(this.state, -1);
    this.exports.luaL_ref(this.state, REGISTRY);
    return string;
  }

  pushPinned(l: LuaState, string: Address): void {
    const { words } = this;
    const slot = words.getInt32(l + STATE_TOP, true);
    words.setInt32(slot, string, true);
    words.setInt32(slot + VALUE_TYPE, TYPE.string, true);
    words.setInt32(l + STATE_TOP, slot + VALUE_BYTES, true);
  }

  pop(l: LuaState): void {
    this.words.setInt32(l + STATE_TOP, this.words.getInt32(l + STATE_TOP, true) - VALUE_BYTES, true);
  }

  /** Raises Lua's error for a bad argument, which names the running function as the script called it. */
  argumentError(l: LuaState, argument: number, message: string): number {
    this.pushText(l, message);
    return this.exports.luaL_argerror(l, argument, this.startOf(this.addressAt(l, -1)));
  }

  /**
   * Replaces a C function of a global library (`_G` for the base library) with a host function. `original` runs in the
   * frame of its replacement, so its errors name the same function and line as they do without one.
   */
  wrap(library: string, name: string, wrapper: (original: LuaFunction) => LuaFunction): void {
    const { exports, state: l } = this;
    this.pushText(l, library);
    exports.lua_rawget(l, GLOBALS);
    this.pushText(l, name);
    this.pushField(l, -2, name);
    const original = exports.__indirect_function_table.get(exports.lua_tocfunction(l, -1)) as LuaFunction;
    const upvalues = exports.lua_getupvalue(l, -1, 1) === 0 ? 0 : 1;
    exports.lua_pushcclosure(l, this.function(wrapper(original)), upvalues);
    exports.lua_replace(l, -2);
    exports.lua_rawset(l, -3);
    this.pop(l);
  }
}
