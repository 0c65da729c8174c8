import type { KvorumError } from '../../../base/errors/error.js';
import type { ScratchDisk } from '../../shared/files/scratch-disk.js';
import type { Progress } from '../../shared/progress.js';
import { isUsable, recordsOf, type Contents } from '../contents.js';
import { originOf } from '../names.js';
import { applyBlock, install, malformed } from '../replay.js';
import type { ReplayedPartition } from '../replayed-partition.js';
import { isDamage, readSegments, segmentsBetween } from '../segments.js';
import { surveyArchive, surveyRest, withoutExpired, type Survey } from '../survey.js';
import type { ArchiveTarget } from '../target.js';
import { withStores } from './archived-backup.js';

/** Reads every object and replays every chain. Returns the contents that are intact, and the damage. */
export async function verifyArchive(target: ArchiveTarget, found: Survey, progress: Progress): Promise<Survey> {
  let objects = 0;
  const onObject = (): void => {
    objects++;
    progress.show(() => `read ${objects} objects`);
  };
  const read = await surveyArchive(target, found, onObject);
  const survey = found.damage.length === 0 ? read : await surveyRest(target, { ...found, ...read }, onObject);
  const replayed = await withStores((disk) => replayAll(target, survey.contents, disk, progress));
  const damage = new Map([...survey.damage, ...replayed.damage].map((error) => [error.message, error]));
  return await withoutExpired(target, { contents: replayed.contents, damage: [...damage.values()] });
}

/**
 * Replays all chains in one pass over the segments, and leaves out those that fail. A chain has a store only from its first
 * segment to its last, so a partition needs room for two at most.
 */
async function replayAll(
  target: ArchiveTarget,
  contents: Contents,
  disk: ScratchDisk,
  progress: Progress,
): Promise<Survey> {
  const records = new Map(contents.records);
  const damage: KvorumError[] = [];
  const note = (error: unknown): undefined => {
    if (!isDamage(error)) throw error;
    damage.push(error);
  };
  const waiting = recordsOf(contents, 'chain')
    .filter(isUsable)
    .sort((one, other) => other.firstSequence - one.firstSequence);
  const open = new Map<string, { readonly partition: ReplayedPartition; discard(): Promise<void> }>();
  for (const { name, result } of readSegments(target, segmentsBetween(contents, 0, Infinity))) {
    const sequence = originOf(name)?.sequence ?? 0;
    progress.show(() => `replaying segment ${sequence} of ${contents.segments.at(-1)?.last}`);
    for (const chain of waiting.splice(waiting.findLastIndex(({ firstSequence }) => firstSequence > sequence) + 1)) {
      const store = disk.newRunStore();
      const partition = await install(chain, { target, contents, newStore: () => store }).catch(note);
      if (partition === undefined) records.delete(chain.id);
      else open.set(chain.id, { partition, discard: () => disk.discard(store) });
    }
    const all = [...open.values()].map(({ partition }) => partition);
    for (const block of (await result.catch(note))?.blocks ?? []) {
      const partition = open.get(block.chain)?.partition;
      // A chain that the survey has cut ends before its later blocks.
      if (partition?.index !== block.after || block.last > partition.chain.cursor.index) continue;
      await applyBlock(partition, block, Infinity, all).catch(malformed(target, name)).catch(note);
    }
    for (const [id, replay] of open) {
      const { chain, index } = replay.partition;
      if (chain.lastSequence > sequence) continue;
      if (index !== chain.cursor.index) records.delete(id);
      open.delete(id);
      await replay.discard();
    }
  }
  return { contents: { ...contents, records }, damage };
}
