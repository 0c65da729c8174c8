import type { ReplicaId } from '../../../base/brand.js';
import type { Prng } from '../../../base/prng.js';
import type { Json } from '../../../config/option.js';
import type { LeaderlessLimits } from '../../../engines/leaderless/events.js';
import type { RaftOptions } from '../../../engines/raft/events.js';
import type { DiskFaults, LinkFaults, Observer } from './types.js';

/** What a world is made of. Everything random in it is drawn from `prng`, forked per part (rule T1). */
export interface WorldOptions {
  readonly prng: Prng;
  /** First replicas: n1, n2, … */
  readonly replicas: number;
  /** Replicas that may be added, which are in every topology file from the start. */
  readonly later?: readonly ReplicaId[];
  readonly observers: readonly Observer[];
  readonly network: LinkFaults;
  readonly disk: DiskFaults;
  readonly knobs: Knobs;
  /** Absent: the group is one of raft. */
  readonly leaderless?: LeaderlessOptions;
  /** Set: the group is one with a write quorum. */
  readonly semisync?: SemisyncKnobs;
  /** Set: the keyspace has partitions on some of the replicas. */
  readonly placed?: PlacedKnobs;
  /** Set: the world of the mixed workload. `placed` is absent then. */
  readonly mixed?: MixedKeyspace;
}

/** The name of the keyspace that the mixed workload uses. */
export const MIXED_KEYSPACE = 'app';

export interface MixedKeyspace {
  /** As in a topology file. */
  readonly options: Readonly<Record<string, Json>>;
  /** An operator creates it at run time, and may drop it. False: the topology lists it. */
  readonly isCreated: boolean;
}

/** A keyspace with partitions on some of the replicas, which are in several regions. */
export interface PlacedKnobs {
  readonly regions: number;
  readonly partitions: number;
  /** Of each partition, in each region or in all. */
  readonly copies: number;
  readonly perRegion: boolean;
}

/** What a leaderless group is like. */
export interface LeaderlessOptions extends LeaderlessKnobs {
  readonly engine: 'lww' | 'causal';
}

export interface LeaderlessKnobs {
  readonly conflicts: 'lww' | 'siblings';
  readonly gossipMs: number;
  /** How long a request waits for what its session has seen. */
  readonly sessionWaitMs: number;
  readonly limits: Partial<LeaderlessLimits>;
}

/** What a group with a write quorum is like. The first replica leads the first epoch. */
export interface SemisyncKnobs {
  /** In followers, as its topology says. */
  readonly writeQuorum: number;
  readonly promotion: 'auto' | 'manual';
  readonly allowAsync: boolean;
  readonly maxLagMs: number;
  /** What arrives at any replica but the first waits for as long, by the product's own means; absent: nothing does. */
  readonly delayMs?: readonly [min: number, max: number];
  /** How long a request waits for what its session has seen. */
  readonly sessionWaitMs: number;
}

/** Sizes and times, small on purpose: rare paths must be common (FoundationDB's knobs). */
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
  /** Replicas agree about the members of the cluster in a group of their own. Absent: only when partitions are on some of the replicas. */
  readonly hasSystemGroup?: boolean;
  /** The group may be quiescent. Absent: only when partitions are on some of the replicas. */
  readonly quiesces?: boolean;
  /** The option `raft.thrifty`; absent: false. */
  readonly thrifty?: boolean;
  /** Replicas take turns in so many regions. Absent: there are none. */
  readonly regions?: number;
}
