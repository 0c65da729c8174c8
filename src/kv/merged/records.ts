/**
 * The checkpoint records of a merged state, beside those of the dotted state (../dotted/records.ts):
 *
 *   'a' 1 key             a straggler (stragglers.ts): varint counter | varint deadline | [value, unless it is a delete]
 *   'b' 1 key             0: the key may also have an item in the dotted state (overlaps.ts)
 *   'c' counter id key    the cuts of a removal (cut-log.ts)
 *   'd' time key          0: the first generation of the key expires at `time`, and another one later
 *   'e' time key          0: the key has data, the last of which expires at `time`
 *   'k' key               a key (key-codec.ts)
 *   'm' id ...            the records of unpacked collections and archives (../collections/elements.ts)
 *   't' counter key       0: the key is empty, and its latest write has `counter`
 */
import { DecodeError } from '../decode-error.js';
import type { Origins } from '../dotted/origins.js';
import type { LayerCodec } from '../layers.js';
import { marks } from '../marks.js';
import { decodeRecord } from '../records.js';
import type { Settled } from './effects.js';
import { numberedOrigins, readBytes, writeBytes } from './fields.js';
import { KeyCodec } from './key-codec.js';
import type { MergedKey } from './key.js';

/** The part of a checkpoint's meta that a group has once it has applied a merge batch. */
export interface MergedMeta {
  /** True once the group has applied a write of feature level 5. */
  readonly hasGenerations: boolean;
  /** The number of keys with a value, expired ones included. */
  readonly size: number;
  /** The number and the approximate size of the empty keys and the logged cuts. */
  readonly tombstones: number;
  readonly tombstoneBytes: number;
  readonly settled: Settled;
  /** The ids of deleted collections whose records a full sync of 0.5 was still reading. */
  readonly orphans: readonly number[];
}

/** A plain put, or with a null value a plain delete, of a key that has merged state. */
export interface Straggler {
  readonly counter: number;
  readonly deadlineMs: number;
  readonly value: Uint8Array | null;
}

export const STRAGGLERS: LayerCodec<Straggler> = {
  prefix: 'a',
  prefixEnd: 'b',
  encode({ counter, deadlineMs, value }, writer) {
    writer.varint(counter);
    writer.varint(deadlineMs);
    if (value !== null) writeBytes(writer, value);
    return writer.lend();
  },
  decode: (key, record) =>
    decodeRecord({ key }, record, (reader) => ({
      counter: reader.varint(),
      deadlineMs: reader.varint(),
      value: reader.done ? null : readBytes(reader),
    })),
};

export const OVERLAPPING_KEYS = marks('b', 'c');
export const PARTLY_EXPIRING_KEYS = marks('d', 'e');
export const EXPIRING_KEYS = marks('e', 'f');
export const EMPTY_KEYS = marks('t', 'u');

export function keyRecords(origins: Origins): LayerCodec<MergedKey> {
  const codec = new KeyCodec(numberedOrigins(origins));
  return {
    prefix: 'k',
    prefixEnd: 'l',
    encode(key, writer) {
      codec.writeKey(writer, key);
      return writer.lend();
    },
    decode: (key, record) =>
      decodeRecord({ key }, record, (reader) => {
        const decoded = codec.readKey(reader);
        if (!reader.done) throw new DecodeError('trailing bytes after a key');
        return decoded;
      }),
  };
}
