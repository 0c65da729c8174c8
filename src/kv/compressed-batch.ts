import { messageOf } from '../base/errors/is-error.js';
import { readVarint, varintSize, writeVarint } from '../../native-like/bytes/index.js';
import { Attempts, compressWell, uncompress, uncompressedBytes } from '../base/snappy/index.js';
import { LIMITS } from '../base/limits.js';
import { stampBytes, TIME_BYTES } from './batch-time.js';
import { BATCH } from './command-fields.js';
import { DecodeError } from './decode-error.js';
import { proposedStart } from './legacy/lookup-hints.js';

/**
 * The average command size below which a batch is not compressed, because compressing would cost more than applying it.
 */
export const COMPRESSED_COMMAND_BYTES = 1024;

/** Compression counters, kept by the replica that builds the batch. */
export interface CompressionStats {
  /** The total size of the compressed batches, before and after compression. */
  compressedFrom: number;
  compressedTo: number;
}

/** True for a batch in the compressed form of command.proto. Reads only single bytes, because it is on the hot path. */
export function isCompressed(payload: Uint8Array): boolean {
  const first = payload[0];
  if (first !== BATCH.timeMs) return first === BATCH.compressed;
  return payload[payload[TIME_BYTES] === BATCH.leadMs ? 2 * TIME_BYTES : TIME_BYTES] === BATCH.compressed;
}

interface EntryLike {
  readonly kind: string;
  readonly payload: Uint8Array;
}

/** True for a log entry whose payload is a compressed batch. */
export function isCompressedEntry({ kind, payload }: EntryLike): boolean {
  return kind === 'commands' && isCompressed(payload);
}

/** Compresses the batches of one group, and backs off for a while when its data does not compress. */
export class BatchCompressor {
  readonly #stats: CompressionStats;
  readonly #isEnabled: boolean;
  readonly #attempts = new Attempts();

  constructor(stats: CompressionStats, isEnabled: boolean) {
    this.#stats = stats;
    this.#isEnabled = isEnabled;
  }

  /** Returns the compressed form of a batch of `commands` commands if that pays, otherwise `payload` itself. */
  pack(payload: Uint8Array, commands: number): Uint8Array {
    if (payload.length < commands * COMPRESSED_COMMAND_BYTES || !this.#isEnabled) return payload;
    const packed = this.#attempts.run(() => compressBatch(payload));
    if (packed === null) return payload;
    this.#stats.compressedFrom += payload.length;
    this.#stats.compressedTo += packed.length;
    return packed;
  }
}

/** Returns the compressed form of a batch, or null if it saves too little. */
export function compressBatch(payload: Uint8Array): Uint8Array | null {
  const start = stampBytes(payload);
  const commands = payload.subarray(start);
  const block = compressWell(commands);
  if (block === null) return null;
  const head = start + 1 + varintSize(block.length);
  const packed = new Uint8Array(head + block.length);
  packed.set(payload.subarray(0, start));
  packed[start] = BATCH.compressed;
  writeVarint(packed, start + 1, block.length);
  packed.set(block, head);
  return packed;
}

/** Returns the uncompressed form of a batch. Throws DecodeError. */
export function uncompressBatch(payload: Uint8Array): Uint8Array {
  if (!isCompressed(payload)) return payload;
  const start = stampBytes(payload);
  const block = blockOf(payload, start);
  let commands: Uint8Array;
  try {
    commands = uncompress(block, LIMITS.frameBytes);
  } catch (error) {
    throw new DecodeError(messageOf(error), { cause: error });
  }
  if (isCompressed(commands)) throw new DecodeError('a compressed batch within another');
  if (start === 0) return commands;
  const batch = new Uint8Array(start + commands.length);
  batch.set(payload.subarray(0, start));
  batch.set(commands, start);
  return batch;
}

function blockOf(payload: Uint8Array, start: number): Uint8Array {
  const cursor = { at: start + 1 };
  let length: number;
  try {
    length = readVarint(payload, cursor);
  } catch (error) {
    throw new DecodeError('a compressed batch without a length', { cause: error });
  }
  if (length !== payload.length - cursor.at) throw new DecodeError('a compressed batch of another length');
  return payload.subarray(cursor.at);
}

/** The uncompressed size of an entry's payload, which the memtable retains once it is applied. */
export function appliedBytes(entry: EntryLike): number {
  const { payload } = entry;
  if (!isCompressedEntry(entry)) return payload.length;
  return uncompressedBytes(blockOf(payload, stampBytes(payload)));
}

/** True if two batches hold the same commands, ignoring their timestamps and lookup hints. */
export function sameCommands(a: Uint8Array, b: Uint8Array): boolean {
  const startA = proposedStart(a);
  const startB = proposedStart(b);
  const length = a.length - startA;
  if (length !== b.length - startB) return false;
  for (let at = 0; at < length; at++) if (a[startA + at] !== b[startB + at]) return false;
  return true;
}

/**
 * True if two batches hold the same commands, ignoring timestamps and compression: an older leader stores a forwarded
 * batch uncompressed.
 */
export function isSameBatch(a: Uint8Array, b: Uint8Array): boolean {
  return isCompressed(a) === isCompressed(b)
    ? sameCommands(a, b)
    : sameCommands(uncompressBatch(a), uncompressBatch(b));
}

/** The bytes at the end of a batch that hold its tag, also as the last literal of a compressed one. */
const FINGERPRINT_BYTES = 16;

/** A non-negative hash that is equal for batches with `sameCommands`. It reads only the end, where tagged batches differ. */
export function fingerprintOf(payload: Uint8Array): number {
  const start = proposedStart(payload);
  let hash = payload.length - start;
  for (let at = Math.max(start, payload.length - FINGERPRINT_BYTES); at < payload.length; at++)
    hash = Math.imul(hash ^ (payload[at] as number), 0x0100_0193);
  return hash >>> 2;
}

/**
 * The keys under which a forwarded batch is indexed, or an entry looks it up. A pair with `isSameBatch` shares one: the
 * fingerprint, or the uncompressed length if only one of the two is compressed.
 */
export function batchKeysOf(payload: Uint8Array, isEntry: boolean): number[] {
  const isPacked = isCompressed(payload);
  const start = proposedStart(payload);
  const length = isPacked ? uncompressedBytes(blockOf(payload, start)) : payload.length - start;
  return [fingerprintOf(payload), -2 * length - (isPacked === isEntry ? 1 : 2)];
}
