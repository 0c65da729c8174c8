/** The replies of data commands as JSON, and their errors as problems. */
import { Buffer, isUtf8 } from 'node:buffer';
import { KvorumError } from '../../../base/errors/error.js';
import { budgetRefusal } from '../../../commands/budget.js';
import type { ErrorReply } from '../../../commands/replies.js';
import { REPLY_DROPPED, REPLY_TOO_LARGE } from '../../../commands/reply-limit.js';
import { formatShortest } from '../../../lua/numbers.js';
import { isList, type Reply } from '../../../lua/reply.js';
import { textOfBytes } from '../format/bytes.js';
import { JsonWriter } from '../format/json.js';

/** Formats a double. JSON has no infinity, so that is the string `inf` or `-inf`. */
export function doubleJson(value: number): string {
  return Number.isFinite(value) ? String(value) : `"${formatShortest(value)}"`;
}

function lineOf(bytes: string): string {
  return textOfBytes(bytes) ?? bytes;
}

/** The characters of a document between two progress reports: a few milliseconds if they are short strings. */
const PROGRESS_CHARS = 8 * 1024;

class ReplyDocument extends JsonWriter {
  readonly #onProgress: () => void;
  #unreportedChars = 0;

  constructor(head: string, onProgress: () => void) {
    super(head);
    this.#onProgress = onProgress;
  }

  override add(text: string): void {
    super.add(text);
    this.#unreportedChars += text.length;
    if (this.#unreportedChars < PROGRESS_CHARS) return;
    this.#unreportedChars = 0;
    this.#onProgress();
  }
}

function writeReply(out: JsonWriter, reply: Reply): void {
  if (reply === null || typeof reply === 'number') return out.add(String(reply));
  if (typeof reply === 'bigint') {
    return out.add(Number.isSafeInteger(Number(reply)) ? String(reply) : `{"integer":"${reply}"}`);
  }
  if (reply instanceof Uint8Array) {
    const bytes = Buffer.from(reply.buffer, reply.byteOffset, reply.length);
    return out.add(isUtf8(bytes) ? JSON.stringify(bytes.toString('utf8')) : `{"base64":"${bytes.toString('base64')}"}`);
  }
  if (isList(reply)) return writeList(out, reply);
  if ('status' in reply) return out.add(JSON.stringify(lineOf(reply.status)));
  if ('error' in reply) return out.add(JSON.stringify({ error: lineOf(reply.error) }));
  if ('nullArray' in reply) return out.add('null');
  if ('double' in reply) {
    return out.add(Number.isFinite(reply.double) ? String(reply.double) : `{"double":${doubleJson(reply.double)}}`);
  }
  if ('set' in reply) return writeList(out, reply.set);
  writeList(out, 'map' in reply ? reply.map : 'pairs' in reply ? reply.pairs : reply.keyed);
}

function writeList(out: JsonWriter, list: readonly Reply[]): void {
  out.add('[');
  for (const [at, element] of list.entries()) {
    if (at > 0) out.add(',');
    writeReply(out, element);
  }
  out.add(']');
}

/** Formats a reply between the JSON text `head` and `tail`. `onProgress` keeps heartbeats going meanwhile. */
export function replyDocument(head: string, reply: Reply, tail: string, onProgress: () => void): string | Buffer {
  const out = new ReplyDocument(head, onProgress);
  writeReply(out, reply);
  return out.end(tail);
}

/** The problem for the error reply of a request's only command. */
export function problemOf(reply: ErrorReply): KvorumError {
  const line = lineOf(reply.error);
  const detail = line.slice(line.indexOf(' ') + 1);
  if (line.startsWith('WRONGTYPE ')) return new KvorumError('wrong_type', detail);
  if (line.startsWith('CROSSSLOT ')) return new KvorumError('crosses_partitions', detail);
  if (line === REPLY_DROPPED.error) return new KvorumError('outcome_unknown', detail);
  const isTooLarge = line === REPLY_TOO_LARGE.error || budgetRefusal([reply]) !== null;
  return isTooLarge ? new KvorumError('request_too_large', detail) : new KvorumError('command_failed', line);
}
