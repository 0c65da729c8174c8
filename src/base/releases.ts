/**
 * Compatibility between versions of Kvorum: the peer protocol and the feature level of each release, and the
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
}

export const RELEASE_0_9: Release = { name: '0.9', commit: '35f55927', protocol: 14, level: 8 };
export const RELEASE_0_10: Release = { name: '0.10', commit: '9e2ce8c4d', protocol: 15, level: 9 };
export const RELEASE_0_11: Release = { name: '0.11', commit: null, protocol: 16, level: 10 };

/** All versions, oldest first. Those before 0.10 serve only to name a peer that is refused. */
export const RELEASES: readonly [Release, ...Release[]] = [
  { name: '0.1', commit: '5daa68d', protocol: 3, level: 0 },
  { name: '0.2', commit: '4495295b', protocol: 6, level: 0 },
  { name: '0.3', commit: '01c1362b', protocol: 8, level: 2 },
  { name: '0.4', commit: 'c9509517', protocol: 9, level: 3 },
  { name: '0.5', commit: '8d7ca481', protocol: 10, level: 4 },
  { name: '0.6', commit: 'b405a445', protocol: 11, level: 5 },
  { name: '0.7', commit: '088b8f38', protocol: 12, level: 6 },
  { name: '0.8', commit: '777a6918', protocol: 13, level: 7 },
  RELEASE_0_9,
  RELEASE_0_10,
  RELEASE_0_11,
];
/** The one older release with which this build shares a cluster. The files of all releases open. */
export const PREVIOUS_RELEASE = RELEASE_0_10;
export const CURRENT_RELEASE = RELEASE_0_11;

/** Versions of the peer protocol, both ends included. */
export interface VersionRange {
  readonly min: number;
  readonly max: number;
}
export const PROTOCOL_VERSIONS: VersionRange = { min: PREVIOUS_RELEASE.protocol, max: CURRENT_RELEASE.protocol };

/** The release that speaks protocol `version` at most. */
export function releaseOf(version: number): Release {
  return RELEASES.findLast(({ protocol }) => protocol <= version) ?? RELEASES[0];
}

/** An ability of a peer, as the protocol version of the release that introduced it. */
export type Capability = Brand<number, 'Capability'>;

function since({ protocol }: Release): Capability {
  return protocol as Capability;
}

/** The abilities that PREVIOUS_RELEASE lacks. */
export const PEER_CAPABILITY = {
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

/** Whether the peer is connected and has the capability. */
export function peerSupports(peers: PeerVersions, peer: ReplicaId, capability: Capability): boolean {
  return peers.versionOf(peer) >= capability;
}

/** Whether the peer is connected and lacks the capability. A disconnected peer neither supports nor lacks one. */
export function peerLacks(peers: PeerVersions, peer: ReplicaId, capability: Capability): boolean {
  const version = peers.versionOf(peer);
  return version > 0 && version < capability;
}
