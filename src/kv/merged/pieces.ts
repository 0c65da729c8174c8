/**
 * The encoding of a *full sync* in a merging keyspace (DESIGN.md). A full sync is the leaderless counterpart of a snapshot, but
 * the receiver merges it into its own state. It is sent in *pieces*, which may end within a large key.
 *
 * A key has one *generation* per creation, and each element of a generation's collections has a *register* of its concurrent
 * writes. A piece is a format byte and then records, each with one of these tags:
 *
 *   0 | settled                            up to where the sender has applied all concurrent writes (effects.ts)
 *   1 | key | logged cuts                  the increments that a removal has taken, until it is settled (cut-log.ts)
 *   2 | key | state                        begins a key: its generation 0, without collections (key-codec.ts)
 *   3 | byte type | member | register      an element of the last generation, which may be in an earlier piece
 *   4 | generation                         a further generation of the last key, without collections, by ascending id
 *
 * A write is attributed to its *origin*, the writer that made it. A piece spells each origin out once, and then uses a number.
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

/** Format 1 is that of the leaderless keyspaces that do not merge (../dotted/pieces.ts). */
const FORMAT = 2;
/** The format from GENERATIONS_LEVEL on. */
const GENERATIONS_FORMAT = 4;
const RECORD = { settled: 0, cuts: 1, key: 2, element: 3, generation: 4 } as const;

/** Takes the records of a full sync in their order, one method per tag. */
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

/** The feature level that a piece needs; 0 for a piece of a keyspace that does not merge. */
export function levelOfPiece(piece: Uint8Array): number {
  if (piece[0] === GENERATIONS_FORMAT) return GENERATIONS_LEVEL;
  return piece[0] === FORMAT ? MERGE_LEVEL : 0;
}

/**
 * Passes a key with its generations and elements to the sink. It yields between two records, where the caller may end the
 * piece, so `sink` is asked anew for each record.
 */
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
    // Further generations and all elements follow as records of their own, so that a large key can span pieces.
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

/** Passes the records of a piece to `sink`, and returns the origins that they name. Throws `checkpoint_corrupt` if it is malformed. */
export function readPiece(piece: Uint8Array, sink: PieceSink): readonly OriginId[] {
  return decodeRecord('keys of another member', piece, (reader) => {
    const origins = new InlineOrigins();
    const codec = new KeyCodec(origins);
    reader.byte(); // The format, which does not affect decoding.
    while (!reader.done) {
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

/** Refuses the records of a stream that are out of order or have invalid values, which the receiver could not merge. */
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
    // SHOWN abbreviates a value that the local collection holds. The sender must have replaced it by that value.
    if (assignments.some(({ value }) => checkValue(type, value) === SHOWN))
      throw new DecodeError('an element without a value');
  }
}
