import { Buffer } from 'node:buffer';
import { latin1Slice } from '../../../native-like/bytes/index.js';
import type { ArgumentList } from '../../commands/facts.js';
import { PROGRESS_ARGUMENTS } from '../../kv/command-fields.js';
import { parseInt64 } from '../../kv/integer.js';

const EMPTY = Buffer.alloc(0);
const NO_SLOTS = new Int32Array(0);
/** Up to this length a copy on the V8 heap is cheaper than a view of the buffer. */
const SHORT_BYTES = 32;
/** From this number on, arguments are views of one buffer: a copy of its own doubles the heap of each. */
const MANY_ARGUMENTS = 64;

/**
 * One parsed request: the offsets of its arguments in the input buffer. A connection reuses both the object and the
 * buffer, so nothing of a request may be kept after its dispatch.
 */
export class Request {
  buffer: Buffer = EMPTY;
  /** The number of arguments, including the command name. */
  count = 0;
  /** Argument i is bytes [base + slots[2i], base + slots[2i + 1]), as the scanner reports it. */
  base = 0;
  slots: ArrayLike<number> = NO_SLOTS;
  /** Callback for loops over many arguments, so that the replica keeps sending heartbeats. */
  readonly onProgress: () => void;

  constructor(onProgress: () => void = ignore) {
    this.onProgress = onProgress;
  }

  start(at: number): number {
    return this.base + (this.slots[at * 2] as number);
  }

  end(at: number): number {
    return this.base + (this.slots[at * 2 + 1] as number);
  }

  /** Sets the request from separate words, which are copied into one buffer. */
  setInline(words: readonly Uint8Array[]): void {
    const slots: number[] = [];
    let bytes = 0;
    for (const word of words) {
      slots.push(bytes, bytes + word.length);
      bytes += word.length;
    }
    this.buffer = Buffer.concat(words, bytes);
    this.count = words.length;
    this.base = 0;
    this.slots = slots;
  }

  /** Releases the input buffer. */
  release(): void {
    this.buffer = EMPTY;
    this.slots = NO_SLOTS;
    this.count = 0;
  }

  byteLength(at: number): number {
    return this.end(at) - this.start(at);
  }

  /** A view of the argument's bytes: valid during the dispatch only. */
  bytes(at: number): Uint8Array {
    return this.buffer.subarray(this.start(at), this.end(at));
  }

  /** The arguments of the command whose name is word `first`, as views. */
  argumentsAfter(first: number): ArgumentList {
    const length = this.count - first - 1;
    let calls = 0;
    const at = (index: number): Uint8Array | undefined => {
      if (++calls % PROGRESS_ARGUMENTS === 0) this.onProgress();
      return index < length ? this.bytes(first + 1 + index) : undefined;
    };
    return { length, at };
  }

  /** Copies of the arguments from word `first` on, appended to `args`. */
  copyArguments(first = 1, args: Uint8Array[] = []): Uint8Array[] {
    if (this.count >= MANY_ARGUMENTS) {
      const start = this.start(first);
      const copy = new Uint8Array(this.buffer.subarray(start, this.end(this.count - 1)));
      return this.#views(copy.buffer, -start, first, args);
    }
    for (let at = first; at < this.count; at++) args.push(this.copy(at));
    return args;
  }

  /** Appends views of the words from `first` on. Byte 0 of the input buffer corresponds to `offset` in `memory`. */
  #views(memory: ArrayBufferLike, offset: number, first: number, args: Uint8Array[]): Uint8Array[] {
    for (let at = first; at < this.count; at++) {
      args.push(new Uint8Array(memory, offset + this.start(at), this.byteLength(at)));
      if (at % PROGRESS_ARGUMENTS === 0) this.onProgress();
    }
    return args;
  }

  /** All arguments after the command name, valid during the dispatch only: long ones are views. */
  shortLivedArguments(): Uint8Array[] {
    if (this.count >= MANY_ARGUMENTS) return this.#views(this.buffer.buffer, this.buffer.byteOffset, 1, []);
    const args: Uint8Array[] = [];
    for (let at = 1; at < this.count; at++)
      args.push(this.byteLength(at) > SHORT_BYTES ? this.bytes(at) : this.copy(at));
    return args;
  }

  /** A copy of one argument, which outlives the dispatch. */
  copy(at: number): Uint8Array {
    const { buffer } = this;
    const start = this.start(at);
    const length = this.end(at) - start;
    if (length > SHORT_BYTES) return new Uint8Array(this.bytes(at));
    const copy = new Uint8Array(length);
    for (let offset = 0; offset < length; offset++) copy[offset] = buffer[start + offset] as number;
    return copy;
  }

  /** All arguments after the command name, as byte strings. */
  byteStrings(): string[] {
    return Array.from({ length: this.count - 1 }, (_, at) => this.byteString(at + 1));
  }

  /** The argument as a byte string, one char per byte. */
  byteString(at: number): string {
    return latin1Slice(this.buffer, this.start(at), this.end(at));
  }

  text(at: number): string {
    return this.buffer.toString('utf8', this.start(at), this.end(at));
  }

  /** True when the argument is `word` (ASCII lower case) in any case. */
  is(at: number, word: string): boolean {
    return equalsIgnoringCase(this.buffer, this.start(at), this.end(at), word);
  }

  /** Parses an argument as a signed 64-bit integer, as strictly as Redis does. Returns null if it is invalid. */
  integer(at: number): bigint | null {
    return parseInt64(this.buffer, this.start(at), this.end(at));
  }
}

function ignore(): void {
  // A request that is kept for later has few arguments.
}

/** Compares bytes to a lower-case ASCII word, ignoring the case of letters. */
export function equalsIgnoringCase(buffer: Uint8Array, start: number, end: number, word: string): boolean {
  if (end - start !== word.length) return false;
  for (let at = 0; at < word.length; at++) {
    const byte = buffer[start + at] ?? 0;
    const lower = byte >= 65 && byte <= 90 ? byte | 32 : byte;
    if (lower !== word.charCodeAt(at)) return false;
  }
  return true;
}
