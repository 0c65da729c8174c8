import { latin1Slice } from '../../native-like/bytes/index.js';
import type { OriginId } from '../base/brand.js';
import { LIMITS } from '../base/limits.js';
import type {
  FullSyncItems,
  GossipAck,
  GossipDelta,
  GossipDigest,
  OriginCounter,
  OriginState,
  VersionAnswer,
  VersionProbe,
} from '../engines/leaderless/messages.js';
import type { Dot, WireBatch } from '../engines/leaderless/types.js';
import type { ClientMessage, Published } from '../engines/messages.js';
import { EMPTY, type Frame } from './frame.js';
import { readScalars } from './log-decode.js';
import { FRAME_ENTRIES_MAX, HASH_BYTES_MAX, ORIGIN_BYTES_MAX } from './protocol.js';
import { FieldReader, LENGTH_DELIMITED, VARINT } from './varint.js';
import { WireError } from './wire-error.js';

// Frequent messages of leaderless groups; frequent-encode.ts writes them. Each function reads the message [reader.at, reader.end).

const ORIGIN = /^[\x21-\x7e]+~[\x21-\x7d]+$/;

/** Validates an origin id, `<replica>~<writer id>`. Throws WireError. */
export function checkedOrigin(text: string): OriginId {
  if (!ORIGIN.test(text)) throw new WireError('protocol_violation', 'not an origin');
  return text as OriginId;
}

/** Throws WireError if a version vector lists an origin twice, which would make its position ambiguous. */
export function checkDistinct(list: readonly { readonly origin: string }[]): void {
  if (new Set(list.map(({ origin }) => origin)).size !== list.length) {
    throw new WireError('protocol_violation', 'an origin comes twice in a vector');
  }
}

function readOrigin(frame: Frame, reader: FieldReader): OriginId {
  const length = reader.length();
  if (length > ORIGIN_BYTES_MAX) throw new WireError('out_of_range', `an origin of ${length} bytes`);
  const text = latin1Slice(reader.buffer, reader.at, reader.at + length);
  reader.at += length;
  frame.origins ??= new Map();
  const known = frame.origins.get(text);
  if (known !== undefined) return known;
  const origin = checkedOrigin(text);
  frame.origins.set(text, origin);
  return origin;
}

/** A nested message: an origin (field 1), and up to three numbers or two and bytes. */
interface Row {
  readonly origin: OriginId;
  readonly second: number;
  readonly third: number;
  readonly fourth: number;
  readonly bytes: Uint8Array;
}

function readRow(frame: Frame, reader: FieldReader): Row {
  const { end } = reader;
  const length = reader.length();
  reader.end = reader.at + length;
  let origin: OriginId | null = null;
  let second = 0;
  let third = 0;
  let fourth = 0;
  let bytes: Uint8Array = EMPTY;
  while (reader.at < reader.end) {
    const tag = reader.tag();
    if (tag === ((1 << 3) | LENGTH_DELIMITED)) origin = readOrigin(frame, reader);
    else if (tag === 2 << 3) second = reader.varint();
    else if (tag === 3 << 3) third = reader.varint();
    else if (tag === 4 << 3) fourth = reader.varint();
    else if (tag === ((4 << 3) | LENGTH_DELIMITED)) bytes = reader.bytes();
    else reader.skip(tag & 7);
  }
  reader.end = end;
  return { origin: origin ?? checkedOrigin(''), second, third, fourth, bytes };
}

function readDot(frame: Frame, reader: FieldReader): Dot {
  const { origin, second: seq } = readRow(frame, reader);
  return { origin, seq };
}

export function readGossipDigest(frame: Frame, reader: FieldReader): GossipDigest {
  const numbers = Array.from({ length: 18 }, () => 0);
  const vector: OriginState[] = [];
  const watermarks: OriginCounter[] = [];
  const pull: Dot[] = [];
  const pending: OriginId[] = [];
  let origin: OriginId | null = null;
  let root: GossipDigest['root'] = null;
  while (reader.at < reader.end) {
    const tag = reader.tag();
    const field = tag >>> 3;
    if ((tag & 7) === VARINT && field < numbers.length) numbers[field] = reader.varint();
    else if (tag === ((1 << 3) | LENGTH_DELIMITED)) origin = readOrigin(frame, reader);
    else if (tag === ((4 << 3) | LENGTH_DELIMITED)) {
      frame.add(vector.length, LIMITS.origins, 'origins');
      const { origin, second: seq, third: boot, fourth: first } = readRow(frame, reader);
      vector.push({ origin, seq, boot, first });
    } else if (tag === ((6 << 3) | LENGTH_DELIMITED)) {
      frame.add(watermarks.length, LIMITS.origins, 'watermarks');
      const { origin, second: counter } = readRow(frame, reader);
      watermarks.push({ origin, counter });
    } else if (tag === ((9 << 3) | LENGTH_DELIMITED)) root = readRoot(reader);
    else if (tag === ((11 << 3) | LENGTH_DELIMITED)) {
      frame.add(pull.length, LIMITS.origins, 'positions');
      pull.push(readDot(frame, reader));
    } else if (tag === ((14 << 3) | LENGTH_DELIMITED)) {
      frame.add(pending.length, LIMITS.origins, 'origins');
      pending.push(readOrigin(frame, reader));
    } else reader.skip(tag & 7);
  }
  const { from, to } = frame.route;
  // The origin of a digest belongs to its sender (peer.proto).
  if (origin === null || !origin.startsWith(`${from}~`) || origin.lastIndexOf('~') !== from.length) {
    throw new WireError('protocol_violation', `${from} does not write as ${origin ?? 'any origin'}`);
  }
  for (const list of [vector, watermarks, pull]) checkDistinct(list);
  const at = (field: number): number => numbers[field] as number;
  return {
    type: 'gossipDigest',
    from,
    to,
    origin,
    boot: at(2),
    respond: at(3) !== 0,
    vector,
    counter: at(5),
    watermarks,
    creditBytes: at(7),
    syncing: at(8) !== 0,
    root,
    clock: at(10),
    pull,
    round: at(12),
    answers: at(13),
    pending,
    ...(at(15) === 0 ? {} : { wallMs: at(15) }),
    ...(at(16) === 0 ? {} : { timeMs: at(16) }),
    ...(at(17) === 0 ? {} : { membersHash: at(17) }),
  };
}

function readRoot(reader: FieldReader): NonNullable<GossipDigest['root']> {
  const { end } = reader;
  const length = reader.length();
  reader.end = reader.at + length;
  let hash = '';
  let collectedTo = 0;
  while (reader.at < reader.end) {
    const tag = reader.tag();
    if (tag === ((1 << 3) | LENGTH_DELIMITED)) {
      const bytes = reader.length();
      if (bytes > HASH_BYTES_MAX) throw new WireError('out_of_range', `a hash of ${bytes} bytes`);
      hash = latin1Slice(reader.buffer, reader.at, reader.at + bytes);
      reader.at += bytes;
    } else if (tag === 2 << 3) collectedTo = reader.varint();
    else reader.skip(tag & 7);
  }
  reader.end = end;
  if (hash === '') throw new WireError('out_of_range', 'a hash of 0 bytes');
  return { hash, collectedTo };
}

export function readGossipDelta(frame: Frame, messageReader: FieldReader): GossipDelta {
  let reader = messageReader;
  let more = 0;
  const batches: WireBatch[] = [];
  while (reader.at < reader.end) {
    const startsAt = reader.at;
    const tag = reader.tag();
    if (tag === ((1 << 3) | LENGTH_DELIMITED)) {
      if (batches.length === 0) {
        // One copy for all batches: between their bytes lie only origins and numbers.
        reader = new FieldReader(frame.keep(startsAt, reader.end));
        reader.tag();
      }
      frame.add(batches.length, LIMITS.deltaBatches, 'batches');
      const { origin, second: seq, third: boot, bytes: encoded } = readRow(frame, reader);
      if (seq === 0 || boot === 0 || encoded.length === 0) {
        throw new WireError('protocol_violation', 'a batch without a position, a boot or bytes');
      }
      batches.push({ origin, seq, boot, encoded });
    } else if (tag === 2 << 3) more = reader.varint();
    else reader.skip(tag & 7);
  }
  const { from, to } = frame.route;
  return { type: 'gossipDelta', from, to, batches, more: more !== 0 };
}

export function readGossipAck(frame: Frame, reader: FieldReader): GossipAck {
  const { from, to } = frame.route;
  return { type: 'gossipAck', from, to, positions: readDots(frame, reader) };
}

/** Reads the repeated dots in field 1. */
function readDots(frame: Frame, reader: FieldReader): readonly Dot[] {
  const dots: Dot[] = [];
  while (reader.at < reader.end) {
    const tag = reader.tag();
    if (tag === ((1 << 3) | LENGTH_DELIMITED)) {
      frame.add(dots.length, FRAME_ENTRIES_MAX, 'positions');
      dots.push(readDot(frame, reader));
    } else reader.skip(tag & 7);
  }
  return dots;
}

export function readClientMessage(
  frame: Frame,
  reader: FieldReader,
  type: (ClientMessage | Published)['type'],
): ClientMessage | Published {
  const { numbers, payload: body } = readScalars(frame, reader, 2);
  const { from, to } = frame.route;
  return { type, from, to, id: numbers[1] as number, body };
}

export function readFullSyncItems(frame: Frame, reader: FieldReader): FullSyncItems {
  const { numbers, payload: items } = readScalars(frame, reader, 3);
  const { from, to } = frame.route;
  return { type: 'fullSyncItems', from, to, id: numbers[1] as number, position: numbers[2] as number, items };
}

export function readVersionProbe(frame: Frame, reader: FieldReader): VersionProbe {
  const keys: string[] = [];
  let id = 0;
  while (reader.at < reader.end) {
    const tag = reader.tag();
    if (tag === ((2 << 3) | LENGTH_DELIMITED)) {
      frame.add(keys.length, LIMITS.probeKeys, 'keys');
      const length = reader.length();
      if (length > LIMITS.keyBytesCeiling) throw new WireError('out_of_range', `a key of ${length} bytes`);
      keys.push(latin1Slice(reader.buffer, reader.at, reader.at + length));
      reader.at += length;
    } else if (tag === 1 << 3) id = reader.varint();
    else reader.skip(tag & 7);
  }
  const { from, to } = frame.route;
  return { type: 'versionProbe', from, to, id, keys };
}

export function readVersionAnswer(frame: Frame, reader: FieldReader): VersionAnswer {
  const versions: (readonly Dot[])[] = [];
  let id = 0;
  while (reader.at < reader.end) {
    const tag = reader.tag();
    if (tag === ((2 << 3) | LENGTH_DELIMITED)) {
      frame.add(versions.length, LIMITS.probeKeys, 'keys');
      const { end } = reader;
      const length = reader.length();
      reader.end = reader.at + length;
      versions.push(readDots(frame, reader));
      reader.end = end;
    } else if (tag === 1 << 3) id = reader.varint();
    else reader.skip(tag & 7);
  }
  const { from, to } = frame.route;
  return { type: 'versionAnswer', from, to, id, versions };
}
