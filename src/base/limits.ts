/**
 * The general bounds of the system, each with its unit in the name and its reason beside it. A bound of one module may
 * be a constant there. Bounds that an operator may want to change are options instead (src/config/options.ts) and take
 * their default from here.
 */
const KIB = 1024;
const MIB = 1024 * KIB;

export const LIMITS = {
  /** Default maximum key length. Applications build keys from URLs and queries, so it is the ceiling. */
  keyBytes: 64 * KIB,
  /** The hard ceiling for the option `limits.keyBytes`: a quarter of an entry's payload. */
  keyBytesCeiling: 64 * KIB,
  /** The longest key in entries below feature level 4. A longer one is a long key. */
  shortKeyBytes: 1900,
  /** V8 hashes a longer string by its length alone, so a Map of such strings degenerates into a list. */
  hashedChars: 16_383,
  /** The headers of an HTTP request. */
  httpHeaderBytes: 16 * KIB,
  /** The headers with the URL, which has room for two percent-encoded keys and a cursor. */
  httpHeadBytes: 16 * KIB + 8 * 64 * KIB,
  /** Default maximum value length. Redis clients expect no limit, so it is the ceiling. */
  valueBytes: 8 * MIB,
  /** The hard ceiling for the option `limits.valueBytes`: a quarter of a frame, so an entry always fits one. */
  valueBytesCeiling: 8 * MIB,
  /** Operations in one atomic batch (mput, mdelete, MSET, DEL). Bounds the time that one apply blocks the loop. */
  batchOperations: 10_000,
  /** The value of a lease. Each renewal stores the value anew, even in a write stall, and one command has thousands. */
  leaseValueBytes: 16 * KIB,
  /**
   * Arguments of a Redis command whose heap no replica admits: a server command, and a read that is forwarded.
   * Room for the largest atomic batch as MSET sends it, twice over.
   */
  unmeteredArguments: 40_001,
  /** Bytes of one client request after decoding (keys, values, framing) in one atomic batch. */
  requestBytes: 16 * MIB,
  /** Size of one encoded command. Commands are never split, so it must fit a frame with its entry and envelope. */
  commandBytes: 31 * MIB,
  /**
   * Size of the reply to one Redis request, and of the values one command reads. Equals a connection's output limit.
   */
  replyBytes: 64 * MIB,
  /** Payload bytes of one log entry: commands of one turn are packed up to this, a single larger command goes alone. */
  entryPayloadBytes: 256 * KIB,
  /** The size from which copying and sending a value may take longer than a heartbeat interval. */
  largeValueBytes: 1024 * 1024,
  /** Size of one peer frame, header included: the largest request plus its envelope. */
  frameBytes: 32 * MIB,
  /** Size of a frame before the handshake completes (rule F7). */
  handshakeFrameBytes: 4 * KIB,
  /** Envelopes in one frame, counted before decoding: 64 partitions x a few messages each. */
  frameEnvelopes: 4096,
  /** Entries in one append message, counted before decoding. */
  appendEntries: 1024,
  /** The terms of a group whose starts are remembered. Each takes an election, and 17 bytes in every checkpoint. */
  termStarts: 4096,
  /** Payload bytes of one append message (a single larger entry goes alone). */
  appendBytes: 1 * MIB,
  /** The replication window per follower, in append messages. */
  inflightMessages: 64,
  /** The replication window per follower, in bytes: the bandwidth-delay product of 1 Gbit/s at 60 ms, rounded up. */
  inflightBytes: 8 * MIB,
  /** Payload bytes appended but not committed, per group; beyond it proposals are answered `busy`. */
  uncommittedBytes: 64 * MIB,
  /** Reads between the writes of one log entry: bounds the time that one apply blocks the loop. */
  interleavedReads: 10_000,
  /** Reads that wait for a read index, per group; beyond it reads are answered `busy`. */
  pendingReads: 100_000,
  /** Proposals that a follower has forwarded and that are not answered yet, per group. */
  forwardedProposals: 1024,
  /** Groups in one request of a shared read round: about 20 KiB, and a millisecond of work for the receiver. */
  readRoundGroups: 1024,
  /** Pending membership change requests per group. One runs at a time; the others are retries. */
  pendingMembershipChanges: 16,
  /** Leaderless batches in one delta message, counted before decoding. */
  deltaBatches: 1024,
  /** Bytes of one delta message (a larger batch goes alone): small enough that no origin starves the others. */
  deltaBytes: 256 * KIB,
  /**
   * Batches and bytes buffered for missing dependencies. The bound is per origin, so that a missing batch, which comes
   * from another origin, always has room (rule D2).
   */
  bufferedBatches: 4096,
  bufferedBytes: 8 * MIB,
  /** Origins that a group knows: members, and their previous writer ids until every member has all of their batches. */
  origins: 1024,
  /** Requests per group that wait for writes to reach this or other members; further ones are answered `busy`. */
  replicationWaits: 10_000,
  /** Maximum lead of a received Lamport counter: 127 days at 100,000 writes per second (rule G2). */
  clockJump: 2 ** 40,
  /** The highest Lamport counter accepted from a peer: two maximum jumps below 2^53. */
  clockCeiling: 2 ** 53 - 2 ** 41,
  /** Keys in one version probe to another member. */
  probeKeys: 1024,
  /** Bytes of the keys in one version probe, which must fit a frame. */
  probeBytes: 16 * MIB,
  /** Leaves of the range hash of a leaderless group. */
  scrubLeaves: 4096,
  /** Bytes queued towards one peer; beyond it messages are dropped and the protocol sends them again. */
  peerQueueBytes: 64 * MIB,
  /** Size of a snapshot chunk: large enough to stream at disk speed, small enough to let heartbeats pass. */
  snapshotChunkBytes: 256 * KIB,
  /** Client sessions kept per group (rule X1: the bound is part of the replicated state, changing it changes state). */
  sessions: 10_000,
  /** Ids of evicted sessions remembered per group, so that a late retry is answered with `session_evicted`. */
  evictedSessions: 40_000,
  /** Bytes of cached results of a group's client sessions, evicted least recently used first (rule X1). */
  sessionBytes: 64 * MIB,
  /** Bytes that a multi-operation command may read when its result is cached for a client session (rule X1). */
  sessionResultBytes: 64 * KIB,
  /** Length of a client id. */
  clientIdBytes: 128,
  /** Function libraries of a cluster. FUNCTION RESTORE replaces them all in one atomic batch. */
  libraries: 2000,
  /** Functions of all libraries, whose names every replica keeps on its heap. */
  functions: 20_000,
  /** Bytes of the code and descriptions of all libraries: 25 times the scripts of BullMQ. They all stay compiled. */
  libraryBytes: 8 * MIB,
  /** Length of the name of a library, which is part of a key in the system group, and of a function. */
  functionNameBytes: 1000,
  /** Keys in one scan page. */
  scanKeys: 10_000,
  /** Bytes of keys and values in one scan page. */
  scanBytes: 4 * MIB,
  /** Length of an origin id: replica id (64), `~`, writer id (16). */
  originBytes: 96,
  /** Dots in the causal context of one write: the maximum number of siblings, with headroom. */
  contextDots: 256,
  /**
   * Siblings per key; at the limit, a put without a context replaces them. Clients that never read would otherwise grow
   * them without bound, and a context must be able to name them all (contextDots).
   */
  siblings: 100,
  /** Bytes of a discarded value that the conflict log keeps: enough to recognise it. */
  conflictValueBytes: 1 * KIB,
} as const;
