import { Buffer } from 'node:buffer';
import { assert } from '../../base/assert.js';
import { RangeReply } from '../../commands/range-reply.js';
import { formatShortest } from '../../lua/numbers.js';
import { isList, type Reply, type TypedReply } from '../../lua/reply.js';
import { encodeParts } from './range-encoder.js';

/** The protocol version, RESP2 or RESP3. */
export type RespVersion = 2 | 3;

const CR = 13;
const LF = 10;
const SPACE = 32;
const ZERO = 48;
const MINUS = 45;
const ERROR_CODE_BYTES_MAX = 32;
const INITIAL_BYTES = 16 * 1024;
/** The length up to which a copy loop is faster than TypedArray.set. */
const LOOP_BYTES_MAX = 40;
/** The bytes of a reply between two progress reports: a few milliseconds if they are all doubles. */
const PROGRESS_BYTES = 16 * 1024;
/** The length from which a stored value goes to the socket as it is. A shorter one is copied, which saves two writes. */
const LENT_BYTES_MIN = 32 * 1024;
const NIL_ARRAY = Buffer.from('*-1\r\n');

/**
 * Encodes replies into a growing buffer. `take` hands the bytes over, and `giveBack` returns their buffer for reuse, so
 * a busy connection needs only one. Large stored values are lent: they stay where they are, and only their place in the
 * buffer is noted.
 */
export class ReplyWriter {
  version: RespVersion = 2;
  #buffer: Buffer | null = null;
  #length = 0;
  readonly #onProgress: (() => void) | undefined;
  #reportedLength = 0;
  readonly #wordError: ((message: string) => string) | undefined;
  /** The lent values, each with the offset in the buffer before which it is sent. */
  readonly #lent: { readonly at: number; readonly value: Uint8Array }[] = [];
  #lentBytes = 0;

  /**
   * `onProgress` is called while a large reply is encoded, so that the replica keeps sending heartbeats. `wordError` gives
   * the final text of each error, also of one inside another reply.
   */
  constructor(onProgress?: () => void, wordError?: (message: string) => string) {
    this.#wordError = wordError;
    this.#onProgress = onProgress;
  }

  /** Marks the end of a part of a reply, and reports progress if enough has been written since the last report. */
  endPart(): void {
    if (Math.abs(this.#length - this.#reportedLength) < PROGRESS_BYTES) return;
    this.#reportedLength = this.#length;
    this.#onProgress?.();
  }

  get length(): number {
    return this.#length + this.#lentBytes;
  }

  get capacity(): number {
    return this.#buffer?.length ?? 0;
  }

  /** Hands over the bytes written since the last `take`, together with their buffer. */
  take(): Buffer {
    if (this.#lentBytes > 0) return this.takeCopy();
    const buffer = this.#buffer;
    if (buffer === null) return Buffer.alloc(0);
    const bytes = buffer.subarray(0, this.#length);
    this.#spare = buffer;
    this.#buffer = null;
    this.#length = 0;
    return bytes;
  }

  /** Like `take`, for a socket: the parts of the buffer alternate with the lent values. */
  takeParts(): readonly Uint8Array[] {
    if (this.#lentBytes === 0) return [this.take()];
    const parts = this.#parts();
    this.#forgetLent(0);
    this.take();
    return parts;
  }

  #parts(): Uint8Array[] {
    const buffer = this.#reserve(0);
    const parts: Uint8Array[] = [];
    let from = 0;
    for (const { at, value } of this.#lent) {
      parts.push(buffer.subarray(from, at), value);
      from = at;
    }
    parts.push(buffer.subarray(from, this.#length));
    return parts;
  }

  /** Forgets the values that were lent after `mark`. A value follows its header, so none lies at a mark. */
  #forgetLent(mark: number): void {
    while ((this.#lent.at(-1)?.at ?? 0) > mark) this.#lentBytes -= this.#lent.pop()?.value.length ?? 0;
  }

  /** The buffer of the last take, until it is given back or forgotten. */
  #spare: Buffer | null = null;

  /** Reuses the buffer of the last `take`, after the caller has copied its bytes. */
  giveBack(): void {
    const spare = this.#spare;
    this.#spare = null;
    if (spare === null || this.#buffer !== null || spare.length > 4 * INITIAL_BYTES) return;
    this.#buffer = spare;
  }

  /** Drops the buffer of the last `take`, whose bytes are still referenced. */
  forget(): void {
    this.#spare = null;
  }

  /** Releases all buffers of an idle connection. */
  release(): void {
    assert(this.#length === 0, 'nothing unsent is discarded');
    this.#buffer = null;
    this.#spare = null;
  }

  /** Returns a copy of the bytes written so far, and starts over in the same buffer. */
  takeCopy(): Buffer {
    const copy = Buffer.allocUnsafeSlow(this.length);
    let at = 0;
    for (const part of this.#buffer === null ? [] : this.#parts()) {
      copy.set(part, at);
      at += part.length;
    }
    this.rewind(0);
    return copy;
  }

  /** The offset of the next reply, for `rewind`. */
  get mark(): number {
    return this.#length;
  }

  /** Discards the bytes written since `mark`, for example a reply that failed halfway. */
  rewind(mark: number): void {
    assert(mark <= this.#length, 'a mark lies behind the end');
    this.#length = mark;
    this.#forgetLent(mark);
  }

  /** The type byte of the reply that begins at `mark`; -1 when there is none. */
  firstByte(mark: number): number {
    return this.#buffer === null || mark >= this.#length ? -1 : (this.#buffer[mark] as number);
  }

  /** The first word of the error that begins at `mark`. */
  errorCode(mark: number): string {
    const text =
      this.#buffer?.toString('latin1', mark + 1, Math.min(mark + 1 + ERROR_CODE_BYTES_MAX, this.#length)) ?? '';
    return /^[^ \r]*/.exec(text)?.[0] ?? '';
  }

  #reserve(bytes: number): Buffer {
    const buffer = this.#buffer;
    const needed = this.#length + bytes;
    if (buffer !== null && needed <= buffer.length) return buffer;
    const size = buffer === null ? INITIAL_BYTES : buffer.length * 2;
    const grown = Buffer.allocUnsafeSlow(Math.max(size, needed));
    if (buffer !== null) buffer.copy(grown, 0, 0, this.#length);
    this.#buffer = grown;
    return grown;
  }

  /** Appends bytes that are already encoded. */
  raw(bytes: Uint8Array): void {
    this.#append(this.#reserve(bytes.length), bytes, 0, bytes.length);
  }

  #append(buffer: Buffer, source: Uint8Array, start: number, end: number): void {
    let at = this.#length;
    if (end - start <= LOOP_BYTES_MAX) {
      for (let from = start; from < end; from++) buffer[at++] = source[from] as number;
    } else {
      buffer.set(start === 0 && end === source.length ? source : source.subarray(start, end), at);
      at += end - start;
    }
    this.#length = at;
  }

  ok(): void {
    const buffer = this.#reserve(5);
    const at = this.#length;
    buffer[at] = 43;
    buffer[at + 1] = 79;
    buffer[at + 2] = 75;
    buffer[at + 3] = CR;
    buffer[at + 4] = LF;
    this.#length = at + 5;
  }

  /** Writes a simple string, which must be ASCII without line breaks. */
  simple(text: string): void {
    this.#line(43, text);
  }

  /**
   * Writes an error, which starts with its prefix. As in Redis, trailing line breaks are dropped and others become
   * spaces.
   */
  error(given: string): void {
    const message = this.#wordError?.(given) ?? given;
    // No regular expression is used, because a script may raise megabytes of line breaks.
    let length = message.length;
    while (message[length - 1] === '\r' || message[length - 1] === '\n') length--;
    const start = this.#length + 1;
    this.#line(MINUS, message.slice(0, length));
    const buffer = this.#reserve(0);
    for (let at = start; at < start + length; at++) if (buffer[at] === CR || buffer[at] === LF) buffer[at] = SPACE;
  }

  #line(type: number, text: string): void {
    const buffer = this.#reserve(3 + text.length);
    buffer[this.#length] = type;
    buffer.write(text, this.#length + 1, 'latin1');
    this.#length += 1 + text.length;
    this.#crlf(buffer);
  }

  #crlf(buffer: Buffer): void {
    buffer[this.#length] = CR;
    buffer[this.#length + 1] = LF;
    this.#length += 2;
  }

  integer(value: number | bigint): void {
    if (typeof value === 'number' && value >= 0 && value < 0x7fffffff) this.#header(58, value);
    else this.#line(58, value.toString());
  }

  /** Writes a type byte, a small number and CRLF, for example `$3`. */
  #header(type: number, value: number): void {
    const buffer = this.#reserve(13);
    buffer[this.#length++] = type;
    let digits = 1;
    for (let rest = value; rest >= 10; rest = (rest / 10) | 0) digits++;
    let rest = value;
    for (let at = this.#length + digits - 1; at >= this.#length; at--) {
      const next = (rest / 10) | 0;
      buffer[at] = ZERO + rest - next * 10;
      rest = next;
    }
    this.#length += digits;
    this.#crlf(buffer);
  }

  nil(): void {
    const buffer = this.#reserve(5);
    let at = this.#length;
    if (this.version === 3) {
      buffer[at++] = 95;
    } else {
      buffer[at++] = 36;
      buffer[at++] = MINUS;
      buffer[at++] = 49;
    }
    this.#length = at;
    this.#crlf(buffer);
  }

  /** Writes a null array, which only RESP2 distinguishes from a null string. */
  nilArray(): void {
    if (this.version === 3) this.nil();
    else this.raw(NIL_ARRAY);
  }

  /** Writes a double, which is a bulk string in RESP2. */
  double(value: number, text = formatShortest(value)): void {
    if (this.version === 3) return this.#line(44, text);
    this.byteString(text);
  }

  bulk(source: Uint8Array, start = 0, end = source.length): void {
    this.#header(36, end - start);
    const buffer = this.#reserve(end - start + 2);
    this.#append(buffer, source, start, end);
    this.#crlf(buffer);
  }

  /** Like `bulk`, for bytes that never change, such as the value of an item. */
  stored(source: Uint8Array, start = 0, end = source.length): void {
    if (end - start < LENT_BYTES_MIN) return this.bulk(source, start, end);
    this.#header(36, end - start);
    this.#lent.push({ at: this.#length, value: source.subarray(start, end) });
    this.#lentBytes += end - start;
    this.#crlf(this.#reserve(2));
  }

  /** Writes text as a UTF-8 bulk string. */
  text(value: string): void {
    this.bulk(Buffer.from(value, 'utf8'));
  }

  /** Writes a byte string (one character per byte) as a bulk string. */
  byteString(value: string): void {
    this.#header(36, value.length);
    const buffer = this.#reserve(value.length + 2);
    let at = this.#length;
    if (value.length > LOOP_BYTES_MAX) at += buffer.write(value, at, 'latin1');
    else for (let from = 0; from < value.length; from++) buffer[at++] = value.charCodeAt(from);
    this.#length = at;
    this.#crlf(buffer);
  }

  /** Writes human-readable text, such as INFO: a verbatim string in RESP3, a bulk string in RESP2. */
  verbatim(value: string): void {
    if (this.version === 2) {
      this.text(value);
      return;
    }
    const bytes = Buffer.from(`txt:${value}`, 'utf8');
    this.#header(61, bytes.length);
    const buffer = this.#reserve(bytes.length + 2);
    this.#append(buffer, bytes, 0, bytes.length);
    this.#crlf(buffer);
  }

  /** Begins a pushed message, which is an array in RESP2. */
  push(length: number): void {
    this.#header(this.version === 3 ? 62 : 42, length);
  }

  array(length: number): void {
    this.#header(42, length);
  }

  /** Begins a map of `pairs` keys and values: a flat array in RESP2. */
  map(pairs: number): void {
    if (this.version === 3) this.#header(37, pairs);
    else this.#header(42, pairs * 2);
  }

  set(length: number): void {
    this.#header(this.version === 3 ? 126 : 42, length);
  }

  range(reply: RangeReply): void {
    const { length, parts, shape } = reply;
    const isTyped = shape === 'pairs' && this.version === 3;
    if (shape === 'map') this.map(length);
    else if (shape === 'set') this.set(length);
    else this.array(isTyped || shape === 'list' ? length : parts.length);
    encodeParts(this, reply, isTyped);
  }
}

/** Writes the reply of a call in the connection's protocol version. Its bytes must not change afterwards. */
export function writeReply(out: ReplyWriter, reply: Reply | RangeReply): void {
  if (reply === null) out.nil();
  else if (typeof reply === 'number' || typeof reply === 'bigint') out.integer(reply);
  else if (reply instanceof Uint8Array) out.stored(reply);
  else if (reply instanceof RangeReply) out.range(reply);
  else if (isList(reply)) {
    out.array(reply.length);
    writeParts(out, reply);
  } else if ('status' in reply) out.simple(reply.status);
  else if ('error' in reply) out.error(reply.error);
  else writeTyped(out, reply);
}

function writeParts(out: ReplyWriter, parts: readonly Reply[]): void {
  for (const part of parts) {
    writeReply(out, part);
    out.endPart();
  }
}

function writeTyped(out: ReplyWriter, reply: TypedReply): void {
  if ('double' in reply) return out.double(reply.double, reply.text);
  if ('nullArray' in reply) return out.nilArray();
  if ('set' in reply) {
    out.set(reply.set.length);
    return writeParts(out, reply.set);
  }
  if ('pairs' in reply && out.version === 3) return writeReply(out, reply.pairs);
  if ('keyed' in reply && out.version === 2) return writeReply(out, reply.keyed);
  const pairs = 'map' in reply ? reply.map : 'pairs' in reply ? reply.pairs : reply.keyed;
  out.map(pairs.length);
  for (const pair of pairs) writeParts(out, pair);
}
