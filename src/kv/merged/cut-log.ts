import type { Dot } from '../../base/dot.js';
import type { ByteReader } from '../byte-reader.js';
import type { ByteWriter } from '../byte-writer.js';
import type { Origins } from '../dotted/origins.js';
import type { LayerCodec } from '../layers.js';
import { markKey, parseMark } from '../marks.js';
import { decodeRecord } from '../records.js';
import type { KeyString } from '../types.js';
import { numberedOrigins, readBytes, writeBytes, type OriginCodec } from './fields.js';

/** The cuts (cuts.ts) of a removal that is not settled. A full sync needs them. */
export interface LoggedCuts extends Dot {
  readonly counter: number;
  /** The position of the effect in its command. */
  readonly index: number;
  readonly cuts: Uint8Array;
}

/** The records are ordered by counter, for their collection, and end with the key, for a split. */
export function cutLogKey(key: KeyString, { counter, index, origin }: LoggedCuts, origins: Origins): KeyString {
  return markKey(counter, markKey(origins.number(origin) * 2 ** 32 + index, key));
}

export function keyOfCuts(logKey: KeyString): KeyString {
  return parseMark(parseMark(logKey).key).key;
}

export function writeLoggedCuts(writer: ByteWriter, logged: LoggedCuts, origins: OriginCodec): void {
  origins.write(writer, logged.origin);
  for (const number of [logged.seq, logged.counter, logged.index]) writer.varint(number);
  writeBytes(writer, logged.cuts);
}

export function readLoggedCuts(reader: ByteReader, origins: OriginCodec): LoggedCuts {
  const origin = origins.read(reader);
  return { origin, seq: reader.varint(), counter: reader.varint(), index: reader.varint(), cuts: readBytes(reader) };
}

export function cutRecords(origins: Origins): LayerCodec<LoggedCuts> {
  const numbered = numberedOrigins(origins);
  return {
    prefix: 'c',
    prefixEnd: 'd',
    encode(logged, writer) {
      writeLoggedCuts(writer, logged, numbered);
      return writer.lend();
    },
    decode: (key, record) => decodeRecord({ key }, record, (reader) => readLoggedCuts(reader, numbered)),
  };
}
