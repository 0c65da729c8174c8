/** The pure rules by which an operator's request changes the intents. Each throws the error of a refusal. */
import type { ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { MemberInfo } from '../../../engines/raft/membership.js';
import { alreadyMember, idRemoved, sameAddresses } from '../../groups/raft/membership-effect.js';
import type { MemberRequest } from '../../member-control.js';
import { lateGroups } from './group-steps.js';
import { intentOf, leaversOf, withIntent, type Intents, type Joining, type Leaving } from './intents.js';
import { obstacleTo } from './obstacles.js';
import { desiredRole, type Situation } from './situation.js';

/**
 * The absence after which a replica leaves without a handover. One that ran when its removal was first ordered gets the
 * time for a restart, since a script repeats the command without looking.
 */
export const GIVE_UP_MS = { first: 3000, repeated: 30_000 } as const;

/** The part of a timeout that is always left for the steps of a removal. */
const STEPS_MS = 4000;

/** With `awaitsStart`, a new replica becomes a learner, and so counts in leaderless quorums, only once it runs. */
export function requested(before: Situation, request: MemberRequest, awaitsStart: boolean): Intents {
  const { id } = request;
  const exempt = before.intents.exempt.filter((each) => each !== id);
  const situation = { ...before, intents: { ...before.intents, exempt } };
  if (request.op === 'remove') return removal(situation, id);
  if (desiredRole(situation, id) === 'removed') throw idRemoved(id);
  const known = intentOf(situation.intents, id);
  if (known?.state === 'leaving')
    throw new KvorumError('already_member', `${id} is leaving. To keep it: kvorum member cancel ${id}`);
  const info = situation.cluster.members.find((each) => each.id === id);
  if (request.op === 'promote') return addition(situation, info ?? known?.member ?? listed(situation, id), true, true);
  const { member, promote, replaces } = request;
  if (info !== undefined && !sameAddresses(member, situation.cluster)) throw alreadyMember(id, situation.cluster);
  const intents = addition(situation, member, promote || replaces !== undefined, awaitsStart);
  if (replaces === id) throw new KvorumError('bad_request', `The replacement of ${id} needs a new id`);
  if (replaces === undefined) return intents;
  const former = leaversOf(intents).find((each) => each.id === replaces)?.replacedBy;
  const replaced = removal({ ...situation, intents }, replaces, id);
  return former === undefined || former === id ? replaced : superseded({ ...situation, intents: replaced }, former);
}

/** The time that a removal may spend on the leaver's clients: at most half of its request's timeout. */
export function graceWithin(timeoutMs: number): number {
  return Math.max(0, Math.min(Math.floor(timeoutMs / 2), timeoutMs - STEPS_MS));
}

/** Limits the time that each removal which a request begins spends on the leaver's clients. Null is no limit. */
export function withGrace(before: Intents, intents: Intents, graceMs: number | null): Intents {
  if (graceMs === null) return intents;
  const list = intents.list.map((intent) =>
    intent.state === 'leaving' && intentOf(before, intent.id)?.state !== 'leaving' ? { ...intent, graceMs } : intent,
  );
  return { ...intents, list };
}

/** Withdraws a successor that no replacement names any more, unless it votes already. */
function superseded(situation: Situation, id: ReplicaId): Intents {
  const isNamed = leaversOf(situation.intents).some(
    ({ replacedBy, stage }) => replacedBy === id && stage !== 'removed',
  );
  if (isNamed || intentOf(situation.intents, id)?.state !== 'joining') return situation.intents;
  const intents = withdrawn(situation, id);
  const intent = intentOf(intents, id);
  // The operator has not named this replica, and so has not given up the leaderless writes that it may have taken.
  return intent?.state === 'leaving' ? withIntent(intents, id, { ...intent, givesUpAfterMs: undefined }) : intents;
}

function listed({ groups }: Situation, id: ReplicaId): MemberInfo {
  const info = groups.flatMap(({ membership }) => membership.members).find((each) => each.id === id);
  if (info === undefined) throw new KvorumError('unknown_member', `There is no member ${id}`);
  return info;
}

function addition(situation: Situation, member: MemberInfo, votes: boolean, awaitsStart: boolean): Intents {
  const { intents } = situation;
  const { id } = member;
  const known = intentOf(intents, id);
  if (known?.state === 'joining') return withIntent(intents, id, { ...known, member, votes: known.votes || votes });
  const role = desiredRole(situation, id);
  if (role === 'voter' || (role === 'learner' && !votes)) return intents;
  const stage = role === 'unknown' && awaitsStart ? 'awaited' : 'learner';
  return withIntent(intents, id, { id, state: 'joining', stage, member, votes });
}

function removal(situation: Situation, id: ReplicaId, replacedBy?: ReplicaId): Intents {
  const known = intentOf(situation.intents, id);
  let { intents } = situation;
  if (known?.state === 'joining') {
    // The replica that this one was to replace stays, unless the new request names another successor for it.
    for (const each of leaversOf(intents)) {
      if (each.replacedBy === id && each.stage !== 'removed')
        intents = withIntent(intents, each.id, replacedBy === undefined ? null : { ...each, replacedBy });
    }
    if (known.stage === 'awaited') return withIntent(intents, id, null);
  }
  if (desiredRole(situation, id) === 'removed') {
    const isDone = known !== undefined || lateGroups(situation, id).length === 0;
    return isDone ? intents : withIntent(intents, id, { id, state: 'leaving', stage: 'removed' });
  }
  if (known === undefined) listed(situation, id);
  const begun = known?.state === 'leaving' ? known : undefined;
  const absenceMs = begun === undefined ? GIVE_UP_MS.first : (begun.givesUpAfterMs ?? GIVE_UP_MS.repeated);
  const leaving: Leaving = {
    id,
    state: 'leaving',
    stage: begun?.stage ?? 'waiting',
    replacedBy: replacedBy ?? begun?.replacedBy,
    givesUpAfterMs: situation.isUp(id) ? undefined : absenceMs,
    ...(begun?.graceMs !== undefined && { graceMs: begun.graceMs }),
  };
  intents = withIntent({ ...intents, exempt: intents.exempt.filter((each) => each !== id) }, id, leaving);
  if (begun === undefined && replacedBy === undefined) refuseUnsafe({ ...situation, intents }, id);
  return intents;
}

/** Judges a removal as if the earlier ones were complete. One that only waits for a stalled keyspace is recorded. */
function refuseUnsafe(situation: Situation, id: ReplicaId): void {
  const list = situation.intents.list.map((each) =>
    each.state === 'leaving' && each.replacedBy === undefined ? ({ ...each, stage: 'removed' } as const) : each,
  );
  const obstacle = obstacleTo({ ...situation, intents: { ...situation.intents, list } }, id);
  if (obstacle !== null && obstacle.code !== 'change_pending') throw obstacle;
}

function asWithdrawal(intents: Intents, id: ReplicaId): Intents {
  const intent = intentOf(intents, id);
  return intent?.state === 'leaving' ? withIntent(intents, id, { ...intent, isWithdrawal: true }) : intents;
}

/**
 * A joining replica leaves again, unless it is being promoted already. A leaving one stays, and gets its share of the
 * partitions back. A repeated withdrawal changes nothing.
 */
export function withdrawn(situation: Situation, id: ReplicaId): Intents {
  const { cluster, intents } = situation;
  const known = intentOf(intents, id);
  if (desiredRole(situation, id) === 'removed')
    throw new KvorumError('id_removed', `The removal of ${id} is final: add its host again under a new id`);
  if (known === undefined) return intents;
  if (known.state === 'joining') return known.stage === 'voter' ? intents : asWithdrawal(removal(situation, id), id);
  if (known.isWithdrawal === true) return intents;
  if (known.stage === 'waiting' || !cluster.voters.includes(id)) return withIntent(intents, id, null);
  const returning: Joining = { id, state: 'joining', stage: 'voter', member: listed(situation, id), votes: true };
  return withIntent(intents, id, returning);
}
