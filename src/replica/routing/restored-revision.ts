import type { Revision } from '../../base/brand.js';
import { KvorumError } from '../../base/errors/error.js';
import type { KvReader } from '../../kv/types.js';
import { readIdentity } from '../control/founding/cluster-identity.js';
import { PAST_UNKNOWN } from '../control/metadata/floors.js';
import type { Keyspace, Router, WriteWaiter } from '../router.js';

/**
 * Raises every partition of a keyspace to `revision`, for a restore. It first notes that the cluster has an unknown past:
 * the cluster of the backup may have had further keyspaces, which users will create here again.
 */
export function raiseForRestore(
  { system }: Pick<Router, 'system'>,
  keyspace: Keyspace,
  revision: Revision,
  waiter: WriteWaiter,
): void {
  const raise = (): void => keyspace.submit({ operations: [], minRevision: revision }, waiter, 0);
  if (system === undefined) return raise();
  const onError: WriteWaiter['onError'] = (token, error) => waiter.onError(token, error);
  const onReadable = (token: number, reader: KvReader): void => {
    // The entry with a new cluster's identity says that its past is known, and would undo an earlier note.
    if (readIdentity(reader) === null)
      return onError(token, new KvorumError('starting', 'The cluster has no identity yet'));
    system.group.submit({ operations: [PAST_UNKNOWN] }, { onPut: raise, onResult: raise, onError }, 0);
  };
  system.group.read('linearizable', { onReadable, onError }, 0);
}
