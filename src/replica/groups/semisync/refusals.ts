import { unreachable } from '../../../base/assert.js';
import type { ReplicaId, Term } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { WriteRefusal } from '../../../engines/semisync/events.js';

/** The error for a write that was not appended because too few followers are available (rule Q1). */
function notEnoughReplicas(available: number, required: number): KvorumError {
  return new KvorumError('not_enough_replicas', `${available} of ${required} required followers are available`, {
    extra: { available, required },
  });
}

/**
 * The error for a write or a change that the leader did not append. A caller that knows the leader handles `not_leader`
 * itself.
 */
export function refusalError(refused: WriteRefusal): KvorumError {
  switch (refused.reason) {
    case 'not_enough_replicas':
      return notEnoughReplicas(refused.available, refused.required);
    case 'busy':
      return new KvorumError('busy', 'Too many writes are waiting to be committed');
    case 'not_leader':
      return new KvorumError('no_leader');
    case 'invalid':
      return new KvorumError('bad_request', 'There is no such write quorum');
    default:
      return unreachable(refused);
  }
}

/** The error for a position that a forced promotion may have rolled back. */
export function forcedEpoch(seen: Term, forced: Term): KvorumError {
  return new KvorumError(
    'causal_history_lost',
    `The session has seen epoch ${seen}; epoch ${forced} began by force, and may lack what it has seen`,
    { extra: { seen_epoch: seen, forced_epoch: forced } },
  );
}

/** Tells an operator how to recover when followers are lost for good. */
export function quorumRemedy(
  { lacksRacks, reachable }: { readonly reachable: number; readonly lacksRacks?: true },
  self: ReplicaId,
  keyspace: string,
): string {
  const byRack = lacksRacks === true ? 'Followers count once per rack, and not in the rack of the leader. ' : '';
  if (lacksRacks === true && reachable > 0)
    return `${byRack}Bring the missing racks back, or: kvorum quorum ${reachable} --keyspace ${keyspace}`;
  const command = `kvorum leader transfer --keyspace ${keyspace} --to ${self} --force --write-quorum ${reachable}`;
  return `${byRack}Bring the followers back, or, if they are gone for good: ${command}${reachable === 0 ? ' (write quorum 0 requires allowAsync)' : ''}`;
}
