import { Buffer, isUtf8 } from 'node:buffer';
import { KvorumError } from './errors/error.js';
import { encodingOf, HAS_ZEROS, MARK_BYTES, NOT_UTF8 } from './text-encoding.js';

export interface TextLine {
  readonly text: string;
  /** The line number, from 1. */
  readonly number: number;
}

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
/** Maximum line length: above the largest value in base64. Longer input is not a text file. */
const LINE_BYTES_MAX = 64 * 1024 * 1024;

type Code = 'history_invalid' | 'usage';

/**
 * Yields the lines of a text file, with any line endings and an optional final one. Throws `code` with the number of an
 * invalid line. node:readline would not do: it bounds neither a line's length nor the bytes that it reads ahead.
 */
export async function* textLines(
  chunks: AsyncIterable<Buffer>,
  name: string,
  code: Code = 'usage',
): AsyncGenerator<TextLine, void, undefined> {
  const splitter = new Splitter(name, code);
  try {
    for await (const chunk of inUtf8(chunks)) yield* splitter.read(chunk);
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== 'ERR_ENCODING_INVALID_ENCODED_DATA') throw cause;
    throw new KvorumError(code, `${name} begins as UTF-16, but is not whole UTF-16`, { cause });
  }
  yield* splitter.end();
}

async function* inUtf8(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, undefined> {
  let head = Buffer.alloc(0);
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  for await (let chunk of chunks) {
    if (decoder === undefined) {
      chunk = head = Buffer.concat([head, chunk]);
      if (head.length < MARK_BYTES) continue;
      decoder = new TextDecoder(encodingOf(head), { fatal: true });
    }
    yield decoder.encoding === 'utf-8' ? chunk : Buffer.from(decoder.decode(chunk, { stream: true }));
  }
  yield decoder === undefined ? head : Buffer.from(decoder.decode());
}

class Splitter {
  readonly #name: string;
  readonly #code: Code;
  /** Drops a byte-order mark at the start of each line, where joined files have theirs. */
  readonly #decoder = new TextDecoder();
  #parts: Buffer[] = [];
  #bytes = 0;
  #number = 0;
  /** Whether the last chunk ended with CR, so that a leading LF completes that line ending. */
  #endedWithReturn = false;

  constructor(name: string, code: Code) {
    this.#name = name;
    this.#code = code;
  }

  *read(chunk: Buffer): Generator<TextLine, void, undefined> {
    let from = this.#endedWithReturn && chunk[0] === LINE_FEED ? 1 : 0;
    if (chunk.length > 0) this.#endedWithReturn = false;
    for (let end = lineEnd(chunk, from); end >= 0; end = lineEnd(chunk, from)) {
      yield this.#line(chunk.subarray(from, end));
      const isReturn = chunk[end] === CARRIAGE_RETURN;
      if (isReturn && end + 1 === chunk.length) this.#endedWithReturn = true;
      from = isReturn && chunk[end + 1] === LINE_FEED ? end + 2 : end + 1;
    }
    this.#parts.push(chunk.subarray(from));
    this.#bytes += chunk.length - from;
    if (this.#bytes > LINE_BYTES_MAX) {
      throw new KvorumError(
        this.#code,
        `${this.#name}:${this.#number + 1} is longer than 64 MiB: that is no file of lines`,
      );
    }
  }

  *end(): Generator<TextLine, void, undefined> {
    if (this.#bytes > 0) yield this.#line(Buffer.alloc(0));
  }

  #line(last: Buffer): TextLine {
    const bytes = this.#bytes === 0 ? last : Buffer.concat([...this.#parts, last]);
    this.#parts = [];
    this.#bytes = 0;
    const number = ++this.#number;
    const problem = bytes.includes(0) ? HAS_ZEROS : isUtf8(bytes) ? null : NOT_UTF8;
    if (problem !== null) throw new KvorumError(this.#code, `${this.#name}:${number}: the line ${problem}`);
    return { text: this.#decoder.decode(bytes), number };
  }
}

/** The index of the next CR or LF, or -1. */
function lineEnd(chunk: Buffer, from: number): number {
  const feed = chunk.indexOf(LINE_FEED, from);
  const before = chunk.subarray(from, feed < 0 ? chunk.length : feed).indexOf(CARRIAGE_RETURN);
  return before < 0 ? feed : from + before;
}
