import { LIMITS } from '../base/limits.js';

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
/** Maximum length of an origin id, `<replica>~<writer id>`. Generated ones have at most 81 bytes. */
export const ORIGIN_BYTES_MAX = 128;
/** The largest write quorum: the followers of a group with 64 members. */
export const WRITE_QUORUM_MAX = 63;
/** Quorum changes in one Tail: quorums ascend, and start over once at a membership change (peer.proto). */
export const TAIL_QUORUMS_MAX = 2 * (WRITE_QUORUM_MAX + 1);
/** Maximum length of a member's state hash, as text. */
export const HASH_BYTES_MAX = 128;
/** Maximum length of a data directory's identity. Generated ones have 32 characters. */
export const DIRECTORY_ID_CHARS_MAX = 64;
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
