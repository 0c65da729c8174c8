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
/** Number of key bytes that an error message shows, in hex. */
const SHOWN_KEY_CHARS = 32;

/** Verifies a record and returns its value, a view unless compressed. Throws checkpoint_corrupt with file and key. */
export function openRecord(path: string, key: string, record: Buffer): Buffer {
  if (record.length < CRC_BYTES) throw damaged(path, key, 'is too short');
  const value = record.subarray(CRC_BYTES);
  // The CRC covers the key as UTF-8, in which bytes above 0x7f count as two.
  const sum = crc32(value, crc32(key));
  const stored = record.readUInt32LE(0);
  if (stored === sum) return value;
  if (stored !== ~sum >>> 0) throw damaged(path, key, 'has a wrong checksum');
  return unpacked(path, key, value);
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

export function damaged(path: string, key: string, what: string): KvorumError {
  const hex = Buffer.from(key.slice(0, SHOWN_KEY_CHARS), 'latin1').toString('hex');
  const shown = key.length > SHOWN_KEY_CHARS ? `${hex}… (${key.length} bytes)` : hex;
  return new KvorumError('checkpoint_corrupt', `${path}: the record of key 0x${shown} ${what}`);
}
