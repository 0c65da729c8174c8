import { Buffer } from 'node:buffer';
import { setMaxListeners } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { CLIENT_NAME_HEADER } from '../base/author.js';
import { KvorumError } from '../base/errors/error.js';
import { performance, sleep } from '../base/timers.js';
import type { Body } from './answers.js';
import type { Bytes } from './bytes.js';
import { Discovery } from './discovery.js';
import { Endpoint, Endpoints } from './endpoints.js';
import { CallError, SILENCE_MS, type Answer, type Call, type StreamAnswer, type TlsOptions } from './http.js';
import type { CallOptions } from './options.js';
import { parseObject, refusalOf, withoutAnswer, type Failure } from './problems.js';
import { RetryPolicy, type RetryRules } from './retry-policy.js';
import type { SessionTokens } from './session-tokens.js';
import type { StreamLimits, WatchRequest, WatchTransport } from './watch-transport.js';
import { CallSlots, type Session, type WriterId } from './call-slots.js';

/** The maximum number of concurrent calls, and of those of each lane, each with its own client id. */
const CONCURRENT_MAX = 256;
/** With failover, the first attempt gets a fifth of the call's timeout, but at least this. Later attempts get more. */
const ATTEMPT_MS = 500;
const ATTEMPTS_SHARE = 5;
/** The connect timeout. A host that is down does not refuse connections; it stays silent. */
const CONNECT_MS = 1500;
/** The least silence after which all watches leave a replica. A pause of its garbage collector is shorter. */
const PING_MS = 2000;
/** While no replica can be reached, each waiter or release that backs off adds this to the backoff of the next, up to a limit. */
const CROWD_MS = 10;
const CROWD_MS_MAX = 2000;

const SYSTEM_TIME: WatchTransport['time'] = { nowMs: () => performance.now(), sleep };

/**
 * The calls of leases have lanes, each with slots of its own: `queue` for creating a lease and for a waiter's reads. So no
 * backlog of other calls, of waiters or of releases delays a renewal.
 */
export type Lane = 'queue' | 'release' | 'renewal';
/** The call option that names a lane. It is a symbol, which users cannot give and `checkOptions` passes. */
export const LANE = Symbol('lane');
/** The call option for X-Kvorum-History. */
export const HISTORY = Symbol('history');
type LanedOptions = CallOptions & { readonly [LANE]?: Lane; readonly [HISTORY]?: string | undefined };

export interface ClusterRequest {
  /**
   * The retry class. `read` may be retried on any replica, and `write` with the same (client_id, seq). `change`, an
   * admin operation, is sent once, to the first replica that accepts the connection. `here` is sent once, to the first
   * configured replica.
   */
  readonly kind: 'read' | 'write' | 'change' | 'here';
  readonly method: Call['method'];
  readonly path: string;
  readonly body?: Body;
  /** A binary body, as an alternative to `body`. */
  readonly bytes?: Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
  /** The keys of the request, which select the session tokens to send. If absent, those of all partitions are sent. */
  readonly keys?: readonly Bytes[];
  /** Whether to prefer the leader, to which other replicas would only forward the request. */
  readonly forLeader?: boolean;
  /** Whether the caller supplied (client_id, seq) in the body. */
  readonly isNamed?: boolean;
  /** Set for a write that the server cannot deduplicate, which is retried like those of leaderless keyspaces. */
  readonly isUnnamed?: boolean;
  /** Set for a write that must not take effect twice, and so is sent again only if the server deduplicates it. */
  readonly isOnce?: boolean;
}

export interface RequestsOptions {
  readonly nodes: readonly string[];
  /** Whether the other replicas of the cluster may be asked as well. */
  readonly failover: boolean;
  readonly keyspace: string | undefined;
  readonly timeoutMs: number;
  readonly retryWrites: boolean;
  readonly tls: TlsOptions | undefined;
  readonly tokens: SessionTokens | null;
  /** The Authorization header, or null. */
  readonly authorization: string | null;
  readonly name?: string | undefined;
}

/** The state of a call in progress. */
interface PendingCall {
  readonly request: ClusterRequest;
  readonly retries: RetryPolicy;
  readonly untilMs: number;
  readonly totalMs: number;
  readonly attemptMs: number;
  readonly signal: AbortSignal | undefined;
  readonly lane: Lane | undefined;
  readonly history: string | undefined;
  readonly closings: number;
  /** The endpoints tried since the last backoff. */
  readonly asked: Set<Endpoint>;
  name: Session | null;
}

/** Sends a client's requests, with failover, safe retries and session tokens. */
export class Requests implements WatchTransport<Endpoint> {
  readonly time = SYSTEM_TIME;
  readonly #endpoints: Endpoints;
  /** Member discovery; null for a client bound to one replica. */
  readonly #discovery: Discovery | null;
  readonly #options: RequestsOptions;
  /** The authentication headers. */
  readonly #identity: Readonly<Record<string, string>>;
  readonly #slots = new Map<Lane | undefined, CallSlots>();
  /** Endpoints of the replicas named in `not_leader` errors and in redirects, by address. */
  readonly #named = new Map<string, Endpoint>();
  #leaderless = false;
  #hadContact = false;
  #closings = 0;
  /** The calls of waiters and releases that back off from replicas that cannot be reached. */
  #crowd = 0;
  #closing = newController();

  /** Creates the sender. Throws `usage` for an invalid HTTP address. */
  constructor(options: RequestsOptions) {
    this.#options = options;
    const { authorization, name } = options;
    this.#identity = {
      ...(authorization !== null && { authorization }),
      ...(name !== undefined && { [CLIENT_NAME_HEADER]: name }),
    };
    this.#endpoints = new Endpoints(options.nodes, options.timeoutMs, options.tls);
    this.#discovery = options.failover ? new Discovery(this.#endpoints, options.keyspace, options.authorization) : null;
  }

  /** The first configured address, for error messages. */
  get base(): string {
    return this.#endpoints.first.base;
  }

  /** A signal that is aborted when the client is closed. Later calls get a fresh one. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** Whether a replica has ever answered this client. */
  get hadContact(): boolean {
    return this.#hadContact;
  }

  /** The number of replicas that requests may go to. */
  get replicas(): number {
    return this.#discovery === null ? 1 : this.#endpoints.usable.length;
  }

  /** The endpoints in the order in which a read tries them. */
  readers(forLeader: boolean): readonly [Endpoint, ...Endpoint[]] {
    const first = this.#choose({ kind: 'read', forLeader });
    if (this.#discovery === null) return [first];
    return [first, ...this.#endpoints.usable.toSorted((one, other) => one.avoidUntilMs - other.avoidUntilMs)];
  }

  /** The endpoint at an address that a replica has named. */
  endpointAt(base: string): Endpoint {
    const known = this.#endpoints.usable.find((endpoint) => endpoint.base === base) ?? this.#named.get(base);
    const endpoint = known ?? new Endpoint(base, this.#options.timeoutMs, this.#options.tls);
    if (known === undefined) this.#named.set(base, endpoint);
    return endpoint;
  }

  /** Reports that a stream has failed, so that other replicas are tried first. */
  avoid(endpoint: Endpoint): void {
    endpoint.failed(performance.now());
    this.#discovery?.soon();
  }

  /** Makes one attempt to open an endless stream, with the timeouts of a read. Rejects with a CallError. */
  follow(
    { caller }: Endpoint,
    { headers, isOfLease, path, signal }: WatchRequest,
    { hasOthers, timeouts, totalMs, untilMs }: StreamLimits,
  ): Promise<StreamAnswer> {
    const attemptMs = hasOthers ? Math.max(ATTEMPT_MS, totalMs / ATTEMPTS_SHARE) * 2 ** timeouts : SILENCE_MS;
    const silenceMs = hasOthers ? Math.max(PING_MS, this.#options.timeoutMs / ATTEMPTS_SHARE) : SILENCE_MS;
    const leftMs = Math.max(1, Math.ceil(untilMs - performance.now()));
    const timeoutMs = Math.min(Math.ceil(attemptMs), SILENCE_MS);
    return caller.follow({
      method: 'GET',
      path,
      headers: { ...this.#identity, ...headers },
      body: null,
      signal,
      isOfLease,
      connectMs: CONNECT_MS,
      ...(timeoutMs < leftMs ? { timeoutMs } : { timeoutMs: leftMs, totalMs }),
      silenceMs: Math.min(silenceMs, SILENCE_MS),
    });
  }

  close(): void {
    this.#closings++;
    this.#closing.abort(new KvorumError('cannot_connect', 'The client was closed', { extra: { closed: true } }));
    this.#closing = newController();
    this.#endpoints.close();
    for (const endpoint of this.#named.values()) endpoint.close();
  }

  async call(request: ClusterRequest, options: LanedOptions = {}): Promise<Body> {
    // Many calls may share one signal.
    if (options.signal !== undefined) setMaxListeners(0, options.signal);
    if (request.kind === 'change' || request.kind === 'here') return await this.#repeat(request, null, options);
    const slots = this.#slots.get(options[LANE]) ?? new CallSlots(CONCURRENT_MAX);
    this.#slots.set(options[LANE], slots);
    const writer = await slots.take(options.timeoutMs ?? this.#options.timeoutMs, options.signal);
    try {
      return await this.#repeat(request, writer, options);
    } finally {
      slots.done(writer);
    }
  }

  /** Reads from one replica after another until a response has rank 0. If none has, returns the first of the lowest rank. */
  async readPreferring(path: string, rankOf: (body: Body) => number, options: CallOptions): Promise<Body> {
    const { signal, timeoutMs: totalMs = this.#options.timeoutMs } = options;
    const untilMs = performance.now() + totalMs;
    let best = await this.call({ kind: 'read', method: 'GET', path }, options);
    if (this.#discovery === null || rankOf(best) === 0) return best;
    const headers = { accept: 'application/json', ...this.#identity };
    for (const { caller } of this.#endpoints.usable) {
      const timeoutMs = Math.ceil(Math.min(untilMs - performance.now(), totalMs / ATTEMPTS_SHARE));
      if (timeoutMs <= 0) break;
      const answer = await caller
        .send({ method: 'GET', path, headers, body: null, signal, timeoutMs })
        .catch(() => null);
      signal?.throwIfAborted();
      const body = answer?.status === 200 ? parseObject(answer.body) : null;
      if (body !== null && rankOf(body) < rankOf(best)) best = body;
      if (rankOf(best) === 0) break;
    }
    return best;
  }

  /**
   * Opens a streaming response at the first replica that serves it. Once it has begun, errors go to the reader and
   * nothing is retried.
   */
  async open(
    path: string,
    { signal, timeoutMs = this.#options.timeoutMs }: CallOptions = {},
  ): Promise<IncomingMessage> {
    const request = { kind: 'read', method: 'GET', path } as const;
    const call = { method: 'GET', path, headers: this.#identity, body: null, timeoutMs, signal } as const;
    let failure: KvorumError | null = null;
    for (const endpoint of new Set([this.#choose(request), ...this.#endpoints.usable])) {
      signal?.throwIfAborted();
      const answer = await openAt(endpoint, call, this.#options.tls);
      if (!(answer instanceof KvorumError)) return answer;
      failure ??= answer;
    }
    throw failure ?? new KvorumError('cannot_connect');
  }

  /** Makes one attempt at one replica: a GET, or a POST of `body`. Resolves to the response, or to the address of a redirect. */
  async openOnce(
    { base, caller }: Endpoint,
    path: string,
    { body, ...limits }: Pick<Call, 'signal' | 'timeoutMs'> & { readonly body?: object | undefined },
  ): Promise<IncomingMessage | string> {
    const headers = { ...this.#identity, ...(body && { 'content-type': 'application/json' }) };
    const sent = body === undefined ? null : Buffer.from(JSON.stringify(body));
    const call = { method: sent === null ? 'GET' : 'POST', path, headers, body: sent, connectMs: CONNECT_MS } as const;
    try {
      const { body: response, location, ...head } = await caller.open({ ...call, ...limits });
      if (head.status === 200) return response;
      const bytes = Buffer.concat(await response.toArray().catch(() => []));
      if (head.status === 307 && location !== null && URL.canParse(location)) return new URL(location).origin;
      throw refusalOf(base, false, { ...head, body: bytes }, parseObject(bytes)).error;
    } catch (error) {
      throw error instanceof CallError ? withoutAnswer(base, false, error).error : error;
    }
  }

  async #repeat(request: ClusterRequest, writer: WriterId | null, options: LanedOptions): Promise<Body> {
    const { signal, timeoutMs, [LANE]: lane, [HISTORY]: history } = options;
    const totalMs = timeoutMs ?? this.#options.timeoutMs;
    const untilMs = performance.now() + totalMs;
    const call: PendingCall = {
      request,
      retries: new RetryPolicy(this.#rulesFor(request), untilMs),
      totalMs,
      untilMs,
      attemptMs: Math.max(ATTEMPT_MS, totalMs / ATTEMPTS_SHARE),
      signal,
      lane,
      history,
      closings: this.#closings,
      asked: new Set(),
      name: this.#nameFor(request, writer),
    };
    let named: Endpoint | null = null;
    for (let mayBeNamed = true; ;) {
      signal?.throwIfAborted();
      const endpoint: Endpoint = named ?? this.#choose(request);
      const attempt = this.#attempt(call, endpoint);
      const outcome = await (request.kind === 'write' ? (this.#discovery?.watch(attempt) ?? attempt) : attempt);
      if ('body' in outcome) return outcome.body;
      signal?.throwIfAborted();
      if (this.#renamed(call, writer, outcome)) continue;
      named = mayBeNamed ? this.#namedLeader(endpoint, outcome) : null;
      if (named !== null) mayBeNamed = false;
      else await this.#pause(call, endpoint, outcome);
    }
  }

  #choose({ forLeader = false, kind }: Pick<ClusterRequest, 'forLeader' | 'kind'>): Endpoint {
    if (kind === 'here' || this.#discovery === null) return this.#endpoints.first;
    this.#discovery.look(performance.now());
    return this.#endpoints.choose(forLeader);
  }

  #rulesFor({ isNamed = false, isOnce = false, isUnnamed = false, kind }: ClusterRequest): RetryRules {
    const { failover, retryWrites } = this.#options;
    if (kind === 'read') return { failover, isRead: true, repeats: 'always' };
    if (kind !== 'write')
      return { failover: failover && kind === 'change' && 'to-connect', isRead: false, repeats: 'never' };
    if (!retryWrites && !isNamed) return { failover, isRead: false, repeats: 'never' };
    if (!isUnnamed && !this.#isLeaderless) return { failover, isRead: false, repeats: 'always' };
    return { failover, isRead: false, repeats: isOnce ? 'never' : 'when-broken' };
  }

  get #isLeaderless(): boolean {
    return this.#leaderless || this.#discovery?.isLeaderless === true;
  }

  #nameFor({ isNamed = false, isUnnamed = false, kind }: ClusterRequest, writer: WriterId | null): Session | null {
    if (kind !== 'write' || isNamed || isUnnamed || !this.#options.retryWrites || this.#isLeaderless) return null;
    return writer?.next() ?? null;
  }

  /** Prepares a retry with a new client id, or without one, if the write was refused only for its client id. */
  #renamed(call: PendingCall, writer: WriterId | null, { error }: Failure): boolean {
    if (call.name === null || writer === null) return false;
    if (error.code === 'session_evicted' && !call.retries.isUnsettled) {
      writer.renew();
      call.name = writer.next();
      return true;
    }
    // Only leaderless keyspaces send this code with `ordered_keyspaces`. They refuse every client id, so earlier
    // unanswered attempts were not applied either.
    if (error.code !== 'unsupported_by_engine' || !Array.isArray(error.extra?.['ordered_keyspaces'])) return false;
    this.#leaderless = true;
    call.name = null;
    call.retries.rules = this.#rulesFor(call.request);
    return true;
  }

  /** The endpoint of the leader named in a `not_leader` error. The request had no effect, so it can be resent there. */
  #namedLeader(from: Endpoint, { error }: Failure): Endpoint | null {
    const base = error.code === 'not_leader' ? error.extra?.['leader_http'] : null;
    if (typeof base !== 'string' || base === from.base) return null;
    return this.endpointAt(base);
  }

  /** Backs off before the next attempt, or throws the call's final error. */
  async #pause(call: PendingCall, endpoint: Endpoint, failure: Failure): Promise<void> {
    const { asked, closings, retries, signal } = call;
    const nowMs = performance.now();
    if (failure.noAnswer || failure.error.spec.retry === 'elsewhere') endpoint.failed(nowMs);
    this.#discovery?.soon();
    asked.add(endpoint);
    const { usable } = this.#endpoints;
    const context = {
      hasOthers: this.#discovery !== null && usable.some((one) => !asked.has(one)),
      hadContact: this.#hadContact,
      isClosed: closings !== this.#closings,
    };
    const pauseMs = retries.pauseAfter(failure, context, nowMs);
    if (pauseMs <= 0) return;
    asked.clear();
    // Hundreds of waiters would otherwise keep a core busy with refused connections.
    const isInCrowd = (call.lane === 'queue' || call.lane === 'release') && !failure.wasSent;
    const crowdMs = isInCrowd ? Math.min(this.#crowd++ * CROWD_MS, CROWD_MS_MAX, (call.untilMs - nowMs) / 2) : 0;
    await sleep(Math.max(pauseMs, crowdMs), signal).catch(() => undefined);
    if (isInCrowd) this.#crowd--;
    signal?.throwIfAborted();
    retries.resume(failure, performance.now());
  }

  /** The timeouts of one attempt: less than the remaining time if another replica could respond sooner. */
  #limits({
    attemptMs,
    retries,
    request,
    totalMs,
    untilMs,
  }: PendingCall): Pick<Call, 'timeoutMs' | 'totalMs' | 'connectMs'> {
    const leftMs = Math.max(1, Math.ceil(untilMs - performance.now()));
    if (this.#discovery === null || request.kind === 'here' || this.#endpoints.usable.length < 2) {
      return { timeoutMs: leftMs, totalMs };
    }
    const connectMs = Math.min(CONNECT_MS, leftMs);
    const timeoutMs = Math.ceil(attemptMs * 2 ** retries.attempts);
    if (retries.rules.repeats === 'always' && timeoutMs < leftMs) return { timeoutMs, connectMs };
    return { timeoutMs: leftMs, totalMs, connectMs };
  }

  async #attempt(call: PendingCall, endpoint: Endpoint): Promise<{ readonly body: Body } | Failure> {
    const { history, name, request, signal } = call;
    const { body = {}, bytes, headers, kind, method, path } = request;
    const { base, caller } = endpoint;
    const { tokens } = this.#options;
    const sent = tokens?.forRequest(request.keys);
    const hasBody = Object.keys(body).length > 0;
    let answer: Answer;
    try {
      answer = await caller.send({
        method,
        path,
        headers: {
          accept: 'application/json',
          ...headers,
          ...this.#identity,
          ...(name !== null && { 'x-kvorum-client-id': name.clientId, 'x-kvorum-seq': String(name.seq) }),
          ...sent?.headers,
          ...(history !== undefined && { 'x-kvorum-history': history }),
          ...(hasBody && { 'content-type': 'application/json' }),
          ...(bytes && { 'content-type': 'application/octet-stream' }),
        },
        body: bytes ? asBuffer(bytes) : hasBody ? Buffer.from(JSON.stringify(body)) : null,
        signal,
        isOfLease: call.lane !== undefined,
        ...this.#limits(call),
      });
    } catch (error) {
      if (error instanceof CallError) return withoutAnswer(base, kind !== 'read', error);
      throw error;
    }
    const document = parseObject(answer.body);
    const failure =
      document !== null && answer.status >= 200 && answer.status < 300
        ? null
        : refusalOf(base, kind !== 'read', answer, document);
    if (sent !== undefined) tokens?.received(sent, answer, failure?.error.extra);
    if (failure?.noAnswer !== true) {
      this.#hadContact = true;
      endpoint.succeeded(answer.servedBy);
    }
    return failure ?? { body: document ?? {} };
  }
}

/** An AbortController without a listener limit, since any number of watches and locks subscribe to it. */
function newController(): AbortController {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  return controller;
}

function asBuffer({ buffer, byteLength, byteOffset }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}

/** Follows one redirect, to the replica that holds what was asked for. */
async function openAt(
  { base, caller }: Endpoint,
  call: Call,
  tls: TlsOptions | undefined,
  mayFollow = true,
): Promise<IncomingMessage | KvorumError> {
  try {
    const { body, location, ...head } = await caller.open(call);
    if (head.status === 200) return body;
    const bytes = Buffer.concat(await body.toArray());
    const other = head.status === 307 && mayFollow && location !== null ? new URL(location).origin : null;
    if (other !== null) return await openAt(new Endpoint(other, call.timeoutMs ?? 0, tls), call, tls, false);
    return refusalOf(base, false, { ...head, body: bytes }, parseObject(bytes)).error;
  } catch (error) {
    if (error instanceof CallError) return withoutAnswer(base, false, error).error;
    throw error;
  }
}
