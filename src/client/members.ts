import type { CallOptions } from './options.js';

/** The cluster membership, as one replica reports it in GET /admin/members. */
export interface MembersView {
  /** The responding replica, and the name of its cluster. */
  readonly id?: string;
  readonly cluster?: string;
  /** The replicas that are joining or leaving. */
  readonly changes: readonly MemberChange[];
  /** The unfinished partition moves, such as those to a new voter. Only `members` and `waitForMembers` report them. */
  readonly moves?: number;
  /** False while `changes` may lack a recorded change. Only `members` and `waitForMembers` report it. */
  readonly caught_up?: boolean;
  readonly members: readonly MemberView[];
  /** The leader-based keyspaces. */
  readonly keyspaces: readonly KeyspaceMembers[];
  /** The leaderless keyspaces, which follow the cluster's membership. */
  readonly leaderless: readonly {
    readonly keyspace: string;
    readonly engine: string;
    readonly members: readonly string[];
  }[];
}

export interface MemberChange {
  readonly id: string;
  readonly state: 'joining' | 'leaving';
  /** The peer address of a joining replica. */
  readonly peer: string | null;
  readonly replaced_by: string | null;
  /** Completes the sentence "The change waits for". */
  readonly waits_for: string;
  /** True if a member must start again, or an operator must act. */
  readonly blocked: boolean;
  /** The keyspaces that lose the writes which only this unreachable replica has. */
  readonly may_lose: readonly string[];
}

export type MemberRole = 'leader' | 'voter' | 'leaving' | 'learner' | 'member' | 'removed';

export interface MemberView {
  readonly id: string;
  /** The member's highest role in any keyspace. */
  readonly role: MemberRole;
  readonly region: string | null;
  /** `<region>/<rack>`, or the rack alone without a region. Absent for a replica without a rack. */
  readonly rack?: string;
  readonly peer: string | null;
  readonly http: string | null;
  readonly redis: string | null;
  /** Whether the member is bound to a data directory identity. */
  readonly folder_known: boolean;
  /** Whether the member is connected to the responding replica. */
  readonly connected: boolean;
  readonly keyspaces: readonly {
    readonly keyspace: string;
    readonly role: MemberRole;
    /** Replication progress (this and the next two fields); null unless the responding replica leads. */
    readonly match_index: number | null;
    readonly lag: number | null;
    readonly active: boolean | null;
  }[];
}

export interface KeyspaceMembers {
  readonly keyspace: string;
  readonly leader: string | null;
  readonly leader_http: string | null;
  /** The number of partitions that each replica leads, in a partitioned keyspace. */
  readonly leaders?: Readonly<Record<string, number>>;
  readonly index: number;
  readonly committed_index: number;
  /** Whether the membership in force is committed. An uncommitted one may still be undone. */
  readonly committed: boolean;
  /** Whether the group is in joint consensus. */
  readonly joint: boolean;
  readonly voters: readonly string[];
  readonly outgoing: readonly string[];
  readonly learners: readonly string[];
  readonly removed: readonly string[];
}

export interface NewMember {
  /** An id that no replica of the cluster has ever had. */
  readonly id: string;
  /**
   * The peer address, `host:port`. Each address may be omitted if the contacted replica's topology lists the new one.
   */
  readonly peer?: string;
  readonly http?: string;
  readonly redis?: string;
  readonly region?: string;
}

export interface MemberWaitOptions extends CallOptions {
  /** Receives the awaited changes and partition moves twice a second. With it, a call also outlasts the failure of the replica that it went to. */
  readonly onProgress?: (changes: readonly MemberChange[], moves: number) => void;
}

export interface MemberIntentOptions extends MemberChangeOptions {
  /** Resolves once the intent is recorded, with empty `results`. */
  readonly detach?: boolean;
}

export interface MemberChangeOptions extends MemberWaitOptions {
  /** How long to wait; a recorded change goes on afterwards. Defaults to 8 seconds, 16 for a removal, or a minute when waiting for a learner. */
  readonly timeoutMs?: number;
}

/** The outcome of a membership change in one keyspace. */
export interface KeyspaceResult {
  readonly keyspace: string;
  readonly ok: boolean;
  /** The steps that the request performed; empty if all had been done before. */
  readonly done: readonly ('added' | 'promoted' | 'removed')[];
  readonly code?: string;
  readonly detail?: string;
}

export interface MembersChanged extends MembersView {
  readonly id: string;
  readonly results: readonly KeyspaceResult[];
}

export function describeChange({ blocked, id, may_lose: mayLose, state, waits_for: waitsFor }: MemberChange): string {
  const loss = mayLose.length === 0 ? '' : `. The writes to ${mayLose.join(', ')} that only ${id} has will be lost`;
  return `${id} is ${blocked ? `blocked from ${state}` : state}: it waits for ${waitsFor}${loss}`;
}

/** One line per change, or else one for the partition moves that follow the changes. */
export function describeProgress(changes: readonly MemberChange[], moves: number): readonly string[] {
  if (changes.length > 0 || moves === 0) return changes.map(describeChange);
  return [`partitions are moving, ${moves} left: kvorum rebalance --status`];
}
