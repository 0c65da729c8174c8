import type { Progress } from '../../shared/progress.js';
import { isUsable, recordsOf, type Chain } from '../contents.js';
import { replayChains } from '../replay.js';
import { surveyArchive, surveyRest, type Survey } from '../survey.js';
import type { ArchiveTarget } from '../target.js';
import { withStores } from './archived-backup.js';

/** Reads every object and replays every chain. Returns the contents that are intact, and the damage. */
export async function verifyArchive(target: ArchiveTarget, found: Survey, progress: Progress): Promise<Survey> {
  let objects = 0;
  const onObject = (): void => {
    objects++;
    progress.show(() => `read ${objects} objects`);
  };
  const survey = await surveyArchive(target, found, onObject);
  const { contents, damage } = found.damage.length === 0 ? survey : await surveyRest(target, survey, onObject);
  const generations = generationsOf(recordsOf(contents, 'chain').filter(isUsable));
  for (const [at, chains] of generations.entries()) {
    const onProgress = (): void => progress.show(() => `replaying ${at + 1} of ${generations.length}`);
    await withStores((newStore) => replayChains(chains, Infinity, { target, contents, newStore, onProgress }));
  }
  return { contents, damage };
}

/** Groups the chains so that no group has two of one partition. A replay of a group then needs room for the data only once. */
function generationsOf(chains: readonly Chain[]): readonly (readonly Chain[])[] {
  const counts = new Map<string, number>();
  const generations: Chain[][] = [];
  for (const chain of chains) {
    const name = `${chain.place.keyspace}/${chain.place.partition}`;
    const generation = counts.get(name) ?? 0;
    counts.set(name, generation + 1);
    (generations[generation] ??= []).push(chain);
  }
  return generations;
}
