/** `restore --rewind` against a running cluster. */
import { randomInt } from 'node:crypto';
import { parseDatabaseName } from '../../../base/databases.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { KvorumClient } from '../../../client/client.js';
import { LOAD_ID_MAX } from '../../../commands/chunks.js';
import { choose } from '../../archive/cluster/archived-backup.js';
import { headAt } from '../../archive/replay.js';
import { keyspaceIn } from '../../backup/format/settings.js';
import { createDatabases } from '../../backup/restore/restore-databases.js';
import { createKeyspace } from '../../backup/restore/restore-keyspaces.js';
import { rewind, type RewindOptions, type RewindRequest, type Rewound } from '../rewind.js';
import { keyspacesSince } from '../selection.js';
import { httpTarget } from './http-target.js';
import type { OpenArchive } from './open-archive.js';

export function randomId(): number {
  return randomInt(1, LOAD_ID_MAX);
}

export async function rewindCluster(
  client: KvorumClient,
  open: OpenArchive,
  request: Omit<RewindRequest, 'choices'>,
  options: Pick<RewindOptions, 'isDryRun' | 'onClosed' | 'onKey' | 'warn'>,
): Promise<Rewound> {
  const { atMs, keyspaces } = request;
  const { tail } = open;
  const cluster = httpTarget(client);
  // The time of a mistake may be more recent than the archive.
  if (atMs <= (await cluster.catalog()).completeMs) await tail.reach(atMs, keyspaces, cluster, open);
  const { contents, target } = tail;
  keyspacesSince(tail, keyspaces, 0);
  const { choices } = choose(target, { contents, damage: [] }, { at: atMs, keyspaces }, true);
  const create = async (names: readonly string[]): Promise<void> => {
    const { settings = {} } = await headAt(choices, atMs, { contents, target, withUsers: false });
    for (const name of names) {
      const saved = keyspaceIn(settings, name);
      if (saved === undefined)
        throw new KvorumError('unknown_keyspace', `There is no keyspace ${name}, now or at that time`);
      const { database, options: given } = saved;
      if (parseDatabaseName(name) !== null) await createDatabases(client, new Map([[name, name]]));
      else await createKeyspace(client, name, { ...given, ...(database !== undefined && { database }) }, options.warn);
    }
  };
  return await rewind({ ...request, choices }, { ...open, ...options, cluster, create, random: randomId });
}
