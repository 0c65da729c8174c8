/** Finds the obstacles to `--follow` without writing, for the dry run and for the run itself. */
import { hasLeader } from '../../../base/engines.js';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { CALLS } from '../../../commands/table.js';
import type { Findings } from '../../shared/findings.js';
import { barText } from '../../shared/progress.js';
import { redisCliLine } from '../../shared/redis-advice.js';
import type { Info, RedisAddress, RedisConnection } from '../../shared/redis.js';
import { checkHashSlots, isImporting, keyspaceInUse } from '../applier/databases.js';
import { BoundTally } from '../bound-tally.js';
import type { ImportSource } from '../import-source.js';
import type { Target } from '../import-targets.js';
import { countLoadable } from '../preflight.js';
import { databasesOf, mastersOf } from '../redis/redis-source.js';
import { backlogAdviceOf, numberIn } from '../redis/source-memory.js';
import type { FollowContext } from './context.js';
import { keyspacesMarkedBy05, UNFINISHED_05 } from './legacy/marks.js';
import { relayNotice, Relays, waitWarning } from './relay.js';
import { usesWait } from './source-rules.js';
import { askOnce, checkPsync, slotsOf } from './source.js';
import { checkLeader, HttpTarget } from './target.js';

/** Writes that are no data commands of Kvorum, and that the applier handles or never receives. */
const APPLIED = /^(?:flushall|flushdb|swapdb|move|migrate|restore-asking)$/;
/** Commands with several keys that the applier cannot split by partition. */
const UNSPLIT = /store$|^(?:b?lmove|b?rpoplpush|smove|bitop|pfmerge|msetex)$/;

export async function checkCluster({ client, targets }: FollowContext): Promise<void> {
  if (!targets.chosen(0).hasLeader)
    throw new KvorumError(
      'follow_stopped',
      '--follow needs a raft or semisync default keyspace. Stop the writers, and import without --follow',
    );
  if ((await keyspacesMarkedBy05(client, targets.connect)).length > 0)
    throw new KvorumError('follow_stopped', UNFINISHED_05);
}

/** Throws for a database that the importer cannot write, or may not empty. */
export async function checkTarget(target: Target, cluster: HttpTarget, { overwrite }: FollowContext): Promise<void> {
  checkLeader(target, target.database ?? 0);
  // An unwritten database takes the options of the default keyspace.
  const keyspace = target.exists ? cluster.keyspace(target.view.keyspace) : cluster.home;
  await checkHashSlots(keyspace);
  if (overwrite || !target.exists || (await isImporting(cluster, keyspace))) return;
  for await (const { length } of keyspace.keys()) if (length > 0) throw keyspaceInUse(keyspace.name, true);
}

/**
 * Throws if a database that is empty at the source has keys in the cluster, such as the jobs of a rehearsal. `--overwrite` does not
 * delete them, since they may be another application's. The databases of an interrupted import are emptied anyway.
 */
export async function checkEmptyOnes(
  address: RedisAddress,
  used: readonly Target[],
  cluster: HttpTarget,
  { silenceMs, targets }: FollowContext,
): Promise<void> {
  for (const { database, view } of targets.othersBelow(await askOnce(address, silenceMs, databasesOf), used)) {
    const keyspace = cluster.keyspace(view.keyspace);
    if (hasLeader(view) && (await isImporting(cluster, keyspace))) continue;
    for await (const keys of keyspace.keys()) {
      if (keys.every((key) => targets.exclusions.has(key))) continue;
      const detail = `Database ${database} is empty at the source, but keyspace ${keyspace.name} has keys`;
      throw new KvorumError('follow_stopped', `${detail}: delete them, or keep them with --exclude`);
    }
  }
}

/** Advises a backlog that fits. Throws if PSYNC would make the server evict keys or refuse writes. */
export function checkBacklog(address: RedisAddress, info: Info, findings: Findings): void {
  const advice = backlogAdviceOf(info);
  if (advice === null) return;
  const backlog = `backlog of Redis at ${address.url.host} (${numberIn(info, 'repl_backlog_size')} bytes)`;
  findings.warn(
    advice.kind === 'small'
      ? `the ${backlog} bounds the interruptions that --follow survives without a new snapshot. A larger one fits:`
      : `the ${backlog} is larger than the room below its maxmemory. This one fits:`,
    redisCliLine(address, ['CONFIG', 'SET', 'repl-backlog-size', String(advice.bytes)]),
  );
  if (advice.kind === 'harmful')
    throw new KvorumError('follow_stopped', `The ${backlog} would make it evict keys or refuse writes`);
}

/** Warns of the habits of a master's clients that would stop the stream, and of a guarantee that the importer weakens. */
export async function warnOfHabits(
  redis: RedisConnection,
  targets: readonly Target[],
  findings: Findings,
): Promise<void> {
  const info = await redis.info();
  if (info.has('min_slaves_good_slaves'))
    findings.warn(`${redis.name} counts every connected replica for min-replicas-to-write, and so --follow too`);
  const names = [...(await redis.info('commandstats')).keys()].map((field) => field.slice('cmdstat_'.length));
  const unknown = names.filter((name) => !CALLS.has(name) && !name.includes('|') && !APPLIED.test(name));
  const specs = unknown.length === 0 ? [] : await redis.ifAllowed((each) => each.call('COMMAND', 'INFO', ...unknown));
  for (const spec of Array.isArray(specs) ? (specs as ([string, number, string[]] | null)[]) : []) {
    if (spec?.[2].includes('write') === true)
      findings.warn(
        `${redis.name} has run ${spec[0].toUpperCase()}, which stops --follow on a key that is not excluded`,
      );
  }
  const unsplit = names.filter((name) => name !== 'restore' && UNSPLIT.test(name) && CALLS.has(name));
  const split = targets.find(({ view }) => view.partitions > 1)?.view.keyspace;
  if (split !== undefined && unsplit.length > 0)
    findings.warn(
      `${unsplit.join(', ').toUpperCase()} stops --follow in keyspace ${split} unless its keys share a {tag}`,
    );
  const scripts = await redis.ifAllowed((each) => each.call('CONFIG', 'GET', 'lua-replicate-commands'));
  if (Array.isArray(scripts) && scripts[1] === 'no')
    findings.warn(`a script stops --follow unless ${redis.name} has lua-replicate-commands yes`);
}

/** Runs the checks that a run makes before its first write. Returns the messages of the refusals. */
export async function obstaclesOf(
  address: RedisAddress,
  targets: readonly Target[],
  context: FollowContext,
): Promise<string[]> {
  const { findings, silenceMs } = context;
  const obstacles: string[] = [];
  const note = (error: unknown): null => {
    if (!isKvorumError(error)) throw error;
    obstacles.push(error.message);
    return null;
  };
  const slots = await askOnce(address, silenceMs, slotsOf).catch(note);
  for (const master of slots === null ? [address] : mastersOf(slots)) {
    await askOnce(master, silenceMs, async (redis) => {
      await warnOfHabits(redis, targets, findings);
      await checkPsync(redis).catch(note);
      const info = await redis.info();
      if (usesWait(await redis.info('commandstats'))) {
        const relays = new Relays();
        const relay = await relays.find(master, info);
        if (relay === null) findings.warn(waitWarning(redis.name, relays.reasonsAt(master)));
        else context.progress.line(relayNotice(redis.name, relay));
      }
      checkBacklog(master, info, findings);
    }).catch(note);
  }
  if ((await checkCluster(context).catch(note)) === null) return obstacles;
  using cluster = new HttpTarget(context);
  for (const target of targets) await checkTarget(target, cluster, context).catch(note);
  await checkEmptyOnes(address, targets, cluster, context).catch(note);
  return obstacles;
}

/** Reads the snapshots as the load will. Throws if a key or a library would be left out. */
export async function checkSnapshots(sources: readonly ImportSource[], context: FollowContext): Promise<void> {
  const { client, findings, progress } = context;
  const bounds = new BoundTally();
  for (const [at, source] of sources.entries()) {
    for await (const page of source.pages()) {
      await bounds.add(page);
      progress.show(() => `${barText((at + page.done) / sources.length)} checking the keys`);
    }
    await countLoadable(client, source.libraries, findings);
  }
  findings.check('nothing was written. Leave keys in Redis with --exclude PATTERN');
  bounds.warn(context, false);
}
