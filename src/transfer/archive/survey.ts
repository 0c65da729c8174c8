/** Reads a whole archive, to learn what its damage leaves. */
import type { KvorumError } from '../../base/errors/error.js';
import { namesIn } from './audit.js';
import { objectsOf, readAhead, type Blob } from './blobs.js';
import { blobOf, recordsOf, type Chain, type Contents } from './contents.js';
import { originOf, segmentName, SEGMENTS } from './names.js';
import { readObject } from './objects.js';
import { isDamage, openArchive, readSegments, segmentsBetween } from './segments.js';
import type { ArchiveTarget } from './target.js';
import { damagedObject } from './unreadable.js';

export interface Survey {
  /** The contents without the records of damaged blobs, and with each chain cut before its first lost entry. */
  readonly contents: Contents;
  readonly damage: readonly KvorumError[];
  /** See `OpenedArchive`. */
  readonly strays?: readonly string[];
}

/** The most missing segments in a row that are named one by one. */
const NAMED_IN_A_ROW_MAX = 1000;

/** Leaves out what retention has deleted since the contents were read, so that it does not pass for damage. */
export async function withoutExpired(target: ArchiveTarget, survey: Survey): Promise<Survey> {
  if (survey.damage.length === 0) return survey;
  const now = await openArchive(target).catch((error: Error) => (isDamage(error) ? null : Promise.reject(error)));
  const present = now?.contents ?? null;
  const first = present?.segments[0]?.first ?? 0;
  const { records, segments, summary } = survey.contents;
  if (present === null || first <= (segments[0]?.first ?? Infinity)) return survey;
  const blobs = new Set([...present.records.values()].map((record) => blobOf(record)?.name));
  const isExpired = ({ extra }: KvorumError): boolean => {
    const name = String(extra?.['object']);
    return (originOf(name)?.sequence ?? Infinity) < first && !blobs.has(name.replace(/\.\d+$/, ''));
  };
  const contents = {
    summary: { ...summary, fromMs: Math.max(summary.fromMs, present.summary.fromMs) },
    records: new Map([...records].filter(([id]) => present.records.has(id))),
    segments: segments.flatMap((range) =>
      range.last < first ? [] : { ...range, first: Math.max(range.first, first) },
    ),
  };
  return { contents, damage: survey.damage.filter((error) => !isExpired(error)) };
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
  for (const { result } of readSegments(target, segmentsBetween(contents, 0, Infinity))) {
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
  return await withoutExpired(target, { contents: { ...contents, records }, damage });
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
  const isLater = (name: string): boolean => sequenceOf(name) > endSequence && survey.strays?.includes(name) !== true;
  const names = [...(await namesIn(target, SEGMENTS))].filter(isLater).sort();
  const named = new Set(names.map(sequenceOf));
  const blobs = new Map<string, Blob>();
  for (const { result } of readSegments(target, names)) {
    onProgress();
    const segment = await result.catch(note);
    for (const blob of segment?.records.map(blobOf) ?? []) if (blob !== null) blobs.set(blob.name, blob);
    const previous = segment?.previous ?? '';
    if (sequenceOf(previous) <= endSequence || named.has(sequenceOf(previous))) continue;
    named.add(sequenceOf(previous));
    note(damagedObject(target, previous, 'is missing'));
  }
  // Only its successor tells the writer of a missing segment.
  let before = endSequence > 0 ? endSequence : sequenceOf(names[0] ?? '');
  for (const next of [...named].sort((one, other) => one - other)) {
    const count = next - before - 1;
    const isLong = count > NAMED_IN_A_ROW_MAX;
    const what = isLong ? `is missing, and so are the ${count - 1} after it` : 'is missing';
    for (let at = 1; at <= (isLong ? 1 : count); at++)
      note(damagedObject(target, segmentName({ sequence: before + at, writer: '*' }), what));
    before = next;
  }
  const read = new Set(neededObjects(survey.contents));
  const unread = [...blobs.values()].flatMap(objectsOf).filter((name) => !read.has(name));
  for (const { result } of readAhead(unread, (name) => readObject(target, name))) {
    onProgress();
    await result.catch(note);
  }
  return { contents: survey.contents, damage: [...damage.values()] };
}
