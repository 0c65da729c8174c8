import { Buffer } from 'node:buffer';
import { latin1Write } from '../../../../native-like/bytes/index.js';
import type { Credentials } from '../../../client/users.js';
import { isWrite, type Kind } from '../kinds.js';
import type { Failure } from '../lane.js';
import type { Values } from '../values.js';
import {
  BadAnswer,
  KEY_BYTES,
  writeKey,
  writeNumber,
  type AnswerReader,
  type OnAnswer,
  type Protocol,
} from './protocol.js';

const GET_HEAD = `*2\r\n$3\r\nGET\r\n$${KEY_BYTES}\r\n`;
const SET_HEAD = `*3\r\n$3\r\nSET\r\n$${KEY_BYTES}\r\n`;
/** Bytes reserved for a value's framing: `\r\n$<length>\r\n` before it and `\r\n` after it. */
const AROUND_VALUE_BYTES = 24;
const CR = 0x0d;
const LF = 0x0a;
const DOLLAR = 0x24;

export interface RespOptions {
  readonly keyspace: string | null;
  /** The replica count of the WAIT sent after each burst; 0 disables WAIT. */
  readonly waitReplicas: number;
  readonly credentials?: Credentials;
}

/** GET and SET over RESP. Scans are unsupported, because the Redis protocol has no ordered scan. */
export class RespProtocol implements Protocol {
  readonly greeting: Buffer | null;
  readonly greetingAnswers: number;
  readonly confirmation: Buffer | null;
  readonly requestBytesMax: number;
  readonly #values: Values;

  constructor({ credentials = {}, keyspace, waitReplicas }: RespOptions, values: Values) {
    this.#values = values;
    const first = [...authRequests(credentials), ...(keyspace === null ? [] : [request('SELECT', keyspace)])];
    this.greeting = first.length === 0 ? null : Buffer.concat(first);
    this.greetingAnswers = first.length;
    this.confirmation = waitReplicas === 0 ? null : request('WAIT', String(waitReplicas), '0');
    this.requestBytesMax = SET_HEAD.length + KEY_BYTES + AROUND_VALUE_BYTES + values.bytesMax;
  }

  write(target: Buffer, at: number, kind: Kind, key: number): number {
    if (!isWrite(kind)) {
      const end = writeKey(target, latin1Write(target, at, GET_HEAD), key);
      return writeLineEnd(target, end);
    }
    const length = this.#values.drawLength();
    let end = writeLineEnd(target, writeKey(target, latin1Write(target, at, SET_HEAD), key));
    target[end++] = DOLLAR;
    end = writeLineEnd(target, writeNumber(target, end, length));
    return writeLineEnd(target, this.#values.write(target, end, length));
  }

  createReader(): AnswerReader {
    return new RespReader();
  }
}

/** The AUTH request for these credentials; none without a secret. */
export function authRequests({ password, token, user = 'default' }: Credentials): Buffer[] {
  const secret = token ?? password;
  return secret === undefined ? [] : [request('AUTH', user, secret)];
}

export function request(...words: readonly string[]): Buffer {
  const parts = words.map((word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`);
  return Buffer.from(`*${words.length}\r\n${parts.join('')}`);
}

function writeLineEnd(target: Buffer, at: number): number {
  target[at] = CR;
  target[at + 1] = LF;
  return at + 2;
}

/** Limit on the length of a reply line. */
const LINE_BYTES_MAX = 64 * 1024;

/** Frames RESP2 replies: simple strings, errors, integers, bulk strings, which it skips, and arrays of the last two. */
export class RespReader implements AnswerReader {
  /** Bytes of the current bulk string, including its CRLF, not yet received. */
  #skip = 0;
  /** An incomplete line carried over from the previous read. */
  #carry: Buffer | null = null;
  /** Elements still expected in an array. */
  #elementsLeft = 0;

  push(bytes: Buffer, length: number, onAnswer: OnAnswer): void {
    let at = 0;
    while (at < length) {
      if (this.#skip > 0) {
        const skipped = Math.min(this.#skip, length - at);
        this.#skip -= skipped;
        at += skipped;
        if (this.#skip === 0) this.#endValue(onAnswer, true);
        continue;
      }
      let end = at;
      while (end < length && bytes[end] !== LF) end++;
      if (end === length) {
        this.#keep(bytes, at, length);
        return;
      }
      if (this.#carry === null) this.#line(bytes, at, end, onAnswer);
      else {
        this.#keep(bytes, at, end + 1);
        const line: Buffer = this.#carry;
        this.#carry = null;
        this.#line(line, 0, line.length - 1, onAnswer);
      }
      at = end + 1;
    }
  }

  /** Completes the reply, unless further elements of an array follow. */
  #endValue(onAnswer: OnAnswer, found: boolean): void {
    if (this.#elementsLeft > 0) this.#elementsLeft--;
    if (this.#elementsLeft === 0) onAnswer(null, found);
  }

  #keep(bytes: Buffer, start: number, end: number): void {
    const part = bytes.subarray(start, end);
    this.#carry = this.#carry === null ? Buffer.from(part) : Buffer.concat([this.#carry, part]);
    if (this.#carry.length > LINE_BYTES_MAX) throw new BadAnswer(`a line of more than ${LINE_BYTES_MAX} bytes`);
  }

  /** Parses the line whose line feed is at `end`. */
  #line(bytes: Buffer, start: number, end: number, onAnswer: OnAnswer): void {
    const stop = end - 1;
    if (stop <= start || bytes[stop] !== CR) throw new BadAnswer('a line that does not end with CR LF');
    switch (bytes[start] as number) {
      case 0x2b: // +
        onAnswer(null, true);
        return;
      case 0x3a: // :
        this.#endValue(onAnswer, true);
        return;
      case 0x2a: {
        // An array. The elements of a nested array take its place.
        const length = Number(bytes.toString('latin1', start + 1, stop));
        if (!(length > 0)) throw new BadAnswer('an array without elements');
        this.#elementsLeft = Math.max(0, this.#elementsLeft - 1) + length;
        return;
      }
      case 0x2d: // -
        onAnswer(failureOf(bytes.toString('latin1', start + 1, stop)), false);
        return;
      case DOLLAR: {
        const length = Number(bytes.toString('latin1', start + 1, stop));
        if (!Number.isInteger(length) || length < -1) throw new BadAnswer('a bulk string without a length');
        if (length === -1) this.#endValue(onAnswer, false);
        else this.#skip = length + 2;
        return;
      }
      default:
        throw new BadAnswer(`a reply of type ${JSON.stringify(String.fromCharCode(bytes[start] as number))}`);
    }
  }
}

/** Parses `-CODE message`. Only the code `UNKNOWN` leaves a write's outcome open (docs/redis.md). */
function failureOf(line: string): Failure {
  const [code = ''] = line.split(' ', 1);
  return { code, message: line, unknown: code === 'UNKNOWN' };
}
