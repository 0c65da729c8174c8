/**
 * A piece of a full sync of a merged state: byte format 2, or 4 from feature level 5, and records with inline origins (fields.ts).
 *
 *   0 | settled (effects.ts)
 *   1 | key | logged cuts (cut-log.ts)
 *   2 | key | its state with generation 0 alone, and without collections (key-codec.ts)
 *   3 | byte type | member | register      of the last generation, which may be in an earlier piece
 *   4 | generation without collections     of the last key, by ascending id
 */
import type { OriginId } from '../../base/brand.js';
import { ByteWriter } from '../byte-writer.js';
import { DecodeError } from '../decode-error.js';
import { GENERATIONS_LEVEL, MERGE_LEVEL } from '../feature-level.js';
import { decodeRecord } from '../records.js';
import type { KeyString } from '../types.js';
import { generationsOf } from './archive.js';
import { MergedCollection, type MergedElements } from './collection.js';
import { readLoggedCuts, writeLoggedCuts, type LoggedCuts } from './cut-log.js';
import { checkCuts } from './cuts.js';
import { readSettled, writeSettled, type Settled } from './effects.js';
import { checkValue, InlineOrigins, readBytes, readElementType, readName, writeBytes, writePart, writeText } from './fields.js'; // prettier-ignore
import type { ElementType, Generation } from './generation.js';
import { compareIds, GENERATION_0, type GenerationId } from './generation-id.js';
import { KeyCodec, SHOWN } from './key-codec.js';
import { generation0Of, type MergedKey } from './key.js';
import type { Register } from './register.js';
import { checkSketch } from './sketches.js';
import { NONE } from './stamp.js';

/** The pieces of a dotted state have format 1. */
const FORMAT = 2;
const GENERATIONS_FORMAT = 4;
const RECORD = { settled: 0, cuts: 1, key: 2, element: 3, generation: 4 } as const;

export interface PieceSink {
  onSettled(settled: Settled): void;
  onCuts(key: KeyString, logged: LoggedCuts): void;
  onKey(key: KeyString, state: MergedKey): void;
  onGeneration(generation: Generation): void;
  onElement(type: ElementType, member: Uint8Array, register: Register): void;
}

export function isMergedPiece(piece: Uint8Array): boolean {
  return levelOfPiece(piece) > 0;
}

/** The feature level that a piece of either state needs. */
export function levelOfPiece(piece: Uint8Array): number {
  if (piece[0] === GENERATIONS_FORMAT) return GENERATIONS_LEVEL;
  return piece[0] === FORMAT ? MERGE_LEVEL : 0;
}

/** Passes a key with its generations and elements to the current `sink`, and yields between two records. */
export function* sendKey(
  sink: () => PieceSink,
  elements: MergedElements,
  key: KeyString,
  state: MergedKey,
): Generator<void> {
  sink().onKey(key, state);
  for (const generation of generationsOf(elements, key, state)) {
    if (generation.id !== GENERATION_0) {
      yield;
      sink().onGeneration(generation);
    }
    for (const stored of generation.collections) {
      const collection = new MergedCollection(elements, key, stored.type, stored);
      for (const [member, register] of collection.entries()) {
        yield;
        sink().onElement(stored.type, member, collection.resolved(member, register));
      }
    }
  }
}

/** Encodes one piece. */
export class MergedPieceWriter implements PieceSink {
  readonly #writer = new ByteWriter();
  readonly #origins = new InlineOrigins();
  readonly #codec = new KeyCodec(this.#origins);

  constructor(hasGenerations: boolean) {
    this.#writer.byte(hasGenerations ? GENERATIONS_FORMAT : FORMAT);
  }

  get bytes(): number {
    return this.#writer.at;
  }

  onSettled(settled: Settled): void {
    this.#writer.byte(RECORD.settled);
    writeSettled(this.#writer, settled);
  }

  onCuts(key: KeyString, logged: LoggedCuts): void {
    this.#writer.byte(RECORD.cuts);
    writeText(this.#writer, key);
    writeLoggedCuts(this.#writer, logged, this.#origins);
  }

  onKey(key: KeyString, state: MergedKey): void {
    this.#writer.byte(RECORD.key);
    writeText(this.#writer, key);
    const generations = [{ ...generation0Of(state), collections: NONE }];
    this.#codec.writeKey(this.#writer, { ...state, generations, archive: null, union: null });
  }

  onGeneration(generation: Generation): void {
    this.#writer.byte(RECORD.generation);
    this.#codec.writeGeneration(this.#writer, { ...generation, collections: NONE });
  }

  onElement(type: ElementType, member: Uint8Array, register: Register): void {
    this.#writer.byte(RECORD.element);
    writePart(this.#writer, type);
    writeBytes(this.#writer, member);
    this.#codec.writeRegister(this.#writer, register);
  }

  take(): Uint8Array {
    return this.#writer.take();
  }
}

/** Returns the origins of the piece's stamps. Throws `checkpoint_corrupt` if the piece is malformed. */
export function readPiece(piece: Uint8Array, sink: PieceSink): readonly OriginId[] {
  return decodeRecord('keys of another member', piece, (reader) => {
    const origins = new InlineOrigins();
    const codec = new KeyCodec(origins);
    for (reader.byte(); !reader.done;) {
      const record = reader.byte();
      if (record === RECORD.element)
        sink.onElement(readElementType(reader), readBytes(reader), codec.readRegister(reader));
      else if (record === RECORD.key) sink.onKey(readName(reader), codec.readKey(reader));
      else if (record === RECORD.generation) sink.onGeneration(codec.readGeneration(reader));
      else if (record === RECORD.cuts) sink.onCuts(readName(reader), readLoggedCuts(reader, origins));
      else if (record === RECORD.settled) sink.onSettled(readSettled(reader));
      else throw new DecodeError('an unknown record');
    }
    return origins.ids;
  });
}

/** Refuses the pieces of a stream that a join could not finish. */
export class PieceChecker implements PieceSink {
  /** The last generation of the current key; null before a key. */
  #generation: GenerationId | null = null;

  onSettled(): void {
    this.#generation = null;
  }

  onCuts(_key: KeyString, { cuts }: LoggedCuts): void {
    checkCuts(cuts);
  }

  onKey(_key: KeyString, state: MergedKey): void {
    this.#begin(generation0Of(state));
  }

  onGeneration(generation: Generation): void {
    if (this.#generation === null || compareIds(generation.id, this.#generation) <= 0)
      throw new DecodeError('a generation out of order');
    this.#begin(generation);
  }

  #begin({ id, sketches }: Generation): void {
    this.#generation = id;
    for (const { value } of sketches) checkSketch(value);
  }

  onElement(type: ElementType, _member: Uint8Array, { assignments }: Register): void {
    if (this.#generation === null) throw new DecodeError('an element without a key');
    if (assignments.some(({ value }) => checkValue(type, value) === SHOWN))
      throw new DecodeError('an element without a value');
  }
}
