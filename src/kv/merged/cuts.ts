/**
 * The cuts of one removal from one key, self-contained, so that a member can store and forward them undecoded:
 *
 *   for each register: byte type | member | list of (origin, varint seq, amount)
 */
import { ByteReader } from '../byte-reader.js';
import { ByteWriter } from '../byte-writer.js';
import { readAmount, writeAmount } from './amount.js';
import { InlineOrigins, readBytes, readList, readPart, writeBytes, writePart } from './fields.js';
import type { RegisterPart } from './key.js';
import type { Cut, Share } from './register.js';

export class CutWriter {
  readonly #writer = new ByteWriter();
  #origins = new InlineOrigins();

  get bytes(): number {
    return this.#writer.at;
  }

  add(part: RegisterPart, member: Uint8Array, shares: readonly Share[]): void {
    const writer = this.#writer;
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
  visit: (part: RegisterPart, member: Uint8Array, cuts: readonly Cut[]) => void,
): void {
  const reader = new ByteReader(encoded);
  const origins = new InlineOrigins();
  const readCut = (): Cut => ({ origin: origins.read(reader), seq: reader.varint(), amount: readAmount(reader) });
  while (!reader.done) visit(readPart(reader), readBytes(reader), readList(reader, readCut));
}

/** Throws DecodeError. */
export function checkCuts(encoded: Uint8Array): void {
  forEachCut(encoded, () => undefined);
}
