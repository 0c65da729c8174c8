import { Buffer } from 'node:buffer';
import {
  Agent,
  request as httpRequest,
  type ClientRequest,
  type IncomingMessage,
  type RequestOptions,
} from 'node:http';
import { Agent as SecureAgent, request as httpsRequest } from 'node:https';
import type { Socket } from 'node:net';
import { createSecureContext, type SecureContext } from 'node:tls';
import { DIALLING, slowLookupOf } from '../base/dialling.js';
import { KvorumError } from '../base/errors/error.js';
import { isError, messageOf } from '../base/errors/is-error.js';
import { LIMITS } from '../base/limits.js';
import { MULTIPLEX_LIMITS, NO_BODY } from '../base/multiplex-format.js';
import { clearTimeout, setImmediate, setTimeout } from '../base/timers.js';

export { percentEncode } from './bytes.js';

/** Maximum response size: above the largest scan page, encoded as base64 in JSON. */
export const ANSWER_BYTES_MAX = 64 * 1024 * 1024;
/** The idle timeout of pooled connections, below the server's 30 s so that no request races with its close. */
export const IDLE_MS = 20_000;
/** The chunk size of large request bodies, so that an early error response is noticed. */
const CHUNK_BYTES = 64 * 1024;
/** The limit for the head of a multiplexed response, whose session token may be as long as that of the request. */
export const RESPONSE_HEAD_BYTES_MAX = 4 * MULTIPLEX_LIMITS.headBytes;
/** The silence after which a stream that cannot be pinged counts as broken. Replicas send a keep-alive every 5 s. */
export const SILENCE_MS = 15_000;
export const ABORTED = 'the call was aborted';

/** TLS settings of a client. Certificates and keys are PEM. */
export interface TlsOptions {
  /** The trusted certificate authorities. Defaults to those of Node.js. */
  readonly ca?: string | Uint8Array;
  /** The client's own certificate, where replicas ask for one, and its private key. */
  readonly cert?: string | Uint8Array;
  readonly key?: string | Uint8Array;
}

export interface Call {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  /** The percent-encoded path and query, sent verbatim: a URL parser would normalize a key named `..`. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer | null;
  /** Overrides the HttpCaller's timeout for this call. */
  readonly timeoutMs?: number;
  /** The timeout that an error names, if `timeoutMs` is only its remainder. */
  readonly totalMs?: number;
  /** A separate connect timeout, used when other replicas are available. */
  readonly connectMs?: number;
  readonly signal?: AbortSignal | undefined;
  /** Whether the call's socket and timers are unref'd, so that they do not keep the process alive. */
  readonly background?: boolean;
  /** Set for a request of a lease, which no other call may delay. */
  readonly isOfLease?: boolean;
}

export interface Answer {
  readonly status: number;
  readonly body: Buffer;
  /** The X-Kvorum-Session header. */
  readonly session: string | null;
  /** Whether the X-Kvorum-Session-Dropped header was present. */
  readonly isSessionDropped?: boolean;
  /** The replica id from X-Kvorum-Served-By; null if another server responded. */
  readonly servedBy: string | null;
}

/** An answer whose body has not been read. */
export interface OpenAnswer extends Omit<Answer, 'body'> {
  readonly location: string | null;
  readonly body: IncomingMessage;
}

/** The request for an endless stream. Its timeout ends when the response begins. */
export interface StreamCall extends Call {
  readonly timeoutMs: number;
  /** The time without an answer to a ping after which the stream ends. */
  readonly silenceMs: number;
}

export interface TextStream {
  /**
   * Passes the text that has arrived since the last call, at once or when there is some; null once the stream has ended,
   * broken or been closed. A promise per event and watch would live long enough to burden the garbage collector.
   */
  read(then: (text: string | null) => void): void;
  close(): void;
}

/** The answer to a StreamCall: a stream with status 200, and otherwise a body. */
export interface StreamAnswer extends Answer {
  readonly location: string | null;
  readonly stream: TextStream | null;
}

/** A connection that has switched to another protocol. */
export interface Upgraded {
  readonly socket: Socket;
  /** The bytes that followed the response's head. */
  readonly first: Buffer;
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

/** Sends requests to one replica over keep-alive connections. */
export class HttpCaller {
  readonly base: string;
  readonly #secure: boolean;
  readonly #target: RequestOptions;
  readonly #agent: Agent;
  protected readonly timeoutMs: number;

  /** Creates the connection pool. Throws `usage` if `base` is not an HTTP address. */
  constructor(base: string, timeoutMs: number, tls: TlsOptions = {}) {
    const url = parseBase(base);
    this.base = base;
    this.#secure = url.protocol === 'https:';
    const kept = { keepAlive: true, timeout: IDLE_MS, ...DIALLING };
    this.#agent = this.#secure ? new SecureAgent({ ...kept, secureContext: contextOf(tls) }) : new Agent(kept);
    const host = url.hostname.replace(/^\[(.*)\]$/, '$1');
    // A redirect repeats the URL, with its keys.
    this.#target = {
      host,
      agent: this.#agent,
      maxHeaderSize: LIMITS.httpHeadBytes,
      ...(url.port === '' ? {} : { port: url.port }),
    };
    this.timeoutMs = timeoutMs;
  }

  /** Closes all connections and aborts their requests. Idle connections never keep the process alive. */
  close(): void {
    this.#agent.destroy();
  }

  protected get hasIdleConnection(): boolean {
    return Object.keys(this.#agent.freeSockets).length > 0;
  }

  /** Sends a request. Rejects with a CallError on abort, or without a complete response within the timeout. */
  send(call: Call): Promise<Answer> {
    return this.#ask(call, readAnswer);
  }

  /** Sends a request and resolves when the response begins. The streamed body fails after `timeoutMs` of silence. */
  open(call: Call): Promise<OpenAnswer> {
    return this.#ask(call, async (response) => {
      response.setTimeout(call.timeoutMs ?? this.timeoutMs, () => response.destroy(new Error('nothing arrives')));
      const { location = null } = response.headers;
      return { ...headOf(response), location, body: response };
    });
  }

  /** Opens an endless stream of text. Rejects like `send`. */
  follow(call: StreamCall): Promise<StreamAnswer> {
    return this.#ask(call, async (response) => {
      const { location = null } = response.headers;
      if (response.statusCode !== 200) return { ...(await readAnswer(response)), location, stream: null };
      return { ...headOf(response), location, body: NO_BODY, stream: textOf(response) };
    });
  }

  /** Sends a request with an Upgrade header. Resolves to the answer if the server does not switch protocols. */
  protected upgrade(call: Call): Promise<Upgraded | Answer> {
    const refused = async (response: IncomingMessage): Promise<Answer> => {
      if (response.headers['content-type']?.includes('problem+json') === true) return await readAnswer(response);
      response.destroy(); // The body of another server may never end.
      return { ...headOf(response), body: NO_BODY };
    };
    return this.#ask<Upgraded | Answer>(call, refused, (upgraded) => upgraded);
  }

  #ask<Result>(
    call: Call,
    read: (response: IncomingMessage) => Promise<Result>,
    onUpgrade?: (upgraded: Upgraded) => Result,
  ): Promise<Result> {
    const { body, headers, method, path, signal, timeoutMs = this.timeoutMs } = call;
    return new Promise((resolve, reject) => {
      const open = this.#secure ? httpsRequest : httpRequest;
      const length = body === null ? {} : { 'content-length': String(body.length) };
      const request = open({ ...this.#target, method, path, headers: { ...headers, ...length } });
      const attempt = new Attempt(request, call, this.#secure);
      const cancel = whenOverdue(call, timeoutMs, (reason) => attempt.giveUp(reason));
      const finish = (): void => {
        cancel();
        attempt.end();
        if (attempt.answered && !request.writableFinished) request.destroy(); // Refused before the body was fully sent.
      };
      const fail = (error: Error): void => {
        finish();
        reject(attempt.failure(error));
      };
      // Once the response has begun, its reader reports errors.
      request.on('error', (error) => (attempt.answered ? undefined : fail(error)));
      request.on('response', (response) => {
        attempt.answered = true;
        const answer = read(response);
        answer.finally(finish).then(resolve, fail);
      });
      if (onUpgrade !== undefined) {
        request.on('upgrade', (_response, socket, first) => {
          finish();
          resolve(onUpgrade({ socket, first }));
        });
      }
      if (signal?.aborted === true) attempt.giveUp(ABORTED);
      else attempt.write(body);
    });
  }
}

/** Calls `giveUp` when a call is aborted or has taken `timeoutMs`, unless the returned function was called before. */
export function whenOverdue(
  { background = false, signal, totalMs }: Call,
  timeoutMs: number,
  giveUp: (reason: string) => void,
): () => void {
  let isOver = false;
  // After an event loop stall the response may already be waiting. Deferring to an immediate lets it be read first.
  const late = (): void => (isOver ? undefined : giveUp(`no answer within ${totalMs ?? timeoutMs} ms`));
  const timer = setTimeout(() => setImmediate(late), timeoutMs);
  if (background) timer.unref();
  const abort = (): void => giveUp(ABORTED);
  signal?.addEventListener('abort', abort, { once: true });
  return () => {
    isOver = true;
    clearTimeout(timer);
    signal?.removeEventListener('abort', abort);
  };
}

/** Tracks one HTTP request: how far it got, and why it was abandoned. */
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
        // Defer to an immediate: after an event loop stall the connection may already be established.
        this.#connectTimer = setTimeout(() => setImmediate(late), connectMs);
        if (background) this.#connectTimer.unref();
        // Each address of a name, and the TLS handshake, has the whole time: a distant replica needs it.
        for (const step of ['connectionAttempt', 'connect']) socket.on(step, () => this.#connectTimer?.refresh());
      }
      socket.once(secure ? 'secureConnect' : 'connect', () => {
        this.#connected = true;
        clearTimeout(this.#connectTimer);
      });
    });
  }

  giveUp(reason: string): void {
    const slowLookup = this.#connected || reason === ABORTED ? null : slowLookupOf(this.#request.host);
    this.#gaveUp = new Error(slowLookup === null ? reason : `${reason}; ${slowLookup}`);
    this.#request.destroy(this.#gaveUp);
  }

  end(): void {
    this.isOver = true;
    clearTimeout(this.#connectTimer);
  }

  failure(error: Error): CallError {
    // With TLS 1.3 the server rejects a client certificate after the request was sent, but without reading it.
    const refused = /^ERR_SSL_.*ALERT/.test((error as NodeJS.ErrnoException).code ?? '');
    const stage = this.#connected && !refused ? 'sent' : 'not-sent';
    const cause = this.#gaveUp ?? error;
    return new CallError({ stage, reason: reasonOf(cause), timedOut: this.#gaveUp !== null }, cause);
  }

  write(body: Buffer | null): void {
    const request = this.#request;
    if (body === null || body.length <= CHUNK_BYTES) {
      request.end(body ?? undefined);
      return;
    }
    let at = 0;
    const more = (): void => {
      while (at < body.length) {
        if (this.answered || request.destroyed) return;
        const chunk = body.subarray(at, at + CHUNK_BYTES);
        at += chunk.length;
        if (!request.write(chunk) && at < body.length) {
          request.once('drain', more);
          return;
        }
      }
      request.end();
    };
    more();
  }
}

/** Builds the TLS context. Throws `usage` for an invalid certificate or key. */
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
    const reason = messageOf(error);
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

function textOf(response: IncomingMessage): TextStream {
  response.setTimeout(SILENCE_MS, () => response.destroy());
  const chunks = response.setEncoding('utf8')[Symbol.asyncIterator]() as AsyncIterator<string, undefined>;
  return {
    read: (then) =>
      void chunks.next().then(
        ({ value }) => then(value ?? null),
        () => then(null),
      ),
    close: () => void response.destroy(),
  };
}

/** Parses the head of a multiplexed response. */
export function headOfFrame(head: string): Omit<OpenAnswer, 'body'> {
  const lines = head.split('\n');
  const headers: Record<string, string | undefined> = {};
  for (let at = 1; at < lines.length; at += 2) headers[lines[at] ?? ''] = lines[at + 1];
  return { ...headOf({ statusCode: Number(lines[0]), headers }), location: headers['location'] ?? null };
}

function headOf({ headers, statusCode }: Pick<IncomingMessage, 'headers' | 'statusCode'>): Omit<Answer, 'body'> {
  const { 'x-kvorum-served-by': servedBy, 'x-kvorum-session': session } = headers;
  return {
    status: statusCode ?? 0,
    session: typeof session === 'string' ? session : null,
    ...(headers['x-kvorum-session-dropped'] !== undefined && { isSessionDropped: true }),
    servedBy: typeof servedBy === 'string' ? servedBy : null,
  };
}

/** The message of an error. Unwraps the message-less AggregateError of a host name with several addresses. */
function reasonOf(error: Error): string {
  const first: unknown = isError(error, AggregateError) ? (error as AggregateError).errors[0] : error;
  const { code, message } = (first ?? error) as NodeJS.ErrnoException;
  if (message !== '') return message;
  return code ?? 'unknown reason';
}
