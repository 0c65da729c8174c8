import { latin1ToBytes, varintSize } from '../../native-like/bytes/index.js';
import { LIMITS } from '../base/limits.js';
import { stateStart } from './batch-notes.js';
import { hasTime, leadOf, stampBytes, TIME_BYTES, timeOf } from './batch-time.js';
import { ByteReader } from './byte-reader.js';
import { ByteWriter, copyBytes } from './byte-writer.js';
import { decodeCommand, readLevel, type DecodedCommand } from './command-decoder.js';
import { BATCH, CALL, COMMAND, EXPIRING_PUT, OPERATION } from './command-fields.js';
import { uncompressBatch } from './compressed-batch.js';
import { DecodeError } from './decode-error.js';
import { changesOf, ChangeSetReader, type KeyChange } from './change-set.js';
import { hasHints } from './legacy/lookup-hints.js';
import { recentString } from './recent-strings.js';
import type { CallRequest, Command } from './types.js';

/** The result of `BatchReader.next`: a plain put, any other command, or the end of the batch. */
export type CommandForm = 'put' | 'command' | 'end';

const CALL_FLAGS = [COMMAND.isPartition, COMMAND.isEffects, COMMAND.isForwarded] as const;

/** A command that is one call, with the size limits of its proposer. */
export interface SoleCall extends CallRequest {
  readonly keyBytes: number;
  readonly valueBytes: number;
}

/**
 * Iterates over the commands of a Batch. An unconditional put in the canonical form of command.proto is recognised
 * without decoding and reported by byte offsets, so it allocates nothing.
 */
export class BatchReader {
  /** The batch's timestamp; 0 if it has none. */
  readonly timeMs: number;
  readonly leadMs: number;
  /** Byte offsets of the key and the value, valid after `next` has returned 'put' or `matchExpiringPut` true. */
  keyStart = 0;
  keyEnd = 0;
  valueStart = 0;
  valueEnd = 0;
  /** The time to live, valid after `matchExpiringPut` has returned true. */
  ttlMs = 0;
  /** Byte offsets of the current Command message. */
  commandStart = 0;
  commandEnd = 0;
  readonly #batch: ByteReader;
  /** A reader for the current command, reused so that a put allocates nothing. */
  readonly #inner: ByteReader;
  /** The memory of `source`, whose getters V8 does not inline. */
  #memory: Pick<Uint8Array, 'buffer' | 'byteOffset'> | null = null;

  /** Starts at the command field at offset `start`. Throws DecodeError for a damaged compressed batch. */
  constructor(payload: Uint8Array, start = 0) {
    const source = uncompressBatch(payload);
    this.timeMs = timeOf(source);
    this.leadMs = this.timeMs > 0 && source[TIME_BYTES] === BATCH.leadMs ? leadOf(source) : 0;
    this.#batch = new ByteReader(source, start);
    this.#inner = new ByteReader(source);
  }

  /** The uncompressed batch, to which all offsets refer. */
  get source(): Uint8Array {
    return this.#batch.source;
  }

  /** The offset of the next field of the batch. */
  get at(): number {
    return this.#batch.at;
  }

  /**
   * Advances to the next command, which is validated only when it is decoded. Throws DecodeError for a malformed batch.
   */
  next(): CommandForm {
    const batch = this.#batch;
    while (!batch.done) {
      const tag = batch.varint();
      if (tag !== BATCH.commands) {
        if (tag === BATCH.compressed) throw new DecodeError('compressed commands beside others');
        batch.skip(tag);
        continue;
      }
      const length = batch.varint();
      this.commandStart = batch.take(length);
      this.commandEnd = batch.at;
      return this.#isPlainPut() ? 'put' : 'command';
    }
    return 'end';
  }

  /** The feature level of the current command, read without decoding it. */
  level(): number {
    this.#inner.at = this.commandStart;
    return readLevel(this.#inner);
  }

  /** Opens the current command if it is a change set, which stands for several commands and which `decode` refuses. */
  changeSet(): ChangeSetReader | null {
    const inner = this.#inner;
    if (this.level() === 0 || !this.#matchByte(COMMAND.changeSet)) return null;
    const start = inner.take(inner.varint());
    if (!inner.done) throw new DecodeError('a change set beside other fields');
    return new ChangeSetReader(inner.source, start, inner.at);
  }

  decode(onProgress?: () => void): DecodedCommand {
    return decodeCommand(this.#batch.source, this.commandStart, this.commandEnd, onProgress);
  }

  /**
   * Matches the canonical form of a put. Anything else, including sizes out of bounds, is left to the general decoder.
   */
  #isPlainPut(): boolean {
    return this.#matchOperation() && this.#matchKeyAndValue() && this.valueEnd === this.commandEnd;
  }

  /** True if the current command is an unconditional put with a time to live, in its canonical form. */
  matchExpiringPut(): boolean {
    const inner = this.#inner;
    if (!this.#matchOperation() || !this.#matchByte(OPERATION.kind) || !this.#matchByte(EXPIRING_PUT)) return false;
    if (!this.#matchKeyAndValue() || !this.#matchByte(OPERATION.ttlMs)) return false;
    this.ttlMs = inner.varint();
    return this.ttlMs > 0 && inner.done;
  }

  /** The current command, if it is one call with at most `argumentsMax` arguments in its canonical form; otherwise null. */
  soleCall(argumentsMax: number): SoleCall | null {
    const inner = this.#inner;
    const { source } = inner;
    if (this.level() === 0 || !this.#matchByte(COMMAND.calls)) return null;
    const start = inner.take(inner.varint());
    const end = inner.at;
    if (!this.#matchByte(COMMAND.keyBytes)) return null;
    const keyBytes = inner.varint();
    if (!this.#matchByte(COMMAND.valueBytes)) return null;
    const valueBytes = inner.varint();
    // These flags matter only to scripts and to the leader's run.
    if (!inner.done)
      for (const flag of CALL_FLAGS)
        if (inner.end - inner.at > 1 && source[inner.at] === flag && source[inner.at + 1] === 1) inner.at += 2;
    if (!inner.done) return null;
    inner.at = start;
    if (!this.#matchByte(CALL.name)) return null;
    const name = recentString(source, inner.take(inner.varint()), inner.at);
    const args: Uint8Array[] = [];
    const { buffer, byteOffset } = (this.#memory ??= { buffer: source.buffer, byteOffset: source.byteOffset });
    while (inner.at < end) {
      if (args.length === argumentsMax || !this.#matchByte(CALL.arguments)) return null;
      const length = inner.varint();
      args.push(new Uint8Array(buffer, byteOffset + inner.take(length), length));
    }
    return inner.at === end ? { name, args, keyBytes, valueBytes } : null;
  }

  /** Enters the current command's operation. Returns false if the command has any other field. */
  #matchOperation(): boolean {
    const inner = this.#inner;
    inner.at = this.commandStart;
    inner.end = this.commandEnd;
    return this.#matchByte(COMMAND.operations) && inner.varint() === inner.end - inner.at;
  }

  #matchByte(byte: number): boolean {
    const inner = this.#inner;
    return inner.at < inner.end && inner.source[inner.at++] === byte;
  }

  #matchKeyAndValue(): boolean {
    const inner = this.#inner;
    if (!this.#matchByte(OPERATION.key)) return false;
    const keyBytes = inner.varint();
    if (keyBytes === 0 || keyBytes > LIMITS.keyBytesCeiling || keyBytes > inner.end - inner.at) return false;
    this.keyStart = inner.at;
    this.keyEnd = inner.at += keyBytes;
    if (!this.#matchByte(OPERATION.value)) return false;
    const valueBytes = inner.varint();
    if (valueBytes > LIMITS.valueBytesCeiling || valueBytes > inner.end - inner.at) return false;
    this.valueStart = inner.at;
    this.valueEnd = inner.at += valueBytes;
    return true;
  }
}

/**
 * Uncompresses a batch, and drops its receipt and messages if they are the larger part. Values are views of their batch, and
 * a short one would otherwise pin megabytes of replies in the history and the memtable, where only its own bytes count.
 */
export function withoutLargeReceipt(payload: Uint8Array): Uint8Array {
  const batch = uncompressBatch(payload);
  const start = stampBytes(batch);
  const end = stateStart(batch);
  if (end === start || 2 * end <= batch.length) return batch;
  const rest = new Uint8Array(start + batch.length - end);
  copyBytes(rest, copyBytes(rest, 0, batch, 0, start), batch, end, batch.length);
  return rest;
}

/** The field of a command that only reads the key `-`: the decoder accepts no command without operations. */
const IDLE_COMMAND = Uint8Array.of(BATCH.commands, 7, COMMAND.operations, 5, OPERATION.kind, 5, OPERATION.key, 1, 0x2d);

/** Returns the uncompressed batch, in which the commands at the marked positions change nothing. */
export function withIdleCommands(payload: Uint8Array, isIdle: readonly boolean[]): Uint8Array {
  const reader = new BatchReader(payload);
  const { source } = reader;
  const writer = new ByteWriter();
  let copied = 0;
  for (let position = 0; reader.next() !== 'end'; position++) {
    if (isIdle[position] !== true) continue;
    const { commandEnd, commandStart } = reader;
    writer.bytes(source, copied, commandStart - varintSize(commandEnd - commandStart) - 1);
    writer.bytes(IDLE_COMMAND, 0, IDLE_COMMAND.length);
    copied = commandEnd;
  }
  writer.bytes(source, copied, source.length);
  return writer.take();
}

/** True if a leader may append a forwarded batch: it can be applied, and has neither a lead nor lookup hints. Never throws. */
export function validateBatch(payload: Uint8Array): boolean {
  let count = 0;
  try {
    const reader = new BatchReader(payload);
    if (hasHints(reader.source) || stampBytes(payload) > TIME_BYTES) return false;
    for (let form = reader.next(); form !== 'end'; form = reader.next()) {
      if (form === 'command' && !reader.matchExpiringPut()) reader.decode();
      count++;
    }
  } catch (error) {
    if (error instanceof DecodeError) return false;
    throw error;
  }
  return count > 0;
}

/** The number of commands in a batch; 0 for a malformed one. */
export function countCommands(payload: Uint8Array): number {
  let count = 0;
  try {
    for (const reader = new BatchReader(payload); reader.next() !== 'end';)
      count += reader.changeSet()?.commandCount ?? 1;
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return 0;
  }
  return count;
}

/** A command as tools show it. */
export interface LoggedCommand extends Command {
  /** The keys that a command of a change set has written, in place of its calls. */
  readonly changes?: readonly KeyChange[];
}

export type DecodedBatch =
  | { readonly ok: true; readonly commands: readonly LoggedCommand[] }
  | { readonly ok: false; readonly reason: string };

/**
 * Decodes all commands of a batch into objects, for tools and tests; too slow for the apply path. Malformed bytes give
 * a reason, not an exception.
 */
export function decodeBatch(payload: Uint8Array): DecodedBatch {
  const commands: LoggedCommand[] = [];
  try {
    const reader = new BatchReader(payload);
    while (reader.next() !== 'end') {
      const set = reader.changeSet();
      if (set === null) commands.push(asCommand(reader.decode()));
      else for (const changes of changesOf(set)) commands.push({ operations: [], level: reader.level(), changes });
    }
  } catch (error) {
    if (error instanceof DecodeError) return { ok: false, reason: error.message };
    throw error;
  }
  // A batch with only a timestamp is valid.
  if (commands.length === 0 && !hasTime(payload)) return { ok: false, reason: 'a batch without a command' };
  return { ok: true, commands };
}

const utf8 = new TextDecoder();

/** Converts a decoded command to the API's form, in which the client id is UTF-8 text. */
export function asCommand({ session, closes: _state, ...rest }: DecodedCommand): Command {
  if (session === null) return rest;
  return { ...rest, session: { clientId: utf8.decode(latin1ToBytes(session.client)), seq: session.seq } };
}
