import { Buffer, isUtf8 } from 'node:buffer';
import { KvorumError } from '../../../base/errors/error.js';

export interface TextLine {
  readonly text: string;
  /** The line number, from 1. */
  readonly number: number;
}

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
/** Maximum line length: above the largest value in base64. Longer input is not a text file. */
const LINE_BYTES_MAX = 64 * 1024 * 1024;
/** The bytes needed to detect a byte order mark, or the alternating zeros of UTF-16. */
const START_BYTES = 4;

type Encoding = 'utf-8' | 'utf-16le' | 'utf-16be';

/**
 * Yields the lines of a text file: UTF-8 or UTF-16, with an optional byte order mark, any line endings, and an optional
 * final one. Throws `usage` with the number of an invalid line.
 */
export async function* textLines(
  chunks: AsyncIterable<Buffer>,
  name: string,
): AsyncGenerator<TextLine, void, undefined> {
  const splitter = new Splitter(name);
  for await (const chunk of inUtf8(chunks, name)) yield* splitter.read(chunk);
  yield* splitter.end();
}

async function* inUtf8(chunks: AsyncIterable<Buffer>, name: string): AsyncGenerator<Buffer, void, undefined> {
  let start: Buffer | null = Buffer.alloc(0);
  let decoder: InstanceType<typeof TextDecoder> | null = null;
  const convert = (chunk?: Buffer): Buffer => {
    if (decoder === null) return chunk ?? Buffer.alloc(0);
    try {
      return Buffer.from(chunk === undefined ? decoder.decode() : decoder.decode(chunk, { stream: true }));
    } catch (error) {
      throw new KvorumError('usage', `${name} is neither UTF-8 nor whole UTF-16`, { cause: error });
    }
  };
  const begin = (first: Buffer): Buffer => {
    const { bomBytes, encoding } = encodingOf(first);
    if (encoding !== 'utf-8') decoder = new TextDecoder(encoding, { fatal: true });
    start = null;
    return convert(first.subarray(bomBytes));
  };
  for await (const chunk of chunks) {
    if (start === null) yield convert(chunk);
    else {
      start = Buffer.concat([start, chunk]);
      if (start.length >= START_BYTES) yield begin(start);
    }
  }
  if (start !== null) yield begin(start);
  yield convert();
}

function encodingOf(start: Buffer): { readonly encoding: Encoding; readonly bomBytes: number } {
  const [first, second, third] = start;
  if (first === 0xef && second === 0xbb && third === 0xbf) return { encoding: 'utf-8', bomBytes: 3 };
  if (first === 0xff && second === 0xfe) return { encoding: 'utf-16le', bomBytes: 2 };
  if (first === 0xfe && second === 0xff) return { encoding: 'utf-16be', bomBytes: 2 };
  if (second === 0 && first !== 0) return { encoding: 'utf-16le', bomBytes: 0 };
  return { encoding: first === 0 && second !== undefined ? 'utf-16be' : 'utf-8', bomBytes: 0 };
}

class Splitter {
  readonly #name: string;
  #parts: Buffer[] = [];
  #bytes = 0;
  #number = 0;
  /** Whether the last chunk ended with CR, so that a leading LF completes that line ending. */
  #endedWithReturn = false;

  constructor(name: string) {
    this.#name = name;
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
        'usage',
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
    if (isUtf8(bytes)) return { text: bytes.toString('utf8'), number };
    throw new KvorumError(
      'usage',
      `${this.#name}:${number} is not UTF-8: save the file as UTF-8, or write bytes as base64`,
    );
  }
}

/** The index of the next CR or LF, or -1. */
function lineEnd(chunk: Buffer, from: number): number {
  const feed = chunk.indexOf(LINE_FEED, from);
  const before = chunk.subarray(from, feed < 0 ? chunk.length : feed).indexOf(CARRIAGE_RETURN);
  return before < 0 ? feed : from + before;
}
