import { crc32 } from 'node:zlib';
import type { GroupId } from '../../../../base/brand.js';
import type { RecoveredGroup } from '../../../../storage/storage.js';
import type { SimulatedInode } from '../../../../storage/memory/simulated-file.js';
import { firstSeqOfName, NO_SALT, readRecordHeader, RECORD_HEADER_BYTES } from '../../../../storage/wal/format.js';
import { decodeUnit } from '../../../../storage/wal/unit-decoder.js';
import type { StoredRecord } from '../../../../storage/wal/unit-encoder.js';
import { LogModel } from './log-model.js';

/** The read position in a segment. */
interface Position {
  offset: number;
  salt: number;
}

/** The damage done to a log at rest. */
export type Damage =
  | 'none'
  /** Recovery must detect damage to proven records, but may treat damage at the tail as a torn write. */
  | 'one bit'
  /** Recovery may find any state. */
  | 'anything';

type Files = ReadonlyMap<string, SimulatedInode>;

/**
 * Decodes the durable bytes of a disk's WAL segments, independently of the log's own view. This tells the world what a
 * replica may acknowledge and what its recovery must find.
 */
export class LogWatcher {
  /** The sequence number of the last durable record. */
  durableSeq = 0;
  /** The highest sequence number that later records prove durable. Recovery must detect damage up to it (rule W1). */
  #provenSeq = 0;
  readonly #dir: string;
  readonly #onDurable: (records: readonly StoredRecord[]) => void;
  readonly #model = new LogModel();
  #positions = new Map<SimulatedInode, Position>();
  #opening = false;

  constructor(dir: string, onDurable: (records: readonly StoredRecord[]) => void) {
    this.#dir = dir;
    this.#onDurable = onDurable;
  }

  /** Suspends watching while recovery reads and repairs the log. */
  beginOpen(): void {
    this.#opening = true;
  }

  /** Called when a file, or a directory entry (`inode` null), has become durable. */
  onDurable(path: string, inode: SimulatedInode | null, durable: Files): void {
    if (this.#opening) return;
    if (inode === null) {
      if (path !== this.#dir) return;
      for (const [name, file] of durable) {
        if (this.#isSegment(name) && !this.#positions.has(file)) this.#read(file);
      }
    } else if (this.#positions.has(inode)) this.#read(inode); // By inode: the file was opened under another name.
  }

  /** Verifies the state recovered after `damage`, and returns a description of its error or null. */
  opened(recovered: ReadonlyMap<GroupId, RecoveredGroup>, durable: Files, damage: Damage): string | null {
    this.#opening = false;
    const before = this.durableSeq;
    const proven = this.#provenSeq;
    const segments = [...durable].filter(([path]) => this.#isSegment(path)).toSorted(([a], [b]) => (a < b ? -1 : 1));
    this.#positions = new Map();
    this.#provenSeq = 0;
    let lastSeq = 0;
    for (const [, file] of segments) {
      // After kill -9 the log may hold more than was known to be durable. Recovery must sync that before using it.
      for (const unit of this.#unread(file, file.durableBytes)) {
        lastSeq = unit.seq;
        if (unit.seq > before) for (const record of recordsOf(unit.payload)) this.#model.apply(record);
      }
    }
    const wrong =
      lastSeq < before
        ? `the log ends with record ${lastSeq}, ${before} was durable`
        : this.#model.differenceFrom(recovered);
    this.durableSeq = lastSeq;
    this.#model.reset(recovered);
    if (damage === 'none') return wrong;
    if (damage === 'anything' || lastSeq >= proven) return null;
    return `one bit flipped, and the log ends with record ${lastSeq}; later ones say that ${proven} was durable`;
  }

  /** The length of the segment's records that later ones prove durable. Damage after them looks like a torn write. */
  provenBytes(file: SimulatedInode): number {
    const position = { offset: 0, salt: NO_SALT };
    let bytes = 0;
    for (const { seq } of unitsFrom(position, file.durableBytes)) if (seq <= this.#provenSeq) bytes = position.offset;
    return bytes;
  }

  #isSegment(path: string): boolean {
    return path.startsWith(this.#dir) && firstSeqOfName(path.slice(this.#dir.length + 1)) !== null;
  }

  #read(file: SimulatedInode): void {
    for (const { seq, payload } of this.#unread(file, file.durableBytes)) {
      this.durableSeq = Math.max(this.durableSeq, seq);
      if (payload.length === 0) continue; // An empty record only proves that its predecessors were synced.
      const records = recordsOf(Buffer.from(payload));
      for (const record of records) this.#model.apply(record);
      if (records.length > 0) this.#onDurable(records);
    }
  }

  /** Yields the complete records after the segment's read position. */
  *#unread(file: SimulatedInode, bytes: Buffer): Generator<Unit, void> {
    let position = this.#positions.get(file);
    if (position === undefined) {
      position = { offset: 0, salt: NO_SALT };
      this.#positions.set(file, position);
    }
    for (const unit of unitsFrom(position, bytes)) {
      this.#provenSeq = Math.max(this.#provenSeq, unit.provenSeq);
      yield unit;
    }
  }
}

interface Unit {
  readonly seq: number;
  /** The last record that was durable when this one was written. */
  readonly provenSeq: number;
  readonly payload: Buffer;
}

/** Yields the complete records after `position`, which it advances. */
function* unitsFrom(position: Position, bytes: Buffer): Generator<Unit, void> {
  for (;;) {
    const { offset, salt } = position;
    const header = readRecordHeader(bytes, offset, salt);
    if (typeof header === 'string') return;
    const from = offset + RECORD_HEADER_BYTES;
    if (from + header.length > bytes.length) return;
    const payload = bytes.subarray(from, from + header.length);
    const crc = header.length === 0 ? header.headerCrc : crc32(payload, header.headerCrc);
    if (crc !== header.payloadCrc) return;
    if (offset === 0) position.salt = header.payloadCrc;
    position.offset = from + header.length;
    yield { seq: header.seq, provenSeq: header.durableSeq, payload };
  }
}

function recordsOf(payload: Buffer): readonly StoredRecord[] {
  return payload.length === 0 ? [] : decodeUnit(payload).records;
}
