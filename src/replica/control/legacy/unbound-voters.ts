import type { ReplicaId } from '../../../base/brand.js';
import type { Membership } from '../../../engines/raft/membership.js';
import type { FirstReplica } from '../../../storage/storage.js';

/**
 * Binds the voters from before recorded bootstraps, whose memberships name no directory, to the one that they were `seen`
 * with (rule M4). A recorded directory overrides a seen one: this replica may have met a wiped voter while it still took it
 * for a learner.
 */
export function unboundVoters(
  memberships: readonly Membership[],
  seen: ReadonlyMap<ReplicaId, string>,
): readonly FirstReplica[] {
  const unbound = new Set(memberships.flatMap((of) => [...of.voters, ...of.outgoing]));
  for (const { members } of memberships) for (const { folder, id } of members) if (folder !== null) unbound.delete(id);
  return [...seen].flatMap(([id, folder]) => (unbound.has(id) ? [{ id, folder }] : []));
}
