import { assert } from '../../base/assert.js';
import { indexAfter, type LogIndex } from '../../base/brand.js';
import type { RaftOptions } from './events.js';
import type { RaftLog } from '../log/log.js';
import { MembershipHistory } from './membership-history.js';
import type { MembershipCodec, MembershipPair, PlacedMembership } from './membership.js';
import { faultOf, readMembership, sameRoles } from './membership-rules.js';

/**
 * Rebuilds the membership history from the checkpoint (rule M9) and the entries after it (rule M2), and checks it
 * against the pair stored with the last hard state.
 */
export function recoverMemberships(options: RaftOptions, log: RaftLog, commit: LogIndex): MembershipHistory {
  const { recovered, codec } = options;
  const { appliedIndex } = recovered;
  const base = baseOf(options);
  const fault = faultOf(base.membership);
  assert(fault === null, () => `the membership at ${appliedIndex} is valid: ${fault}`);
  const history = new MembershipHistory(base, appliedIndex);
  for (let at = log.firstIndex; at <= log.lastIndex; at = indexAfter(at)) {
    const { kind, payload } = log.at(at);
    if (kind !== 'membership') continue;
    const membership = readMembership(codec, payload);
    assert(membership !== null, () => `entry ${at} holds a valid membership`);
    const placed = { index: at, membership };
    if (at > appliedIndex) history.append(placed);
    else
      assert(
        at < base.index || isSame(codec, placed, base),
        () => `M9: the checkpoint knows the membership of entry ${at}`,
      );
  }
  history.commitTo(commit);
  history.forgetWrongFounders();
  if (recovered.memberships !== undefined) checkRecorded(options, log, history, recovered.memberships);
  return history;
}

/** The checkpoint's membership, or the configured initial one if the checkpoint (of a late joiner) has none. */
function baseOf({ membership, recovered }: RaftOptions): PlacedMembership {
  const known = recovered.membership;
  if (known !== undefined && known.membership.voters.length > 0) return known;
  assert(known === undefined || known.index === 0, 'only the initial membership may be missing from a checkpoint');
  return { index: 0 as LogIndex, membership };
}

/**
 * Checks the membership pair of the last hard state against the checkpoint and the log. Appending, truncating or
 * committing a membership writes the pair in the same atomic log unit (rule R4), and a crash leaves a prefix of whole
 * units. Therefore:
 *
 * - `committed` is the latest membership covered by the checkpoint or the recovered commit index. A commit index that
 *   advanced without a hard state (rule C6) passed no membership. Only a checkpoint can be newer than the pair, after a
 *   crash between a snapshot's installation and the next hard state.
 * - `latest` is the last membership in the log. This is not checked if the log ends at the checkpoint: the pair may
 *   predate a snapshot that replaced a divergent log and reverted its membership (rule S5).
 *
 * The initial membership comes from the options or from a peer's checkpoint, so its addresses may differ and either
 * side may lack it.
 */
function checkRecorded(options: RaftOptions, log: RaftLog, history: MembershipHistory, recorded: MembershipPair): void {
  const { codec, recovered } = options;
  const { committed, latest } = history;
  const checkpointIsNewer = recorded.committed.index < committed.index && committed.index <= recovered.appliedIndex;
  assert(
    checkpointIsNewer || isSame(codec, recorded.committed, committed),
    `M2: the log recorded membership ${recorded.committed.index} as committed, and holds ${committed.index}`,
  );
  assert(
    log.lastIndex === recovered.appliedIndex || isSame(codec, recorded.latest, latest),
    `M2: the log recorded membership ${recorded.latest.index} as in force, and holds ${latest.index}`,
  );
}

function isSame(codec: MembershipCodec, a: PlacedMembership, b: PlacedMembership): boolean {
  if (a.index !== b.index) return false;
  if (a.index > 0) return sameBytes(codec.encode(a.membership), codec.encode(b.membership));
  const oneIsUnknown = a.membership.voters.length === 0 || b.membership.voters.length === 0;
  return oneIsUnknown || sameRoles(a.membership, b.membership);
}

function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, at) => byte === b[at]);
}
