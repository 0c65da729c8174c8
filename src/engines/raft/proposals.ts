import { assert } from '../../base/assert.js';
import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import { beginChange } from './change.js';
import { isFirstCopy, forward } from './forwards.js';
import type { MembershipChange, MembershipRefusal } from './membership.js';
import type { ForwardProposal, ProposalRefusal } from './messages.js';
import { appendOwn } from './role.js';
import { send } from './send.js';
import type { RaftState } from './state.js';

/** Handles a local proposal: a leader appends the batch, a follower forwards it to the leader. */
export function propose(state: RaftState, id: number, payload: Uint8Array): void {
  if (state.role === 'leader') {
    const refused = refusal(state, payload);
    if (refused !== null) refuse(state, id, refused);
    else {
      appendOwn(state, 'commands', payload);
      state.outbox.proposals.push({
        id,
        accepted: { index: state.log.lastIndex, term: state.term },
        refused: null,
      });
    }
  } else if (state.leader === null) refuse(state, id, 'no_leader');
  else if (state.forwards.pending.size >= state.options.limits.forwardedProposals) refuse(state, id, 'busy');
  else forward(state, id, 'commands', payload, state.leader);
}

function refuse(state: RaftState, id: number, refused: ProposalRefusal): void {
  state.outbox.proposals.push({ id, accepted: null, refused });
}

/**
 * Returns the leader's reason to refuse a batch, or null. Backpressure admits any batch while nothing is uncommitted.
 */
function refusal(state: RaftState, payload: Uint8Array): ProposalRefusal | null {
  assert(state.role === 'leader', 'only a leader admits proposals');
  if (state.transfer !== null) return 'transferring';
  const { uncommittedBytes } = state;
  const over = uncommittedBytes + payload.length > state.options.limits.uncommittedBytes;
  return over && uncommittedBytes > 0 ? 'busy' : null;
}

/**
 * Handles a batch or membership change forwarded by a follower. Ids are remembered for the whole term, because a
 * duplicate message must be neither appended again nor refused: a refusal guarantees that nothing was appended.
 */
export function onForwardProposal(state: RaftState, message: ForwardProposal): void {
  const change = message.kind === 'membership' ? readChange(state, message.payload) : null;
  if (change === null && message.kind === 'membership') return; // A malformed change is dropped.
  if (!isFirstCopy(state, message)) return;
  const refused = state.role === 'leader' ? appendForwarded(state, message, change) : 'not_leader';
  send(state, {
    type: 'forwardProposalResponse',
    from: state.self,
    to: message.from,
    term: state.term,
    id: message.id,
    refused,
    index: refused === null ? state.log.lastIndex : (0 as LogIndex),
    entryTerm: refused === null ? state.term : (0 as Term),
  });
}

function readChange({ options }: RaftState, payload: Uint8Array): MembershipChange | null {
  try {
    return options.codec.decodeChange(payload);
  } catch {
    return null;
  }
}

/** Appends a forwarded proposal and returns null, or returns the reason for refusing it. */
function appendForwarded(
  state: RaftState,
  { from, payload }: ForwardProposal,
  change: MembershipChange | null,
): ProposalRefusal | MembershipRefusal | null {
  const refused = change === null ? refusal(state, payload) : beginChange(state, change);
  if (refused !== null) return refused;
  if (change === null) appendOwn(state, 'commands', payload);
  expedite(state, from);
  return null;
}

/** A client of `peer` waits for the last entry, so its commit index must not wait for the next heartbeat. */
export function expedite(state: RaftState, peer: ReplicaId): void {
  const progress = state.progress.get(peer);
  if (progress === undefined) return;
  progress.commitToSend = state.log.lastIndex;
  progress.expeditedTick = state.tick;
}
