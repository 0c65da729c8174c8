/**
 * Compatibility between versions of Kvorum: the peer protocol, feature level and file formats of each release, and the
 * capabilities that a peer has by its protocol version. Protocol versions between two releases were never shipped, and
 * count as the earlier release.
 */
import type { Brand, ReplicaId } from './brand.js';

export interface Release {
  readonly name: string;
  /** The commit of the release; null for the version in development. */
  readonly commit: string | null;
  /** The highest version of the peer protocol. */
  readonly protocol: number;
  /** The highest feature level (kv/feature-level.ts). */
  readonly level: number;
  /** The highest format number of each kind of file; 0 if the release has no such file. All lower ones are read too. */
  readonly formats: Readonly<Record<FileKind, number>>;
}

/** `leaderless` is the checkpoint of a lww or causal group, and `mergeBatch` an entry of its logs. */
type FileKind = 'backup' | 'checkpoint' | 'identity' | 'leaderless' | 'log' | 'manifest' | 'mergeBatch';

export const RELEASE_0_1: Release = {
  name: '0.1',
  commit: '5daa68d',
  protocol: 3,
  level: 0,
  formats: { identity: 1, log: 1, checkpoint: 1, manifest: 0, backup: 0, leaderless: 1, mergeBatch: 0 },
};
export const RELEASE_0_2: Release = {
  name: '0.2',
  commit: '4495295b',
  protocol: 6,
  level: 0,
  formats: { ...RELEASE_0_1.formats, log: 2, checkpoint: 2, backup: 2 },
};
export const RELEASE_0_3: Release = {
  name: '0.3',
  commit: '01c1362b',
  protocol: 8,
  level: 2,
  formats: { ...RELEASE_0_2.formats, identity: 3, checkpoint: 3, manifest: 1, backup: 3 },
};
export const RELEASE_0_4: Release = {
  name: '0.4',
  commit: 'c9509517',
  protocol: 9,
  level: 3,
  formats: { ...RELEASE_0_3.formats, checkpoint: 4, backup: 4 },
};
export const RELEASE_0_5: Release = {
  name: '0.5',
  commit: '8d7ca481',
  protocol: 10,
  level: 4,
  formats: { ...RELEASE_0_4.formats, backup: 5, leaderless: 2, mergeBatch: 1 },
};
export const RELEASE_0_6: Release = {
  name: '0.6',
  commit: 'b405a445',
  protocol: 11,
  level: 5,
  formats: { ...RELEASE_0_5.formats, checkpoint: 5, leaderless: 3, mergeBatch: 2 },
};
export const RELEASE_0_7: Release = {
  name: '0.7',
  commit: '088b8f38',
  protocol: 12,
  level: 6,
  formats: { ...RELEASE_0_6.formats },
};
export const RELEASE_0_8: Release = {
  name: '0.8',
  commit: '777a6918',
  protocol: 13,
  level: 7,
  formats: { ...RELEASE_0_7.formats, checkpoint: 6 },
};
export const RELEASE_0_9: Release = {
  name: '0.9',
  commit: '35f55927',
  protocol: 14,
  level: 8,
  formats: { ...RELEASE_0_8.formats },
};
export const RELEASE_0_10: Release = {
  name: '0.10',
  commit: null,
  protocol: 15,
  level: 9,
  formats: { ...RELEASE_0_9.formats },
};

/** All versions, oldest first. */
export const RELEASES: readonly Release[] = [
  RELEASE_0_1,
  RELEASE_0_2,
  RELEASE_0_3,
  RELEASE_0_4,
  RELEASE_0_5,
  RELEASE_0_6,
  RELEASE_0_7,
  RELEASE_0_8,
  RELEASE_0_9,
  RELEASE_0_10,
];
/** The oldest release that upgrades directly: this build opens its files, and shares a cluster with it. */
export const OLDEST_RELEASE = RELEASE_0_1;
export const CURRENT_RELEASE = RELEASE_0_10;

/** Versions of the peer protocol, both ends included. */
export interface VersionRange {
  readonly min: number;
  readonly max: number;
}
export const PROTOCOL_VERSIONS: VersionRange = { min: OLDEST_RELEASE.protocol, max: CURRENT_RELEASE.protocol };

/** An ability of a peer, as the protocol version of the release that introduced it. */
export type Capability = Brand<number, 'Capability'>;

function since({ protocol }: Release): Capability {
  return protocol as Capability;
}

export const PEER_CAPABILITY = {
  /** Serves the requests that a replica forwards for its clients. */
  forwarding: since(RELEASE_0_2),
  /** Runs the system group, and with it runtime keyspaces and users. */
  systemGroup: since(RELEASE_0_2),
  /** Exchanges subscriptions and published messages. */
  pubsub: since(RELEASE_0_2),
  /** Relays messages within its region. */
  relays: since(RELEASE_0_2),
  /** Changes the members of semisync groups. */
  semisyncMembers: since(RELEASE_0_2),
  /** Applies entries with calls, guards and expiries (command.proto), and accepts clock reports. */
  transactions: since(RELEASE_0_2),
  /** Reads compressed batches (command.proto). */
  compression: since(RELEASE_0_2),
  /** Honors the `hashSeed` of a keyspace. */
  hashSeed: since(RELEASE_0_2),
  /** Sends `busy` in its pings, and pings rarely while idle. */
  busyPings: since(RELEASE_0_2),

  /** Acknowledges announced subscriptions. */
  subscriptionAcks: since(RELEASE_0_3),
  /** Accepts watch ids and listing cursors that name a history. */
  positions: since(RELEASE_0_3),
  /** Scopes client ids by user. */
  scopedClientIds: since(RELEASE_0_3),
  /** Serves forwarded requests for partitions that every replica holds. */
  partitionLeaders: since(RELEASE_0_3),
  /** Reopens the groups of a cancelled split (`closes` above 2 in command.proto). */
  splitRollback: since(RELEASE_0_3),
  /** Runs read calls for other replicas (`ClientRead.call` in peer.proto). */
  readCalls: since(RELEASE_0_3),
  /** Lets its leaderless groups become quiescent, and accepts clock reports in them. */
  leaderlessQuiescence: since(RELEASE_0_3),
  /** Serves requests of the HTTP API over the peer link (`ApiRequest` in peer.proto). */
  apiRequests: since(RELEASE_0_3),
  /** Installs a snapshot from the files of a run store (storage/checkpoint/snapshot-chunks.ts). */
  runSnapshots: since(RELEASE_0_3),
  /** Answers the read rounds that raft groups share (`ReadRoundRequest` in peer.proto). */
  readRounds: since(RELEASE_0_3),
  /** Scans in reverse for other replicas (`ClientRange.reverse` in peer.proto). */
  reverseScans: since(RELEASE_0_3),

  /** Accepts `Blocked` notices (peer.proto). */
  blockedNotices: since(RELEASE_0_4),
  /** Reports the room on its disk (`DiskReport` in peer.proto). */
  diskReports: since(RELEASE_0_4),
  /** Bases a lease only on promises (`HeartbeatResponse` in peer.proto). */
  leasePromises: since(RELEASE_0_4),
  /** Follows replaced data directories, compares copies and rebuilds members (`Incarnations` and later in peer.proto). */
  repair: since(RELEASE_0_4),
  /** Answers surveys of its copies (`is_survey` and `about` of `RebuildRequest` in peer.proto). */
  surveys: since(RELEASE_0_5),
  /** Accepts TLS connections that carry the pulses of a blocked peer (transport/tcp/pulses.ts). */
  pulses: since(RELEASE_0_5),
  /** Answers the probes of a snapshot stream (replica/groups/ordered/snapshot-probes.ts). */
  snapshotProbes: since(RELEASE_0_5),
  /** Accepts reports of the reads of a cache (`KeyUses` in peer.proto). */
  keyUses: since(RELEASE_0_5),

  /** Drains a member before a planned handover (`Drain` in peer.proto). */
  drains: since(RELEASE_0_6),
  /** Carries out the intents of membership changes (replica/control/members). */
  intents: since(RELEASE_0_6),
  /** Exchanges address statements (`AddressBook` in peer.proto). */
  addresses: since(RELEASE_0_6),
  /** Accepts the sizes of partitions, and queries for them (`SizeReport` and `SizeQuery` in peer.proto). */
  sizeReports: since(RELEASE_0_6),
  /** Answers polls for changed keys (`KeyPoll` in peer.proto). */
  keyPolls: since(RELEASE_0_6),

  /** Names a replica that is being removed as the master of no hash slot (api/resp/shards.ts). */
  yieldsSlots: since(RELEASE_0_7),
  /** Stops forwarding to a peer that announces its shutdown (`stopping` of `ClientRequestBody` in peer.proto). */
  stopNotices: since(RELEASE_0_7),
  /** Tells whether it has caught up (replica/routing/forwarding/returning-peers.ts). */
  catchUpProbes: since(RELEASE_0_7),
  /** Forms a rejoin floor from several surviving logs (replica/control/repair/joint-floor.ts). */
  jointFloors: since(RELEASE_0_7),

  /** States the id of its history in the handshake. */
  histories: since(RELEASE_0_8),
  /** Compares the ids of terms, to detect a log that was rolled back. */
  termIds: since(RELEASE_0_8),
  /** Accepts tunnels, and forwards their segments (transport/tcp/tunnels.ts). */
  tunnels: since(RELEASE_0_8),
  /** Compares its health with that of a peer, and avoids slow disks (`HealthReport` in peer.proto). */
  healthReports: since(RELEASE_0_8),
  /** Tells the other members of a raft group how far its followers are (`Progress` in peer.proto). */
  progressReports: since(RELEASE_0_8),
  /** Delivers a committed message once, however many replicas send it (`MessagePosition` in peer.proto). */
  messagePositions: since(RELEASE_0_9),
  /** Logs the revision floor where the past of a partition is unknown (kv/LEASES.md). */
  revisionFloors: since(RELEASE_0_10),
  /** Sends the keyspace events of the groups that it leads, and takes those of other leaders (replica/streams/pubsub/DESIGN.md). */
  keyspaceEvents: since(RELEASE_0_10),
  /** Carries out CLIENT KILL and its like for other replicas (replica/client-orders.ts). */
  clientOrders: since(RELEASE_0_10),
  /** Exchanges database numbers without a system group (`NumberClaims` in peer.proto). */
  numberClaims: since(RELEASE_0_10),
} as const;

/** The part of a transport that knows the protocol version of each peer: 0 while the peer is disconnected. */
export interface PeerVersions {
  versionOf(peer: ReplicaId): number;
}

/** Whether protocol `version` includes the capability. False for an unknown version, which is 0 or undefined. */
export function versionSupports(version: number | undefined, capability: Capability): boolean {
  return version !== undefined && version >= capability;
}

/** Whether protocol `version` is known, and predates the capability. */
export function versionLacks(version: number | undefined, capability: Capability): boolean {
  return version !== undefined && version > 0 && version < capability;
}

/** Whether the peer is connected and has the capability. */
export function peerSupports(peers: PeerVersions, peer: ReplicaId, capability: Capability): boolean {
  return peers.versionOf(peer) >= capability;
}

/** Whether the peer is connected and lacks the capability. A disconnected peer neither supports nor lacks one. */
export function peerLacks(peers: PeerVersions, peer: ReplicaId, capability: Capability): boolean {
  return versionLacks(peers.versionOf(peer), capability);
}
