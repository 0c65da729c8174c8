import { assert } from '../../base/assert.js';
import { logIndex, term } from '../../base/brand.js';
import { KvorumError } from '../../base/errors/error.js';
import type { TermStart } from '../../engines/log/term-starts.js';
import { isValidMembership } from '../../engines/semisync/members.js';
import type { PlacedQuorum } from '../../engines/semisync/messages.js';
import { placedFromWire } from '../../wire/membership-codec.js';
import { messageType, type Messages } from '../../wire/protobuf.js';
import type { CheckpointMark } from '../storage.js';

const MarkType = messageType('log.CheckpointMark');

export function encodeMark(mark: CheckpointMark): Uint8Array {
  return MarkType.encode(mark).finish();
}

/** Decodes a checkpoint mark without aliasing `bytes`. Throws checkpoint_corrupt. */
export function decodeMark(bytes: Uint8Array): CheckpointMark {
  try {
    const mark = MarkType.decode(bytes);
    return {
      index: logIndex(mark.index),
      term: term(mark.term),
      membership: placedFromWire(mark.membership),
      meta: Uint8Array.from(mark.meta),
      ...(mark.quorum ? { quorum: placedQuorum(mark.quorum) } : {}),
      ...(mark.termStarts.length > 0 && { termStarts: mark.termStarts.map(termStart) }),
    };
  } catch (error) {
    throw new KvorumError('checkpoint_corrupt', 'The mark of a checkpoint cannot be decoded', { cause: error });
  }
}

function termStart(start: Messages['log.TermStart']): TermStart {
  return { index: logIndex(start.index), term: term(start.term), id: start.id };
}

function placedQuorum({ forcedTerm, index, members, writeQuorum }: Messages['log.PlacedQuorum']): PlacedQuorum {
  const placed = { index: logIndex(index), writeQuorum, forcedTerm: term(forcedTerm) };
  if (members === null) return placed;
  assert(isValidMembership(members), 'the membership in a checkpoint mark is valid');
  return { ...placed, members };
}
