import { isIPv6 } from 'node:net';
import { TokenBuckets } from './token-buckets.js';
import type { Principal } from './principal.js';

/** Per-client limits on one replica; null means unlimited. */
export interface QuotaLimits {
  readonly requestsPerSecond: number | null;
  /** Limit on a client's sent and received bytes combined. */
  readonly bytesPerSecond: number | null;
  /** Limit on concurrent connections from one address. */
  readonly connections: number | null;
}

/** Maximum number of clients with their own buckets, about 10 MB; further clients share one. */
const CLIENTS_MAX = 100_000;

/** Enforces per-client rate and connection limits. A client is a user, or an unauthenticated address. */
export class Quota {
  readonly #requests: TokenBuckets | null;
  readonly #bytes: TokenBuckets | null;
  readonly #connectionsMax: number;
  readonly #connections = new Map<string, number>();

  constructor({ bytesPerSecond, connections, requestsPerSecond }: QuotaLimits) {
    this.#requests = requestsPerSecond === null ? null : new TokenBuckets(requestsPerSecond, CLIENTS_MAX);
    this.#bytes = bytesPerSecond === null ? null : new TokenBuckets(bytesPerSecond, CLIENTS_MAX);
    this.#connectionsMax = connections ?? Number.POSITIVE_INFINITY;
  }

  /** Charges one request and returns 0, or returns the milliseconds to wait before retrying it. */
  request(client: string, nowMs: number): number {
    const waitMs = Math.max(this.#requests?.waitMs(client, nowMs) ?? 0, this.#bytes?.waitMs(client, nowMs) ?? 0);
    if (waitMs === 0) this.#requests?.take(client, 1, nowMs);
    return waitMs;
  }

  /** Milliseconds until the client is within its byte rate again. */
  bytesWaitMs(client: string, nowMs: number): number {
    return this.#bytes?.waitMs(client, nowMs) ?? 0;
  }

  /** Charges the bytes of a request or response to the client. */
  transferred(client: string, bytes: number, nowMs: number): void {
    this.#bytes?.take(client, bytes, nowMs);
  }

  /** Counts a new connection, or returns false at the address's limit. `disconnected` must follow a true result. */
  connected(address: string): boolean {
    const network = networkOf(address);
    const count = this.#connections.get(network) ?? 0;
    if (count >= this.#connectionsMax) return false;
    this.#connections.set(network, count + 1);
    return true;
  }

  disconnected(address: string): void {
    const network = networkOf(address);
    const count = (this.#connections.get(network) ?? 1) - 1;
    if (count === 0) this.#connections.delete(network);
    else this.#connections.set(network, count);
  }
}

/** The key under which a client is charged; null for administrators and archivers, who must get in whatever others do. */
export function quotaName(principal: Principal, address: string): string | null {
  if (principal.user === null) return networkOf(address);
  return principal.rights.administers || principal.entitlement.backsUp ? null : `user ${principal.user}`;
}

/** The network that an address is limited as: the address itself for IPv4, its /64 prefix for IPv6. */
export function networkOf(address: string): string {
  const plain = address.toLowerCase().replace(/^::ffff:(?=\d+\.)/, '');
  if (!isIPv6(plain)) return plain;
  const [head = '', tail] = plain.replace(/%.*$/, '').split('::');
  const first = head === '' ? [] : head.split(':');
  const last = tail === undefined || tail === '' ? [] : tail.split(':');
  const zeros = tail === undefined ? 0 : Math.max(0, 8 - first.length - last.length);
  const groups = [...first, ...Array.from({ length: zeros }, () => '0'), ...last];
  const prefix = groups.slice(0, 4).map((group) => group.replace(/^0+(?=.)/, ''));
  return `${prefix.join(':')}::/64`;
}
