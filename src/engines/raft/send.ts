import { unreachable } from '../../base/assert.js';
import type { RaftMessage } from './messages.js';
import type { RaftState } from './state.js';

/**
 * Queues a message, either for immediate sending or until pending writes are durable (rule R1).
 *
 * Append and vote responses always wait for the fsync, even rejections: they acknowledge entries, a vote or a term. So
 * does a real vote request, which announces a candidacy and a last entry. If it left earlier, a crashed candidate could
 * campaign again in the same term with a shorter log, and be elected by votes cast for the longer one. It follows that
 * a leader's term is always durable.
 *
 * All other messages wait only while their term is not durable: they must not reveal a term that a crash could undo.
 */
export function send(state: RaftState, message: RaftMessage): void {
  if (mustWait(state, message)) state.outbox.afterPersist.push(message);
  else state.outbox.messages.push(message);
}

function mustWait(state: RaftState, message: RaftMessage): boolean {
  switch (message.type) {
    case 'appendResponse':
    case 'voteResponse':
      return true;
    case 'voteRequest':
      return !message.preVote;
    case 'appendRequest':
    case 'heartbeat':
    case 'heartbeatResponse':
    case 'timeoutNow':
    case 'readIndexRequest':
    case 'readIndexResponse':
    case 'forwardProposal':
    case 'forwardProposalResponse':
    case 'snapshotChunk':
    case 'snapshotChunkResponse':
      return message.term > state.persistence.durableTerm;
    default:
      return unreachable(message);
  }
}
