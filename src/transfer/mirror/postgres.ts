import { Socket } from 'node:net';
import type { Client, QueryResultRow } from 'pg';
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import { failureOf } from '../../base/errors/failure.js';
import { hasSplitPassword, malformedAddress } from '../shared/address.js';
import type { TargetOptions } from './mirror-target.js';

const FORM = 'postgres://user:password@host:port/database';
/**
 * Transient SQL states: connection, read-only after failover, transaction conflict, resources, lock timeout, shutdown.
 */
const TRANSIENT_STATE = /^(?:08|25006|25P03|40|53|55P03|57)/;
/** How pg reports a connection that has ended. Its other errors without a code are about the settings: TLS, a missing password. */
const CONNECTION_ENDED = /^Connection terminated|not queryable|disconnected before/;

export const TOO_MANY_CONNECTIONS = '53300';

export type PostgresOptions = Pick<TargetOptions, 'onNotice' | 'signal' | 'silenceMs' | 'url'>;

/**
 * One PostgreSQL session. Calls fail rather than hang, and throw only catalogue errors. Statements have no timeout,
 * since they may legitimately take hours; during silence a second session checks that they are still running.
 */
export class PostgresConnection {
  readonly #options: PostgresOptions;
  readonly #client: Client;
  /** The socket. Destroying it ends all calls at once, whereas pg's `end` waits for the server. */
  readonly #socket: Socket;
  readonly #name: string;
  #isConnected = false;
  /** The id of the session's backend process; null while connecting, and for a probe session. */
  #pid: number | null = null;
  /** The first reason why the connection ended. */
  #cause: Error | null = null;

  private constructor(options: PostgresOptions, client: Client, socket: Socket) {
    this.#options = options;
    this.#client = client;
    this.#socket = socket;
    this.#name = `PostgreSQL at ${client.host}:${client.port}`;
    client.on('error', (error) => (this.#cause ??= error));
    const close = (): void => this.close();
    options.signal.addEventListener('abort', close, { once: true });
    socket.once('close', () => options.signal.removeEventListener('abort', close));
  }

  static async open(options: PostgresOptions): Promise<PostgresConnection> {
    const connection = await PostgresConnection.#connect(options);
    try {
      // Keep-alive lets the server end the session of a mirror whose machine is gone, and so free its lock.
      const [row] = await connection.query<{ pid: number }>(
        `SELECT pg_backend_pid() AS pid, set_config('tcp_keepalives_idle', '30', false), set_config('tcp_keepalives_interval', '5', false)`,
      );
      connection.#pid = row?.pid ?? null;
      return connection;
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  static async #connect(options: PostgresOptions): Promise<PostgresConnection> {
    const { default: pg } = await import('pg').catch((cause: unknown) => {
      throw new KvorumError('usage', 'PostgreSQL is reached with the package pg: npm install pg', { cause });
    });
    const { signal, url } = options;
    signal.throwIfAborted();
    if (hasSplitPassword(url)) throw malformedAddress(FORM);
    const socket = new Socket();
    let client: Client;
    try {
      client = new pg.Client({ connectionString: url, application_name: 'kvorum mirror', stream: () => socket });
    } catch (error) {
      const failure = failureOf(error); // Errors about certificate files named in the address are kept.
      throw failure.code === 'internal' ? malformedAddress(FORM) : failure;
    }
    const connection = new PostgresConnection(options, client, socket);
    try {
      await connection.#watched(client.connect());
      connection.#isConnected = true;
      return connection;
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  async query<Row extends QueryResultRow>(text: string, values: readonly unknown[] = []): Promise<readonly Row[]> {
    return (await this.#watched(this.#client.query<Row>(text, [...values]))).rows;
  }

  async transaction<Result>(work: () => Promise<Result>): Promise<Result> {
    await this.query('BEGIN');
    try {
      const result = await work();
      await this.query('COMMIT');
      return result;
    } catch (error) {
      await this.query('ROLLBACK').catch(() => undefined); // The rollback fails too if the connection is broken.
      throw error;
    }
  }

  close(): void {
    // A clean termination keeps the server's log quiet, but would leave a connect in progress pending forever.
    if (this.#isConnected) this.#client.end().catch(() => undefined);
    this.#socket.destroy();
  }

  async #watched<Result>(call: Promise<Result>): Promise<Result> {
    let isPending = true;
    let hasReported = false;
    const onSilence = async (): Promise<void> => {
      const activity = await this.#activity();
      if (!isPending) return;
      if (activity === null) {
        const reason = `no answer within ${this.#options.silenceMs} ms`;
        this.#cause ??= new KvorumError('external_unavailable', `${this.#name} cannot be reached: ${reason}`);
        this.close();
        return;
      }
      if (!hasReported) this.#options.onNotice(`waiting for ${this.#name}: ${activity}`);
      hasReported = true;
      timer.refresh();
    };
    const timer = setTimeout(() => void onSilence(), this.#options.silenceMs);
    try {
      return await call;
    } catch (error) {
      throw this.#failureOf(error as Error);
    } finally {
      isPending = false;
      clearTimeout(timer);
    }
  }

  /** The server's activity for this session; null: none, or the server does not answer a second session either. */
  async #activity(): Promise<string | null> {
    if (this.#pid === null) return null;
    let probe: PostgresConnection | null = null;
    try {
      probe = await PostgresConnection.#connect(this.#options);
      const [row] = await probe.query<{ blockers: number[] }>(
        `SELECT pg_blocking_pids(pid) AS blockers FROM pg_stat_activity WHERE pid = $1 AND state NOT LIKE 'idle%'`,
        [this.#pid],
      );
      if (row === undefined) return null;
      return row.blockers.length > 0 ? `process ${row.blockers.join(', ')} holds a lock` : 'a statement still runs';
    } catch (error) {
      return sqlStateOf(error) === TOO_MANY_CONNECTIONS ? 'a statement still runs' : null;
    } finally {
      probe?.close();
    }
  }

  #failureOf(thrown: Error): KvorumError {
    const cause = isFromServer(thrown) ? thrown : (this.#cause ?? thrown);
    if (isKvorumError(cause)) return cause;
    const { code = '', message, syscall } = cause as NodeJS.ErrnoException;
    if (isFromServer(cause)) {
      const kind = TRANSIENT_STATE.test(code) ? 'external_unavailable' : 'external_refused';
      return new KvorumError(kind, `${this.#name}: ${message}`, { cause });
    }
    const isNetwork = syscall !== undefined || /^E[A-Z]+$/.test(code) || CONNECTION_ENDED.test(message);
    const detail = `${this.#name} cannot be reached: ${message || code}`;
    return new KvorumError(isNetwork ? 'external_unavailable' : 'external_refused', detail, { cause });
  }
}

/** Whether the error is a server response, whose code is an SQL state. */
function isFromServer(error: Error): boolean {
  return 'severity' in error;
}

export function sqlStateOf(error: unknown): string | undefined {
  return isKvorumError(error) ? (error.cause as { code?: string } | undefined)?.code : undefined;
}
