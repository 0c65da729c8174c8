/** The errors after which another replica's copy of a group can serve a request. */
import { KvorumError } from '../base/errors/error.js';
import { KeyBusy } from '../kv/merged/key-busy.js';

/** The refusal of a member that was stopped to be repaired. The request had no effect, and is routed anew. */
export class UnderRepair extends KvorumError {
  constructor() {
    super('not_member', 'This replica is repairing its copy of the partition');
  }
}

export function isDamage(error: unknown): error is KvorumError {
  return error instanceof KvorumError && error.code === 'checkpoint_corrupt';
}

/** The refusal of a replica that `failure` has stopped. After damage it sends the client to another replica. */
export function refusalAfter(failure: KvorumError): KvorumError {
  return isDamage(failure) ? new KvorumError('draining', failure.message) : failure;
}

/** Adds the damage of one copy to the refusal of the other holders. The code stays retryable: their copies may be sound. */
export function namingDamage(refusal: KvorumError, damage: KvorumError | null): KvorumError {
  if (damage === null) return refusal;
  const { code, extra, message } = refusal;
  return new KvorumError(code, `${message}. One copy is damaged: ${damage.message}`, extra && { extra });
}

/** Returns a caught error if it fails only the request (damage or KeyBusy), and throws any other one again. */
export function asReadError(error: unknown): KvorumError {
  if (isDamage(error) || error instanceof KeyBusy) return error;
  throw error;
}

/** Whether only one copy has failed a read: it is damaged, or was stopped, moved or split. */
export function isOfLocalCopy(error: KvorumError): boolean {
  return (error.code === 'not_member' && error.extra?.['members'] === undefined) || error.code === 'checkpoint_corrupt';
}
