/** The pure rules that move one group towards the members of the cluster. */
import { parseGroupId, type ReplicaId } from '../../../base/brand.js';
import { membershipStatusOf } from '../../groups/raft/membership-effect.js';
import type { MembershipRequest } from '../../router.js';
import { SYSTEM_GROUP } from '../metadata/records.js';
import { departing, intentOf } from './intents.js';
import { desiredRole, type GroupState, type Situation } from './situation.js';

/** The change that the group still owes one replica; null if there is none. */
function owed(situation: Situation, state: GroupState, id: ReplicaId): MembershipRequest | null {
  const { cluster, intents } = situation;
  const isSystem = state.group === SYSTEM_GROUP;
  if (state.engine === 'raft' && !isSystem && intents.exempt.includes(id)) return null;
  const role = membershipStatusOf(id, state.membership);
  const desired = desiredRole(situation, id);
  // Additions reach the system group first, and the other groups follow its membership.
  const intent = isSystem ? intentOf(intents, id) : undefined;
  const info = intent?.state === 'joining' ? intent.member : cluster.members.find((each) => each.id === id);
  const member = { id, peer: null, http: null, redis: null, region: null, ...info, folder: null };
  if (role === 'removed') return null;
  if (desired === 'removed') {
    if (role !== 'unknown') return { op: 'remove', replica: id };
    // Only a removal retires an id, which an outdated leader could otherwise still add.
    return intent?.stage === 'removed' ? { op: 'add', member } : null;
  }
  const votes = desired === 'voter' || intent?.stage === 'voter';
  if (role !== 'unknown')
    return votes && role === 'learner' ? { op: 'promote', replica: id, untilCaughtUp: true } : null;
  const belongs = desired !== 'unknown' || (intent?.state === 'joining' && intent.stage !== 'awaited');
  return (state.engine === 'semisync' ? votes : belongs) ? { op: 'add', member } : null;
}

/** Whether the observing replica is to join the group but has not yet, and so knows nothing of its members. */
export function isUnseen(situation: Situation, state: GroupState): boolean {
  return owed(situation, state, situation.self)?.op === 'add';
}

/** The groups that are not known to give the replica its desired role. */
export function lateGroups(situation: Situation, id: ReplicaId): readonly GroupState[] {
  return situation.groups.filter((state) => {
    const role = membershipStatusOf(situation.self, state.membership);
    if (role === 'unknown' || role === 'removed') return isUnseen(situation, state);
    return !state.isSettled || owed(situation, state, id) !== null;
  });
}

/** The changes that the group can make now, additions first so that it keeps more copies meanwhile. */
export function possibleSteps(situation: Situation, state: GroupState): readonly MembershipRequest[] {
  if (!state.isSettled) return [];
  const { cluster, intents, isUp } = situation;
  const ids = new Set([...cluster.members, ...intents.list, ...state.membership.members].map(({ id }) => id));
  const isPossible = ({ op }: MembershipRequest, id: ReplicaId): boolean => {
    if (op !== 'remove') return isUp(id) || (op === 'add' && state.engine === 'raft');
    if (state.engine === 'semisync') return id !== state.leader;
    if (state.group !== SYSTEM_GROUP || intentOf(intents, id) === undefined) return true;
    // The system group goes last, since it tells the replica of new groups that need its vote, also after an absence.
    return lateGroups(situation, id).every(({ group }) => group === SYSTEM_GROUP);
  };
  const steps = [...ids].flatMap((id) => {
    const step = owed(situation, state, id);
    return step !== null && isPossible(step, id) ? step : [];
  });
  return [...steps.filter(({ op }) => op !== 'remove'), ...steps.filter(({ op }) => op === 'remove')];
}

/** The replica whose role a change concerns. */
export function subjectOf(step: MembershipRequest): ReplicaId {
  return step.op === 'add' ? step.member.id : step.replica;
}

/** The change to try after that of `failed` has not succeeded: the same while it progresses, and otherwise the next in turn. */
export function nextStep(
  steps: readonly MembershipRequest[],
  failed: ReplicaId | null,
  isProgressing: boolean,
): MembershipRequest | undefined {
  const at = steps.findIndex((step) => subjectOf(step) === failed);
  return at !== -1 && isProgressing ? steps[at] : steps[(at + 1) % steps.length];
}

/** The voter that is to take over from a departing leader; null if the leader stays, or no voter qualifies. */
export function successorIn(situation: Situation, { group, leader, membership }: GroupState): ReplicaId | null {
  const { cluster, intents, isUp, rebuilding } = situation;
  const leaves = (id: ReplicaId): boolean => cluster.removed.includes(id) || departing(intents).includes(id);
  if (leader === null || !leaves(leader)) return null;
  // The cluster's order gives all databases the same successor.
  const able = cluster.voters.filter(
    (id) => membership.voters.includes(id) && !leaves(id) && isUp(id) && id !== rebuilding,
  );
  return able[parseGroupId(group).partition % able.length] ?? null;
}
