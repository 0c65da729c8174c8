import { Buffer } from 'node:buffer';
import { TYPE, type LuaState } from './lua-exports.js';
import { LuaError, type Lua, type LuaFunction } from './lua.js';
import { Output } from './output.js';

/** Tables nested deeper than this are packed as nil, as in lua-cmsgpack (https://github.com/antirez/lua-cmsgpack). */
const DEPTH_MAX = 16;

/** The type byte of the shortest sized form of each type. The longer forms follow it in order. */
const HEADS = { string: 0xd9, list: 0xdc, map: 0xde, unsigned: 0xcc, integer: 0xd0 } as const;
/** The surcharge for packing one value. */
const VALUE_STEPS = 60;
const FLOAT32 = 0xca;
const FLOAT64 = 0xcb;

function head(first: number, value: number, bytes: 1 | 2 | 4): Buffer {
  const packed = Buffer.alloc(1 + bytes);
  packed[0] = first;
  packed.writeUIntBE(value, 1, bytes);
  return packed;
}

/**
 * Encodes a length. `short` is the type byte that embeds small lengths. Only strings have a form with a one-byte length
 * (`hasByte`).
 */
function lengthHead(length: number, short: number, shortMax: number, long: number, hasByte: boolean): Buffer {
  if (length <= shortMax) return Buffer.from([short | length]);
  if (hasByte && length <= 0xff) return head(long, length, 1);
  const next = long + Number(hasByte);
  return length <= 0xffff ? head(next, length, 2) : head(next + 1, length, 4);
}

function packNumber(value: number): Buffer {
  if (!Number.isInteger(value) || Math.abs(value) >= 2 ** 63) {
    const isShort = Math.fround(value) === value;
    const packed = Buffer.alloc(isShort ? 5 : 9);
    packed[0] = isShort ? FLOAT32 : FLOAT64;
    if (isShort) packed.writeFloatBE(value, 1);
    else packed.writeDoubleBE(value, 1);
    return packed;
  }
  if (value >= 0) {
    if (value <= 0x7f) return Buffer.from([value]);
    if (value <= 0xff) return head(HEADS.unsigned, value, 1);
    if (value <= 0xffff) return head(HEADS.unsigned + 1, value, 2);
    if (value <= 0xffff_ffff) return head(HEADS.unsigned + 2, value, 4);
  } else {
    if (value >= -32) return Buffer.from([value & 0xff]);
    if (value >= -0x80) return head(HEADS.integer, value & 0xff, 1);
    if (value >= -0x8000) return head(HEADS.integer + 1, value & 0xffff, 2);
    if (value >= -0x8000_0000) return head(HEADS.integer + 2, value >>> 0, 4);
  }
  const packed = Buffer.alloc(9);
  packed[0] = (value >= 0 ? HEADS.unsigned : HEADS.integer) + 3;
  packed.writeBigInt64BE(BigInt(value), 1);
  return packed;
}

/** Packs the value on top of the stack. */
function pack(lua: Lua, l: LuaState, output: Output, depth: number): void {
  const { exports } = lua;
  lua.charge(20);
  lua.surcharge(VALUE_STEPS);
  switch (exports.lua_type(l, -1)) {
    case TYPE.string: {
      const bytes = lua.viewAt(l, -1);
      output.append(lengthHead(bytes.length, 0xa0, 31, HEADS.string, true));
      output.append(bytes);
      return;
    }
    case TYPE.number:
      output.append(packNumber(exports.lua_tonumber(l, -1)));
      return;
    case TYPE.boolean:
      output.byte(exports.lua_toboolean(l, -1) === 0 ? 0xc2 : 0xc3);
      return;
    case TYPE.table:
      if (depth < DEPTH_MAX && exports.lua_checkstack(l, 4) !== 0) return packTable(lua, l, output, depth + 1);
  }
  output.byte(0xc0);
}

function packTable(lua: Lua, l: LuaState, output: Output, depth: number): void {
  const { exports } = lua;
  let items = 0;
  let highest = 0;
  let isList = true;
  exports.lua_pushnil(l);
  while (exports.lua_next(l, -2) !== 0) {
    const key = exports.lua_type(l, -2) === TYPE.number ? exports.lua_tonumber(l, -2) : 0;
    isList &&= key > 0 && Number.isInteger(key);
    highest = Math.max(highest, key);
    items++;
    lua.surcharge(VALUE_STEPS / 4);
    exports.lua_settop(l, -2);
  }
  isList &&= highest === items;
  output.append(
    isList ? lengthHead(items, 0x90, 15, HEADS.list, false) : lengthHead(items, 0x80, 15, HEADS.map, false),
  );
  if (isList) {
    for (let at = 1; at <= items; at++) {
      exports.lua_rawgeti(l, -1, at);
      pack(lua, l, output, depth);
      exports.lua_settop(l, -2);
    }
  } else {
    exports.lua_pushnil(l);
    while (exports.lua_next(l, -2) !== 0) {
      exports.lua_pushvalue(l, -2);
      pack(lua, l, output, depth);
      exports.lua_settop(l, -2);
      pack(lua, l, output, depth);
      exports.lua_settop(l, -2);
    }
  }
}

class Unpacker {
  at: number;
  readonly #lua: Lua;
  readonly #l: LuaState;
  /** The input twice: a Buffer reads numbers, but its `subarray` is several times slower. */
  readonly #data: Buffer;
  readonly #bytes: Uint8Array;

  constructor(lua: Lua, l: LuaState, data: Uint8Array, at: number) {
    this.#lua = lua;
    this.#l = l;
    this.#data = Buffer.from(data.buffer, data.byteOffset, data.length);
    this.#bytes = data;
    this.at = at;
  }

  get isDone(): boolean {
    return this.at >= this.#data.length;
  }

  #take(bytes: number): number {
    const start = this.at;
    if (start + bytes > this.#data.length) throw new LuaError('Missing bytes in input.');
    this.at += bytes;
    return start;
  }

  #length(bytes: number): number {
    return this.#data.readUIntBE(this.#take(bytes), bytes);
  }

  /** Pushes the next value. */
  value(depth = 0): void {
    const { exports } = this.#lua;
    const l = this.#l;
    const first = this.#data[this.#take(1)] as number;
    this.#lua.charge(20);
    this.#lua.surcharge(VALUE_STEPS / 2);
    if (depth > 1000 || exports.lua_checkstack(l, 4) === 0) throw new LuaError('Bad data format in input.');
    if (first < 0x80) exports.lua_pushnumber(l, first);
    else if (first >= 0xe0) exports.lua_pushnumber(l, first - 256);
    else if (first < 0x90) this.#map(first & 15, depth);
    else if (first < 0xa0) this.#list(first & 15, depth);
    else if (first < 0xc0) this.#string(first & 31);
    else if (first === 0xc0) exports.lua_pushnil(l);
    else if (first === 0xc2 || first === 0xc3) exports.lua_pushboolean(l, first & 1);
    else if (first === FLOAT32) exports.lua_pushnumber(l, this.#data.readFloatBE(this.#take(4)));
    else if (first === FLOAT64) exports.lua_pushnumber(l, this.#data.readDoubleBE(this.#take(8)));
    else if (first >= 0xcc && first <= 0xce) exports.lua_pushnumber(l, this.#length(1 << (first - 0xcc)));
    else if (first === 0xcf) exports.lua_pushnumber(l, Number(this.#data.readBigUInt64BE(this.#take(8))));
    else if (first === 0xd3) exports.lua_pushnumber(l, Number(this.#data.readBigInt64BE(this.#take(8))));
    else if (first >= 0xd0 && first <= 0xd2) {
      const bytes = 1 << (first - 0xd0);
      exports.lua_pushnumber(l, this.#data.readIntBE(this.#take(bytes), bytes));
    } else if (first >= 0xd9 && first <= 0xdb) this.#string(this.#length(1 << (first - 0xd9)));
    else if (first === 0xdc || first === 0xdd) this.#list(this.#length(first === 0xdc ? 2 : 4), depth);
    else if (first === 0xde || first === 0xdf) this.#map(this.#length(first === 0xde ? 2 : 4), depth);
    else throw new LuaError('Bad data format in input.');
  }

  #string(length: number): void {
    const start = this.#take(length);
    this.#lua.pushBytes(this.#l, this.#bytes.subarray(start, start + length));
  }

  #list(length: number, depth: number): void {
    const { exports } = this.#lua;
    exports.lua_createtable(this.#l, 0, 0);
    for (let at = 1; at <= length; at++) {
      this.value(depth + 1);
      exports.lua_rawseti(this.#l, -2, at);
    }
  }

  #map(length: number, depth: number): void {
    const { exports } = this.#lua;
    exports.lua_createtable(this.#l, 0, 0);
    for (let left = length; left > 0; left--) {
      this.value(depth + 1);
      if (exports.lua_type(this.#l, -1) === TYPE.nil) throw new LuaError('Bad data format in input.');
      this.value(depth + 1);
      exports.lua_rawset(this.#l, -3);
    }
  }
}

/** The `cmsgpack` library. */
export function messagePackFunctions(lua: Lua): Readonly<Record<string, LuaFunction>> {
  const { exports } = lua;
  const unpack = (l: LuaState, limit: number, offset: number): number => {
    const type = exports.lua_type(l, 1);
    if (type !== TYPE.string && type !== TYPE.number) {
      throw new LuaError(`bad argument #1 to 'unpack' (string expected, got ${lua.typeName(l, 1)})`);
    }
    lua.surcharge(2 * VALUE_STEPS);
    const data = lua.bytesAt(l, 1);
    if (offset < 0 || limit < 0) {
      throw new LuaError(`Invalid request to unpack with offset of ${offset} and limit of ${data.length}.`, false);
    }
    if (offset > data.length)
      throw new LuaError(`Start offset ${offset} greater than input length ${data.length}.`, false);
    const isWhole = limit === 0 && offset === 0;
    const count = isWhole ? Number.POSITIVE_INFINITY : limit;
    const unpacker = new Unpacker(lua, l, data, offset);
    const top = exports.lua_gettop(l);
    let values = 0;
    for (; values < count && !unpacker.isDone; values++) unpacker.value();
    if (isWhole) return values;
    exports.lua_pushnumber(l, unpacker.isDone ? -1 : unpacker.at);
    exports.lua_insert(l, top + 1);
    return values + 1;
  };
  return {
    pack: (l) => {
      const count = exports.lua_gettop(l);
      if (count === 0) throw new LuaError("bad argument #0 to 'pack' (MessagePack pack needs input.)");
      lua.surcharge(VALUE_STEPS);
      const output = new Output();
      for (let at = 1; at <= count; at++) {
        exports.lua_pushvalue(l, at);
        pack(lua, l, output, 0);
        exports.lua_settop(l, -2);
      }
      lua.pushOutput(l, output);
      return 1;
    },
    unpack: (l) => unpack(l, 0, 0),
    unpack_one: (l) => unpack(l, 1, exports.lua_gettop(l) < 2 ? 0 : exports.lua_tonumber(l, 2)),
    unpack_limit: (l) => {
      return unpack(l, exports.lua_tonumber(l, 2), exports.lua_gettop(l) < 3 ? 0 : exports.lua_tonumber(l, 3));
    },
  };
}
