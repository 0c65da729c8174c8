import { X509Certificate } from 'node:crypto';
import { isIP, type Socket } from 'node:net';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { DIALLING } from '../../base/dialling.js';
import type { Logger } from '../../base/logger.js';
import { formatAddress } from '../../config/address.js';
import { PendingHandshakes, serverOptions, verificationText } from '../../tls/accept.js';
import type { Credentials } from '../../tls/credentials.js';
import type { TcpAddress } from './options.js';
import { listenerOf, sockets, SocketStream } from './sockets.js';
import {
  PULSES,
  TLS_FAILED,
  WRONG_CERTIFICATE,
  type ByteStream,
  type Listener,
  type ListenerHandlers,
  type StreamHandlers,
  type StreamNetwork,
} from './streams.js';

/** Error codes of a TLS handshake with a plaintext peer, which closes the connection or answers something else. */
const LIKE_PLAIN = /^$|^ECONNRESET$|^EPIPE$|^ERR_SSL_(?!.*ALERT)/;

/** Creates a StreamNetwork with mutual TLS. */
export function createTlsNetwork(credentials: Credentials, logger: Logger): StreamNetwork {
  const both = credentials.config.accept === 'both';
  /** Addresses whose last handshake failed like that of a plaintext peer; the next attempt skips TLS. */
  const plain = new Set<string>();
  const dial = (to: TcpAddress): ByteStream => {
    const address = formatAddress(to);
    if (plain.delete(address)) {
      logger.warn('peer_not_encrypted', { address, detail: 'the peer speaks no TLS, and tls.peer.accept is both' });
      return sockets.connect(to);
    }
    return new DialledStream(credentials, to, (code) => {
      if (both && LIKE_PLAIN.test(code)) plain.add(address);
    });
  };
  return { connect: dial, listen: (at, handlers) => listen(credentials, at, handlers) };
}

async function listen(credentials: Credentials, at: TcpAddress, handlers: ListenerHandlers): Promise<Listener> {
  const server = createServer({
    ...serverOptions(credentials),
    ALPNProtocols: [PULSES],
    noDelay: true,
    keepAlive: true,
  });
  const arrivals = new PendingHandshakes(server, credentials, {
    accept: (socket) => {
      const isOfPulses = (socket as Partial<TLSSocket>).alpnProtocol === PULSES;
      ((isOfPulses ? handlers.onPulses : undefined) ?? handlers.onAccepted)(new AcceptedStream(socket));
    },
    refuse: (socket, why) => {
      const remote = `${socket.remoteAddress ?? '?'}:${socket.remotePort ?? 0}`;
      socket.on('error', () => undefined);
      socket.destroy();
      handlers.onRefused(remote, why);
    },
    onFailed: (remote, why) => handlers.onRefused(remote, why),
  });
  const listener = await listenerOf(server, at, handlers.onError);
  return {
    address: listener.address,
    close: () => {
      const closed = listener.close();
      arrivals.close();
      return closed;
    },
  };
}

class AcceptedStream extends SocketStream {
  readonly certificate: X509Certificate | null | undefined;

  constructor(socket: Socket | TLSSocket) {
    super(socket);
    this.certificate = 'getPeerX509Certificate' in socket ? (socket.getPeerX509Certificate() ?? null) : undefined;
  }
}

/** An outgoing TLS stream; `onFailed` gets the error code of a failed handshake. */
class DialledStream extends SocketStream {
  certificate: X509Certificate | null = null;
  readonly #onFailed: (code: string) => void;
  #secured = false;

  constructor({ context }: Credentials, { host, port }: TcpAddress, onFailed: (code: string) => void) {
    const socket = connect({
      host,
      port,
      ...(isIP(host) === 0 ? { servername: host } : {}),
      secureContext: context,
      ...DIALLING,
      // Called only for a valid chain. The link checks the identity, since it knows which replica it dialled.
      checkServerIdentity: (_, { raw }) => {
        this.certificate = new X509Certificate(raw);
        return undefined;
      },
    });
    socket.setNoDelay(true);
    socket.setKeepAlive(true);
    super(socket, host, 'secureConnect');
    this.#onFailed = onFailed;
  }

  override attach(handlers: StreamHandlers): void {
    super.attach({
      ...handlers,
      onConnected: () => {
        this.#secured = true;
        handlers.onConnected();
      },
      onClosed: (error) => {
        if (!this.#secured) this.#onFailed(error?.code ?? '');
        handlers.onClosed(error === null ? null : explained(error));
      },
    });
  }
}

/** Classifies a TLS error: verification failures carry OpenSSL's name, other handshake failures ERR_SSL_…. */
function explained(error: NodeJS.ErrnoException): NodeJS.ErrnoException {
  const { code = '' } = error;
  const text = verificationText(error);
  if (text !== code) return coded(WRONG_CERTIFICATE, `the certificate of the peer is refused: ${text}`, error);
  if (code.startsWith('ERR_SSL_')) return coded(TLS_FAILED, error.message, error);
  return error;
}

function coded(code: string, message: string, cause: Error): NodeJS.ErrnoException {
  return Object.assign(new Error(message, { cause }), { code });
}
