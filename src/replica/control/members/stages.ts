/** The pure rules that advance an intent. The same verdict tells an operator what the change waits for. */
import type { ReplicaId } from '../../../base/brand.js';
import type { KvorumError } from '../../../base/errors/error.js';
import { membershipStatusOf } from '../../groups/raft/membership-effect.js';
import type { PlacedRecord } from '../metadata/records.js';
import { mayCancel, toleratesMinority } from '../splits/split.js';
import { isUnseen, lateGroups } from './group-steps.js';
import { intentOf, leaversOf, type Intent, type Joining, type Leaving } from './intents.js';
import { obstacleTo } from './obstacles.js';
import { heldBy, plannedOn, replanned } from './shares.js';
import type { GroupState, Situation } from './situation.js';

/** The keyspaces that one message names. */
const NAMES_MAX = 5;
/** The wait for a new host's first start, after which a firewall or a mistyped address is the likelier cause. */
const FIRST_START_MS_MAX = 3 * 60_000;

export interface Wait {
  /** Set if only the removal of another replica comes first. */
  readonly isQueued?: true;
  readonly waitsFor: string;
  /** True if a member must start again, or an operator must act. */
  readonly isBlocked?: boolean;
  readonly obstacle?: KvorumError;
}

/** One atomic change of the cluster metadata. */
export interface Advance {
  /** Null ends the intent. */
  readonly next: Intent | null;
  readonly records?: readonly PlacedRecord[];
  /** The keyspaces whose splits are cancelled. */
  readonly cancels?: readonly PlacedRecord[];
}

/** Whether a new replica may still be absent without a fault: its host is set up after its addition is recorded. */
export function isAwaited({ absentMs, intents }: Pick<Situation, 'absentMs' | 'intents'>, id: ReplicaId): boolean {
  return intentOf(intents, id)?.stage === 'awaited' && absentMs(id) < FIRST_START_MS_MAX;
}

export function verdictOn(situation: Situation, intent: Intent): Advance | Wait {
  // A removal through the first keyspace has no intent (../legacy/first-keyspace.ts).
  if (intent.stage !== 'removed' && situation.cluster.removed.includes(intent.id))
    return { next: { id: intent.id, state: 'leaving', stage: 'removed' } };
  return intent.state === 'joining' ? join(situation, intent) : leave(situation, intent);
}

function join(situation: Situation, intent: Joining): Advance | Wait {
  const { intents, isUp, records } = situation;
  const { id, member, stage, votes } = intent;
  const late = stage === 'awaited' ? null : waitForGroups(situation, lateGroups(situation, id));
  if (!votes && stage !== 'awaited') return late ?? { next: null };
  if (!isUp(id) && (stage !== 'voter' || late !== null))
    return {
      waitsFor: `${id} to run${member.peer === null ? '' : `, and to answer at ${member.peer}`}`,
      isBlocked: !isAwaited(situation, id),
    };
  if (stage === 'awaited') return { next: { ...intent, stage: 'learner' } };
  if (stage === 'voter') {
    const placed = records.filter(({ assignment }) => assignment !== undefined);
    return late ?? waitForSplits(placed) ?? { next: null, records: replanned(situation, placed) };
  }
  if (stage === 'learner') return late ?? { waitsFor: `${id} to catch up` };
  const predecessor = leaversOf(intents).find(({ replacedBy }) => replacedBy === id);
  if (
    predecessor !== undefined &&
    leavesFirst(situation, predecessor) &&
    situation.groups.some(({ engine, membership }) => engine === 'raft' && membership.voters.includes(predecessor.id))
  )
    return { waitsFor: `the removal of ${predecessor.id}, which is unreachable and would raise the quorum` };
  return { next: { ...intent, stage: 'voter' } };
}

/** Whether a replaced replica leaves before its successor votes: it is unreachable, and nothing needs the successor first. */
function leavesFirst(situation: Situation, { givesUpAfterMs, id }: Leaving): boolean {
  if (situation.isUp(id) || givesUpAfterMs === undefined) return false;
  return situation.records.every((record) => heldBy(situation, record, id) === 0) && obstacleTo(situation, id) === null;
}

function leave(situation: Situation, intent: Leaving): Advance | Wait {
  const { cluster, isFull, isUp, records } = situation;
  const { givesUpAfterMs, id, stage } = intent;
  const to = (next: Leaving['stage']): Advance => ({ next: { ...intent, stage: next } });
  if (stage === 'removed') return waitForGroups(situation, lateGroups(situation, id)) ?? { next: null };
  // A replica that has returned may take writes again, which the operator has not given up.
  if (isUp(id) && givesUpAfterMs !== undefined) return { next: { ...intent, givesUpAfterMs: undefined } };
  const cancels = splitsStalledBy(situation, intent);
  if (cancels.length > 0) return { next: intent, cancels };

  const hindrance = waitToLeave(situation, intent);
  if (hindrance !== null) return stage === 'waiting' ? hindrance : to('waiting');
  if (stage === 'waiting') return to('draining');

  const planned = plannedOn(situation, id);
  // The children of a split start with the members that their parent had when it was closed.
  const work =
    waitForSplits(isUp(id) ? records : planned) ?? moveAway(situation, intent, planned) ?? waitForFence(situation, id);
  if (work !== null) return stage === 'draining' ? work : to('draining');
  if (stage === 'draining') return to('fenced');

  // A promotion may need this replica's promise, so the removal can still be withdrawn while a group has no leader.
  const unled = waitForGroups(
    situation,
    situation.groups.filter(
      (state) => state.engine === 'semisync' && state.membership.voters.includes(id) && !isLed(situation, state),
    ),
  );
  if (unled !== null) return unled;
  // The report covers no placed partition, and the replica may have gone down again before its moves had ended.
  const isSource = records.some((record) => heldBy({ ...situation, isUp: () => true }, record, id) > 0);
  if ((stage === 'handedOver' && !isSource) || membershipStatusOf(id, cluster) === 'unknown') return to('removed');
  // Such a replica cannot report, and gets here only without leaderless keyspaces.
  if (isFull(id)) return to('removed');
  if (isUp(id))
    return { waitsFor: `${id} to send its clients elsewhere, and to hand over the writes that only it has` };
  return waitForReturn(situation, intent) ?? to('removed');
}

/** The splits that need a replica which the operator has given up. Its partitions cannot move while they run. */
function splitsStalledBy(situation: Situation, { givesUpAfterMs = Infinity, id }: Leaving): readonly PlacedRecord[] {
  if (situation.absentMs(id) < givesUpAfterMs) return [];
  return plannedOn(situation, id).filter((record) => mayCancel(record) && !toleratesMinority(record));
}

/** Whether this replica's removal only waits for its turn. */
export function isQueued(situation: Situation): boolean {
  const own = intentOf(situation.intents, situation.self);
  if (own?.stage !== 'waiting') return false;
  const wait = waitToLeave(situation, own);
  return wait === null || wait.isQueued === true;
}

/** Keeps the replica in service while its removal could not be completed. */
function waitToLeave(situation: Situation, intent: Leaving): Wait | null {
  const { cluster, groups, intents, isUp } = situation;
  const { id, replacedBy, stage } = intent;
  const successor = intentOf(intents, replacedBy);
  if (successor?.state === 'joining' && !(successor.stage === 'caughtUp' && leavesFirst(situation, intent)))
    return {
      waitsFor: `its replacement ${successor.id} to join`,
      isBlocked: !isAwaited(situation, successor.id) && !isUp(successor.id),
    };
  const unseen = waitForGroups(
    situation,
    groups.filter((state) => isUnseen(situation, state)),
  );
  if (unseen !== null) return unseen;
  const obstacle = obstacleTo(situation, id);
  if (obstacle !== null)
    return { waitsFor: `the cluster to do without ${id}. ${obstacle.message}`, isBlocked: true, obstacle };
  if (stage !== 'waiting' || !isUp(id)) return null;
  const other = leaversOf(intents).find((each) => each.stage !== 'waiting' && isUp(each.id));
  if (other !== undefined) return { waitsFor: `the removal of ${other.id}`, isQueued: true };
  // A group that lacks some voters would be left with fewer copies than the operator expects.
  return waitForGroups(
    situation,
    cluster.voters.flatMap((each) => (each !== id && isUp(each) ? lateGroups(situation, each) : [])),
  );
}

function moveAway(situation: Situation, intent: Leaving, planned: readonly PlacedRecord[]): Advance | Wait | null {
  const records = replanned(situation, planned);
  if (records.length > 0) return { next: intent, records };
  const held = situation.records.reduce((sum, record) => sum + heldBy(situation, record, intent.id), 0);
  return held === 0
    ? null
    : { waitsFor: `the partitions of ${intent.id} to move, ${held} left: kvorum rebalance --status` };
}

/** Holds a leaver that cannot record the fence, because it could acknowledge a leaderless write after any handover. */
function waitForFence({ isFull, leaderless }: Situation, id: ReplicaId): Wait | null {
  if (leaderless.length === 0 || !isFull(id)) return null;
  return {
    waitsFor: `free space on the full disk of ${id}, so that it can hand over the writes that only it has in ${listOf(leaderless)}. To discard those, stop it and run: kvorum member remove ${id}`,
    isBlocked: true,
  };
}

function waitForReturn({ absentMs, leaderless }: Situation, { givesUpAfterMs, id }: Leaving): Wait | null {
  if (leaderless.length === 0 || absentMs(id) >= (givesUpAfterMs ?? Infinity)) return null;
  const waitsFor = `${id} to return, and to hand over the writes that only it has in ${listOf(leaderless)}`;
  return givesUpAfterMs === undefined
    ? { waitsFor: `${waitsFor}. To discard them: kvorum member remove ${id}`, isBlocked: true }
    : { waitsFor: `${waitsFor}. They are discarded after an absence of ${givesUpAfterMs / 1000} s` };
}

function waitForSplits(records: readonly PlacedRecord[]): Wait | null {
  const names = records.flatMap(({ config, splitting }) => (splitting === undefined ? [] : config.name));
  return names.length === 0 ? null : { waitsFor: `the split of ${listOf(names)}` };
}

function isLed({ isUp }: Situation, { leader }: GroupState): boolean {
  return leader !== null && isUp(leader);
}

function waitForGroups(situation: Situation, late: readonly GroupState[]): Wait | null {
  if (late.length === 0) return null;
  const namesOf = (groups: readonly GroupState[]): string => listOf(groups.map(({ keyspace }) => keyspace));
  const unled = late.filter((state) => !isLed(situation, state));
  return { waitsFor: unled.length > 0 ? `a leader in ${namesOf(unled)}` : `the members of ${namesOf(late)} to change` };
}

function listOf(keyspaces: readonly string[]): string {
  const names = [...new Set(keyspaces)];
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : '';
  return `keyspace${names.length === 1 ? '' : 's'} ${names.slice(0, NAMES_MAX).join(', ')}${more}`;
}
