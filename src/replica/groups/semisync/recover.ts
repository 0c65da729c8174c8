import { logIndex, type GroupId, type ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Entry } from '../../../engines/entry.js';
import type { SemisyncOptions } from '../../../engines/semisync/events.js';
import type { SemisyncEntry } from '../../../engines/semisync/messages.js';
import { joinerVote, readVote } from '../../../engines/semisync/vote.js';
import type { CheckpointMark, RecoveredGroup } from '../../../storage/storage.js';
import { recoverLog } from '../ordered/recover.js';
import type { Rejoin } from '../groups.js';

type Recovered = SemisyncOptions['recovered'];

/**
 * Builds the semisync engine's recovered state from a group's checkpoint and log (ordered/recover.ts). The hard state
 * stays unchanged.
 */
export function reconcile(group: GroupId, log: RecoveredGroup | undefined, mark: CheckpointMark | null): Recovered {
  const hardState = log?.hardState ?? null;
  const { restarted: _, entries, ...recovered } = recoverLog(group, log, mark, readVote(hardState).rebuilding);
  return {
    ...recovered,
    hardState,
    entries: entries.map((entry) => ownEntry(group, entry)),
    ...(mark === null ? {} : { appliedTerm: mark.term, quorum: quorumOf(group, mark), termStarts: mark.termStarts }),
  };
}

function ownEntry(group: GroupId, { index, kind, payload, term }: Entry): SemisyncEntry {
  if (kind !== 'membership') return { index, kind, payload, term };
  throw new KvorumError('log_corrupt', `Group ${group}: the log was written by another engine`);
}

export function quorumOf(group: GroupId, { quorum }: CheckpointMark): NonNullable<CheckpointMark['quorum']> {
  if (quorum !== undefined) return quorum;
  throw new KvorumError('checkpoint_corrupt', `Group ${group}: the checkpoint was written by another engine`);
}

/**
 * Gives a member that has lost its state a hard state that has promised the floor's ballot: that of a rebuilding one,
 * unless it keeps its vote. One that is no founder finds its slot in the log.
 */
export function rejoining(
  recovered: Recovered,
  { floor, keepsVote }: Rejoin,
  self: ReplicaId,
  isFounder: boolean,
): Recovered {
  if (recovered.hardState !== null && recovered.hardState.term >= floor.ballot) return recovered;
  const isRebuilding = keepsVote !== true;
  const founderVote = isRebuilding ? null : self;
  const vote = isFounder ? founderVote : joinerVote(0, isRebuilding);
  return { ...recovered, hardState: { term: floor.ballot, vote, commit: logIndex(0) } };
}
