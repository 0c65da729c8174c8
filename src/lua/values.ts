import { latin1Slice } from '../../native-like/bytes/index.js';
import { ScriptOverMemoryLimit } from './aborts.js';
import type { FueledLua } from './fueled-lua.js';
import { TYPE, type Address, type LuaState } from './lua-exports.js';
import { LuaError } from './lua.js';
import { format17Digits, formattingSteps, toInteger } from './numbers.js';
import { MEMORY_BYTES_MAX } from './output.js';
import { isList, untyped, type Reply, type ReplyPairs, type TypedReply } from './reply.js';

/** The nesting of a script's reply. It stays below what can be forwarded to another replica (reply-codec.ts). */
const DEPTH_MAX = 100;
/** Steps for converting one value, and the further steps for a table. */
const VALUE_STEPS = 20;
const TABLE_STEPS = 60;
/** The JavaScript heap that one element of a script's reply takes besides its bytes: at most a typed array. */
const ELEMENT_BYTES = 64;
/** The measured heap of a string or a list in a reply, and of its place in the list above. Unlike ELEMENT_BYTES, it may change. */
const OBJECT_HEAP_BYTES = 200;
const SLOT_HEAP_BYTES = 16;
/** A string above this size is copied once, however often the reply refers to it. */
const SHARED_BYTES = 64;
const CR = 13;
const LF = 10;
const SPACE = 32;

const FIELDS = ['err', 'ok', 'double', 'map', 'set', 'big_number', 'verbatim_string', 'string'] as const;
type Field = (typeof FIELDS)[number];

/** Converts between replies and Lua values by the rules of Redis. */
export class Values {
  /** The format in which the running script sees the doubles of RESP2 replies. */
  formatDouble = format17Digits;
  readonly #lua: FueledLua;
  readonly #fields: Readonly<Record<Field, Address>>;
  /** Copies of the long strings in the reply that is being read. The script's result keeps their addresses valid. */
  #copies: Map<Address, Uint8Array> | null = null;
  #replyBytes = 0;

  constructor(lua: FueledLua) {
    this.#lua = lua;
    this.#fields = Object.fromEntries(FIELDS.map((name) => [name, lua.pin(name)])) as Record<Field, Address>;
  }

  /** Pushes the reply of a command. `version` is the protocol version that `redis.setresp` chose. */
  push(l: LuaState, reply: Reply, version: 2 | 3): void {
    const lua = this.#lua;
    const { exports } = lua;
    if (reply === null) {
      if (version === 2) exports.lua_pushboolean(l, 0);
      else exports.lua_pushnil(l);
    } else if (typeof reply === 'number') exports.lua_pushnumber(l, reply);
    else if (typeof reply === 'bigint') exports.lua_pushnumber(l, Number(reply));
    else if (reply instanceof Uint8Array) lua.pushBytes(l, reply);
    else if (isList(reply)) this.pushList(l, reply, version);
    else if ('status' in reply || 'error' in reply) {
      exports.lua_createtable(l, 0, 1);
      lua.pushPinned(l, 'status' in reply ? this.#fields.ok : this.#fields.err);
      lua.pushText(l, 'status' in reply ? reply.status : reply.error);
      exports.lua_rawset(l, -3);
    } else this.#pushTyped(l, reply, version);
  }

  #pushTyped(l: LuaState, reply: TypedReply, version: 2 | 3): void {
    const lua = this.#lua;
    if ('double' in reply) lua.charge(version === 2 ? formattingSteps(reply.double, 17) : TABLE_STEPS);
    if (version === 2 || 'nullArray' in reply) this.push(l, untyped(reply, this.formatDouble), version);
    else if ('pairs' in reply) this.pushList(l, reply.pairs, version);
    else if ('double' in reply) {
      lua.exports.lua_createtable(l, 0, 1);
      lua.pushPinned(l, this.#fields.double);
      lua.exports.lua_pushnumber(l, reply.double);
      lua.exports.lua_rawset(l, -3);
    } else if ('set' in reply) this.#pushSet(l, reply.set);
    else this.#pushMap(l, 'map' in reply ? reply.map : reply.keyed);
  }

  pushList(l: LuaState, list: readonly Reply[], version: 2 | 3): void {
    const { exports } = this.#lua;
    this.#lua.charge((VALUE_STEPS / 2) * list.length);
    if (exports.lua_checkstack(l, 8) === 0) throw new LuaError('stack overflow');
    exports.lua_createtable(l, list.length, 0);
    for (let at = 0; at < list.length; at++) {
      this.push(l, list[at] as Reply, version);
      exports.lua_rawseti(l, -2, at + 1);
    }
  }

  #pushMap(l: LuaState, map: ReplyPairs): void {
    const { exports } = this.#lua;
    this.#openTagged(l, this.#fields.map, map.length);
    for (const [key, value] of map) {
      this.push(l, key, 3);
      this.push(l, value, 3);
      exports.lua_rawset(l, -3);
    }
    exports.lua_rawset(l, -3);
  }

  #pushSet(l: LuaState, members: readonly Reply[]): void {
    const { exports } = this.#lua;
    this.#openTagged(l, this.#fields.set, members.length);
    for (const member of members) {
      this.push(l, member, 3);
      exports.lua_pushboolean(l, 1);
      exports.lua_rawset(l, -3);
    }
    exports.lua_rawset(l, -3);
  }

  /** Pushes a table, the name of its only field, and an empty table for `size` entries as that field's value. */
  #openTagged(l: LuaState, field: Address, size: number): void {
    const { exports } = this.#lua;
    this.#lua.charge(VALUE_STEPS * size);
    if (exports.lua_checkstack(l, 8) === 0) throw new LuaError('stack overflow');
    exports.lua_createtable(l, 0, 1);
    this.#lua.pushPinned(l, field);
    exports.lua_createtable(l, 0, size);
  }

  /**
   * Reads a script's result from the top of the stack. Throws ScriptOverMemoryLimit if it is larger than a script's memory.
   */
  read(): Reply {
    this.#replyBytes = 0;
    try {
      return this.#value(0);
    } finally {
      this.#copies = null;
    }
  }

  #value(depth: number): Reply {
    const lua = this.#lua;
    const { exports, state: l } = lua;
    lua.charge(VALUE_STEPS);
    const type = lua.typeAt(l, -1);
    lua.meter.hold?.(SLOT_HEAP_BYTES + (type === TYPE.string || type === TYPE.table ? OBJECT_HEAP_BYTES : 0));
    switch (type) {
      case TYPE.string:
        return this.#bytes();
      case TYPE.number:
        this.#count(ELEMENT_BYTES / 4);
        return toInteger(lua.numberAt(l, -1));
      case TYPE.boolean:
        return exports.lua_toboolean(l, -1) === 0 ? null : 1;
      case TYPE.table:
        if (depth > DEPTH_MAX || exports.lua_checkstack(l, 8) === 0) return { error: 'ERR reached lua stack limit' };
        lua.charge(TABLE_STEPS);
        this.#count(ELEMENT_BYTES);
        return this.#table(depth);
      default:
        return null;
    }
  }

  /** Counts bytes of the reply, which Lua's memory does not bound: a small table can repeat one value many times. */
  #count(bytes: number): void {
    this.#replyBytes += bytes;
    if (this.#replyBytes > MEMORY_BYTES_MAX) throw new ScriptOverMemoryLimit();
  }

  #bytes(): Uint8Array {
    const lua = this.#lua;
    const string = lua.addressAt(lua.state, -1);
    const length = lua.lengthOf(string);
    this.#count(ELEMENT_BYTES);
    if (length <= SHARED_BYTES) return lua.copyOf(string);
    const known = this.#copies?.get(string);
    // The encoder of the reply copies every reference.
    if (known !== undefined) lua.charge(length / 32);
    const copy = known ?? lua.copyOf(string);
    (this.#copies ??= new Map()).set(string, copy);
    return copy;
  }

  /** A status or an error, with spaces in place of line ends. */
  #line(): string {
    const lua = this.#lua;
    const line = lua.bytesAt(lua.state, -1);
    lua.charge(line.length);
    this.#count(line.length);
    for (let at = 0; at < line.length; at++) if (line[at] === CR || line[at] === LF) line[at] = SPACE;
    return latin1Slice(line, 0, line.length);
  }

  /** Pushes the field of the table on top of the stack, if it has this type. */
  #pushField(name: Address, type: number): boolean {
    const lua = this.#lua;
    lua.pushPinned(lua.state, name);
    lua.exports.lua_rawget(lua.state, -2);
    if (lua.typeAt(lua.state, -1) === type) return true;
    lua.pop(lua.state);
    return false;
  }

  #table(depth: number): Reply {
    const lua = this.#lua;
    const { exports, state: l } = lua;
    const tagged = this.#tagged(depth);
    if (tagged !== undefined) {
      lua.pop(l);
      return tagged;
    }
    const list: Reply[] = [];
    for (;;) {
      exports.lua_rawgeti(l, -1, list.length + 1);
      const isEnd = lua.typeAt(l, -1) === TYPE.nil;
      if (!isEnd) list.push(this.#value(depth + 1));
      lua.pop(l);
      if (isEnd) return list;
    }
  }

  /** Reads a table whose field marks it as another type than a list, and leaves that field pushed. */
  #tagged(depth: number): Reply | undefined {
    const lua = this.#lua;
    const fields = this.#fields;
    if (this.#pushField(fields.err, TYPE.string)) return { error: this.#line() };
    if (this.#pushField(fields.ok, TYPE.string)) return { status: this.#line() };
    if (this.#pushField(fields.double, TYPE.number)) {
      const value = lua.numberAt(lua.state, -1);
      lua.charge(formattingSteps(value, 17));
      return { double: value };
    }
    if (this.#pushField(fields.map, TYPE.table)) return { map: this.#pairs(depth) };
    if (this.#pushField(fields.set, TYPE.table)) {
      const set = this.#pairs(depth).map(([key]) => key);
      return { set };
    }
    if (this.#pushField(fields.big_number, TYPE.string)) return this.#bytes();
    if (!this.#pushField(fields.verbatim_string, TYPE.table)) return undefined;
    if (!this.#pushField(fields.string, TYPE.string)) return null;
    const text = this.#bytes();
    lua.pop(lua.state);
    return text;
  }

  #pairs(depth: number): ReplyPairs {
    const lua = this.#lua;
    const { exports, state: l } = lua;
    const pairs: [Reply, Reply][] = [];
    exports.lua_pushnil(l);
    while (exports.lua_next(l, -2) !== 0) {
      this.#count(ELEMENT_BYTES);
      const value = this.#value(depth + 1);
      lua.pop(l);
      pairs.push([this.#value(depth + 1), value]);
    }
    return pairs;
  }
}
