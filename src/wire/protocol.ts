import { LIMITS } from '../base/limits.js';

/** Versions of the peer protocol that this code speaks, both ends included. */
export interface VersionRange {
  readonly min: number;
  readonly max: number;
}
export const PROTOCOL_VERSIONS: VersionRange = { min: 1, max: 9 };
/** The first version with messages of leaderless groups: to a peer that speaks an older one none are sent. */
export const LEADERLESS_VERSION = 2;
/** The first version with messages of semisync groups. */
export const SEMISYNC_VERSION = 3;
/** The first version with requests that a replica forwards for its clients. */
export const FORWARDING_VERSION = 4;
/** The first version whose replicas relay messages within their region. */
export const RELAY_VERSION = 4;
/** The first version with membership changes in semisync groups. */
export const MEMBERS_VERSION = 4;
/** The first version whose entries may hold calls, guards and expiries (command.proto). */
export const TRANSACTIONS_VERSION = 4;
/** The first version that reads compressed batches (command.proto). */
export const COMPRESSION_VERSION = 5;
/** The first version in which members of semisync groups act as relays. */
export const SEMISYNC_RELAY_VERSION = 6;
/** The first version that knows keyspaces with `hashSeed`. */
export const HASH_SEED_VERSION = 6;
/** The first version whose pings carry `busy`, and whose idle replicas ping rarely. */
export const BUSY_PING_VERSION = 6;
/** The first version that reads commands with `min_revision` (command.proto). */
export const MIN_REVISION_VERSION = 7;
/** The first version whose replicas acknowledge announced subscriptions. */
export const SUBSCRIPTION_ACK_VERSION = 7;
/** The first version that accepts watch ids and listing cursors that name a history. */
export const POSITIONS_VERSION = 7;
/** The first version that serves forwarded requests for partitions that every replica holds. */
export const PARTITION_LEADERS_VERSION = 7;
/** The first version that reopens the groups of a cancelled split (`closes` above 2 in command.proto). */
export const SPLIT_ROLLBACK_VERSION = 7;
/** The first version that runs read calls for other replicas (`ClientRead.call` in peer.proto). */
export const READ_CALLS_VERSION = 8;
/** The first version whose leaderless groups become quiescent, and accept clock reports. */
export const LEADERLESS_QUIESCENCE_VERSION = 8;
/** The first version that serves requests of the HTTP API over the peer link (`ApiRequest` in peer.proto). */
export const API_REQUESTS_VERSION = 8;
/** The first version that may be sent a snapshot as the files of a run store (storage/checkpoint/snapshot-chunks.ts). */
export const RUN_SNAPSHOTS_VERSION = 8;
/** The first version with read rounds that raft groups share (`ReadRoundRequest` in peer.proto). */
export const READ_ROUNDS_VERSION = 8;
/** The first version that scans in reverse for other replicas (`ClientRange.reverse` in peer.proto). */
export const REVERSE_SCANS_VERSION = 8;
/** The first version that accepts `Blocked` notices (peer.proto). */
export const BLOCKED_VERSION = 9;
/** The first version whose replicas report the room on their disks (`DiskReport` in peer.proto). */
export const DISK_REPORTS_VERSION = 9;

/** The magic number of a handshake: the bytes "KVRM", read as a little-endian number. */
export const HELLO_MAGIC = 0x4d52564b;
export const NONCE_BYTES = 16;

/** Size of a frame header: u32le body length, u32le header CRC, u32le body CRC. */
export const FRAME_HEADER_BYTES = 12;
/** Maximum body sizes. The frame limits include the header. */
export const FRAME_BODY_BYTES_MAX = LIMITS.frameBytes - FRAME_HEADER_BYTES;
export const HANDSHAKE_BODY_BYTES_MAX = LIMITS.handshakeFrameBytes - FRAME_HEADER_BYTES;
/** Maximum length of a group id, `<keyspace>/<partition>`, in UTF-8. */
export const GROUP_ID_BYTES_MAX = 512;
export const REPLICA_ID_BYTES_MAX = 64;
/** Maximum length of an origin id, `<replica>~<incarnation>`. Generated ones have at most 81 bytes. */
export const ORIGIN_BYTES_MAX = 128;
/** The largest write quorum: the followers of a group with 64 members. */
export const WRITE_QUORUM_MAX = 63;
/** Quorum changes in one Tail: quorums ascend, and start over once at a membership change (peer.proto). */
export const TAIL_QUORUMS_MAX = 2 * (WRITE_QUORUM_MAX + 1);
/** Maximum length of a member's state hash, as text. */
export const HASH_BYTES_MAX = 128;
/** Maximum length of a data directory's identity. Generated ones have 32 characters. */
export const FOLDER_CHARS_MAX = 64;
/** Relay targets in one AppendRequest: the maximum group size. */
export const RELAY_TO_MAX = 64;
/** Layouts in one Hello: the maximum number of keyspaces in a topology. */
export const LAYOUTS_MAX = 64;
/** Initial replicas in one Formation: the maximum size of a topology. */
export const FIRST_REPLICAS_MAX = 64;
/** Introduced members in one Formation: the maximum size of a topology. */
export const INTRODUCED_MEMBERS_MAX = 64;
/** Maximum length of `host:port`, with a host name of 253 characters. */
export const PEER_ADDRESS_BYTES_MAX = 259;
/**
 * Entries, batches, dots and keys in all messages of one frame. Without a bound, a 10 MB frame of empty elements would
 * decode to 4 million objects.
 */
export const FRAME_ENTRIES_MAX = 16 * LIMITS.appendEntries;
/** The body size at which the sender starts a new frame, which bounds the time to verify and decode one. */
export const FRAME_BODY_BYTES_TARGET = 4 * 1024 * 1024;
