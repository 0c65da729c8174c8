/** Ends an import, with or without its source. */
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { Applier } from './applier.js';
import { Checkpoint } from './checkpoint.js';
import { StartOver, type FollowContext } from './context.js';
import { Databases } from './databases.js';
import { reindex, release } from './held-expiries.js';
import { readJournal } from './journal.js';
import { unfinishedKeyspaces } from './marker.js';

/** Releases the expiries before `heldUntilMs`, and deletes the importer's keys. */
export async function handOver(checkpoint: Checkpoint, { open }: Databases, heldUntilMs: number): Promise<void> {
  await Promise.all([...open.values()].map((database) => release(database, heldUntilMs)));
  await Promise.all([...open.values()].map((database) => database.removeMarkers()));
  await checkpoint.remove();
}

/** Completes the batch that a kill has interrupted. Returns why the copy is no state of the source; null if it is one. */
async function completeBatch(
  context: FollowContext,
  checkpoint: Checkpoint,
  databases: Databases,
): Promise<string | null> {
  const { isCaughtUp, isConflictReported, positions } = checkpoint.state;
  if (positions === null) return isCaughtUp ? null : 'The import had stopped in its load, or at a command that failed';
  using journal = await readJournal(context, checkpoint);
  if (journal === null) return null;
  const change = context.overwrite ? null : await databases.foreignChange();
  if (change !== null) {
    if (isConflictReported) return 'The last batch was not completed';
    await checkpoint.save({ isConflictReported: true });
    throw new KvorumError(
      'follow_stopped',
      `${change}, and the last batch may be incomplete. Add --overwrite to complete it over those changes, or repeat this command to leave it`,
    );
  }
  try {
    await new Applier(journal, { ...context, checkpoint, databases, master: journal.master }).redo();
    return null;
  } catch (error) {
    if (error instanceof StartOver || (isKvorumError(error) && error.spec.retry === 'never'))
      return `The last batch failed: ${error.message}`;
    throw error;
  }
}

/** `kvorum import --finish`. Returns false if no import was unfinished. */
export async function finishWithoutSource(context: FollowContext): Promise<boolean> {
  const marked = await unfinishedKeyspaces(context.client, context.targets.connect, true);
  using checkpoint = await Checkpoint.claim(context.client, false);
  using redone = new Databases(context, checkpoint);
  await redone.reopen();
  let defect = checkpoint.isNew ? null : await completeBatch(context, checkpoint, redone);
  // A restore or a FLUSHDB can leave markers in databases that no checkpoint names.
  const orphans = Object.fromEntries(
    marked.flatMap(({ database }) => (database === undefined ? [] : [[database, []]])),
  );
  if (Object.keys(orphans).some((database) => !(database in checkpoint.state.databases)))
    defect ??= 'The import has no checkpoint, as after a restore, so its partitions may have reached different offsets';
  await checkpoint.save({
    positions: null,
    isCaughtUp: defect === null,
    databases: { ...orphans, ...checkpoint.state.databases },
  });
  // A failed batch leaves writes in its lanes.
  using databases = new Databases(context, checkpoint);
  await databases.reopen();
  for (const database of databases.open.values()) await reindex(database, -Infinity);
  await handOver(checkpoint, databases, -Infinity);
  if (defect !== null)
    throw new KvorumError(
      'data_left_out',
      `${defect}. Expiries are restored, but keys or parts of transactions may be missing`,
    );
  return !checkpoint.isNew;
}
