import type { Bytes } from './bytes.js';
import type { TlsOptions } from './http.js';
import type { OptionName } from './options.js';

export interface ConnectOptions {
  /** Base address of a replica's HTTP listener, for example `http://127.0.0.1:8101`. The client stays with this one. */
  readonly node?: string;
  /**
   * Addresses of replicas of one cluster, the preferred one first. The client discovers the others, follows the leader
   * and fails over.
   */
  readonly nodes?: readonly string[];
  /** The keyspace to use. Defaults to the cluster's default keyspace. */
  readonly keyspace?: string;
  /** A prefix that is put before every key, those of locks included, and removed from the keys of results. */
  readonly keyPrefix?: Bytes;
  /** The timeout of one call, including retries. Defaults to 10 seconds. */
  readonly timeoutMs?: number;
  /**
   * Session guarantees, on by default: no replica shows the client anything older than it has seen or written. A token
   * (another client's `sessionToken`) continues that session; false disables sessions.
   */
  readonly session?: string | boolean;
  /**
   * Whether writes with an unknown outcome are retried, which is the default. Each write carries a (client_id, seq), so
   * the server applies it once. With false, such a write fails with `outcome_unknown` immediately.
   */
  readonly retryWrites?: boolean;
  /** The client's name, as of CLIENT SETNAME, by which an archive tells its writes from those of others. */
  readonly name?: string;
  /** TLS settings for https:// addresses. */
  readonly tls?: TlsOptions;
  /** The user name, given together with `password`. */
  readonly user?: string;
  readonly password?: string;
  /** A bearer token, as an alternative to `user` and `password`. */
  readonly token?: string;
}

export const CONNECT = [
  'node',
  'nodes',
  'keyspace',
  'keyPrefix',
  'timeoutMs',
  'session',
  'retryWrites',
  'name',
  'tls',
  'user',
  'password',
  'token',
] as const satisfies OptionName[];
