import type { GroupId, ReplicaId } from '../base/brand.js';
import type { EngineMessage } from '../engines/messages.js';
import type { Admission } from '../wire/handshake.js';

/** A message on its way between two members of one group. */
export interface Envelope {
  readonly group: GroupId;
  readonly message: EngineMessage;
}

/** A member as another one knows it: see IntroducedMember in peer.proto. */
export interface IntroducedMember {
  readonly id: ReplicaId;
  /** Null: it is bound to none yet. */
  readonly folder: string | null;
  /** `host:port`. Null: not known. */
  readonly peer: string | null;
  /** It votes in no group. Absent: it does, or the sender is of an older version. */
  readonly learner?: true;
}

/** The first message on every link: Formation in peer.proto. */
export interface BootstrapMessage {
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** The first replicas; `folder` null: not known yet. */
  readonly replicas: readonly { readonly id: ReplicaId; readonly folder: string | null }[];
  readonly prepared: boolean;
  readonly formed: boolean;
  /** Members that the sender introduces. */
  readonly members: readonly IntroducedMember[];
}

/** Why a replica with this id must not take part. */
export type AdmissionRefusal = Exclude<Admission, null>;

export interface TransportHandlers {
  /** Messages of one frame, in the order they were sent. `Entry.payload` and `data` may be retained. */
  onMessages(from: ReplicaId, envelopes: readonly Envelope[]): void;
  onBootstrap(message: BootstrapMessage): void;
  /** A ping says that its sender has work. */
  onPeerBusy?(): void;
  /**
   * Called at every handshake, on both sides: whether a replica with this id and data directory (null: no storage) may take
   * part. Null admits it (rules M4, M5).
   */
  admits(peer: string, folder: string | null): AdmissionRefusal | null;
  /** `by` refuses this replica for a reason that only an operator can end; `text` is its reason. */
  onRefused(by: ReplicaId, code: string, text: string): void;
  onPeerUp(peer: ReplicaId): void;
  onPeerDown(peer: ReplicaId, reason: string): void;
}

/** Where a peer is dialled. A name is resolved again at each attempt: identity is the id, never the address. */
export interface PeerAddress {
  readonly id: ReplicaId;
  readonly host: string;
  readonly port: number;
}

/**
 * Delivery contract: per peer in order while one connection is open; a message may be lost, never changed; after a
 * reconnect an older message cannot arrive after a newer one. Nothing is ever retried: the protocols do that.
 */
export interface Transport {
  /** Starts listening and dialling. Rejects with address_in_use. */
  start(handlers: TransportHandlers): Promise<void>;
  /** One frame, one write. False when the peer is not connected or its queue is full: the messages are dropped. */
  send(to: ReplicaId, envelopes: readonly Envelope[]): boolean;
  /** Makes sure that the peer receives something: for those that rely on the link while nothing is sent. `busy`: see `onPeerBusy`. */
  ping(to: ReplicaId, busy?: boolean): void;
  /** Grows with everything that arrives from `peer`, pings too: while it does not, the peer is silent. */
  received(peer: ReplicaId): number;
  /** As `send`, for the one message that belongs to no group. */
  sendBootstrap(message: BootstrapMessage): boolean;
  /**
   * Replaces the list of peers: new ones are dialled, missing ones are cut, moved ones are dialled at the new address.
   * Connected peers that `admits` would refuse now are cut as well.
   */
  setPeers(peers: readonly PeerAddress[]): void;
  /** The data directory that the peer named in its last handshake; null without a handshake, or without storage. */
  folderOf(peer: ReplicaId): string | null;
  isUp(peer: ReplicaId): boolean;
  /** The version of the protocol that both speak; 0: not connected. Messages of newer versions are not sent. */
  versionOf(peer: ReplicaId): number;
  /** Bytes waiting to be sent to `peer`. */
  queuedBytes(peer: ReplicaId): number;
  status(): readonly PeerLinkStatus[];
  close(): Promise<void>;
}

export interface PeerLinkStatus {
  readonly peer: ReplicaId;
  readonly address: string;
  readonly connected: boolean;
  readonly queuedBytes: number;
  readonly sentFrames: number;
  readonly sentBytes: number;
  readonly receivedFrames: number;
  readonly receivedBytes: number;
  readonly reconnects: number;
  /** Why connections were closed or refused, counted: bad_magic, bad_crc, frame_too_large, wrong_cluster, … */
  readonly closedBy: Readonly<Record<string, number>>;
  readonly lastError: string | null;
  /** Version of the peer protocol, as of the last connection, also while there is none. Absent: there never was one. */
  readonly version?: number;
  /** Absent: it is not, or there is no connection. */
  readonly encrypted?: true;
  /** Absent: there is none, as far as is known. */
  readonly addressConflict?: AddressConflict;
}

/** Two topologies name different addresses of one replica, and no replica answers at the one that is dialled. */
export interface AddressConflict {
  /** This replica's own address: the peer dials another one, and has not reached it. False: the peer's. */
  readonly own: boolean;
  readonly text: string;
}
