import { KvorumError } from '../../base/errors/error.js';
import type { Consistency, Keyspace, Router } from '../../replica/router.js';
import { Refusal } from './replies.js';

/** The connection state that decides whether a follower serves a request. */
interface ReadWriteContext {
  readonly keyspace: Keyspace;
  readonly readOnly: boolean;
  readonly server: { readonly router: Router };
}

/**
 * Describes the leader if it is another replica. Null if it is this one, is unknown, or requests are forwarded per
 * partition or during a repair.
 */
function leaderElsewhere({ keyspace, server }: ReadWriteContext): string | null {
  const leader = keyspace.partitions === undefined && keyspace.isRemote !== true ? keyspace.leader() : null;
  if (leader === null || leader.isSelf) return null;
  const redis = server.router.replicas.find(({ id }) => id === leader.id)?.redis ?? null;
  return redis === null ? `${leader.id}, which does not serve the Redis protocol` : `${leader.id} at ${redis}`;
}

/** True if the keyspace's followers refuse writes instead of forwarding them. */
export function writesOnlyAtLeader(keyspace: Keyspace): boolean {
  return keyspace.can.writeQuorum && keyspace.partitions === undefined;
}

/** Refuses a write on a semisync follower with the READONLY error of Redis, which makes clients look for the leader. */
export function writeRefusal(asked: ReadWriteContext): Refusal | null {
  if (!asked.keyspace.can.writeQuorum) return null;
  const leader = leaderElsewhere(asked);
  if (leader === null) return null;
  return new Refusal(`READONLY You can't write against a read only replica. The leader is ${leader}.`, 'not_leader');
}

/** The consistency level of a connection's read. A semisync follower serves reads only after READONLY. */
export function readAs(asked: ReadWriteContext): Consistency | Refusal {
  const { keyspace, readOnly } = asked;
  const { can, defaultConsistency } = keyspace;
  if (!can.writeQuorum || defaultConsistency === 'follower') return defaultConsistency;
  if (keyspace.partitions !== undefined || keyspace.isRemote === true)
    return readOnly ? 'follower' : defaultConsistency;
  const leader = leaderElsewhere(asked);
  if (leader === null) return defaultConsistency;
  if (readOnly) return 'follower';
  const detail = `The leader is ${leader}. After READONLY this replica answers with what it has.`;
  return Refusal.of(new KvorumError('not_leader', detail));
}
