/**
 * A piece of a full sync of a merged state: byte format 2, and records with inline origins (fields.ts).
 *
 *   0 | settled (effects.ts)
 *   1 | key | logged cuts (cut-log.ts)
 *   2 | key | its state without collections (key-codec.ts)
 *   3 | byte type | member | register      of the last key, which may be in an earlier piece
 */
import type { OriginId } from '../../base/brand.js';
import { ByteWriter } from '../byte-writer.js';
import { DecodeError } from '../decode-error.js';
import { decodeRecord } from '../records.js';
import type { KeyString } from '../types.js';
import { readLoggedCuts, writeLoggedCuts, type LoggedCuts } from './cut-log.js';
import { checkCuts } from './cuts.js';
import { readSettled, writeSettled, type Settled } from './effects.js';
import { checkValue, InlineOrigins, readBytes, readElementType, readName, writeBytes, writePart, writeText } from './fields.js'; // prettier-ignore
import { KeyCodec, SHOWN } from './key-codec.js';
import type { ElementType, MergedKey } from './key.js';
import type { Register } from './register.js';
import { checkSketch } from './sketches.js';
import { NONE } from './stamp.js';

/** The pieces of a dotted state have format 1. */
const FORMAT = 2;
const RECORD = { settled: 0, cuts: 1, key: 2, element: 3 } as const;

export interface PieceSink {
  onSettled(settled: Settled): void;
  onCuts(key: KeyString, logged: LoggedCuts): void;
  onKey(key: KeyString, state: MergedKey): void;
  onElement(type: ElementType, member: Uint8Array, register: Register): void;
}

export function isMergedPiece(piece: Uint8Array): boolean {
  return piece[0] === FORMAT;
}

/** Encodes one piece. */
export class MergedPieceWriter implements PieceSink {
  readonly #writer = new ByteWriter();
  readonly #origins = new InlineOrigins();
  readonly #codec = new KeyCodec(this.#origins);

  constructor() {
    this.#writer.byte(FORMAT);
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
    this.#codec.writeKey(this.#writer, { ...state, collections: NONE });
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
      else if (record === RECORD.cuts) sink.onCuts(readName(reader), readLoggedCuts(reader, origins));
      else if (record === RECORD.settled) sink.onSettled(readSettled(reader));
      else throw new DecodeError('an unknown record');
    }
    return origins.ids;
  });
}

/** Refuses the pieces of a stream that a join could not finish. */
export class PieceChecker implements PieceSink {
  #hasKey = false;

  onSettled(): void {
    this.#hasKey = false;
  }

  onCuts(_key: KeyString, { cuts }: LoggedCuts): void {
    checkCuts(cuts);
  }

  onKey(_key: KeyString, { sketches }: MergedKey): void {
    this.#hasKey = true;
    for (const { value } of sketches) checkSketch(value);
  }

  onElement(type: ElementType, _member: Uint8Array, { assignments }: Register): void {
    if (!this.#hasKey) throw new DecodeError('an element without a key');
    if (assignments.some(({ value }) => checkValue(type, value) === SHOWN))
      throw new DecodeError('an element without a value');
  }
}
