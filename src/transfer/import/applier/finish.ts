/** Ends an import, with or without its source. */
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { Applier, type ApplierContext } from './applier.js';
import type { Checkpoint } from './checkpoint.js';
import { allEnded } from './cluster.js';
import type { Databases } from './databases.js';
import type { Journal } from './journal.js';
import { StartOver } from './stream.js';

export const NO_CHECKPOINT = 'The import has no checkpoint, so its partitions may have reached different offsets';

/** Ends import mode with one request to each partition, and then forgets the import. */
export async function handOver(checkpoint: Checkpoint, { open }: Databases, isCaughtUp = true): Promise<void> {
  // Once keys expire by the cluster's clock, the stream no longer applies to them.
  await checkpoint.save({ positions: null, isCaughtUp });
  await allEnded([...open.values()].map((database) => database.each((partition) => partition.end())));
  await checkpoint.remove();
}

/**
 * Completes the batch that a kill has interrupted, over the changes of others only if it `overwrites`. Returns why the copy
 * is no state of the source; null if it is one.
 */
export async function completeBatch(
  context: Omit<ApplierContext, 'master'>,
  journal: Journal | null,
  overwrites: boolean,
): Promise<string | null> {
  const { checkpoint, databases } = context;
  const { isCaughtUp, isConflictReported, positions } = checkpoint.state;
  if (checkpoint.isNew) return null;
  if (positions === null) return isCaughtUp ? null : 'The import had stopped in its load, or at a command that failed';
  if (journal === null) return null;
  const change = overwrites ? null : await databases.foreignChange();
  if (change !== null) {
    if (isConflictReported) return 'The last batch was not completed';
    await checkpoint.save({ isConflictReported: true });
    throw new KvorumError(
      'follow_stopped',
      `${change}, and the last batch may be incomplete. Add --overwrite to complete it over those changes, or repeat this command to leave it`,
    );
  }
  try {
    await new Applier(journal, { ...context, master: journal.master }).redo();
    return null;
  } catch (error) {
    if (error instanceof StartOver || (isKvorumError(error) && error.spec.retry === 'never'))
      return `The last batch failed: ${error.message}`;
    throw error;
  }
}

/** Adds the `marked` databases to the checkpoint. Returns true if it lacked one. */
export async function adoptOrphans(checkpoint: Checkpoint, marked: readonly number[]): Promise<boolean> {
  const { databases } = checkpoint.state;
  const orphans = marked.filter((number) => !(number in databases)).map((number) => [number, []] as const);
  if (orphans.length > 0)
    await checkpoint.save({
      positions: null,
      isCaughtUp: false,
      databases: { ...databases, ...Object.fromEntries(orphans) },
    });
  return orphans.length > 0;
}
