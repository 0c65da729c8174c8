import { parseDatabaseName } from '../../base/databases.js';
import { hasLeader } from '../../base/engines.js';
import type { KeyspaceView } from '../../client/status.js';

/**
 * Says why a keyspace cannot hold collections, as a clause in lower case with the remedy; null if it can. A restore or import
 * asks before its first write. An unwritten database is judged by the default keyspace, and any other missing one is taken
 * to have a leader. `needsOrder`: there are lists or streams.
 */
export function collectionRefusal(
  keyspaces: readonly KeyspaceView[],
  name: string,
  hasExpiringFields = false,
  needsOrder = false,
): string | null {
  const viewOf = (wanted: string | undefined): KeyspaceView | undefined =>
    keyspaces.find(({ keyspace }) => keyspace === wanted);
  const view = viewOf(name) ?? viewOf(parseDatabaseName(name)?.like);
  if (view === undefined || hasLeader(view)) return null;
  const isMergeable = !hasExpiringFields && !needsOrder;
  if (view.conflicts === 'merge' && isMergeable) return null;
  const able = keyspaces.filter(hasLeader).map(({ keyspace }) => keyspace);
  const remedy = `a raft or semisync keyspace can${able.length === 0 ? '' : `: ${able.join(', ')}`}`;
  const held = view.conflicts === 'merge' ? 'no lists, streams or expiring hash fields' : 'only strings';
  return `the engine ${view.engine} of keyspace ${name} holds ${held} (${remedy})${isMergeable ? ', unless it has conflicts: merge' : ''}`;
}
