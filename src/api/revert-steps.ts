/** The steps of a rewind at one replica. The HTTP routes and the simulator share them. */
import { KvorumError } from '../base/errors/error.js';
import { hurryPut } from '../replica/control/metadata/archive-notes.js';
import { readRewind, rewindPut } from '../replica/control/metadata/rewinds.js';
import type { Router } from '../replica/router.js';
import type { Rewind, SystemControl } from '../replica/system-control.js';
import { finishes, unfinishedText } from '../transfer/revert/rewind-text.js';
import type { RevertTarget, RewindStep } from '../transfer/revert/target.js';
import { archiveViews } from './archive-status.js';
import { readOf, submitted } from './resp/keyspace-promises.js';

/** The time for which a hurried archiver polls quickly, and so answers the next hurry sooner. It spans a short rewind. */
const HURRY_MS = 3000;

/** The time for which an opening waits for a slow replica. With a usual pause, it stays below a client's longest wait. */
const DRAIN_MS = 2000;

/** Throws unless the cluster can undo and rewind. */
export function systemFor({ system }: Router): SystemControl {
  if (system === undefined) {
    const detail = `The cluster has only lww and causal keyspaces, and so no system group to close them. Stop its clients, flush the keyspace, and restore it without --rewind`;
    throw new KvorumError('unsupported_by_engine', detail);
  }
  return system;
}

export async function hurryArchivers(router: Router): Promise<boolean> {
  await submitted(systemFor(router).group, { operations: [hurryPut(Math.ceil(router.nowMs()) + HURRY_MS)] });
  return archiveViews(router).some(({ is_running: isRunning }) => isRunning);
}

/** The record after a step, which is the same object if the step is a repetition. Throws if the step has come too late. */
export function rewindAfter(last: Rewind | null, step: RewindStep, nowMs: number): Rewind {
  // Ids follow the time, so they also rise past those of a record that a recovery has lost.
  const newId = Math.max((last?.id ?? 0) + 1, nowMs);
  const running = last?.endedMs === null ? last : null;
  const superseded = new KvorumError('rewind_superseded', 'Another command has begun or ended a rewind meanwhile');
  if (step.step === 'close') {
    const { after, atMs, keyspaces, owner, prefix, target } = step;
    if (running?.owner === owner) return running;
    if (after !== (last?.id ?? 0)) throw superseded;
    const isHalf = running !== null && running.abandonedMs !== null;
    if (isHalf && !finishes(step, running)) throw new KvorumError('rewind_superseded', unfinishedText(running));
    const abandonedMs = isHalf ? running.abandonedMs : null;
    return { id: newId, owner, target, atMs, keyspaces, prefix, abandonedMs, endedMs: null };
  }
  if (step.step === 'open' && step.id === 0) {
    const none = { owner: '', target: '', atMs: 0, keyspaces: [], prefix: '', abandonedMs: null };
    return { ...none, ...last, id: newId, endedMs: last?.endedMs ?? nowMs };
  }
  if (last?.id !== step.id) throw superseded;
  if (step.step === 'open')
    return running === null ? last : { ...last, endedMs: Math.max(nowMs, last.abandonedMs ?? 0) };
  if (running === null) throw superseded;
  return last.abandonedMs === null ? { ...last, abandonedMs: step.abandonedMs } : last;
}

function isLeaderless(router: Router, name: string): boolean {
  return router.keyspace(name)?.can.order === false;
}

/** Lets all replicas follow the record now. The members of leaderless keyspaces must confirm that. */
async function settle(router: Router, { keyspaces }: Pick<Rewind, 'keyspaces'>): Promise<void> {
  const leaderless = keyspaces.filter((name) => isLeaderless(router, name));
  const settled = router.clientOrders.runEverywhere({ kind: 'rewind' });
  // A group with a leader is closed through its log, so a slow replica need not hold up the step.
  if (leaderless.length === 0) return;
  const [first] = (await settled).unconfirmed;
  if (first === undefined) return;
  const detail = `${leaderless.join(', ')} can be rewound only with every replica, and ${first.replica} has not confirmed: ${first.why}`;
  throw new KvorumError('not_enough_replicas', detail);
}

export async function stepRewind(router: Router, step: RewindStep): ReturnType<RevertTarget['rewind']> {
  const system = systemFor(router);
  if (step.step === 'close') checkClosable(router, step.keyspaces);
  const { last, revision } = await readOf(system.group, 'linearizable', {}, readRewind);
  const rewind = rewindAfter(last, step, Math.ceil(router.nowMs()));
  if (step.step === 'open' && last?.endedMs === null) {
    // A leaderless member that opened without the last writes would show half of the rewind.
    const needsAll = step.id !== 0 && last.abandonedMs !== null;
    if (needsAll && last.keyspaces.some((name) => isLeaderless(router, name))) await settle(router, rewind);
    // A write in flight could land after the opening, and so overtake a refused one of its pipeline.
    else await router.clientOrders.runEverywhere({ kind: 'rewind', withinMs: DRAIN_MS });
  }
  if (
    rewind !== last &&
    (await submitted(system.group, { operations: [rewindPut(rewind, revision)] })).operations[0]?.status === 'unmet'
  )
    throw new KvorumError('busy', 'Several commands change the rewind at once');
  // The first round closes every member. Only the second one can fetch their last writes.
  if (step.step === 'close') await settle(router, rewind).then(() => settle(router, rewind));
  else if (step.step === 'open') void router.clientOrders.runEverywhere({ kind: 'rewind' });
  return { rewind, nowMs: Math.ceil(router.nowMs()) };
}

/** Refuses before anything is closed. */
function checkClosable(router: Router, keyspaces: readonly string[]): void {
  const leaderless = keyspaces.filter((name) => isLeaderless(router, name));
  const absent = router.system?.absent() ?? [];
  if (leaderless.length === 0 || absent.length === 0) return;
  const detail = `${leaderless.join(', ')} can be rewound only with every replica, since each may hold writes of its own. Down: ${absent.join(', ')}. Start or remove them, or choose other keyspaces with --keyspace`;
  throw new KvorumError('unsupported_operation', detail);
}
