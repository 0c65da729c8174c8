import type { ReplicaId } from '../../base/brand.js';
import type { Prng } from '../../base/prng.js';
import type { Scheduler } from '../../base/scheduler.js';
import type { Hello, Identity } from '../../wire/handshake.js';
import type { TransportHandlers } from '../transport.js';
import type { RateLimitedLog } from './rate-limited-log.js';
import type { ByteStream, StreamNetwork } from './streams.js';
import type { LinkTimings } from './timings.js';
import type { Tunnels } from './tunnels.js';
import type { AddressRefusal } from './clones.js';

/** The configuration and callbacks that all links of one transport share. */
export interface LinkContext {
  readonly identity: Identity;
  /** The value of `Hello.listed`. */
  readonly listed: readonly number[];
  readonly timings: LinkTimings;
  readonly prng: Prng;
  readonly scheduler: Scheduler;
  readonly network: StreamNetwork;
  readonly tunnels: Tunnels;
  readonly log: RateLimitedLog;
  readonly queueBytesMax: number;
  readonly handlers: TransportHandlers;
  /** True if `id` is a configured peer, which is dialled and has its own counters. */
  isPeer(id: string): boolean;
  /** Why a connection's certificate does not identify `id`; null if it does, or the connection is plaintext. */
  certificateProblem(stream: ByteStream, id: string, stated?: string): string | null;
  /** Why the sender of a Hello may be a clone of a peer; null if it counts as that peer. */
  cloneProblem(hello: Hello): AddressRefusal | null;
  /** Whether a peer other than `except` refuses this process as a duplicate. This process then keeps no link. */
  isDisputed(except?: ReplicaId): boolean;
  onDisputed(): void;
  /** The host:port at which this replica dials `peer`; null if it does not dial it. */
  addressOf(peer: string): string | null;
  /** Reports an admitted inbound connection, so that the peer is dialled back at once. */
  onPeerSeen(peer: ReplicaId): void;
  /** Reports the process that answers at the peer's address. */
  onAnswered(peer: ReplicaId, startNumber: number): void;
  /** Reports a peer that is blocked, and so may send nothing on its own connection. */
  onPeerBlocked(peer: ReplicaId): void;
  /** A handshake was accepted; `folder` names the peer's data directory. */
  onDirectoryId(peer: ReplicaId, folder: string | null): void;
}
