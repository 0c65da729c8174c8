import { indexAfter, type LogIndex } from '../../base/brand.js';
import { raiseCommit } from '../log/commit.js';
import { completeChange } from './change.js';
import { followerCount, followersIn } from './active-members.js';
import type { PlacedQuorum } from './messages.js';
import { epochHeaderOf } from './epoch-header.js';
import { countByRacks, limitByRacks } from './racks.js';
import type { SemisyncState } from './state.js';

/**
 * Leader: commits entries in order, each under the membership and write quorum active for it (rule Q3). A lowered
 * quorum applies only after its own entry, which needs the old one. Entries of earlier epochs commit only together with
 * an entry of the current epoch (rule C1).
 */
export function advanceCommit(state: SemisyncState): void {
  if (state.role !== 'leader') return;
  const { log, quorums } = state;
  let reached = forcedCommitIndex(state);
  for (;;) {
    const [change] = quorums.later(reached);
    const end = change?.index ?? log.lastIndex; // One configuration covers all entries up to `end`.
    const config = quorums.after(reached);
    let upTo = Math.min(end, reachedBy(state, config, config.writeQuorum)) as LogIndex;
    if (upTo <= reached) break;
    upTo = limitByRacks(state, config, reached, upTo);
    // The entry at `end` may need more acknowledgements than those before it.
    if (upTo === end && !isAcknowledged(state, end)) upTo = indexAfter(end, -1);
    reached = upTo;
    if (reached < end || end === log.lastIndex) break;
  }
  if (reached >= state.epochStartIndex && raiseCommit(state, reached)) completeChange(state);
}

/** The highest index durable on the leader and on `writeQuorum` followers of the given configuration. */
function reachedBy(state: SemisyncState, config: PlacedQuorum, writeQuorum: number): LogIndex {
  const followers = followersIn(state, config).map(({ match }) => match);
  return state.rules.reached(state.persistence.persistedIndex, followers, writeQuorum);
}

/**
 * The last acknowledged entry that starts an epoch with its own write quorum, or else the commit index. Such an entry
 * commits everything before it, whose quorums may be permanently out of reach.
 */
function forcedCommitIndex(state: SemisyncState): LogIndex {
  const { commit, log, quorums } = state;
  const opens = quorums.later(commit).filter(({ index }) => epochHeaderOf(log.at(index)).writeQuorum !== null);
  return opens.findLast(({ index }) => isAcknowledged(state, index))?.index ?? commit;
}

function isAcknowledged(state: SemisyncState, index: LogIndex): boolean {
  const { commit, quorums, rules } = state;
  if (reachedBy(state, quorums.after(indexAfter(index, -1)), requiredAcks(state, index)) < index) return false;
  if (!needsHalfOfMembers(state, index)) return true;
  // During a membership change, every majority of the old and of the new members must include a holder of the entry.
  const open = [quorums.after(commit), ...quorums.later(commit).filter((placed) => placed.index < index)];
  return open.every((each) => reachedBy(state, each, rules.forcedStart(followerCount(state, each))) >= index);
}

/** True if the entry starts a forced epoch that may have lost writes or that sets its own write quorum. */
function needsHalfOfMembers({ log }: SemisyncState, index: LogIndex): boolean {
  const { lossPossible, writeQuorum } = epochHeaderOf(log.at(index));
  return lossPossible || writeQuorum !== null;
}

/** Follower acknowledgements needed to commit `index`: the write quorum, and half the members for a forced start. */
export function requiredAcks(state: SemisyncState, index: LogIndex): number {
  const { log, quorums, rules } = state;
  const config = quorums.after(indexAfter(index, -1));
  const required = epochHeaderOf(log.at(index)).writeQuorum ?? config.writeQuorum;
  return needsHalfOfMembers(state, index)
    ? Math.max(required, rules.forcedStart(followerCount(state, config)))
    : required;
}

/** Number of followers that hold `index` durably and are members at that index, as the rack rule counts them. */
export function followersWith(state: SemisyncState, index: LogIndex): number {
  const config = state.quorums.after(indexAfter(index, -1));
  return countByRacks(state, config, ({ match }) => match >= index);
}
