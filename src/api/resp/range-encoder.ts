/**
 * Encodes the parts of a RangeReply in RESP. Short strings are copied by words within one constant buffer, whose address
 * and bounds V8 compiles into the code: it holds a window of their record, followed by the output.
 */
import type { RangeReply } from '../../commands/range-reply.js';
import { formatShortest } from '../../lua/numbers.js';

const CRLF = 0x0d0a;
const ZERO = 0x30;
const BULK = 0x24;
const LIST = 0x2a;
const DOUBLE = 0x2c;
/** `*2\r\n` */
const PAIR = 0x2a32_0d0a;
/** The length up to which a copy by words is faster than a native one. */
const WORD_COPY_BYTES_MAX = 96;
/** Longer strings bypass the buffer. */
const STRING_BYTES_MAX = 1024;
/** A window around any string of a packed collection holds the whole collection. */
const WINDOW_BYTES = 8 * 1024;
const OUTPUT_AT = WINDOW_BYTES;
/** The offset from which the output is flushed. The buffer has room for one more part. */
const FLUSH_AT = OUTPUT_AT + 16 * 1024;

const scratch = new Uint8Array(FLUSH_AT + 2 * STRING_BYTES_MAX);
const words = new DataView(scratch.buffer);

/** The part of a ReplyWriter that the encoder uses. */
interface Output {
  raw(bytes: Uint8Array): void;
  stored(source: Uint8Array, start: number, end: number): void;
  endPart(): void;
}

function digitsOf(value: number): number {
  let digits = 1;
  for (let limit = 10; value >= limit; limit *= 10) digits++;
  return digits;
}

/** Writes a natural number below 2³¹ and a line end. Like the other writers, it returns the next offset. */
function writeNumber(at: number, value: number): number {
  const end = at + digitsOf(value);
  for (let digit = end - 1, rest = value; digit >= at; digit--) {
    const next = (rest / 10) | 0;
    scratch[digit] = ZERO + rest - 10 * next;
    rest = next;
  }
  words.setUint16(end, CRLF);
  return end + 2;
}

function writeHeader(at: number, length: number): number {
  scratch[at] = BULK;
  if (length < 10 || length >= 100) return writeNumber(at + 1, length);
  words.setInt32(at + 1, ((ZERO + ((length / 10) | 0)) << 24) | ((ZERO + (length % 10)) << 16) | CRLF);
  return at + 5;
}

function writeLine(offset: number, text: string, start: number, end: number): number {
  let at = offset;
  for (let from = start; from < end; from++) scratch[at++] = text.charCodeAt(from);
  words.setUint16(at, CRLF);
  return at + 2;
}

function writeScore(at: number, score: number, isTyped: boolean): number {
  const integer = score | 0;
  if (isTyped) scratch[at] = DOUBLE;
  if (integer === score && integer > 0)
    return writeNumber(isTyped ? at + 1 : writeHeader(at, digitsOf(integer)), integer);
  const text = formatShortest(score);
  return writeLine(isTyped ? at + 1 : writeHeader(at, text.length), text, 0, text.length);
}

/** Copies a string from the window. The last words may pass its end, where later output overwrites them. */
function copyLine(at: number, from: number, length: number): number {
  if (length > WORD_COPY_BYTES_MAX) scratch.copyWithin(at, from, from + length);
  else {
    for (let done = 0; done < length; done += 8) {
      words.setInt32(at + done, words.getInt32(from + done, true), true);
      words.setInt32(at + done + 4, words.getInt32(from + done + 4, true), true);
    }
  }
  words.setUint16(at + length, CRLF);
  return at + length + 2;
}

function writeListHeader(at: number, length: number): number {
  const end = writeHeader(at, length);
  scratch[at] = LIST;
  return end;
}

/** Encodes parts from `first` on, until the buffer is full or a string bypasses it. Returns the index of the next part. */
function encodeStep(out: Output, { bounds, parts }: RangeReply, first: number, isTyped: boolean): number {
  let windowed: Uint8Array = scratch;
  let windowAt = 0;
  let at = OUTPUT_AT;
  let index = first;
  for (; index < parts.length && at < FLUSH_AT; index++) {
    const part = parts[index] as RangeReply['parts'][number];
    const start = bounds[2 * index] as number;
    const end = bounds[2 * index + 1] as number;
    if (isTyped && index % 2 === 0) {
      words.setInt32(at, PAIR);
      at += 4;
    }
    if (part === null) at = writeListHeader(at, end);
    else if (typeof part === 'number') at = writeScore(at, part, isTyped);
    else if (typeof part === 'string') at = writeLine(writeHeader(at, end - start), part, start, end);
    else if (end - start > STRING_BYTES_MAX) {
      out.raw(scratch.subarray(OUTPUT_AT, at));
      out.stored(part, start, end);
      return index + 1;
    } else {
      if (part !== windowed || start < windowAt || end > windowAt + WINDOW_BYTES) {
        const isWhole = part.length <= WINDOW_BYTES;
        windowed = part;
        windowAt = isWhole ? 0 : Math.max(0, start - WINDOW_BYTES / 2);
        scratch.set(isWhole ? part : part.subarray(windowAt, windowAt + WINDOW_BYTES));
      }
      at = copyLine(writeHeader(at, end - start), start - windowAt, end - start);
    }
  }
  out.raw(scratch.subarray(OUTPUT_AT, at));
  return index;
}

/** Writes the parts of a reply. `isTyped` selects the pairs and doubles of RESP3. */
export function encodeParts(out: Output, reply: RangeReply, isTyped: boolean): void {
  for (let next = 0; next < reply.parts.length; out.endPart()) next = encodeStep(out, reply, next, isTyped);
}
