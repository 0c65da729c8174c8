import type { HttpCaller, TlsOptions } from './http.js';
import { MultiplexingCaller } from './multiplex.js';
import type { Status } from './status.js';

/** The initial and the maximum time for which a failed endpoint is avoided. */
const AVOID_MS = 250;
const AVOID_MS_MAX = 10_000;
/** Bound on discovered endpoints: the maximum cluster size. */
const LEARNED_MAX = 64;

/** A replica's HTTP address and its health as the client sees it. */
export class Endpoint {
  readonly caller: HttpCaller;
  /** The replica's id; null until known. Behind a load balancer, the id from the last response. */
  id: string | null = null;
  /** Set while the replica is leaving or has a slow disk, and others can serve. Its responses then do not end the backoff. */
  isLeaving = false;
  #failures = 0;
  #avoidUntilMs = 0;

  constructor(base: string, timeoutMs: number, tls?: TlsOptions) {
    this.caller = new MultiplexingCaller(base, timeoutMs, tls);
  }

  close(): void {
    this.caller.close();
  }

  get base(): string {
    return this.caller.base;
  }

  /** Whether the endpoint has failed and not responded since. */
  get isFailing(): boolean {
    return this.#failures > 0;
  }

  /** The time until which other endpoints are preferred. */
  get avoidUntilMs(): number {
    return this.#avoidUntilMs;
  }

  succeeded(servedBy: string | null): void {
    this.id = servedBy ?? this.id;
    if (this.isLeaving) return;
    this.#failures = 0;
    this.#avoidUntilMs = 0;
  }

  failed(nowMs: number): void {
    this.#avoidUntilMs = nowMs + Math.min(AVOID_MS * 2 ** this.#failures, AVOID_MS_MAX);
    this.#failures++;
  }
}

/**
 * The client's view of the replicas: the configured addresses in order, then the discovered ones. A discovered address
 * may be unreachable (from outside a container network, say) or belong to another cluster, so it gets requests only
 * after a member of this cluster has responded there.
 */
export class Endpoints {
  readonly #given: readonly Endpoint[];
  readonly #timeoutMs: number;
  readonly #tls: TlsOptions | undefined;
  /** The discovered endpoints, and the subset confirmed to belong to this cluster. */
  #learned: readonly Endpoint[] = [];
  readonly #confirmed = new Set<Endpoint>();
  /** The endpoint for requests that any replica can serve. It changes on failure. */
  #current: Endpoint;
  #leader: string | null = null;
  #cluster: string | null = null;

  /** Creates the endpoints. Throws `usage` for an invalid HTTP address. */
  constructor(bases: readonly string[], timeoutMs: number, tls?: TlsOptions) {
    const [first = '', ...others] = new Set(bases.map((base) => base.replace(/\/+$/, '')));
    this.#current = new Endpoint(first, timeoutMs, tls);
    this.#given = [this.#current, ...others.map((base) => new Endpoint(base, timeoutMs, tls))];
    this.#timeoutMs = timeoutMs;
    this.#tls = tls;
  }

  /** The first configured endpoint. */
  get first(): Endpoint {
    return this.#given[0] ?? this.#current;
  }

  /** The endpoints that may receive requests. */
  get usable(): readonly Endpoint[] {
    return [...this.#given, ...this.#confirmed];
  }

  /** Whether a healthy endpoint of the leader is known. */
  get hasLeader(): boolean {
    return this.#leaderEndpoint() !== undefined;
  }

  /** Whether another healthy endpoint can take the requests. */
  hasOtherThan(endpoint: Endpoint): boolean {
    return this.usable.some((other) => other !== endpoint && !other.isFailing);
  }

  /** Picks the leader if wanted and known, else the current endpoint, else the one whose backoff ends first. */
  choose(forLeader: boolean): Endpoint {
    const leader = forLeader ? this.#leaderEndpoint() : undefined;
    if (leader !== undefined) return leader;
    if (!this.#current.isFailing) return this.#current;
    this.#current = this.usable.reduce((best, one) => (one.avoidUntilMs < best.avoidUntilMs ? one : best));
    return this.#current;
  }

  #leaderEndpoint(): Endpoint | undefined {
    if (this.#leader === null) return undefined;
    return this.usable.find(({ id, isFailing }) => id === this.#leader && !isFailing);
  }

  /** The endpoints to poll: the current one, and failed or unconfirmed ones whose backoff has ended. */
  toAsk(nowMs: number): readonly Endpoint[] {
    const others = [...this.#given, ...this.#learned].filter(
      (endpoint) => endpoint !== this.#current && (endpoint.isFailing || !this.usable.includes(endpoint)),
    );
    return [this.#current, ...others.filter(({ avoidUntilMs }) => avoidUntilMs <= nowMs)];
  }

  /** Updates the members and the keyspace's leader from a replica's GET /status. */
  learn(from: Endpoint, status: Status, leader: string | null): void {
    const isGiven = this.#given.includes(from);
    if (!isGiven && status.cluster !== this.#cluster) return;
    if (isGiven) this.#cluster = status.cluster;
    else if (this.#learned.includes(from)) this.#confirmed.add(from);
    // Fail back to a more preferred endpoint.
    if (isGiven && this.#rank(from) < this.#rank(this.#current)) this.#current = from;
    if (from.id === leader || from === this.#current || !this.hasLeader) this.#leader = leader;
    this.#takeOver(status.replicas);
  }

  #rank(endpoint: Endpoint): number {
    const at = this.#given.indexOf(endpoint);
    return at === -1 ? this.#given.length : at;
  }

  #takeOver(replicas: Status['replicas']): void {
    const addresses = new Map(replicas.flatMap(({ http, id }) => (http === null ? [] : [[withScheme(http), id]])));
    const given = new Set(this.#given.flatMap(({ base, id }) => [base, id]));
    const kept = this.#learned.filter(({ base, id }) => addresses.get(base) === id && !given.has(id));
    for (const [base, id] of addresses) {
      if (kept.length >= LEARNED_MAX) break;
      const isKnown = given.has(base) || given.has(id) || kept.some((endpoint) => endpoint.base === base);
      if (!isKnown && this.#isSafeToTry(base)) kept.push(this.#newEndpoint(base, id));
    }
    for (const endpoint of this.#learned) if (!kept.includes(endpoint)) this.#forget(endpoint);
    this.#learned = kept;
  }

  #newEndpoint(base: string, id: string): Endpoint {
    const endpoint = new Endpoint(base, this.#timeoutMs, this.#tls);
    endpoint.id = id;
    return endpoint;
  }

  /** Stops using an endpoint, but lets its requests in progress finish. */
  #forget(endpoint: Endpoint): void {
    this.#confirmed.delete(endpoint);
    if (this.#current === endpoint) this.#current = this.first;
  }

  /**
   * Whether a discovered address is safe to try. The scheme must not change, and a loopback address is valid only if
   * the configured ones are loopback too, since it refers to the cluster's machine.
   */
  #isSafeToTry(base: string): boolean {
    if (!URL.canParse(base)) return false;
    const { hostname, protocol } = new URL(base);
    const given = this.#given.map((endpoint) => new URL(endpoint.base));
    return given.every((url) => url.protocol === protocol && (!isLoopback(hostname) || isLoopback(url.hostname)));
  }

  close(): void {
    for (const endpoint of [...this.#given, ...this.#learned]) endpoint.close();
  }
}

function withScheme(http: string): string {
  return http.includes('://') ? http.replace(/\/+$/, '') : `http://${http}`;
}

function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '[::1]' || host.startsWith('127.');
}
