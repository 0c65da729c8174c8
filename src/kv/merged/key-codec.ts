/**
 * The encoding of keys and registers, in checkpoints and full syncs. A list is a varint count and its entries; bytes have
 * a varint length.
 *
 *   key        byte 0 | writes: list of stamps | string | varint announcedMs | list of generations |
 *              varint lastMs of the archive, or 0 | [varint firstMs | header] | union
 *              or, if it has nothing beyond feature level 4: writes | history | string | data, both of generation 0
 *   union      list of ids, the host's first | [byte type | unvisited: list of ids | varint cursor]
 *   generation id (generation-id.ts) | history | list of (stamp, varint load, varint next) | data
 *   history    clears: list of stamps | additions | deadlines
 *   data       shares | list of (stamp, sketch) | list of (byte type, byte flags, [varint borrowed, varint foreign], header)
 *   deadlines  list of (stamp, varint time); additions likewise, each with a byte isRenewed
 *   string     byte flags | [stamp] | [value] | [varint deadline] | [varint ranksAfter] | [generation's id]
 *   shares     list of (stamp, amount total, varint removed seq, amount removed, varint folded)
 *   register   list of (stamp, byte hasValue, [value]) | shares
 *   stamp      varint counter | origin | varint seq | in a key: varint wallMs; or only 0 to repeat the previous stamp
 */
import type { ByteReader } from '../byte-reader.js';
import type { ByteWriter } from '../byte-writer.js';
import { DecodeError } from '../decode-error.js';
import { readAmount, writeAmount } from './amount.js';
import { readBytes, readElementType, readList, writeBytes, writePart, type OriginCodec } from './fields.js';
import { isBlank, type Addition, type Deadline, type Generation, type LoadMark, type StoredCollection, type StringVersion } from './generation.js'; // prettier-ignore
import { GENERATION_0, readId, writeId, type GenerationId } from './generation-id.js';
import { generation0Of, stringIn, type MergedKey, type StoredArchive, type StoredUnion } from './key.js';
import { COMPARISONS, type Assignment, type Register, type Share } from './register.js';
import { isSameStamp, NONE, type Stamp, type Stamped } from './stamp.js';

/** Stands for the value of a register's only assignment, which the collection holds anyway. */
export const SHOWN = new Uint8Array(0);

const STRING = { exists: 1, hasValue: 2, hasDeadline: 4, isAdopted: 8, hasGeneration: 16 } as const;
const COLLECTION = { hasCounters: 1, borrows: 2 } as const;

type History = Pick<Generation, 'additions' | 'clears' | 'deadlines'>;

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
    for (const { comparison, stamp, value } of assignments) {
      this.#writeStamp(writer, stamp);
      writer.byte(Number(!omitsValues) + (comparison === undefined ? 0 : 2 * (1 + COMPARISONS.indexOf(comparison))));
      if (!omitsValues) writeBytes(writer, value);
    }
    this.#writeShares(writer, shares);
  }

  readRegister(reader: ByteReader): Register {
    this.#begin(false);
    const assignments = readList(reader, (): Assignment => {
      const stamp = this.#readStamp(reader);
      const flags = reader.byte();
      const value = flags % 2 === 0 ? SHOWN : readBytes(reader);
      if (flags < 2) return { stamp, value };
      const comparison = COMPARISONS[(flags >> 1) - 1];
      if (comparison === undefined) throw new DecodeError('an unknown comparison');
      return { stamp, value, comparison };
    });
    return { assignments, shares: this.#readShares(reader) };
  }

  writeKey(writer: ByteWriter, key: MergedKey): void {
    const { announcedMs, archive, generations, string, union, writes } = key;
    this.#begin(true);
    if (announcedMs === 0 && archive === null && union === null && generations.every(isOfLevel4)) {
      this.#writeStamps(writer, writes);
      this.#writeHistory(writer, generation0Of(key));
      this.#writeString(writer, string);
      return this.#writeData(writer, generation0Of(key));
    }
    writer.byte(0);
    this.#writeStamps(writer, writes);
    this.#writeString(writer, string);
    writer.varint(announcedMs);
    writer.varint(generations.length);
    for (const generation of generations) this.#writeGeneration(writer, generation);
    writeArchive(writer, archive);
    this.#writeUnion(writer, union);
  }

  readKey(reader: ByteReader): MergedKey {
    this.#begin(true);
    const first = this.#readStamps(reader);
    if (first.length > 0) return this.#readShortKey(reader, first);
    const writes = this.#readStamps(reader);
    if (writes.length === 0) throw new DecodeError('a key without a write');
    const string = this.#readString(reader);
    return {
      writes,
      string,
      announcedMs: reader.varint(),
      generations: readList(reader, () => this.#readGeneration(reader, string)),
      archive: readArchive(reader),
      union: this.#readUnion(reader),
    };
  }

  #readShortKey(reader: ByteReader, writes: readonly Stamped[]): MergedKey {
    const history = this.#readHistory(reader);
    const string = this.#readString(reader);
    const generation = this.#readData(reader, GENERATION_0, history, NONE, string);
    return {
      writes,
      string,
      announcedMs: 0,
      generations: isBlank(generation) ? NONE : [generation],
      archive: null,
      union: null,
    };
  }

  /** Writes a generation apart from its key, and so without its string. */
  writeGeneration(writer: ByteWriter, generation: Generation): void {
    this.#begin(true);
    this.#writeGeneration(writer, generation);
  }

  readGeneration(reader: ByteReader): Generation {
    this.#begin(true);
    return this.#readGeneration(reader, null);
  }

  #writeGeneration(writer: ByteWriter, generation: Generation): void {
    writeId(writer, generation.id, this.#origins);
    this.#writeHistory(writer, generation);
    this.#writeLoads(writer, generation.loads);
    this.#writeData(writer, generation);
  }

  #readGeneration(reader: ByteReader, string: StringVersion | null): Generation {
    return this.#readData(
      reader,
      readId(reader, this.#origins),
      this.#readHistory(reader),
      this.#readLoads(reader),
      string,
    );
  }

  #writeLoads(writer: ByteWriter, loads: readonly LoadMark[]): void {
    writer.varint(loads.length);
    for (const { load, next, stamp } of loads) {
      this.#writeStamp(writer, stamp);
      writer.varint(load);
      writer.varint(next);
    }
  }

  #readLoads(reader: ByteReader): readonly LoadMark[] {
    return readList(reader, () => ({ stamp: this.#readStamp(reader), load: reader.varint(), next: reader.varint() }));
  }

  #writeStamps(writer: ByteWriter, entries: readonly Stamped[]): void {
    writer.varint(entries.length);
    for (const { stamp } of entries) this.#writeStamp(writer, stamp);
  }

  #readStamps(reader: ByteReader): readonly Stamped[] {
    return readList(reader, () => ({ stamp: this.#readStamp(reader) }));
  }

  #writeHistory(writer: ByteWriter, { additions, clears, deadlines }: History): void {
    this.#writeStamps(writer, clears);
    this.#writeDeadlines(writer, additions);
    this.#writeDeadlines(writer, deadlines);
  }

  #readHistory(reader: ByteReader): History {
    return {
      clears: this.#readStamps(reader),
      additions: readList(reader, () => ({
        stamp: this.#readStamp(reader),
        atMs: reader.varint(),
        isRenewed: reader.byte() === 1,
      })),
      deadlines: readList(reader, () => ({ stamp: this.#readStamp(reader), atMs: reader.varint() })),
    };
  }

  #writeData(writer: ByteWriter, { collections, shares, sketches }: Generation): void {
    this.#writeShares(writer, shares);
    writer.varint(sketches.length);
    for (const { stamp, value } of sketches) {
      this.#writeStamp(writer, stamp);
      writeBytes(writer, value);
    }
    writer.varint(collections.length);
    for (const collection of collections) writeCollection(writer, collection);
  }

  #readData(
    reader: ByteReader,
    id: GenerationId,
    history: History,
    loads: readonly LoadMark[],
    string: StringVersion | null,
  ): Generation {
    const { additions, clears, deadlines } = history;
    const shares = this.#readShares(reader);
    const sketches = readList(reader, () => ({ stamp: this.#readStamp(reader), value: readBytes(reader) }));
    const collections = readList(reader, () => readCollection(reader));
    return { id, clears, additions, deadlines, string: stringIn(id, string), shares, sketches, collections, loads };
  }

  #writeUnion(writer: ByteWriter, union: StoredUnion | null): void {
    if (union === null) return writer.varint(0);
    this.#writeIds(writer, [union.host, ...union.guests]);
    writePart(writer, union.type);
    this.#writeIds(writer, union.unvisited);
    writer.varint(union.cursor);
  }

  #readUnion(reader: ByteReader): StoredUnion | null {
    const ids = this.#readIds(reader);
    const host = ids[0];
    if (host === undefined) return null;
    const type = readElementType(reader);
    return { type, host, guests: ids.slice(1), unvisited: this.#readIds(reader), cursor: reader.varint() };
  }

  #writeIds(writer: ByteWriter, ids: readonly GenerationId[]): void {
    writer.varint(ids.length);
    for (const id of ids) writeId(writer, id, this.#origins);
  }

  #readIds(reader: ByteReader): readonly GenerationId[] {
    return readList(reader, () => readId(reader, this.#origins));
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
    const { deadlineMs, generation, ranksAfter, stamp, value } = string;
    const hasGeneration = value !== null && generation !== GENERATION_0;
    writer.byte(
      STRING.exists |
        (value === null ? 0 : STRING.hasValue) |
        (deadlineMs === null ? 0 : STRING.hasDeadline) |
        (ranksAfter === undefined ? 0 : STRING.isAdopted) |
        (hasGeneration ? STRING.hasGeneration : 0),
    );
    this.#writeStamp(writer, stamp);
    if (value !== null) writeBytes(writer, value);
    if (deadlineMs !== null) writer.varint(deadlineMs);
    if (ranksAfter !== undefined) writer.varint(ranksAfter);
    if (hasGeneration) writeId(writer, generation, this.#origins);
  }

  #readString(reader: ByteReader): StringVersion | null {
    const flags = reader.byte();
    if (flags === 0) return null;
    return {
      stamp: this.#readStamp(reader),
      value: (flags & STRING.hasValue) === 0 ? null : readBytes(reader),
      deadlineMs: (flags & STRING.hasDeadline) === 0 ? null : reader.varint(),
      ranksAfter: (flags & STRING.isAdopted) === 0 ? undefined : reader.varint(),
      generation: (flags & STRING.hasGeneration) === 0 ? GENERATION_0 : readId(reader, this.#origins),
    };
  }
}

function isOfLevel4({ id, loads }: Generation): boolean {
  return id === GENERATION_0 && loads.length === 0;
}

function writeCollection(writer: ByteWriter, { borrowed, foreign, hasCounters, header, type }: StoredCollection): void {
  writePart(writer, type);
  writer.byte((hasCounters ? COLLECTION.hasCounters : 0) | (borrowed > 0 ? COLLECTION.borrows : 0));
  if (borrowed > 0) for (const count of [borrowed, foreign]) writer.varint(count);
  writeBytes(writer, header);
}

function readCollection(reader: ByteReader): StoredCollection {
  const type = readElementType(reader);
  const flags = reader.byte();
  const borrows = (flags & COLLECTION.borrows) !== 0;
  return {
    type,
    hasCounters: (flags & COLLECTION.hasCounters) !== 0,
    borrowed: borrows ? reader.varint() : 0,
    foreign: borrows ? reader.varint() : 0,
    header: readBytes(reader),
  };
}

function writeArchive(writer: ByteWriter, archive: StoredArchive | null): void {
  writer.varint(archive?.lastMs ?? 0);
  if (archive === null) return;
  writer.varint(archive.firstMs);
  writeBytes(writer, archive.header);
}

function readArchive(reader: ByteReader): StoredArchive | null {
  const lastMs = reader.varint();
  return lastMs === 0 ? null : { lastMs, firstMs: reader.varint(), header: readBytes(reader) };
}
