/**
 * Compatibility between versions of Kvorum: the peer protocol and the feature level of each release.
 * Protocol versions between two releases were never shipped, and count as the earlier release.
 */

export interface Release {
  readonly name: string;
  /** The commit of the release; null for the version in development. */
  readonly commit: string | null;
  /** The highest version of the peer protocol. */
  readonly protocol: number;
  /** The highest feature level (kv/feature-level.ts). */
  readonly level: number;
}

/** The one older release with which this build shares a cluster. The files of all releases open. */
export const PREVIOUS_RELEASE: Release = { name: '0.10', commit: '9e2ce8c4d', protocol: 15, level: 9 };
export const CURRENT_RELEASE: Release = { name: '0.11', commit: null, protocol: 16, level: 10 };

/** All versions, oldest first. Those before the previous release serve only to name a peer that is refused. */
export const RELEASES: readonly [Release, ...Release[]] = [
  { name: '0.1', commit: '5daa68d', protocol: 3, level: 0 },
  { name: '0.2', commit: '4495295b', protocol: 6, level: 0 },
  { name: '0.3', commit: '01c1362b', protocol: 8, level: 2 },
  { name: '0.4', commit: 'c9509517', protocol: 9, level: 3 },
  { name: '0.5', commit: '8d7ca481', protocol: 10, level: 4 },
  { name: '0.6', commit: 'b405a445', protocol: 11, level: 5 },
  { name: '0.7', commit: '088b8f38', protocol: 12, level: 6 },
  { name: '0.8', commit: '777a6918', protocol: 13, level: 7 },
  { name: '0.9', commit: '35f55927', protocol: 14, level: 8 },
  PREVIOUS_RELEASE,
  CURRENT_RELEASE,
];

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
