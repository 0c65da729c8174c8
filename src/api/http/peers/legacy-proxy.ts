/**
 * Sends a request to the HTTP port of a replica that lacks `PEER_CAPABILITY.apiRequests`, or whose version is unknown
 * because it was never connected; peer-requests.ts uses the peer link for all other replicas. The cluster view also
 * samples a replica this way while its peer link is down.
 */
import { Buffer } from 'node:buffer';
import {
  Agent,
  request as httpRequest,
  type ClientRequest,
  type IncomingMessage,
  type RequestOptions,
} from 'node:http';
import { Agent as HttpsAgent, request as httpsRequest } from 'node:https';
import { createSecureContext, rootCertificates, type SecureContext } from 'node:tls';
import type { ApiFailure, ApiRequest, ApiResponse, Router } from '../../../replica/router.js';
import type { Credentials } from '../../../tls/credentials.js';

/** Marks a request that the sending replica has already counted against the client's quota. */
export const PASSED_ON = 'x-kvorum-passed-on';
/** The authorization scheme of a replica that asks on its own account. */
export const REPLICA_SCHEME = 'Kvorum-Replica';

const SOCKETS_MAX = 64;
const ANSWER_BYTES_MAX = 32 * 1024 * 1024;
/**
 * The idle time after which a keep-alive connection is dropped. A replica closes idle connections after 30 s, and a
 * request that races with that has an unknown outcome.
 */
const KEPT_IDLE_MS = 10_000;

const shared = createProxyAgent();
const tlsOfPort = new WeakMap<Credentials, ProxyTls>();

export function createProxyAgent(idleMs = KEPT_IDLE_MS): Agent {
  return new Agent({ keepAlive: true, maxSockets: SOCKETS_MAX, timeout: idleMs });
}

type Outcome = ApiResponse | ApiFailure;

export interface ProxyOptions {
  readonly timeoutMs: number;
  /** The request may be sent again when it is unknown whether it was served. */
  readonly repeatable?: boolean;
  /** The Authorization header of the client: an older replica authenticates it again. */
  readonly authorization?: string | undefined;
}

interface ProxiedRequest extends ProxyOptions, Omit<ApiRequest, 'client'> {
  /** Absent if the HTTP ports are not encrypted. */
  readonly tls?: ProxyTls | null;
}

/** Sends the request to the replica at the URL `base`. `done` is called once, in a later turn. */
export function proxy(
  { access, certificates, quota }: Router,
  base: string,
  request: ApiRequest,
  options: ProxyOptions,
  done: (outcome: Outcome) => void,
): void {
  const signature = request.client === null ? (access?.signatureOf(`${request.method} ${request.url}`) ?? null) : null;
  const authorization = signature === null ? options.authorization : `${REPLICA_SCHEME} ${signature}`;
  const headers = {
    ...request.headers,
    ...(authorization !== undefined && { authorization }),
    ...(quota !== undefined && request.client !== null && { [PASSED_ON]: quota.passedOn }),
  };
  const http = certificates?.http ?? null;
  if (http !== null && !tlsOfPort.has(http)) tlsOfPort.set(http, new ProxyTls(http, certificates?.peer ?? null));
  sendOverHttp(base, { ...request, ...options, headers, tls: (http && tlsOfPort.get(http)) ?? null }, done);
}

export function sendOverHttp(
  base: string,
  asked: ProxiedRequest,
  done: (outcome: Outcome) => void,
  agent = shared,
): void {
  const end = (outcome: Outcome): void => {
    if (asked.tls?.triesBoth === true && base.startsWith('http:') && wantsTls(outcome)) {
      send(base.replace('http:', 'https:'), asked, agent, done);
      return;
    }
    done(outcome);
  };
  // A closed keep-alive connection does not mean that the replica is down, so a new connection is tried once.
  send(base, asked, agent, (outcome, wasKept) => {
    if ('failed' in outcome && wasKept && asked.repeatable === true) send(base, asked, false, end);
    else end(outcome);
  });
}

/** True if the other replica refused a plaintext connection without reading the request. */
function wantsTls(outcome: Outcome): boolean {
  return 'status' in outcome && outcome.status === 403 && Buffer.from(outcome.body).includes('"connection_refused"');
}

type Done = (outcome: Outcome, wasKept: boolean) => void;

function send(base: string, asked: ProxiedRequest, over: Agent | false, done: Done): void {
  const { body, headers, method, timeoutMs, url: path } = asked;
  const length = body === null ? {} : { 'content-length': String(body.length) };
  let sent = false;
  let answered = false;
  let ended = false;
  const end = (outcome: Outcome): void => {
    if (ended) return;
    ended = true;
    done(outcome, request.reusedSocket && !answered && !timedOut);
  };
  let timedOut = false;
  const failed = (error: Error): void => end({ failed: error.message, sent });
  const secure = base.startsWith('https:') ? (asked.tls ?? null) : null;
  const target = { ...addressOf(base), method, path, headers: { ...headers, ...length }, agent: over };
  const onAnswer = (response: IncomingMessage): void => {
    answered = true;
    const pieces: Buffer[] = [];
    let bytes = 0;
    response.on('data', (piece: Buffer) => {
      bytes += piece.length;
      if (bytes > ANSWER_BYTES_MAX) response.destroy(new Error('the answer is too long'));
      else pieces.push(piece);
    });
    response.on('end', () =>
      end({ status: response.statusCode ?? 502, headers: headersOf(response), body: Buffer.concat(pieces) }),
    );
    response.on('error', failed);
  };
  // The types of Node.js omit that request options may include connection options.
  const secured = { ...target, agent: over && secure?.agent, secureContext: secure?.context };
  const request: ClientRequest = secure === null ? httpRequest(target, onAnswer) : httpsRequest(secured, onAnswer);
  request.setTimeout(timeoutMs, () => {
    timedOut = true;
    request.destroy(new Error(`no answer within ${timeoutMs} ms`));
  });
  request.on('socket', (socket) => {
    const connected = (): void => void (sent = true);
    if (secure !== null && !request.reusedSocket) socket.once('secureConnect', connected);
    else if (socket.connecting) socket.once('connect', connected);
    else connected();
  });
  request.on('error', failed);
  request.end(body ?? undefined);
}

/** Splits a URL into host and port. The brackets of an IPv6 address are removed, or it would be resolved as a name. */
function addressOf(base: string): RequestOptions {
  const { hostname, port } = new URL(base);
  return { host: hostname.replace(/^\[(.*)\]$/, '$1'), port };
}

function headersOf({ headers }: IncomingMessage): ApiResponse['headers'] {
  return Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, String(value)]));
}

/**
 * The TLS client for other replicas' HTTP ports: it presents this replica's certificate, and trusts the authorities of
 * its HTTP port.
 */
class ProxyTls {
  readonly agent: HttpsAgent;
  readonly #http: Credentials;
  readonly #own: Credentials;
  #context: SecureContext | null = null;

  /** The peer certificate is preferred, since the HTTP one may not be valid for client authentication. */
  constructor(http: Credentials, peer: Credentials | null) {
    this.#http = http;
    this.#own = peer ?? http;
    this.agent = new HttpsAgent({ keepAlive: true, maxSockets: SOCKETS_MAX, timeout: KEPT_IDLE_MS });
    for (const credentials of new Set([http, this.#own])) credentials.onChange(() => (this.#context = null));
  }

  /** True during a migration to TLS, when some replicas may already refuse plaintext. */
  get triesBoth(): boolean {
    return this.#http.config.accept === 'both';
  }

  get context(): SecureContext {
    this.#context ??= this.#createContext();
    return this.#context;
  }

  #createContext(): SecureContext {
    const { cert, key, minVersion } = this.#own.options;
    const trusted = [this.#http.options.ca, this.#own.options.ca].flatMap((ca) => ca ?? []);
    // An HTTP port without a configured authority has a publicly signed certificate.
    const ca = this.#http.config.ca === null ? [...rootCertificates, ...trusted] : trusted;
    return createSecureContext({ cert, key, minVersion, ca });
  }
}
