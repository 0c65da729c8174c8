/**
 * The rejoin floor of a `semisync` group that loses a disk while it changes between two and three members. Such a group can elect
 * no leader, and no survivor is in every quorum, but the survivors together have every acknowledged write (DESIGN.md, "Groups of two").
 */
import type { ReplicaId, Term } from '../../../base/brand.js';
import { isBefore } from '../../../engines/log/log.js';
import type { SurvivingLog } from '../../../engines/messages.js';
import { idsBefore, idsOf, idsOfBoth } from '../../../engines/semisync/members.js';
import type { Semisync } from '../../../engines/semisync/semisync.js';
import type { RejoinFloor } from '../../../storage/repair-record.js';
import type { SemisyncMember } from '../../groups/semisync/member.js';

/** Whether a member that is not being rebuilt has every entry that it has acknowledged. An uninvited joiner may have deleted an earlier log. */
function hasOwnEntries(core: Semisync): boolean {
  const isInvited = core.slotMin !== null || core.members().latest.members !== null;
  return isInvited && !core.logLost && !core.status().diverged;
}

/** Whether the member `hasOwnEntries`, and no leader can have acknowledged a write alone. */
export function canWitness({ allowsAsync, core }: SemisyncMember): boolean {
  if (core === null || allowsAsync || !hasOwnEntries(core)) return false;
  return [core.commitIndex, core.lastIndex].every((at) => core.quorumAt(at).writeQuorum > 0);
}

/** The member's contribution to the floor of `lost`; undefined if it has none now. */
export function survivingLogOf(member: SemisyncMember, lost: ReplicaId): SurvivingLog | undefined {
  const { core, logEnd } = member;
  if (core?.leader !== null || core.persistedIndex < core.lastIndex || member.allowsAsync || !hasOwnEntries(core))
    return undefined;
  const { members } = core.members().latest;
  const sides = members === null ? [] : [idsBefore(members), idsOf(members)];
  const needsRequester = sides.some((ids) => ids.length === 2 && ids.includes(lost));
  // Only a log that names witnesses must show a write quorum. A joiner's may end where the group had one member.
  const hasSecondCopies = canWitness(member) && sides.every((ids) => ids.length > 1);
  const witnesses = members !== null && hasSecondCopies ? idsOfBoth(members).filter((id) => id !== lost) : [];
  return { ...logEnd, witnesses, slots: members?.slots.length ?? 0, slotMin: core.slotMin ?? 0, needsRequester };
}

/**
 * The floor: the shortest log that reaches those of all its witnesses. A longer one may belong to a joiner, which no candidate
 * asks, so no promised log would reach such a floor.
 */
export function jointFloor(logs: ReadonlyMap<ReplicaId, SurvivingLog>): RejoinFloor | undefined {
  const all = [...logs.values()];
  // A promotion respects the uncommitted changes in every log, so a less complete log can block it too.
  if (!all.some(({ needsRequester }) => needsRequester)) return undefined;
  const complete = all.filter(
    (log) => log.witnesses.length > 0 && log.witnesses.every((id) => reaches(log, logs.get(id))),
  );
  const end = complete.find((log) => !complete.some((other) => isBefore(other, log)));
  if (end === undefined) return undefined;
  return { index: end.index, term: end.term, ballot: Math.max(...all.map(({ ballot }) => ballot)) as Term };
}

function reaches(log: SurvivingLog, witness: SurvivingLog | undefined): boolean {
  // A witness that is rejoining in a later slot has deleted the log of its earlier one.
  return witness !== undefined && witness.slotMin < log.slots && !isBefore(log, witness);
}
