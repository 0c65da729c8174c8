/** Bounds the memory of request heads. A URL may carry several keys, and so be far longer than the headers. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { clearInterval, setInterval } from '../../../base/timers.js';
import { holderOf, UNCOUNTED_BYTES, type BufferBudget } from './buffer-budget.js';

/** The bytes of the unfinished long heads of all connections. Node's parser holds them outside the heap. */
const UNFINISHED_BYTES_MAX = 64 * 1024 * 1024;
/** Fewer connections cannot exceed that. */
const UNWATCHED_CONNECTIONS = Math.floor(UNFINISHED_BYTES_MAX / LIMITS.httpHeadBytes);
const SWEEP_MS = 100;
/** The copies of a URL on the heap while its request is served: as sent, decoded, and as keys. */
const URL_COPIES = 3;

export class LongHeads {
  readonly #buffers: BufferBudget;
  /** For each connection, the number of received bytes after which its next head begins. */
  readonly #starts = new Map<Socket, number>();
  #timer: NodeJS.Timeout | null = null;

  constructor(buffers: BufferBudget) {
    this.#buffers = buffers;
  }

  watch(socket: Socket): void {
    this.#starts.set(socket, 0);
    socket.once('close', () => this.forget(socket));
    if (this.#starts.size > UNWATCHED_CONNECTIONS) this.#timer ??= setInterval(() => this.#sweep(), SWEEP_MS).unref();
  }

  /** Ends the watch of a connection that has closed, or no longer speaks HTTP. */
  forget(socket: Socket): void {
    this.#starts.delete(socket);
    if (this.#timer === null || this.#starts.size > UNWATCHED_CONNECTIONS) return;
    clearInterval(this.#timer);
    this.#timer = null;
  }

  /** Notes a complete head, and charges a long URL until the response is sent. Returns the refusal of the request, or null. */
  admit(request: IncomingMessage, response: ServerResponse): KvorumError | null {
    const { headers, rawHeaders, socket, url = '' } = request;
    if (headers['transfer-encoding'] === undefined) this.#expectAfter(socket, Number(headers['content-length'] ?? 0));
    else {
      this.#expectAfter(socket, Number.POSITIVE_INFINITY);
      request.once('end', () => this.#expectAfter(socket, 0));
    }
    let headerBytes = 0;
    for (const text of rawHeaders) headerBytes += text.length;
    if (headerBytes > LIMITS.httpHeaderBytes) return new KvorumError('headers_too_large');
    if (url.length <= UNCOUNTED_BYTES) return null;
    const holder = holderOf(null, socket);
    const refusal = this.#buffers.refusalOf(holder);
    if (refusal === null) this.#buffers.holdFor(response, holder, URL_COPIES * url.length);
    return refusal;
  }

  #expectAfter(socket: Socket, bodyBytes: number): void {
    if (this.#starts.has(socket)) this.#starts.set(socket, socket.bytesRead + bodyBytes);
  }

  /** Closes the connections whose unfinished heads do not fit. */
  #sweep(): void {
    let bytes = 0;
    for (const [socket, start] of this.#starts) {
      const unfinished = socket.bytesRead - start;
      // More than a head is the discarded input of a refused request.
      if (unfinished <= UNCOUNTED_BYTES || unfinished > 2 * LIMITS.httpHeadBytes) continue;
      bytes += unfinished;
      if (bytes > UNFINISHED_BYTES_MAX) socket.destroy();
    }
  }
}
