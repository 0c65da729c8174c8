import { Buffer } from 'node:buffer';
import type { ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { AccessControl } from '../../access/access-control.js';
import type { Principal } from '../../access/principal.js';
import type { Quota } from '../../access/quota.js';
import { withoutTokens } from '../../access/secrets.js';
import { authorOf, CLIENT_NAME_HEADER, type Author } from '../../base/author.js';
import { KvorumError, isKvorumError, toKvorumError } from '../../base/errors/error.js';
import { isError } from '../../base/errors/is-error.js';
import { pinHiddenClass } from '../../base/hidden-class.js';
import { performance } from '../../base/timers.js';
import { unmapped } from '../../config/address.js';
import type { Acknowledged, Keyspace, Router } from '../../replica/router.js';
import { SessionScope } from '../../replica/routing/session/scope.js';
import { keyspaceOrDatabase } from '../databases.js';
import { CHUNKED_ACTIONS, type AuditedAction } from './middleware/audit.js';
import { excessBytesOf, holderOf, UNCOUNTED_BYTES, type StreamBudgets } from './middleware/buffer-budget.js';
import { percentDecode } from './format/bytes.js';
import { endRefused, isArriving } from './middleware/closing.js';
import { compressed, wantsGzip } from './format/coding.js';
import type { Flush } from '../flush-audit.js';
import { EXECUTED_HEADER, LoadTrace } from './load-trace.js';
import { PeerMessage } from './peers/peer-requests.js';
import type { ServerContext } from './context.js';
import { accountOf, throttleStream } from './middleware/throttle.js';
import { problemDocument, secondsToWait } from './format/problem.js';
import { parseQuery, printable } from './format/query.js';
import { isDamage } from '../../replica/damage-errors.js';

export const JSON_TYPE = 'application/json; charset=utf-8';
const PROBLEM_TYPE = 'application/problem+json; charset=utf-8';
const CHALLENGE = ['www-authenticate', 'Basic realm="kvorum", charset="UTF-8", Bearer'];
/** The challenge for the web page, which has its own login form: Basic would open the browser's dialog over it. */
const PAGE_CHALLENGE = ['www-authenticate', 'Bearer'];

/**
 * One request and its response. The response is written directly to the socket: Fastify routes requests and reads
 * bodies, but its reply pipeline would cost more than the rest of a read.
 */
export class Exchange {
  readonly request: FastifyRequest;
  readonly operation: string;
  readonly router: Router;
  readonly #context: ServerContext;
  readonly #reply: FastifyReply;
  readonly #startMs = performance.now();
  #holdsHeap = false;
  /** The client's session. Null before `openSession`. */
  session: SessionScope | null = null;
  /** Replaces the problem document with another JSON format for errors, as `/kvs` needs. */
  errorDocument: ((shown: KvorumError) => string) | null = null;
  /** The administrative action that the audit log records, whatever its result. Null for other requests. */
  audited: AuditedAction | null = null;
  /** True for a read-only request, which can still be refused when its response is ready. */
  onlyReads = false;
  /**
   * Throws if the client has lost the right to its request. Handlers call it after a wait, before they change anything.
   */
  checkRights: () => void = () => undefined;
  /** The acknowledgements of a finished write that named a consistency level. */
  acknowledged: Acknowledged | null = null;
  /** Null unless the load is being sampled. */
  trace: LoadTrace | null;
  #query: ReadonlyMap<string, string> | undefined;
  #answered = false;

  constructor(context: ServerContext, request: FastifyRequest, reply: FastifyReply, operation: string) {
    this.#context = context;
    this.#reply = reply;
    this.request = request;
    this.router = context.router;
    this.operation = operation;
    this.trace = this.router.load.isOn ? new LoadTrace(this.router.load) : null;
    pinHiddenClass(this);
  }

  /** True while the replica shuts down, when long-running responses are abandoned. */
  get isDraining(): boolean {
    return this.#context.draining;
  }

  get access(): AccessControl {
    return this.#context.access;
  }

  /** The authenticated client, or the anonymous principal. */
  get principal(): Principal {
    return this.request.principal ?? this.#context.access.anonymous;
  }

  /** As `WriteWaiter.author`. The address has no port, since a client pools its connections. */
  get author(): Author | undefined {
    if (!this.router.isArchived) return undefined;
    const { remoteAddress = '' } = this.request.raw.socket;
    return authorOf(this.principal.user, this.header(CLIENT_NAME_HEADER) ?? '', unmapped(remoteAddress));
  }

  /** The path and query as the client wrote them. */
  get url(): string {
    return this.request.originalUrl;
  }

  get query(): ReadonlyMap<string, string> {
    return (this.#query ??= parseQuery(this.url));
  }

  /** The request body; null if there is none. */
  get body(): Buffer | null {
    return this.request.body instanceof Buffer ? this.request.body : null;
  }

  /** The session token that the client sent; null for a new session. */
  get sessionHeader(): string | null {
    const header = this.header('x-kvorum-session');
    return header === undefined || header === '' ? null : header;
  }

  header(name: string): string | undefined {
    const value = this.request.headers[name];
    return Array.isArray(value) ? value.join(', ') : value;
  }

  /** Returns a path parameter, percent-decoded into a byte string. */
  parameter(name: 'key' | 'keyspace' | 'command' | 'id'): string | undefined {
    const raw = (this.request.params as Readonly<Record<string, string | undefined>>)[name];
    if (raw === undefined) return undefined;
    const decoded = percentDecode(raw);
    if (decoded === null) throw new KvorumError('bad_request', 'The path holds a % without two hex digits after it');
    return decoded;
  }

  /** Returns the keyspace in the path, or the default one. Throws unknown_keyspace. */
  keyspace(): Keyspace {
    const name = this.parameter('keyspace');
    return name === undefined ? this.router.defaultKeyspace : known(keyspaceOrDatabase(this.router, name), name);
  }

  /** Looks up a keyspace by name, or one partition by `<keyspace>/<partition>`. */
  keyspaceNamed(name: string): Keyspace {
    const { keyspaces } = this.router;
    const partition = keyspaces
      .flatMap(({ partitions }) => partitions?.groups ?? [])
      .find((group) => group.name === name);
    return known(this.router.keyspace(name) ?? partition, name);
  }

  /** Starts the session whose token the response will carry. Throws session_token_invalid. */
  openSession(given: string | null): void {
    this.session = new SessionScope(this.router.sessions, given);
  }

  /** Extends the socket's idle timeout for a slow request. */
  extendTimeout(milliseconds: number): void {
    const { socket } = this.request.raw;
    if (socket instanceof Socket) socket.setTimeout(milliseconds); // Node.js restores the server's timeout after the response.
  }

  /**
   * Runs a callback from the replica's event loop. An exception becomes the response and never reaches the loop. A read
   * that has waited is served only if the client still has the right to it.
   */
  run(handle: () => void): void {
    this.#run(handle, false);
  }

  /** Like `run`, for `ReadWaiter.onReadable`. Damage is thrown, so that routing repeats the read at another replica. */
  runRead(handle: () => void): void {
    this.#run(handle, true);
  }

  #run(handle: () => void, throwsDamage: boolean): void {
    try {
      if (this.onlyReads) this.checkRights();
      // Thousands of pipelined or batch reads can arrive in one turn, so the budget is checked before a response is
      // built.
      const mayBeLarge = this.onlyReads && (this.body !== null || this.#reply.raw.socket === null);
      if (mayBeLarge && this.#refusedOverBudget()) return;
      if (this.trace === null) handle();
      else this.trace.run(handle);
    } catch (error) {
      if (throwsDamage && isDamage(error)) throw error;
      this.fail(toKvorumError(error));
    }
  }

  /** Answers a read with `busy` if its client has used up its buffer budget. Returns true if it did. */
  #refusedOverBudget(): boolean {
    const { buffers } = this.#context;
    const refusal = buffers.heldBytes === 0 ? null : buffers.refusalOf(this.#holder);
    if (refusal !== null) this.fail(refusal);
    return refusal !== null;
  }

  /** The memory and per-turn budgets for a streamed response to this client. */
  get budgets(): StreamBudgets {
    return { buffers: this.#context.buffers, holder: this.#holder, turn: this.#context.turn };
  }

  /** Throws `busy` during CLIENT PAUSE. A request that another replica has admitted goes on: the pause waits for it there. */
  checkPause(needs: 'read' | 'write', writes: () => boolean): void {
    if (!(this.request.raw instanceof PeerMessage)) this.#context.pause.admit(this, needs, writes);
  }

  /** Calls `listener` once the response has ended, or the client has gone. */
  onClose(listener: () => void): void {
    this.#reply.raw.once('close', listener);
  }

  /** Charges heap to the client until the response ends, once per request. Throws `busy` if its share is used up. */
  holdHeap(bytes: number): void {
    const { heap } = this.#context;
    if (this.#holdsHeap) return;
    if (heap.refusalOf(this.#holder) !== null) {
      throw new KvorumError(
        'busy',
        'Too many watches and reads of several partitions are open for the heap of this replica',
      );
    }
    this.#holdsHeap = true;
    heap.holdFor(this.#reply.raw, this.#holder, bytes + excessBytesOf(this.request.raw));
  }

  get #holder(): string {
    return holderOf(this.principal, this.request.raw.socket);
  }

  /** Sends a JSON response. A string or Buffer is sent as it is; any other body is serialized. */
  json(status: number, body: unknown, headers: readonly string[] = []): void {
    this.send(
      status,
      JSON_TYPE,
      typeof body === 'string' || Buffer.isBuffer(body) ? body : JSON.stringify(body),
      headers,
    );
  }

  /** Responds with the result of a promise as JSON, or with its error. */
  jsonLater(work: Promise<unknown>): void {
    this.later(work, (body) => this.json(200, body));
  }

  later<Result>(work: Promise<Result>, answer: (result: Result) => void): void {
    work.then(
      (result) => this.run(() => answer(result)),
      (error: unknown) => this.fail(toKvorumError(error)),
    );
  }

  /** Sends a response. `headers` alternates between names and values. */
  send(status: number, contentType: string | null, body: string | Buffer, headers: readonly string[] = []): void {
    if (body.length > UNCOUNTED_BYTES && this.onlyReads && this.#refusedOverBudget()) return;
    this.#write(status, contentType, body, headers);
    this.#account('ok');
    this.#audit(status < 400 ? 'ok' : `status ${status}`);
  }

  /** Responds to a forwarded HEAD request, of whose body only the length is known. */
  sendHead(status: number, contentType: string | null, length: string, headers: readonly string[]): void {
    this.#write(status, contentType, '', headers, length);
    this.#account('ok');
  }

  /** Responds with an error. `status` overrides the HTTP status from the error catalogue. */
  fail(error: KvorumError, headers: readonly string[] = [], status: number = error.spec.http): void {
    const { retry } = error.spec;
    const known = isKvorumError(error) && error.code !== 'internal';
    if (!known) this.#report(error);
    const shown = known ? error : new KvorumError('internal');
    const after = retry === 'after' ? ['retry-after', String(secondsToWait(error))] : [];
    const type = this.errorDocument === null ? PROBLEM_TYPE : JSON_TYPE;
    const document = this.errorDocument?.(shown) ?? problemDocument(shown, this.request.id, status);
    const challenge = this.header('x-requested-with') === 'kvorum-ui' ? PAGE_CHALLENGE : CHALLENGE;
    this.#write(status, type, document, [...after, ...(status === 401 ? challenge : []), ...headers]);
    this.router.countRefused('http', error.code);
    this.#audit(error.code);
    // Metrics count a missing key as a successful request.
    this.#account(error.code === 'key_not_found' ? 'ok' : retry === 'outcome-unknown' ? 'unknown' : 'rejected');
  }

  /** Logs an internal error under the request id; its details never reach the client (rule F9). */
  #report(error: KvorumError): void {
    const cause = isError(error.cause) ? error.cause.stack : undefined;
    this.#context.logger.error('request_failed', {
      request: this.request.id,
      operation: this.operation,
      detail: error.message,
      stack: cause ?? error.stack,
    });
  }

  #account(outcome: 'ok' | 'rejected' | 'unknown'): void {
    this.router.observeRequest('http', this.operation, outcome, performance.now() - this.#startMs);
  }

  /** Returns the function that audits a flush by this client. Call this early: a closed socket has no address. */
  flushAuditor(): (flush: Pick<Flush, 'action' | 'details' | 'keyspace' | 'result' | 'written'>) => void {
    const { token, user } = this.principal;
    const from = this.request.raw.socket.remoteAddress ?? '';
    return (flush) => this.#context.flushAudit.record({ ...flush, user, token, host: from, from });
  }

  #audit(result: string): void {
    if (this.audited === null) return;
    const { action, details } = this.audited;
    const { principal, request } = this;
    const { token, user } = principal;
    const who = { user, ...(token !== null && { token }), from: request.raw.socket.remoteAddress };
    const path = withoutTokens(this.url.split('?', 1)[0] ?? '').slice(0, 200);
    const { logger, chunkedLogger } = this.#context;
    const written = CHUNKED_ACTIONS.has(action) ? chunkedLogger : logger;
    written.warn('audit', { action, ...who, path, details, result, request: request.id });
  }

  #countBytes(quota: Quota, answered: number): void {
    const name = accountOf(this.principal, this.request.raw, this.operation);
    if (name !== null) quota.transferred(name, answered + (this.body?.length ?? 0), performance.now());
  }

  #tellSession(session: SessionScope, head: string[]): void {
    head.push('x-kvorum-session', session.header());
    const { dropped } = session;
    if (dropped.length === 0) return;
    head.push('x-kvorum-session-dropped', dropped.join(', '));
    this.router.countSessionDropped();
  }

  /**
   * Starts a streamed response, which the caller writes. Returns null if the client has gone or sent HEAD. The stream
   * counts against the client's byte rate, and is cut off when the client loses its rights. For an open-ended stream,
   * `end` is called in that case instead, and when the server drains; near the connection limit it is refused.
   */
  stream(contentType: string, end?: (reason: KvorumError) => void): ServerResponse | null {
    const refusal = end !== undefined && this.request.raw.socket instanceof Socket ? this.#context.room.refusal : null;
    if (refusal !== null) {
      this.fail(refusal, ['connection', 'close']);
      return null;
    }
    if (this.trace !== null) this.trace.waitsByDesign = true;
    const begun = this.#begin([]);
    if (begun === null) return null;
    const { head, response } = begun;
    // X-Accel-Buffering keeps nginx from buffering the stream.
    response.writeHead(200, [...head, 'content-type', contentType, 'x-accel-buffering', 'no']);
    this.#account('ok');
    this.#audit('ok');
    if (this.request.method === 'HEAD') {
      response.end();
      return null;
    }
    this.#keep(response, end);
    const { quota } = this.#context;
    const client = (): string | null => accountOf(this.principal, this.request.raw, this.operation);
    if (quota !== null) throttleStream(response, quota, client);
    return response;
  }

  /** Ends a stream when the server drains or the user loses the right to it. */
  #keep(response: ServerResponse, end: ((reason: KvorumError) => void) | undefined): void {
    const { access, streams } = this.#context;
    const stopWatching = access.watch(() => {
      try {
        this.checkRights();
      } catch (error) {
        if (end === undefined) response.destroy();
        else end(toKvorumError(error));
      }
    });
    if (end !== undefined) streams.add(end);
    response.once('close', () => {
      if (end !== undefined) streams.delete(end);
      stopWatching();
    });
  }

  /** Takes over the response and returns its common headers. Null if it was sent already, or the client has gone. */
  #begin(
    headers: readonly string[],
    bodyBytes = 0,
    status = 200,
  ): { readonly head: string[]; readonly response: ServerResponse } | null {
    if (this.#answered) return null;
    this.#answered = true;
    this.#reply.hijack();
    const { body, operation, principal, request, trace } = this;
    const isForwarded = request.raw instanceof PeerMessage;
    if (trace !== null && !isForwarded)
      trace.count(
        request.raw,
        principal.user,
        operation,
        this.url.length + (body?.length ?? 0) + bodyBytes,
        status >= 500,
      );
    const response = this.#reply.raw;
    if (response.destroyed || response.headersSent) return null;
    const { socket } = this.request.raw;
    if (this.principal.isNobody && !this.#context.anonymousLimiter.mayAnswer(socket)) {
      socket.destroy();
      return null;
    }
    const head = [
      'x-request-id',
      this.request.id,
      'x-kvorum-served-by',
      this.router.self,
      'x-content-type-options',
      'nosniff',
      'cache-control',
      'no-store',
      ...headers,
    ];
    if (trace !== null && isForwarded) head.push(EXECUTED_HEADER, trace.timeMs.toFixed(3));
    if (this.session !== null) this.#tellSession(this.session, head);
    return { head, response };
  }

  /**
   * Moves a large body off the heap and charges it to the buffer budget until it is sent. Returns null after
   * disconnecting a client that has overrun the budget.
   */
  #hold(response: ServerResponse, content: string | Buffer): Buffer | null {
    const { buffers } = this.#context;
    if (buffers.isOverrun(this.#holder)) {
      this.request.raw.socket.destroy();
      return null;
    }
    const bytes = typeof content === 'string' ? Buffer.from(content) : content;
    buffers.holdFor(response, this.#holder, bytes.length);
    return bytes;
  }

  #write(
    status: number,
    contentType: string | null,
    content: string | Buffer,
    headers: readonly string[],
    length = String(Buffer.byteLength(content)),
  ): void {
    const begun = this.#begin(headers, Number(length), status);
    if (begun === null) return;
    const { head, response } = begun;
    const body = content.length > UNCOUNTED_BYTES ? this.#hold(response, content) : content;
    if (body === null) return;
    const { quota } = this.#context;
    if (quota !== null) this.#countBytes(quota, Number(length));
    if (contentType !== null) head.push('content-type', contentType);
    if (status !== 304) head.push('content-length', length);
    const unread = isArriving(this.request.raw);
    // A load balancer chooses another replica only for a new connection.
    const isLeaving = this.#context.draining || this.router.departure.includes(this.router.self);
    if (isLeaving || unread) head.push('connection', 'close');
    // A response with an ETag is not compressed, since the tag names its bytes; nor is a refusal, which should leave at
    // once.
    const mayShrink = status === 200 && !unread && this.request.method !== 'HEAD' && !head.includes('etag');
    if (mayShrink && wantsGzip(this.header('accept-encoding'), Number(length)) && !head.includes('content-encoding'))
      return endCompressed(response, head, body);
    response.writeHead(status, head);
    if (unread) endRefused(this.request.raw, response, body);
    else response.end(status === 304 ? undefined : body);
  }
}

/** Sends a gzipped 200 response. `head` holds the headers of the uncompressed one. */
function endCompressed(response: ServerResponse, head: string[], body: string | Buffer): void {
  compressed(body, (bytes) => {
    if (response.destroyed) return;
    if (bytes !== null) {
      head[head.lastIndexOf('content-length') + 1] = String(bytes.length);
      head.push('content-encoding', 'gzip', 'vary', 'accept-encoding');
    }
    response.writeHead(200, head);
    response.end(bytes ?? body);
  });
}

function known(keyspace: Keyspace | undefined, name: string): Keyspace {
  if (keyspace !== undefined) return keyspace;
  throw new KvorumError('unknown_keyspace', `There is no keyspace ${printable(name)}`);
}
