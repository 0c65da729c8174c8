import type { Server, Socket } from 'node:net';
import { KvorumError } from '../../../base/errors/error.js';

/** The part of the connection limit that no stream may take, and its most connections. */
const RESERVED_SHARE = 1 / 8;
const RESERVED_MAX = 256;

/** Keeps the last connections of a listener for requests that end, such as those of probes and operators. */
export class ConnectionRoom {
  #open = 0;
  #streamsMax = Infinity;

  watch(server: Server): void {
    const { maxConnections } = server;
    const reserved = Math.min(Math.ceil(maxConnections * RESERVED_SHARE), RESERVED_MAX);
    this.#streamsMax = Math.max(1, maxConnections - reserved);
    const onClosed = (): void => void this.#open--;
    server.on('connection', (socket: Socket) => {
      this.#open++;
      socket.once('close', onClosed);
    });
  }

  /** Returns `busy` if an open connection may not be kept for a stream. */
  get refusal(): KvorumError | null {
    if (this.#open <= this.#streamsMax) return null;
    const detail = `With more than ${this.#streamsMax} connections, this replica takes no further streams (option api.connectionsMax)`;
    return new KvorumError('busy', detail);
  }
}
