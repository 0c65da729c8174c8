import type { ReplicaId } from '../../base/brand.js';
import type { Clock } from '../../base/clock.js';
import type { KeyspaceLayout } from '../../base/layout.js';
import type { Logger } from '../../base/logger.js';
import type { Prng } from '../../base/prng.js';
import type { VersionRange } from '../../base/releases.js';
import type { Scheduler } from '../../base/scheduler.js';
import type { PeerAddress, Transport } from '../transport.js';
import type { StreamNetwork } from './streams.js';
import type { LinkTimings } from './timings.js';

export type TcpPeer = PeerAddress;

export interface TcpAddress {
  readonly host: string;
  readonly port: number;
}

export interface TcpTransportOptions {
  readonly self: ReplicaId;
  /** The cluster's name; replicas of another cluster are refused. */
  readonly cluster: string;
  /**
   * A safe integer that should grow with every start of this replica (a counter on disk, or the wall clock). Of two
   * live processes with one id that do not answer at its address, the one with the larger number keeps its connections.
   */
  readonly startNumber: number;
  /** The id of this replica's data directory, sent to peers; null for in-memory storage. */
  readonly folder?: string | null;
  /** The topology's keyspace layouts; a peer that partitions one of them differently is refused. */
  readonly keyspaces?: readonly KeyspaceLayout[];
  /** The address to listen on. Port 0 takes any free port, reported in `TcpTransport.address`. */
  readonly listen: TcpAddress;
  /** This replica's address according to its own topology, sent in the handshake to detect disagreement. */
  readonly advertise?: TcpAddress;
  /** The replicas to dial; an entry for `self` is ignored. */
  readonly peers: readonly TcpPeer[];
  readonly logger: Logger;
  /** Random generator for reconnect jitter and handshake nonces. */
  readonly prng: Prng;
  /** Clock for rate-limiting log lines. */
  readonly clock?: Clock;
  readonly scheduler?: Scheduler;
  /** The source of connections. Default: Node's TCP sockets. */
  readonly network?: StreamNetwork;
  readonly timings?: Partial<LinkTimings>;
  /** Limit on the bytes queued for one peer. Default: LIMITS.peerQueueBytes. */
  readonly queueBytesMax?: number;
  /** True if peers will get pulses while this replica is blocked under TLS (pulses.ts). */
  readonly sendsPulses?: () => boolean;
  /** Protocol versions to offer; default: all that this code supports. */
  readonly versions?: VersionRange;
}

export interface TcpTransport extends Transport {
  /** The bound listening address; null before `start` and after `close`. */
  readonly address: TcpAddress | null;
  /** Counts of connections closed before their handshake was done, by reason. */
  unidentified(): Readonly<Record<string, number>>;
}
