/** A segment holds the changes to an archive's contents, and the new entries of all partitions (FORMAT.md). */
import { Buffer } from 'node:buffer';
import { assert } from '../../base/assert.js';
import { isKvorumError, type KvorumError } from '../../base/errors/error.js';
import { ByteReader } from '../../kv/byte-reader.js';
import { ByteWriter } from '../../kv/byte-writer.js';
import { lengthOf, readAhead, type Reading } from './blobs.js';
import { blobOf, withSegment, type ArchiveRecord, type Contents, type SegmentRange, type Summary } from './contents.js';
import { originOf, segmentName, SEGMENTS, type Origin } from './names.js';
import { decoded, readObject, sealObject } from './objects.js';
import type { LoggedBatch } from './source.js';
import type { ArchiveTarget } from './target.js';

export interface SegmentHead {
  /** The name of the segment that this one continues; null for the first. */
  readonly previous: string | null;
  readonly summary: Summary;
  /** The new and changed records. A **full** segment has all records instead, and `segments` lists those before it. */
  readonly records: readonly ArchiveRecord[];
  readonly segments?: readonly SegmentRange[] | undefined;
}

/** The batches among a chain's entries after the index `after`, up to `last`. */
export interface Block {
  readonly chain: string;
  readonly after: number;
  readonly last: number;
  readonly batches: Uint8Array;
}

export interface Segment extends SegmentHead {
  readonly blocks: readonly Block[];
}

/** A head as its JSON has it, with ranges and blocks as arrays. */
interface StoredHead extends Omit<SegmentHead, 'segments'> {
  readonly segments?: readonly (readonly [writer: string, first: number, last: number])[] | undefined;
  readonly blocks: readonly (readonly [chain: string, after: number, last: number, bytes: number])[];
}

/** Encodes batches, whose times do not fall. */
export function encodeBatches(batches: readonly LoggedBatch[]): Uint8Array {
  const writer = new ByteWriter();
  let lastMs = 0;
  for (const { payload, timeMs } of batches) {
    writer.varint(timeMs - lastMs);
    writer.varint(payload.length);
    writer.bytes(payload, 0, payload.length);
    lastMs = timeMs;
  }
  return writer.take();
}

export function* batchesOf({ batches }: Block): Generator<LoggedBatch, void, undefined> {
  const reader = new ByteReader(batches);
  for (let timeMs = 0; !reader.done;) {
    timeMs += reader.varint();
    yield { timeMs, payload: batches.subarray(reader.take(reader.varint()), reader.at) };
  }
}

export function sealSegment(name: string, { blocks, ...head }: Segment): Buffer {
  const stored: StoredHead = {
    ...head,
    segments: head.segments?.map(({ first, last, writer }) => [writer, first, last]),
    blocks: blocks.map(({ after, batches, chain, last }) => [chain, after, last, batches.length]),
  };
  const json = Buffer.from(JSON.stringify(stored));
  return sealObject(name, [lengthOf(json), json, ...blocks.map(({ batches }) => batches)]);
}

/** Rejects like `readObject`. */
export async function readSegment(target: ArchiveTarget, name: string): Promise<Segment> {
  const content = await readObject(target, name);
  return decoded(target, name, () => decodeSegment(content, originOf(name)?.sequence ?? 0));
}

export function bytesOfSegment({ blocks }: Segment): number {
  return blocks.reduce((sum, { batches }) => sum + batches.length, 0);
}

export function readSegments(target: ArchiveTarget, names: Iterable<string>): Generator<Reading<Segment>, void> {
  return readAhead(names, (name) => readSegment(target, name), bytesOfSegment);
}

/** Like `readSegment`, for a reader that mostly goes on in one order. `after` yields the names that follow a sequence number. */
export function segmentReader(
  target: ArchiveTarget,
  after: (sequence: number) => Iterable<string>,
): (name: string) => Promise<Segment> {
  let ahead: Iterator<Reading<Segment>, void> | undefined;
  function* from(name: string): Generator<string> {
    yield name;
    yield* after(originOf(name)?.sequence ?? 0);
  }
  return (name) => {
    const next = ahead?.next().value;
    if (next?.name === name) return next.result;
    ahead = readSegments(target, from(name));
    return (ahead.next().value as Reading<Segment>).result;
  };
}

/** With parts of 8 MiB, a snapshot of 8 TiB. */
const BLOB_OBJECTS_MAX = 2 ** 20;

function decodeSegment(content: Buffer, sequence: number): Segment {
  let at = 4 + content.readUInt32LE(0);
  const head = JSON.parse(content.toString('utf8', 4, at)) as StoredHead;
  const blocks = head.blocks.map(([chain, after, last, bytes]) => ({
    chain,
    after,
    last,
    batches: content.subarray(at, (at += bytes)),
  }));
  // Readers enumerate the objects that these numbers name.
  const isPlausible =
    head.records.every((record) => (blobOf(record)?.objects ?? 0) <= BLOB_OBJECTS_MAX) &&
    (head.segments ?? []).every(([, first, last]) => first > 0 && last <= sequence);
  assert(isPlausible && at === content.length && head.summary.catalogMs >= 0, 'a segment is consistent');
  return { ...head, segments: head.segments?.map(([writer, first, last]) => ({ writer, first, last })), blocks };
}

export function isDamage(error: unknown): error is KvorumError {
  return isKvorumError(error) && error.code === 'archive_damaged';
}

/** The names of the segments with numbers from `first` to `last`. */
export function* segmentsBetween(
  { segments }: Contents,
  first: number,
  last: number,
): Generator<string, void, undefined> {
  for (const range of segments)
    for (let sequence = Math.max(range.first, first); sequence <= Math.min(range.last, last); sequence++)
      yield segmentName({ sequence, writer: range.writer });
}

export interface OpenedArchive {
  /** Null if the target holds no readable archive. */
  readonly contents: Contents | null;
  /** The unreadable segments after which `contents` could not be continued, the earliest last. */
  readonly damage: readonly KvorumError[];
  /** The highest number of any segment in the target; 0 if it has none. */
  readonly lastSequence: number;
  /** The number of the full segment with which `contents` begin; 0 without contents. */
  readonly fullSequence: number;
  /** The files that are named like later segments, and that no archiver has written. */
  readonly strays: readonly string[];
}

/** More segments than this are not lost in a row at the end of a log, while a damaged one after them is left. */
const LOST_IN_A_ROW_MAX = 1000;

/** Selects the unreadable segments that do not continue the log: by their numbers, or by a writer of the `intact` ones. */
function straysAmong(unreadable: readonly Origin[], intact: readonly Origin[]): readonly Origin[] {
  const writers = new Set(intact.map(({ writer }) => writer));
  let last = intact.reduce((highest, { sequence }) => Math.max(highest, sequence), 0);
  return unreadable
    .toSorted((one, other) => one.sequence - other.sequence)
    .filter(({ sequence, writer }) => {
      if (sequence > last + (writers.has(writer) ? LOST_IN_A_ROW_MAX : 1)) return true;
      last = Math.max(last, sequence);
      writers.add(writer);
      return false;
    });
}

/** The segments of a target, the newest first. */
async function listSegments(target: ArchiveTarget): Promise<readonly Origin[]> {
  const listed: Origin[] = [];
  for await (const { name } of target.list(SEGMENTS)) {
    const origin = originOf(name);
    if (origin !== null) listed.push(origin);
  }
  return listed.sort((one, other) => other.sequence - one.sequence || (one.writer < other.writer ? -1 : 1));
}

/**
 * Reads the newest contents: from the last segment back to a full one. If one of those is damaged, the contents are
 * those before it. Rejects with `archive_damaged` if there are intact segments, and none of them can be used.
 */
export async function openArchive(target: ArchiveTarget): Promise<OpenedArchive> {
  for (let listed = await listSegments(target); ;) {
    const unreadable = new Map<Origin, KvorumError>();
    const outcome = await openListed(target, listed, unreadable);
    if (unreadable.size > 0) {
      // The archiver may have written a full segment since the listing, and then deleted the earlier segments.
      const before = new Set(listed.map(segmentName));
      listed = await listSegments(target);
      const after = new Set(listed.map(segmentName));
      if ([...unreadable.keys()].map(segmentName).some((name) => before.has(name) && !after.has(name))) continue;
    }
    if (isKvorumError(outcome)) throw outcome;
    return outcome;
  }
}

/** Adds the segments that cannot be read to `unreadable`. Returns the error if no intact segment can be used. */
async function openListed(
  target: ArchiveTarget,
  listed: readonly Origin[],
  unreadable: Map<Origin, KvorumError>,
): Promise<OpenedArchive | KvorumError> {
  const tried = new Set<string>();
  const intact: Origin[] = [];
  const read = segmentReader(target, (last) => listed.filter(({ sequence }) => sequence < last).map(segmentName));
  const opened = (contents: Contents | null, fullSequence = 0): OpenedArchive => {
    const strays = contents === null ? [] : straysAmong([...unreadable.keys()], intact);
    for (const stray of strays) unreadable.delete(stray);
    const lastSequence = listed.find((origin) => !strays.includes(origin))?.sequence ?? 0;
    return { contents, damage: [...unreadable.values()], lastSequence, fullSequence, strays: strays.map(segmentName) };
  };
  for (const newest of listed) {
    const heads: (readonly [Origin, SegmentHead])[] = [];
    for (let origin: Origin | null = newest; origin !== null && !tried.has(segmentName(origin));) {
      tried.add(segmentName(origin));
      try {
        const { blocks: _blocks, ...head }: Segment = await read(segmentName(origin));
        heads.unshift([origin, head]);
        intact.push(origin);
        if (head.segments !== undefined) return opened(contentsOf(head, heads), origin.sequence);
        origin = originOf(head.previous ?? '');
      } catch (error) {
        if (!isDamage(error)) throw error;
        unreadable.set(origin as Origin, error);
      }
    }
  }
  const cause = [...unreadable.values()].at(-1);
  return intact.length > 0 && cause !== undefined ? cause : opened(null);
}

/** Applies the heads, which begin with the `full` one. */
function contentsOf(full: SegmentHead, heads: readonly (readonly [Origin, SegmentHead])[]): Contents {
  const records = new Map<string, ArchiveRecord>();
  let { segments = [], summary } = full;
  for (const [{ sequence, writer }, head] of heads) {
    for (const record of head.records) records.set(record.id, record);
    segments = withSegment(segments, writer, sequence);
    ({ summary } = head);
  }
  return { summary, records, segments };
}
