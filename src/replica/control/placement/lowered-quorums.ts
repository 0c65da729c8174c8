/** Describes the durability that acknowledged writes lose by a drain or a removal, before the operator orders the change. */
import type { ReplicaId } from '../../../base/brand.js';
import { byRack, type Racks } from '../../../engines/racks.js';

/** The fewest racks that have a committed write. `writeQuorum` is null where a majority commits. */
function racksOfWrite(holders: readonly ReplicaId[], writeQuorum: number | null, racks: Pick<Racks, 'of'>): number {
  const groups = byRack(holders, racks);
  if (writeQuorum !== null) return Math.min(writeQuorum + 1, groups.length);
  let copies = 0;
  return groups.findIndex(({ length }) => 2 * (copies += length) > holders.length) + 1;
}

/** Describes how new holders weaken the commit quorum of a `raft` or `semisync` group; null if they do not. */
export function loweredQuorum(
  before: readonly ReplicaId[],
  after: readonly ReplicaId[],
  writeQuorum: number | null,
  racks: Pick<Racks, 'of'>,
): string | null {
  const [former, next] = [racksOfWrite(before, writeQuorum, racks), racksOfWrite(after, writeQuorum, racks)];
  // A majority of fewer replicas is smaller by its definition, which matters only once it is a single one.
  if (next === 0 || next >= former || (writeQuorum === null && next > 1)) return null;
  const unit = before.some((id) => racks.of(id) !== null) ? 'rack' : 'replica';
  return `the write quorum falls: an acknowledged write may be held by only ${next} ${unit}${next > 1 ? 's' : ''}, instead of ${former}`;
}
