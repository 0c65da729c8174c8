import { Buffer } from 'node:buffer';
import {
  Agent,
  request as httpRequest,
  type ClientRequest,
  type IncomingMessage,
  type RequestOptions,
} from 'node:http';
import { Agent as SecureAgent, request as httpsRequest } from 'node:https';
import { createSecureContext, type SecureContext } from 'node:tls';
import { KvorumError } from '../base/errors/error.js';

export { percentEncode } from './bytes.js';

/** An answer larger than this is no answer of a replica: the largest page of a scan, as base64 in JSON, is smaller. */
const ANSWER_BYTES_MAX = 64 * 1024 * 1024;
/** Replicas close idle connections after 30 s: a request must not set out on one at that moment. */
const IDLE_MS = 20_000;
/** Larger bodies go out in pieces of this size, so that a refusal that comes before their end is read. */
const PIECE_BYTES = 64 * 1024;

/** Certificates and keys are PEM. */
export interface TlsOptions {
  /** Authorities that may have issued the certificates of replicas; those that Node.js knows when absent. */
  readonly ca?: string | Uint8Array;
  /** The client's own certificate, where replicas ask for one, and its private key. */
  readonly cert?: string | Uint8Array;
  readonly key?: string | Uint8Array;
}

export interface Call {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  /** With its query, percent-encoded; sent as it is: a URL parser would fold a key that is `..`. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer | null;
  /** For this call, instead of the caller's. */
  readonly timeoutMs?: number;
  /** For the connection alone, where there are other replicas to turn to. */
  readonly connectMs?: number;
  readonly signal?: AbortSignal | undefined;
  /** Does not keep the process alive. */
  readonly background?: boolean;
}

export interface Answer {
  readonly status: number;
  readonly body: Buffer;
  /** X-Kvorum-Session. */
  readonly session: string | null;
  /** X-Kvorum-Session-Dropped was sent. */
  readonly isSessionDropped?: boolean;
  /** X-Kvorum-Served-By: the id of the replica; null when something else has answered. */
  readonly servedBy: string | null;
}

/** An answer whose body has not been read. */
export interface OpenAnswer extends Omit<Answer, 'body'> {
  readonly location: string | null;
  readonly body: IncomingMessage;
}

/** How far a failed request got: only `not-sent` is certain to have had no effect. */
export interface CallFailure {
  readonly stage: 'not-sent' | 'sent';
  readonly reason: string;
  readonly timedOut: boolean;
}

export class CallError extends Error implements CallFailure {
  override readonly name = 'CallError';
  readonly stage: CallFailure['stage'];
  readonly reason: string;
  readonly timedOut: boolean;

  constructor({ reason, stage, timedOut }: CallFailure, cause?: unknown) {
    super(reason, cause === undefined ? undefined : { cause });
    this.stage = stage;
    this.reason = reason;
    this.timedOut = timedOut;
  }
}

/** Requests to one replica over kept connections. */
export class HttpCaller {
  readonly base: string;
  readonly #secure: boolean;
  readonly #target: RequestOptions;
  readonly #agent: Agent;
  readonly #timeoutMs: number;

  /** Throws `usage` when `base` is no http address. */
  constructor(base: string, timeoutMs: number, tls: TlsOptions = {}) {
    const url = parseBase(base);
    this.base = base;
    this.#secure = url.protocol === 'https:';
    const kept = { keepAlive: true, timeout: IDLE_MS };
    this.#agent = this.#secure ? new SecureAgent({ ...kept, secureContext: contextOf(tls) }) : new Agent(kept);
    const host = url.hostname.replace(/^\[(.*)\]$/, '$1');
    this.#target = { host, agent: this.#agent, ...(url.port === '' ? {} : { port: url.port }) };
    this.#timeoutMs = timeoutMs;
  }

  /** Idle connections do not keep a process alive; this ends them now, and what is in progress with them. */
  close(): void {
    this.#agent.destroy();
  }

  /** Rejects with a CallError when no whole answer arrives within the timeout, or the signal is aborted. */
  send(call: Call): Promise<Answer> {
    return this.#ask(call, readAnswer);
  }

  /** The same, for answers of any length: resolves when one begins. Its body ends with an error when nothing arrives for `timeoutMs`. */
  open(call: Call): Promise<OpenAnswer> {
    return this.#ask(call, async (response) => {
      response.setTimeout(call.timeoutMs ?? this.#timeoutMs, () => response.destroy(new Error('nothing arrives')));
      const { location = null } = response.headers;
      return { ...headOf(response), location, body: response };
    });
  }

  #ask<Result>(call: Call, read: (response: IncomingMessage) => Promise<Result>): Promise<Result> {
    const { background = false, body, headers, method, path, signal, timeoutMs = this.#timeoutMs } = call;
    return new Promise((resolve, reject) => {
      const open = this.#secure ? httpsRequest : httpRequest;
      const length = body === null ? {} : { 'content-length': String(body.length) };
      const request = open({ ...this.#target, method, path, headers: { ...headers, ...length } });
      const attempt = new Attempt(request, call, this.#secure);
      const late = (): void => attempt.giveUp(`no answer within ${timeoutMs} ms`);
      // Where this process was busy for long, the answer may be there already: it is read before immediates run.
      const timer = setTimeout(() => setImmediate(() => (attempt.isOver ? undefined : late())), timeoutMs);
      if (background) timer.unref();
      const abort = (): void => attempt.giveUp('the call was aborted');
      signal?.addEventListener('abort', abort, { once: true });
      const finish = (): void => {
        clearTimeout(timer);
        attempt.end();
        if (attempt.answered && !request.writableFinished) request.destroy(); // Refused before the end of its body.
        signal?.removeEventListener('abort', abort);
      };
      const fail = (error: Error): void => {
        finish();
        reject(attempt.failure(error));
      };
      // Behind an answer that has begun, its reader notices what breaks.
      request.on('error', (error) => (attempt.answered ? undefined : fail(error)));
      request.on('response', (response) => {
        attempt.answered = true;
        const answer = read(response);
        answer.finally(finish).then(resolve, fail);
      });
      if (signal?.aborted === true) abort();
      else attempt.write(body);
    });
  }
}

/** A request on its way: how far it got, and why it was given up. */
class Attempt {
  answered = false;
  isOver = false;
  #connected = false;
  #gaveUp: Error | null = null;
  #connectTimer: NodeJS.Timeout | undefined;
  readonly #request: ClientRequest;

  constructor(request: ClientRequest, { background = false, connectMs }: Call, secure: boolean) {
    this.#request = request;
    request.on('socket', (socket) => {
      if (background) socket.unref();
      if (request.reusedSocket || !(socket.connecting || secure)) {
        this.#connected = true;
        return;
      }
      if (connectMs !== undefined) {
        const late = (): void => {
          if (!this.#connected && !this.isOver) this.giveUp(`no connection within ${connectMs} ms`);
        };
        // It may be there already, as an answer may.
        this.#connectTimer = setTimeout(() => setImmediate(late), connectMs);
        if (background) this.#connectTimer.unref();
      }
      socket.once(secure ? 'secureConnect' : 'connect', () => {
        this.#connected = true;
        clearTimeout(this.#connectTimer);
      });
    });
  }

  giveUp(reason: string): void {
    this.#gaveUp = new Error(reason);
    this.#request.destroy(this.#gaveUp);
  }

  end(): void {
    this.isOver = true;
    clearTimeout(this.#connectTimer);
  }

  failure(error: Error): CallError {
    // With TLS 1.3 a replica judges the client's certificate after the client has sent its request: it has not read that then.
    const refused = /^ERR_SSL_.*ALERT/.test((error as NodeJS.ErrnoException).code ?? '');
    const stage = this.#connected && !refused ? 'sent' : 'not-sent';
    const cause = this.#gaveUp ?? error;
    return new CallError({ stage, reason: reasonOf(cause), timedOut: this.#gaveUp !== null }, cause);
  }

  write(body: Buffer | null): void {
    const request = this.#request;
    if (body === null || body.length <= PIECE_BYTES) {
      request.end(body ?? undefined);
      return;
    }
    let at = 0;
    const more = (): void => {
      while (at < body.length) {
        if (this.answered || request.destroyed) return;
        const piece = body.subarray(at, at + PIECE_BYTES);
        at += piece.length;
        if (!request.write(piece) && at < body.length) {
          request.once('drain', more);
          return;
        }
      }
      request.end();
    };
    more();
  }
}

/** Throws `usage` for what is no certificate or key. */
function contextOf({ ca, cert, key }: TlsOptions): SecureContext {
  for (const [name, given] of Object.entries({ ca, cert, key })) {
    if (typeof given !== 'string' || given === '' || given.includes('-----BEGIN')) continue;
    throw new KvorumError('usage', `tls.${name} takes the PEM text, not the path of its file: readFileSync(path)`);
  }
  const pem = (given: string | Uint8Array): string | Buffer => (typeof given === 'string' ? given : Buffer.from(given));
  try {
    return createSecureContext({
      ...(ca !== undefined && { ca: pem(ca) }),
      ...(cert !== undefined && { cert: pem(cert) }),
      ...(key !== undefined && { key: pem(key) }),
    });
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new KvorumError('usage', `The certificate, its key or the authority cannot be used: ${reason}`, {
      cause: error,
    });
  }
}

function parseBase(base: string): URL {
  const url = URL.canParse(base) ? new URL(base) : null;
  const isHttp = url?.protocol === 'http:' || url?.protocol === 'https:';
  if (url === null || !isHttp || url.pathname !== '/' || url.search !== '' || url.username !== '') {
    throw new KvorumError('usage', `${JSON.stringify(base)} is not the address of a replica: write http://host:port`);
  }
  return url;
}

async function readAnswer(response: IncomingMessage): Promise<Answer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > ANSWER_BYTES_MAX) throw new Error(`the answer is larger than ${ANSWER_BYTES_MAX} bytes`);
    chunks.push(chunk);
  }
  return { ...headOf(response), body: Buffer.concat(chunks) };
}

function headOf({ headers, statusCode }: IncomingMessage): Omit<Answer, 'body'> {
  const { 'x-kvorum-served-by': servedBy, 'x-kvorum-session': session } = headers;
  return {
    status: statusCode ?? 0,
    session: typeof session === 'string' ? session : null,
    ...(headers['x-kvorum-session-dropped'] !== undefined && { isSessionDropped: true }),
    servedBy: typeof servedBy === 'string' ? servedBy : null,
  };
}

/** Several addresses of one name fail together: an AggregateError without a message. */
function reasonOf(error: Error): string {
  const first: unknown = error instanceof AggregateError ? error.errors[0] : error;
  const { code, message } = (first ?? error) as NodeJS.ErrnoException;
  if (message !== '') return message;
  return code ?? 'unknown reason';
}
