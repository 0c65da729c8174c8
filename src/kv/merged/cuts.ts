/**
 * The cuts of one removal from one generation, self-contained, so that a member can store and forward them undecoded:
 *
 *   unless they are of generation 0: byte 0xff | its id
 *   for each register: byte type | member | list of (origin, varint seq, amount)
 */
import { ByteReader } from '../byte-reader.js';
import { ByteWriter } from '../byte-writer.js';
import { readAmount, writeAmount } from './amount.js';
import { InlineOrigins, readBytes, readList, readPart, writeBytes, writePart } from './fields.js';
import type { RegisterPart } from './generation.js';
import { GENERATION_0, readId, writeId, type GenerationId } from './generation-id.js';
import type { Cut, Share } from './register.js';

const GENERATION = 0xff;

export class CutWriter {
  readonly #writer = new ByteWriter();
  #origins = new InlineOrigins();

  get bytes(): number {
    return this.#writer.at;
  }

  /** All calls before a `take` name the same generation. */
  add(id: GenerationId, part: RegisterPart, member: Uint8Array, shares: readonly Share[]): void {
    const writer = this.#writer;
    if (writer.at === 0 && id !== GENERATION_0) {
      writer.byte(GENERATION);
      writeId(writer, id, this.#origins);
    }
    writePart(writer, part);
    writeBytes(writer, member);
    writer.varint(shares.length);
    for (const { stamp, total } of shares) {
      this.#origins.write(writer, stamp.origin);
      writer.varint(stamp.seq);
      writeAmount(writer, total);
    }
  }

  take(): Uint8Array {
    this.#origins = new InlineOrigins();
    return this.#writer.take();
  }
}

/** Throws DecodeError. */
export function forEachCut(
  encoded: Uint8Array,
  visit: (id: GenerationId, part: RegisterPart, member: Uint8Array, cuts: readonly Cut[]) => void,
): void {
  const reader = new ByteReader(encoded);
  const origins = new InlineOrigins();
  const readCut = (): Cut => ({ origin: origins.read(reader), seq: reader.varint(), amount: readAmount(reader) });
  const isNamed = encoded[0] === GENERATION;
  if (isNamed) reader.byte();
  const id = isNamed ? readId(reader, origins) : GENERATION_0;
  while (!reader.done) visit(id, readPart(reader), readBytes(reader), readList(reader, readCut));
}

/** Throws DecodeError. */
export function checkCuts(encoded: Uint8Array): void {
  forEachCut(encoded, () => undefined);
}
