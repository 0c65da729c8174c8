import { hasLeader } from '../../../base/engines.js';
import { parseWait, parseWaitAof } from '../../../commands/acknowledgements.js';
import { isError } from '../../../commands/replies.js';
import { integer } from '../../../commands/syntax.js';
import type { Reply } from '../../../commands/types.js';
import type { Keyspace } from '../../../replica/router.js';
import { groupsOf, statusOf } from '../../../replica/routing/keyspace-admin.js';
import { keyspaceOf, type Client } from '../client.js';
import { Refusal } from '../replies.js';
import { writeReply } from '../reply-writer.js';
import type { Request } from '../request.js';
import type { WaitCommand, Waiting } from './command.js';

/** The longest delay of a Node.js timer, which stands for no timeout. */
const FOREVER_MS = 2 ** 31 - 1;

/**
 * Captures this replica's current write position, which includes the connection's writes. The returned function counts
 * the other members that hold it durably.
 */
function holdersOf(keyspace: Keyspace): () => number {
  const { partitions } = keyspace;
  if (partitions !== undefined) {
    const counts = partitions.groups.map(holdersOf);
    return () => Math.min(...counts.map((count) => count()));
  }
  const { engine } = statusOf(keyspace);
  if (hasLeader(engine)) {
    const target = engine.commitIndex;
    return () => followersAt(keyspace, target);
  }
  const { origin } = engine;
  const target = engine.vector.get(origin) ?? 0;
  return () => {
    const now = statusOf(keyspace).engine;
    if (!('origin' in now) || now.origin !== origin) return 0; // The writes belong to an earlier writer id.
    const since = (now.vector.get(origin) ?? 0) - target;
    return now.members.filter((member) => member.origin !== null && member.lag <= since).length;
  };
}

/** The errors of Redis for a wait at a follower, at a deposed leader, and without fsync. */
const onFollower = (name: string, { partitions }: Keyspace): Refusal =>
  new Refusal(
    `ERR ${name} cannot be used with replica instances: ${partitions === undefined ? 'nothing is written here' : LED_ELSEWHERE}`,
  );
const LED_ELSEWHERE = 'another replica leads a partition. Each acknowledged write has its write quorum already';
const UNBLOCKED: Reply = {
  error: 'UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)',
};
const NO_FSYNC = new Refusal(
  'ERR WAITAOF cannot be used when numlocal is set but fsync is disabled (options memory and storage.fsync).',
);

function follows(keyspace: Keyspace): boolean {
  return keyspace.can.writeQuorum && keyspace.leader()?.isSelf !== true;
}

/**
 * The number of followers that hold `target` durably. A majority holds a committed entry; the leader tells of more.
 */
function followersAt(keyspace: Keyspace, target: number): number {
  const { engine } = statusOf(keyspace);
  if (engine.engine === 'semisync') return engine.followers.filter(({ durableIndex }) => durableIndex >= target).length;
  if (engine.engine !== 'raft') return 0;
  const { voters } = engine.membership.membership;
  const certain = Math.floor(voters.length / 2);
  const known = keyspace.admin?.followerIndexes?.().filter((index) => index >= target).length ?? 0;
  return Math.max(certain, known);
}

/** Captures the write position like `holdersOf`. The returned function tells whether this replica's copy is durable. */
function localCopyOf(keyspace: Keyspace): () => boolean {
  // Only a Raft member can apply an entry before its own fsync has completed.
  const checks = groupsOf(keyspace).map(({ admin }) => {
    const engine = admin?.status().engine;
    return () => engine?.engine !== 'raft' || admin?.isDurable?.(engine.commitIndex) !== false;
  });
  return () => checks.every((check) => check());
}

/** Waits until `answerOf` has an answer for the number of holders, which it must have once `isLast` is set. */
function waitFor(
  keyspace: Keyspace,
  timeoutMs: number,
  answerOf: (holders: number, isLast: boolean) => Reply,
): Waiting {
  const holders = holdersOf(keyspace);
  return {
    timeoutMs: Math.min(timeoutMs, FOREVER_MS),
    poll: (isLast) => {
      const answer = follows(keyspace) ? UNBLOCKED : answerOf(holders(), isLast);
      if (answer !== null) return (out) => writeReply(out, answer);
      for (const group of groupsOf(keyspace)) group.admin?.sendToAll?.();
      return null;
    },
  };
}

/** WAIT replies with the number of replicas reached, which may be lower on timeout. */
function prepareWait(request: Request, client: Client): Waiting | Refusal {
  const wanted = parseWait(request.shortLivedArguments());
  if (isError(wanted)) return Refusal.ofReply(wanted);
  const keyspace = keyspaceOf(client);
  if (follows(keyspace)) return onFollower('WAIT', keyspace);
  return waitFor(keyspace, wanted.timeoutMs, (holders, isLast) =>
    holders >= wanted.replicas || isLast ? holders : null,
  );
}

/** WAITAOF counts like WAIT, since a replica acknowledges only what it has fsynced. Without fsync no copy counts. */
function prepareWaitAof(request: Request, client: Client): Waiting | Refusal {
  const wanted = parseWaitAof(request.shortLivedArguments());
  if (isError(wanted)) return Refusal.ofReply(wanted);
  const keyspace = keyspaceOf(client);
  if (follows(keyspace)) return onFollower('WAITAOF', keyspace);
  const fsyncs = !client.server.router.skipsFsync;
  if (wanted.needsLocal && !fsyncs) return NO_FSYNC;
  const isDurable = localCopyOf(keyspace);
  return waitFor(keyspace, wanted.timeoutMs, (holders, isLast) => {
    const [local, replicas] = fsyncs ? [Number(isDurable()), holders] : [0, 0];
    return (local >= Number(wanted.needsLocal) && replicas >= wanted.replicas) || isLast ? [local, replicas] : null;
  });
}

export const WAIT: WaitCommand = {
  name: 'wait',
  kind: 'wait',
  arity: 3,
  flags: ['blocking'],
  keys: [0, 0, 0],
  group: 'generic',
  arguments: [integer('numreplicas'), integer('timeout')],
  categories: { add: ['connection'], without: 'keyspace' },
  isCheap: true,
  since: '3.0.0',
  summary:
    'Wait for the synchronous replication of all the write commands sent in the context of the current connection',
  prepare: prepareWait,
};

export const WAITAOF: WaitCommand = {
  ...WAIT,
  name: 'waitaof',
  arity: 4,
  flags: ['blocking'],
  arguments: [integer('numlocal'), integer('numreplicas'), integer('timeout')],
  since: '7.2.0',
  summary: "Wait until the connection's writes are on the disks of this replica and of others",
  prepare: prepareWaitAof,
};
