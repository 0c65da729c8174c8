/** `kvorum import --finish`. */
import { hasLeader } from '../../../base/engines.js';
import { KvorumError } from '../../../base/errors/error.js';
import { Checkpoint } from '../applier/checkpoint.js';
import { Databases, isImporting } from '../applier/databases.js';
import { adoptOrphans, completeBatch, handOver, NO_CHECKPOINT } from '../applier/finish.js';
import { readJournal } from '../applier/journal.js';
import { warnOfStored } from '../bound-tally.js';
import { withRetries } from '../../shared/retries.js';
import { largestAccounts } from './accounts.js';
import { RETRY_MS, type FollowContext } from './context.js';
import { finishImportOf05 } from './legacy/finish.js';
import { functionRunner } from './libraries.js';
import { HttpTarget } from './target.js';

/** Returns false if no import was unfinished. */
export async function finishWithoutSource(context: FollowContext): Promise<boolean> {
  using cluster = new HttpTarget(context);
  const mayHaveRecords = context.targets.chosen(0).hasLeader;
  const hasFinished = mayHaveRecords && (await finishImport(cluster, context));
  return (await finishImportOf05(cluster, context)) || hasFinished;
}

async function finishImport(cluster: HttpTarget, run: FollowContext): Promise<boolean> {
  const { client, nowMs, overwrite } = run;
  const marked: number[] = [];
  for (const view of await withRetries(RETRY_MS, () => client.keyspaces())) {
    const { database, keyspace } = view;
    if (database !== undefined && hasLeader(view) && (await isImporting(cluster, cluster.keyspace(keyspace))))
      marked.push(database);
  }
  using checkpoint = await Checkpoint.claim(cluster, false);
  const databases = new Databases(cluster, checkpoint);
  await databases.reopen();
  const context = { checkpoint, cluster, databases, nowMs, runFunction: functionRunner(client, checkpoint) };
  let defect = await completeBatch(context, await readJournal(cluster, checkpoint), overwrite);
  // A kill between the start of a database's import and the next checkpoint leaves it in import mode.
  if (await adoptOrphans(checkpoint, marked)) defect ??= NO_CHECKPOINT;
  await databases.reopen();
  for (const view of await largestAccounts(run)) if (databases.open.has(view.database ?? -1)) warnOfStored(run, view);
  await handOver(checkpoint, databases, defect === null);
  if (defect !== null)
    throw new KvorumError(
      'data_left_out',
      `${defect}. Keys expire again, but keys or parts of transactions may be missing`,
    );
  return !checkpoint.isNew;
}
