/** Refuses an SADD, HSET or ZADD that cannot fit the heap before it stages anything, which takes far longer. */
import type { Collection } from '../kv/collections/collection.js';
import { PACKED_RECORDS_MAX } from '../kv/collections/meter.js';
import { ARGUMENT_HEAP_BYTES, STAGED_CHANGE_HEAP_BYTES } from './budget.js';
import type { Transaction } from './transaction.js';

/** The bytes at each end of a member that its hash covers. */
const HASHED_BYTES = 32;
const HASH_WORK = 30;

export interface Additions {
  readonly count: number;
  /** The number of the call's arguments for each member. */
  readonly argumentsEach: number;
  memberAt(at: number): Uint8Array;
}

/**
 * The bound counts one record for each member that is certainly new, and the arguments that the log carries. A call that
 * would fit is never refused, however many of its members are repeated or present.
 */
export function expectAdditions(
  { budget }: Transaction,
  { length }: Pick<Collection, 'length'>,
  additions: Additions,
): void {
  const { argumentsEach, count } = additions;
  const heapOf = (added: number): number =>
    added > PACKED_RECORDS_MAX ? added * STAGED_CHANGE_HEAP_BYTES + count * argumentsEach * ARGUMENT_HEAP_BYTES : 0;
  if (budget.couldRetain(heapOf(count - length))) return;
  const hashes = new Int32Array(count);
  for (let at = 0; at < count; at++) {
    budget.chargeLocal(HASH_WORK);
    hashes[at] = hashOf(additions.memberAt(at));
  }
  hashes.sort();
  let distinct = 0;
  for (let at = 0; at < count; at++) if (hashes[at] !== hashes[at - 1]) distinct++;
  budget.expectTotal(heapOf(distinct - length));
}

/** FNV-1a. A collision only lowers the bound. */
function hashOf(member: Uint8Array): number {
  const { length } = member;
  let hash = length;
  for (let at = 0; at < length; at++) {
    if (at === HASHED_BYTES) at = Math.max(at, length - HASHED_BYTES);
    hash = Math.imul(hash ^ (member[at] as number), 0x0100_0193);
  }
  return hash;
}
