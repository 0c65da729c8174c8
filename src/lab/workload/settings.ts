import type { TlsOptions } from '../../client/client.js';

/** The parameters of a run. They are plain data, so that they can be sent to threads and written to reports. */
export interface WorkloadSettings {
  /** The protocol driver: `resp`, `http`, or the URL of a module that exports `createLaneFactories` (drivers.ts). */
  readonly driver: string;
  /** The keyspace under load; null for the default keyspace. */
  readonly keyspace: string | null;
  /** The number of connections across all threads. */
  readonly clients: number;
  /** Requests that a connection keeps in flight. */
  readonly pipeline: number;
  readonly threads: number;
  /** The total rate of an open loop in operations per second; null for a closed loop. */
  readonly rate: number | null;
  readonly mix: Mix;
  readonly distribution: Distribution;
  /** The number of keys at the start of the run. Inserts add more. */
  readonly keys: number;
  readonly valueBytes: ByteRange;
  readonly seed: number;
  /** The unmeasured beginning of the run, on the connections that are then measured. */
  readonly warmUpSeconds: number;
  /** The length of the measurement; null to run until `operations` are done. */
  readonly seconds: number | null;
  readonly operations: number | null;
  /** The response timeout, after which the connection is dropped. */
  readonly timeoutMs: number;
  /** With RESP, each burst is followed by `WAIT <waitReplicas> 0` and completes with its reply; 0 disables this. */
  readonly waitReplicas: number;
}

export interface ByteRange {
  readonly min: number;
  readonly max: number;
}

/** The share of each operation kind. The shares add up to 1. */
export interface Mix {
  readonly read: number;
  readonly update: number;
  readonly insert: number;
  readonly scan: number;
  /** The share of reads followed by a write of the same key, timed as one operation. */
  readonly readModifyWrite: number;
}

export const DISTRIBUTIONS = ['uniform', 'zipfian', 'sequential', 'latest'] as const;
export type Distribution = (typeof DISTRIBUTIONS)[number];

/** A server to connect to. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
  /** The replica's id, or the address where no id is known. */
  readonly name: string;
  /** Client TLS options; absent for plaintext. */
  readonly tls?: TlsOptions;
  /** The partitions that this endpoint leads and gets requests for. If absent, it gets requests for any key. */
  readonly leads?: { readonly partitions: readonly number[]; readonly of: number; readonly hashSeed?: number };
}

/** Limits on a run's settings, which keep memory and counters in range. */
export const WORKLOAD_LIMITS = {
  /** Connections are limited by the file descriptors of one process. */
  clients: 10_000,
  /** The pipeline depth matches a replica's limit on unanswered commands per connection (src/api/resp/README.md). */
  pipeline: 10_000,
  /** Limit on requests in flight over all connections. Each takes ring buffer slots and is accounted for at the end. */
  inFlight: 1_000_000,
  threads: 64,
  /** The shared key counter has 31 bits, and must leave room for the run's inserts. */
  keys: 1_000_000_000,
  valueBytes: 8 * 1024 * 1024,
  rate: 10_000_000,
  seconds: 7 * 24 * 3600,
  /** A scan reads 1 to 100 keys, as in YCSB. */
  scanKeys: 100,
} as const;

const NOTHING: Mix = { read: 0, update: 0, insert: 0, scan: 0, readModifyWrite: 0 };

/** The YCSB core workloads (Cooper et al., SoCC 2010), each with its key distribution. */
export const YCSB_MIXES = {
  a: { mix: { ...NOTHING, read: 0.5, update: 0.5 }, distribution: 'zipfian' },
  b: { mix: { ...NOTHING, read: 0.95, update: 0.05 }, distribution: 'zipfian' },
  c: { mix: { ...NOTHING, read: 1 }, distribution: 'zipfian' },
  d: { mix: { ...NOTHING, read: 0.95, insert: 0.05 }, distribution: 'latest' },
  e: { mix: { ...NOTHING, scan: 0.95, insert: 0.05 }, distribution: 'zipfian' },
  f: { mix: { ...NOTHING, read: 0.5, readModifyWrite: 0.5 }, distribution: 'zipfian' },
} as const satisfies Record<string, { readonly mix: Mix; readonly distribution: Distribution }>;

export type MixName = keyof typeof YCSB_MIXES;

/** A mix of only reads and updates. */
export function mixOfReads(readRatio: number): Mix {
  return { ...NOTHING, read: readRatio, update: 1 - readRatio };
}

export function hasWrites({ insert, readModifyWrite, update }: Mix): boolean {
  return update + insert + readModifyWrite > 0;
}

/** The share of `total` for `thread`. The first threads take the remainder. */
export function shareOf(total: number, thread: number, threads: number): number {
  return Math.floor(total / threads) + (thread < total % threads ? 1 : 0);
}
