import type { ReplicaId } from '../../base/brand.js';
import type { Clock } from '../../base/clock.js';
import type { KeyspaceLayout } from '../../base/layout.js';
import type { Logger } from '../../base/logger.js';
import type { Prng } from '../../base/prng.js';
import type { Scheduler } from '../../base/scheduler.js';
import type { VersionRange } from '../../wire/protocol.js';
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
   * A safe integer that should grow with every start of this replica (a counter on disk, or the wall clock). Of two live
   * processes with one id, the one with the larger incarnation keeps its connections.
   */
  readonly incarnation: number;
  /** Names this replica's data directory to its peers; null when it keeps nothing. */
  readonly folder?: string | null;
  /** Of the topology: a peer that partitions one of them in another way is refused. */
  readonly keyspaces?: readonly KeyspaceLayout[];
  /** Port 0 takes any free port: see `TcpTransport.address`. */
  readonly listen: TcpAddress;
  /** Where others reach this replica, as its own topology says. Sent in the handshake, so that a difference is noticed. */
  readonly advertise?: TcpAddress;
  /** The other replicas; `self` is left out if it is there. */
  readonly peers: readonly TcpPeer[];
  readonly logger: Logger;
  /** For the jitter of reconnects, and nonces. */
  readonly prng: Prng;
  /** For rate-limiting log lines. */
  readonly clock?: Clock;
  readonly scheduler?: Scheduler;
  /** Default: the sockets of Node.js. */
  readonly network?: StreamNetwork;
  readonly timings?: Partial<LinkTimings>;
  /** Bytes queued towards one peer; default LIMITS.peerQueueBytes. */
  readonly queueBytesMax?: number;
  /** Protocol versions to offer; default: all that this code supports. */
  readonly versions?: VersionRange;
}

export interface TcpTransport extends Transport {
  /** Where it listens; null before `start` and after `close`. */
  readonly address: TcpAddress | null;
  /** Connections closed before the handshake was done, by reason. */
  unidentified(): Readonly<Record<string, number>>;
}
