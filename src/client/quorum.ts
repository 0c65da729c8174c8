/** The write quorum of a semisync keyspace, as one replica reports it in GET /admin/quorum. */
export interface QuorumView {
  readonly keyspace: string;
  /** The number of followers that must have a write before it is acknowledged. */
  readonly write_quorum: number;
  readonly follower_count: number;
  /** The followers that could acknowledge a write now; null unless the responding replica leads. */
  readonly available: number | null;
  /** The number of members needed for a lossless promotion. */
  readonly promises: number;
  /** The number of members that may be lost while a lossless promotion stays possible. */
  readonly failover_tolerance: number;
  readonly leader: string | null;
  readonly leader_http: string | null;
}

export interface QuorumChanged {
  readonly keyspace: string;
  /** The number of partitions changed, of which the other fields describe one. Absent if unpartitioned. */
  readonly partitions?: number;
  /** The undeclared databases that were changed with the default keyspace. Absent if there are none. */
  readonly databases?: readonly string[];
  readonly follower_count: number;
  readonly old: number;
  readonly new: number;
  /** The log index after which the new quorum applies. */
  readonly effective_offset: number;
  readonly failover_tolerance: number;
}

export interface PromoteOptions {
  /** Promote with whichever members respond, even if acknowledged writes may be lost. */
  readonly force?: boolean;
  /** The write quorum of the new epoch. Requires `force`, and may be sent to the current leader. */
  readonly writeQuorum?: number;
  /** The keyspace. Defaults to the default keyspace, or else the first semisync one. */
  readonly keyspace?: string;
}

export interface Promoted {
  readonly keyspace: string;
  /** The number of partitions promoted: all that the replica holds. Absent if unpartitioned. */
  readonly partitions?: number;
  /** The undeclared databases that a forced promotion in the default keyspace has included. Absent if there are none. */
  readonly databases?: readonly string[];
  readonly leader: string;
  readonly epoch: number;
  readonly promised: readonly string[];
  readonly required: number;
  readonly loss_possible: boolean;
  /** The write quorum for the next write. */
  readonly write_quorum: number;
}

export interface FailoversView {
  readonly id: string;
  readonly keyspace: string;
  /** The writes rolled back at this replica that were certainly acknowledged, and those that may have been. */
  readonly acknowledged_lost: number;
  readonly maybe_acknowledged_lost: number;
  readonly failovers: readonly {
    /** The partition; absent in an unpartitioned keyspace. */
    readonly partition?: number;
    readonly epoch: number;
    readonly leader: string;
    readonly before: string | null;
    readonly start_offset: number;
    readonly forced: boolean;
    readonly discarded: {
      readonly file: string;
      readonly from_offset: number;
      readonly to_offset: number;
      readonly writes: number;
      readonly acknowledged: number;
      readonly maybe_acknowledged: number;
      readonly certain: boolean;
      readonly before_log: boolean;
    } | null;
  }[];
}
