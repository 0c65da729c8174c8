import { connect, createServer, type Server, type Socket } from 'node:net';
import { drainAcceptQueue } from '../../base/accept-drain.js';
import { assert } from '../../base/assert.js';
import { DIALLING, slowLookupOf } from '../../base/dialling.js';
import { DirectReads } from '../../base/direct-reads.js';
import { KvorumError } from '../../base/errors/error.js';
import { bindingOf } from '../../config/address.js';
import type { TcpAddress } from './options.js';
import type { ByteStream, Listener, ListenerHandlers, StreamHandlers, StreamNetwork } from './streams.js';

const reads = new DirectReads();

/** The StreamNetwork over Node's plain TCP sockets. */
export const sockets: StreamNetwork = {
  connect: ({ host, port }) =>
    new SocketStream(connect({ host, port, noDelay: true, keepAlive: true, ...DIALLING }), host),

  async listen(at: TcpAddress, { onAccepted, onError }: ListenerHandlers): Promise<Listener> {
    const server = createServer({ noDelay: true, keepAlive: true }, (socket) => onAccepted(new SocketStream(socket)));
    return listenerOf(server, at, onError);
  },
};

/** Binds `server`. Rejects with address_in_use, or config_invalid if the address cannot be used at all. */
export async function listenerOf(server: Server, at: TcpAddress, onError: (error: Error) => void): Promise<Listener> {
  drainAcceptQueue(server);
  await listen(server, at);
  // An accept error such as EMFILE loses one connection, but not the listener.
  server.on('error', onError);
  const bound = server.address();
  assert(bound !== null && typeof bound === 'object', 'a listening TCP server has an address');
  return {
    address: { host: bound.address, port: bound.port },
    close: () => new Promise((resolve) => server.close(() => resolve())),
  };
}

async function listen(server: Server, { host, port }: TcpAddress): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) => {
      const used = error.code === 'EADDRINUSE';
      const detail = used
        ? `the peer address ${host}:${port} is in use`
        : `cannot listen on ${host}:${port}: ${error.message}`;
      reject(new KvorumError(used ? 'address_in_use' : 'config_invalid', detail, { cause: error }));
    });
    server.listen(bindingOf({ host, port }), () => {
      server.removeAllListeners('error');
      resolve();
    });
  });
}

export class SocketStream implements ByteStream {
  readonly #socket: Socket;
  readonly #host: string;
  readonly #connected: string;
  #error: NodeJS.ErrnoException | null = null;

  /** Wraps a socket. A dialled one has its `host`, and is writable after the event `connected`. */
  constructor(socket: Socket, host = '', connected = 'connect') {
    this.#host = host;
    this.#socket = reads.attach(socket);
    this.#connected = connected;
  }

  get remote(): string {
    return `${this.#socket.remoteAddress ?? '?'}:${this.#socket.remotePort ?? 0}`;
  }

  get slowLookup(): string | null {
    return slowLookupOf(this.#host);
  }

  get queuedBytes(): number {
    return this.#socket.writableLength;
  }

  attach(handlers: StreamHandlers): void {
    const socket = this.#socket;
    socket.once(this.#connected, () => handlers.onConnected());
    socket.on('data', (chunk: Buffer) => handlers.onData(chunk));
    socket.on('end', () => handlers.onEnd());
    socket.on('error', (error: NodeJS.ErrnoException) => {
      this.#error = error;
    });
    socket.on('close', () => handlers.onClosed(this.#error));
  }

  write(buffers: readonly Uint8Array[]): void {
    const socket = this.#socket;
    if (buffers.length === 1) return void socket.write(buffers[0] as Uint8Array);
    socket.cork();
    for (const buffer of buffers) socket.write(buffer);
    socket.uncork();
  }

  end(): void {
    this.#socket.end();
  }

  destroy(): void {
    this.#socket.destroy();
  }
}
