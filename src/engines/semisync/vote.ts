import type { ReplicaId } from '../../base/brand.js';
import type { HardState } from './events.js';
import { ownerOf } from './ballot.js';
import type { SemisyncState } from './state.js';

/** The `vote` field of a semisync hard state: it names the ballot's owner, and shows whether promises count. */

/** A joiner's vote: `+4` means slot 4 or later, `-4` the same while rebuilding. No replica id has this form. */
const JOINED = /^([+-])(\d+)$/;

export function joinerVote(slotMin: number, rebuilding: boolean): ReplicaId {
  return `${rebuilding ? '-' : '+'}${slotMin}` as ReplicaId;
}

/** A founder's vote: null while the founder is rebuilding. Otherwise any replica id, which marks its promises as valid. */
export function founderVote(owner: ReplicaId, rebuilding: boolean): HardState['vote'] {
  return rebuilding ? null : owner;
}

export function writeVote({ quorums, rebuilding, self, slotMin, term }: SemisyncState): HardState['vote'] {
  if (slotMin !== null) return joinerVote(slotMin, rebuilding);
  if (rebuilding || term === 0) return null;
  // Any id marks the promises as valid, so `self` stands in for an owner that is not known yet.
  return ownerOf(quorums.membersOf()?.slots ?? [], term) ?? self;
}

export function readVote(hard: HardState | null): Pick<SemisyncState, 'rebuilding' | 'slotMin'> {
  const joined = JOINED.exec(hard?.vote ?? '');
  if (joined !== null) return { rebuilding: joined[1] === '-', slotMin: Number(joined[2]) };
  return { rebuilding: hard !== null && hard.term > 0 && hard.vote === null, slotMin: null };
}
