import type { ReplicaId } from '../../../base/brand.js';
import type { Prng } from '../../../base/prng.js';
import type { Json } from '../../../config/option.js';
import type { LeaderlessLimits } from '../../../engines/leaderless/events.js';
import type { RaftOptions } from '../../../engines/raft/events.js';
import type { DiskFaults, LinkFaults, Observer } from './types.js';

/** The parameters of a world. All its randomness comes from `prng`, forked per component (rule T1). */
export interface WorldOptions {
  readonly prng: Prng;
  /** The number of initial replicas, named n1, n2, … */
  readonly replicas: number;
  /** Spare replicas that every topology file lists from the start. */
  readonly later?: readonly ReplicaId[];
  readonly observers: readonly Observer[];
  readonly network: LinkFaults;
  readonly disk: DiskFaults;
  readonly knobs: Knobs;
  /** Selects a leaderless engine. Without this and `semisync`, the group uses Raft. */
  readonly leaderless?: LeaderlessOptions;
  /** Selects the semisync engine. */
  readonly semisync?: SemisyncKnobs;
  /** Places the keyspace's partitions on subsets of the replicas. */
  readonly placed?: PlacedKnobs;
  /** Selects the world of the mixed workload, which excludes `placed`. */
  readonly mixed?: MixedKeyspace;
}

/** The name of the keyspace that the mixed workload uses. */
export const MIXED_KEYSPACE = 'app';

export interface MixedKeyspace {
  /** The keyspace's options, as in a topology file. */
  readonly options: Readonly<Record<string, Json>>;
  /** True if an operator creates the keyspace at run time and may drop it; false if the topology lists it. */
  readonly isCreated: boolean;
  /** True in a calm world, whose replicas advertise their client addresses. */
  readonly isCalm?: boolean;
}

/** A keyspace with partitions on some of the replicas, which are in several regions. */
export interface PlacedKnobs {
  readonly regions: number;
  readonly partitions: number;
  /** The replicas of each partition: per region if `perRegion`, otherwise in total. If absent, all replicas. */
  readonly copies?: number;
  readonly perRegion: boolean;
}

/** The engine and settings of a leaderless group. */
export interface LeaderlessOptions extends LeaderlessKnobs {
  readonly engine: 'lww' | 'causal';
}

export interface LeaderlessKnobs {
  readonly conflicts: 'lww' | 'siblings' | 'merge';
  /** The keyspace's `reads`, at which writes fetch their keys; `one` by default. */
  readonly reads?: 'quorum';
  readonly gossipMs: number;
  /** How long a request waits for its session's dependencies. */
  readonly sessionWaitMs: number;
  readonly limits: Partial<LeaderlessLimits>;
}

/** The settings of a semisync group. The first replica leads the first epoch. */
export interface SemisyncKnobs {
  /** The topology's write quorum, counted in followers. */
  readonly writeQuorum: number;
  readonly promotion: 'auto' | 'manual';
  readonly allowAsync: boolean;
  readonly maxLagMs: number;
  /** The product's injected delay for messages to every replica but the first; none if absent. */
  readonly delayMs?: readonly [min: number, max: number];
  /** How long a request waits for its session's position. */
  readonly sessionWaitMs: number;
}

/** Sizes and timeouts, deliberately small so that rare paths become common (like FoundationDB's knobs). */
export interface Knobs {
  readonly tickMs: number;
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: readonly [min: number, max: number];
  readonly diskStallMs: number;
  readonly requestTimeoutMs: number;
  readonly leaseReads: boolean;
  readonly segmentBytes: number;
  readonly checkpointBytes: number;
  readonly retainBytes: number;
  readonly engineLimits: Partial<RaftOptions['limits']>;
  /**
   * Whether replicas run all that a server runs, as in every drawn plan. Plans of release 0.6 and older lack this knob. They
   * have the system group, the router, pub/sub and quiescence only with partitions or self-repair, and no address exchange.
   */
  readonly asServer?: boolean;
  /** Adds the address exchange to a plan without `asServer`. */
  readonly exchangesAddresses?: boolean;
  /** Adds quiescence to a plan without `asServer`. */
  readonly quiesces?: boolean;
  /** The option `raft.thrifty`; false by default. */
  readonly thrifty?: boolean;
  /** Whether every group shares read rounds, and two writes in flight saturate a replica; false by default. */
  readonly paced?: boolean;
  /** Whether broken links are tunnelled. Without tunnels, the engines meet every partial partition for as long as it lasts. */
  readonly tunnels?: boolean;
  /** The heap limit of each replica, which bounds memtables and requests; none by default. */
  readonly heapBytes?: number;
  /** Whether the disks are small, and the replicas monitor them. */
  readonly smallDisks?: boolean;
  /** The option `repair.deadAfterMs`; 0 by default. */
  readonly deadAfterMs?: number;
  /** The option `repair.scrubRateBytes`, which also paces the comparison of copies. By default 0, unless `repairs` is set. */
  readonly scrubRateBytes?: number;
  /** The option `storage.cacheBytes`. With 0, each lookup of a flushed key reads a table. */
  readonly cacheBytes?: number;
  /** The number of regions, to which replicas are assigned round-robin; none if absent. */
  readonly regions?: number;
  /** The option `repair.auto`. Clients then reach the keyspace through the router, and leaderless ones write at quorum. */
  readonly repairs?: boolean;
  /** With `repairs`: leaderless clients write at level `one`, so that every lost disk must come back. */
  readonly writesAlone?: boolean;
  /** The number of racks, to which replicas are assigned round-robin; none if absent. */
  readonly racks?: number;
  /**
   * How a cluster with a system group comes to have its replicas: `grown` from n1 alone, or with its other first members
   * `replaced`. By default all are initial replicas.
   */
  readonly founding?: 'grown' | 'replaced';
}
