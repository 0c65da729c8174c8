/** The errors of requests with several steps. Most codes promise that nothing happened, so they must not pass unchecked. */
import { KvorumError } from './error.js';

export function mayHaveHappened({ spec }: KvorumError): boolean {
  return spec.retry === 'outcome-unknown';
}

/** The error of a request whose steps have all failed: an unknown outcome of any step outweighs the refusal of another. */
export function errorOfAll(first: KvorumError, all: readonly KvorumError[]): KvorumError {
  return all.find(mayHaveHappened) ?? first;
}

/** The error of a request that `cause` has ended after an earlier step took effect. `done` describes that effect. */
export function partlyDone(done: string, cause: KvorumError): KvorumError {
  return new KvorumError('outcome_unknown', `${done}: ${cause.message}`, { cause });
}
