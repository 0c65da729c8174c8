import { crc32 } from '../../base/crc32.js';
import { assert } from '../../base/assert.js';
import { KvorumError } from '../../base/errors/error.js';
import { messageOf } from '../../base/errors/is-error.js';
import { DirectoryDamage } from '../damage.js';
import { readFileSync, type FileSystem } from '../file-system.js';
import {
  FORMAT_VERSION,
  NO_SALT,
  readRecordHeader,
  RECORD_BYTES_MAX,
  RECORD_HEADER_BYTES,
  RECORD_MAGIC_BYTES,
  type RecordHeader,
} from './format.js';
import { decodeUnit, type SegmentHeader, type Unit } from './unit-decoder.js';

/** A segment loaded into memory, with its header record verified. */
export interface Segment {
  readonly path: string;
  readonly bytes: Buffer;
  readonly header: SegmentHeader;
  /** Size of the segment's header record. */
  readonly headerBytes: number;
  /** CRC of the header record's payload, which salts the CRCs of all other records. */
  readonly salt: number;
}

export interface ReadRecord {
  readonly offset: number;
  readonly seq: number;
  readonly durableSeq: number;
  readonly payloadBytes: number;
  readonly payloadCrc: number;
  readonly unit: Unit;
}

/** The end of a segment's valid records: padding or damage. */
export interface SegmentTail {
  /** Offset of the first byte after the last valid record. */
  readonly offset: number;
  /** The sequence number expected at `offset`. */
  readonly seq: number;
  /** Description of the damage at `offset`; null if only zeros follow. */
  readonly damage: string | null;
}

/** Reads a segment and its header. A segment is named only after its header's fsync, so a bad header is never torn. */
export function readSegment(fs: FileSystem, path: string): Segment {
  const bytes = readFileSync(fs, path);
  const record = readRecord(bytes, 0, NO_SALT);
  if (typeof record === 'string') throw corrupt(path, 0, null, `the segment has no valid header: ${record}`);
  const { header, payload } = record;
  const unit = decode(payload, path, 0, header.seq);
  if (unit.header === null) throw corrupt(path, 0, header.seq, 'the first record is not a segment header');
  if (unit.header.formatVersion > FORMAT_VERSION) {
    throw new KvorumError(
      'data_dir_newer',
      `${path} has format ${unit.header.formatVersion}, written by Kvorum ${unit.header.createdBy}; this version reads up to ${FORMAT_VERSION}`,
    );
  }
  const headerBytes = RECORD_HEADER_BYTES + header.length;
  if (unit.header.firstSeq !== header.seq) throw corrupt(path, 0, header.seq, 'the header contradicts itself');
  return { path, bytes, header: unit.header, headerBytes, salt: header.payloadCrc };
}

/** Calls `visit` for each valid record after the header, in order, and returns where and why they end. */
export function scanSegment(segment: Segment, visit: (record: ReadRecord) => void): SegmentTail {
  const { bytes, path, salt } = segment;
  let offset = segment.headerBytes;
  let seq = segment.header.firstSeq + 1;
  for (;;) {
    if (isPadding(bytes, offset)) return { offset, seq, damage: null };
    const record = readRecord(bytes, offset, salt);
    if (typeof record === 'string') return { offset, seq, damage: record };
    const { header, payload } = record;
    if (header.seq !== seq) return { offset, seq, damage: `record ${header.seq} lies where ${seq} belongs` };
    const unit = decode(payload, path, offset, seq);
    if (unit.header !== null) throw corrupt(path, offset, seq, 'a segment header lies inside a segment');
    const { durableSeq, payloadCrc } = header;
    assert(durableSeq < seq, 'the durableSeq of a record is below its seq');
    visit({ offset, seq, durableSeq, payloadBytes: header.length, payloadCrc, unit });
    offset += RECORD_HEADER_BYTES + header.length;
    seq++;
  }
}

/**
 * Searches beyond a damaged record `seq` for proof that it was durable: an intact header whose durableSeq is at least
 * `seq`. Without one the damage lies in unsynced data, and is a torn tail (rules F2, W1).
 */
export function findProofOfDurability(segment: Segment, from: number, seq: number): number | null {
  const { bytes, salt } = segment;
  for (let at = bytes.indexOf(RECORD_MAGIC_BYTES, from); at !== -1; at = bytes.indexOf(RECORD_MAGIC_BYTES, at + 1)) {
    const header = readRecordHeader(bytes, at, salt);
    if (typeof header !== 'string' && header.seq > seq && header.durableSeq >= seq) return at;
  }
  return null;
}

/** True if only preallocated zeros, or nothing, follow offset `from`. */
function isPadding(bytes: Buffer, from: number): boolean {
  if (from >= bytes.length) return true;
  if (bytes[from] !== 0) return false;
  return from + 1 === bytes.length || bytes.subarray(from + 1).equals(bytes.subarray(from, bytes.length - 1));
}

export function corrupt(path: string, offset: number, seq: number | null, reason: string): KvorumError {
  const record = seq === null ? '' : ` (record ${seq})`;
  return new DirectoryDamage(
    'log_corrupt',
    `${path}: offset ${offset}${record}: ${reason}. Restore this file from a copy, ` +
      'or remove this replica from the cluster and add a new one with an empty data directory',
    { extra: { file: path, offset, seq } },
  );
}

function readRecord(bytes: Buffer, at: number, salt: number): { header: RecordHeader; payload: Buffer } | string {
  const header = readRecordHeader(bytes, at, salt);
  if (typeof header === 'string') return header;
  const from = at + RECORD_HEADER_BYTES;
  if (header.length > RECORD_BYTES_MAX) return 'the length is impossible';
  if (header.length > bytes.length - from) return 'the record runs past the end of the file';
  const payload = bytes.subarray(from, from + header.length);
  const crc = header.length === 0 ? header.headerCrc : crc32(payload, header.headerCrc);
  if (crc !== header.payloadCrc) return 'the payload checksum is wrong';
  return { header, payload };
}

function decode(payload: Buffer, path: string, offset: number, seq: number): Unit {
  try {
    return decodeUnit(payload);
  } catch (error) {
    // The checksum is valid, so an unknown version wrote this record: it is not damage.
    const reason = messageOf(error);
    const { code, extra, message } = corrupt(path, offset, seq, `the record cannot be understood: ${reason}`);
    throw new KvorumError(code, message, { ...(extra && { extra }) });
  }
}
