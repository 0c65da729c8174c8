/**
 * The payload of FUNCTION DUMP and FUNCTION RESTORE, in Redis' RDB format.
 *
 *   (opcode:u8  code:string)*  RDB version:u16  CRC-64 of all that precedes it
 */
import { LIMITS } from '../base/limits.js';
import type { Meter } from '../kv/collections/meter.js';
import { DecodeError } from '../kv/decode-error.js';
import { crc64 } from './algorithms/crc64.js';
import { ElementTooLong, RdbReader, RdbWriter } from './algorithms/rdb.js';
import { OVER_LIMITS } from './libraries.js';
import type { ErrorReply } from './replies.js';

const LIBRARY = 245;
/** The opcode that the release candidates of Redis 7.0 wrote. */
const PRERELEASE_LIBRARY = 246;
/** The RDB version of Redis 7.0, which every server with functions reads. */
const RDB_VERSION = 10;
const FOOTER_BYTES = 10;

const CORRUPT: ErrorReply = { error: 'ERR DUMP payload version or checksum are wrong' };

export function encodeLibraries(sources: readonly Uint8Array[], meter: Meter): Uint8Array {
  const writer = new RdbWriter();
  for (const source of sources) {
    writer.byte(LIBRARY);
    writer.string(source);
  }
  writer.littleEndian(RDB_VERSION, 2);
  writer.raw(crc64(writer.buffer.subarray(0, writer.at), meter));
  return writer.take();
}

/** Returns the code of each library. Any version is accepted: another layout of libraries would have another opcode. */
export function decodeLibraries(payload: Uint8Array, meter: Meter): readonly Uint8Array[] | ErrorReply {
  const end = payload.length - FOOTER_BYTES;
  if (end < 0 || crc64(payload.subarray(0, end + 2), meter).some((byte, at) => byte !== payload[end + 2 + at])) {
    return CORRUPT;
  }
  try {
    return readSources(new RdbReader(payload.subarray(0, end), { meter, elementBytesMax: LIMITS.libraryBytes }));
  } catch (error) {
    if (error instanceof ElementTooLong) return OVER_LIMITS;
    if (error instanceof DecodeError) return { error: 'ERR Failed loading library payload' };
    throw error;
  }
}

function readSources(reader: RdbReader): readonly Uint8Array[] | ErrorReply {
  const sources: Uint8Array[] = [];
  let bytesLeft: number = LIMITS.libraryBytes;
  while (reader.peek() !== undefined) {
    const opcode = reader.byte();
    if (opcode === PRERELEASE_LIBRARY) return { error: 'ERR Pre-GA function format not supported' };
    if (opcode !== LIBRARY) return { error: 'ERR given type is not a function' };
    const source = reader.string(bytesLeft);
    bytesLeft -= source.length;
    if (sources.push(source) > LIMITS.libraries) return OVER_LIMITS;
  }
  return sources;
}
