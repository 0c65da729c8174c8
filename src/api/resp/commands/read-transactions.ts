// A transaction that only reads keys runs as one read where it cannot be a log command: in a keyspace without calls, at a
// semisync follower, and across partitions. Caching clients such as rueidis read a value and its time to live in this way.

import { KvorumError } from '../../../base/errors/error.js';
import { budgetRefusal } from '../../../commands/budget.js';
import { keysOfCommand } from '../../../commands/command-keys.js';
import { readCalls } from '../../../commands/read.js';
import { CALLS } from '../../../commands/table.js';
import type { Reply } from '../../../commands/types.js';
import { runsCalls } from '../../../replica/capabilities.js';
import { partitionCount } from '../../call-checks.js';
import { needsCalls } from '../../leaderless.js';
import { keyspaceOf, type Client } from '../client.js';
import { leaderlessRefusal } from '../leaderless.js';
import type { CommandMetadata } from '../metadata.js';
import { Refusal } from '../replies.js';
import { writeReply, type ReplyWriter } from '../reply-writer.js';
import { readAs, writeRefusal } from '../semisync.js';
import type { Transaction } from '../transaction.js';
import { callsOf } from './calls.js';
import { readCommand, type AnyReadCommand } from './command.js';

const NEEDS_CALLS = needsCalls('A transaction that does more than read keys runs its commands with nothing in between');

/** The reads of level 0 that may need a collection's elements, which a read of a remote partition does not fetch. */
const READ_ELEMENTS: ReadonlySet<string> = new Set(['dump', 'object', 'sort_ro']);

function readsNamedKeys({ name }: CommandMetadata): boolean {
  const spec = CALLS.get(name);
  if (spec === undefined || spec.writes || spec.readsUndeclaredKeys === true) return false;
  return spec.keys[0] > 0 || spec.movableKeys !== undefined;
}

/** Refuses to queue anything but a read of keys in a keyspace that runs no calls. */
export function refusalWithoutCalls(client: Client, command: CommandMetadata): Refusal | null {
  const keyspace = keyspaceOf(client);
  if (runsCalls(keyspace) || readsNamedKeys(command)) return null;
  return leaderlessRefusal(keyspace, client.server.router, NEEDS_CALLS);
}

/** Several partitions have no common snapshot. One MGET behind times to live promises no more than that MGET alone. */
function maySpanPartitions({ queued }: Transaction): boolean {
  return queued.every(({ command }, at) => command.name === (at < queued.length - 1 ? 'pttl' : 'mget'));
}

/** True for reads that a plain leaderless keyspace serves too. During a switch to merging, some partitions still refuse calls. */
function readsWithoutMerging(client: Client, { queued }: Transaction): boolean {
  if (keyspaceOf(client).can.order) return false;
  return queued.every(
    ({ command }) =>
      readsNamedKeys(command) && CALLS.get(command.name)?.level === 0 && !READ_ELEMENTS.has(command.name),
  );
}

/** Whether a transaction only reads keys, and may be refused as a log command. */
export function runsAsRead(client: Client, transaction: Transaction): boolean {
  const { queued, writes } = transaction;
  if (writes || queued.length === 0) return false;
  const keyspace = keyspaceOf(client);
  if (keyspace.partitions !== undefined && maySpanPartitions(transaction)) return true;
  if (readsWithoutMerging(client, transaction)) return true;
  const isAtFollower = writeRefusal(client) !== null && !(readAs(client) instanceof Refusal);
  return (isAtFollower || !runsCalls(keyspace)) && queued.every(({ command }) => readsNamedKeys(command));
}

/** The read of a transaction that `runsAsRead`; null if its keys are in one partition that can run it as usual. */
export function readOfTransaction(
  exec: CommandMetadata,
  client: Client,
  transaction: Transaction,
): AnyReadCommand | null {
  const [keyspace, calls, { keepAlive }] = [keyspaceOf(client), transaction.calls(), client.server];
  const queuedKeys = keysOfCommand({ operations: [], calls: callsOf(calls, keyspace.limits) }, keepAlive);
  const partitions = partitionCount(keyspace, queuedKeys, keepAlive);
  const runsAsCalls = runsCalls(keyspace) && !readsWithoutMerging(client, transaction);
  if (partitions === 1 && keyspace.partitions !== undefined && runsAsCalls) return null;
  const refusal = partitions > 1 && !maySpanPartitions(transaction) ? crossing(keyspace.name, partitions) : null;
  const { arity, flags, group, keys, name, since, summary } = exec;
  return readCommand<null, readonly Reply[]>({
    name,
    kind: 'read',
    arity,
    flags,
    keys,
    group,
    since,
    summary,
    queuedKeys,
    ...(transaction.mayBeSlow && { work: 'unbounded' }),
    prepare: () => refusal,
    keysIn: () => queuedKeys,
    look: (reader) => readCalls(reader, calls),
    answer,
  });
}

function crossing(keyspace: string, partitions: number): Refusal {
  const detail = `The keys are in ${partitions} partitions of keyspace ${keyspace}, but a transaction must stay in one`;
  return Refusal.of(new KvorumError('crosses_partitions', `${detail}. Give them the same {tag}`));
}

function answer(out: ReplyWriter, replies: readonly Reply[]): void {
  const refusal = budgetRefusal(replies);
  if (refusal === null) writeReply(out, replies);
  else out.error(`EXECABORT Transaction discarded because of: ${refusal}`);
}
