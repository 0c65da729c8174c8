/** Questions to the source, beside its replication streams. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { HASH_SLOTS } from '../../../base/hash-slot.js';
import { kvorumLine } from '../../../base/shell.js';
import { loginWords } from '../../shared/redis-advice.js';
import { RedisConnection, type Info, type RedisAddress, type SlotRange } from '../../shared/redis.js';
import { mastersOf } from '../redis/redis-source.js';
import { RETRY_MS, type FollowContext } from './context.js';
import { masterIn } from './source-rules.js';

/** The time for which the importer waits for the source after Ctrl-C. */
const PATIENCE_MS = 10_000;
const POLL_MS = 250;
/** The time that a replica gets to answer. */
export const PROBE_MS = 3000;
export const WITHOUT_PSYNC: string =
  '--follow needs PSYNC and REPLCONF: allow them (ACL SETUSER name +psync +replconf), or ask the provider to. ' +
  'Otherwise stop the writers, and import the server or its RDB file without --follow';

type Question<Result> = (redis: RedisConnection) => Promise<Result>;

export function checkSuspension({ suspend }: FollowContext): void {
  if (suspend?.aborted === true)
    throw new KvorumError('follow_stopped', 'A hangup has suspended the import. The same command continues it');
}

/** Advises the command that continues the import at another master. */
export function adviseMaster(master: RedisAddress, { connection, findings, targets }: FollowContext): void {
  const excluded = targets.exclusions.patterns.flatMap((pattern) => ['--exclude', pattern]);
  findings.warn(
    `if ${master.url.host} is the master now, follow it. If it lacks the offset, its snapshot replaces the cluster's copy, so writes that only the former master took are lost:`,
    kvorumLine(['import', ...loginWords(master), '--follow', '--overwrite', ...excluded], connection),
  );
}

/** Throws after Ctrl-C, if the importer has been waiting for the source since `sinceMs` for too long. */
export function checkPatience(context: FollowContext, sinceMs: number): void {
  checkSuspension(context);
  if (context.finish.aborted && performance.now() - sinceMs > PATIENCE_MS)
    throw new KvorumError('external_unavailable', `The source made no progress for ${PATIENCE_MS / 1000} s`);
}

export async function askOnce<Result>(
  address: RedisAddress,
  silenceMs: number,
  question: Question<Result>,
): Promise<Result> {
  const redis = await RedisConnection.open(address, silenceMs);
  return await question(redis).finally(() => redis.close());
}

/** Retries while the source is unavailable. */
export async function ask<Result>(
  address: RedisAddress,
  context: FollowContext,
  question: Question<Result>,
): Promise<Result> {
  for (const startMs = performance.now(); ; await sleep(POLL_MS)) {
    try {
      return await askOnce(address, PATIENCE_MS, question);
    } catch (error) {
      checkSuspension(context);
      const limitMs = context.finish.aborted ? PATIENCE_MS : RETRY_MS;
      if (!isKvorumError(error) || error.spec.retry === 'never' || performance.now() - startMs > limitMs) throw error;
    }
  }
}

/** Sends a malformed PSYNC, which starts no snapshot. Before 7.0 a bad offset would, so the arguments are left out. */
export async function checkPsync(redis: RedisConnection): Promise<void> {
  const args = Number.parseInt((await redis.info()).get('redis_version') ?? '', 10) >= 7 ? ['?', 'none'] : [];
  try {
    await redis.ask((each) => each.call('REPLCONF', 'capa', 'eof'));
    await redis.pipeline((each) => void each.call('PSYNC', ...args), /not an integer|wrong number/);
  } catch (error) {
    if (!isKvorumError(error) || error.code !== 'external_refused') throw error;
    throw new KvorumError(error.code, `${error.message}. ${WITHOUT_PSYNC}`);
  }
}

/** Returns the slots of a Redis Cluster, or null for a single master. */
export async function slotsOf(redis: RedisConnection): Promise<readonly SlotRange[] | null> {
  const [info, slots] = [await redis.info(), await redis.slots()];
  if (!info.has('master_repl_offset'))
    throw new KvorumError(
      'external_refused',
      `${redis.name} does not tell its offset: allow INFO, or stop the writers and import without --follow`,
    );
  if (slots === null && info.get('role') !== 'master')
    throw new KvorumError(
      'external_refused',
      `${redis.name} is a replica, whose offset may lag: follow its master, ${masterIn(info)}`,
    );
  if (slots !== null && slots.reduce((sum, { first, last }) => sum + last - first + 1, 0) < HASH_SLOTS)
    throw new KvorumError(
      'external_unavailable',
      `${redis.name} is a Redis Cluster in which some slots have no master`,
    );
  return slots;
}

/** Whether a slot is migrating. Its keys may then be in the snapshots of two masters, or of none. */
export async function isMigrating(slots: readonly SlotRange[] | null, context: FollowContext): Promise<boolean> {
  for (const master of mastersOf(slots ?? [])) {
    const nodes = await ask(master, context, (redis) => redis.ifAllowed((each) => each.cluster('NODES')));
    if (/\[\d+-[<>]-/.test(String(nodes))) return true;
  }
  return false;
}

/** Returns the slots once none is migrating. */
export async function settledSlots(
  address: RedisAddress,
  context: FollowContext,
): Promise<readonly SlotRange[] | null> {
  const startMs = performance.now();
  for (let polls = 0; ; polls++) {
    const slots = await ask(address, context, slotsOf);
    if (!(await isMigrating(slots, context))) return slots;
    if (polls === 0) context.progress.line('waiting for the end of a slot migration');
    checkPatience(context, startMs);
    await sleep(POLL_MS);
  }
}

export function infoOf(redis: RedisConnection): Promise<Info> {
  return redis.requiredInfo();
}
