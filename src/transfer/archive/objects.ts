/** The envelope of an archive's objects (FORMAT.md). */
import { Buffer } from 'node:buffer';
import { crc32 } from 'node:zlib';
import { KvorumError } from '../../base/errors/error.js';
import { compressWell, uncompress } from '../../base/snappy/index.js';
import type { ArchiveTarget } from './target.js';
import { damagedObject, OBJECT_BYTES_MAX } from './unreadable.js';

/** Format 2 has the chains of leaderless partitions, which a reader of format 1 would take for logs with a leader. */
const VERSION = 2;
const MAGIC = Buffer.from(`KVORUM-ARCHIVE ${VERSION}\n`, 'latin1');
/** The checksum and the compression follow the magic. */
const HEADER_BYTES = MAGIC.length + 5;

/** The checksum begins with the name, so that an object in the place of another one counts as damaged. */
export function sealObject(name: string, parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  const packed = compressWell(content);
  const object = Buffer.concat([MAGIC, Buffer.of(0, 0, 0, 0, packed === null ? 0 : 1), packed ?? content]);
  object.writeUInt32LE(crc32(object.subarray(HEADER_BYTES - 1), crc32(name)), MAGIC.length);
  return object;
}

/** Runs a decoder on the content of an object. Its checksum is right, so an error means that another program has written it. */
export function decoded<Result>(target: Pick<ArchiveTarget, 'address'>, name: string, decode: () => Result): Result {
  try {
    return decode();
  } catch {
    throw damagedObject(target, name, 'is malformed');
  }
}

export function isIntact(name: string, object: Uint8Array): boolean {
  if (object.length < HEADER_BYTES) return false;
  const checksum = new DataView(object.buffer, object.byteOffset).getUint32(MAGIC.length, true);
  return checksum === crc32(object.subarray(HEADER_BYTES - 1), crc32(name));
}

/** Reads and checks an object. Rejects with `archive_damaged` if it is missing or damaged, and with the target's errors. */
export async function readObject(target: ArchiveTarget, name: string): Promise<Buffer> {
  const found = await target.get(name);
  if (found === null) throw damagedObject(target, name, 'is missing');
  const object = Buffer.from(found.buffer, found.byteOffset, found.length);
  const version = /^KVORUM-ARCHIVE (\d)\n/.exec(object.toString('latin1', 0, MAGIC.length))?.[1];
  if (!isIntact(name, object) || version === undefined) throw damagedObject(target, name, 'is damaged');
  if (Number(version) < 1 || Number(version) > VERSION) {
    const detail = `The object ${name} of ${target.address} has format ${version}, and this version reads up to ${VERSION}: upgrade the command`;
    throw new KvorumError('unsupported_operation', detail);
  }
  if (object[HEADER_BYTES - 1] === 0) return object.subarray(HEADER_BYTES);
  const content = decoded(target, name, () => uncompress(object.subarray(HEADER_BYTES), OBJECT_BYTES_MAX));
  return Buffer.from(content.buffer, content.byteOffset, content.length);
}
