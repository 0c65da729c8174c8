import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { DEFAULT_USER } from '../../../access/access-control.js';
import { KvorumError } from '../../../base/errors/error.js';
import { isLoopback } from '../../../config/address.js';
import type { Router } from '../../../replica/router.js';
import { printable } from '../format/query.js';

/** The Host header of `kvorum bench`, whatever it connects to. */
const BENCH_HOST = 'kvorum';
const HOST = /^(?:[a-z]+:\/\/)?(?:\[([^\]]*)\]|([^:/]*))(?::\d*)?\/?$/;

/**
 * The host names that a loopback port of a cluster without users accepts, against DNS rebinding (rule F8). A page whose
 * name resolves to 127.0.0.1 is same-origin for its browser, and only its Host header gives it away. IP literals cannot
 * be rebound.
 */
export class HostAllowlist {
  readonly #router: Pick<Router, 'access' | 'replicas'>;
  readonly #names: readonly string[];
  /** The last accepted Host header. Clients repeat theirs, so most requests cost one comparison. */
  #lastAccepted = '';

  /** `names` holds the listening host and the entries of `api.allowedHosts`. */
  constructor(router: Pick<Router, 'access' | 'replicas'>, names: readonly string[]) {
    this.#router = router;
    this.#names = [...names, hostname(), BENCH_HOST].map((name) => name.toLowerCase().replace(/\.$/, ''));
  }

  /**
   * Refuses a request with a foreign Host. One without a Host is not from a browser, and over TLS the browser checks
   * the certificate.
   */
  refusalOf({ headers: { host = '' }, socket }: IncomingMessage): KvorumError | null {
    if (host === this.#lastAccepted || host === '') return null;
    const { access } = this.#router;
    if (!(access.isOpen || access.needsNoPassword(DEFAULT_USER)) || 'encrypted' in socket) return null;
    if (this.#isOwn(nameIn(host))) {
      this.#lastAccepted = host;
      return null;
    }
    const detail = `A cluster without users answers only to its own names, not to the Host ${printable(host)}: add the name of a proxy to api.allowedHosts`;
    return new KvorumError('forbidden_host', detail);
  }

  #isOwn(name: string | null): boolean {
    if (name === null) return this.#names.includes('*');
    if (isIP(name) !== 0 || isLoopback(name)) return true;
    if (this.#names.some((own) => (own.startsWith('*') ? name.endsWith(own.slice(1)) : own === name))) return true;
    return this.#router.replicas.some(({ http }) => http !== null && nameIn(http) === name);
  }
}

/**
 * Extracts the host from `host:port` or a URL without a path, in lower case and without a final dot. Null for other
 * text.
 */
function nameIn(address: string): string | null {
  const [, literal, name] = HOST.exec(address.toLowerCase()) ?? [];
  return literal ?? name?.replace(/\.$/, '') ?? null;
}
