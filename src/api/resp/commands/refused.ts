import type { ErrorReply } from '../../../commands/replies.js';
import type { CommandFlag, LocalCommand } from './command.js';

/** Redis commands that are refused, each with the way in which Kvorum does their work. */
const REASONS: Readonly<Record<string, string>> = {
  bgrewriteaof: 'the log is kept short by checkpoints',
  bgsave: 'an acknowledged write is on the disks already; `kvorum export` makes a copy',
  failover: '`kvorum leader transfer` hands over a keyspace',
  lastsave: 'an acknowledged write is on the disks already',
  migrate: '`kvorum export` and `kvorum import` move keys between servers',
  module: 'there are no modules',
  psync: 'replicas have a protocol of their own',
  replconf: 'replicas have a protocol of their own',
  replicaof: 'the topology assigns keyspaces to replicas',
  'restore-asking': '`kvorum keyspace split` and `kvorum rebalance` move keys between replicas',
  save: 'an acknowledged write is on the disks already; `kvorum export` makes a copy',
  shutdown: 'end the process of the replica, for example with SIGTERM',
  slaveof: 'the topology assigns keyspaces to replicas',
  swapdb: 'keyspaces have names and engines of their own',
  sync: 'replicas have a protocol of their own',
};

/** The refused commands that Redis also rejects inside MULTI. */
const NEVER_QUEUED: ReadonlySet<string> = new Set(['psync', 'save', 'shutdown', 'sync']);

/** The error for a command of Redis that Kvorum refuses by name. */
export function notOffered(name: string, reason: string): ErrorReply {
  return { error: `ERR ${name.toUpperCase()} is not offered: ${reason}` };
}

function refused(name: string, reason: string, flags: readonly CommandFlag[]): LocalCommand {
  return {
    name,
    kind: 'local',
    arity: -1,
    flags,
    keys: [0, 0, 0],
    group: 'server',
    since: '1.0.0',
    summary: 'Refused',
    run: (client, request, out) => {
      // Clients and tools detect features by this list.
      if (name === 'module' && request.count === 2 && request.is(1, 'list')) return out.array(0);
      client.server.router.countRefused('resp', 'unsupported_operation');
      out.error(notOffered(name, reason).error);
    },
  };
}

/** Refused commands are omitted from COMMAND, which clients use for feature detection. */
export const REFUSED: readonly LocalCommand[] = Object.entries(REASONS).map(([name, reason]) =>
  refused(name, reason, NEVER_QUEUED.has(name) ? ['admin', 'no_multi'] : ['admin']),
);
