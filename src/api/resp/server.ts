import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { createServer as createSecureServer } from 'node:tls';
import { drainAcceptQueue } from '../../base/accept-drain.js';
import { DirectReads } from '../../base/direct-reads.js';
import { KvorumError } from '../../base/errors/error.js';
import { silentLogger } from '../../base/logger.js';
import { bindingOf } from '../../config/address.js';
import { sizeReadsFor } from '../../commands/reply-limit.js';
import type { Router } from '../../replica/router.js';
import { PendingHandshakes, serverOptions } from '../../tls/accept.js';
import { BACKLOG, KEEP_ALIVE_SECONDS } from './limits.js';
import { memoryLimitBytes } from './memory.js';
import { survivingWriteErrors } from './write-errors.js';
import { RespService } from './service.js';
import type { RespServer, RespServerOptions } from './types.js';

/** The extra connections that a TLS port admits beyond the limit, for handshakes and refusals in progress. */
const HANDSHAKES_MAX = 256;

/** Starts the Redis protocol server. Resolves when the port is open, and rejects with `address_in_use`. */
export async function createRespServer(router: Router, options: RespServerOptions): Promise<RespServer> {
  sizeReadsFor(memoryLimitBytes());
  const server = new RespListener(router, options);
  await server.listen();
  return server;
}

/** Accepts TCP or TLS connections for a RespService. */
class RespListener implements RespServer {
  readonly #options: RespServerOptions;
  readonly #service: RespService;
  readonly #server: Server;
  /** The TLS handshakes in progress, or null without TLS. */
  readonly #arrivals: PendingHandshakes | null;
  #closed: Promise<void> | null = null;

  constructor(router: Router, options: RespServerOptions) {
    const service = new RespService(router, options);
    this.#options = options;
    this.#service = service;
    // A client that has closed its half of the connection still waits for the answers.
    const settings = { allowHalfOpen: true, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_SECONDS * 1000 };
    const { tls = null } = options;
    const reads = new DirectReads();
    const accept = (socket: Socket): void =>
      service.accept(survivingWriteErrors(reads.attach(socket)).setNoDelay(true));
    if (tls === null) {
      this.#server = createServer(settings, accept);
      this.#arrivals = null;
    } else {
      const server = createSecureServer({ ...settings, ...serverOptions(tls) });
      server.maxConnections = service.limits.connections + HANDSHAKES_MAX;
      this.#server = server;
      this.#arrivals = new PendingHandshakes(server, tls, {
        accept,
        refuse: (socket, why) => service.refuse(socket, `ERR ${why}`),
      });
    }
  }

  async listen(): Promise<void> {
    const { host, logger = silentLogger, port } = this.#options;
    drainAcceptQueue(this.#server);
    await new Promise<void>((resolve, reject) => {
      const onError = (error: NodeJS.ErrnoException): void => {
        const inUse = error.code === 'EADDRINUSE';
        const text = `${host}:${port} (option redis of the replica): ${error.message}`;
        reject(new KvorumError(inUse ? 'address_in_use' : 'config_invalid', text, { cause: error }));
      };
      this.#server.once('error', onError);
      this.#server.listen({ ...bindingOf({ host, port }), backlog: BACKLOG }, () => {
        this.#server.off('error', onError);
        this.#server.on('error', (error) => logger.error('resp_listener_failed', { detail: error.message }));
        resolve();
      });
    });
    this.#service.port = (this.#server.address() as AddressInfo).port;
  }

  get address(): RespServer['address'] {
    const { host, port } = this.#service;
    return { host, port };
  }

  drain(): Promise<void> {
    const closed = this.#stopListening();
    this.#service.drain();
    return closed;
  }

  close(): Promise<void> {
    const closed = this.#stopListening();
    this.#service.close();
    return closed;
  }

  #stopListening(): Promise<void> {
    this.#closed ??= new Promise((resolve) => this.#server.close(() => resolve()));
    this.#arrivals?.close();
    return this.#closed;
  }
}
