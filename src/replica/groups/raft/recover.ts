import { logIndex, type GroupId } from '../../../base/brand.js';
import type { HardState, RaftOptions } from '../../../engines/raft/events.js';
import type { CheckpointMark, RecoveredGroup } from '../../../storage/storage.js';
import { recoverLog } from '../ordered/recover.js';
import { isBefore } from '../../../engines/log/log.js';
import type { Rejoin } from '../groups.js';

type Recovered = RaftOptions['recovered'];

/** Builds the raft engine's recovered state from a group's checkpoint and log (ordered/recover.ts). */
export function reconcile(group: GroupId, log: RecoveredGroup | undefined, mark: CheckpointMark | null): Recovered {
  const { restarted, ...recovered } = recoverLog(group, log, mark);
  return {
    ...recovered,
    hardState: raiseTerm(log?.hardState ?? null, mark),
    ...(mark === null ? {} : { membership: mark.membership, termStarts: mark.termStarts }),
    // The memberships of a log that restarts at the checkpoint refer to dropped entries.
    ...(log?.memberships && !restarted ? { memberships: log.memberships } : {}),
  };
}

/**
 * Raises the hard state to the checkpoint's term, which the checkpoint proves to have begun. With an older hard state
 * this member cannot have voted in that term, because a vote is durable before it is sent (rule R3).
 */
function raiseTerm(hardState: HardState | null, mark: CheckpointMark | null): HardState | null {
  if (mark === null) return hardState;
  const commit = logIndex(Math.max(hardState?.commit ?? 0, mark.index));
  if (hardState === null || hardState.term < mark.term) return { term: mark.term, vote: null, commit };
  return { ...hardState, commit };
}

/** Adapts the engine's options to a member that has lost its state. Its vote in the floor's ballot counts as cast. */
export function rejoining(options: RaftOptions, { floor, founders, keepsVote }: Rejoin): RaftOptions {
  const { recovered, self } = options;
  const { hardState } = recovered;
  const spent = { term: floor.ballot, vote: self, commit: hardState?.commit ?? logIndex(0) };
  return {
    ...options,
    membership: founders,
    floor: options.floor !== undefined && isBefore(floor, options.floor) ? options.floor : floor,
    hasLostVotes: keepsVote !== true,
    recovered: floor.ballot > (hardState?.term ?? 0) ? { ...recovered, hardState: spent } : recovered,
  };
}
