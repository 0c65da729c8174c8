/** Routes a membership request: to the reconciler, or, if it names one of several keyspaces, straight to that keyspace. */
import { systemClock } from '../../base/clock.js';
import { KvorumError, toKvorumError } from '../../base/errors/error.js';
import type { KeyspaceOutcome, MemberRequest, MemberStep } from '../member-control.js';
import type { Keyspace, MembershipRequest, Router } from '../router.js';
import { changeMembership } from './keyspace-admin.js';

const STEPS: Readonly<Record<MembershipRequest['op'], MemberStep>> = {
  add: 'added',
  promote: 'promoted',
  remove: 'removed',
};

/** As MemberControl.change. `only` limits the change to one raft keyspace. */
export async function changeMembers(
  router: Pick<Router, 'keyspaces' | 'system'>,
  request: MemberRequest,
  timeoutMs: number | null,
  only?: Keyspace,
): Promise<readonly KeyspaceOutcome[]> {
  const { keyspaces, system } = router;
  const able = keyspaces.filter(({ can, partitions }) => can.membership && partitions?.arePlaced !== true);
  if (only === undefined ? system === undefined && able.length === 0 : !able.includes(only))
    throw unsupported(only === undefined ? keyspaces : [only]);
  const members = system?.members;
  const isWhole = only === undefined || (able.length === 1 && system?.isCreated(only.name) !== true);
  if (members !== undefined && isWhole) return await members.change(request, timeoutMs);
  if (timeoutMs === null || (request.op === 'add' && request.replaces !== undefined))
    throw new KvorumError('unsupported_operation', '"detach" and "replaces" apply to all keyspaces');
  const held = keyspaces.find(
    ({ name }) => request.op === 'remove' && (system?.placement.heldBy(request.id, name) ?? 0) > 0,
  );
  if (held !== undefined)
    throw new KvorumError(
      'unsupported_operation',
      `${request.id} holds partitions of keyspace ${held.name}: leave "keyspace" out to move them`,
    );
  await members?.exempt(request.id);
  const endMs = systemClock.monotonicMs() + timeoutMs;
  return await Promise.all(
    (only === undefined ? able : [only]).map((keyspace) => changeKeyspace(keyspace, request, endMs)),
  );
}

function unsupported(keyspaces: readonly Keyspace[]): KvorumError {
  const fixed = keyspaces.find(({ can }) => can.writeQuorum);
  const why =
    fixed === undefined
      ? `The members of a keyspace can be changed at run time where its engine is raft, not ${keyspaces[0]?.engine}`
      : `The members of ${fixed.name} are the voters of the cluster: leave "keyspace" out to change those`;
  return new KvorumError('unsupported_operation', why);
}

async function changeKeyspace(keyspace: Keyspace, request: MemberRequest, endMs: number): Promise<KeyspaceOutcome> {
  let outcome: KeyspaceOutcome = { keyspace: keyspace.name, ok: true, done: [] };
  try {
    for (const step of stepsOf(request)) {
      const { changed, index } = await changeMembership(
        keyspace,
        step,
        Math.max(1, Math.ceil(endMs - systemClock.monotonicMs())),
      );
      outcome = { ...outcome, index, done: changed ? [...outcome.done, STEPS[step.op]] : outcome.done };
    }
    return outcome;
  } catch (error) {
    return { ...outcome, ok: false, error: toKvorumError(error) };
  }
}

function stepsOf(request: MemberRequest): readonly MembershipRequest[] {
  if (request.op === 'remove') return [{ op: 'remove', replica: request.id }];
  const promotion = {
    op: 'promote',
    replica: request.id,
    untilCaughtUp: request.op === 'add' || request.wait,
  } as const;
  if (request.op === 'promote') return [promotion];
  return [{ op: 'add', member: request.member }, ...(request.promote ? [promotion] : [])];
}
