/** The process of a replica's stand-in (stand-in.ts). It ends with the replica. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { connect as connectTls, createServer as createTlsServer, type SecureContextOptions } from 'node:tls';
import { performance } from '../base/timers.js';
import { peekRequest, textResponse } from '../api/http/bare-probe.js';
import { DIALLING } from '../base/dialling.js';
import { parseAddress } from '../config/address.js';
import { allOk, renderChecks } from '../observe/health.js';
import { NO_CERTIFICATE, PendingHandshakes, serverOptions } from '../tls/accept.js';
import { PULSES } from '../transport/tcp/streams.js';
import type { Beat, Relayed, ToStandIn } from './stand-in-messages.js';

type Begin = Extract<ToStandIn, { type: 'begin' }>;

/** The silence after which the replica counts as hung, and probes are left to it. */
const SILENCE_MS_MAX = 10_000;
const PROBE = /^(GET|HEAD) \/(livez|health)(\?verbose(?:=true|=1)?)? HTTP\/1\.[01]\r\n/;

let shift: { readonly begin: Begin; readonly listener: Server | undefined } | null = null;
let last: { readonly beat: Beat; readonly atMs: number } | null = null;
const pulsed = new Map<string, Socket>();

function onMessage(message: ToStandIn, handle: unknown): void {
  shift?.listener?.close();
  for (const socket of pulsed.values()) socket.destroy();
  shift = null;
  if (message.type === 'end') return;
  shift = { begin: message, listener: handle === undefined ? undefined : serve(handle, message) };
  onBeat(message.beat);
}

function onBeat(beat: Beat): void {
  last = { beat, atMs: performance.now() };
  const { peerTls = null, self = '' } = shift?.begin ?? {};
  if (peerTls === null) return;
  for (const address of beat.peers) (pulsed.get(address) ?? dial(address, peerTls))?.write(`${self}\n`);
}

/** The peer's identity is not checked: a pulse tells only the id of this replica. */
function dial(address: string, options: SecureContextOptions): Socket | null {
  const to = parseAddress(address);
  if (typeof to === 'string') return null;
  const socket = connectTls({
    ...options,
    ...to,
    ...DIALLING,
    ALPNProtocols: [PULSES],
    checkServerIdentity: () => undefined,
  });
  pulsed.set(address, socket);
  socket.on('error', () => socket.destroy()).on('close', () => pulsed.delete(address));
  return socket.setNoDelay(true).resume();
}

function serve(handle: unknown, { connectionsMax, httpTls }: Begin): Server {
  const listener = createServer({ allowHalfOpen: true, noDelay: true }).listen(handle);
  listener.maxConnections = connectionsMax;
  listener.on('error', () => undefined); // An accept error loses one connection.
  if (httpTls === null) return listener.on('connection', onClient);
  const credentials = { ...httpTls, port: 'http', onChange: () => undefined } as const;
  const secure = createTlsServer({ ...serverOptions(credentials), ALPNProtocols: ['http/1.1'], allowHalfOpen: true });
  void new PendingHandshakes(secure, credentials, {
    accept: onClient,
    refuse: (socket, why) => (why === NO_CERTIFICATE ? onClient(socket, why) : void relay(socket, why)),
  });
  return listener.on('connection', (socket) => secure.emit('connection', socket));
}

function onClient(socket: Socket, refusal: string | null = null): void {
  peekRequest(socket, (request) => {
    const response = probeResponse(request, refusal !== null);
    if (response === null) void relay(socket, refusal);
    else socket.resume().end(response, () => socket.destroy());
  });
}

/** The response to a whole probe of a live replica; null for any other request. `isBare`: see bare-probe.ts. */
function probeResponse(request: string, isBare: boolean): string | null {
  const [, method = '', endpoint, verbose] = PROBE.exec(request) ?? [];
  if (endpoint === undefined || request.indexOf('\r\n\r\n') !== request.length - 4) return null;
  if (last === null || performance.now() - last.atMs > SILENCE_MS_MAX || !allOk(last.beat.liveness)) return null;
  if (isBare) return endpoint === 'livez' ? textResponse(method, true, 'ok') : null;
  const body = endpoint === 'health' ? 'OK' : renderChecks(endpoint, last.beat.liveness, verbose !== undefined);
  return textResponse(method, true, body);
}

/** Passes a connection to the replica, through a pair of sockets: a TLS session cannot change its process. */
async function relay(client: Socket, refusal: string | null): Promise<void> {
  const message: Relayed = { remoteAddress: client.remoteAddress ?? '', refusal };
  client.on('error', () => client.destroy());
  const pair = client.destroyed ? null : await socketPair().catch(() => null);
  if (pair === null) return void client.destroy();
  const [near, far] = pair;
  near.on('error', () => client.destroy()).on('end', () => client.destroySoon());
  client.on('close', () => near.destroy());
  process.send?.(message, far, {}, (error) => {
    if (error !== null || client.destroyed) for (const socket of [client, near, far]) socket.destroy();
    else client.pipe(near).pipe(client);
  });
}

/** Two connected sockets, of which the second does not read. */
async function socketPair(): Promise<readonly [Socket, Socket]> {
  const server = createServer({ allowHalfOpen: true, noDelay: true }).listen(0, '127.0.0.1');
  try {
    await once(server, 'listening');
    const far = connect({ host: '127.0.0.1', port: (server.address() as AddressInfo).port, noDelay: true }).pause();
    const [[near]] = (await Promise.all([once(server, 'connection'), once(far, 'connect')])) as [[Socket], unknown];
    if (near.remotePort === far.localPort && near.remoteAddress === far.localAddress) return [near, far];
    for (const socket of [near, far]) socket.destroy();
    throw new Error('another process has connected first');
  } finally {
    server.close();
  }
}

// A signal to the process group drains the replica, whose relayed requests must finish.
for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM', 'SIGUSR1', 'SIGUSR2']) process.on(signal, () => undefined);
process.on('message', (message, handle) => onMessage(message as ToStandIn, handle));
createInterface(process.stdin)
  .on('line', (line) => onBeat(JSON.parse(line) as Beat))
  .on('close', () => process.exit(0));
