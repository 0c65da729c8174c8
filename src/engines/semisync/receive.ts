import { unreachable } from '../../base/assert.js';
import type { ReplicaId, Term } from '../../base/brand.js';
import { MEMBERS_MAX, ownerOf } from './ballot.js';
import { onFetchResponse, onPromiseResponse } from './candidacy.js';
import { onAppendRequest, onHeartbeat } from './follower.js';
import { isOutside } from './in-force.js';
import type { SemisyncMessage } from './messages.js';
import { onFetchRequest, onPromiseRequest } from './promise.js';
import { onHeartbeatResponse } from './reads.js';
import { onRelayed, passOn } from './relays.js';
import { onAppendResponse } from './replication.js';
import { becomeFollower } from './role.js';
import { send } from './send.js';
import { onSnapshotChunk } from './snapshot.js';
import type { SemisyncState } from './state.js';

/**
 * A message from a member; it may be one that we do not know of yet. Epochs are compared first: the sender of a lower one is answered with the higher; the receiver of
 * a higher one promises it before it processes the message (rule Q4).
 */
export function receive(state: SemisyncState, message: SemisyncMessage): void {
  if (message.to !== state.self || message.from === state.self) return;
  if (message.type === 'appendRequest' && message.leader !== undefined) return onRelayed(state, message);
  if (!mayClaim(state, message) || (isOutside(state) && message.type !== 'invitation')) return;
  if (message.term < state.term) return onLowerEpoch(state, message);
  if (hasLeft(state, message)) return;
  // A question, and a favourable answer to one, are about a ballot that no member has promised yet.
  const asks = message.type === 'promiseRequest' || (message.type === 'promiseResponse' && message.granted);
  if (message.term > state.term && !asks) {
    becomeFollower(state, message.term, leads(message) ? message.from : null);
  }
  dispatch(state, message);
}

/** True for what only the leader of its epoch says. */
function leads({ type }: SemisyncMessage): boolean {
  return type === 'appendRequest' || type === 'epochHeartbeat' || type === 'snapshotChunk' || type === 'invitation';
}

/** True for what only the owner of its ballot says. */
function claims(message: SemisyncMessage): boolean {
  return leads(message) || message.type === 'promiseRequest' || message.type === 'fetchRequest';
}

function isOwner({ quorums }: SemisyncState, from: ReplicaId, term: Term): boolean {
  const slots = quorums.membersOf()?.slots ?? [];
  return term % MEMBERS_MAX < slots.length ? ownerOf(slots, term) === from : term >= MEMBERS_MAX;
}

/** Its removal is committed, and it does not know that: it neither leads nor disturbs those that do. */
function hasLeft({ commit, quorums }: SemisyncState, message: SemisyncMessage): boolean {
  const members = quorums.membersOf(quorums.after(commit));
  return members !== null && members.left.includes(message.term % MEMBERS_MAX) && claims(message);
}

/** A ballot belongs to one member: no other leads with it or asks for it. */
function mayClaim(state: SemisyncState, message: SemisyncMessage): boolean {
  const { from, term, type } = message;
  switch (type) {
    case 'appendRequest':
    case 'epochHeartbeat':
    case 'invitation':
    case 'promiseRequest':
    case 'fetchRequest':
      return isOwner(state, from, term);
    case 'snapshotChunk':
      // Of the leader, or of the member whose log we adopt with a ballot of our own.
      if (isOwner(state, from, term)) return true;
      return state.role === 'candidate' && term === state.term && state.candidacy?.donor?.from === from;
    case 'appendResponse':
    case 'epochHeartbeatResponse':
    case 'promiseResponse':
    case 'fetchResponse':
    case 'fenced':
    case 'snapshotChunkResponse':
      return true;
    default:
      return unreachable(type);
  }
}

function onLowerEpoch(state: SemisyncState, message: SemisyncMessage): void {
  switch (message.type) {
    case 'appendRequest':
    case 'epochHeartbeat':
    case 'invitation':
    case 'promiseRequest':
    case 'fetchRequest':
    case 'snapshotChunk':
      send(state, { type: 'fenced', from: state.self, to: message.from, term: state.term });
      return;
    case 'appendResponse':
    case 'epochHeartbeatResponse':
    case 'promiseResponse':
    case 'fetchResponse':
    case 'fenced':
    case 'snapshotChunkResponse':
      return; // Late: it speaks of a time that is over.
  }
}

function dispatch(state: SemisyncState, message: SemisyncMessage): void {
  switch (message.type) {
    case 'appendRequest':
      onAppendRequest(state, message);
      return passOn(state, message);
    case 'appendResponse':
      return onAppendResponse(state, message);
    case 'epochHeartbeat':
      return onHeartbeat(state, message);
    case 'epochHeartbeatResponse':
      return onHeartbeatResponse(state, message);
    case 'invitation':
      if (isOutside(state)) state.slotMin = message.slot; // Written with the ballot, which is the first that it promises.
      return;
    case 'promiseRequest':
      return onPromiseRequest(state, message);
    case 'promiseResponse':
      return onPromiseResponse(state, message);
    case 'fetchRequest':
      return onFetchRequest(state, message);
    case 'fetchResponse':
      return onFetchResponse(state, message);
    case 'snapshotChunk':
      return onSnapshotChunk(state, message);
    case 'snapshotChunkResponse': {
      // The stream itself is the driver's; the engine notes that the peer is active.
      const progress = state.progress.get(message.from);
      if (progress !== undefined) progress.activeTick = state.tick;
      return;
    }
    case 'fenced':
      return; // Only the epoch matters.
  }
}
