import type { KvorumError } from '../../base/errors/error.js';
import type { History, Invocation, RecordedOperation } from './history.js';
import type { JsonObject, Reply, Send } from './requests.js';
import { keyspaceName, type LabKeyspace } from './topology.js';

export interface Attempt {
  readonly operation: RecordedOperation;
  /** The error of an operation whose outcome is not `ok`. */
  readonly error: KvorumError | null;
  readonly body: JsonObject;
}

export interface ReadOptions {
  /** Reads the replica's own state, whatever the keyspace's default consistency. */
  readonly isLocal?: boolean;
  readonly isFinal?: boolean;
}

export function keyPath(keyspace: LabKeyspace, key: string): string {
  return `/keyspaces/${keyspaceName(keyspace)}/kv/${encodeURIComponent(key)}`;
}

/**
 * A sequential client of one keyspace, which carries its session token and records each single attempt in a history.
 */
export class RecordingClient {
  readonly #name: string;
  readonly #keyspace: LabKeyspace;
  readonly #send: Send;
  #token: string | null = null;
  #session = 1;

  constructor(name: string, keyspace: LabKeyspace, send: Send) {
    this.#name = name;
    this.#keyspace = keyspace;
    this.#send = send;
  }

  /** Drops the session token, and with it the guarantees of the session. */
  beginSession(): void {
    this.#token = null;
    this.#session++;
  }

  /** Writes a key. `context` names the siblings that the write replaces. */
  put(history: History, replica: string, key: string, value: string, context?: string): Promise<Attempt> {
    const body = { value, ...(context !== undefined && { context }) };
    return this.#attempt(history, { replica, kind: 'put', key, value }, '', body);
  }

  get(history: History, replica: string, key: string, { isFinal, isLocal }: ReadOptions = {}): Promise<Attempt> {
    const invocation = { replica, kind: 'get', key, value: null, ...(isFinal === true && { isFinal }) } as const;
    return this.#attempt(history, invocation, isLocal === true ? '?consistency=one' : '');
  }

  /** Adds 1 to a counter. The checkers know only registers, so no history records it. */
  async increment(replica: string, key: string): Promise<Reply> {
    const path = `${keyPath(this.#keyspace, key)}/incr`;
    const reply = await this.#send(replica, { method: 'POST', path, body: {}, session: this.#token });
    this.#token = reply.session ?? this.#token;
    return reply;
  }

  async #attempt(
    history: History,
    invocation: Omit<Invocation, 'client'>,
    query: string,
    body?: JsonObject,
  ): Promise<Attempt> {
    const { key, kind, replica } = invocation;
    const session = this.#session;
    const complete = history.invoke({ ...invocation, client: this.#name, session });
    const reply = await this.#send(replica, {
      method: kind === 'put' ? 'PUT' : 'GET',
      path: keyPath(this.#keyspace, key) + query,
      session: this.#token,
      ...(body !== undefined && { body }),
    });
    const error = reply.error?.code === 'key_not_found' ? null : reply.error;
    if (session === this.#session) this.#token = reply.session ?? this.#token;
    // The session has seen writes that were wiped.
    if (error?.code === 'causal_history_lost') this.beginSession();
    const outcome = error === null ? 'ok' : error.spec.retry === 'outcome-unknown' ? 'unknown' : 'failed';
    const found = reply.body['value'];
    const value = kind === 'put' ? invocation.value : typeof found === 'string' ? found : null;
    return { operation: complete(outcome, value), error, body: reply.body };
  }
}
