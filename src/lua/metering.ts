import { Buffer } from 'node:buffer';
import { assert } from '../base/assert.js';

/** Lua 5.1 as a module that traps when its counter runs out. The build generates both modules (host/prepare.ts). */
export const METERED_LUA = new URL('../lua/lua51.wasm', import.meta.url);
/** Lua 5.1 as a module that calls REFUEL_IMPORT when its counter runs out. */
export const REFUELED_LUA = new URL('../lua/lua51-refueled.wasm', import.meta.url);
/**
 * An import of type `() -> i32` that only Lua's own `os.clock` calls, which scripts lack. Adding an import instead would
 * renumber every function of the module.
 */
export const REFUEL_IMPORT = '_emscripten_get_now_is_monotonic';

/**
 * The name of the exported step counter. It falls by one at each function entry and each loop iteration. Unlike a clock
 * or a count of Lua instructions, it bounds all code, library functions included, equally on every machine.
 */
const COUNTER = 'steps';

const MAGIC_BYTES = 8;
const SECTION = { import: 2, global: 6, export: 7, code: 10 } as const;
const GLOBAL = 3;
const I32 = 0x7f;
const OP = {
  block: 0x02,
  loop: 0x03,
  if: 0x04,
  end: 0x0b,
  brTable: 0x0e,
  call: 0x10,
  callIndirect: 0x11,
  selectTyped: 0x1c,
  globalGet: 0x23,
  globalSet: 0x24,
  i32Const: 0x41,
  i64Const: 0x42,
  f32Const: 0x43,
  f64Const: 0x44,
  refNull: 0xd0,
  more: 0xfc,
} as const;

/** A cursor over the bytes of a module. */
class Reader {
  readonly bytes: Uint8Array;
  at: number;

  constructor(bytes: Uint8Array, at = 0) {
    this.bytes = bytes;
    this.at = at;
  }

  byte(): number {
    assert(this.at < this.bytes.length, 'the module is whole');
    return this.bytes[this.at++] as number;
  }

  /** Reads an unsigned LEB128 number of at most 32 bits. */
  number(): number {
    let value = 0;
    for (let shift = 0; ; shift += 7) {
      const byte = this.byte();
      value += (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80) return value;
    }
  }

  name(): string {
    const length = this.number();
    this.at += length;
    return Buffer.from(this.bytes.subarray(this.at - length, this.at)).toString();
  }

  /** Skips LEB128 numbers of any length and sign. */
  skip(numbers: number): void {
    for (let left = numbers; left > 0; left--) while (this.byte() >= 0x80);
  }
}

function encoded(value: number): number[] {
  const bytes: number[] = [];
  let rest = value;
  for (; rest >= 0x80; rest = Math.floor(rest / 128)) bytes.push((rest & 0x7f) | 0x80);
  return [...bytes, rest];
}

/** The number of LEB128 operands of an instruction that `skipOperands` has no case for. */
function operands(opcode: number): number {
  if (opcode === 0x0c || opcode === 0x0d || opcode === 0x10) return 1; // br, br_if, call
  if (opcode >= 0x20 && opcode <= 0x26) return 1; // Variables and tables.
  if (opcode >= 0x28 && opcode <= 0x3e) return 2; // Memory: alignment and offset.
  if (opcode === 0x3f || opcode === 0x40 || opcode === 0xd2) return 1;
  const isPlain = opcode <= 0x1b || (opcode >= 0x45 && opcode <= 0xc4) || opcode === 0xd1;
  assert(isPlain, `the instruction 0x${opcode.toString(16)} is known`);
  return 0;
}

/**
 * Operand counts of the instructions with the prefix 0xfc: conversions, bulk memory instructions, table instructions.
 */
const MORE_OPERANDS = [0, 0, 0, 0, 0, 0, 0, 0, 2, 1, 2, 1, 2, 1, 2, 1, 1, 1] as const;

/** Skips the operands of `opcode`. */
function skipOperands(reader: Reader, opcode: number): void {
  switch (opcode) {
    case OP.block:
    case OP.loop:
    case OP.if:
    case OP.i32Const:
    case OP.i64Const:
    case OP.refNull:
      return reader.skip(1);
    case OP.brTable:
      return reader.skip(reader.number() + 1);
    case OP.callIndirect:
      return reader.skip(2);
    case OP.selectTyped:
      return reader.skip(reader.number());
    case OP.f32Const:
      reader.at += 4;
      return;
    case OP.f64Const:
      reader.at += 8;
      return;
    case OP.more: {
      const count = MORE_OPERANDS[reader.number()];
      assert(count !== undefined, 'the instruction is known');
      return reader.skip(count);
    }
    default:
      reader.skip(operands(opcode));
  }
}

/** Copies the function body at `reader`, and inserts the code `count` at its start and at the start of each loop. */
function meteredBody(reader: Reader, count: readonly number[]): number[] {
  const end = reader.number() + reader.at;
  const { bytes } = reader;
  const body: number[] = [];
  let copied = reader.at;
  const insert = (): void => {
    for (; copied < reader.at; copied++) body.push(bytes[copied] as number);
    for (const byte of count) body.push(byte);
  };
  for (let locals = reader.number(); locals > 0; locals--) reader.skip(2);
  insert();
  while (reader.at < end) {
    const opcode = reader.byte();
    skipOperands(reader, opcode);
    if (opcode === OP.loop) insert();
  }
  for (; copied < end; copied++) body.push(bytes[copied] as number);
  return body;
}

interface Imports {
  readonly globals: number;
  /** The names of the module's functions, by function index. */
  readonly functions: readonly string[];
}

function readImports(reader: Reader): Imports {
  let globals = 0;
  const functions: string[] = [];
  for (let left = reader.number(); left > 0; left--) {
    reader.name(); // The module name.
    const name = reader.name();
    const kind = reader.byte();
    if (kind === GLOBAL) {
      globals++;
      reader.at += 2;
    } else if (kind === 0) {
      functions.push(name);
      reader.skip(1);
    } else {
      if (kind === 1) reader.at++; // The type of a table.
      reader.skip(reader.byte() % 2 === 1 ? 2 : 1);
    }
  }
  return { globals, functions };
}

/**
 * Adds the counter, exported as `steps`. When it runs out the module traps, or, if `refuel` names an imported function,
 * continues with the number of steps that this function returns.
 */
export function metered(module: Uint8Array, refuel?: string): Uint8Array<ArrayBuffer> {
  const parts: (readonly number[] | Uint8Array)[] = [module.subarray(0, MAGIC_BYTES)];
  const reader = new Reader(module, MAGIC_BYTES);
  let counter = 0;
  let imports: Imports = { globals: 0, functions: [] };
  while (reader.at < module.length) {
    const id = reader.byte();
    const end = reader.number() + reader.at;
    const start = reader.at;
    let content: readonly number[] | Uint8Array = module.subarray(start, end);
    if (id === SECTION.import) imports = readImports(reader);
    else if (id === SECTION.global) {
      const count = reader.number();
      counter = imports.globals + count;
      content = [...encoded(count + 1), ...module.subarray(reader.at, end), I32, 1, OP.i32Const, 0, OP.end];
    } else if (id === SECTION.export) {
      const count = reader.number();
      const name = [COUNTER.length, ...Buffer.from(COUNTER)];
      content = [...encoded(count + 1), ...module.subarray(reader.at, end), ...name, GLOBAL, ...encoded(counter)];
    } else if (id === SECTION.code) {
      const index = refuel === undefined ? null : imports.functions.indexOf(refuel);
      assert(index !== -1, 'the module imports the refuel function');
      content = meteredCode(reader, counter, index);
    }
    parts.push([id, ...encoded(content.length)], content);
    reader.at = end;
  }
  const whole = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

function meteredCode(reader: Reader, counter: number, refuel: number | null): Uint8Array {
  const [get, set] = [OP.globalGet, OP.globalSet].map((opcode) => [opcode, ...encoded(counter)]) as [
    number[],
    number[],
  ];
  const subtract = 0x6b;
  const lessOrEqual = 0x4c;
  const noResult = 0x40;
  const trap = 0x00;
  const count = [
    ...get,
    OP.i32Const,
    1,
    subtract,
    ...set,
    ...get,
    OP.i32Const,
    0,
    lessOrEqual,
    OP.if,
    noResult,
    ...(refuel === null ? [trap] : [OP.call, ...encoded(refuel), ...set]),
    OP.end,
  ];
  const bodies: number[][] = [];
  const functions = reader.number();
  let bytes = encoded(functions).length;
  for (let left = functions; left > 0; left--) {
    const body = meteredBody(reader, count);
    const head = encoded(body.length);
    bodies.push(head, body);
    bytes += head.length + body.length;
  }
  const code = new Uint8Array(bytes);
  code.set(encoded(functions));
  let at = encoded(functions).length;
  for (const part of bodies) {
    code.set(part, at);
    at += part.length;
  }
  return code;
}
