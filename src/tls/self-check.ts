import type { X509Certificate } from 'node:crypto';
import { Duplex } from 'node:stream';
import { connect, createServer, type SecureContextOptions, type TLSSocket } from 'node:tls';
import { setImmediate } from '../base/timers.js';
import { identityProblem, isForServers, names, type ExpectedReplica } from './identity.js';

/** A reason for which other replicas would refuse a certificate. */
export interface PeerProblem {
  /**
   * The kind of problem. `use`: the certificate is not valid for both ends of a link, or is another replica's, so every
   * peer refuses it. `name`, `trust`: a peer with another address for this replica, or with other CAs, may accept it.
   * `period`: a certificate of the chain is not valid now.
   */
  readonly kind: 'use' | 'name' | 'trust' | 'period';
  readonly text: string;
}

const PERIOD: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'a certificate of its chain has expired',
  CERT_NOT_YET_VALID: 'a certificate of its chain is not valid yet',
};
const UNTRUSTED = /^(?:UNABLE_TO_(?:GET_ISSUER|VERIFY_LEAF)|(?:DEPTH_ZERO_)?SELF_SIGNED|CERT_SIGNATURE)/;

/**
 * Validates a certificate as peers will, by an in-memory TLS handshake with itself, so that OpenSSL verifies the whole
 * chain for both ends of a link. `caFile` is only for the message; a null `replica` skips the name check.
 */
export async function peerProblem(
  options: SecureContextOptions,
  certificate: X509Certificate,
  caFile: string | null,
  replica: ExpectedReplica | null,
): Promise<PeerProblem | null> {
  const identity = replica === null ? null : identityProblem(certificate, replica);
  const isOthers = replica?.others.some((other) => names(certificate, other)) === true;
  if (identity !== null && (isOthers || !isForServers(certificate))) return { kind: 'use', text: identity };
  const code = await handshakeFailure(options);
  if (code === null) return identity === null ? null : { kind: 'name', text: identity };
  const period = PERIOD[code];
  if (period !== undefined) return { kind: 'period', text: period };
  if (code === 'INVALID_PURPOSE') {
    const text = 'a replica is both server and client of its peers: its chain must allow serverAuth and clientAuth';
    return { kind: 'use', text };
  }
  const root = `its chain does not lead to a root authority in ${caFile ?? 'the list of Node.js'}`;
  return { kind: 'trust', text: UNTRUSTED.test(code) ? root : `its chain is not valid (${code})` };
}

/** Runs the loopback handshake; returns OpenSSL's error code from either end, or null if both accept. */
function handshakeFailure(options: SecureContextOptions): Promise<string | null> {
  const [near, far] = streamPair();
  return new Promise<string | null>((resolve) => {
    const fail = ({ code, message }: NodeJS.ErrnoException): void => resolve(code ?? message);
    const server = createServer({ ...options, requestCert: true, rejectUnauthorized: false });
    server.on('secureConnection', (socket: TLSSocket) => {
      socket.on('error', fail);
      resolve(socket.authorized ? null : String(socket.authorizationError));
    });
    server.on('tlsClientError', fail);
    server.emit('connection', far);
    connect({ ...options, socket: near, checkServerIdentity: () => undefined }).on('error', fail);
  }).finally(() => {
    near.destroy();
    far.destroy();
  });
}

/** Two streams, each of which reads what the other writes. */
function streamPair(): readonly [Duplex, Duplex] {
  const end = (other: () => Duplex): Duplex =>
    new Duplex({
      read: () => undefined,
      write: (chunk: Buffer, _encoding, done) => {
        setImmediate(() => {
          other().push(chunk);
          done();
        });
      },
    });
  const near: Duplex = end(() => far);
  const far: Duplex = end(() => near);
  return [near, far];
}
