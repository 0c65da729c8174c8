/**
 * HyperLogLog in the string format of Redis, so that values move between the two with GET and SET:
 *
 *   header   "HYLL", encoding (1 byte), 3 unused bytes, cached cardinality (8 bytes, little-endian; top bit: stale)
 *   dense    16,384 registers of 6 bits, from the least significant bit of each byte on
 *   sparse   runs of registers: 00xxxxxx is x + 1 zeros, 01xxxxxx yyyyyyyy is xy + 1 zeros, and 1vvvvvxx is x + 1
 *            registers with the value v + 1
 *
 * Any string can be stored under a key, so no run is trusted. The estimator is that of Otmar Ertl, "New cardinality
 * estimation algorithms for HyperLogLog sketches" (2017).
 */
import { U64 } from '../base/u64.js';
import { HEAP, type Meter } from './collections/meter.js';

const INDEX_BITS = 14;
export const REGISTERS = 1 << INDEX_BITS;
/** The hash bits in which zeros are counted. */
const RANK_BITS = 64 - INDEX_BITS;
const REGISTER_BITS = 6;
const REGISTER_MASK = (1 << REGISTER_BITS) - 1;

const MAGIC = [0x48, 0x59, 0x4c, 0x4c];
const ENCODING_AT = 4;
const DENSE = 0;
const SPARSE = 1;
const CACHE_AT = 8;
const HEADER_BYTES = 16;
const STALE = 0x80;
const DENSE_BYTES = HEADER_BYTES + (REGISTERS * REGISTER_BITS) / 8;
/** The default of hll-sparse-max-bytes in Redis. */
const SPARSE_BYTES_MAX = 3000;

const LONG_ZEROS = 0x40;
const VALUES = 0x80;
const SHORT_ZEROS_MAX = 64;
const VALUE_RUN_MAX = 4;
const SPARSE_VALUE_MAX = 32;
/** The number of runs, from the one before a change on, among which Redis joins equal neighbours. */
const JOINED_RUNS = 5;

/** Work units for a pass over all registers, and the bytes that one unit hashes, searches or copies. */
const PASS_WORK = REGISTERS;
const BYTES_PER_UNIT = 4;
const HASH_WORK = 30;
/** The measured costs beyond those: of an element, of hashing 8 bytes, and of a new copy of the string. */
const SURCHARGE = { element: 60, block: 15, splice: 500 } as const;

/** The string is no HyperLogLog (`foreign`), or its runs do not cover exactly all registers (`corrupt`). */
export class InvalidSketch extends Error {
  readonly reason: 'foreign' | 'corrupt';

  constructor(reason: 'foreign' | 'corrupt') {
    super(`the HyperLogLog is ${reason}`);
    this.reason = reason;
  }
}

const MURMUR_FACTOR = new U64(0xc6a4_a793, 0x5bd1_e995);
const MURMUR_SEED = 0xadc8_3b19;

/** Reads up to 4 bytes as a little-endian word, with zeros beyond the end. */
function wordAt(bytes: Uint8Array, at: number): number {
  let word = 0;
  for (let index = Math.min(at + 4, bytes.length) - 1; index >= at; index--)
    word = (word << 8) | (bytes[index] as number);
  return word;
}

function mixHighBits(value: U64): U64 {
  return value.xor(0, value.high >>> 15);
}

/** MurmurHash64A by Austin Appleby, with the seed that Redis uses. */
function murmur64(bytes: Uint8Array, meter: Meter): U64 {
  const hash = new U64(0, bytes.length).multiply(MURMUR_FACTOR).xor(0, MURMUR_SEED);
  for (let at = 0; at < bytes.length; at += 8) {
    meter.chargeLocal(SURCHARGE.block);
    const block = new U64(wordAt(bytes, at + 4), wordAt(bytes, at));
    if (at + 8 <= bytes.length) mixHighBits(block.multiply(MURMUR_FACTOR)).multiply(MURMUR_FACTOR);
    hash.xor(block.high, block.low).multiply(MURMUR_FACTOR);
  }
  return mixHighBits(mixHighBits(hash).multiply(MURMUR_FACTOR));
}

function trailingZeros(word: number): number {
  return word === 0 ? 32 : 31 - Math.clz32(word & -word);
}

function runValue(opcode: number): number {
  return opcode < VALUES ? 0 : ((opcode >> 2) & (SPARSE_VALUE_MAX - 1)) + 1;
}

function runBytes(opcode: number): number {
  return opcode >= LONG_ZEROS && opcode < VALUES ? 2 : 1;
}

function runLength(bytes: Uint8Array, at: number): number {
  const opcode = bytes[at] as number;
  if (opcode >= VALUES) return (opcode & (VALUE_RUN_MAX - 1)) + 1;
  return 1 + (opcode < LONG_ZEROS ? opcode : ((opcode - LONG_ZEROS) << 8) | (bytes[at + 1] ?? 0));
}

function encodeRun(value: number, length: number): number[] {
  if (length === 0) return [];
  if (value > 0) return [VALUES | ((value - 1) << 2) | (length - 1)];
  return length <= SHORT_ZEROS_MAX ? [length - 1] : [LONG_ZEROS | ((length - 1) >> 8), (length - 1) & 0xff];
}

function denseRegister(bytes: Uint8Array, index: number): number {
  const bit = index * REGISTER_BITS;
  const at = HEADER_BYTES + (bit >> 3);
  return (((bytes[at] as number) | ((bytes[at + 1] ?? 0) << 8)) >> (bit & 7)) & REGISTER_MASK;
}

/** The four registers from `4 * at` on, which fill three bytes, as the bytes of a little-endian word. */
function denseWord(bytes: Uint8Array, at: number): number {
  const from = HEADER_BYTES + 3 * at;
  const bits = (bytes[from] as number) | ((bytes[from + 1] as number) << 8) | ((bytes[from + 2] as number) << 16);
  return (bits & 0x3f) | ((bits << 2) & 0x3f00) | ((bits << 4) & 0x3f_0000) | ((bits << 6) & 0x3f00_0000);
}

/** The larger one of each pair of registers in two words. Bit 6 of a byte survives the subtraction if `a` is not smaller. */
function maxOfBytes(a: number, b: number): number {
  const isFirst = ((a | 0x4040_4040) - b) & 0x4040_4040;
  const mask = isFirst - (isFirst >> REGISTER_BITS);
  return (a & mask) | (b & ~mask);
}

function setDenseRegister(bytes: Uint8Array, index: number, value: number): void {
  const bit = index * REGISTER_BITS;
  const at = HEADER_BYTES + (bit >> 3);
  const flipped = (denseRegister(bytes, index) ^ value) << (bit & 7);
  bytes[at] = (bytes[at] as number) ^ flipped;
  if (flipped > 0xff) bytes[at + 1] = (bytes[at + 1] as number) ^ (flipped >> 8);
}

function setDenseWord(bytes: Uint8Array, at: number, word: number): void {
  const bits = (word & 0x3f) | ((word & 0x3f00) >> 2) | ((word & 0x3f_0000) >> 4) | ((word & 0x3f00_0000) >> 6);
  const to = HEADER_BYTES + 3 * at;
  bytes[to] = bits;
  bytes[to + 1] = bits >> 8;
  bytes[to + 2] = bits >> 16;
}

/** Views registers of one byte each as words of four. */
function wordsOf(registers: Uint8Array): Int32Array {
  return new Int32Array(registers.buffer, registers.byteOffset, REGISTERS / 4);
}

const EMPTY_SKETCH = new Uint8Array(HEADER_BYTES + 2);
EMPTY_SKETCH.set([...MAGIC, SPARSE]);
EMPTY_SKETCH.set(encodeRun(0, REGISTERS), HEADER_BYTES);

export type RegisterRaise = readonly [index: number, value: number];

/** A HyperLogLog. It copies the string that it was opened on before the first change. */
export class Sketch {
  /** Each change as its register's index, followed by REGISTER_BITS of its value. */
  readonly #raises: number[] = [];
  readonly #meter: Meter;
  #bytes: Uint8Array;
  #isCopy = false;

  constructor(meter: Meter, bytes: Uint8Array = EMPTY_SKETCH) {
    const hasHeader = bytes.length >= HEADER_BYTES && MAGIC.every((byte, at) => bytes[at] === byte);
    const encoding = bytes[ENCODING_AT];
    const fits = encoding === SPARSE || (encoding === DENSE && bytes.length === DENSE_BYTES);
    if (!hasHeader || !fits) throw new InvalidSketch('foreign');
    this.#meter = meter;
    this.#bytes = bytes;
  }

  get bytes(): Uint8Array {
    return this.#bytes;
  }

  /** The changes since the sketch was opened, in order. */
  get raises(): readonly RegisterRaise[] {
    return this.#raises.map((raise) => [raise >> REGISTER_BITS, raise & REGISTER_MASK]);
  }

  get isDense(): boolean {
    return this.#bytes[ENCODING_AT] === DENSE;
  }

  /** The cardinality in the header; null if it is stale. */
  get cached(): bigint | null {
    const { buffer, byteOffset } = this.#bytes;
    const cached = new DataView(buffer, byteOffset).getBigInt64(CACHE_AT, true);
    return cached < 0n ? null : cached;
  }

  invalidateCache(): void {
    const bytes = this.#editable();
    bytes[HEADER_BYTES - 1] = (bytes[HEADER_BYTES - 1] as number) | STALE;
  }

  /** Returns true if a register has changed. */
  add(element: Uint8Array): boolean {
    this.#meter.charge(HASH_WORK + Math.floor(element.length / BYTES_PER_UNIT));
    this.#meter.chargeLocal(SURCHARGE.element);
    const { high, low } = murmur64(element, this.#meter);
    const lowRank = low >>> INDEX_BITS;
    const zeros = lowRank === 0 ? 32 - INDEX_BITS + trailingZeros(high) : trailingZeros(lowRank);
    return this.raise(low & (REGISTERS - 1), zeros + 1);
  }

  /** Raises a register to `value`. Returns false if it was at least that already. */
  raise(index: number, value: number): boolean {
    const hasChanged = this.#raise(index, value);
    if (hasChanged) this.#raises.push((index << REGISTER_BITS) | value);
    return hasChanged;
  }

  /** Raises every register to its value in `registers`, one byte each. */
  raiseAll(registers: Uint8Array): void {
    const words = wordsOf(registers);
    for (let at = 0; at < words.length; at++) {
      const old = this.isDense ? denseWord(this.#bytes, at) : 0;
      if (maxOfBytes(old, words[at] as number) === old) continue;
      for (let index = 4 * at; index < 4 * at + 4; index++) {
        const value = registers[index] as number;
        if (value > 0) this.raise(index, value);
      }
    }
  }

  #raise(index: number, value: number): boolean {
    if (!this.isDense) {
      const outcome = value > SPARSE_VALUE_MAX ? 'full' : this.#raiseSparse(index, value);
      if (outcome !== 'full') return outcome;
      this.toDense();
    }
    if (denseRegister(this.#bytes, index) >= value) return false;
    setDenseRegister(this.#editable(), index, value);
    return true;
  }

  /** Splits the run that holds the register. */
  #raiseSparse(index: number, value: number): boolean | 'full' {
    const bytes = this.#bytes;
    let at = HEADER_BYTES;
    let previousAt = at;
    let first = 0;
    for (; at < bytes.length; at += runBytes(bytes[at] as number)) {
      const next = first + runLength(bytes, at);
      if (next > index) break;
      first = next;
      previousAt = at;
    }
    this.#meter.charge(Math.floor(at / BYTES_PER_UNIT));
    this.#meter.chargeLocal(at);
    const opcode = bytes[at];
    if (opcode === undefined || at + runBytes(opcode) > bytes.length) throw new InvalidSketch('corrupt');
    const old = runValue(opcode);
    if (old >= value) return false;
    const after = first + runLength(bytes, at) - index - 1;
    const runs = [...encodeRun(old, index - first), ...encodeRun(value, 1), ...encodeRun(old, after)];
    const growth = runs.length - runBytes(opcode);
    if (growth > 0 && bytes.length + growth > SPARSE_BYTES_MAX) return 'full';
    this.#splice(at, runBytes(opcode), runs);
    this.#joinRuns(previousAt);
    return true;
  }

  #joinRuns(from: number): void {
    for (let at = from, step = 0; step < JOINED_RUNS && at < this.#bytes.length; step++) {
      const bytes = this.#bytes;
      const opcode = bytes[at] as number;
      const value = runValue(opcode);
      const isRepeated = value > 0 && value === runValue(bytes[at + 1] ?? 0);
      const length = isRepeated ? runLength(bytes, at) + runLength(bytes, at + 1) : Infinity;
      if (length <= VALUE_RUN_MAX) this.#splice(at, 2, encodeRun(value, length));
      else at += runBytes(opcode);
    }
  }

  #splice(at: number, removed: number, inserted: readonly number[]): void {
    const old = this.#bytes;
    this.#meter.charge(Math.floor(old.length / BYTES_PER_UNIT));
    this.#meter.chargeLocal(SURCHARGE.splice);
    const bytes = new Uint8Array(old.length - removed + inserted.length);
    bytes.set(old.subarray(0, at));
    bytes.set(inserted, at);
    bytes.set(old.subarray(at + removed), at + inserted.length);
    this.#bytes = bytes;
    this.#isCopy = true;
  }

  #editable(): Uint8Array {
    if (!this.#isCopy) this.#splice(0, 0, []);
    return this.#bytes;
  }

  toDense(): void {
    if (this.isDense) return;
    const bytes = new Uint8Array(DENSE_BYTES);
    bytes.set(this.#bytes.subarray(0, HEADER_BYTES));
    bytes[ENCODING_AT] = DENSE;
    wordsOf(this.registers()).forEach((word, at) => setDenseWord(bytes, at, word));
    this.#bytes = bytes;
    this.#isCopy = true;
  }

  /** Charges for a pass over all registers. */
  chargePass(): void {
    this.#meter.charge(PASS_WORK);
  }

  /** Raises each of `registers`, one byte each, to its value in this sketch. */
  registers(registers: Uint8Array = new Uint8Array(REGISTERS)): Uint8Array {
    this.chargePass();
    const bytes = this.#bytes;
    if (this.isDense) {
      const words = wordsOf(registers);
      for (let at = 0; at < words.length; at++) words[at] = maxOfBytes(words[at] as number, denseWord(bytes, at));
      return registers;
    }
    let first = 0;
    for (let at = HEADER_BYTES; at < bytes.length; at += runBytes(bytes[at] as number)) {
      const end = first + runLength(bytes, at);
      if (end > REGISTERS) throw new InvalidSketch('corrupt');
      const value = runValue(bytes[at] as number);
      for (let index = value === 0 ? end : first; index < end; index++) {
        registers[index] = Math.max(registers[index] as number, value);
      }
      first = end;
    }
    if (first < REGISTERS) throw new InvalidSketch('corrupt');
    return registers;
  }

  /** Lists the runs of a sparse sketch, in the notation of PFDEBUG DECODE. */
  describeRuns(): string {
    const bytes = this.#bytes;
    this.#meter.charge(HASH_WORK * bytes.length);
    this.#meter.hold((HEAP.slot + HEAP.string) * bytes.length);
    const runs: string[] = [];
    for (let at = HEADER_BYTES; at < bytes.length; at += runBytes(bytes[at] as number)) {
      const opcode = bytes[at] as number;
      this.#meter.chargeLocal(SURCHARGE.element);
      const zeros = opcode < LONG_ZEROS ? 'z:' : 'Z:';
      runs.push(`${opcode < VALUES ? zeros : `v:${runValue(opcode)},`}${runLength(bytes, at)}`);
    }
    return runs.join(' ');
  }
}

/** Ertl's correction for registers that are still 0, as a function of their share. */
function sigma(share: number): number {
  if (share === 1) return Infinity;
  let sum = share;
  for (let power = share * share, weight = 1; ; power *= power, weight *= 2) {
    const next = sum + power * weight;
    if (next === sum) return sum;
    sum = next;
  }
}

/** Ertl's correction for saturated registers, as a function of the share of the others. */
function tau(share: number): number {
  if (share === 0 || share === 1) return 0;
  let sum = 1 - share;
  for (let root = Math.sqrt(share), weight = 0.5; ; root = Math.sqrt(root), weight /= 2) {
    const next = sum - (1 - root) * (1 - root) * weight;
    if (next === sum) return sum / 3;
    sum = next;
  }
}

/** Estimates the cardinality. An estimate beyond 63 bits, which only crafted registers give, is -2^63 as in Redis. */
export function estimate(registers: Uint8Array): bigint {
  const histogram = new Uint32Array(REGISTER_MASK + 1);
  for (let index = 0; index < REGISTERS; index++) {
    const value = registers[index] as number;
    histogram[value] = (histogram[value] as number) + 1;
  }
  const countOf = (value: number): number => histogram[value] as number;
  let sum = REGISTERS * tau((REGISTERS - countOf(RANK_BITS + 1)) / REGISTERS);
  for (let value = RANK_BITS; value >= 1; value--) sum = (sum + countOf(value)) / 2;
  sum += REGISTERS * sigma(countOf(0) / REGISTERS);
  const cardinality = Math.round(((0.5 / Math.LN2) * REGISTERS * REGISTERS) / sum);
  return cardinality < 2 ** 63 ? BigInt(cardinality) : -(2n ** 63n);
}
