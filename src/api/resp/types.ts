import type { Buffer } from 'node:buffer';
import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import type { Scheduler } from '../../base/scheduler.js';
import type { BlockedCalls } from '../../replica/streams/blocking/blocked-calls.js';
import type { PubSub } from '../../replica/streams/pubsub/pubsub.js';
import type { Credentials } from '../../tls/credentials.js';
import type { RespLimits } from './limits.js';

/** The options of `createRespServer`. */
export interface RespServerOptions {
  readonly host: string;
  /** The port to listen on; 0 picks a free one, which `address` reports. */
  readonly port: number;
  readonly logger?: Logger;
  /** The time source and the timers of connections; those of the system by default. */
  readonly clock?: Clock;
  readonly scheduler?: Scheduler;
  /** The TLS credentials. Without them connections are not encrypted. */
  readonly tls?: Credentials | null;
  /** The limit for open connections (option api.connectionsMax). */
  readonly connectionsMax?: number;
  /** Answer -MOVED for keys that other replicas hold (option api.redirect). */
  readonly redirects?: boolean;
  /** Answer as a node of Redis Cluster (option api.redisCluster). */
  readonly isCluster?: boolean;
  /** Describe no cluster and no slave that INFO and ROLE would deny (option api.redisStandalone). */
  readonly isStandalone?: boolean;
  /** How long an election may take before Sentinel reports that a keyspace has no master. */
  readonly leaderWaitMs?: number;
  /** The cluster's pub/sub. Without it, messages reach only the clients of this port. */
  readonly pubsub?: PubSub;
  /** The replica's blocked calls, which the server closes with its port. By default it has its own. */
  readonly blockedCalls?: BlockedCalls;
  /** The initial values of settings, by their names in CONFIG SET (options redis.*). */
  readonly settings?: ReadonlyMap<string, string>;
  /** Replaces the random id of the first connection, so that a simulation can be repeated. */
  readonly firstClientId?: number;
  /** Overrides of RESP_LIMITS. */
  readonly limits?: Partial<RespLimits>;
}

export interface RespServer {
  /** The bound address, with the actual port if 0 was requested. */
  readonly address: { readonly host: string; readonly port: number };
  /**
   * Stops accepting connections and commands, answers those in progress, and then closes every connection. The caller
   * bounds the wait and calls `close` afterwards.
   */
  drain(): Promise<void>;
  /** Closes all connections immediately, without pending replies. Resolves when the port is free. */
  close(): Promise<void>;
}

/** The part of `net.Socket` that a connection uses. */
export interface ClientSocket {
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
  readonly localAddress?: string | undefined;
  readonly localPort?: number | undefined;
  readonly bytesRead: number;
  readonly bytesWritten: number;
  readonly readableLength: number;
  readonly writableLength: number;
  on(event: 'data', listener: (chunk: Buffer) => void): unknown;
  on(event: 'drain' | 'end' | 'error' | 'writeError' | 'close', listener: () => void): unknown;
  once(event: 'close', listener: () => void): unknown;
  write(data: Uint8Array | string): unknown;
  /** Collects the writes until `uncork`, which sends them together. */
  cork?(): void;
  uncork?(): void;
  /** Takes input that a paused socket has buffered; null if there is none. */
  read?(): Buffer | null;
  pause(): unknown;
  resume(): unknown;
  end(): unknown;
  destroySoon(): unknown;
  destroy(): unknown;
}
