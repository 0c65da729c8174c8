import { Agent, request } from 'node:http';
import { ERRORS, type ErrorCode } from '../../base/errors/catalogue.js';
import { KvorumError } from '../../base/errors/error.js';
import { LOOPBACK } from './topology.js';

/**
 * HTTP requests to the replicas of the lab. The client library retries and fails over, which would hide the outcome of
 * the single attempt that a history records.
 */

export type JsonObject = Readonly<Record<string, unknown>>;

export interface LabRequest {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  readonly path: string;
  readonly body?: JsonObject;
  /** The session token to send. */
  readonly session?: string | null;
  readonly timeoutMs?: number;
}

export interface Reply {
  readonly body: JsonObject;
  /** The problem, or the failure of the connection; null for success. */
  readonly error: KvorumError | null;
  readonly session: string | null;
}

/** Sends a request to the replica of that name. Never rejects. */
export type Send = (replica: string, request: LabRequest) => Promise<Reply>;

/** Closes idle connections before a replica does, since a write sent into that race has an unknown outcome. */
const IDLE_MS = 3000;

export class Requests {
  readonly #agent = new Agent({ keepAlive: true, timeout: IDLE_MS });
  readonly #timeoutMs: number;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  send(port: number, { body, method, path, session = null, timeoutMs = this.#timeoutMs }: LabRequest): Promise<Reply> {
    const headers = {
      ...(body !== undefined && { 'content-type': 'application/json' }),
      ...(session !== null && { 'x-kvorum-session': session }),
    };
    return new Promise((resolve) => {
      const sent = request({ host: LOOPBACK, port, method, path, headers, agent: this.#agent });
      const timer = setTimeout(() => sent.destroy(new Error(`no answer within ${timeoutMs} ms`)), timeoutMs);
      const fail = (cause: NodeJS.ErrnoException): void => {
        // Only a refused connection proves that the request was not executed.
        const error = new KvorumError(
          cause.code === 'ECONNREFUSED' ? 'cannot_connect' : 'outcome_unknown',
          cause.message,
        );
        resolve({ body: {}, error, session: null });
      };
      sent.on('close', () => clearTimeout(timer));
      sent.on('error', fail);
      sent.on('response', (response) => {
        let text = '';
        response.setEncoding('utf8').on('data', (chunk: string) => (text += chunk));
        response.on('error', fail);
        response.on('end', () => {
          const token = response.headers['x-kvorum-session'];
          resolve({ ...parseReply(response.statusCode ?? 0, text), session: typeof token === 'string' ? token : null });
        });
      });
      sent.end(body === undefined ? undefined : JSON.stringify(body));
    });
  }

  close(): void {
    this.#agent.destroy();
  }
}

function parseReply(status: number, text: string): Pick<Reply, 'body' | 'error'> {
  let body: JsonObject;
  try {
    body = text === '' ? {} : { ...(JSON.parse(text) as JsonObject) };
  } catch {
    return { body: {}, error: new KvorumError('outcome_unknown', `The answer with status ${status} is not JSON`) };
  }
  if (status >= 200 && status < 300) return { body, error: null };
  const { code, detail } = body;
  const known = typeof code === 'string' && Object.hasOwn(ERRORS, code) ? (code as ErrorCode) : 'outcome_unknown';
  return { body, error: new KvorumError(known, typeof detail === 'string' ? detail : `Status ${status}`) };
}

/** Returns the body of a successful reply, and throws the error of any other. */
export function bodyOf({ body, error }: Reply): JsonObject {
  if (error !== null) throw error;
  return body;
}
