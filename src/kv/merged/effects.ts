/**
 * The payload of a merge batch:
 *
 *   byte 0x07 | body, which may be compressed (compressed-batch.ts)
 *   body      byte format | commands: [byte AUTHOR, author: if it differs from the previous one, from feature level 9] effects, byte END
 *   effect    [byte KEY, key: if it differs from the previous one] | [byte GENERATION, id: likewise, at first generation 0] |
 *             byte code | its fields, in the order of `Effect`
 *
 * No protobuf message begins with 0x07, so older versions refuse the batch. Format 1 is that of feature level 4, and has only
 * generation 0. In an id, an empty origin and the seq 0 stand for those of the batch.
 */
import { latin1Slice } from '../../../native-like/bytes/index.js';
import { unreachable } from '../../base/assert.js';
import type { Author } from '../../base/author.js';
import type { OriginId } from '../../base/brand.js';
import type { Dot } from '../../base/dot.js';
import { ByteReader } from '../byte-reader.js';
import { ByteWriter } from '../byte-writer.js';
import { uncompressBatch } from '../compressed-batch.js';
import { DecodeError } from '../decode-error.js';
import { readOrigin } from '../dotted/origins.js';
import { GENERATIONS_LEVEL, MERGE_LEVEL } from '../feature-level.js';
import { REGISTERS, type RegisterRaise } from '../hyperloglog.js';
import type { KeyEvent, KeyString } from '../types.js';
import { readAmount, writeAmount } from './amount.js';
import { checkCuts } from './cuts.js';
import { checkValue, readBytes, readElementType, readList, readName, readPart, writeBytes, writePart, writeText, type OriginCodec } from './fields.js'; // prettier-ignore
import { PARTS, type ElementType, type Part, type RegisterPart } from './generation.js';
import { GENERATION_0, isSameId, readId, writeId, type GenerationId } from './generation-id.js';
import { COMPARISONS, type Comparison, type Increment } from './register.js';
import { checkSketch } from './sketches.js';

/** The bit of a type in the `scope` of a clear. */
export function scopeOf(part: Part): number {
  return 1 << PARTS.indexOf(part);
}

export const DEADLINES = 1 << PARTS.length;
export const ALL_VALUES = DEADLINES - 1;
export const EVERYTHING = ALL_VALUES | DEADLINES;
/** Marks the settler's clear of an expired generation, which changes nothing for a watch. */
export const RECLAIMED = DEADLINES << 1;

/** An effect on one generation. The `deadlineMs` of an addition is the one that it has seen; 0 is none. */
export type GenerationEffect = Readonly<
  { key: KeyString; generation: GenerationId } &
    /** The reader sets `lapses` for a clear of feature level 4. */
    (
      | { kind: 'clear'; scope: number; lapses?: boolean }
      /** Removes what a lapsed deadline hides: the string and the deadlines up to `untilMs`, and the shares of `origins`. */
      | { kind: 'lapse'; untilMs: number; origins: readonly OriginId[] }
      | { kind: 'set'; deadlineMs: number; keepsDeadline: boolean; value: Uint8Array }
      /** Takes over the value of an item from before a switch. */
      | { kind: 'adopt'; deadlineMs: number; ranksAfter: number; value: Uint8Array }
      | { kind: 'load'; load: number; next: number }
      | { kind: 'expire'; deadlineMs: number }
      | {
          kind: 'assign';
          deadlineMs: number;
          part: ElementType;
          member: Uint8Array;
          value: Uint8Array;
          comparison?: Comparison | undefined;
        }
      | { kind: 'remove'; part: ElementType; member: Uint8Array }
      | ({ kind: 'increment'; deadlineMs: number; part: RegisterPart; member: Uint8Array } & Increment)
      | { kind: 'sketch'; deadlineMs: number; value: Uint8Array }
      | { kind: 'raise'; deadlineMs: number; isDense: boolean; raises: readonly RegisterRaise[] }
    )
>;

export type KeyEffect =
  | GenerationEffect
  /** Follows the effect that has removed the shares. */
  | { readonly kind: 'cut'; readonly key: KeyString; readonly cuts: Uint8Array }
  /** The DEL of a string, which also beats earlier concurrent SETs. */
  | { readonly kind: 'unset'; readonly key: KeyString }
  /** Restates a plain delete: an `unset` that ranks just after that delete. */
  | { readonly kind: 'revoke'; readonly key: KeyString; readonly ranksAfter: number }
  /** No `expired` event is owed for the deadlines up to `untilMs`. */
  | { readonly kind: 'announce'; readonly key: KeyString; readonly untilMs: number };

export interface Settled {
  /** All writes that are concurrent with one up to this Lamport counter have been applied. */
  readonly counter: number;
  /** Retired origins whose writes every later write has seen. */
  readonly origins: readonly OriginId[];
}

export type Effect =
  | KeyEffect
  /** Deletes the item that the key has from before the keyspace was switched. */
  | { readonly kind: 'dropItem'; readonly key: KeyString }
  | { readonly kind: 'event'; readonly key: KeyString; readonly event: KeyEvent }
  | ({ readonly kind: 'settle' } & Settled);

const MARKER = 0x07;
const FORMAT = 1;
const GENERATIONS_FORMAT = 2;
const END = 0;
const KEY = 1;
const GENERATION = 17;
const AUTHOR = 23;
const CODE = { clear: 2, cut: 3, set: 4, unset: 5, expire: 6, assign: 7, remove: 8, increment: 9, sketch: 10, raise: 11, dropItem: 12, event: 13, settle: 14, adopt: 15, lapse: 16, announce: 18, revoke: 19, load: 20 } as const; // prettier-ignore
/** The codes of an `assign` with a comparison. That of NX is written from feature level 10. */
const COMPARING = { gt: 21, lt: 22, nx: 24 } as const;
/** A register of a HyperLogLog has six bits. */
const RANKS = 64;

export function isMergeBatch(payload: Uint8Array): boolean {
  return payload[0] === MARKER;
}

/** The feature level that a valid batch of either kind needs. */
export function levelOfBatch(payload: Uint8Array): number {
  if (!isMergeBatch(payload)) return 0;
  return new EffectReader(payload).hasGenerations ? GENERATIONS_LEVEL : MERGE_LEVEL;
}

function originsOfBatch(own: OriginId): OriginCodec {
  return {
    write: (writer, origin) => writeText(writer, origin === own ? '' : origin),
    read(reader) {
      if (reader.source[reader.at] !== 0) return readOrigin(reader);
      reader.byte();
      return own;
    },
  };
}

/** The part of a batch of either kind that may be compressed. */
export function bodyOf(payload: Uint8Array): Uint8Array {
  return isMergeBatch(payload) ? payload.subarray(1) : payload;
}

export class EffectWriter {
  readonly #writer = new ByteWriter();
  #key = '';
  #generation = GENERATION_0;
  #author: Author | undefined;
  #format = FORMAT;
  #origins = originsOfBatch(GENERATION_0.origin);

  /** Precedes the first command of a batch. */
  begin(origin: OriginId, hasGenerations: boolean): void {
    this.#format = hasGenerations ? GENERATIONS_FORMAT : FORMAT;
    this.#origins = originsOfBatch(origin);
  }

  get bytes(): number {
    return this.#writer.at;
  }

  addCommand(effects: readonly Effect[], author?: Author): void {
    const writer = this.#writer;
    if (writer.at === 0) writer.byte(this.#format);
    if (author !== this.#author) {
      writer.byte(AUTHOR);
      writeText(writer, (this.#author = author) ?? '');
    }
    for (const effect of effects) {
      if (effect.kind !== 'settle' && effect.key !== this.#key) {
        writer.byte(KEY);
        writeText(writer, (this.#key = effect.key));
      }
      if ('generation' in effect && !isSameId(effect.generation, this.#generation)) {
        writer.byte(GENERATION);
        writeId(writer, (this.#generation = effect.generation), this.#origins);
      }
      writeEffect(writer, effect);
    }
    writer.byte(END);
  }

  /** Returns the payload, and empties the writer. `pack` may compress the body. */
  take(pack: (body: Uint8Array) => Uint8Array = (body) => body): Uint8Array {
    this.#key = '';
    this.#author = undefined;
    this.#generation = GENERATION_0;
    let payload = this.#writer.take(1);
    const packed = pack(payload.subarray(1));
    if (packed.buffer !== payload.buffer) (payload = new Uint8Array(1 + packed.length)).set(packed, 1);
    payload[0] = MARKER;
    return payload;
  }
}

function writeEffect(writer: ByteWriter, effect: Effect): void {
  writer.byte(effect.kind === 'assign' && effect.comparison ? COMPARING[effect.comparison] : CODE[effect.kind]);
  if ('deadlineMs' in effect) writer.varint(effect.deadlineMs);
  if ('member' in effect) {
    writePart(writer, effect.part);
    writeBytes(writer, effect.member);
  }
  switch (effect.kind) {
    case 'clear':
      return writer.byte(effect.scope);
    case 'lapse':
      writer.varint(effect.untilMs);
      return writeOrigins(writer, effect.origins);
    case 'announce':
      return writer.varint(effect.untilMs);
    case 'load':
      writer.varint(effect.load);
      return writer.varint(effect.next);
    case 'revoke':
      return writer.varint(effect.ranksAfter);
    case 'cut':
      return writeBytes(writer, effect.cuts);
    case 'set':
      writer.byte(Number(effect.keepsDeadline));
      return writeBytes(writer, effect.value);
    case 'adopt':
      writer.varint(effect.ranksAfter);
      return writeBytes(writer, effect.value);
    case 'assign':
    case 'sketch':
      return writeBytes(writer, effect.value);
    case 'increment':
      writeAmount(writer, effect.amount);
      writer.varint(effect.previous?.seq ?? 0);
      return effect.previous === null ? undefined : writeAmount(writer, effect.previous.amount);
    case 'raise':
      writer.head(Number(effect.isDense), effect.raises.length);
      return effect.raises.forEach(([index, rank]) => writer.varint(index * RANKS + rank));
    case 'event':
      writer.byte(effect.event.type.charCodeAt(0));
      return writeText(writer, effect.event.name);
    case 'settle':
      return writeSettled(writer, effect);
    case 'unset':
    case 'expire':
    case 'remove':
    case 'dropItem':
      return undefined;
    default:
      return unreachable(effect);
  }
}

export function writeSettled(writer: ByteWriter, { counter, origins }: Settled): void {
  writer.varint(counter);
  writeOrigins(writer, origins);
}

function writeOrigins(writer: ByteWriter, origins: readonly OriginId[]): void {
  writer.varint(origins.length);
  for (const origin of origins) writeText(writer, origin);
}

export function readSettled(reader: ByteReader): Settled {
  return { counter: reader.varint(), origins: readList(reader, () => readOrigin(reader)) };
}

/** Reads a merge batch. Values are views of it. Throws DecodeError. */
export class EffectReader {
  readonly hasGenerations: boolean;
  /** The author of the command that `next` has last read from. */
  author: Author | undefined;
  readonly #reader: ByteReader;
  readonly #seq: number;
  readonly #origins: OriginCodec;
  #key = '';
  #generation = GENERATION_0;

  /** The ids of generations are complete only with the batch's `dot`. */
  constructor(payload: Uint8Array, dot: Dot = GENERATION_0) {
    this.#reader = new ByteReader(uncompressBatch(bodyOf(payload)));
    this.#seq = dot.seq;
    this.#origins = originsOfBatch(dot.origin);
    const format = this.#reader.byte();
    this.hasGenerations = format === GENERATIONS_FORMAT;
    if (format !== FORMAT && !this.hasGenerations) throw new DecodeError('an unknown format of a merge batch');
  }

  /** True after the last command. */
  get done(): boolean {
    return this.#reader.done;
  }

  /** The next effect; null at the end of each command. */
  next(): Effect | null {
    const reader = this.#reader;
    let code = reader.byte();
    if (code === AUTHOR) {
      this.author = latin1Slice(reader.source, reader.take(reader.varint()), reader.at) || undefined;
      code = reader.byte();
    }
    if (code === END) return null;
    if (code === CODE.settle) return { kind: 'settle', ...readSettled(reader) };
    if (code === KEY) {
      this.#key = readName(reader);
      code = reader.byte();
    }
    if (this.#key === '') throw new DecodeError('an effect without a key');
    if (code === GENERATION && this.hasGenerations) {
      const id = readId(reader, this.#origins);
      this.#generation =
        id.seq > 0 || id === GENERATION_0 ? id : { origin: id.origin, seq: this.#seq, ordinal: id.ordinal };
      code = reader.byte();
    }
    const key = this.#key;
    const generation = this.#generation;
    if (code === CODE.clear)
      return { kind: 'clear', key, generation, scope: reader.byte(), lapses: !this.hasGenerations };
    if (code === CODE.announce && this.hasGenerations) return { kind: 'announce', key, untilMs: reader.varint() };
    if (code === CODE.revoke && this.hasGenerations) return { kind: 'revoke', key, ranksAfter: reader.varint() };
    if (code === CODE.load && this.hasGenerations)
      return { kind: 'load', key, generation, load: reader.varint(), next: reader.varint() };
    return readEffect(reader, code, key, generation);
  }
}

function readEffect(reader: ByteReader, code: number, key: KeyString, generation: GenerationId): Effect {
  switch (code) {
    case CODE.lapse:
      return {
        kind: 'lapse',
        key,
        generation,
        untilMs: reader.varint(),
        origins: readList(reader, () => readOrigin(reader)),
      };
    case CODE.cut:
      return { kind: 'cut', key, cuts: readBytes(reader) };
    case CODE.unset:
      return { kind: 'unset', key };
    case CODE.remove:
      return { kind: 'remove', key, generation, part: readElementType(reader), member: readBytes(reader) };
    case CODE.dropItem:
      return { kind: 'dropItem', key };
    case CODE.event:
      return { kind: 'event', key, event: { type: String.fromCharCode(reader.byte()), name: readName(reader) } };
    default:
      return readWithDeadline(reader, code, key, generation);
  }
}

function readWithDeadline(reader: ByteReader, code: number, key: KeyString, generation: GenerationId): Effect {
  const deadlineMs = reader.varint();
  switch (code) {
    case CODE.set:
      return { kind: 'set', key, generation, deadlineMs, keepsDeadline: reader.byte() === 1, value: readBytes(reader) };
    case CODE.adopt:
      return { kind: 'adopt', key, generation, deadlineMs, ranksAfter: reader.varint(), value: readBytes(reader) };
    case CODE.expire:
      return { kind: 'expire', key, generation, deadlineMs };
    case CODE.assign: {
      const part = readElementType(reader);
      return { kind: 'assign', key, generation, deadlineMs, part, member: readBytes(reader), value: readBytes(reader) };
    }
    case COMPARING.gt:
    case COMPARING.lt:
    case COMPARING.nx: {
      const part = readElementType(reader);
      if (part !== 'zset') throw new DecodeError('a comparison of values that are no scores');
      const [member, value] = [readBytes(reader), readBytes(reader)];
      const comparison = COMPARISONS.find((each) => COMPARING[each] === code);
      return { kind: 'assign', key, generation, deadlineMs, part, member, value, comparison };
    }
    case CODE.increment: {
      const part = readPart(reader);
      const member = readBytes(reader);
      const amount = readAmount(reader);
      const seq = reader.varint();
      const previous = seq === 0 ? null : { seq, amount: readAmount(reader) };
      return { kind: 'increment', key, generation, deadlineMs, part, member, amount, previous };
    }
    case CODE.sketch:
      return { kind: 'sketch', key, generation, deadlineMs, value: readBytes(reader) };
    case CODE.raise: {
      const isDense = reader.byte() === 1;
      return { kind: 'raise', key, generation, deadlineMs, isDense, raises: readList(reader, () => readRaise(reader)) };
    }
    default:
      throw new DecodeError('an unknown effect');
  }
}

function readRaise(reader: ByteReader): RegisterRaise {
  const raise = reader.varint();
  if (raise >= REGISTERS * RANKS) throw new DecodeError('a register beyond a HyperLogLog');
  return [Math.floor(raise / RANKS), raise % RANKS];
}

/** The effects of each command of a merge batch. Throws DecodeError. */
export function effectsOf(payload: Uint8Array, dot?: Dot): readonly (readonly Effect[])[] {
  const commands: Effect[][] = [];
  for (const reader = new EffectReader(payload, dot); !reader.done;) {
    const effects: Effect[] = [];
    for (let effect = reader.next(); effect !== null; effect = reader.next()) effects.push(effect);
    commands.push(effects);
  }
  return commands;
}

/** The number of commands in a merge batch. Throws DecodeError unless every member can apply it. */
export function checkMergeBatch(payload: Uint8Array): number {
  let commands = 0;
  for (const reader = new EffectReader(payload); !reader.done; commands++) {
    for (let effect = reader.next(); effect !== null; effect = reader.next()) {
      if (effect.kind === 'assign') checkValue(effect.part, effect.value);
      else if (effect.kind === 'sketch') checkSketch(effect.value);
      else if (effect.kind === 'cut') checkCuts(effect.cuts);
    }
  }
  return commands;
}
