/**
 * The payload of FUNCTION DUMP and FUNCTION RESTORE, in Redis' RDB format.
 *
 *   (opcode:u8  code:string)*  RDB version:u16  CRC-64 of all that precedes it
 */
import { LIMITS } from '../base/limits.js';
import type { Meter } from '../kv/collections/meter.js';
import { DecodeError } from '../kv/decode-error.js';
import { checkedBody, withFooter } from './algorithms/dump.js';
import { RDB_VERSION } from './algorithms/rdb-values.js';
import { ElementTooLong, RdbReader, RdbWriter } from './algorithms/rdb.js';
import { OVER_LIMITS } from './libraries.js';
import type { ErrorReply } from './replies.js';

const LIBRARY = 245;
/** The opcode that the release candidates of Redis 7.0 wrote. */
const PRERELEASE_LIBRARY = 246;

const CORRUPT: ErrorReply = { error: 'ERR DUMP payload version or checksum are wrong' };

/** Writes the RDB version of Redis 7.0, which every server with functions reads. */
export function encodeLibraries(sources: readonly Uint8Array[], meter: Meter): Uint8Array {
  const writer = new RdbWriter();
  for (const source of sources) {
    writer.byte(LIBRARY);
    writer.string(source);
  }
  return withFooter(writer, RDB_VERSION.redis70, meter);
}

/** Returns the code of each library. Any version is accepted: another layout of libraries would have another opcode. */
export function decodeLibraries(payload: Uint8Array, meter: Meter): readonly Uint8Array[] | ErrorReply {
  const body = checkedBody(payload, meter);
  if (body === null) return CORRUPT;
  try {
    return readSources(new RdbReader(body, { meter, elementBytesMax: LIMITS.libraryBytes }));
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
