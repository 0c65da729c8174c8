import { Buffer } from 'node:buffer';
import { setMaxListeners } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { KvorumError } from '../base/errors/error.js';
import type { Body } from './answers.js';
import type { Bytes } from './bytes.js';
import { Discovery } from './discovery.js';
import { Endpoint, Endpoints } from './endpoints.js';
import { CallError, type Answer, type Call, type TlsOptions } from './http.js';
import type { CallOptions } from './options.js';
import { parseObject, refusalOf, withoutAnswer, type Failure } from './problems.js';
import { Repetition, type RepetitionRules } from './repetition.js';
import type { SessionTokens } from './session-tokens.js';
import { Turns, type Session, type WriterName } from './turns.js';

/** Calls at the same time; each has a connection. */
const CONCURRENT_MAX = 256;
/** An attempt may take a fifth of the call's time where another replica can be asked, but at least this; later ones take longer. */
const ATTEMPT_MS = 500;
const ATTEMPTS_SHARE = 5;
/** A host that is off does not refuse a connection: there is no answer at all. */
const CONNECT_MS = 1500;

export interface Request {
  /**
   * `read`: may be asked of any replica, and again. `write`: may be sent again under the same (client_id, seq). `change`: what
   * an operator changes; it is sent once, to the first replica that takes the connection. `here`: the same, but meant for the
   * replica that was given first.
   */
  readonly kind: 'read' | 'write' | 'change' | 'here';
  readonly method: Call['method'];
  readonly path: string;
  readonly body?: Body;
  /** Instead of `body`. */
  readonly bytes?: Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
  /** All keys that it concerns: it carries the session of their partitions. Absent: of all partitions. */
  readonly keys?: readonly Bytes[];
  /** Others would only pass it on to the leader. */
  readonly forLeader?: boolean;
  /** The caller has chosen (client_id, seq); they are in the body. */
  readonly isNamed?: boolean;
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
  /** The header of this name; null: none. */
  readonly authorization: string | null;
}

/** One call on its way. */
interface Underway {
  readonly request: Request;
  readonly repetition: Repetition;
  readonly untilMs: number;
  readonly attemptMs: number;
  readonly signal: AbortSignal | undefined;
  readonly closings: number;
  /** Asked since the last pause. */
  readonly asked: Set<Endpoint>;
  name: Session | null;
}

/** An answer that has begun. */
export interface OpenStream {
  readonly response: IncomingMessage;
  /** The connection broke, or the replica cannot go on: others are asked first. */
  broken(): void;
}

/** Sends requests: each as often as it takes, and as is safe. */
export class Requests {
  readonly #endpoints: Endpoints;
  /** Null: with one replica, nothing is learned about the others. */
  readonly #discovery: Discovery | null;
  readonly #options: RequestsOptions;
  /** The header that says who the client is. */
  readonly #identity: Readonly<Record<string, string>>;
  readonly #turns = new Turns(CONCURRENT_MAX);
  /** Leaders that a replica has named; null: asked directly. */
  readonly #named = new Map<string, Endpoint>();
  #leaderless = false;
  #hadContact = false;
  #closings = 0;
  #closing = newController();

  /** Throws `usage` for what is no http address. */
  constructor(options: RequestsOptions) {
    this.#options = options;
    const { authorization } = options;
    this.#identity = authorization === null ? {} : { authorization };
    this.#endpoints = new Endpoints(options.nodes, options.timeoutMs, options.tls);
    this.#discovery = options.failover ? new Discovery(this.#endpoints, options.keyspace, options.authorization) : null;
  }

  /** For messages. */
  get base(): string {
    return this.#endpoints.first.base;
  }

  /** Aborted when the client is closed. Calls after that are those of another signal. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** Whether a replica has ever answered this client. */
  get hadContact(): boolean {
    return this.#hadContact;
  }

  /** How many replicas may be asked. */
  get replicas(): number {
    return this.#discovery === null ? 1 : this.#endpoints.usable.length;
  }

  /**
   * Begins to read an answer without an end, at the replica that is in use, which says something at least every `timeoutMs`. There is
   * one attempt; after a failure it is another replica's turn.
   */
  async follow(
    path: string,
    headers: Call['headers'],
    { signal, timeoutMs }: Required<CallOptions>,
  ): Promise<OpenStream> {
    const endpoint = this.#choose({ kind: 'read', method: 'GET', path });
    const broken = (): void => {
      endpoint.failed(performance.now());
      this.#discovery?.soon();
    };
    const call = {
      method: 'GET',
      path,
      headers: { ...this.#identity, ...headers },
      body: null,
      connectMs: CONNECT_MS,
      signal,
      timeoutMs,
    } as const;
    const answer = await openAt(endpoint, call, this.#options.tls);
    if (!(answer instanceof KvorumError)) {
      endpoint.succeeded(null);
      return { response: answer, broken };
    }
    if (answer.spec.retry !== 'never') broken();
    throw answer;
  }

  close(): void {
    this.#closings++;
    this.#closing.abort(new KvorumError('cannot_connect', 'The client was closed'));
    this.#closing = newController();
    this.#endpoints.close();
    for (const { caller } of this.#named.values()) caller.close();
  }

  async call(request: Request, options: CallOptions = {}): Promise<Body> {
    // One signal for many calls is no leak.
    if (options.signal !== undefined) setMaxListeners(0, options.signal);
    if (request.kind === 'change' || request.kind === 'here') return await this.#repeat(request, null, options);
    const writer = await this.#turns.take(options.timeoutMs ?? this.#options.timeoutMs, options.signal);
    try {
      return await this.#repeat(request, writer, options);
    } finally {
      this.#turns.done(writer);
    }
  }

  /**
   * Begins to read an answer of any length, from the first replica that gives it. Once it has begun nothing is repeated: its reader
   * sees what breaks.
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

  async #repeat(request: Request, writer: WriterName | null, { signal, timeoutMs }: CallOptions): Promise<Body> {
    const takesMs = timeoutMs ?? this.#options.timeoutMs;
    const untilMs = performance.now() + takesMs;
    const call: Underway = {
      request,
      repetition: new Repetition(this.#rulesFor(request), untilMs),
      untilMs,
      attemptMs: Math.max(ATTEMPT_MS, takesMs / ATTEMPTS_SHARE),
      signal,
      closings: this.#closings,
      asked: new Set(),
      name: this.#nameFor(request, writer),
    };
    let named: Endpoint | null = null;
    for (let mayBeNamed = true; ;) {
      signal?.throwIfAborted();
      const endpoint: Endpoint = named ?? this.#choose(request);
      const outcome = await this.#attempt(call, endpoint);
      if ('body' in outcome) return outcome.body;
      signal?.throwIfAborted();
      if (this.#renamed(call, writer, outcome)) continue;
      named = mayBeNamed ? this.#namedLeader(endpoint, outcome) : null;
      if (named !== null) mayBeNamed = false;
      else await this.#pause(call, endpoint, outcome);
    }
  }

  #choose({ forLeader = false, kind }: Request): Endpoint {
    if (kind === 'here' || this.#discovery === null) return this.#endpoints.first;
    this.#discovery.look(performance.now());
    return this.#endpoints.choose(forLeader);
  }

  #rulesFor({ isNamed = false, kind }: Request): RepetitionRules {
    const { failover, retryWrites } = this.#options;
    if (kind === 'read') return { failover, isRead: true, repeats: 'always' };
    if (kind !== 'write')
      return { failover: failover && kind === 'change' && 'to-connect', isRead: false, repeats: 'never' };
    const repeats = !retryWrites && !isNamed ? 'never' : this.#isLeaderless ? 'when-broken' : 'always';
    return { failover, isRead: false, repeats };
  }

  get #isLeaderless(): boolean {
    return this.#leaderless || this.#discovery?.isLeaderless === true;
  }

  #nameFor({ isNamed = false, kind }: Request, writer: WriterName | null): Session | null {
    if (kind !== 'write' || isNamed || !this.#options.retryWrites || this.#isLeaderless) return null;
    return writer?.next() ?? null;
  }

  /** The write was refused for its name alone, and goes out again with another one, or without. */
  #renamed(call: Underway, writer: WriterName | null, { error }: Failure): boolean {
    if (call.name === null || writer === null) return false;
    if (error.code === 'session_evicted' && !call.repetition.isUnsettled) {
      writer.renew();
      call.name = writer.next();
      return true;
    }
    // Keyspaces with an order refuse other things by this code, and name no others that have one. Those without one refuse every name: what was sent
    // before, and not answered, was not written either.
    if (error.code !== 'unsupported_by_engine' || !Array.isArray(error.extra?.['ordered_keyspaces'])) return false;
    this.#leaderless = true;
    call.name = null;
    call.repetition.rules = this.#rulesFor(call.request);
    return true;
  }

  /** A replica that does not lead, and does not pass the request on, has done nothing: the leader that it names may. */
  #namedLeader(from: Endpoint, { error }: Failure): Endpoint | null {
    const base = error.code === 'not_leader' ? error.extra?.['leader_http'] : null;
    if (typeof base !== 'string' || base === from.base) return null;
    const named = this.#named.get(base) ?? new Endpoint(base, this.#options.timeoutMs, this.#options.tls);
    this.#named.set(base, named);
    return named;
  }

  /** Throws the error of the call when there is no further attempt. */
  async #pause(call: Underway, endpoint: Endpoint, failure: Failure): Promise<void> {
    const { asked, closings, repetition, signal } = call;
    const nowMs = performance.now();
    if (failure.noAnswer || failure.error.spec.retry === 'elsewhere') endpoint.failed(nowMs);
    this.#discovery?.soon();
    asked.add(endpoint);
    const { usable } = this.#endpoints;
    const circumstances = {
      hasOthers: this.#discovery !== null && usable.some((one) => !asked.has(one)),
      hadContact: this.#hadContact,
      isClosed: closings !== this.#closings,
    };
    const pauseMs = repetition.pauseAfter(failure, circumstances, nowMs);
    if (pauseMs <= 0) return;
    asked.clear();
    await sleep(pauseMs, undefined, signal === undefined ? {} : { signal }).catch(() => undefined);
    signal?.throwIfAborted();
    repetition.resume(failure, performance.now());
  }

  /** How long to wait for this answer: not all the time that is left, where another replica may be faster. */
  #limits({ attemptMs, repetition, request, untilMs }: Underway): Pick<Call, 'timeoutMs' | 'connectMs'> {
    const leftMs = Math.max(1, Math.ceil(untilMs - performance.now()));
    if (this.#discovery === null || request.kind === 'here' || this.#endpoints.usable.length < 2) {
      return { timeoutMs: leftMs };
    }
    const connectMs = Math.min(CONNECT_MS, leftMs);
    if (repetition.rules.repeats !== 'always') return { timeoutMs: leftMs, connectMs };
    return { timeoutMs: Math.min(leftMs, Math.ceil(attemptMs * 2 ** repetition.attempts)), connectMs };
  }

  async #attempt(call: Underway, endpoint: Endpoint): Promise<{ readonly body: Body } | Failure> {
    const { name, request, signal } = call;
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
          ...(hasBody && { 'content-type': 'application/json' }),
          ...(bytes && { 'content-type': 'application/octet-stream' }),
        },
        body: bytes ? asBuffer(bytes) : hasBody ? Buffer.from(JSON.stringify(body)) : null,
        signal,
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

/** Any number of watches and locks end with it. */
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
