import { crc32 } from 'node:zlib';
import { KvorumError } from '../../base/errors/error.js';
import { isError } from '../../base/errors/is-error.js';
import { LIMITS } from '../../base/limits.js';
import { uncompress } from '../../base/snappy/index.js';

/**
 * A checkpoint record is u32 crc (little endian) | value. LMDB has no checksums, so this detects damage (rule F1). The
 * CRC also covers the key, which catches a value filed under the wrong key. An inverted CRC marks a Snappy-compressed
 * value.
 */
const CRC_BYTES = 4;
/** Size of the shared encoding buffer; a larger record gets its own. */
const SCRATCH_BYTES = 64 * 1024;
/** Number of key bytes that an error message shows, in hex. */
const SHOWN_KEY_CHARS = 32;

/** Maximum size of key plus record for which the CRC is computed inline instead of by zlib. */
const SHORT_BYTES = 128;

/** Byte-wise lookup table for zlib's CRC-32 (RFC 1952 §8). */
const CRC_TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0);
  return crc;
});

const scratch = Buffer.alloc(SCRATCH_BYTES);

/** Encodes a record into a buffer that is valid until the next call. `isBlock` marks a compressed value. */
export function sealRecord(key: string, value: Uint8Array, isBlock = false): Buffer {
  const bytes = CRC_BYTES + value.length;
  const target = bytes <= SCRATCH_BYTES ? scratch : Buffer.allocUnsafeSlow(bytes);
  target.set(value, CRC_BYTES);
  const record = target.subarray(0, bytes);
  const sum = checksum(key, record, bytes);
  record.writeUInt32LE(isBlock ? inverted(sum) : sum, 0);
  return record;
}

/** Verifies a record and returns its value, a view unless compressed. Throws checkpoint_corrupt with file and key. */
export function openRecord(path: string, key: string, record: Buffer): Buffer {
  const isPlain = checkRecord(path, key, record, record.length);
  const value = record.subarray(CRC_BYTES);
  return isPlain ? value : unpacked(path, key, value);
}

/** Like `openRecord`, but copies the value out of the first `length` bytes of LMDB's shared read buffer. */
export function copyRecord(path: string, key: string, shared: Buffer, length: number): Uint8Array {
  const isPlain = checkRecord(path, key, shared, length);
  const value = Uint8Array.prototype.slice.call(shared, CRC_BYTES, length);
  return isPlain ? value : unpacked(path, key, value);
}

/** Verifies a record's CRC. Returns true for a plain value, false for a compressed one. */
function checkRecord(path: string, key: string, record: Buffer, length: number): boolean {
  if (length < CRC_BYTES) throw damaged(path, key, 'is too short');
  const sum = checksum(key, record, length);
  const stored = record.readUInt32LE(0);
  if (stored === sum) return true;
  if (stored !== inverted(sum)) throw damaged(path, key, 'has a wrong checksum');
  return false;
}

function unpacked(path: string, key: string, value: Uint8Array): Buffer {
  try {
    const { buffer, byteOffset, length } = uncompress(value, LIMITS.frameBytes);
    return Buffer.from(buffer, byteOffset, length);
  } catch (error) {
    if (!isError(error, RangeError)) throw error;
    throw damaged(path, key, `cannot be read: ${error.message}`);
  }
}

function inverted(sum: number): number {
  return ~sum >>> 0;
}

export function damaged(path: string, key: string, what: string): KvorumError {
  const hex = Buffer.from(key.slice(0, SHOWN_KEY_CHARS), 'latin1').toString('hex');
  const shown = key.length > SHOWN_KEY_CHARS ? `${hex}… (${key.length} bytes)` : hex;
  return new KvorumError('checkpoint_corrupt', `${path}: the record of key 0x${shown} ${what}`);
}

/**
 * CRC-32 over the key, as UTF-8, and the value. That key bytes above 0x7f count as two does no harm. Short records are
 * summed inline, because two zlib calls and a view cost four times as much as the computation.
 */
function checksum(key: string, record: Buffer, length: number): number {
  if (key.length + length > SHORT_BYTES) return crc32(record.subarray(CRC_BYTES, length), crc32(key));
  const table = CRC_TABLE;
  let crc = -1;
  for (let at = 0; at < key.length; at++) {
    const char = key.charCodeAt(at);
    if (char < 0x80) crc = (crc >>> 8) ^ (table[(crc ^ char) & 0xff] as number);
    else {
      crc = (crc >>> 8) ^ (table[(crc ^ (0xc0 | (char >> 6))) & 0xff] as number);
      crc = (crc >>> 8) ^ (table[(crc ^ (0x80 | (char & 0x3f))) & 0xff] as number);
    }
  }
  for (let at = CRC_BYTES; at < length; at++) {
    crc = (crc >>> 8) ^ (table[(crc ^ (record[at] as number)) & 0xff] as number);
  }
  return ~crc >>> 0;
}
