import { assertDefined } from '../base/assert.js';
import { report, type CheckContext } from './check-context.js';
import { refuseOptions, givenOf, wrongReads } from './check-engine-options.js';
import { showGiven, type ResolvedValue } from './layers.js';
import { names } from './resolve.js';
import { MAX_LAG_MS_DEFAULT, SEMISYNC_READS, type EngineName } from './topology.js';
import { show } from './validate.js';

/** Options of the other engines, and why a write quorum of followers has no use for them. */
const OF_OTHERS = {
  writes: 'writeQuorum sets how many followers must acknowledge a write',
  conflicts: 'all writes have one order, nothing conflicts',
  switchedFrom: 'all writes have one order, nothing conflicts',
  conflictLog: 'all writes have one order, nothing conflicts',
  forwardTo: 'the leader serves all requests',
} as const;

/** Options of semisync, and why another engine has no use for them. */
export function semisyncOnly(engine: Exclude<EngineName, 'semisync'>): Readonly<Record<string, string>> {
  if (engine === 'raft') {
    const majority = 'a write always needs a majority';
    return {
      leader: 'the replicas elect their leader',
      writeQuorum: majority,
      allowAsync: majority,
      promotion: 'only a majority can elect the next leader',
      maxLagMs: 'a majority decides, and members that lag do not matter',
    };
  }
  return {
    leader: 'every replica takes writes, and none leads',
    writeQuorum: 'the option writes sets how many members must acknowledge a write',
    allowAsync: 'the option writes sets how many members must acknowledge a write',
    promotion: 'every replica takes writes, and none leads',
    maxLagMs: 'writes do not wait for a member that lags, unless the option writes requires it',
  };
}

export function checkSemisync(context: CheckContext, name: string): void {
  const reads = givenOf(context, name, 'reads');
  if (reads !== null && !SEMISYNC_READS.some((word) => word === reads.value)) {
    report(context, 'error', reads, wrongReads(reads, 'semisync'));
  }
  refuseOptions(context, name, 'semisync', OF_OTHERS);
  const replicas = names(context.values, 'replicas');
  // With a joining replica, the file need not list the members that `leader` and `writeQuorum` were chosen for.
  const listsMembers = replicas.every((id) => context.values.get(`replicas.${id}.joining`)?.value !== true);
  if (listsMembers) checkLeader(context, name, replicas);
  checkWriteQuorum(context, name, listsMembers ? replicas.length - 1 : Number.POSITIVE_INFINITY);
  checkLag(context, name);
}

function checkLeader(context: CheckContext, name: string, replicas: readonly string[]): void {
  const given = givenOf(context, name, 'leader');
  const leader = typeof given?.value === 'string' ? given.value : null;
  if (given === null || leader === null || replicas.includes(leader)) return;
  const problem = `which is no replica of this topology: those are ${replicas.join(', ')}`;
  report(context, 'error', given, `${given.path} is ${show(leader)}, ${problem}`);
}

function checkWriteQuorum(context: CheckContext, name: string, followers: number): void {
  const path = `keyspaces.${name}.writeQuorum`;
  if (context.bad.has(path) || followers < 0) return;
  const given = givenOf(context, name, 'writeQuorum');
  const writeQuorum = Number(given?.value ?? 1);
  const at = given ?? engineOf(context, name);
  const read = given === null ? `${path} is 1 (the default)` : `${path} is ${writeQuorum}`;
  const async = givenOf(context, name, 'allowAsync')?.value === true;
  if (writeQuorum > followers) {
    const there =
      followers > 1 ? `there are ${followers} followers` : `there is ${followers === 1 ? '1' : 'no'} follower`;
    const remedy = followers === 0 ? 'writeQuorum: 0 and allowAsync: true' : `${followers} or less`;
    report(context, 'error', at, `${read}, and ${there}: the leader is not counted; write ${remedy}`);
  } else if (writeQuorum === 0 && !async) {
    const why = 'an acknowledged write would be on the disk of the leader only';
    report(context, 'error', at, `${read}: ${why}; write 1, or accept it with allowAsync: true`);
  } else if (writeQuorum === followers && followers > 1) {
    const why = `all ${followers} followers: writes fail while any one of them is down`;
    report(context, 'warning', at, `${read}, ${why}`);
  }
}

/** Checks maxLagMs against the heartbeat interval, since an idle follower only answers heartbeats. */
function checkLag(context: CheckContext, name: string): void {
  const path = `keyspaces.${name}.maxLagMs`;
  if (context.bad.has(path) || context.bad.has('timing.heartbeatMs')) return;
  const heartbeat = assertDefined(context.values.get('timing.heartbeatMs'), 'the option is decided');
  const given = givenOf(context, name, 'maxLagMs');
  // Require two intervals: both values are rounded to ticks, and a heartbeat may be late.
  if (Number(given?.value ?? MAX_LAG_MS_DEFAULT) >= 2 * Number(heartbeat.value)) return;
  const read = given === null ? `${path} is ${MAX_LAG_MS_DEFAULT} (the default)` : `${path} is ${showGiven(given)}`;
  const why = 'a follower that is idle would not count as available between two heartbeats';
  const least = 2 * Number(heartbeat.value);
  const message = `${read} and timing.heartbeatMs is ${showGiven(heartbeat)}: ${why}; write maxLagMs: ${least} or more`;
  report(context, 'error', given ?? engineOf(context, name), message);
}

/** The keyspace's `engine` value, where diagnostics point when the option in question is unset. */
function engineOf(context: CheckContext, name: string): ResolvedValue {
  return assertDefined(context.values.get(`keyspaces.${name}.engine`), 'a keyspace has an engine');
}
