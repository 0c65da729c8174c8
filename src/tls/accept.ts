import { constants } from 'node:crypto';
import type { Socket } from 'node:net';
import type { Server, TLSSocket, TlsOptions } from 'node:tls';
import { isError } from '../base/errors/is-error.js';
import { clearTimeout, setTimeout } from '../base/timers.js';
import type { TlsPortConfig } from '../config/topology.js';
import type { Credentials } from './credentials.js';

type PortCredentials = Pick<Credentials, 'config' | 'onChange' | 'options' | 'port'>;

/** Timeout from accepting a connection to the end of its TLS handshake. */
const HANDSHAKE_MS = 10_000;
/** Bytes needed to recognize TLS: the record type handshake (22), and a version of 3.1 or above. */
const RECORD_HEAD_BYTES = 3;
/** The only refusal after which the HTTP port still answers health probes. */
export const NO_CERTIFICATE = 'This port asks for a client certificate, and none was given';

/**
 * The TLS server options of a port. A client with a missing or invalid certificate completes the handshake only to be
 * told the reason (see `refusalOf`).
 */
export function serverOptions({ config, options }: PortCredentials): TlsOptions {
  const asks = config.clients !== 'none';
  return {
    ...options,
    handshakeTimeout: HANDSHAKE_MS,
    requestCert: asks,
    rejectUnauthorized: false,
    // A resumed session presents no certificate, yet Node.js reports it as verified, so tickets are disabled.
    ...(asks ? { secureOptions: constants.SSL_OP_NO_TICKET } : {}),
  };
}

/** The reason for refusing a client's certificate; null if the client may proceed. */
function refusalOf(socket: TLSSocket, { clients }: TlsPortConfig): string | null {
  if (clients === 'none') return null;
  if (socket.getPeerX509Certificate() === undefined) {
    return clients === 'required' ? NO_CERTIFICATE : null;
  }
  if (socket.authorized && !socket.isSessionReused()) return null;
  return `The client certificate is refused: ${verificationText(socket.authorizationError)}`;
}

const VERIFICATION: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'it has expired',
  CERT_NOT_YET_VALID: 'it is not valid yet',
  DEPTH_ZERO_SELF_SIGNED_CERT: 'it is signed by itself, not by an authority that is trusted here',
  SELF_SIGNED_CERT_IN_CHAIN: 'its authority is not trusted here',
  UNABLE_TO_GET_ISSUER_CERT: 'its authority is not trusted here',
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: 'its authority is not trusted here',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: 'its authority is not trusted here',
  CERT_SIGNATURE_FAILURE: 'its authority is not trusted here',
  INVALID_PURPOSE: 'it is not for clients',
};

/** Explains a verification error, which is OpenSSL's error name although Node's types declare an Error. */
export function verificationText(error: unknown): string {
  const code = isError(error) ? ((error as NodeJS.ErrnoException).code ?? error.message) : String(error);
  return VERIFICATION[code] ?? code;
}

/** The consumer of an encrypted port's connections. */
export interface Acceptor {
  /** Takes an encrypted connection, or a plaintext one if the port accepts both. */
  accept(socket: Socket): void;
  /** Takes a still open connection to refuse: plaintext on a TLS port, or a missing or invalid certificate. */
  refuse(socket: Socket, why: string): void;
  /** Reports a failed handshake, whose connection is already closed. */
  onFailed?(remote: string, why: string): void;
}

/** Tracks an encrypted port's connections from accept until they are handed to its acceptor. */
export class PendingHandshakes {
  readonly #sockets = new Map<string, Socket>();

  /** Replaces the connection listeners of `server`, to detect TLS before the handshake starts. */
  constructor(server: Server, credentials: PortCredentials, acceptor: Acceptor) {
    const { config, port } = credentials;
    const [handshake] = server.listeners('connection') as ((socket: Socket) => void)[];
    for (const event of ['connection', 'secureConnection', 'tlsClientError']) server.removeAllListeners(event);
    // A plaintext Redis client may connect long before it sends its first byte.
    const silentMs = port === 'redis' && config.accept === 'both' ? null : HANDSHAKE_MS;
    server.on('connection', (socket: Socket) => {
      const name = remoteOf(socket);
      this.#sockets.set(name, socket);
      socket.once('close', () => this.#sockets.delete(name));
      sniffProtocol(socket, silentMs, (speaksTls) => {
        if (speaksTls) {
          handshake?.call(server, socket);
          return;
        }
        this.#sockets.delete(name);
        if (config.accept === 'both') acceptor.accept(socket);
        else acceptor.refuse(socket, 'This port speaks TLS only');
      });
    });
    server.on('secureConnection', (socket: TLSSocket) => {
      this.#sockets.delete(remoteOf(socket));
      const refusal = refusalOf(socket, config);
      if (refusal === null) acceptor.accept(socket);
      else acceptor.refuse(socket, refusal);
    });
    server.on('tlsClientError', (error: Error, socket: TLSSocket) => {
      const remote = remoteOf(socket);
      socket.destroy(); // Node.js leaves the socket open after a handshake timeout.
      acceptor.onFailed?.(remote, error.message);
    });
    credentials.onChange(() => server.setSecureContext(serverOptions(credentials)));
  }

  /** Destroys the pending connections, for which a closing server would otherwise wait. */
  close(): void {
    for (const socket of this.#sockets.values()) socket.destroy();
  }
}

function remoteOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress ?? '?'}:${remotePort ?? 0}`;
}

/** Peeks at a connection's first bytes, without consuming them, and tells `known` whether the client speaks TLS. */
function sniffProtocol(socket: Socket, silentMs: number | null, known: (speaksTls: boolean) => void): void {
  const destroy = (): void => void socket.destroy();
  const timer = silentMs === null ? undefined : setTimeout(destroy, silentMs).unref();
  const events = { readable: look, error: destroy, end: destroy, close: () => clearTimeout(timer) };
  function look(): void {
    const head = socket.read(RECORD_HEAD_BYTES) as Buffer | null;
    if (head === null) return;
    clearTimeout(timer);
    for (const [event, listener] of Object.entries(events)) socket.off(event, listener);
    socket.unshift(head);
    known(isTls(head));
  }
  for (const [event, listener] of Object.entries(events)) socket.on(event, listener);
}

function isTls(head: Buffer): boolean {
  return head.length === RECORD_HEAD_BYTES && head[0] === 22 && head[1] === 3 && (head[2] ?? 0) >= 1;
}
