/** Reads a whole archive, to learn what its damage leaves. */
import type { KvorumError } from '../../base/errors/error.js';
import { namesIn } from './audit.js';
import { objectsOf, readAhead, type Blob } from './blobs.js';
import { blobOf, recordsOf, type Chain, type Contents } from './contents.js';
import { originOf, segmentName, SEGMENTS } from './names.js';
import { damagedObject, readObject } from './objects.js';
import { isDamage, readSegment, segmentsBetween } from './segments.js';
import type { ArchiveTarget } from './target.js';

export interface Survey {
  /** The contents without the records of damaged blobs, and with each chain cut before its first lost entry. */
  readonly contents: Contents;
  readonly damage: readonly KvorumError[];
}

/** The names of the objects that the contents refer to. */
export function* neededObjects(contents: Contents): Generator<string, void, undefined> {
  yield* segmentsBetween(contents, 0, Infinity);
  for (const blob of [...contents.records.values()].map(blobOf)) if (blob !== null) yield* objectsOf(blob);
}

/** `onProgress` is called for each object. */
export async function surveyArchive(
  target: ArchiveTarget,
  { contents, damage: known }: Survey,
  onProgress: () => void,
): Promise<Survey> {
  const damage = [...known];
  const unlessDamaged = <T>(reading: Promise<T>): Promise<T | null> => {
    onProgress();
    return reading.catch((error: unknown) => {
      if (!isDamage(error)) throw error;
      damage.push(error);
      return null;
    });
  };
  const records = new Map(contents.records);
  for (const record of contents.records.values()) {
    const blob = blobOf(record);
    for (const { result } of readAhead(blob === null ? [] : objectsOf(blob), (name) => readObject(target, name)))
      if ((await unlessDamaged(result)) === null) records.delete(record.id);
  }
  // For each chain: the last entry that follows its snapshot without a gap, and its last record up to that entry.
  const reached = new Map<string, { index: number; record: Chain | null }>(
    recordsOf({ records }, 'chain').map(({ id, snapshotIndex }) => [id, { index: snapshotIndex, record: null }]),
  );
  for (const { result } of readAhead(segmentsBetween(contents, 0, Infinity), (name) => readSegment(target, name))) {
    const segment = await unlessDamaged(result);
    for (const { after, chain, last } of segment?.blocks ?? []) {
      const state = reached.get(chain);
      if (state?.index === after) state.index = last;
    }
    for (const record of segment?.records ?? []) {
      const state = reached.get(record.id);
      if (record.kind === 'chain' && record.cursor.index === state?.index) state.record = record;
    }
  }
  for (const chain of recordsOf({ records }, 'chain')) {
    const { index, record } = reached.get(chain.id) ?? { record: null };
    if (index === chain.cursor.index) continue;
    if (record === null) records.delete(chain.id);
    else records.set(chain.id, { ...record, snapshot: chain.snapshot, fromMs: chain.fromMs });
  }
  return { contents: { ...contents, records }, damage };
}

/**
 * Adds the damage behind the end of the contents, where `openArchive` stops at one unreadable segment in each run of them. Those
 * objects restore no time now, but are needed again once that segment is put back.
 */
export async function surveyRest(target: ArchiveTarget, survey: Survey, onProgress: () => void): Promise<Survey> {
  const damage = new Map(survey.damage.map((error) => [error.message, error]));
  const note = (error: unknown): void => {
    if (!isDamage(error)) throw error;
    damage.set(error.message, error);
  };
  const endSequence = survey.contents.segments.at(-1)?.last ?? 0;
  const sequenceOf = (name: string): number => originOf(name)?.sequence ?? 0;
  const names = [...(await namesIn(target, SEGMENTS))].filter((name) => sequenceOf(name) > endSequence).sort();
  const named = new Set(names.map(sequenceOf));
  const blobs = new Map<string, Blob>();
  for (const { result } of readAhead(names, (name) => readSegment(target, name))) {
    onProgress();
    const segment = await result.catch(note);
    for (const blob of segment?.records.map(blobOf) ?? []) if (blob !== null) blobs.set(blob.name, blob);
    const previous = segment?.previous ?? '';
    if (sequenceOf(previous) <= endSequence || named.has(sequenceOf(previous))) continue;
    named.add(sequenceOf(previous));
    note(damagedObject(target, previous, 'is missing'));
  }
  // Only its successor tells the writer of a missing segment.
  const [first = '', last = ''] = [names[0], names.at(-1)];
  for (let sequence = endSequence > 0 ? endSequence + 1 : sequenceOf(first); sequence < sequenceOf(last); sequence++)
    if (!named.has(sequence)) note(damagedObject(target, segmentName({ sequence, writer: '*' }), 'is missing'));
  const read = new Set(neededObjects(survey.contents));
  const unread = [...blobs.values()].flatMap(objectsOf).filter((name) => !read.has(name));
  for (const { result } of readAhead(unread, (name) => readObject(target, name))) {
    onProgress();
    await result.catch(note);
  }
  return { contents: survey.contents, damage: [...damage.values()] };
}
