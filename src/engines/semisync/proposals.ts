import { assert } from '../../base/assert.js';
import type { WriteRefusal } from './events.js';
import { followerCount, followersIn } from './active-members.js';
import type { Progress } from './progress.js';
import { OPEN_CHANGES_MAX, quorumPayload } from './quorum-history.js';
import { countByRacks } from './racks.js';
import { appendOwn } from './role.js';
import { isWriteQuorum, type SemisyncState } from './state.js';

type Proposed = 'commands' | 'quorum';

/** Handles a local proposal. A batch is appended only if a write quorum is available to acknowledge it. */
export function propose(state: SemisyncState, id: number, payload: Uint8Array): void {
  const refused = refusal(state, payload, 'commands');
  if (refused === null) appendOwn(state, 'commands', payload);
  state.outbox.proposals.push({ id, accepted: refused === null ? appendedAt(state) : null, refused });
}

function appendedAt({ log }: SemisyncState): {
  readonly index: typeof log.lastIndex;
  readonly term: typeof log.lastTerm;
} {
  return { index: log.lastIndex, term: log.lastTerm };
}

/** Leader: the number of current followers that could acknowledge an entry now. Racks count for writes alone. */
export function availableFollowers(state: SemisyncState, kind: Proposed = 'commands'): number {
  const { options, quorums, tick } = state;
  const isAvailable = (each: Progress): boolean => each.isAvailable(tick, options.maxLagTicks);
  if (kind === 'quorum') return followersIn(state).filter(isAvailable).length;
  return countByRacks(state, quorums.latest, isAvailable);
}

/** Returns a leader's refusal if fewer followers are available than the write quorum (rule Q1), or null. */
export function shortage(state: SemisyncState, kind: Proposed = 'commands'): WriteRefusal | null {
  const required = state.quorums.latest.writeQuorum;
  const available = availableFollowers(state, kind);
  return available < required ? { reason: 'not_enough_replicas', available, required } : null;
}

/** Returns the reason to refuse a batch, or null. Backpressure admits any batch while nothing is uncommitted. */
function refusal(state: SemisyncState, payload: Uint8Array, kind: Proposed): WriteRefusal | null {
  if (state.role !== 'leader') return { reason: 'not_leader' };
  const short = shortage(state, kind);
  if (short !== null) return short;
  const { options, uncommittedBytes } = state;
  const over = uncommittedBytes + payload.length > options.limits.uncommittedBytes;
  return over && uncommittedBytes > 0 ? { reason: 'busy' } : null;
}

/**
 * Changes the write quorum by a log entry that commits under the old quorum and applies to later entries (rule Q3). The
 * change survives every promotion that an ordinary write would.
 */
export function setQuorum(state: SemisyncState, id: number, writeQuorum: number): void {
  const { options, quorums } = state;
  const before = quorums.latest.writeQuorum;
  const payload = quorumPayload(writeQuorum);
  let refused = refusal(state, payload, 'quorum');
  if (refused?.reason !== 'not_leader') {
    const open = quorums.later(state.commit).length;
    if (!isWriteQuorum(writeQuorum, followerCount(state), options.allowAsync)) refused = { reason: 'invalid' };
    else if (refused === null && open >= OPEN_CHANGES_MAX) refused = { reason: 'busy' };
  }
  if (refused === null) {
    appendOwn(state, 'quorum', payload);
    assert(quorums.latest.writeQuorum === writeQuorum, 'the new write quorum applies to the next entry');
  }
  state.outbox.quorumChanges.push({ id, accepted: refused === null ? appendedAt(state) : null, refused, before });
}
