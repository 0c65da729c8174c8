/** Reads a whole archive, to learn what its damage leaves. */
import type { KvorumError } from '../base/errors/error.js';
import { objectsOf, readAhead } from './blobs.js';
import { blobOf, recordsOf, type Chain, type Contents } from './contents.js';
import { readObject } from './objects.js';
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
