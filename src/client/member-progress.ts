/** Follows membership changes by polling. A change is never resent: a repeated removal gives up an unreachable replica's writes. */
import { KvorumError, toKvorumError } from '../base/errors/error.js';
import { performance, sleep } from '../base/timers.js';
import {
  describeProgress,
  type KeyspaceResult,
  type MemberChange,
  type MembersChanged,
  type MembersView,
  type MemberWaitOptions,
} from './members.js';
import type { CallOptions } from './options.js';

const POLL_MS = 500;
const ANSWER_MS = 10_000;
/** The time for which a replica may not show a committed change: a heartbeat, or an election if the leader has failed. */
const LAG_MS = 10_000;

type Ask = (options: CallOptions) => Promise<MembersView>;

/** The target state of a membership request. */
export interface Goal {
  readonly id: string;
  readonly step: KeyspaceResult['done'][number];
  readonly replaces?: string | undefined;
}

/** Whether the replica was removed. A removed replica's own leaderless groups go on listing it as a `member`. */
export function hasLeft(view: MembersView, id: string | undefined): boolean {
  const role = view.members.find((member) => member.id === id)?.role;
  return role === 'removed' || (role === 'member' && isRemovedSomewhere(view, id));
}

/** The recorded successors of `ids` that are no members yet. */
export function awaitedSuccessors({ changes, members }: MembersView, ids: readonly string[]): readonly string[] {
  return changes
    .flatMap(({ id, replaced_by: successor }) => (ids.includes(id) ? (successor ?? []) : []))
    .filter((successor) => !members.some(({ id }) => id === successor));
}

function isRemovedSomewhere({ keyspaces }: MembersView, id: string | undefined): boolean {
  return keyspaces.some(({ removed }) => removed.some((each) => each === id));
}

/** False for the view of a replica that is removed, not yet added or without a leader, which may be outdated. */
export function isCurrent(view: MembersView): boolean {
  const { id, keyspaces, members } = view;
  const isLed = keyspaces.some(({ leader, leaders = {} }) => leader !== null || Object.keys(leaders).length > 0);
  return (isLed || keyspaces.length === 0) && members.some((member) => member.id === id) && !hasLeft(view, id);
}

/** A new replica may follow the leader of a keyspace before it has received the recorded changes. */
function knowsEveryChange(view: MembersView): boolean {
  return isCurrent(view) && view.caught_up !== false;
}

/** Whether the view is current, and its replica is neither joining nor leaving: a leaving replica may never hear that it has left. */
function isReliable(view: MembersView): boolean {
  return knowsEveryChange(view) && !isRemovedSomewhere(view, view.id) && !view.changes.some(({ id }) => id === view.id);
}

/** Ranks a view, with 0 as the best. During an election no view is reliable, and a member's still beats that of a removed replica. */
export function rankOfView(view: MembersView): number {
  return isReliable(view) ? 0 : hasLeft(view, view.id) ? 2 : 1;
}

/** Polls until none of `ids` is changing; without `ids`, until no replica changes and no partition moves. Only the first poll must be answered. */
export async function settled(ask: Ask, options: MemberWaitOptions, ids?: readonly string[]): Promise<MembersView> {
  const { onProgress, signal, timeoutMs = Infinity } = options;
  const endMs = performance.now() + timeoutMs;
  const call = { timeoutMs: Math.min(timeoutMs, ANSWER_MS), ...(signal && { signal }) };
  for (let view = await ask(call); ;) {
    const changes = changesOf(view, ids);
    const moves = ids === undefined ? (view.moves ?? 0) : 0;
    onProgress?.(changes, moves);
    const pending = describeProgress(changes, moves);
    if (pending.length === 0 && knowsEveryChange(view)) return view;
    if (hasLeft(view, view.id)) throw new KvorumError('not_member', `${view.id} was removed: ask another replica`);
    if (performance.now() >= endMs) {
      if (pending.length === 0) throw new KvorumError('no_leader', `${view.id} may not know of every change`);
      throw new KvorumError('change_pending', pending.join('; '), { extra: { changes } });
    }
    await sleep(POLL_MS, signal).catch(() => signal?.throwIfAborted());
    try {
      view = await ask(call);
    } catch (error) {
      const { code, spec } = toKvorumError(error);
      if (signal?.aborted === true || (spec.retry === 'never' && code !== 'cannot_connect')) throw error;
    }
  }
}

function changesOf({ changes }: MembersView, ids: readonly string[] | undefined): readonly MemberChange[] {
  return changes.filter(({ id }) => ids?.includes(id) ?? true);
}

/** Reports the progress of a request until its reply. If the replica fails first, the outcome is learned from the others. */
export async function followed(
  reply: Promise<MembersChanged>,
  ask: Ask,
  goal: Goal,
  options: MemberWaitOptions & { readonly timeoutMs: number },
): Promise<MembersChanged> {
  const endMs = performance.now() + options.timeoutMs;
  const replied = new AbortController();
  const report = async ({ signal }: AbortController): Promise<never> => {
    for (;;) {
      await sleep(POLL_MS, signal);
      const view = await ask({ signal }).catch(() => null);
      if (view !== null && !signal.aborted) options.onProgress?.(changesOf(view, idsOf(goal)), 0);
    }
  };
  try {
    return await Promise.race([reply, report(replied)]).finally(() => replied.abort());
  } catch (error) {
    const view = toKvorumError(error).code === 'outcome_unknown' ? await reached(ask, goal, options, endMs) : null;
    if (view === null) throw error;
    const results = view.keyspaces.map(({ keyspace }) => ({ keyspace, ok: true, done: [goal.step] }));
    return { ...view, id: goal.id, results };
  }
}

/** Resolves to a view in which a request without a reply has reached its goal; null if its outcome stays unknown. */
async function reached(ask: Ask, goal: Goal, options: MemberWaitOptions, endMs: number): Promise<MembersView | null> {
  const lagEndMs = performance.now() + LAG_MS;
  for (;;) {
    const timeoutMs = Math.floor(endMs - performance.now());
    if (timeoutMs <= 0) return null;
    const view = await settled(ask, { ...options, timeoutMs }, idsOf(goal)).catch((error: unknown) => {
      if (toKvorumError(error).code === 'change_pending') throw error;
      return null;
    });
    if (view === null) return null;
    if (isReached(view, goal)) return view;
    if (performance.now() >= lagEndMs) return null;
    await sleep(POLL_MS, options.signal).catch(() => undefined);
    if (options.signal?.aborted === true) return null;
  }
}

function idsOf({ id, replaces = id }: Goal): readonly string[] {
  return [id, replaces];
}

function isReached(view: MembersView, { id, replaces, step }: Goal): boolean {
  if (step === 'removed') return hasLeft(view, id);
  if (replaces !== undefined && !hasLeft(view, replaces)) return false;
  return view.keyspaces.every(
    ({ learners, voters }) => voters.includes(id) || (step === 'added' && learners.includes(id)),
  );
}
