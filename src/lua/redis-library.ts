import { latin1Slice, latin1ToBytes } from '../../native-like/bytes/index.js';
import { REDIS_VERSION } from '../base/redis-version.js';
import { ScriptOverMemoryLimit } from './aborts.js';
import { ARRAY_STEPS, type FueledLua, type Meter } from './fueled-lua.js';
import { TYPE, type Address, type LuaState } from './lua-exports.js';
import type { LuaFunction } from './lua.js';
import type { SeedSource } from './math-random.js';
import { format17Digits, formatShortest, formattingSteps } from './numbers.js';
import { MEMORY_BYTES_MAX } from './output.js';
import { errorText, REDIS_CONSTANTS, sha1 } from './redis-helpers.js';
import type { Reply } from './reply.js';
import type { ScriptLog } from './script-log.js';
import type { Values } from './values.js';

/** The server, as one run of a script sees it. Command names are in lower case. */
export interface ScriptServer extends SeedSource {
  readonly budget: Meter;
  /** True if the numbers that scripts pass to commands, and the scores that they read, are formatted as `%.17g`. */
  readonly uses17Digits?: boolean;
  /** Makes write commands fail. Called before a script with the flag `no-writes` starts. */
  forbidWrites(): void;
  /** Lets commands add data to a full keyspace. Called before a script with the flag `allow-oom` starts. */
  ignoreBound?(): void;
  call(name: string, args: readonly Uint8Array[]): Reply;
  /** Whether the user has the right to run the command; null: the command is unknown. */
  isPermitted(name: string, args: readonly Uint8Array[]): boolean | null;
}

const REDIS_VERSION_NUM = REDIS_VERSION.split('.').reduce((sum, part) => 256 * sum + Number(part), 0);

/** The version of Valkey whose scripting interface is offered. */
const VALKEY_VERSION = '9.0.0';
const VALKEY_VERSION_NUM = 0x09_00_00;

/** Steps for dispatching a command. Its arguments, its work and its reply are charged separately. */
const CALL_STEPS = 60;
const SHA1_STEPS = 500;
const SHA1_BYTES_PER_STEP = 2;
const LOG_STEPS = 200;
/** The bytes of a command name that are decoded. Every known name is shorter, so the rest can be ignored. */
const NAME_BYTES_MAX = 64;
/** Slots in the cache of command names; a power of two. */
const NAME_SLOTS = 256;
const LOG_BYTES_MAX = 1024;

const NO_ARGUMENTS = 'ERR Please specify at least one argument for this redis lib call';
const BAD_ARGUMENT = 'ERR Lua redis lib command arguments must be strings or integers';

interface CommandName {
  readonly spelling: Uint8Array;
  readonly lowerCase: string;
}

/** The `redis` library. */
export class RedisLibrary {
  readonly #lua: FueledLua;
  readonly #values: Values;
  readonly #output: ScriptLog;
  /** Command names by the hash that Lua keeps in each string, so that a call decodes no text. */
  readonly #names = Array.from<CommandName | undefined>({ length: NAME_SLOTS });
  /** Copies of short string arguments, by the same hash. */
  readonly #recent = Array.from<Uint8Array | undefined>({ length: NAME_SLOTS });
  #server: ScriptServer | null = null;
  /** The protocol version that `redis.setresp` chose. */
  #version: 2 | 3 = 2;

  constructor(lua: FueledLua, values: Values, output: ScriptLog) {
    this.#output = output;
    this.#lua = lua;
    this.#values = values;
    // Redis 7 raises errors as tables, and its `pcall` unwraps them for scripts that expect strings.
    lua.wrap('_G', 'pcall', (original) => (l) => {
      const results = original(l);
      if (lua.typeAt(l, 2) !== TYPE.table || lua.exports.lua_toboolean(l, 1) !== 0) return results;
      const type = lua.pushField(l, 2, 'err');
      if (type === TYPE.string || type === TYPE.number) lua.exports.lua_replace(l, 2);
      else lua.pop(l);
      return results;
    });
  }

  /** Binds the library to one run of a script; null releases it. */
  bind(server: ScriptServer | null): void {
    this.#server = server;
    this.#version = 2;
    this.#values.formatDouble = server?.uses17Digits === true ? format17Digits : formatShortest;
  }

  push(state: LuaState): void {
    const lua = this.#lua;
    const { exports } = lua;
    const constant =
      (value: boolean): LuaFunction =>
      (l) => {
        exports.lua_pushboolean(l, Number(value));
        return 1;
      };
    lua.pushLibrary(state, {
      call: (l) => (this.#call(l) ? 1 : exports.lua_error(l)),
      pcall: (l) => {
        this.#call(l);
        return 1;
      },
      error_reply: (l) => this.#replyTable(l, (text) => ({ error: errorText(text) })),
      status_reply: (l) => this.#replyTable(l, (status) => ({ status })),
      sha1hex: (l) => this.#sha1hex(l),
      setresp: (l) => this.#setResp(l),
      // Every write is replicated, whatever the flags.
      set_repl: (l) => (lua.top(l) === 1 ? 0 : this.#raise(l, 'ERR redis.set_repl() requires one argument.')),
      log: (l) => this.#log(l),
      acl_check_cmd: (l) => this.#checkRights(l),
      debug: () => 0,
      breakpoint: constant(false),
      replicate_commands: constant(true),
    });
    for (const [name, value] of Object.entries({ ...REDIS_CONSTANTS, REDIS_VERSION_NUM })) {
      lua.setField(state, name, () => exports.lua_pushnumber(state, value));
    }
    lua.setField(state, 'VALKEY_VERSION_NUM', () => exports.lua_pushnumber(state, VALKEY_VERSION_NUM));
    for (const [name, text] of Object.entries({ REDIS_VERSION, VALKEY_VERSION, SERVER_NAME: 'kvorum' })) {
      lua.setField(state, name, () => lua.pushText(state, text));
    }
  }

  /** Runs a command and pushes its reply. Returns false if the reply is an error. */
  #call(l: LuaState): boolean {
    const args = this.#arguments(l);
    const reply = typeof args === 'string' ? { error: args } : (this.#server?.call(this.#name(l), args) ?? null);
    const isError = typeof reply === 'object' && reply !== null && !(reply instanceof Uint8Array) && 'error' in reply;
    // An error may quote an argument; a script sees it without trailing line ends, as a client does.
    this.#values.push(l, isError ? { error: errorText(reply.error) } : reply, this.#version);
    return !isError;
  }

  /** Returns the arguments after the command's name, or an error line. */
  #arguments(l: LuaState): Uint8Array[] | string {
    const lua = this.#lua;
    lua.charge(CALL_STEPS);
    const count = lua.top(l);
    if (count === 0) return NO_ARGUMENTS;
    const args: Uint8Array[] = [];
    let bytes = 0;
    for (let index = 1; index <= count; index++) {
      const type = lua.typeAt(l, index);
      if (type !== TYPE.string && type !== TYPE.number) return BAD_ARGUMENT;
      if (index === 1) continue;
      if (type === TYPE.string) {
        const string = lua.addressAt(l, index);
        // Each argument is copied, and thousands of them may be the same large string.
        bytes += lua.lengthOf(string);
        if (bytes > MEMORY_BYTES_MAX) throw new ScriptOverMemoryLimit();
        args.push(this.#bytesOf(string));
      } else {
        const value = lua.numberAt(l, index);
        lua.charge(formattingSteps(value, 17));
        // Redis 7.4 passes a whole number as an integer, which has no negative zero.
        const isZero = value === 0 && this.#server?.uses17Digits !== true;
        args.push(latin1ToBytes(isZero ? '0' : this.#values.formatDouble(value)));
      }
    }
    return args;
  }

  /** Copies a string argument. Short ones recur from call to call, such as keys and options, and share their copy. */
  #bytesOf(string: Address): Uint8Array {
    const lua = this.#lua;
    const length = lua.lengthOf(string);
    if (length > NAME_BYTES_MAX) return lua.copyOf(string);
    const slot = lua.hashOf(string) & (NAME_SLOTS - 1);
    const cached = this.#recent[slot];
    if (cached === undefined || !this.#isAt(cached, lua.startOf(string), length)) {
      return (this.#recent[slot] = lua.copyOf(string));
    }
    lua.charge(ARRAY_STEPS);
    return cached;
  }

  /** Whether Lua's memory holds `bytes` at [start, start + length). */
  #isAt(bytes: Uint8Array, start: Address, length: number): boolean {
    if (bytes.length !== length) return false;
    const { memory } = this.#lua;
    for (let at = length - 1; at >= 0; at--) if (bytes[at] !== memory[start + at]) return false;
    return true;
  }

  #name(l: LuaState): string {
    const lua = this.#lua;
    if (lua.typeAt(l, 1) === TYPE.number) return lua.textAt(l, 1);
    const { memory } = lua;
    const string = lua.addressAt(l, 1);
    const start = lua.startOf(string);
    const length = Math.min(lua.lengthOf(string), NAME_BYTES_MAX);
    const slot = lua.hashOf(string) & (NAME_SLOTS - 1);
    const cached = this.#names[slot];
    if (cached !== undefined && this.#isAt(cached.spelling, start, length)) return cached.lowerCase;
    lua.charge(2 * CALL_STEPS);
    const spelling = new Uint8Array(memory.subarray(start, start + length));
    const lowerCase = latin1Slice(spelling, 0, length).replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
    this.#names[slot] = { spelling, lowerCase };
    return lowerCase;
  }

  /** Raises a Lua error in the running script, and so never returns. */
  #raise(l: LuaState, error: string): number {
    this.#values.push(l, { error }, 2);
    return this.#lua.exports.lua_error(l);
  }

  #replyTable(l: LuaState, replyOf: (text: string) => Reply): number {
    const lua = this.#lua;
    const text = lua.top(l) === 1 && lua.typeAt(l, 1) === TYPE.string ? lua.textAt(l, 1) : null;
    lua.charge(CALL_STEPS + 2 * (text?.length ?? 0));
    this.#values.push(l, text === null ? { error: 'ERR wrong number or type of arguments' } : replyOf(text), 2);
    return 1;
  }

  #sha1hex(l: LuaState): number {
    const lua = this.#lua;
    if (lua.top(l) !== 1) return this.#raise(l, 'ERR wrong number of arguments');
    const bytes = lua.viewAt(l, 1);
    lua.charge(SHA1_STEPS + bytes.length / SHA1_BYTES_PER_STEP);
    lua.pushText(l, sha1(bytes));
    return 1;
  }

  #setResp(l: LuaState): number {
    if (this.#lua.top(l) !== 1) return this.#raise(l, 'ERR redis.setresp() requires one argument.');
    const version = Math.trunc(this.#lua.exports.lua_tonumber(l, 1));
    if (version !== 2 && version !== 3) return this.#raise(l, 'ERR RESP version must be 2 or 3.');
    this.#version = version;
    return 0;
  }

  #log(l: LuaState): number {
    const lua = this.#lua;
    const count = lua.top(l);
    if (count < 2) return this.#raise(l, 'ERR redis.log() requires two arguments or more.');
    if (lua.exports.lua_isnumber(l, 1) === 0) return this.#raise(l, 'ERR First argument must be a number (log level).');
    const level = Math.trunc(lua.exports.lua_tonumber(l, 1));
    if (!(level >= 0 && level <= 3)) return this.#raise(l, 'ERR Invalid log level.');
    lua.charge(LOG_STEPS);
    let message = '';
    for (let index = 2; index <= count && message.length < LOG_BYTES_MAX; index++) {
      message += (index === 2 ? '' : ' ') + lua.viewAt(l, index).toString('latin1', 0, LOG_BYTES_MAX);
    }
    this.#output.write(level, message.slice(0, LOG_BYTES_MAX));
    return 0;
  }

  #checkRights(l: LuaState): number {
    const args = this.#arguments(l);
    if (typeof args === 'string') return this.#raise(l, args);
    const isPermitted = this.#server?.isPermitted(this.#name(l), args) ?? null;
    if (isPermitted === null) return this.#raise(l, 'ERR Invalid command passed to redis.acl_check_cmd()');
    this.#lua.exports.lua_pushboolean(l, Number(isPermitted));
    return 1;
  }
}
