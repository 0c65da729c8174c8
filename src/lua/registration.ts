import { LIMITS } from '../base/limits.js';
import type { FueledLua } from './fueled-lua.js';
import { REGISTRY, TYPE, type LuaState } from './lua-exports.js';
import { FLAGS, isValidName, invalidName, type Flag } from './shebang.js';
import type { Values } from './values.js';

/** A function as its library has registered it. Its texts are byte strings. */
export interface FunctionInfo {
  readonly name: string;
  readonly description: string | null;
  readonly flags: readonly Flag[];
}

interface Arguments extends Partial<FunctionInfo> {
  readonly hasCallback?: true;
}

/** Steps for reading the arguments of one registration, and for one flag. */
const REGISTER_STEPS = 500;
const FLAG_STEPS = 50;
const DESCRIPTION_BYTES_MAX = 64 * 1024;
const NAME = 'server.register_function';

export const LIBRARY_LIMITS = `A cluster keeps at most ${LIMITS.libraries} libraries, with ${LIMITS.functions} functions and ${LIMITS.libraryBytes / 2 ** 20} MiB of code and descriptions together`;

class RegistrationError extends Error {}

function fail(message: string): never {
  throw new RegistrationError(message);
}

/** `redis.register_function`, which collects the functions of the library that is being loaded. */
export class Registration {
  readonly #lua: FueledLua;
  readonly #values: Values;
  /** The functions so far by their names in lower case; null outside of a load. */
  #functions: Map<string, FunctionInfo> | null = null;
  /** The registry reference of the table that maps the names of the functions to their callbacks. */
  #callbacks = 0;
  #textBytes = 0;
  /** The first fault in the names of the functions, which Valkey reports after the load. */
  #fault: string | null = null;

  constructor(lua: FueledLua, values: Values) {
    this.#lua = lua;
    this.#values = values;
  }

  /**
   * Collects the registrations during `load`, and puts their callbacks into the table with this registry reference.
   * Returns an error line if they make no library.
   */
  collect(callbacks: number, load: () => void): ReadonlyMap<string, FunctionInfo> | string {
    const functions = new Map<string, FunctionInfo>();
    this.#functions = functions;
    this.#callbacks = callbacks;
    this.#textBytes = 0;
    this.#fault = null;
    try {
      load();
    } finally {
      this.#functions = null;
    }
    return this.#fault ?? (functions.size === 0 ? 'ERR No functions registered' : functions);
  }

  register(l: LuaState): number {
    try {
      this.#register(l);
      return 0;
    } catch (error) {
      if (!(error instanceof RegistrationError)) throw error;
      this.#values.push(l, { error: `ERR ${error.message}` }, 2);
      return this.#lua.exports.lua_error(l);
    }
  }

  #register(l: LuaState): void {
    const lua = this.#lua;
    const functions = this.#functions ?? fail(`${NAME} can only be called on FUNCTION LOAD command`);
    const count = lua.top(l);
    lua.charge(REGISTER_STEPS);
    if (count < 1 || count > 2) fail(`wrong number of arguments to ${NAME}`);
    const info = count === 1 ? this.#named(l) : this.#positional(l);
    const { description, name } = info;
    if (!isValidName(name)) this.#fault ??= `ERR ${invalidName('Function')}`;
    if (name.length > LIMITS.functionNameBytes) fail(`A function's name has at most ${LIMITS.functionNameBytes} bytes`);
    if ((description?.length ?? 0) > DESCRIPTION_BYTES_MAX)
      fail(`A description has at most ${DESCRIPTION_BYTES_MAX} bytes`);
    if (functions.has(name.toLowerCase())) this.#fault ??= 'ERR Function already exists in the library';
    this.#textBytes += name.length + (description?.length ?? 0);
    if (functions.size === LIMITS.functions || this.#textBytes > LIMITS.libraryBytes) fail(LIBRARY_LIMITS);
    lua.exports.lua_rawgeti(l, REGISTRY, this.#callbacks);
    lua.setField(l, name, () => lua.exports.lua_pushvalue(l, 2));
    functions.set(name.toLowerCase(), info);
  }

  /** Reads a string or a number; null for any other value. */
  #textAt(l: LuaState, index: number): string | null {
    const type = this.#lua.typeAt(l, index);
    if (type !== TYPE.string && type !== TYPE.number) return null;
    const view = this.#lua.viewAt(l, index);
    this.#lua.charge(view.length);
    return view.toString('latin1', 0, DESCRIPTION_BYTES_MAX + 1);
  }

  #positional(l: LuaState): FunctionInfo {
    const name = this.#textAt(l, 1) ?? fail(`first argument to ${NAME} must be a string`);
    if (this.#lua.typeAt(l, 2) !== TYPE.function) fail(`second argument to ${NAME} must be a function`);
    return { name, description: null, flags: [] };
  }

  /** Reads a table of named arguments, and leaves the callback in the place of a second argument. */
  #named(l: LuaState): FunctionInfo {
    const lua = this.#lua;
    if (lua.typeAt(l, 1) !== TYPE.table) {
      fail(`calling ${NAME} with a single argument is only applicable to Lua table (representing named arguments).`);
    }
    let found: Arguments = {};
    lua.exports.lua_settop(l, 3);
    while (lua.exports.lua_next(l, 1) !== 0) {
      found = { ...found, ...this.#argument(l) };
      lua.pop(l);
    }
    const { description = null, flags = [], hasCallback, name } = found;
    if (name === undefined) fail(`${NAME} must get a function name argument`);
    if (hasCallback !== true) fail(`${NAME} must get a callback argument`);
    return { name, description, flags };
  }

  /** Reads the key and the value on top of the stack. */
  #argument(l: LuaState): Arguments {
    const lua = this.#lua;
    const key = this.#textAt(l, -2)?.toLowerCase() ?? fail(`named argument key given to ${NAME} is not a string`);
    const text = (): string => this.#textAt(l, -1) ?? fail(`${key} argument given to ${NAME} must be a string`);
    if (key === 'function_name') return { name: text() };
    if (key === 'description') return { description: text() };
    if (key === 'flags') return { flags: this.#flags(l) };
    if (key !== 'callback') fail(`unknown argument given to ${NAME}`);
    if (lua.typeAt(l, -1) !== TYPE.function) fail(`callback argument given to ${NAME} must be a function`);
    lua.exports.lua_pushvalue(l, -1);
    lua.exports.lua_replace(l, 2);
    return { hasCallback: true };
  }

  #flags(l: LuaState): readonly Flag[] {
    const lua = this.#lua;
    if (lua.typeAt(l, -1) !== TYPE.table) fail(`flags argument to ${NAME} must be a table representing function flags`);
    const given = new Set<Flag>();
    for (let at = 1; ; at++) {
      lua.charge(FLAG_STEPS);
      lua.exports.lua_rawgeti(l, -1, at);
      const isEnd = lua.typeAt(l, -1) === TYPE.nil;
      const text = this.#textAt(l, -1)?.toLowerCase();
      lua.pop(l);
      if (isEnd) return FLAGS.filter((flag) => given.has(flag));
      given.add(FLAGS.find((flag) => flag === text) ?? fail('unknown flag given'));
    }
  }
}
