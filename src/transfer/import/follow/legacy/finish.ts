/** Finishes an import that 0.5 has begun, at any feature level from 4 on. Frozen. */
import { KvorumError } from '../../../../base/errors/error.js';
import type { AppliedDatabases } from '../../applier/applier.js';
import { Checkpoint, type CheckpointState } from '../../applier/checkpoint.js';
import { adoptOrphans, completeBatch, NO_CHECKPOINT } from '../../applier/finish.js';
import { journalOf } from '../../applier/journal.js';
import { IMPORT_PREFIX_OF_05 } from '../../../../kv/legacy/state-keys.js';
import type { FollowContext } from '../context.js';
import { functionRunner } from '../libraries.js';
import type { HttpTarget } from '../target.js';
import { DatabaseOf05, held, KeyMarker, logged } from './database.js';
import { JOURNAL_KEY, keyspacesMarkedBy05 } from './marks.js';
import { warnOfStored } from '../../bound-tally.js';

/** The checkpoint of 0.5 lists, for each database, the unmarked revisions of its partitions after the load. */
class DatabasesOf05 implements AppliedDatabases {
  readonly open = new Map<number, DatabaseOf05>();
  readonly #cluster: HttpTarget;
  readonly #checkpoint: Checkpoint;

  constructor(cluster: HttpTarget, checkpoint: Checkpoint) {
    this.#cluster = cluster;
    this.#checkpoint = checkpoint;
  }

  get progress(): CheckpointState['databases'] {
    return this.#checkpoint.state.databases;
  }

  async reopen(): Promise<void> {
    this.open.clear();
    for (const number of Object.keys(this.progress)) await this.get(Number(number));
  }

  async get(number: number): Promise<DatabaseOf05> {
    const known = this.open.get(number);
    if (known !== undefined) return known;
    const isNew = !(number in this.progress);
    const keyspace = await this.#cluster.open(number, isNew);
    const database = new DatabaseOf05(keyspace, keyspace === this.#cluster.home);
    for await (const { length } of isNew ? database.keys() : [])
      if (length > 0) throw new KvorumError('follow_stopped', `Keyspace ${keyspace.name} has keys of others`);
    await database.claim(this.#checkpoint);
    this.open.set(number, database);
    if (isNew)
      await this.#checkpoint.save({ databases: { ...this.progress, [number]: await database.unmarkedRevisions() } });
    return database;
  }

  async foreignChange(): Promise<string | null> {
    for (const [number, database] of this.open) {
      if ((await database.unmarkedRevisions()).join() !== this.progress[number]?.join())
        return `Keyspace ${database.keyspace.name} was changed by another client, a restore, an expiry or a split`;
    }
    return null;
  }
}

/** Returns false if there is no such import. */
export async function finishImportOf05(cluster: HttpTarget, context: FollowContext): Promise<boolean> {
  const { client, nowMs, overwrite, targets } = context;
  const marked = await keyspacesMarkedBy05(client, targets.connect, true);
  if (marked.length === 0) return false;
  using checkpoint = await Checkpoint.claim(cluster, false, new KeyMarker(client, IMPORT_PREFIX_OF_05));
  const databases = new DatabasesOf05(cluster, checkpoint);
  await databases.reopen();
  const journal = await journalOf(
    checkpoint.state,
    async (at) => (await logged(client, ['LINDEX', JOURNAL_KEY, at]))[0],
  );
  const runFunction = functionRunner(client, checkpoint);
  let defect = await completeBatch(
    { checkpoint, cluster, databases, nowMs, runFunction, storedTime: held },
    journal,
    overwrite,
  );
  // A restore or a FLUSHDB can leave markers in databases that no checkpoint names.
  if (
    await adoptOrphans(
      checkpoint,
      marked.flatMap(({ database }) => database ?? []),
    )
  )
    defect ??= `${NO_CHECKPOINT}, as after a restore`;
  await checkpoint.save({ positions: null, isCaughtUp: defect === null }, [['DEL', JOURNAL_KEY]]);
  await databases.reopen();
  for (const view of marked) warnOfStored(context, view);
  for (const database of databases.open.values()) await database.release();
  for (const database of databases.open.values()) await database.removeMarkers();
  await checkpoint.remove();
  if (defect === null) return true;
  throw new KvorumError(
    'data_left_out',
    `${defect}. Expiries are restored, but keys or parts of transactions may be missing`,
  );
}
