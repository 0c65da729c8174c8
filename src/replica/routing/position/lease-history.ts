/** The histories in which a lease exists (kv/LEASES.md, "Histories"). */
import { KvorumError } from '../../../base/errors/error.js';
import { historyText, parseHistory } from '../../../base/session-format.js';
import type { Keyspace } from '../../router.js';
import { compareHistories, lineageOf, unknownHistory } from './position.js';

/** Calls `then` with the history for a new lease. One without the cluster's identity would be valid in every cluster. */
export function withLeaseHistory(keyspace: Keyspace, then: (history: string) => void): void {
  const name = (): void => then(historyText(lineageOf(keyspace).history));
  if (keyspace.lineage === undefined) name();
  else keyspace.lineage.whenIdentified(name);
}

/**
 * Throws unless the keyspace has the leases of all comma-separated histories in `named`. A recovery begins a new
 * history, but keeps the keys, so their owners must still be able to renew and release them.
 */
export function checkLeaseHistories(named: string | undefined, keyspace: Keyspace): void {
  if (named === undefined) return;
  const { history: known, creation = known.created, recoveries = [] } = lineageOf(keyspace);
  for (const text of named.split(',')) {
    const history = parseHistory(text.trim());
    if (history === null) throw new KvorumError('bad_request', 'X-Kvorum-History takes the "history" of leases');
    // A survivor that lagged uses the later revisions of the system group again, for other creations.
    const isInherited = recoveries.some(
      (each) => each.cluster === history.cluster && Math.max(creation, history.created) <= each.revision,
    );
    const cluster = isInherited ? known.cluster : history.cluster;
    const created = history.created >= creation ? Math.max(history.created, known.created) : history.created;
    const relation = compareHistories({ cluster, created }, known);
    if (relation === 'ahead') throw unknownHistory(keyspace.name);
    if (relation === 'same') continue;
    const detail = `The lease is from before keyspace ${keyspace.name} was created again, or from another cluster`;
    throw new KvorumError('causal_history_lost', detail);
  }
}
