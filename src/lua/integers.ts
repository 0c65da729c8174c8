/**
 * Makes the standard library convert integers as it does in a 64-bit redis-server. The module is compiled for wasm32,
 * where `long` and `lua_Integer` have 32 bits. Each wrapper rewrites the arguments that do not fit, and calls the
 * original.
 */
import type { FueledLua } from './fueled-lua.js';
import { TYPE, type LuaState } from './lua-exports.js';
import { LuaError, type LuaFunction } from './lua.js';
import { toInt32, toInteger } from './numbers.js';

const INT32_LIMIT = 2 ** 31;
/**
 * The bound for string positions: beyond both ends of any string, and far enough from INT32_LIMIT for C to add a
 * length.
 */
const POSITION_MAX = 2 ** 30;
/** LUAI_MAXCSTACK: the most values that a C function may have on its stack. */
const C_STACK_MAX = 8000;
/** A double holds every integer of this many digits. */
const EXACT_DIGITS_MAX = 15;
const UINT64_MAX = 2n ** 64n - 1n;
/** Steps for formatting or parsing one 64-bit integer. */
const BIGINT_STEPS = 200;

function toPosition(value: number): number {
  return value > 0 && value < 2 ** 63 ? POSITION_MAX : -POSITION_MAX;
}

type Parameters = readonly [library: string, name: string, convert: (value: number) => number, ...indices: number[]];

const INTEGER_PARAMETERS: readonly Parameters[] = [
  ['string', 'sub', toPosition, 2, 3],
  ['string', 'byte', toPosition, 2, 3],
  ['string', 'find', toPosition, 3],
  ['string', 'match', toPosition, 3],
  ['string', 'gsub', toInt32, 4],
  ['string', 'rep', toInt32, 2],
  ['table', 'concat', toInt32, 3, 4],
  ['table', 'remove', toInt32, 2],
  ['math', 'ldexp', toInt32, 2],
  ['_G', 'select', toInt32, 1],
];

export function widenIntegers(lua: FueledLua): void {
  for (const [library, name, convert, ...indices] of INTEGER_PARAMETERS) {
    lua.wrap(library, name, (original) => (l) => {
      for (const index of indices) narrow(lua, l, index, convert);
      return original(l);
    });
  }
  lua.wrap('string', 'char', (original) => (l) => {
    for (let index = lua.top(l); index > 0; index--) narrow(lua, l, index, toInt32);
    return original(l);
  });
  lua.wrap('table', 'insert', (original) => (l) => {
    if (lua.top(l) === 3) narrow(lua, l, 2, toInt32);
    return original(l);
  });
  lua.wrap('_G', 'unpack', (original) => (l) => unpack(lua, l, original));
  lua.wrap(
    '_G',
    'tonumber',
    (original) => (l) => (lua.top(l) < 2 ? parseDecimal(lua, l, original) : parseInBase(lua, l, original)),
  );
  lua.wrap('string', 'format', (original) => (l) => {
    if (lua.typeAt(l, 1) === TYPE.string) formatWideIntegers(lua, l);
    return original(l);
  });
}

/** Reads an argument as a number; 0 if it is neither a number nor a numeric string. */
function numericAt(lua: FueledLua, l: LuaState, index: number): number {
  const type = lua.typeAt(l, index);
  if (type === TYPE.number) return lua.numberAt(l, index);
  return type === TYPE.string ? lua.exports.lua_tonumber(l, index) : 0;
}

function narrow(lua: FueledLua, l: LuaState, index: number, convert: (value: number) => number): void {
  const value = numericAt(lua, l, index);
  if (Math.abs(value) <= POSITION_MAX) return;
  lua.exports.lua_pushnumber(l, convert(value));
  lua.exports.lua_replace(l, index);
}

/** Guards `unpack`, whose original counts its results in 32 bits and overruns its stack when the count overflows. */
function unpack(lua: FueledLua, l: LuaState, original: LuaFunction): number {
  if (lua.typeAt(l, 1) !== TYPE.table) return original(l);
  narrow(lua, l, 2, toInt32);
  narrow(lua, l, 3, toInt32);
  const first = lua.typeAt(l, 2) > TYPE.nil ? numericAt(lua, l, 2) : 1;
  const last = lua.typeAt(l, 3) > TYPE.nil ? numericAt(lua, l, 3) : lua.exports.lua_objlen(l, 1);
  if (last - first > 2 * C_STACK_MAX) throw new LuaError('too many results to unpack');
  return original(l);
}

/** `tonumber(value)`. Plain digits, such as a cursor or a timestamp, skip `strtod`, which emulates 128-bit floats. */
function parseDecimal(lua: FueledLua, l: LuaState, original: LuaFunction): number {
  if (lua.top(l) === 0 || lua.typeAt(l, 1) !== TYPE.string) return original(l);
  const string = lua.addressAt(l, 1);
  const start = lua.startOf(string);
  const length = lua.lengthOf(string);
  if (length === 0 || length > EXACT_DIGITS_MAX) return original(l);
  let value = 0;
  for (let at = start; at < start + length; at++) {
    const digit = (lua.memory[at] as number) - 0x30;
    if (digit < 0 || digit > 9) return original(l);
    value = 10 * value + digit;
  }
  lua.charge(length);
  lua.exports.lua_pushnumber(l, value);
  return 1;
}

/** `tonumber(text, base)`. The original checks the syntax; its value comes from a 32-bit `strtoul`. */
function parseInBase(lua: FueledLua, l: LuaState, original: LuaFunction): number {
  narrow(lua, l, 2, toInt32);
  const base = lua.typeAt(l, 2) === TYPE.nil ? 10 : Math.trunc(numericAt(lua, l, 2));
  const results = original(l);
  if (base === 10 || lua.typeAt(l, -1) !== TYPE.number) return results;
  const text = lua.textAt(l, 1);
  lua.charge(BIGINT_STEPS + text.length);
  const prefix = base === 16 ? /^\s*([+-]?)(?:0x)?0*/i : /^\s*([+-]?)0*/;
  const [skipped = '', sign] = prefix.exec(text) ?? [];
  let value = 0n;
  for (let at = skipped.length; value <= UINT64_MAX; at++) {
    const digit = Number.parseInt(text.charAt(at), base);
    if (Number.isNaN(digit)) break;
    lua.charge(20);
    value = value * BigInt(base) + BigInt(digit);
  }
  if (value > UINT64_MAX) value = UINT64_MAX;
  else if (sign === '-') value = BigInt.asUintN(64, -value);
  lua.exports.lua_pushnumber(l, Number(value));
  return 1;
}

const PERCENT = 0x25;
/** The flags, width and precision of a conversion, as far as Lua accepts them. */
const MODIFIERS = /^([-+ #0]{0,5})(?![-+ #0])(\d{0,2})(?:\.(\d{0,2}))?$/;
const MODIFIER_BYTES: ReadonlySet<number | undefined> = new Set(Array.from('-+ #.0123456789', (c) => c.charCodeAt(0)));

/** Formats each integer that does not fit 32 bits here, and leaves a `%s` for it in the format of `string.format`. */
function formatWideIntegers(lua: FueledLua, l: LuaState): void {
  const format = lua.addressAt(l, 1);
  const end = lua.startOf(format) + lua.lengthOf(format);
  lua.charge(lua.lengthOf(format));
  let rewritten = '';
  let copied = lua.startOf(format);
  let index = 1;
  for (let at = copied; at < end; at++) {
    if (lua.memory[at] !== PERCENT || lua.memory[++at] === PERCENT) continue;
    const modifiers = at;
    while (MODIFIER_BYTES.has(lua.memory[at])) at++;
    lua.charge(5 * (1 + at - modifiers));
    if (++index > lua.top(l)) break;
    const conversion = String.fromCharCode(lua.memory[at] as number);
    if (!'diouxX'.includes(conversion)) continue;
    const value = numericAt(lua, l, index);
    if (value < INT32_LIMIT && value > (conversion === 'd' || conversion === 'i' ? -INT32_LIMIT : -1)) continue;
    lua.charge(BIGINT_STEPS);
    const parts = MODIFIERS.exec(lua.memory.toString('latin1', modifiers, at));
    if (parts === null) break; // The original raises the error.
    rewritten += `${lua.memory.toString('latin1', copied, modifiers)}s`;
    copied = at + 1;
    lua.pushText(l, formatInteger(value, conversion, parts));
    lua.exports.lua_replace(l, index);
  }
  if (rewritten === '') return;
  lua.pushText(l, rewritten + lua.memory.toString('latin1', copied, end));
  lua.exports.lua_replace(l, 1);
}

/** Converts to `unsigned long` like a C cast on x86-64. */
function toUnsigned(value: number): bigint {
  if (value >= 2 ** 63) return value < 2 ** 64 ? BigInt(value) : 0n;
  return BigInt.asUintN(64, BigInt(toInteger(value)));
}

/** One integer conversion of printf. */
function formatInteger(value: number, conversion: string, [, flags = '', width, precision]: readonly string[]): string {
  const isSigned = conversion === 'd' || conversion === 'i';
  const integer = isSigned ? BigInt(toInteger(value)) : toUnsigned(value);
  const radix = conversion === 'o' ? 8 : isSigned || conversion === 'u' ? 10 : 16;
  let digits = integer === 0n ? '' : (integer < 0n ? -integer : integer).toString(radix);
  digits = digits.padStart(precision === undefined ? 1 : Number(precision), '0');
  let prefix = '';
  if (isSigned) prefix = integer < 0n ? '-' : flags.includes('+') ? '+' : flags.includes(' ') ? ' ' : '';
  else if (flags.includes('#') && radix === 16 && integer !== 0n) prefix = '0x';
  else if (flags.includes('#') && radix === 8 && !digits.startsWith('0')) prefix = '0';
  const isLeft = flags.includes('-');
  if (flags.includes('0') && !isLeft && precision === undefined) {
    digits = digits.padStart(Number(width) - prefix.length, '0');
  }
  const text = conversion === 'X' ? (prefix + digits).toUpperCase() : prefix + digits;
  return isLeft ? text.padEnd(Number(width)) : text.padStart(Number(width));
}
