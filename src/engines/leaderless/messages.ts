import type { OriginId, ReplicaId } from '../../base/brand.js';
import type { Dot, WireBatch } from './types.js';

/** Common fields of the leaderless messages (peer.proto). Any message may be lost or duplicated. */

interface Base {
  readonly from: ReplicaId;
  readonly to: ReplicaId;
}

/** The sender's durable position in one origin's log. */
export interface OriginState extends Dot {
  /** Boot count of the batch at `seq`; 0 if `seq` is 0 or the count is unknown. */
  readonly boot: number;
  /** First position still in the sender's log; seq + 1 if all batches are compacted. */
  readonly first: number;
}

export interface OriginCounter {
  readonly origin: OriginId;
  readonly counter: number;
}

/**
 * One half of a gossip round (rule G4): the sender's durable positions. It doubles as heartbeat and acknowledgement.
 * `respond` requests the receiver's digest in return.
 */
export interface GossipDigest extends Base {
  readonly type: 'gossipDigest';
  /** The sender's current origin, followed by its boot count. */
  readonly origin: OriginId;
  readonly boot: number;
  readonly respond: boolean;
  /** The sender's version vector of durable batches. */
  readonly vector: readonly OriginState[];
  /**
   * The sender's watermark: all batches of `origin` after its position in `vector` have higher counters. It is a
   * durable counter, so that a restart cannot fall below it (rule G6).
   */
  readonly counter: number;
  /**
   * The sender's row of the stability matrix: per origin, the last watermark up to which it has all batches. Lists only
   * origins whose owner sent it a digest directly, so that no message of that owner's earlier origins is still in
   * flight.
   */
  readonly watermarks: readonly OriginCounter[];
  /** Flow control credit: bytes of batches that the sender can accept from the receiver now. */
  readonly creditBytes: number;
  /** True if the sender is in a full sync or may not write yet, and so does not count for consistency levels. */
  readonly syncing: boolean;
  /**
   * The sender's current Lamport clock, which is not a watermark. Unless `syncing`, it is at least the stable counter,
   * so a new origin starts writing above it.
   */
  readonly clock: number;
  /**
   * Pull request for batches after these positions (which include the sender's buffered batches), up to `creditBytes`.
   * Answered by one gossipDelta, possibly empty, or by needFullSync. An empty list requests nothing.
   */
  readonly pull: readonly Dot[];
  /** `round` is the sender's increasing digest number; `answers` is the receiver's last `round` that it saw, or 0. */
  readonly round: number;
  readonly answers: number;
  /**
   * Origins that may have more batches than `vector` shows: the sender holds more in memory; or it is the owner and has
   * not yet heard every member's position (`ownOriginConfirmed`).
   */
  readonly pending: readonly OriginId[];
  /** The hash of the sender's membership. */
  readonly membersHash?: number;
  /** Range hash of the sender's state at exactly `vector` (rule G7); null if it is not available now. */
  readonly root: { readonly hash: string; readonly collectedTo: number } | null;
  /** The sender's wall clock in Unix milliseconds. Set and read by the driver, since the engine has no clock. */
  readonly wallMs?: number;
  /** The sender's expiry time, once a majority of clocks agree on it. Set and read by the driver. */
  readonly timeMs?: number;
}

/** The fields of a digest that describe its sender's state, as opposed to one exchange. */
export type DigestReport = Pick<
  GossipDigest,
  'origin' | 'vector' | 'counter' | 'watermarks' | 'syncing' | 'clock' | 'pending' | 'membersHash' | 'root'
>;

/** A message of batches, contiguous within each origin; the origins share the byte budget round-robin. */
export interface GossipDelta extends Base {
  readonly type: 'gossipDelta';
  readonly batches: readonly WireBatch[];
  /** True if the sender has more batches, which the receiver should pull at once. */
  readonly more: boolean;
}

/** Cumulative acknowledgement of the sender's durable position per origin. */
export interface GossipAck extends Base {
  readonly type: 'gossipAck';
  readonly positions: readonly Dot[];
}

/** Answers a pull for compacted batches: the receiver must request a full sync instead. */
export interface NeedFullSync extends Base {
  readonly type: 'needFullSync';
  readonly origins: readonly OriginId[];
}

/** Requests all items whose dots `have` does not cover. `id` identifies the attempt, and supersedes earlier ones. */
export interface FullSyncRequest extends Base {
  readonly type: 'fullSyncRequest';
  readonly id: number;
  readonly have: readonly Dot[];
}

/** One chunk of a full sync, in key order and encoded by src/kv/dotted. The receiver acknowledges each chunk. */
export interface FullSyncItems extends Base {
  readonly type: 'fullSyncItems';
  readonly id: number;
  /** Sequence number of the chunk, counting from 0. */
  readonly position: number;
  readonly items: Uint8Array;
}

/** Ends a full sync: with all preceding chunks, the receiver holds everything up to `vector`. */
export interface FullSyncEnd extends Base {
  readonly type: 'fullSyncEnd';
  readonly id: number;
  readonly position: number;
  /** The version vector of the snapshot that was sent. */
  readonly vector: readonly { readonly origin: OriginId; readonly seq: number; readonly boot: number }[];
  readonly counter: number;
  /** Counter up to which the sender may have collected tombstones. */
  readonly collectedTo: number;
  /** True if the request's `have` is known to cover every write up to `collectedTo`. Never set before protocol 11. */
  readonly coversCollected?: boolean;
}

/** Acknowledges full sync chunks up to and including `position`, for flow control; `aborted` ends the stream. */
export interface FullSyncAck extends Base {
  readonly type: 'fullSyncAck';
  readonly id: number;
  readonly position: number;
  readonly aborted: boolean;
}

/** Asks which versions of these keys (byte strings) the receiver holds, for reads at several members. */
export interface VersionProbe extends Base {
  readonly type: 'versionProbe';
  readonly id: number;
  readonly keys: readonly string[];
}

/** Answers a version probe with the dots of each key, tombstones included: several for siblings, none if unknown. */
export interface VersionAnswer extends Base {
  readonly type: 'versionAnswer';
  readonly id: number;
  readonly versions: readonly (readonly Dot[])[];
}

/**
 * Scrub (rule G7): hashes of all leaves at exactly this vector; the receiver compares them if it has the same vector.
 */
export interface ScrubLeaves extends Base {
  readonly type: 'scrubLeaves';
  readonly vector: readonly Dot[];
  readonly collectedTo: number;
  readonly leaves: Uint8Array;
}

/**
 * The items of hash tree leaves that differed, encoded by src/kv/dotted. `respond` requests the receiver's in return.
 */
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
