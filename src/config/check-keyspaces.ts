import { report, type CheckContext } from './check-context.js';
import { checkPlacement } from './check-placement.js';
import { checkSemisync, semisyncOnly } from './check-semisync.js';
import { refuseOptions, givenOf, wrongReads } from './check-engine-options.js';
import type { ResolvedValue } from './layers.js';
import { names } from './resolve.js';
import { ENGINES_AVAILABLE, ORDERED_READS, READ_LEVELS, type EngineName } from './topology.js';
import { show } from './validate.js';

/** Options of leaderless engines, and why raft has no use for them. */
const LEADERLESS_ONLY = {
  writes: 'a write always needs a majority',
  conflicts: 'all writes have one order, nothing conflicts',
  switchedFrom: 'all writes have one order, nothing conflicts',
  conflictLog: 'all writes have one order, nothing conflicts',
  forwardTo: 'the leader serves all requests',
} as const;

const ONLY_ORDERED = '; only engines with a leader, raft and semisync, have an order of all writes to read from';

export function checkKeyspaces(context: CheckContext): void {
  const all = names(context.values, 'keyspaces');
  for (const name of all) {
    checkPartitions(context, name);
    const engine = engineOf(context, name);
    if (engine !== null) checkPlacement(context, name, engine);
    if (engine !== null) checkBound(context, name, engine);
    if (engine === 'raft') checkOrdered(context, name);
    else if (engine === 'semisync') checkSemisync(context, name);
    else if (engine !== null) checkLeaderless(context, name, engine);
  }
  checkDatabases(context, all);
  if (all.length < 2 || all.includes('default')) return;
  const { at, excerpt } = context.source.locate(['keyspaces'], 'key');
  const message = `none of the ${all.length} keyspaces is named "default": /kv and Redis database 0 need one; rename one of ${all.join(', ')}`;
  context.reporter.report('error', at, message, excerpt);
}

/** Requires that stated database numbers differ, and that 0 belongs to the default keyspace. */
function checkDatabases(context: CheckContext, all: readonly string[]): void {
  const defaultKeyspace = all.includes('default') ? 'default' : all[0];
  const owners = new Map<unknown, string | undefined>([[0, defaultKeyspace]]);
  for (const name of all) {
    const given = givenOf(context, name, 'database');
    if (given === null) continue;
    const owner = owners.get(given.value) ?? name;
    const read = `${given.path} is ${show(given.value)}`;
    if (owner !== name) report(context, 'error', given, `${read}, which is the number of keyspace ${owner}`);
    else if (name === defaultKeyspace && given.value !== 0)
      report(context, 'error', given, `${read}, but the default keyspace is database 0: leave it out`);
    owners.set(given.value, owner);
  }
}

/** Requires a leader for eviction, and that a bound and its policy are stated together. */
function checkBound(context: CheckContext, name: string, engine: EngineName): void {
  const [maxBytes, eviction] = [givenOf(context, name, 'maxBytes'), givenOf(context, name, 'eviction')];
  if (engine === 'lww' || engine === 'causal') {
    const why = 'no leader decides which keys to evict';
    refuseOptions(context, name, engine, { maxBytes: why, eviction: why });
    const policy = context.values.get('redis.maxmemoryPolicy');
    if (policy !== undefined && (policy.value ?? 'noeviction') !== 'noeviction')
      report(context, 'warning', policy, `${policy.path} does not apply to keyspace ${name}: ${why}`);
    return;
  }
  if (['maxBytes', 'eviction'].some((option) => context.bad.has(`keyspaces.${name}.${option}`))) return;
  if (maxBytes !== null && eviction === null)
    report(context, 'error', maxBytes, `${maxBytes.path} needs a policy beside it, such as eviction: allkeys-lru`);
  else if (maxBytes === null && eviction !== null && eviction.value !== 'noeviction')
    report(context, 'error', eviction, `${eviction.path} is ${show(eviction.value)}, which needs maxBytes beside it`);
}

/** Requires a power of two, so that partitions can be halved and hash slots divide evenly. */
function checkPartitions(context: CheckContext, name: string): void {
  const given = givenOf(context, name, 'partitions');
  if (given === null || typeof given.value !== 'number' || Number.isInteger(Math.log2(given.value))) return;
  const below = 2 ** Math.floor(Math.log2(given.value));
  const message = `${given.path} is ${given.value}, and must be a power of two: ${below} or ${2 * below}`;
  report(context, 'error', given, message);
}

/** Whether any keyspace needs a majority of all replicas: a raft keyspace without placement options. */
export function votes(context: CheckContext): boolean {
  const isPlaced = (name: string): boolean =>
    ['replicasPerRegion', 'replicationFactor'].some((option) => givenOf(context, name, option) !== null);
  return names(context.values, 'keyspaces').some((name) => engineOf(context, name) === 'raft' && !isPlaced(name));
}

/** The keyspace's engine, or null if its value was rejected. */
function engineOf(context: CheckContext, name: string): EngineName | null {
  const path = `keyspaces.${name}.engine`;
  if (context.bad.has(path)) return null;
  const value = context.values.get(path)?.value;
  return ENGINES_AVAILABLE.find((engine) => engine === value) ?? null;
}

function checkOrdered(context: CheckContext, name: string): void {
  const reads = givenOf(context, name, 'reads');
  if (reads !== null && !ORDERED_READS.some((word) => word === reads.value)) {
    report(context, 'error', reads, wrongReads(reads, 'raft'));
  }
  refuseOptions(context, name, 'raft', { ...LEADERLESS_ONLY, ...semisyncOnly('raft') });
}

function checkLeaderless(context: CheckContext, name: string, engine: 'lww' | 'causal'): void {
  const reads = givenOf(context, name, 'reads');
  if (reads !== null && !READ_LEVELS.some((word) => word === reads.value)) {
    const order = reads.value === 'stale' || reads.value === 'follower' ? '' : ONLY_ORDERED;
    report(context, 'error', reads, wrongReads(reads, engine) + order);
  }
  const conflicts = givenOf(context, name, 'conflicts');
  if (conflicts?.value === 'siblings' && engine === 'lww') {
    const why = 'the last write always wins, so siblings would be dropped silently';
    const remedy = "use the engine causal, or conflicts: lww (Basho's advisory of July 2015 on Riak: never both)";
    report(context, 'error', conflicts, `${conflicts.path} is "siblings", but with the engine lww ${why}: ${remedy}`);
  }
  const former = givenOf(context, name, 'switchedFrom');
  if (former !== null && conflicts?.value !== 'merge')
    report(context, 'error', former, `${former.path} has a meaning only with conflicts: merge`);
  else if (former?.value === 'siblings' && engine === 'lww')
    report(context, 'error', former, `${former.path} is "siblings", which only the engine causal keeps`);
  for (const option of ['reads', 'writes']) checkRegions(context, givenOf(context, name, option));
  checkForward(context, name, engine);
  refuseOptions(context, name, engine, semisyncOnly(engine));
}

/** Warns about region-aware consistency levels when replicas have no region. */
function checkRegions(context: CheckContext, given: ResolvedValue | null): void {
  if (given === null || (given.value !== 'local_quorum' && given.value !== 'each_quorum')) return;
  const replicas = names(context.values, 'replicas');
  const without = replicas.filter((id) => (context.values.get(`replicas.${id}.region`)?.value ?? null) === null);
  if (without.length === 0) return;
  const who = without.length === replicas.length ? 'no replica has' : `${without.join(', ')} have no`;
  const message = `${given.path} is ${show(given.value)}, but ${who} region: those without count as one`;
  report(context, 'warning', given, message);
}

function checkForward(context: CheckContext, name: string, engine: EngineName): void {
  const given = givenOf(context, name, 'forwardTo');
  if (given === null) return;
  const read = `${given.path} is ${show(given.value)}`;
  const target = typeof given.value === 'string' ? given.value : '';
  const replicas = names(context.values, 'replicas');
  if (engine !== 'causal') {
    report(context, 'error', given, `${read}, but the causal API (/kvs) needs the engine causal: leave it out`);
  } else if (!replicas.includes(target)) {
    const message = `${read}, which is no replica of this topology: replicas are ${replicas.join(', ')}`;
    report(context, 'error', given, message);
  } else if ((context.values.get(`replicas.${target}.http`)?.value ?? null) === null) {
    report(context, 'error', given, `${read}, which does not serve HTTP: give it an http address`);
  }
}
