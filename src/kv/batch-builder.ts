import { latin1Slice, varintSize, writeVarint } from '../../native-like/bytes/index.js';
import { assert } from '../base/assert.js';
import type { Author } from '../base/author.js';
import { LIMITS } from '../base/limits.js';
import { AuthorRuns } from './batch-authors.js';
import { takeTimed } from './batch-time.js';
import { ByteWriter, copyBytes, copyOfValue } from './byte-writer.js';
import { writeCommand } from './command-encoder.js';
import { BATCH, CALL, COMMAND, EXPIRING_PUT, LEVEL_PREFIX, OPERATION } from './command-fields.js';
import type { Calls, CallWords, Command, Operation, PutValue, ValueRef } from './types.js';

type CallLimits = Pick<Calls, 'keyBytes' | 'valueBytes'>;

export interface LightCall {
  readonly name: string;
  readonly words: CallWords;
  /** The group's feature level, which is above 0. */
  readonly level: number;
  readonly limits: CallLimits;
}

/**
 * Packs the commands of one turn into the payload of one log entry (command.proto, Batch). Commands are encoded into a
 * reused buffer, and `take` copies them out once: the log and the memtable retain a payload for long, so it must have
 * its exact size and share no memory.
 */
export class BatchBuilder {
  readonly #writer = new ByteWriter();
  readonly #hasLeader: boolean;
  readonly #authors = new AuthorRuns();
  #count = 0;
  #needsTime = false;

  /** With `hasLeader`, batches reserve space for the timestamp that the group's leader fills in. */
  constructor(hasLeader = false) {
    this.#hasLeader = hasLeader;
  }

  /** The number of commands added since the last `take`. */
  get count(): number {
    return this.#count;
  }

  /** The encoded size of the commands added since the last `take`. */
  get bytes(): number {
    return this.#writer.at;
  }

  /**
   * Adds an unconditional put without a client session, copied straight from the socket's buffer: the hot path. The
   * caller has checked the sizes, so one that is out of bounds throws InvariantViolation.
   */
  addPut(key: ValueRef, value: PutValue): void {
    const { ttlMs = 0 } = value;
    const keyBytes = key.end - key.start;
    const valueBytes = value.end - value.start;
    assert(keyBytes >= 1 && keyBytes <= LIMITS.keyBytesCeiling, 'a key has 1 to limits.keyBytesCeiling bytes');
    assert(valueBytes >= 0 && valueBytes <= LIMITS.valueBytesCeiling, 'a value is within limits.valueBytesCeiling');
    assert(key.start >= 0 && key.end <= key.source.length, 'the key lies within its buffer');
    assert(value.start >= 0 && value.end <= value.source.length, 'the value lies within its buffer');
    assert(Number.isSafeInteger(ttlMs) && ttlMs >= 0, 'a time to live is a safe integer');
    const expiryBytes = ttlMs === 0 ? 0 : 3 + varintSize(ttlMs);
    const operationBytes = 2 + expiryBytes + varintSize(keyBytes) + keyBytes + varintSize(valueBytes) + valueBytes;
    const commandBytes = 1 + varintSize(operationBytes) + operationBytes;
    let at = this.#beginCommand(commandBytes);
    const writer = this.#writer;
    const { buffer } = writer;
    buffer[at++] = COMMAND.operations;
    at = writeVarint(buffer, at, operationBytes);
    if (ttlMs > 0) {
      buffer[at++] = OPERATION.kind;
      buffer[at++] = EXPIRING_PUT;
    }
    buffer[at++] = OPERATION.key;
    at = writeVarint(buffer, at, keyBytes);
    at = copyBytes(buffer, at, key.source, key.start, key.end);
    buffer[at++] = OPERATION.value;
    at = writeVarint(buffer, at, valueBytes);
    at = copyBytes(buffer, at, value.source, value.start, value.end);
    if (ttlMs > 0) {
      buffer[at++] = OPERATION.ttlMs;
      at = writeVarint(buffer, at, ttlMs);
      this.#needsTime ||= this.#hasLeader;
    }
    writer.at = at;
    this.#count++;
  }

  /** Adds a light call, copied straight from the socket's buffer. The bytes equal those of `addCommand`. */
  addCall({ level, limits: { keyBytes, valueBytes }, name, words }: LightCall): void {
    let callBytes = 2 + name.length;
    for (let word = 1; word < words.count; word++) {
      const length = words.end(word) - words.start(word);
      callBytes += 1 + varintSize(length) + length;
    }
    const limitBytes = 2 + varintSize(keyBytes) + varintSize(valueBytes);
    const commandBytes = LEVEL_PREFIX.length + 2 + varintSize(callBytes) + callBytes + limitBytes;
    let at = this.#beginCommand(commandBytes);
    const writer = this.#writer;
    const { buffer } = writer;
    for (const byte of LEVEL_PREFIX) buffer[at++] = byte;
    buffer[at++] = level;
    buffer[at++] = COMMAND.calls;
    at = writeVarint(buffer, at, callBytes);
    buffer[at++] = CALL.name;
    buffer[at++] = name.length;
    for (let char = 0; char < name.length; char++) buffer[at++] = name.charCodeAt(char);
    for (let word = 1; word < words.count; word++) {
      const start = words.start(word);
      const end = words.end(word);
      buffer[at++] = CALL.arguments;
      at = copyBytes(buffer, writeVarint(buffer, at, end - start), words.buffer, start, end);
    }
    buffer[at++] = COMMAND.keyBytes;
    at = writeVarint(buffer, at, keyBytes);
    buffer[at++] = COMMAND.valueBytes;
    writer.at = writeVarint(buffer, at, valueBytes);
    this.#count++;
    this.#needsTime ||= this.#hasLeader;
  }

  /** Reserves a command of `bytes`, and returns the offset of its first field. */
  #beginCommand(bytes: number): number {
    const writer = this.#writer;
    writer.reserve(1 + varintSize(bytes) + bytes);
    writer.buffer[writer.at] = BATCH.commands;
    return writeVarint(writer.buffer, writer.at + 1, bytes);
  }

  /** Adds any command. If `writeCommand` throws, the batch stays unchanged. */
  addCommand(command: Command, onProgress?: () => void): void {
    const start = this.#writer.at;
    try {
      writeCommand(this.#writer, command, this.#hasLeader, onProgress);
    } catch (error) {
      this.#writer.at = start;
      throw error;
    }
    this.#count++;
    this.#needsTime ||= this.#hasLeader && needsTime(command);
  }

  /** Names the author of the command that was just added. It is called for every command of a batch, or for none. */
  addAuthor(author: Author | undefined): void {
    this.#authors.add(author);
  }

  /** Writes the authors behind the last command. */
  endAuthors(): void {
    this.#authors.writeTo(this.#writer);
  }

  /** Ends the batch with a number that distinguishes it from other batches with the same commands. */
  addTag(tag: number): void {
    this.#writer.head(BATCH.tag, tag);
  }

  /**
   * Returns the batch as a payload and empties the builder. The payload has a timestamp field if a command depends on
   * the time, or if `timed` is set because the group has keys that expire.
   */
  take(timed = false): Uint8Array {
    this.#count = 0;
    const hasPlace = timed || this.#needsTime;
    this.#needsTime = false;
    return hasPlace ? takeTimed(this.#writer) : this.#writer.take();
  }

  /** Like `take`, for a builder without `hasLeader`: the batch follows `room` zero bytes, for the caller's header. */
  takeBehind(room: number): Uint8Array {
    this.#count = 0;
    return this.#writer.take(room);
  }
}

/** The operation that `addPut` encodes. It owns a copy of the bytes. */
export function putOperation(key: ValueRef, value: PutValue): Extract<Operation, { readonly op: 'put' }> {
  const { ttlMs = 0 } = value;
  const put = { op: 'put', key: latin1Slice(key.source, key.start, key.end), value: copyOfValue(value) } as const;
  return ttlMs === 0 ? put : { ...put, ttlMs };
}

/** The command that `addCall` encodes, without its level. It owns a copy of the bytes. */
export function callCommand(name: string, words: CallWords, { keyBytes, valueBytes }: CallLimits): Command {
  const args: Uint8Array[] = [];
  for (let word = 1; word < words.count; word++) {
    const argument = new Uint8Array(words.end(word) - words.start(word));
    copyBytes(argument, 0, words.buffer, words.start(word), words.end(word));
    args.push(argument);
  }
  return { operations: [], calls: { list: [{ name, args }], keyBytes, valueBytes } };
}

/** True for a command that needs the leader's timestamp in its batch. */
function needsTime({ calls, operations, otherwise = [] }: Command): boolean {
  return calls !== undefined || operations.some(hasExpiry) || otherwise.some(hasExpiry);
}

function hasExpiry(operation: Operation): boolean {
  if (operation.op !== 'put') return operation.op === 'renew';
  return operation.ttlMs !== undefined || operation.expiresAtMs !== undefined || operation.keepsExpiry === true;
}
