import type { Machine } from '../workload/machine.js';
import type { Cost } from '../workload/meter.js';
import type { Spread } from '../workload/spread.js';
import type { WarmUp } from '../workload/warm-up.js';
import type { DelayRange } from './expected.js';
import type { Figures } from './figures.js';

/** The schema of reports/perf_summary.json, from which the charts are drawn. */
export interface Summary {
  readonly schemaVersion: 1;
  /** The quorum sweep; null if not yet measured. Parts can be measured separately, so each names its machine. */
  readonly quorum: QuorumReport | null;
  readonly engines: EnginesReport | null;
  /** Absent in the summaries of versions before 0.3. */
  readonly replication?: ReplicationReport | null;
}

export interface QuorumReport {
  readonly machine: Machine;
  /** The one-minute load average before the measurement. */
  readonly loadBefore: number;
  readonly cluster: QuorumCluster;
  readonly settings: QuorumSettings;
  readonly quorums: readonly QuorumRow[];
  /** The original write quorum, and whether restoring it at the end succeeded. */
  readonly restored: { readonly writeQuorum: number; readonly done: boolean };
  /** Notes on how to interpret the curves. */
  readonly reading: readonly string[];
}

export interface QuorumCluster {
  /** True if the cluster was started for this report; false if it was already running. */
  readonly spawned: boolean;
  readonly topology: string | null;
  readonly leader: string;
  readonly followers: number;
  readonly keyspace: string;
  /** The injected delay of each follower; null if unknown. */
  readonly delaysMs: readonly DelayRange[] | null;
}

export interface QuorumSettings {
  /** The number of writes in one burst. */
  readonly concurrentWrites: number;
  /** The number of bursts, each sent to an idle cluster. */
  readonly rounds: number;
  /** The number of writes sent one at a time. */
  readonly sequentialWrites: number;
  /** The interval between the starts of sequential writes; longer than any two delays together. */
  readonly spacingMs: number;
  /** The warm-up time of the sequential writes. For bursts, the first one is the warm-up. */
  readonly warmUpSeconds: number;
  readonly valueBytes: number;
  readonly protocol: 'http';
}

export interface QuorumRow {
  readonly writeQuorum: number;
  /** The mean of the W-th smallest follower delay; null if the delays are unknown. */
  readonly expectedMs: number | null;
  /** The median of the W-th smallest follower delay. */
  readonly expectedP50Ms: number | null;
  readonly concurrent: Figures;
  readonly sequential: Figures;
  /** The cost of the sequential writes, between which the replicas idle. Absent in summaries before 0.4. */
  readonly cost?: Cost;
  /** The sequential writes on a cluster without delays, which measure the store's own overhead. */
  readonly undelayed: Figures | null;
  readonly deviation: Deviation | null;
  readonly parity: Parity;
}

/** The deviation of the measured sequential latency from the formula. */
export interface Deviation {
  /** The measured mean minus the expected mean. */
  readonly differenceMs: number;
  /**
   * The sequential mean without delays; null if not measured. It overestimates the overhead, because undelayed
   * followers fsync at the same moment and compete for one disk.
   */
  readonly overheadMs: number | null;
  /** The relative deviation of the mean: (mean - overhead - expected) / expected, in percent. */
  readonly percent: number;
  /** The relative deviation of the median, which is robust against occasional stalls of the machine. */
  readonly p50Percent: number;
  /** The standard error of the mean in percent of the expected value. Chance exceeds twice this in 1 run of 20. */
  readonly standardErrorPercent: number;
  /** Whether 0.95 × expected <= mean <= 1.05 × expected + overhead. */
  readonly within5PercentAndOverhead: boolean;
}

/** Whether every follower holds the same data as the leader. */
export interface Parity {
  readonly inSync: boolean;
  readonly keys: number | null;
  readonly followers: readonly FollowerParity[];
}

export interface FollowerParity {
  readonly id: string;
  readonly inSync: boolean;
  /** The method of comparison: `values` key by key, or `hash` at the leader for keyspaces too large to list. */
  readonly comparedBy: 'values' | 'hash';
  /** The first mismatched keys; `mismatches` is the total. */
  readonly mismatchedKeys: readonly string[];
  readonly mismatches: number;
  readonly error: string | null;
}

export interface EnginesReport {
  readonly machine: Machine;
  /** The one-minute load average before the measurement. */
  readonly loadBefore: number;
  readonly replicas: number;
  /** The write quorum of the semisync keyspace; null if there is no such keyspace. */
  readonly writeQuorum: number | null;
  readonly topology: string | null;
  readonly settings: EnginesSettings;
  readonly rows: readonly EngineRow[];
}

export interface EnginesSettings {
  readonly seconds: number;
  /** The unmeasured beginning of each run. */
  readonly warmUpSeconds: number;
  readonly repeat: number;
  readonly valueBytes: number;
  readonly keys: number;
  readonly protocol: 'resp';
}

/** The repetitions of one load. Summaries of versions before 0.4 lack the optional fields. */
export interface Repeated {
  /** The figures of the repetition with the median throughput. */
  readonly figures: Figures;
  /** The throughput of every repetition. */
  readonly operationsPerSecondAll: readonly number[];
  readonly spread?: Spread | null;
  /** The cost of the repetition that `figures` describes. */
  readonly cost?: Cost;
  /** The warm-up of the engine on this cluster. Its first run is the cold start. */
  readonly warmUp?: WarmUp;
}

export interface EngineRow extends Repeated {
  readonly engine: string;
  readonly keyspace: string;
  readonly shape: string;
  readonly clients: number;
  readonly pipeline: number;
}

export interface ReplicationReport {
  readonly machine: Machine;
  /** The one-minute load average before the measurement. */
  readonly loadBefore: number;
  readonly settings: ReplicationSettings;
  readonly rows: readonly ReplicationRow[];
}

export interface ReplicationSettings {
  readonly seconds: number;
  /** The unmeasured load of each engine before the runs at a value size. */
  readonly warmUpSeconds: number;
  readonly repeat: number;
  /** The cluster sizes, measured with values of 256 bytes. */
  readonly replicas: readonly number[];
  /** The value sizes, measured with three replicas. */
  readonly valueBytes: readonly number[];
}

export interface ReplicationRow extends Repeated {
  readonly engine: string;
  readonly replicas: number;
  readonly valueBytes: number;
  /** The time from an acknowledgement until the slowest replica shows the write; null with one replica. */
  readonly lag: { readonly samples: number; readonly p50Ms: number; readonly maxMs: number } | null;
  /** The bytes that all replicas sent to each other, per successful write; null if no write succeeded. */
  readonly peerBytesPerWrite: number | null;
}
