import { logIndex, type GroupId, type ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Entry } from '../../../engines/entry.js';
import type { SemisyncOptions } from '../../../engines/semisync/events.js';
import type { SemisyncEntry } from '../../../engines/semisync/messages.js';
import { founderVote, joinerVote, readVote } from '../../../engines/semisync/vote.js';
import type { CheckpointMark, RecoveredGroup } from '../../../storage/storage.js';
import { recoverLog } from '../ordered/recover.js';
import type { Rejoin } from '../groups.js';

type Recovered = SemisyncOptions['recovered'];

/**
 * Builds the semisync engine's recovered state from a group's checkpoint and log (ordered/recover.ts). The hard state
 * stays unchanged. Only a rebuilding member's log may begin after its checkpoint, because a snapshot may have rolled
 * that member back.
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

/** Narrows an entry to the kinds of semisync. Only raft writes entries of the kind `membership`. */
function ownEntry(group: GroupId, { index, kind, payload, term }: Entry): SemisyncEntry {
  if (kind !== 'membership') return { index, kind, payload, term };
  throw new KvorumError('log_corrupt', `Group ${group}: the log was written by another engine`);
}

/** The quorum state that a checkpoint stores. Only the checkpoints of semisync have one. */
export function quorumOf(group: GroupId, { quorum }: CheckpointMark): NonNullable<CheckpointMark['quorum']> {
  if (quorum !== undefined) return quorum;
  throw new KvorumError('checkpoint_corrupt', `Group ${group}: the checkpoint was written by another engine`);
}

/**
 * Gives a member that has lost its state a new hard state, in which the member has promised the ballot of its rejoin floor.
 * The member may have promised any ballot up to that one before the loss, so it must refuse the lower ones again.
 *
 * The new promise normally counts in no promotion until the member has caught up: the member is **rebuilding**. With
 * `keepsVote` the promise counts at once, as if the member's log ended at the floor.
 */
export function rejoining(
  recovered: Recovered,
  { floor, keepsVote }: Rejoin,
  self: ReplicaId,
  isFounder: boolean,
): Recovered {
  // A member that restarts during its rebuild has stored this promise already, or a later one.
  if (recovered.hardState !== null && recovered.hardState.term >= floor.ballot) return recovered;
  const isRebuilding = keepsVote !== true;
  // A member that joined after the bootstrap has forgotten its ballot slot. With a minimum of 0, it takes the slot from the log.
  const vote = isFounder ? founderVote(self, isRebuilding) : joinerVote(0, isRebuilding);
  return { ...recovered, hardState: { term: floor.ballot, vote, commit: logIndex(0) } };
}
