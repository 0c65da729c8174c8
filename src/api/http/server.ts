import { createServer, type IncomingMessage, type Server, type ServerOptions, type ServerResponse } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Quota } from '../../access/quota.js';
import { drainAcceptQueue, requestHold } from '../../base/accept-drain.js';
import { KvorumError } from '../../base/errors/error.js';
import { LIMITS } from '../../base/limits.js';
import { silentLogger, type Logger } from '../../base/logger.js';
import { WATCHES_PROTOCOL } from '../../base/multiplex-format.js';
import { clearInterval, setInterval, withRealTicks } from '../../base/timers.js';
import { bindingOf } from '../../config/address.js';
import { isLoopback } from '../../config/address.js';
import type { Router } from '../../replica/router.js';
import { NO_CERTIFICATE, PendingHandshakes, serverOptions, type Acceptor } from '../../tls/accept.js';
import type { Credentials } from '../../tls/credentials.js';
import { bareProbeResponse, peekRequest } from './bare-probe.js';
import { buildApplication, type Application } from './build.js';
import { createContext, type PageOptions, type ServerContext } from './context.js';
import { endUnparsed, isRefused } from './middleware/closing.js';
import { acceptAbsoluteForm, parserRefusal, refusalOf, refuse, refuseSocket } from './middleware/guard.js';
import { HostAllowlist } from './middleware/host-allowlist.js';
import { MultiplexedConnection, SelectiveUpgrade, type MultiplexHost } from './multiplex.js';
import { PeerRequestServer } from './peers/peer-requests.js';
import { LongHeads } from './middleware/long-heads.js';

export interface HttpServerOptions extends PageOptions {
  readonly host: string;
  /** Port 0 lets the system choose a free one. */
  readonly port: number;
  readonly logger?: Logger;
  /** The port's certificate; absent for plaintext. */
  readonly tls?: Credentials | null;
  /**
   * Additional Host names that a loopback port accepts while the cluster has no users (middleware/host-allowlist.ts).
   */
  readonly allowedHosts?: readonly string[];
  /** The most concurrent client connections; further ones are closed at once. */
  readonly connectionsMax?: number;
  /** The largest request body; larger ones get 413. Defaults to LIMITS.requestBytes. */
  readonly bodyBytesMax?: number;
  /** The budget for bodies and unsent responses of all clients. The default depends on the heap size. */
  readonly bufferBytesMax?: number;
  /** How long a client may take to send the headers of a request. Default 10 s. */
  readonly headersTimeoutMs?: number;
  /** How long a client may take to send a whole request. Default 30 s. */
  readonly requestTimeoutMs?: number;
  /** How long a connection without a request stays open. Default 30 s. */
  readonly keepAliveTimeoutMs?: number;
  /** The interval at which the header and request timeouts are checked. Default 2 s. */
  readonly timeoutCheckMs?: number;
}

export interface HttpServer {
  /** The address that the server is bound to. */
  readonly address: { readonly host: string; readonly port: number };
  readonly listener: Server;
  /** Serves a plaintext connection that another process has accepted, or answers it with its `refusal`. */
  adopt(socket: Socket, remoteAddress: string, refusal: string | null): void;
  /**
   * Stops accepting, lets requests in progress finish, and closes idle connections. Resolves when no connection is
   * left.
   */
  drain(): Promise<void>;
  /** Closes the listener and all connections at once. */
  close(): Promise<void>;
}

const CONNECTIONS_MAX = 10_000;
const IDLE_TIMEOUT_MS = 60_000;
/** The Allow header for `OPTIONS *`. */
const METHODS = 'DELETE, GET, HEAD, OPTIONS, POST, PUT';
/** While draining, connections that have become idle are closed this often. */
const DRAIN_SWEEP_MS = 20;

/** Starts the HTTP API of one replica. Rejects with `address_in_use`. */
export async function createHttpServer(router: Router, options: HttpServerOptions): Promise<HttpServer> {
  const context = createContext(router, options.logger ?? silentLogger, options.bufferBytesMax, options);
  const bodyBytesMax = options.bodyBytesMax ?? LIMITS.requestBytes;
  const application = await buildApplication(context, bodyBytesMax);
  const multiplexed = new Set<MultiplexedConnection>();
  const sockets = createSocketServer(application, context, options, bodyBytesMax, multiplexed);
  try {
    await listen(sockets.server, options);
  } catch (error) {
    await withRealTicks(() => application.app.close());
    throw error;
  }
  return new RunningServer(sockets, multiplexed, application, context);
}

interface Sockets {
  readonly server: Server;
  /** Connections that are still in their TLS handshake; null for plaintext. */
  readonly handshakes: PendingHandshakes | null;
  /** Takes connections after their TLS handshake. */
  readonly acceptor: Acceptor;
}

function settingsOf(options: HttpServerOptions): ServerOptions {
  return {
    IncomingMessage: SelectiveUpgrade,
    maxHeaderSize: LIMITS.httpHeadBytes,
    headersTimeout: options.headersTimeoutMs ?? 10_000,
    requestTimeout: options.requestTimeoutMs ?? 30_000,
    keepAliveTimeout: options.keepAliveTimeoutMs ?? 30_000,
    connectionsCheckingInterval: options.timeoutCheckMs ?? 2000,
    noDelay: true,
    insecureHTTPParser: false,
  };
}

/** Creates the node:http server with the limits of rule F6. Node's defaults assume a proxy in front. */
function createSocketServer(
  { app }: Application,
  context: ServerContext,
  options: HttpServerOptions,
  bodyBytesMax: number,
  multiplexed: Set<MultiplexedConnection>,
): Sockets {
  const { buffers, router } = context;
  const settings = settingsOf(options);
  const { tls = null } = options;
  const sockets = tls === null ? createPlainServer(settings) : createSecureServer(tls, settings, router);
  const { server } = sockets;
  if (router.quota !== undefined && tls === null) limitConnections(server, router.quota, router);
  server.maxConnections = options.connectionsMax ?? CONNECTIONS_MAX;
  context.room.watch(server);
  server.maxHeadersCount = 0; // Headers are bounded by bytes only: beyond a count, Node.js drops them without an error.
  server.timeout = IDLE_TIMEOUT_MS; // Disconnects a client that does not read its response.
  // A client may half-close the connection after its request. Node's types omit this property.
  (server as Server & { httpAllowHalfOpen: boolean }).httpAllowHalfOpen = true;
  const refuseCounted = (request: IncomingMessage, response: ServerResponse, error: KvorumError): void => {
    router.countRefused('http', error.code);
    refuse(request, response, error);
  };
  const heads = watchHeads(server, buffers, tls !== null);
  let allowlist: HostAllowlist | null = null;
  server.once('listening', () => {
    const { address } = server.address() as AddressInfo;
    if (isLoopback(address)) allowlist = new HostAllowlist(router, [options.host, ...(options.allowedHosts ?? [])]);
  });
  const check = (request: IncomingMessage): KvorumError | null =>
    refusalOf(request) ?? allowlist?.refusalOf(request) ?? null;
  const route = (request: IncomingMessage, response: ServerResponse): void => {
    if (request.socket.destroyed) return;
    dropUnusedContentType(request);
    app.routing(request, response);
  };
  const serve = (request: IncomingMessage, response: ServerResponse): void => {
    if (request.socket.destroyed) return; // The parser continues through its buffered input after the socket is destroyed.
    if (response.socket === null && !buffers.admitPipelined(request.socket, response)) return;
    if (request.url === '*' && request.method === 'OPTIONS') {
      response.writeHead(204, { allow: METHODS }).end();
      return;
    }
    acceptAbsoluteForm(request);
    const refusal = heads.admit(request, response) ?? check(request);
    if (refusal !== null) refuseCounted(request, response, refusal);
    else if (requestHold.isHolding) requestHold.run(() => route(request, response));
    else route(request, response);
  };
  server.on('request', serve);
  server.on('checkContinue', (request: IncomingMessage, response: ServerResponse) => {
    if (Number(request.headers['content-length'] ?? 0) > bodyBytesMax) {
      refuseCounted(request, response, new KvorumError('request_too_large'));
      return;
    }
    response.writeContinue();
    serve(request, response);
  });
  // A parser error stays behind the held requests of its connection.
  server.on('clientError', (failure: Error, socket: Duplex) =>
    requestHold.run(() => onParserError(router, failure, socket)),
  );
  server.on('connect', (_request: IncomingMessage, socket: Duplex) => {
    refuseSocket(socket, new KvorumError('method_not_allowed', 'CONNECT is for proxies'));
  });
  serveUpgrades(server, context, multiplexed, { check, route });
  drainAcceptQueue(server);
  return sockets;
}

function watchHeads(server: Server, buffers: ServerContext['buffers'], isSecure: boolean): LongHeads {
  const heads = new LongHeads(buffers);
  server.on(isSecure ? 'secureConnection' : 'connection', (socket: Socket) => heads.watch(socket));
  server.on('upgrade', (_request: IncomingMessage, socket: Socket) => heads.forget(socket));
  return heads;
}

/** Turns the connections that ask for it into multiplexed ones, which stay in `open` until they close. */
function serveUpgrades(
  server: Server,
  context: ServerContext,
  open: Set<MultiplexedConnection>,
  { check, route }: { check(this: void, request: IncomingMessage): KvorumError | null; route: MultiplexHost['serve'] },
): void {
  const host = { buffers: context.buffers, idleMs: IDLE_TIMEOUT_MS, frameMs: server.requestTimeout, serve: route };
  server.on('upgrade', (request: IncomingMessage, socket: Socket, first: Buffer) => {
    if (isRefused(socket) || !mayAnswer(socket)) return void socket.destroy();
    const protocol = request.headers.upgrade ?? '';
    const crowded = protocol === WATCHES_PROTOCOL ? context.room.refusal : null;
    const refusal = context.draining ? new KvorumError('draining') : (check(request) ?? crowded);
    if (refusal !== null) return refuseConnection(socket, refusal, context.router);
    const connection = new MultiplexedConnection(socket, first, host, protocol);
    open.add(connection);
    socket.once('close', () => open.delete(connection));
  });
}

/** Answers a connection that node:http does not serve with an error, and closes it. */
function refuseConnection(socket: Socket, error: KvorumError, router: Pick<Router, 'countRefused'>): void {
  router.countRefused('http', error.code);
  socket.on('error', () => socket.destroy());
  refuseSocket(socket, error);
  socket.resume();
}

/** Refuses connections beyond the per-client limit with an error response. */
function limitConnections(server: Server, quota: Quota, router: Router): void {
  const [serve] = server.listeners('connection') as ((socket: Socket) => void)[];
  server.removeAllListeners('connection');
  server.on('connection', (socket: Socket) => {
    if (mayConnect(socket, quota, router)) serve?.call(server, socket);
  });
}

/** Drops the Content-Type of a GET without a body: some clients send an invalid one. */
function dropUnusedContentType({ headers, method }: IncomingMessage): void {
  if (method !== 'GET' || headers['content-type'] === undefined) return;
  const hasBody = headers['transfer-encoding'] !== undefined || (headers['content-length'] ?? '0') !== '0';
  if (!hasBody) delete headers['content-type'];
}

function onParserError(router: Router, failure: Error, socket: Duplex): void {
  if (isRefused(socket)) return;
  const error = parserRefusal(failure);
  if (error === null || !socket.writable || !mayAnswer(socket)) {
    socket.destroy();
    return;
  }
  router.countRefused('http', error.code);
  refuseSocket(socket, error);
}

/** A socket with node:http's internal reference to the response in progress. */
interface HttpSocket extends Duplex {
  readonly _httpMessage?: (ServerResponse & { readonly req: IncomingMessage }) | null;
}

/**
 * False if the client would take a parser error for the response to an earlier, complete request, which may yet take
 * effect. The connection is then closed without a response.
 */
function mayAnswer(socket: HttpSocket): boolean {
  const current = socket._httpMessage;
  return current === undefined || current === null || (!current.headersSent && !current.req.complete);
}

function listen(server: Server, { host, logger, port }: HttpServerOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', (error: Error & { code?: string }) => {
      const inUse = error.code === 'EADDRINUSE';
      const detail = `${host}:${port} is in use (option replicas.*.http)`;
      reject(inUse ? new KvorumError('address_in_use', detail, { cause: error }) : error);
    });
    server.listen(bindingOf({ host, port }), () => {
      // An accept error such as ENFILE loses one connection, but not the listener.
      server.removeAllListeners('error');
      server.on('error', (error) => logger?.error('http_listener_failed', { detail: error.message }));
      resolve();
    });
  });
}

class RunningServer implements HttpServer {
  readonly address: { readonly host: string; readonly port: number };
  readonly listener: Server;
  readonly #acceptor: Acceptor;
  readonly #handshakes: PendingHandshakes | null;
  readonly #multiplexed: ReadonlySet<MultiplexedConnection>;
  readonly #application: Application;
  readonly #context: ServerContext;
  readonly #peers: PeerRequestServer;
  #stopped: Promise<void> | null = null;

  constructor(
    { acceptor, handshakes, server }: Sockets,
    multiplexed: ReadonlySet<MultiplexedConnection>,
    application: Application,
    context: ServerContext,
  ) {
    this.#multiplexed = multiplexed;
    this.listener = server;
    this.#acceptor = acceptor;
    this.#handshakes = handshakes;
    this.#application = application;
    this.#context = context;
    this.#peers = new PeerRequestServer(context.router, (request, response) =>
      application.app.routing(request, response),
    );
    context.router.departure.onDismissal(() => this.#dismiss());
    const bound = server.address() as AddressInfo;
    this.address = { host: bound.address, port: bound.port };
  }

  adopt(socket: Socket, remoteAddress: string, refusal: string | null): void {
    if (this.#stopped !== null) return void socket.destroy();
    socket.allowHalfOpen = true;
    Object.defineProperty(socket, 'remoteAddress', { value: remoteAddress });
    if (refusal === null) this.#acceptor.accept(socket);
    else this.#acceptor.refuse(socket, refusal);
  }

  async drain(): Promise<void> {
    this.#context.draining = true;
    this.#dismiss();
    await Promise.all([this.#stop(), this.#peers.drain()]);
  }

  /** Ends the watches and the multiplexed connections, whose clients then continue at another replica. */
  #dismiss(): void {
    for (const end of this.#context.streams) end(new KvorumError('draining'));
    for (const connection of this.#multiplexed) connection.end();
  }

  async close(): Promise<void> {
    void this.#peers.drain();
    const stopped = this.#stop();
    this.listener.closeAllConnections();
    for (const connection of this.#multiplexed) connection.destroy();
    this.#context.flushAudit.close();
    await stopped;
    await withRealTicks(() => this.#application.app.close());
  }

  /** Stops accepting connections; resolves when the last one is closed. */
  #stop(): Promise<void> {
    this.#stopped ??= new Promise((resolve) => {
      const sweep = setInterval(() => this.listener.closeIdleConnections(), DRAIN_SWEEP_MS);
      this.listener.close(() => {
        clearInterval(sweep);
        resolve();
      });
      this.listener.closeIdleConnections();
      this.#handshakes?.close();
    });
    return this.#stopped;
  }
}

/**
 * Creates a TLS server, which also accepts plaintext if the topology says so. Refused connections are counted in the
 * metrics.
 */
function createSecureServer(
  credentials: Credentials,
  options: ServerOptions,
  router: Pick<Router, 'countRefused' | 'departure' | 'liveness' | 'quota' | 'readiness'>,
): Sockets {
  // Half-open connections are allowed, as on the plaintext server.
  const server = createHttpsServer({ ...options, ...serverOptions(credentials), allowHalfOpen: true });
  const [serve] = server.listeners('secureConnection') as ((socket: Socket) => void)[];
  const acceptor: Acceptor = {
    accept: (socket) => {
      if (router.quota === undefined || mayConnect(socket, router.quota, router)) serve?.call(server, socket);
    },
    refuse: (socket, why) => {
      const error = new KvorumError('connection_refused', `${why}${why.includes('TLS') ? ': use https://' : ''}`);
      if (why !== NO_CERTIFICATE) return refuseConnection(socket, error, router);
      peekRequest(socket, (request) => {
        const response = bareProbeResponse(request, router);
        if (response === null) refuseConnection(socket, error, router);
        else endUnparsed(socket.resume(), response);
      });
    },
  };
  return { server, acceptor, handshakes: new PendingHandshakes(server, credentials, acceptor) };
}

function createPlainServer(options: ServerOptions): Sockets {
  const server = createServer(options);
  const acceptor: Acceptor = {
    accept: (socket) => server.emit('connection', socket),
    refuse: (socket) => socket.destroy(),
  };
  return { server, acceptor, handshakes: null };
}

/** Admits a connection, or returns false after refusing one beyond the limit for its address. */
function mayConnect(socket: Socket, quota: Quota, router: Pick<Router, 'countRefused'>): boolean {
  const { remoteAddress = '' } = socket;
  if (quota.connected(remoteAddress)) {
    socket.once('close', () => quota.disconnected(remoteAddress));
    return true;
  }
  refuseConnection(socket, new KvorumError('rate_limited', 'There are too many connections from this address'), router);
  return false;
}
