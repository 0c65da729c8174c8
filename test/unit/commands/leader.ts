import { DEFAULT_LIMITS } from '../../../src/commands/budget.js';
import { stageCalls, type StagedCalls } from '../../../src/commands/execute.js';
import type { KvState } from '../../../src/kv/state.js';
import type { CallRequest } from '../../../src/kv/types.js';
import { plain } from '../lua/support.js';
import { callsOf } from './large-calls.js';

/** Runs a call as a leader does before it appends the entry, and commits nothing. */
export function stageAtLeader(state: KvState, call: CallRequest, limits = DEFAULT_LIMITS): StagedCalls {
  return stageCalls(state, callsOf([call]), { wantsReplies: true, limits });
}

/** Runs a call as a leader does, and commits it. Bulk strings in the reply become text. */
export function runAtLeader(state: KvState, call: CallRequest, limits = DEFAULT_LIMITS): unknown {
  const { replies, tx } = stageAtLeader(state, call, limits);
  if (tx.hasChanges) state.commit(tx);
  return plain(replies[0] ?? null);
}
