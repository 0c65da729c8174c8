import { join } from 'node:path';
import { assertDefined } from '../../base/assert.js';
import type { GroupId } from '../../base/brand.js';
import { KvorumError } from '../../base/errors/error.js';
import { isDirectoryDamage } from '../damage.js';
import type { FileSystem } from '../file-system.js';
import type { RecoveredGroup, StorageIdentity } from '../storage.js';
import { firstSeqOfName, segmentName } from './format.js';
import { GroupReplay } from './group-replay.js';
import { newestSegmentMissing, newestSegmentSeq } from './newest-segment.js';
import {
  corrupt,
  findProofOfDurability,
  readSegment,
  scanSegment,
  type ReadRecord,
  type Segment,
  type SegmentTail,
} from './segment-reader.js';
import type { SegmentHeader } from './unit-decoder.js';
import { deleteLogsOf, isReset } from './unit-encoder.js';

/** The facts about a replayed segment that the running log needs. */
export interface SegmentSummary {
  readonly name: string;
  readonly path: string;
  readonly firstSeq: number;
  readonly lastSeq: number;
  /** Offset of the end of the last record. */
  readonly endBytes: number;
  /** Offset of the first record that no later one confirms as durable; the disk may lack what follows. */
  readonly provenBytes: number;
  /** Size of the file, including preallocated zeros. */
  readonly fileBytes: number;
  readonly salt: number;
  readonly lastCrc: number;
  /** The highest index ever appended to this segment, per group; all must be compacted before it is deleted. */
  readonly highest: Map<GroupId, number>;
}

export interface TornTail {
  readonly path: string;
  readonly offset: number;
  readonly seq: number;
  readonly reason: string;
  /** The torn bytes, from `offset` to the end of the file. */
  readonly bytes: Buffer;
}

export interface Replay {
  readonly segments: readonly SegmentSummary[];
  readonly groups: ReadonlyMap<GroupId, RecoveredGroup>;
  readonly records: number;
  /** Bytes of valid records read, excluding padding and a torn tail. */
  readonly bytes: number;
  readonly tornTail: TornTail | null;
}

export interface ReplayVisitor {
  segment?(path: string, header: SegmentHeader): void;
  record?(path: string, record: ReadRecord): void;
}

/**
 * Reads a whole log without modifying it. Any damage other than a torn tail in the last segment throws log_corrupt,
 * naming file, offset, record and remedy (rules W1, W2, W6). Holds one segment in memory at a time, plus the entries.
 */
export function replayLog(
  fs: FileSystem,
  dir: string,
  identity: StorageIdentity | null,
  visitor: ReplayVisitor = {},
): Replay {
  const replay = new LogReplay(fs, dir, identity, visitor);
  const newestSeq = newestSegmentSeq(fs, dir); // First, since a running replica may roll over meanwhile.
  const names = segmentNames(fs, dir);
  names.forEach((name, at) => replay.segment(name, at === names.length - 1));
  if (newestSeq > (firstSeqOfName(names.at(-1) ?? '') ?? 0)) throw newestSegmentMissing(dir, newestSeq);
  return replay.finish();
}

/** Names of the segment files in order; other files in the directory are ignored. */
export function segmentNames(fs: FileSystem, dir: string): string[] {
  return fs.listSync(dir).filter((name) => firstSeqOfName(name) !== null);
}

/** Throws data_dir_mismatch or data_dir_newer if the newest readable segment is not this replica's to open. */
export function checkLogOwner(fs: FileSystem, dir: string, identity: StorageIdentity): void {
  for (const name of fs.existsSync(dir) ? segmentNames(fs, dir).toReversed() : []) {
    try {
      return checkOwner(readSegment(fs, join(dir, name)), identity);
    } catch (error) {
      if (!isDirectoryDamage(error)) throw error;
    }
  }
}

function checkOwner({ header, path }: Segment, identity: StorageIdentity): void {
  if (header.cluster === identity.cluster && header.replica === identity.replica) return;
  throw new KvorumError(
    'data_dir_mismatch',
    `${path} belongs to replica '${header.replica}' of cluster '${header.cluster}', ` +
      `not to replica '${identity.replica}' of cluster '${identity.cluster}'`,
  );
}

class LogReplay {
  readonly #fs: FileSystem;
  readonly #dir: string;
  readonly #identity: StorageIdentity | null;
  readonly #visitor: ReplayVisitor;
  readonly #segments: SegmentSummary[] = [];
  readonly #groups = new Map<GroupId, GroupReplay>();
  #records = 0;
  #bytes = 0;
  #tornTail: TornTail | null = null;

  constructor(fs: FileSystem, dir: string, identity: StorageIdentity | null, visitor: ReplayVisitor) {
    this.#fs = fs;
    this.#dir = dir;
    this.#identity = identity;
    this.#visitor = visitor;
  }

  segment(name: string, last: boolean): void {
    const segment = readSegment(this.#fs, join(this.#dir, name));
    if (this.#identity !== null) checkOwner(segment, this.#identity);
    this.#checkChain(segment, name);
    this.#visitor.segment?.(segment.path, segment.header);
    for (const head of segment.header.groups) {
      const known = this.#groups.get(head.group);
      if (known !== undefined) known.head(head);
      else this.#groups.set(head.group, new GroupReplay(head.group, head));
    }
    const highest = new Map<GroupId, number>();
    let lastCrc = segment.salt;
    const proven = new ProvenPrefix();
    const tail = scanSegment(segment, (record) => {
      this.#visitor.record?.(segment.path, record);
      this.#apply(segment, record, highest);
      lastCrc = record.payloadCrc;
      proven.add(record);
    });
    this.#checkTail(segment, tail, last);
    this.#records += tail.seq - segment.header.firstSeq;
    this.#bytes += tail.offset;
    this.#segments.push({
      name,
      path: segment.path,
      firstSeq: segment.header.firstSeq,
      lastSeq: tail.seq - 1,
      endBytes: tail.offset,
      provenBytes: proven.endingAt(tail.offset),
      fileBytes: segment.bytes.length,
      salt: segment.salt,
      lastCrc,
      highest,
    });
  }

  finish(): Replay {
    const groups = new Map<GroupId, RecoveredGroup>();
    for (const [group, replay] of this.#groups) {
      const recovered = replay.finish();
      if (typeof recovered === 'string') throw this.#missing(recovered);
      groups.set(group, recovered);
    }
    return {
      segments: this.#segments,
      groups,
      records: this.#records,
      bytes: this.#bytes,
      tornTail: this.#tornTail,
    };
  }

  #apply(segment: Segment, record: ReadRecord, highest: Map<GroupId, number>): void {
    for (const stored of record.unit.records) {
      if (isReset(stored)) {
        for (const logs of [this.#groups, highest, ...this.#segments.map((sealed) => sealed.highest)]) {
          deleteLogsOf(stored.group, logs);
        }
        continue;
      }
      let replay = this.#groups.get(stored.group);
      if (replay === undefined) {
        replay = new GroupReplay(stored.group, null);
        this.#groups.set(stored.group, replay);
      }
      const wrong = replay.apply(stored);
      if (wrong !== null) throw corrupt(segment.path, record.offset, record.seq, wrong);
      if (stored.kind !== 'entry') continue;
      highest.set(stored.group, Math.max(highest.get(stored.group) ?? 0, stored.entry.index));
    }
  }

  /** Checks that a segment continues its predecessor (rule W2), so that none is missing, swapped or an older copy. */
  #checkChain({ path, header }: Segment, name: string): void {
    if (name !== segmentName(header.firstSeq)) {
      throw corrupt(path, 0, header.firstSeq, 'the file is not the segment that its name says');
    }
    const before = this.#segments.at(-1);
    // The first remaining segment may follow a deleted one; GroupReplay.finish checks that no entries are missing.
    if (before === undefined) return;
    const { previous } = header;
    if (previous?.lastSeq !== before.lastSeq) {
      const from = before.lastSeq + 1;
      throw corrupt(path, 0, header.firstSeq, `the records ${from} to ${header.firstSeq - 1} are missing before it`);
    }
    if (previous.bytes !== before.endBytes || previous.lastCrc !== before.lastCrc) {
      throw corrupt(path, 0, header.firstSeq, `the segment does not continue ${before.name}: one of them was replaced`);
    }
  }

  #checkTail(segment: Segment, tail: SegmentTail, last: boolean): void {
    if (tail.damage === null) return;
    const { path, bytes } = segment;
    if (!last) throw corrupt(path, tail.offset, tail.seq, `${tail.damage}, and newer segments follow`);
    const proof = findProofOfDurability(segment, tail.offset, tail.seq);
    if (proof !== null) {
      throw corrupt(path, tail.offset, tail.seq, `${tail.damage}; the record at offset ${proof} says it was on disk`);
    }
    this.#tornTail = {
      path,
      offset: tail.offset,
      seq: tail.seq,
      reason: tail.damage,
      bytes: bytes.subarray(tail.offset),
    };
  }

  #missing(reason: string): KvorumError {
    const first = assertDefined(this.#segments[0], 'a recovered group has a segment');
    return corrupt(first.path, 0, first.firstSeq, reason);
  }
}

/** Tracks the prefix of a segment that later records confirm as durable through their `durableSeq`. */
class ProvenPrefix {
  /** Records not yet confirmed, in order; only as many as one group commit wrote. */
  #open: { readonly seq: number; readonly offset: number }[] = [];

  add({ durableSeq, offset, seq }: ReadRecord): void {
    this.#open.push({ seq, offset });
    if ((this.#open[0]?.seq ?? seq) <= durableSeq) this.#open = this.#open.filter((open) => open.seq > durableSeq);
  }

  endingAt(endOffset: number): number {
    return this.#open[0]?.offset ?? endOffset;
  }
}
