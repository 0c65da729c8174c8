import type { GroupId, Term } from '../base/brand.js';
import type { LogPosition } from '../engines/log/log.js';
import type { IncarnationTable } from '../engines/messages.js';
import type { Membership } from '../engines/raft/membership.js';

/** The log position that stands in for a member's lost log, and the term below which it follows no leader. */
export interface RejoinFloor extends LogPosition {
  readonly ballot: Term;
}

/** The durable record of a member's rebuild. A leaderless member needs no floor. */
export interface GroupRebuild {
  /** Absent until a leader, or a member of every quorum, has stated it. */
  readonly floor?: RejoinFloor;
  /** The group's initial membership, which no log entry records. Absent until a peer has stated it. */
  readonly founders?: Membership;
  /** Set if only this group's data was set aside. The floor is then the end of its former log. */
  readonly isFromDamage?: true;
  /** Set if the member votes or promises before it has caught up, as if its log ended at the floor. */
  readonly keepsVote?: true;
  /** Set until the damaged data has been set aside. */
  readonly mustSetAside?: true;
}

/** The state of self-repair in the file IDENTITY (replica/control/repair/DESIGN.md). */
export interface RepairRecord {
  readonly incarnations: IncarnationTable;
  /** True in a new incarnation until it knows its groups. Every group is then being rebuilt, listed or not. */
  readonly rebuildsAll: boolean;
  readonly groups: Readonly<Record<GroupId, GroupRebuild>>;
  /** Set in a new directory without a system group, until it has shown that it lacks no write of a lost predecessor. */
  readonly mayReplace?: true;
  /** The reason for which the next start must set the whole directory aside. */
  readonly abandoned?: string;
}

export const NO_REPAIR: RepairRecord = { incarnations: { epoch: 0, replicas: [] }, rebuildsAll: false, groups: {} };

/** True if a value from the file IDENTITY has the shape of a repair record. */
export function isRepairRecord(value: unknown): value is RepairRecord {
  const { groups, incarnations, rebuildsAll } = (value ?? {}) as Partial<RepairRecord>;
  const hasTable = Number.isInteger(incarnations?.epoch) && Array.isArray(incarnations?.replicas);
  return hasTable && typeof rebuildsAll === 'boolean' && typeof groups === 'object';
}
