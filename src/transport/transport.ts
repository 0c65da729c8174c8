import type { AddressStatement } from '../base/addresses.js';
import type { GroupId, ReplicaId } from '../base/brand.js';
import type { EngineMessage } from '../engines/messages.js';
import type { Admission, Credentials, FeatureLevels, Hello } from '../wire/handshake.js';

/** A message on its way between two members of one group. */
export interface Envelope {
  readonly group: GroupId;
  readonly message: EngineMessage;
}

/** A member as another one knows it: see IntroducedMember in peer.proto. */
export interface IntroducedMember {
  readonly id: ReplicaId;
  /** The id of the member's data directory; null if it is not bound to one yet. */
  readonly folder: string | null;
  /** The member's peer address as `host:port`; null if unknown. */
  readonly peer: string | null;
  /** Set if the member votes in no group. */
  readonly learner?: true;
}

/** The first message on every link: Formation in peer.proto. */
export interface BootstrapMessage {
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** The founding replicas, with their data directory ids where known. */
  readonly replicas: readonly { readonly id: ReplicaId; readonly folder: string | null }[];
  readonly prepared: boolean;
  readonly formed: boolean;
  /** Members that the sender introduces. */
  readonly members: readonly IntroducedMember[];
}

/** The reason for refusing a peer's handshake. */
export type AdmissionRefusal = Exclude<Admission, null>;

/** This replica's feature levels, and its verdict on those of a peer. */
export interface LevelHandshake extends FeatureLevels {
  /** The reason why the two replicas must not connect, or null. Checked at every handshake and by `setPeers`. */
  conflictWith(peer: string, theirs: FeatureLevels): string | null;
  onAccepted(peer: ReplicaId, theirs: FeatureLevels): void;
}

/** The exchange of heap limits, in MiB. 0 stands for a replica that reports none. */
export interface HeapHandshake {
  readonly ownMiB: number;
  onAccepted(peer: ReplicaId, heapMiB: number): void;
}

/** The exchange of addresses, by which a replica is followed to a new one (replica/control/members/addresses/DESIGN.md). */
export interface AddressExchange {
  /** The statements to send on every link: the same array until they change. */
  statements(): readonly AddressStatement[];
  onStatements(from: ReplicaId, statements: readonly AddressStatement[], isConnected: (id: ReplicaId) => boolean): void;
  /** The peer address that `peer` has last stated; null if none is known. */
  statedBy(peer: ReplicaId): string | null;
  /** Whether the connected process of `peer` has an unknown data directory, and so yields to one at another address. */
  isQuarantined(peer: ReplicaId): boolean;
  isRemoved(peer: ReplicaId): boolean;
  /** Why this process of `peer` may not connect from a new address yet; null if it may. */
  obstacleToAddressChange(peer: ReplicaId, address: string, hello: Hello): string | null;
  /** Decides `Hello.declarationsRevision`. */
  declarationsRevision(): number | undefined;
  /** Decides `Hello.toMember`. */
  seeks(peer: ReplicaId): boolean;
  /** Reports a Hello with `toMember`, with its `toFolder` and `history`, before `admits` is asked. */
  onSought(by: ReplicaId, address: string, toFolder?: string, history?: string | null): void;
}

/** The exchange of history ids (replica/control/admission/DESIGN.md). */
export interface HistoryExchange {
  /** This replica's id; null until it has one. */
  own(): string | null;
  /** Reports the id that a connected peer has got after its handshake. */
  onNotice(peer: ReplicaId, history: string): void;
}

/** The notice of a replica whose event loop a long command blocks. All fields are whole milliseconds. */
export interface BlockNotice {
  readonly blockedMs: number;
  /** The interval of keep-alives, and the longest time for which the receiver may have to repeat them. */
  readonly intervalMs: number;
  readonly repeatMs: number;
}

export interface TransportHandlers {
  /** The feature levels to exchange in the handshake; absent to exchange none. */
  readonly levels?: LevelHandshake | undefined;
  readonly heaps?: HeapHandshake | undefined;
  readonly addresses?: AddressExchange | undefined;
  readonly histories?: HistoryExchange | undefined;
  /** Messages of one frame, in the order they were sent. `Entry.payload` and `data` may be retained. */
  onMessages(from: ReplicaId, envelopes: readonly Envelope[]): void;
  onBootstrap(message: BootstrapMessage): void;
  /** Called for a ping that marks its sender as having work. */
  onPeerBusy?(): void;
  /** Called again and again while a long command blocks a peer, with the length of the block so far. */
  onPeerBlocked?(blockedMs: number): void;
  /**
   * Decides on both sides of every handshake whether a replica with this id and data directory (null for in-memory
   * storage) may take part. Null admits it (rules M4, M5). An open link is checked again without `credentials`.
   */
  admits(peer: string, folder: string | null, credentials?: Credentials): AdmissionRefusal | null;
  /** Replaces the text with which a peer is refused; null keeps the usual one. */
  refusalText?(peer: string, code: string): string | null;
  /** Reports a handshake, accepted or not, once `admits` has decided it. A second process of a peer is not reported. */
  onHandshake?(peer: ReplicaId, folder: string | null, credentials: Credentials, startNumber?: number): void;
  /** Reports that peer `by` refuses this replica for a reason, given in `text`, that only an operator can resolve. */
  onRefused(by: ReplicaId, code: string, text: string): void;
  /**
   * Reports a failed attempt to connect. `isAbsent` is true if the failure proves that no member of this cluster runs at the
   * peer's address: nothing listens there, the name does not exist, or the process there does not know this replica.
   */
  onDialFailed?(peer: ReplicaId, isAbsent: boolean): void;
  /** Whether `peer` is a new replica that has yet to start, so that its absence is no fault. */
  isAwaited?(peer: ReplicaId): boolean;
  /** The data directory to which `peer` is bound here; null if there is none. Sent in the Hello. */
  knownDirectoryIdOf?(peer: ReplicaId): string | null;
  /** Reports the Hello of an unknown replica that knows this one with another data directory. */
  onDisowned?(by: string): void;
  onPeerUp(peer: ReplicaId): void;
  onPeerDown(peer: ReplicaId, reason: string): void;
}

/** Where a peer is dialled. A name is resolved again at each attempt: identity is the id, never the address. */
export interface PeerAddress {
  readonly id: ReplicaId;
  readonly host: string;
  readonly port: number;
  /** A second address, which is tried in turn while the peer does not answer. */
  readonly fallback?: { readonly host: string; readonly port: number };
}

/**
 * Message delivery between replicas. Messages to one peer arrive in order, even across reconnects; they may be lost but
 * are never altered. The transport never retries, which is left to the protocols.
 */
export interface Transport {
  /** Starts listening and dialling. Rejects with address_in_use. */
  start(handlers: TransportHandlers): Promise<void>;
  /** Sends messages as one frame. Returns false, dropping them, if the peer is disconnected or its queue is full. */
  send(to: ReplicaId, envelopes: readonly Envelope[]): boolean;
  /** Sends a keep-alive, for quiescent groups that rely on the link. `busy` triggers the peer's `onPeerBusy`. */
  ping(to: ReplicaId, busy?: boolean): void;
  /**
   * Tells a peer, from within a long command, that this replica is alive. The peer gets `keepAlives` even if `send`
   * cannot deliver before the command ends: out of order, and possibly several times.
   */
  reportBlocked?(to: ReplicaId, notice: BlockNotice, keepAlives: readonly Envelope[]): void;
  /** A counter of frames received from `peer`, pings included; if it stands still, the peer is silent. */
  received(peer: ReplicaId): number;
  /** Like `send`, for the bootstrap message, which belongs to no group. */
  sendBootstrap(message: BootstrapMessage): boolean;
  /**
   * Replaces the list of peers: dials new ones, disconnects missing ones and redials changed addresses. Connected peers that
   * `admits` would now refuse are disconnected too.
   */
  setPeers(peers: readonly PeerAddress[]): void;
  /** The data directory that the peer named in its last handshake; null without a handshake, or without storage. */
  folderOf(peer: ReplicaId): string | null;
  isUp(peer: ReplicaId): boolean;
  /** The protocol version negotiated with `peer`, or 0 if disconnected. Messages of newer versions are not sent. */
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
  /** Counts of closed or refused connections by reason: bad_magic, bad_crc, frame_too_large, wrong_cluster, … */
  readonly closedBy: Readonly<Record<string, number>>;
  readonly lastError: string | null;
  /** True if `lastError` shows only that no process answers at the peer's address. */
  readonly isAbsent?: boolean;
  /** The peer protocol version of the current or last connection; absent if there never was one. */
  readonly version?: number;
  /** Set while the link is up and uses TLS. */
  readonly encrypted?: true;
  /** Set while the link is up only through this third replica. */
  readonly via?: ReplicaId;
  /** Set for one peer of each pair that talks through this replica. */
  readonly isCarried?: true;
  /** Set if the two topologies are known to disagree about an address. */
  readonly addressConflict?: AddressConflict;
  /** Set while a second process with the peer's id is refused. */
  readonly hasClone?: true;
}

/** Two topologies name different addresses of one replica, and no replica answers at the one that is dialled. */
export interface AddressConflict {
  /** True if the disputed address is this replica's own, false if it is the peer's. */
  readonly own: boolean;
  readonly text: string;
}
