/**
 * The server's end of multiplexed connections (base/multiplex-format.ts). Each request runs through the routes as if it
 * had a connection of its own, with its own login, rights, rate limit and metrics.
 *
 * Invariant: a request with an id above that of the GOAWAY frame has had no effect.
 */
import type { Buffer } from 'node:buffer';
import { IncomingMessage, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { requestHold } from '../../base/accept-drain.js';
import {
  encodeFrames,
  FrameReader,
  GOAWAY_ID,
  isMultiplexable,
  isWatch,
  MULTIPLEX_LIMITS,
  MULTIPLEX_PATH,
  MULTIPLEX_PROTOCOL,
  NO_BODY,
  WATCHES_PROTOCOL,
  type Frame,
} from '../../base/multiplex-format.js';
import { clearTimeout, nextTick, setImmediate, setTimeout } from '../../base/timers.js';
import type { ApiRequest } from '../../replica/router.js';
import { BufferedRequest, CollectedResponse, socketStandIn } from './buffered-messages.js';
import { holderOf, UNCOUNTED_BYTES, type BufferBudget } from './middleware/buffer-budget.js';
import { MultiplexedWatches, responseHead } from './multiplexed-watches.js';

/** The requests that one connection starts before it yields to the others: about ten milliseconds of work. */
const REQUESTS_PER_TURN = 256;
/** The charge of every request covers a head up to this length, whatever its headers. */
const SHORT_HEAD_BYTES = 512;
const PROTOCOLS: readonly unknown[] = [MULTIPLEX_PROTOCOL, WATCHES_PROTOCOL];
/** The time for the client to close first. Closing with unread requests would reset the connection, responses included. */
const LINGER_MS = 500;
/** The headers by which an HTTP proxy shows itself. A tunnel would bypass its balancing and its rules for paths. */
const PROXY_HEADERS: readonly string[] = ['via', 'forwarded', 'x-forwarded-for', 'x-real-ip'];

/**
 * A request whose Upgrade header counts only if it asks for a multiplexed connection. Once a server listens for
 * upgrades, Node.js would otherwise hand it every such request, such as those of `curl --http2`.
 */
export class SelectiveUpgrade extends IncomingMessage {
  /** The parser's finding. It is only declared, since the base constructor sets it before fields are initialised. */
  declare private offersUpgrade: boolean;

  get upgrade(): boolean {
    if (!this.offersUpgrade || this.method === 'CONNECT') return this.offersUpgrade;
    const { headers, method, url } = this;
    const isAsked = method === 'GET' && url === MULTIPLEX_PATH && PROTOCOLS.includes(headers.upgrade);
    return isAsked && !PROXY_HEADERS.some((name) => name in headers);
  }

  set upgrade(isOffered: boolean | null) {
    this.offersUpgrade = isOffered === true;
  }
}

export interface MultiplexHost {
  readonly buffers: BufferBudget;
  /** The time without traffic after which a connection is closed. */
  readonly idleMs: number;
  /** The time that a client may take to send one frame. */
  readonly frameMs: number;
  readonly serve: (request: IncomingMessage, response: ServerResponse) => void;
}

/** A response that waits for the socket. */
interface Unsent extends Frame {
  body: Buffer;
  readonly response: CollectedResponse | null;
}

export class MultiplexedConnection {
  readonly #socket: Socket;
  readonly #host: MultiplexHost;
  readonly #standIn: Socket;
  readonly #holder: string;
  /** Null if the client has asked for the protocol without watches. */
  readonly #watches: MultiplexedWatches | null;
  #reader = new FrameReader(MULTIPLEX_LIMITS.headBytes);
  /** The responses of the requests that were read, until they are written to the socket. */
  readonly #open = new Set<CollectedResponse>();
  #unsent: Unsent[] = [];
  /** The deadline of the incomplete frame; null if there is none. */
  #frameTimer: NodeJS.Timeout | null = null;
  #lastId = 0;
  #requestsLeft = REQUESTS_PER_TURN;
  #chargedBytes = 0;
  #isYielding = false;
  #isWriting = false;
  #isEnding = false;

  /** Completes the upgrade. `first` holds the bytes that followed the upgrade request. */
  constructor(socket: Socket, first: Buffer, host: MultiplexHost, protocol: string) {
    this.#socket = socket;
    this.#host = host;
    this.#holder = holderOf(null, socket);
    this.#standIn = socketStandIn(socket.remoteAddress ?? '');
    this.#watches = protocol === WATCHES_PROTOCOL ? new MultiplexedWatches(socket, () => this.#charge()) : null;
    this.#standIn.once('close', () => socket.destroy());
    socket.on('error', () => socket.destroy());
    socket.on('close', () => this.#onClosed());
    socket.on('end', () => this.end());
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('timeout', () => (this.#open.size === 0 ? this.end() : socket.destroy()));
    socket.setTimeout(host.idleMs);
    socket.write(`HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: ${protocol}\r\n\r\n`);
    this.#onData(first);
  }

  /** Drops the watches, reads no further requests, and closes the connection when those in progress are answered. */
  end(): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    this.#reader = new FrameReader(MULTIPLEX_LIMITS.headBytes);
    this.#socket.resume();
    this.#watches?.close();
    this.#send({ id: GOAWAY_ID, head: String(this.#lastId), body: NO_BODY, response: null });
  }

  destroy(): void {
    this.#socket.destroy();
  }

  #onData(chunk: Buffer): void {
    if (this.#isEnding) return;
    this.#reader.push(chunk);
    this.#read();
  }

  /** Starts the buffered requests, and pauses the socket if some of them must wait. */
  #read(): void {
    const socket = this.#socket;
    while (!this.#isEnding && !socket.destroyed && !this.#standIn.destroyed) {
      if (this.#reader.pendingBytes > 0 && this.#mustWait()) {
        socket.pause();
        break;
      }
      const frame = this.#reader.next();
      if (frame === null) {
        socket.resume();
        if (this.#reader.pendingBytes > 0) this.#awaitRestOfFrame();
        break;
      }
      this.#clearFrameTimer();
      this.#start(frame);
    }
    this.#charge();
  }

  /** Bounds the time and the memory of an incomplete frame, which is buffered before its client is authenticated. */
  #awaitRestOfFrame(): void {
    const { buffers, frameMs } = this.#host;
    if (this.#reader.pendingBytes > UNCOUNTED_BYTES && buffers.refusalOf(this.#holder) !== null) this.end();
    else this.#frameTimer ??= setTimeout(() => this.end(), frameMs).unref();
  }

  #clearFrameTimer(): void {
    if (this.#frameTimer !== null) clearTimeout(this.#frameTimer);
    this.#frameTimer = null;
  }

  /** Whether the next request must wait, for a response to be written or for the next turn. Either resumes reading. */
  #mustWait(): boolean {
    if (this.#isYielding || this.#open.size >= MULTIPLEX_LIMITS.requests) return true;
    if (this.#requestsLeft > 0 && !requestHold.isHolding) return false;
    this.#isYielding = true;
    const resume = (): void => {
      this.#isYielding = false;
      this.#requestsLeft = REQUESTS_PER_TURN;
      this.#read();
    };
    if (requestHold.isHolding) requestHold.run(resume);
    else setImmediate(resume);
    return true;
  }

  /** Serves one frame. A malformed frame ends the connection, after the responses to the frames before it. */
  #start(frame: Frame | 'oversized'): void {
    if (frame === 'oversized') return this.end();
    const { head, id } = frame;
    this.#requestsLeft--;
    if (id <= this.#lastId) return this.#watches?.control(frame) === true ? undefined : this.end();
    const parsed = parseRequest(frame);
    const watches = this.#watches !== null && isWatch(head) ? this.#watches : null;
    if (parsed === null || (watches === null && !isMultiplexable(parsed.url))) return this.end();
    this.#lastId = id;
    const request = new BufferedRequest(this.#standIn, parsed);
    if (watches !== null) return this.#host.serve(request, watches.add(id, request));
    const response: CollectedResponse = new CollectedResponse(request, (collected) => {
      if (collected === null) this.destroy();
      else this.#send({ id, head: responseHead(collected), body: collected.body, response });
    });
    this.#open.add(response);
    if (head.length > SHORT_HEAD_BYTES) this.#host.buffers.holdHead(response, this.#holder);
    this.#host.serve(request, response);
  }

  /** Charges the unanswered requests, the unread input and the unsent events to the buffer budget. */
  #charge(): void {
    const { buffers } = this.#host;
    const unread = Math.max(0, this.#reader.pendingBytes - UNCOUNTED_BYTES);
    const unsent = this.#watches === null ? 0 : Math.max(0, this.#socket.writableLength - UNCOUNTED_BYTES);
    const requests = this.#open.size + (this.#watches?.opening ?? 0);
    const bytes = this.#socket.destroyed ? 0 : unread + unsent + requests * buffers.pipelinedBytes;
    const grows = bytes > this.#chargedBytes;
    buffers.count(this.#holder, bytes - this.#chargedBytes);
    this.#chargedBytes = bytes;
    if (grows && buffers.isOverrun(this.#holder)) this.destroy();
  }

  #send(unsent: Unsent): void {
    this.#unsent.push(unsent);
    if (this.#isWriting) return;
    this.#isWriting = true;
    nextTick(() => this.#write());
  }

  /** Writes all small responses and one piece of a large one, so that a large response delays no other. */
  #write(): void {
    if (this.#socket.destroyed) return;
    const { bodyBytes } = MULTIPLEX_LIMITS;
    const whole = this.#unsent.filter(({ body }) => body.length <= bodyBytes);
    this.#unsent = this.#unsent.filter(({ body }) => body.length > bodyBytes);
    const frames: Frame[] = [...whole];
    const large = this.#unsent.shift();
    if (large !== undefined) {
      frames.push({ id: large.id, head: '', body: large.body.subarray(0, bodyBytes) });
      large.body = large.body.subarray(bodyBytes);
      this.#unsent.push(large);
    }
    this.#socket.write(encodeFrames(frames), () => this.#onWritten(whole));
  }

  #onWritten(written: readonly Unsent[]): void {
    for (const { response } of written) {
      if (response !== null && this.#open.delete(response)) response.release();
    }
    this.#read();
    if (this.#unsent.length > 0) return this.#write();
    this.#isWriting = false;
    if (!this.#isEnding || this.#open.size > 0) return;
    this.#socket.end();
    setTimeout(() => this.destroy(), LINGER_MS).unref();
  }

  #onClosed(): void {
    for (const response of this.#open) response.release();
    this.#open.clear();
    this.#watches?.close();
    this.#clearFrameTimer();
    this.#unsent = [];
    this.#standIn.destroy();
    this.#charge();
  }
}

/** The characters that HTTP allows in a method, a URL, and the names and values of headers. */
const REQUEST_HEAD = /^(?:GET|PUT|POST|DELETE)\n[\x21-\x7e]+(?:\n[a-z0-9-]+\n[\t\x20-\x7e\x80-\xff]*)*$/;

/** Parses a request frame; null if it is malformed. */
function parseRequest({ body, head }: Frame): Omit<ApiRequest, 'client'> | null {
  if (!REQUEST_HEAD.test(head)) return null;
  const lines = head.split('\n');
  const [method = '', url = ''] = lines;
  const headers: Record<string, string> = {};
  for (let at = 2; at < lines.length; at += 2) {
    const name = lines[at] ?? '';
    if (Object.hasOwn(headers, name) || name === 'content-length' || name === 'transfer-encoding') return null;
    headers[name] = lines[at + 1] ?? '';
  }
  return { method, url, headers, body: body.length === 0 ? null : body };
}
