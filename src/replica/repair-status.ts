/** The state of a replica's self-repair (docs/repair.md). */
export interface RepairStatus {
  /** Why the cluster has not admitted this replica's empty data directory; null unless it waits for that. */
  readonly waitsBecause: string | null;
  /** The peers that a new directory in a cluster without a system group must catch up with before it counts as whole. */
  readonly awaitedPeers: readonly string[];
  /** True while this replica rebuilds its groups after the loss of its whole data directory. */
  readonly isNewIncarnation: boolean;
  readonly rebuilding: readonly RebuildStatus[];
  /** The number of groups that have been rebuilt since the start. */
  readonly rebuilt: number;
  /** The groups whose local copy is damaged, and has not been set aside. `isRepaired`: it will be, if a peer has a sound one. */
  readonly damaged: readonly { readonly group: string; readonly detail: string; readonly isRepaired: boolean }[];
  /** The damaged WAL segments that checkpoints have not made unnecessary yet. */
  readonly damagedSegments: number;
  /** The groups whose local copy differs from those of `peers`, with no majority for either. */
  readonly differing: readonly { readonly group: string; readonly peers: readonly string[] }[];
  /** The peers that have come back with an empty data directory, and what their replacement waits for. */
  readonly waiting: readonly { readonly replica: string; readonly reason: string }[];
}

export interface RebuildStatus {
  readonly group: string;
  readonly engine: 'raft' | 'semisync' | 'causal' | 'lww';
  readonly isPlaced: boolean;
  /** True while too few peers with a sound copy have answered. */
  readonly waitsForPeers: boolean;
  /** True once that wait is longer than in an ordinary rebuild. */
  readonly isStuck: boolean;
  /** True if no other replica holds the partition, so that its data is lost. */
  readonly isOnlyCopy: boolean;
  /** The bytes of snapshots that the member has received. */
  readonly receivedBytes: number;
  /** An estimate of the disk space that the rebuild lacks; 0 if it lacks none. */
  readonly lackingBytes: number;
}
