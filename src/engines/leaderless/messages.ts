import type { OriginId, ReplicaId } from '../../base/brand.js';
import type { Dot, WireBatch } from './types.js';

/** Messages between members of a leaderless group; specified in peer.proto. Each one may be lost or repeated. */

interface Base {
  readonly from: ReplicaId;
  readonly to: ReplicaId;
}

/** What the sender has of one origin. */
export interface OriginState extends Dot {
  /** Boot of the batch at `seq`; 0 when seq is 0 or the boot is unknown. */
  readonly boot: number;
  /** The first position that the sender could still send as a batch; seq + 1: none. */
  readonly first: number;
}

export interface OriginCounter {
  readonly origin: OriginId;
  readonly counter: number;
}

/**
 * One half of a gossip round (rule G4): what the sender has. Also a heartbeat and an acknowledgement: all positions in it are
 * durable. `respond` asks the receiver for its own digest in return.
 */
export interface GossipDigest extends Base {
  readonly type: 'gossipDigest';
  /** The origin that the sender writes under, and the number of this run of its process. */
  readonly origin: OriginId;
  readonly boot: number;
  readonly respond: boolean;
  /** Durable at the sender. */
  readonly vector: readonly OriginState[];
  /**
   * The sender's watermark: every batch of `origin` after its position in `vector` has a counter above this. A durable counter:
   * a restart must not fall behind it (rule G6).
   */
  readonly counter: number;
  /**
   * The sender's row of the matrix: per origin, the last watermark up to which it has everything. Only origins under which their
   * owners have sent it a digest themselves: no message of an earlier origin of theirs is in flight to the sender.
   */
  readonly watermarks: readonly OriginCounter[];
  /** Bytes of batches that the sender is ready to take from the receiver now. */
  readonly creditBytes: number;
  /** The sender installs a full sync, or may not write yet after its start: it does not count for levels. */
  readonly syncing: boolean;
  /**
   * The sender's Lamport clock now; no watermark. Unless `syncing`, it is above everything that is stable, so a new origin
   * begins to write above it.
   */
  readonly clock: number;
  /**
   * Requests batches of these origins after these positions (which include what the sender holds in memory), at most
   * `creditBytes` of them. Answered by one gossipDelta, which may be empty, or by needFullSync. Empty: no request.
   */
  readonly pull: readonly Dot[];
  /** `round` numbers the sender's digests, larger each time. `answers`: the last `round` received from the receiver, or 0. */
  readonly round: number;
  readonly answers: number;
  /**
   * Origins of which there may be more than `vector` says: the sender holds more in memory; or it is the owner, and not
   * every member has reported yet what it has of the origin (`ownOriginConfirmed`); or the owner is a member that the
   * receiver has not heard from.
   */
  readonly pending: readonly OriginId[];
  /** Range hash over everything that the sender holds at exactly `vector` (rule G7); null: not computed now. */
  readonly root: { readonly hash: string; readonly collectedTo: number } | null;
  /** What the sender's wall clock showed when this left, milliseconds since 1970. Added and read by the driver; the engine knows no clock. */
  readonly wallMs?: number;
  /** The time by which values expire at the sender, once most clocks have agreed on it; the driver's as well. */
  readonly timeMs?: number;
}

/** Batches, per origin in order and without a gap; origins take turns inside the byte budget. */
export interface GossipDelta extends Base {
  readonly type: 'gossipDelta';
  readonly batches: readonly WireBatch[];
  /** The sender has more: ask again at once. */
  readonly more: boolean;
}

/** Acknowledges what is durable at the sender, cumulative per origin. */
export interface GossipAck extends Base {
  readonly type: 'gossipAck';
  readonly positions: readonly Dot[];
}

/** The sender's logs no longer hold the batches that the receiver asked for: it must ask for the state instead. */
export interface NeedFullSync extends Base {
  readonly type: 'needFullSync';
  readonly origins: readonly OriginId[];
}

/** Asks for all items whose dots are not covered by `have`. `id` names the attempt; a new one voids the old. */
export interface FullSyncRequest extends Base {
  readonly type: 'fullSyncRequest';
  readonly id: number;
  readonly have: readonly Dot[];
}

/** A piece of the answer, in key order; `items` as src/kv/dotted encodes them. The receiver confirms each one. */
export interface FullSyncItems extends Base {
  readonly type: 'fullSyncItems';
  readonly id: number;
  /** 0, 1, 2, … */
  readonly position: number;
  readonly items: Uint8Array;
}

/** The end: with all pieces before, the receiver holds everything up to `vector`. */
export interface FullSyncEnd extends Base {
  readonly type: 'fullSyncEnd';
  readonly id: number;
  readonly position: number;
  /** Of the pinned state that was sent. */
  readonly vector: readonly { readonly origin: OriginId; readonly seq: number; readonly boot: number }[];
  readonly counter: number;
  /** Tombstones up to this counter may be missing at the sender: they were stable. */
  readonly collectedTo: number;
}

/** Confirms pieces up to and including `position` (window of the stream); `aborted` ends it. */
export interface FullSyncAck extends Base {
  readonly type: 'fullSyncAck';
  readonly id: number;
  readonly position: number;
  readonly aborted: boolean;
}

/** Asks which versions of these keys the receiver holds. For reads at more than one member. Keys are byte strings. */
export interface VersionProbe extends Base {
  readonly type: 'versionProbe';
  readonly id: number;
  readonly keys: readonly string[];
}

/** `dots[i]`: of what keys[i] holds here, tombstones included; several for siblings, none when nothing is known. */
export interface VersionAnswer extends Base {
  readonly type: 'versionAnswer';
  readonly id: number;
  readonly versions: readonly (readonly Dot[])[];
}

/** Scrub (rule G7): hashes of all leaves at exactly this vector; the receiver compares them if it has the same vector. */
export interface ScrubLeaves extends Base {
  readonly type: 'scrubLeaves';
  readonly vector: readonly Dot[];
  readonly collectedTo: number;
  readonly leaves: Uint8Array;
}

/** The items of leaves that differed, as src/kv/dotted encodes them; the receiver answers with its own when `respond`. */
export interface ScrubItems extends Base {
  readonly type: 'scrubItems';
  readonly vector: readonly Dot[];
  readonly leaves: readonly number[];
  readonly items: Uint8Array;
  readonly respond: boolean;
}

export type LeaderlessMessage =
  | GossipDigest
  | GossipDelta
  | GossipAck
  | NeedFullSync
  | FullSyncRequest
  | FullSyncItems
  | FullSyncEnd
  | FullSyncAck
  | VersionProbe
  | VersionAnswer
  | ScrubLeaves
  | ScrubItems;

export type LeaderlessMessageType = LeaderlessMessage['type'];
