import { createHash } from 'node:crypto';
import { toKvorumError } from '../../../base/errors/error.js';
import { needsOrder } from '../../../kv/collections/chunk.js';
import { DecodeError } from '../../../kv/decode-error.js';
import { checkedUsers } from './access.js';
import { ChunkSequence } from './chunks.js';
import {
  MAGIC,
  readDocument,
  type BackupEnd,
  type BackupHead,
  type PartEnd,
  type PartHead,
  type SavedLibrary,
} from './documents.js';
import { damaged, FRAME, FrameDecoder, type Frame } from './frames.js';
import { beginsKey, readItems } from './items.js';

/** Summary of one part of a backup, which holds one partition. */
export interface PartSummary extends PartHead {
  readonly keys: number;
  readonly unchanged?: number;
  /** How many of the keys are collections; absent if none is. */
  readonly collections?: number;
  /** How many of the collections are lists or streams; absent if none is. */
  readonly lists_and_streams?: number;
  /** How many hash fields have an expiry; absent if none has. */
  readonly expiring_fields?: number;
}

/** Validates that a sequence of frames forms complete parts. */
export class PartChecker {
  #head: PartHead | null = null;
  #keys = 0;
  #collections = 0;
  #listsAndStreams = 0;
  readonly #chunks = new ChunkSequence();

  /** Header of the part being read; null between parts. */
  get head(): PartHead | null {
    return this.#head;
  }

  /** Takes the next frame; returns the part that it completes. Throws `backup_damaged`. */
  accept(frame: Frame): PartSummary | null {
    const { kind, offset } = frame;
    if ((kind === FRAME.part) !== (this.#head === null)) throw damaged('has a frame out of place', offset);
    if (kind === FRAME.part) {
      this.#head = readDocument<PartHead>(frame, ['keyspace', 'engine', 'partition', 'partitions', 'revision']);
      this.#keys = this.#collections = this.#listsAndStreams = this.#chunks.expiringFields = 0;
    } else if (kind === FRAME.items) this.#count(frame);
    else if (kind === FRAME.partEnd) return this.#end(frame);
    else if (kind < FRAME.unchanged || this.#head?.since === undefined)
      throw damaged('has a frame out of place', offset);
    return null;
  }

  #end(frame: Frame): PartSummary {
    const { keys, unchanged } = readDocument<PartEnd>(frame, ['keys']);
    if (keys !== this.#keys)
      throw damaged(`has ${this.#keys} keys where ${keys} belong, before the frame`, frame.offset);
    const problem = this.#chunks.problemAtEnd();
    if (problem !== null) throw damaged(`has ${problem} before the frame`, frame.offset);
    const summary = {
      ...(this.#head as PartHead),
      keys,
      ...(unchanged !== undefined && { unchanged }),
      ...(this.#collections > 0 && { collections: this.#collections }),
      ...(this.#listsAndStreams > 0 && { lists_and_streams: this.#listsAndStreams }),
      ...(this.#chunks.expiringFields > 0 && { expiring_fields: this.#chunks.expiringFields }),
    };
    this.#head = null;
    return summary;
  }

  #count({ body, offset }: Frame): void {
    try {
      for (const item of readItems(body)) {
        const problem = this.#chunks.problemOf(item);
        if (problem !== null) throw damaged(`has ${problem} in the frame`, offset);
        if (beginsKey(item)) this.#keys++;
        if (item.chunk?.index === 0) this.#collections++;
        if (item.chunk?.index === 0 && needsOrder(item.chunk.type)) this.#listsAndStreams++;
      }
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      throw damaged(`has unreadable keys (${error.message}) in the frame`, offset);
    }
  }
}

export interface BackupSummary extends BackupHead {
  readonly parts: readonly PartSummary[];
  readonly keys: number;
  readonly bytes: number;
  /** The backup's checksum, by which an incremental backup names its predecessor. */
  readonly sha256: string;
}

export interface CheckedFrame {
  readonly frame: Frame;
  /** The part that the frame belongs to; null for the file's header and trailer. */
  readonly part: PartHead | null;
}

/**
 * Yields the validated frames of a backup file, and returns its summary. The file is known to be complete and intact
 * only when the generator returns. Throws `backup_damaged`.
 */
export async function* readBackup(
  chunks: AsyncIterable<Buffer>,
): AsyncGenerator<CheckedFrame, BackupSummary, undefined> {
  const reader = new FileReader();
  for await (const chunk of chunks) yield* reader.read(chunk);
  return reader.finish();
}

class FileReader {
  readonly #decoder = new FrameDecoder(MAGIC.length);
  readonly #checker = new PartChecker();
  readonly #hash = createHash('sha256');
  readonly #parts: PartSummary[] = [];
  #first: Buffer | null = Buffer.alloc(0);
  #head: BackupHead | null = null;
  /** The checksum from the file's trailer; null until the trailer is read. */
  #sha256: string | null = null;

  *read(chunk: Buffer): Generator<CheckedFrame, void, undefined> {
    let rest = chunk;
    if (this.#first !== null) {
      this.#first = Buffer.concat([this.#first, chunk]);
      if (this.#first.length < MAGIC.length) return;
      checkMagic(this.#first);
      this.#hash.update(this.#first.subarray(0, MAGIC.length));
      rest = this.#first.subarray(MAGIC.length);
      this.#first = null;
    }
    for (const frame of this.#decoder.read(rest)) yield { frame, part: this.#accept(frame) };
  }

  #accept(frame: Frame): PartHead | null {
    if (this.#sha256 !== null) throw damaged('has extra data after its end', frame.offset);
    if (frame.kind === FRAME.fileEnd) {
      this.#end(frame);
      return null;
    }
    this.#hash.update(frame.bytes);
    if (this.#head === null) {
      if (frame.kind !== FRAME.file) throw damaged('has a frame out of place', frame.offset);
      this.#head = readHead(frame);
      return null;
    }
    const before = this.#checker.head;
    const complete = this.#checker.accept(frame);
    if (complete !== null) this.#parts.push(complete);
    return this.#checker.head ?? before;
  }

  #end(frame: Frame): void {
    const { sha256 } = readDocument<BackupEnd>(frame, ['sha256']);
    if (this.#checker.head !== null || sha256 !== this.#hash.digest('hex')) {
      throw damaged('is corrupt: its checksum is wrong');
    }
    this.#sha256 = sha256;
  }

  finish(): BackupSummary {
    const { offset, pending } = this.#decoder;
    if (this.#first !== null) checkMagic(this.#first);
    if (this.#sha256 === null || this.#head === null) throw damaged('is cut off', offset + pending);
    if (pending > 0) throw damaged('has extra data after its end', offset);
    for (const keyspace of this.#head.keyspaces) checkParts(keyspace, this.#parts);
    const keys = this.#parts.reduce((sum, part) => sum + part.keys, 0);
    return { ...this.#head, parts: this.#parts, keys, bytes: offset, sha256: this.#sha256 };
  }
}

function isLibrary(value: Partial<SavedLibrary> | null): boolean {
  return typeof value?.name === 'string' && /^\w+$/.test(value.name) && typeof value.code_base64 === 'string';
}

function readHead(frame: Frame): BackupHead {
  const head = readDocument<BackupHead>(frame, ['cluster', 'keyspaces', 'taken_at_ms']);
  const { access, functions = [] } = head;
  if (!Array.isArray(functions) || !functions.every(isLibrary)) throw damaged('has unreadable libraries', frame.offset);
  if (access === undefined) return head;
  try {
    return { ...head, access: { ...access, ...checkedUsers(access.users, access.tokens) } };
  } catch (error) {
    throw damaged(`has unreadable users (${toKvorumError(error).message})`, frame.offset);
  }
}

/** Checks that a keyspace has each partition once, which a concurrent split or manual editing would break. */
function checkParts(keyspace: string, parts: readonly PartSummary[]): void {
  const own = parts.filter((part) => part.keyspace === keyspace);
  const isWhole = own.every(({ partition, partitions }, at) => partition === at && partitions === own.length);
  if (own.length === 0 || !isWhole) throw damaged(`does not have each partition of keyspace ${keyspace} once`);
}

function checkMagic(start: Buffer): void {
  const found = start.toString('latin1', 0, MAGIC.length);
  if (/^KVORUM-BACKUP [1-5]\n$/.test(found)) return; // Each format includes the lower ones.
  const format = /^KVORUM-BACKUP (\S+)/.exec(found)?.[1];
  if (format === undefined || found.length < MAGIC.length)
    throw damaged('is not a Kvorum backup file: its header is missing');
  throw damaged(`has format ${format}, which a later version of Kvorum reads; this one reads formats 1 to 5`);
}
