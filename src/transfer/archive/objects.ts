/** The names of an archive's objects, and the envelope that each of them has (FORMAT.md). */
import { Buffer } from 'node:buffer';
import { crc32 } from 'node:zlib';
import { KvorumError } from '../../base/errors/error.js';
import { compressWell, uncompress } from '../../base/snappy/index.js';
import type { ArchiveTarget } from './target.js';

const VERSION = 1;
const MAGIC = Buffer.from(`KVORUM-ARCHIVE ${VERSION}\n`, 'latin1');
/** The checksum and the compression follow the magic. */
const HEADER_BYTES = MAGIC.length + 5;
/** Above any object that an archiver writes, and a bound on what a wrong length can allocate. */
const CONTENT_BYTES_MAX = 1024 * 1024 * 1024;
const SEQUENCE_DIGITS = 12;

export const SEGMENTS = 'log/';
export const BLOBS = 'data/';
const OWN_NAME = /^(?:log\/(\d{12})-([0-9a-z]{1,32})|data\/(\d{12})-([0-9a-z]{1,32})-\d+\.\d+)$/;

/** The segment that an object is, or that was due when its blob was begun, and the archiver that has written it. */
export interface Origin {
  readonly sequence: number;
  readonly writer: string;
}

function stemOf({ sequence, writer }: Origin): string {
  return `${String(sequence).padStart(SEQUENCE_DIGITS, '0')}-${writer}`;
}

export function segmentName(origin: Origin): string {
  return SEGMENTS + stemOf(origin);
}

/** `number` counts the blobs of one writer. */
export function blobName(origin: Origin, number: number): string {
  return `${BLOBS}${stemOf(origin)}-${number}`;
}

/** Parses the name of an object; null if no archiver has written it. */
export function originOf(name: string): Origin | null {
  const [, ofSegment, bySegment, ofBlob, byBlob] = OWN_NAME.exec(name) ?? [];
  const writer = bySegment ?? byBlob;
  return writer === undefined ? null : { sequence: Number(ofSegment ?? ofBlob), writer };
}

/** The checksum begins with the name, so that an object in the place of another one counts as damaged. */
export function sealObject(name: string, parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  const packed = compressWell(content);
  const object = Buffer.concat([MAGIC, Buffer.of(0, 0, 0, 0, packed === null ? 0 : 1), packed ?? content]);
  object.writeUInt32LE(crc32(object.subarray(HEADER_BYTES - 1), crc32(name)), MAGIC.length);
  return object;
}

/** `what` continues the sentence "The object … of the archive". */
export function damagedObject({ address }: Pick<ArchiveTarget, 'address'>, name: string, what: string): KvorumError {
  return new KvorumError('archive_damaged', `The object ${name} of ${address} ${what}`, { extra: { object: name } });
}

/** Reads and checks an object. Rejects with `archive_damaged` if it is missing or damaged, and with the target's errors. */
export async function readObject(target: ArchiveTarget, name: string): Promise<Buffer> {
  const found = await target.get(name);
  if (found === null) throw damagedObject(target, name, 'is missing');
  const object = Buffer.from(found.buffer, found.byteOffset, found.length);
  const isIntact =
    object.length >= HEADER_BYTES &&
    object.readUInt32LE(MAGIC.length) === crc32(object.subarray(HEADER_BYTES - 1), crc32(name));
  const version = /^KVORUM-ARCHIVE (\d)\n/.exec(object.toString('latin1', 0, MAGIC.length))?.[1];
  if (!isIntact || version === undefined) throw damagedObject(target, name, 'is damaged');
  if (Number(version) !== VERSION) {
    const detail = `The object ${name} of ${target.address} has format ${version}, and this version reads ${VERSION}: upgrade the command`;
    throw new KvorumError('unsupported_operation', detail);
  }
  if (object[HEADER_BYTES - 1] === 0) return object.subarray(HEADER_BYTES);
  const content = uncompress(object.subarray(HEADER_BYTES), CONTENT_BYTES_MAX);
  return Buffer.from(content.buffer, content.byteOffset, content.length);
}
