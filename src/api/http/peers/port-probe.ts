/** Asks a replica at its HTTP port while its peer link is down, which tells a broken link from a dead replica. */
import { Buffer } from 'node:buffer';
import { get as httpGet, type IncomingMessage } from 'node:http';
import { get as httpsGet } from 'node:https';
import { createSecureContext, rootCertificates, type SecureContext } from 'node:tls';
import { messageOf } from '../../../base/errors/is-error.js';
import { clearTimeout, setTimeout } from '../../../base/timers.js';
import type { ApiFailure, ApiResponse, Router } from '../../../replica/router.js';
import type { Credentials } from '../../../tls/credentials.js';

/** The authorization scheme of a replica that asks on its own account. */
export const REPLICA_SCHEME = 'Kvorum-Replica';

const ANSWER_BYTES_MAX = 32 * 1024 * 1024;

const tlsOfPort = new WeakMap<Credentials, ProbeTls>();

/** Sends a GET for `url` to the replica at the URL `base`, signed by this replica. Never rejects. */
export async function getAtPort(
  { access, certificates }: Pick<Router, 'access' | 'certificates'>,
  base: string,
  url: string,
  timeoutMs: number,
): Promise<ApiResponse | ApiFailure> {
  const signature = access.signatureOf(`GET ${url}`);
  const headers = {
    accept: 'application/json',
    ...(signature !== null && { authorization: `${REPLICA_SCHEME} ${signature}` }),
  };
  const http = certificates?.http ?? null;
  if (http !== null && !tlsOfPort.has(http)) tlsOfPort.set(http, new ProbeTls(http, certificates?.peer ?? null));
  const tls = http === null ? undefined : tlsOfPort.get(http);
  const timeout = new AbortController();
  const { signal } = timeout;
  const timer = setTimeout(() => timeout.abort(), timeoutMs);
  const send = async (target: string): Promise<ApiResponse> => {
    const isSecure = target.startsWith('https:');
    const options = { agent: false, headers, signal, secureContext: isSecure ? tls?.context : undefined };
    return await collect(
      await new Promise((resolve, reject) =>
        (isSecure ? httpsGet : httpGet)(target, options, resolve).on('error', reject),
      ),
    );
  };
  try {
    const response = await send(base + url);
    const triesTls = tls?.triesBoth === true && base.startsWith('http:') && wantsTls(response);
    return triesTls ? await send(base.replace('http:', 'https:') + url) : response;
  } catch (error) {
    return { failed: signal.aborted ? `no answer within ${timeoutMs} ms` : messageOf(error), sent: true };
  } finally {
    clearTimeout(timer);
  }
}

async function collect(response: IncomingMessage): Promise<ApiResponse> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of response as AsyncIterable<Buffer>) {
    bytes += piece.length;
    if (bytes > ANSWER_BYTES_MAX) throw new Error('the answer is too long');
    pieces.push(piece);
  }
  return { status: response.statusCode ?? 502, headers: {}, body: Buffer.concat(pieces) };
}

/** True if the other replica refused a plaintext connection without reading the request. */
function wantsTls({ body, status }: ApiResponse): boolean {
  return status === 403 && Buffer.from(body).includes('"connection_refused"');
}

/**
 * The TLS client for other replicas' HTTP ports: it presents this replica's certificate, and trusts the authorities of
 * its HTTP port.
 */
class ProbeTls {
  readonly #http: Credentials;
  readonly #own: Credentials;
  #context: SecureContext | null = null;

  /** The peer certificate is preferred, since the HTTP one may not be valid for client authentication. */
  constructor(http: Credentials, peer: Credentials | null) {
    this.#http = http;
    this.#own = peer ?? http;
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
