import type { Type } from '../checks/merging/updates.js';
import type { DiskFaults, LinkFaults } from '../world/types.js';
import type { Knobs, LeaderlessKnobs, PlacedKnobs, SemisyncKnobs } from '../world/options.js';
import type { FaultClass } from './faults.js';
import type { MixedClientPlan } from './mixed-clients.js';

/**
 * The complete input of a run, as plain JSON. `drawPlan` derives one from a seed and `runPlan` executes it. After a
 * failure the plan is shrunk, not the stream of random numbers (rule T4).
 */
export interface Plan {
  readonly version: typeof PLAN_VERSION;
  /** The seed of the world's own PRNG, for delays, losses and torn writes. */
  readonly seed: number;
  readonly engine: SimulatedEngine;
  /** The initial number of replicas. Membership changes may add more. */
  readonly replicas: number;
  /**
   * The number of spare replicas (a1, a2, …) listed in every topology file from the start. Other added replicas are
   * introduced to connected members, and the operator must inform a member that was partitioned meanwhile.
   */
  readonly expected: number;
  /** The fault classes of this world. */
  readonly faults: readonly FaultClass[];
  readonly knobs: Knobs;
  /** The settings of a leaderless engine. */
  readonly leaderless?: LeaderlessKnobs;
  /** The settings of a semisync group. */
  readonly semisync?: SemisyncKnobs;
  /** The settings of a keyspace with placed partitions. */
  readonly placed?: PlacedKnobs;
  /** The faults of peer links during the safety phase. */
  readonly network: LinkFaults;
  /** The disk latencies during the safety phase. */
  readonly disk: DiskFaults;
  readonly clientLinks: ClientLinks;
  readonly clients: readonly ClientPlan[];
  /** Optional clients that write keys with a TTL; leader-based engines only. */
  readonly expiring?: ExpiringClients;
  /** Optional clients that run transactions and scripts; leader-based engines only. */
  readonly transacting?: TransactingClients;
  /** Present if the keyspace merges, or is switched to merging. It replaces the `mix` of the clients. */
  readonly merging?: MergingMix;
  /** The mixed workload, whose plans have no other clients. */
  readonly mixed?: MixedPlan;
  /** The fault schedule, sorted by `atMs`, which counts from the start of the safety phase. */
  readonly nemeses: readonly NemesisAction[];
  /** Whether the first action waits until the group serves, so that there is something to break. */
  readonly settled: boolean;
  /** The length of the safety phase, in which any fault may occur and no progress is required. */
  readonly safetyMs: number;
  /** The deadline for a healed quorum to serve again; in a calm world, for each operation to end. */
  readonly livenessMs: number;
  /** Whether all replicas are healed. If false, those outside the core stay dead or partitioned for good. */
  readonly healAll: boolean;
}

export const PLAN_VERSION = 1;

export const SIMULATED_ENGINES = ['raft', 'semisync', 'lww', 'causal'] as const;
export type SimulatedEngine = (typeof SIMULATED_ENGINES)[number];

/** The keyspace, the clocks and the clients of the mixed workload. */
export interface MixedPlan {
  /** True if an operator creates the keyspace at run time; false if the topology lists it. */
  readonly isCreated: boolean;
  /** The number of partitions before any split. */
  readonly partitions: number;
  /** The replication factor. If absent, every replica holds all partitions. */
  readonly copies?: number;
  /** Each replica's initial wall clock offset. At most one clock is wrong, that is, off by more than 2 s. */
  readonly clocksAheadMs: readonly number[];
  /** The release with which each replica begins, by name. By default, all run the current one. */
  readonly releases?: readonly string[];
  /** The longest time for which the faults wait for clients with a long setup. By default they do not wait. */
  readonly setupMs?: number;
  /** Present in a calm world, which has planned operations in place of faults. The `ballast` client writes `ballastBytes` first. */
  readonly calm?: { readonly ballastBytes: number };
  /** Present if the cluster is archived. */
  readonly archive?: ArchivePlan;
  /** The disasters that follow from moments of the run, in this order. */
  readonly disasters?: readonly DisasterPlan[];
  readonly clients: readonly MixedClientPlan[];
}

/** A forced promotion, `kvorum keyspace recover`, `kvorum recover`, and a restore into a new cluster. */
export const DISASTER_KINDS = ['promotion', 'partition', 'majority', 'restore'] as const;

export interface DisasterPlan {
  readonly kind: (typeof DISASTER_KINDS)[number];
  /** Whether its moment is drawn from the steps of splits, if the run has any. */
  readonly isInSplit: boolean;
  readonly seed: number;
}

/** The archivers of a mixed world. Their tuning, their faults and those of their bucket are drawn from `seed`. */
export interface ArchivePlan {
  readonly seed: number;
  readonly archivers: number;
  readonly keepMs: number;
  /** True if an operator undoes writes and rewinds a keyspace. */
  readonly reverts?: boolean;
}

/** The writes to a merging keyspace. */
export interface MergingMix {
  /** The usual types of the keys. */
  readonly types: readonly Type[];
  /** The chance that a write removes or replaces. */
  readonly removals: number;
  /** The chance that a write concerns a deadline. */
  readonly expiry: number;
  /** The chance that a write ignores its key's usual type. */
  readonly otherTypes: number;
  /** The chance of an element that makes its collection unpacked. */
  readonly large: number;
}

export interface ExpiringClients {
  readonly clients: number;
  /** The number of keys that each client writes in sequence. */
  readonly rounds: number;
  readonly seed: number;
}

export interface TransactingClients {
  readonly clients: number;
  /** The number of transactions per client. */
  readonly rounds: number;
  /** The number of hash tags. All keys of a transaction share one. */
  readonly tags: number;
  /** The number of keys per hash tag. */
  readonly keys: number;
  /** The number of clients that watch these keys. */
  readonly watchers: number;
  /** True if some transactions use the five collection types. */
  readonly collections?: boolean;
  readonly seed: number;
}

/** The loss and delay on links between clients and replicas. */
export interface ClientLinks {
  readonly requestLoss: number;
  readonly replyLoss: number;
  readonly delayMinMs: number;
  readonly delayMeanMs: number;
}

/** One client: a closed loop with one operation in progress. */
export interface ClientPlan {
  /** The client's session id and its name in histories. Two clients may share one on purpose. */
  readonly id: string;
  /** The seed of the client's PRNG, so that removing a client does not affect the others. */
  readonly seed: number;
  readonly operations: number;
  readonly keys: number;
  /** The weights of the operation kinds. */
  readonly mix: OperationMix;
  /** The weights of the read consistency levels. */
  readonly reads: ReadMix;
  /** If false, writes carry no client id and are not retried, and leaderless clients send no session token. */
  readonly session: boolean;
  /** The chance of a retry after an unknown outcome. Otherwise the client abandons the operation and takes a new id. */
  readonly retry: number;
  /** The chance of sending a request to a second replica at the same time. */
  readonly hedge: number;
  readonly thinkMeanMs: number;
  readonly timeoutMs: number;
  /** The chance of staying with the replica that responded last. */
  readonly loyalty: number;
  /** The maximum padding of a put's value. */
  readonly paddingBytes: number;
  /** The settings for a leaderless engine, which replace `reads`. */
  readonly leaderless?: LeaderlessClient;
  /** The settings for semisync, which replace `reads`. */
  readonly semisync?: SemisyncClient;
}

/** The read behaviour of a semisync client. Its writes are numbered by `ClientPlan.session`, as with Raft. */
export interface SemisyncClient {
  /** The weights of the read consistency levels. */
  readonly reads: {
    readonly leader: number;
    readonly strong: number;
    readonly follower: number;
    readonly bounded: number;
  };
  /** The staleness bound of `bounded` reads. */
  readonly boundMs: number;
  /** Whether reads carry a session token, so that only replicas that have caught up may serve them. */
  readonly tokens: boolean;
}

/** The weights of a leaderless client's consistency levels, and the chances of its special writes. */
export interface LeaderlessClient {
  readonly reads: LevelMix;
  readonly writes: LevelMix;
  /** Chance of a put that expires. */
  readonly expiry: number;
  /** The chance of a write without a context, in keyspaces that keep siblings. */
  readonly blind: number;
}

export interface LevelMix {
  readonly one: number;
  readonly quorum: number;
  readonly all: number;
}

export interface OperationMix {
  readonly put: number;
  readonly get: number;
  readonly append: number;
  readonly cas: number;
  readonly delete: number;
  readonly increment: number;
}

export interface ReadMix {
  readonly linearizable: number;
  readonly lease: number;
  readonly stale: number;
}

export type Scalar = string | number | boolean;

/** A scheduled fault or operator action, defined in nemesis/. Its victims are chosen at run time. */
export interface NemesisAction {
  readonly atMs: number;
  /** The name of the nemesis, a key of NEMESES. */
  readonly nemesis: string;
  /** The seed of the action's run-time choices. */
  readonly seed: number;
  readonly options: Readonly<Record<string, Scalar>>;
}
