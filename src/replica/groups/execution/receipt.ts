/**
 * A receipt tells the proposer of a request which of its commands an entry holds, and what their calls answered. The
 * leader keeps its own receipts in memory; those of a follower travel in the log (command.proto, Receipt).
 */
import { varintSize } from '../../../../native-like/bytes/index.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Mutable } from '../../../base/mutable.js';
import { decodeReplies, encodeReplies } from '../../../commands/reply-codec.js';
import type { Reply } from '../../../commands/types.js';
import { stampBytes, takeTimed } from '../../../kv/batch-time.js';
import { ByteReader } from '../../../kv/byte-reader.js';
import type { ByteWriter } from '../../../kv/byte-writer.js';
import { BATCH, RECEIPT } from '../../../kv/command-fields.js';
import type { ScriptMessage } from '../../../kv/types.js';
import { acceptsDeletes, diskFull } from '../../../storage/disk-space.js';

/** The part of a command's result that applying its effects does not give. */
export interface Answer {
  readonly replies: readonly Reply[];
  readonly published: readonly ScriptMessage[];
  /** The error in place of the replies: `disk_full`, or `busy` for a command that has waited too long. */
  readonly refusal?: KvorumError;
  /** The time of the command's execution; absent unless `FairShare.reportsTimes`. */
  executedUs?: number;
}

export interface Receipt {
  readonly ticket: number;
  /** The answer to each command of the entry; null for a command that is answered by applying it. */
  readonly answers: readonly (Answer | null)[];
}

/** One entry's share of an encoded receipt. */
export interface ReceiptChunk {
  readonly ticket: number;
  /** The position of `bytes` in the encoded answers. */
  readonly offset: number;
  readonly bytes: Uint8Array;
  /** True for the last chunk, whose entry also holds the commands. */
  readonly isLast: boolean;
  /** `executedUs` of each answer, in the last chunk. */
  readonly executedUs?: readonly number[];
}

/** Bytes of answers in one entry. Replies can be larger than a frame, so longer ones are cut into chunks. */
const CHUNK_BYTES = 4 * 1024 * 1024;

/**
 * Puts the receipt before `commands`. Returns the payloads of the entries, each with a place for the time; the last one
 * holds the commands. `writer` must be empty.
 */
export function withReceipt({ answers, ticket }: Receipt, commands: Uint8Array, writer: ByteWriter): Uint8Array[] {
  const encoded = encodeReplies(answers.map(asReply), writer);
  const payloads: Uint8Array[] = [];
  const isTimed = answers.some((answer) => answer?.executedUs !== undefined);
  const times = isTimed && { executedUs: answers.map((answer) => answer?.executedUs ?? 0) };
  for (let offset = 0; ;) {
    const isLast = encoded.length - offset + commands.length <= CHUNK_BYTES || offset === encoded.length;
    const bytes = encoded.subarray(offset, offset + CHUNK_BYTES);
    writeChunk(writer, { ticket, offset, bytes, isLast, ...(isLast && times) });
    if (isLast) writer.bytes(commands, 0, commands.length);
    payloads.push(takeTimed(writer));
    if (isLast) return payloads;
    offset += bytes.length;
  }
}

function writeChunk(writer: ByteWriter, { bytes, executedUs = [], isLast, offset, ticket }: ReceiptChunk): void {
  const timesBytes = executedUs.reduce((sum, micros) => sum + varintSize(micros), 0);
  const fieldsBytes = 5 + varintSize(ticket) + varintSize(offset) + varintSize(bytes.length) + bytes.length;
  writer.head(BATCH.receipt, fieldsBytes + (timesBytes === 0 ? 0 : 1 + varintSize(timesBytes) + timesBytes));
  writer.head(RECEIPT.ticket, ticket);
  writer.head(RECEIPT.offset, offset);
  writer.head(RECEIPT.isLast, Number(isLast));
  writer.head(RECEIPT.answers, bytes.length);
  writer.bytes(bytes, 0, bytes.length);
  if (timesBytes > 0) writer.head(RECEIPT.executedUs, timesBytes);
  for (const micros of executedUs) writer.varint(micros);
}

/** Reads the receipt chunk of an uncompressed batch; null if it has none. */
export function readChunk(batch: Uint8Array): ReceiptChunk | null {
  const outer = new ByteReader(batch, stampBytes(batch));
  if (outer.done || outer.byte() !== BATCH.receipt) return null;
  const reader = new ByteReader(batch, outer.take(outer.varint()), outer.at);
  const chunk: Mutable<ReceiptChunk> = { ticket: 0, offset: 0, bytes: batch.subarray(0, 0), isLast: false };
  while (!reader.done) {
    const tag = reader.varint();
    if (tag === RECEIPT.ticket) chunk.ticket = reader.varint();
    else if (tag === RECEIPT.offset) chunk.offset = reader.varint();
    else if (tag === RECEIPT.isLast) chunk.isLast = reader.varint() !== 0;
    else if (tag === RECEIPT.answers) chunk.bytes = batch.subarray(reader.take(reader.varint()), reader.at);
    else if (tag === RECEIPT.executedUs)
      chunk.executedUs = readVarints(new ByteReader(batch, reader.take(reader.varint()), reader.at));
    else reader.skip(tag);
  }
  return chunk;
}

function readVarints(reader: ByteReader): readonly number[] {
  const numbers: number[] = [];
  while (!reader.done) numbers.push(reader.varint());
  return numbers;
}

/**
 * Joins the chunks of receipts. The leader appends the chunks of one receipt in order, with no other receipt between
 * them.
 */
export class ReceiptAssembler {
  #chunks: Uint8Array[] = [];

  /** Returns the receipt that `chunk` completes, or null. */
  add({ bytes, executedUs, isLast, offset, ticket }: ReceiptChunk, onProgress?: () => void): Receipt | null {
    if (offset === 0) this.#chunks = [];
    this.#chunks.push(bytes);
    if (!isLast) return null;
    const encoded = offset === 0 ? bytes : joined(this.#chunks, offset + bytes.length);
    this.#chunks = [];
    const answers = decodeReplies(encoded, onProgress).map(asAnswer);
    executedUs?.forEach((micros, at) => {
      const answer = answers[at];
      if (answer) answer.executedUs = micros;
    });
    return { ticket, answers };
  }
}

function joined(chunks: readonly Uint8Array[], length: number): Uint8Array {
  const whole = new Uint8Array(length);
  let at = 0;
  for (const chunk of chunks) {
    whole.set(chunk, at);
    at += chunk.length;
  }
  return whole;
}

type MessageReply = readonly [isShard: number, channel: { readonly status: string }, payload: Uint8Array];

const REFUSAL = { diskFull: 0, diskTakesDeletes: 1, busy: 2, damaged: 3 } as const;

function kindOf(refusal: KvorumError): number {
  if (refusal.code === 'busy') return REFUSAL.busy;
  if (refusal.code === 'checkpoint_corrupt') return REFUSAL.damaged;
  return acceptsDeletes(refusal) ? REFUSAL.diskTakesDeletes : REFUSAL.diskFull;
}

function refusalOf(kind: number, detail: string): KvorumError {
  if (kind === REFUSAL.damaged) return new KvorumError('checkpoint_corrupt', detail);
  return kind === REFUSAL.busy ? new KvorumError('busy', detail) : diskFull(detail, kind === REFUSAL.diskTakesDeletes);
}

function asReply(answer: Answer | null): Reply {
  if (answer === null) return null;
  const { refusal } = answer;
  if (refusal !== undefined) return [kindOf(refusal), { status: refusal.message }];
  const messages = answer.published.map(({ channel, kind, payload }): MessageReply => [
    Number(kind === 'shard'),
    { status: channel },
    payload,
  ]);
  return [answer.replies, ...messages];
}

function asAnswer(reply: Reply): Answer | null {
  if (reply === null) return null;
  const [first, detail] = reply as readonly [kind: number | readonly Reply[], { readonly status: string }];
  if (typeof first === 'number') return { replies: [], published: [], refusal: refusalOf(first, detail.status) };
  const [replies, ...messages] = reply as readonly [readonly Reply[], ...MessageReply[]];
  const published = messages.map(([isShard, channel, payload]): ScriptMessage => ({
    kind: isShard === 1 ? 'shard' : 'channel',
    channel: channel.status,
    payload,
  }));
  return { replies, published };
}
