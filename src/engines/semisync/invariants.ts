import { assert } from '../../base/assert.js';
import {
  checkFollowers,
  checkHistory,
  checkPointers,
  checkTail,
  createLogMemory,
  type LogMemory,
} from '../log/invariants.js';
import { ownerOf } from './ballot.js';
import { mayBecomeLeader, receivers } from './active-members.js';
import type { SemisyncState } from './state.js';

export interface InvariantMemory extends LogMemory {
  /** True while a divergent history awaits its full sync, which may lower the commit index once. */
  replacing: boolean;
}

export function createInvariantMemory(state: SemisyncState): InvariantMemory {
  return { ...createLogMemory(state), replacing: false };
}

/** Checks all invariants that hold between events; throws InvariantViolation. */
export function checkInvariants(state: SemisyncState, memory: InvariantMemory): void {
  const { log, progress, quorums, reads, role } = state;
  assert(quorums.latest.index <= log.lastIndex, 'write quorums come from the log');
  checkTail(state, memory);
  if (role === 'leader') assert(progress.size === receivers(state).size, 'a leader tracks every follower');
  checkFollowers(state, progress.values(), reads.lastRound);
  checkReads(state);
  checkAlways(state, memory);
}

/** Checks the cheap invariants. Runs in production too, in every drain before effects are released. */
export function checkAlways(state: SemisyncState, memory: InvariantMemory): void {
  checkPointers(state);
  assert(state.matched <= state.log.lastIndex, 'the matched index is within the log');
  checkRole(state);
  if (memory.replacing) memory.commit = state.commit;
  memory.replacing = state.diverged;
  checkHistory(state, memory);
}

function checkRole(state: SemisyncState): void {
  const { candidacy, leader, log, progress, quorums, reads, role, self, term } = state;
  const owner = ownerOf(quorums.membersOf()?.slots ?? [], term);
  assert((role === 'leader') === (leader === self), 'a leader, and only a leader, follows itself');
  assert(leader === null || owner === null || owner === leader, 'an epoch is led by the owner of its ballot');
  assert(
    (role === 'candidate' || role === 'pre-candidate') === (candidacy !== null),
    'exactly the candidates and pre-candidates have a candidacy',
  );
  if (candidacy !== null && role === 'candidate') assert(candidacy.ballot === term, 'a candidate took its ballot');
  if (candidacy !== null && role === 'pre-candidate')
    assert(candidacy.ballot > term, 'a pre-vote ballot is above every promised ballot');
  if (role !== 'leader') {
    assert(progress.size === 0 && reads.count === 0, 'only a leader tracks followers and confirms reads');
    return;
  }
  assert(owner === self && state.persistence.durableTerm === term, 'a leader has its ballot on disk');
  assert(log.lastTerm === term, 'a leader opened its epoch with an entry');
  assert(mayBecomeLeader(state), 'a leader is a member of every uncommitted configuration');
}

function checkReads({ options, reads }: SemisyncState): void {
  const inRounds = reads.rounds.reduce((sum, round) => sum + round.reads.length, 0);
  assert(reads.count === reads.waiting.length + inRounds, 'every pending read is counted once');
  assert(reads.count <= options.limits.pendingReads, 'pending reads stay within their limit');
}
