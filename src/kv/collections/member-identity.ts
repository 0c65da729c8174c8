import { latin1Slice } from '../../../native-like/bytes/index.js';
import { sha256 } from '../../base/sha256.js';
import { HEAP, type Meter } from './meter.js';
import { LIMITS } from '../../base/limits.js';

const HASHED_BYTES_PER_UNIT = 4;
const LOOKUP_WORK = 150;
/** The first character of a digest. No byte string has it. */
const DIGEST = '\u0100';

/** A string that identifies a member in a Map or Set. Charges for creating and looking it up. */
export function memberIdentity(member: Uint8Array, meter: Meter): string {
  meter.chargeLocal(LOOKUP_WORK + Math.floor(member.length / HASHED_BYTES_PER_UNIT));
  if (member.length <= LIMITS.hashedChars) return latin1Slice(member, 0, member.length);
  meter.charge(Math.floor(member.length / HASHED_BYTES_PER_UNIT));
  return DIGEST + sha256(member);
}

/** The heap of an identity with its entry in a Map or Set. */
export function identityHeapBytes({ length }: string): number {
  return HEAP.entry + HEAP.string + length;
}
