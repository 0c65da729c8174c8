import { LIMITS } from '../../base/limits.js';
import { SUBSCRIPTION_LIMITS, type SubscriptionLimits } from '../../replica/streams/pubsub/costs.js';
import { memoryLimitBytes } from './memory.js';
import type { PushLimits } from './push-limit.js';

const KIB = 1024;
const MIB = 1024 * KIB;

/** Bounds of the Redis protocol server. Every queue of a connection has one (rule F6). */
export interface RespLimits extends PushLimits, SubscriptionLimits {
  /** The limit for open connections. Further ones are refused with `max number of clients reached`. */
  readonly connections: number;
  /** The limit for unanswered commands per connection, beyond which no more are read. */
  readonly outstandingCommands: number;
  /** The number of commands that one connection runs before it yields to others. */
  readonly commandsPerTurn: number;
  /** The time after which one connection yields to others, if its commands are slow. */
  readonly turnMs: number;
  /** The limit for one argument. A request beyond it, or beyond the next two limits, is discarded and refused. */
  readonly bulkBytes: number;
  /** The limit for the number of arguments in one request or transaction. */
  readonly arguments: number;
  /** The limit for one request as it is sent, with its framing. */
  readonly requestBytes: number;
  /** The limit for an inline request, or for the header of an argument (Redis PROTO_INLINE_MAX_SIZE). */
  readonly inlineBytes: number;
  /** The limit for unparsed input, beyond which the connection is closed (Redis client-query-buffer-limit). */
  readonly queryBytes: number;
  /** The limit for input that waits behind unanswered commands, beyond which the socket is not read. */
  readonly queryPauseBytes: number;
  /** Unsent reply bytes beyond which replies wait in the connection as references, and no commands are read. */
  readonly outputPauseBytes: number;
  /** Unsent reply bytes beyond which the connection is closed (Redis client-output-buffer-limit). */
  readonly outputBytes: number;
  /**
   * The limit for the buffers of all connections, beyond which the largest holder is closed (Redis maxmemory-clients).
   */
  readonly bufferBytes: number;
  /** A separate buffer limit for connections that have not logged in, so that they never evict an authenticated one. */
  readonly loginBufferBytes: number;
  /** The heap limit for the running commands that have many arguments, beyond which further ones wait. */
  readonly argumentHeapBytes: number;
  /** The heap limit for the other unanswered commands of all connections, beyond which the largest holder is closed. */
  readonly commandHeapBytes: number;
  /** The heap limit for the queued commands and watched keys of all connections (base/shares.ts). */
  readonly transactionBytes: number;
  /** The heap limit for tracked keys, beyond which the client with the most loses its oldest. Prefixes get a quarter more. */
  readonly trackingBytes: number;
}

/** The length of the kernel's accept queue. */
export const BACKLOG = 511;
/** The idle time before TCP keepalive probes begin (Redis tcp-keepalive). */
export const KEEP_ALIVE_SECONDS = 300;

/** The limit for a client's name and library fields, which each connection keeps and ACL LOG and SLOWLOG copy. */
export const CLIENT_NAME_BYTES_MAX = 512;
/** The limit for input that waits behind a login, beyond which the socket is not read. */
export const LOGIN_PAUSE_BYTES = 16 * KIB;
/** The limit for names in one CONFIG GET, COMMAND INFO or COMMAND DOCS: several times the number that exist. */
export const LOOKUPS_MAX = 1024;

/**
 * The limit for concurrent KEYS commands with a large reply. Each holds up to 32 MiB that no buffer pool counts yet.
 */
export const LARGE_LISTINGS_MAX = 2;
/**
 * The limits for server commands in one transaction, and for their arguments. Each may take milliseconds, and EXEC does
 * not yield.
 */
export const SERVER_COMMANDS_MAX = 64;
export const SERVER_ARGUMENTS_MAX = 2 * LOOKUPS_MAX;

/** The bounds of redis-server, beyond which input is a protocol error. A discarded request may have any size. */
export const PROTOCOL_LIMITS = {
  argumentsMax: 2 ** 31 - 1,
  bulkBytesMax: 512 * MIB,
  requestBytesMax: 2 ** 31 - 1,
} as const;

/** The heap of an idle replica with its young generation. Arguments may take half of the rest. */
const RESERVED_HEAP_BYTES = 112 * MIB;

export const RESP_LIMITS: RespLimits = {
  connections: 10_000,
  outstandingCommands: 10_000,
  commandsPerTurn: 1024,
  turnMs: 10,
  bulkBytes: LIMITS.commandBytes,
  // Room for 2^20 pairs, as MSET, HSET and ZADD send them.
  arguments: 2_100_000,
  // The largest command of the log, with the framing of that many arguments.
  requestBytes: 64 * MIB,
  inlineBytes: 64 * KIB,
  queryBytes: 65 * MIB,
  queryPauseBytes: 256 * KIB,
  outputPauseBytes: 1 * MIB,
  outputBytes: 64 * MIB,
  bufferBytes: Math.max(256 * MIB, memoryLimitBytes()),
  loginBufferBytes: 32 * MIB,
  argumentHeapBytes: Math.max(8 * MIB, Math.floor((memoryLimitBytes() - RESERVED_HEAP_BYTES) / 2)),
  commandHeapBytes: Math.floor(memoryLimitBytes() / 4),
  transactionBytes: Math.floor(memoryLimitBytes() / 4),
  // V8 rehashes a growing Map in one step, which for more keys would approach an election timeout.
  trackingBytes: Math.min(100 * MIB, Math.floor(memoryLimitBytes() / 10)),
  ...SUBSCRIPTION_LIMITS,
  pushBytes: 32 * MIB,
  pushSoftBytes: 8 * MIB,
  pushSoftMs: 60_000,
};
