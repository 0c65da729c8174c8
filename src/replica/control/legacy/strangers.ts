/**
 * Tells histories apart where a replica states no history id, as up to release 0.7. Two clusters that share no voter's id
 * contradict each other nowhere, and pass.
 */
import type { ReplicaId } from '../../../base/brand.js';
import type { IncarnationTable } from '../../../engines/messages.js';
import type { FirstReplica } from '../../../storage/storage.js';
import type { Introduction } from '../admission/introductions.js';
import { boundFoldersOf, type KnownPeers } from '../admission/peers.js';
import { descendsFrom } from '../repair/incarnations.js';

/**
 * The members in a newer table whose directories do not descend from those that are known here. A replacement retires the
 * former directory and `kvorum recover` does not, so a table with such members is of another history.
 */
export function strangersInTable(table: IncarnationTable, self: ReplicaId, known: KnownPeers): readonly FirstReplica[] {
  if (table.epoch <= (known.incarnations?.epoch ?? 0)) return [];
  return table.replicas.filter((entry) => {
    const bound = boundFoldersOf(entry.id, self, known);
    return bound.length > 0 && !bound.some((folder) => descendsFrom(entry, folder));
  });
}

/**
 * The members that a voter introduces with other directories than those known here, if the two agree on none. The voter
 * then belongs to another cluster of the same name. Replaced members are left out, since memberships keep former directories.
 */
export function strangersIntroduced(
  { by, members }: Introduction,
  self: ReplicaId,
  known: KnownPeers,
): readonly FirstReplica[] {
  if (!members.some(({ id, learner }) => id === by && learner !== true)) return [];
  const bound = (id: ReplicaId): readonly string[] => boundFoldersOf(id, self, known);
  if (bound(by).length > 0 || members.some(({ folder, id }) => folder !== null && bound(id).includes(folder)))
    return [];
  const isReplaced = (id: ReplicaId): boolean => known.incarnations?.replicas.some((each) => each.id === id) === true;
  return members.filter(({ folder, id }) => folder !== null && bound(id).length > 0 && !isReplaced(id));
}

export function strangersText(peer: ReplicaId, self: ReplicaId, strangers: readonly FirstReplica[]): string {
  return (
    `${peer} and ${self} hold different histories of the cluster, as after \`kvorum recover\` or a new bootstrap: ` +
    `they know ${strangers.map(({ id }) => id).join(', ')} with different data directories. Keep the data directory of the ` +
    'outdated replica aside, and start it with an empty one'
  );
}
