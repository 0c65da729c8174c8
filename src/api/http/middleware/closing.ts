import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { clearTimeout, setTimeout } from '../../../base/timers.js';
import { BufferedRequest } from '../buffered-messages.js';

/**
 * Bounds for a lingering close, as in nginx. Closing a socket with unread bytes resets it, and a refused client that is
 * still sending would miss the response. So the rest of its request is read and discarded first.
 */
const LINGER_IDLE_MS = 2000;
const LINGER_TOTAL_MS = 30_000;
const LINGER_BYTES_MAX = 1024 ** 3;

/** Connections that close after their current response; later requests on them are ignored. */
const refused = new WeakSet<object>();

/** True if the request has a body that was not read from its socket to the end. */
export function isArriving(request: IncomingMessage): boolean {
  if (request instanceof BufferedRequest) return false;
  const { headers, readableEnded } = request;
  return !readableEnded && (headers['transfer-encoding'] !== undefined || (headers['content-length'] ?? '0') !== '0');
}

export function isRefused(socket: object): boolean {
  return refused.has(socket);
}

/** Sends a response with `connection: close`, lingering while the request body is still arriving. */
export function endRefused(request: IncomingMessage, response: ServerResponse, body: string | Buffer): void {
  refused.add(request.socket);
  if (!isArriving(request)) {
    response.end(body);
    return;
  }
  let bytes = 0;
  const end = (): void => {
    clearTimeout(idle);
    clearTimeout(total);
    request.off('data', count);
    response.end();
  };
  const idle = setTimeout(end, LINGER_IDLE_MS);
  const total = setTimeout(end, LINGER_TOTAL_MS);
  const count = (piece: Buffer): void => {
    bytes += piece.length;
    if (bytes > LINGER_BYTES_MAX) end();
    else idle.refresh();
  };
  request.on('data', count);
  request.once('end', end);
  request.once('close', end);
  response.write(body);
}

/** Responds on a connection with a parse error and ends it. Further input is discarded. */
export function endUnparsed(socket: Duplex, answer: string): void {
  refused.add(socket);
  const timer = setTimeout(() => socket.destroy(), LINGER_IDLE_MS);
  socket.once('close', () => clearTimeout(timer));
  socket.end(answer);
}

/**
 * Responds to a timed-out request and destroys the connection, so that a late remainder cannot complete the request.
 */
export function endLate(socket: Duplex, answer: string): void {
  refused.add(socket);
  socket.end(answer, () => socket.destroy());
}
