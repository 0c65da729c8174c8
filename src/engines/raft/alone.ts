/* Recovery from the loss of a majority: an operator makes one member the only voter, with the log that it has. */
import { indexAfter, type ReplicaId, type Term } from '../../base/brand.js';
import { assert } from '../../base/assert.js';
import { commitTo } from './commit.js';
import { votersOnly, type Membership, type MembershipRefusal } from './membership.js';
import { changed, finalOf } from './membership-rules.js';
import { isJoint, isListed } from './quorum.js';
import { rejoinFloorOf } from './rejoin.js';
import { activateMembership, becomeFollower } from './role.js';
import { membershipOf, type RaftState } from './state.js';

/**
 * Builds a sequence of ordinary membership changes (rule M1) from `from` to `self` as the only voter, so that a member that
 * replays the log sees nothing unusual. The other ids are retired (rule M3), unless members may return.
 */
export function stepsToAlone(
  self: ReplicaId,
  from: Membership,
  folder: string | null,
  returns: boolean,
): readonly Membership[] | MembershipRefusal {
  const alone = votersOnly([self]);
  if (from.voters.length === 0) return [alone];
  const steps: Membership[] = [];
  const now = (): Membership => steps.at(-1) ?? from;
  const take = (next: Membership | MembershipRefusal): MembershipRefusal | null => {
    if (typeof next === 'string') return next;
    steps.push(returns ? { ...next, removed: from.removed } : next);
    return isJoint(next) ? take(finalOf(now())) : null;
  };
  if (isJoint(from)) take(finalOf(from));
  if (returns && !isListed(now(), self))
    for (const member of alone.members) take(changed(now(), { op: 'add', member }));
  const refusal = now().voters.includes(self) ? null : take(changed(now(), { op: 'promote', replica: self, folder }));
  if (refusal !== null) return refusal;
  for (const replica of [...now().voters, ...now().learners]) {
    if (replica !== self) take(changed(now(), { op: 'remove', replica }));
  }
  return steps;
}

/**
 * Appends and commits those steps in a new term, as if a leader had sent them. This commits the whole local log. The driver
 * must have cut the member off from its former peers, whose logs may now contradict it.
 */
export function continueAlone(state: RaftState): void {
  if (state.installing !== null) return;
  const { log, options, self } = state;
  const steps = stepsToAlone(self, membershipOf(state), null, true);
  assert(typeof steps !== 'string', 'a member that may return can become a voter');
  // A later term also puts the log beyond a rejoin floor that it has not reached.
  const term = (Math.max(state.term, rejoinFloorOf(options).term) + 1) as Term;
  becomeFollower(state, term, null);
  // The last entry is of the new term even if no step is needed.
  for (const membership of steps.length > 0 ? steps : [membershipOf(state)]) {
    const payload = options.codec.encode(membership);
    log.append({ index: indexAfter(log.lastIndex), term, kind: 'membership', payload });
    activateMembership(state, log.at(log.lastIndex));
    commitTo(state, log.lastIndex);
  }
}
