import { diskStalled, patientTimeout } from '../log/slow-disk.js';
import { mayStand, stand, tickCandidacy } from './candidacy.js';
import { tickLearner } from './change.js';
import { followerCount, followersIn } from './in-force.js';
import { standsByItself } from './promise.js';
import { startRound, tickReads } from './reads.js';
import { becomeFollower, setLeader } from './role.js';
import { tickInstalling } from './snapshot.js';
import type { SemisyncState } from './state.js';

/** A leader steps down after so many election timeouts with too few active followers. */
const INACTIVE_TIMEOUTS_MAX = 4;

/** One tick of the group's timer: the only time that this engine knows. */
export function onTick(state: SemisyncState): void {
  state.tick++;
  tickInstalling(state);
  if (state.role === 'leader') tickLeader(state);
  else tickOthers(state);
  tickReads(state);
  state.persistence.noteCommit(state.log, state.commit, state.tick, state.options.heartbeatTicks);
}

function tickLeader(state: SemisyncState): void {
  // Rule R7: a leader whose disk is stalled, or that no follower answers, must send no heartbeats: another member may lead.
  if (diskStalled(state) || isCutOff(state)) return becomeFollower(state, state.term, null);
  tickLearner(state);
  state.heartbeatElapsed++;
  if (state.heartbeatElapsed >= state.options.heartbeatTicks) startRound(state);
}

/**
 * Too few followers respond to confirm a ballot, and so to acknowledge anything (no write takes fewer): others may receive from us all the
 * same, and wait. Where only an operator promotes, no other member would stand, and reads here are of use.
 */
function isCutOff(state: SemisyncState): boolean {
  const { commit, options, patience, quorums, rules, tick } = state;
  if (options.promotion === 'manual') return false;
  const sinceTick = tick - INACTIVE_TIMEOUTS_MAX * options.electionTicks[1] * patience.factor(tick);
  const inForce = quorums.after(commit);
  const active = followersIn(state, inForce).filter(({ activeTick }) => activeTick >= sinceTick).length;
  return active < rules.confirmations(followerCount(state, inForce), inForce.writeQuorum);
}

function tickOthers(state: SemisyncState): void {
  state.electionElapsed++;
  const { candidacy } = state;
  if (candidacy !== null) return tickCandidacy(state, candidacy);
  if (state.electionElapsed < patientTimeout(state)) return;
  if (standsByItself(state) && mayStand(state)) stand(state, null);
  else setLeader(state, null); // As soon as nothing is in the way, the next tick tries.
}
