/**
 * The encoding of keys and registers, in checkpoints and full syncs. A list is a varint count and its entries; bytes have
 * a varint length.
 *
 *   key        writes, clears: lists of stamps | additions | deadlines | string | shares | list of (stamp, sketch) |
 *              list of (byte type, byte hasCounters, header)
 *   deadlines  list of (stamp, varint time); additions likewise, each with a byte isRenewed
 *   string     byte flags | [stamp] | [value] | [varint deadline] | [varint ranksAfter]
 *   shares     list of (stamp, amount total, varint removed seq, amount removed, varint folded)
 *   register   list of (stamp, byte hasValue, [value]) | shares
 *   stamp      varint counter | origin | varint seq | in a key: varint wallMs; or only 0 to repeat the previous stamp
 */
import type { ByteReader } from '../byte-reader.js';
import type { ByteWriter } from '../byte-writer.js';
import { DecodeError } from '../decode-error.js';
import { readAmount, writeAmount } from './amount.js';
import { readBytes, readElementType, readList, writeBytes, writePart, type OriginCodec } from './fields.js';
import type { Addition, Deadline, MergedKey, StringVersion } from './key.js';
import type { Register, Share } from './register.js';
import { isSameStamp, type Stamp } from './stamp.js';

/** Stands for the value of a register's only assignment, which the collection holds anyway. */
export const SHOWN = new Uint8Array(0);

const STRING = { exists: 1, hasValue: 2, hasDeadline: 4, isAdopted: 8 } as const;

/** The readers throw DecodeError, and return views of their input. */
export class KeyCodec {
  readonly #origins: OriginCodec;
  #previous: Stamp | null = null;
  #hasTimes = false;

  constructor(origins: OriginCodec) {
    this.#origins = origins;
  }

  #begin(hasTimes: boolean): void {
    this.#previous = null;
    this.#hasTimes = hasTimes;
  }

  #writeStamp(writer: ByteWriter, stamp: Stamp): void {
    if (this.#previous !== null && isSameStamp(this.#previous, stamp)) return writer.byte(0);
    this.#previous = stamp;
    writer.varint(stamp.counter);
    this.#origins.write(writer, stamp.origin);
    writer.varint(stamp.seq);
    if (this.#hasTimes) writer.varint(stamp.wallMs);
  }

  #readStamp(reader: ByteReader): Stamp {
    const counter = reader.varint();
    if (counter > 0) {
      const origin = this.#origins.read(reader);
      this.#previous = { origin, seq: reader.varint(), counter, wallMs: this.#hasTimes ? reader.varint() : 0 };
    }
    if (this.#previous === null || this.#previous.seq === 0) throw new DecodeError('an invalid stamp');
    return this.#previous;
  }

  #writeShares(writer: ByteWriter, shares: readonly Share[]): void {
    writer.varint(shares.length);
    for (const { folded, removed, stamp, total } of shares) {
      this.#writeStamp(writer, stamp);
      writeAmount(writer, total);
      writer.varint(removed.seq);
      writeAmount(writer, removed.amount);
      writer.varint(folded);
    }
  }

  #readShares(reader: ByteReader): readonly Share[] {
    return readList(reader, () => ({
      stamp: this.#readStamp(reader),
      total: readAmount(reader),
      removed: { seq: reader.varint(), amount: readAmount(reader) },
      folded: reader.varint(),
    }));
  }

  /** With `omitsValues`, the assignments are read back as SHOWN. */
  writeRegister(writer: ByteWriter, { assignments, shares }: Register, omitsValues = false): void {
    this.#begin(false);
    writer.varint(assignments.length);
    for (const { stamp, value } of assignments) {
      this.#writeStamp(writer, stamp);
      writer.byte(Number(!omitsValues));
      if (!omitsValues) writeBytes(writer, value);
    }
    this.#writeShares(writer, shares);
  }

  readRegister(reader: ByteReader): Register {
    this.#begin(false);
    const assignments = readList(reader, () => ({
      stamp: this.#readStamp(reader),
      value: reader.byte() === 0 ? SHOWN : readBytes(reader),
    }));
    return { assignments, shares: this.#readShares(reader) };
  }

  writeKey(writer: ByteWriter, key: MergedKey): void {
    this.#begin(true);
    for (const entries of [key.writes, key.clears]) {
      writer.varint(entries.length);
      for (const { stamp } of entries) this.#writeStamp(writer, stamp);
    }
    this.#writeDeadlines(writer, key.additions);
    this.#writeDeadlines(writer, key.deadlines);
    this.#writeString(writer, key.string);
    this.#writeShares(writer, key.shares);
    writer.varint(key.sketches.length);
    for (const { stamp, value } of key.sketches) {
      this.#writeStamp(writer, stamp);
      writeBytes(writer, value);
    }
    writer.varint(key.collections.length);
    for (const { hasCounters, header, type } of key.collections) {
      writePart(writer, type);
      writer.byte(Number(hasCounters));
      writeBytes(writer, header);
    }
  }

  readKey(reader: ByteReader): MergedKey {
    this.#begin(true);
    const readDeadline = (): Deadline => ({ stamp: this.#readStamp(reader), atMs: reader.varint() });
    const writes = readList(reader, () => ({ stamp: this.#readStamp(reader) }));
    if (writes.length === 0) throw new DecodeError('a key without a write');
    return {
      writes,
      clears: readList(reader, () => ({ stamp: this.#readStamp(reader) })),
      additions: readList(reader, () => ({
        stamp: this.#readStamp(reader),
        atMs: reader.varint(),
        isRenewed: reader.byte() === 1,
      })),
      deadlines: readList(reader, readDeadline),
      string: this.#readString(reader),
      shares: this.#readShares(reader),
      sketches: readList(reader, () => ({ stamp: this.#readStamp(reader), value: readBytes(reader) })),
      collections: readList(reader, () => ({
        type: readElementType(reader),
        hasCounters: reader.byte() === 1,
        header: readBytes(reader),
      })),
    };
  }

  #writeDeadlines(writer: ByteWriter, deadlines: readonly (Deadline & Partial<Addition>)[]): void {
    writer.varint(deadlines.length);
    for (const { atMs, isRenewed, stamp } of deadlines) {
      this.#writeStamp(writer, stamp);
      writer.varint(atMs);
      if (isRenewed !== undefined) writer.byte(Number(isRenewed));
    }
  }

  #writeString(writer: ByteWriter, string: StringVersion | null): void {
    if (string === null) return writer.byte(0);
    const { deadlineMs, ranksAfter, stamp, value } = string;
    writer.byte(
      STRING.exists |
        (value === null ? 0 : STRING.hasValue) |
        (deadlineMs === null ? 0 : STRING.hasDeadline) |
        (ranksAfter === undefined ? 0 : STRING.isAdopted),
    );
    this.#writeStamp(writer, stamp);
    if (value !== null) writeBytes(writer, value);
    if (deadlineMs !== null) writer.varint(deadlineMs);
    if (ranksAfter !== undefined) writer.varint(ranksAfter);
  }

  #readString(reader: ByteReader): StringVersion | null {
    const flags = reader.byte();
    if (flags === 0) return null;
    return {
      stamp: this.#readStamp(reader),
      value: (flags & STRING.hasValue) === 0 ? null : readBytes(reader),
      deadlineMs: (flags & STRING.hasDeadline) === 0 ? null : reader.varint(),
      ranksAfter: (flags & STRING.isAdopted) === 0 ? undefined : reader.varint(),
    };
  }
}
