import { createHmac } from 'node:crypto';
import { isIPv6 } from 'node:net';
import { Buckets } from './buckets.js';
import type { Principal } from './principal.js';
import { sameHash } from './secrets.js';

/** What one client may take of a replica; null: as much as it likes. */
export interface QuotaLimits {
  readonly requestsPerSecond: number | null;
  /** Sent and received together. */
  readonly bytesPerSecond: number | null;
  /** From one address. */
  readonly connections: number | null;
}

/** Clients whose buckets are kept: about 10 MB. The others share one. */
const CLIENTS_MAX = 100_000;

/** Counts what each client takes. A client is a user, or an address that has not logged in. */
export class Quota {
  readonly #requests: Buckets | null;
  readonly #bytes: Buckets | null;
  readonly #connectionsMax: number;
  readonly #connections = new Map<string, number>();
  /** What replicas mark requests with that they pass on, and have counted. */
  readonly passedOn: string;

  /** `secret`: the same on all replicas. */
  constructor({ bytesPerSecond, connections, requestsPerSecond }: QuotaLimits, secret: string) {
    this.passedOn = createHmac('sha256', secret).update('passed on').digest('base64url');
    this.#requests = requestsPerSecond === null ? null : new Buckets(requestsPerSecond, CLIENTS_MAX);
    this.#bytes = bytesPerSecond === null ? null : new Buckets(bytesPerSecond, CLIENTS_MAX);
    this.#connectionsMax = connections ?? Number.POSITIVE_INFINITY;
  }

  wasCounted(mark: string | undefined): boolean {
    return mark !== undefined && sameHash(mark, this.passedOn);
  }

  /** Counts one request. How long to wait before it may be sent again; 0: it may be served now. */
  request(client: string, nowMs: number): number {
    const waitMs = Math.max(this.#requests?.waitMs(client, nowMs) ?? 0, this.#bytes?.waitMs(client, nowMs) ?? 0);
    if (waitMs === 0) this.#requests?.take(client, 1, nowMs);
    return waitMs;
  }

  /** How long until the client is within its byte rate again. */
  bytesWaitMs(client: string, nowMs: number): number {
    return this.#bytes?.waitMs(client, nowMs) ?? 0;
  }

  /** Of a request or an answer. */
  transferred(client: string, bytes: number, nowMs: number): void {
    this.#bytes?.take(client, bytes, nowMs);
  }

  /** False: there are as many from this address as there may be. Otherwise `disconnected` has to follow. */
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

/** Null: the client is not limited, so that administrators get in whatever others do. */
export function quotaName(principal: Principal, address: string): string | null {
  if (principal.user === null) return networkOf(address);
  return principal.unlimited ? null : `user ${principal.user}`;
}

/** A client with one address of IPv6 has all 2^64 that begin alike. */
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
