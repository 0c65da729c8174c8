/**
 * The watches of one multiplexed connection. Each has its own credit, which its client renews as it reads, so a watch
 * that is not read stops alone while the connection goes on.
 *
 * Credit is soft: a write is always sent, and only tells the writer to stop. So no watch has a queue of its own.
 */
import { Buffer } from 'node:buffer';
import type { Socket } from 'node:net';
import {
  encodeFrames,
  GOAWAY_ID,
  MULTIPLEX_LIMITS,
  NO_BODY,
  WATCH_FRAME,
  type Frame,
} from '../../base/multiplex-format.js';
import { nextTick, setImmediate } from '../../base/timers.js';
import { CollectedResponse, type BufferedRequest, type Collected } from './buffered-messages.js';

/** The output that is written at once, so that the client decodes it while further events are encoded. */
const BATCH_BYTES = 64 * 1024;
/** The unsent output of the socket at which all its watches stop. It is above the socket's own mark, so `drain` follows. */
const CONGESTED_BYTES = 256 * 1024;
const CREDIT = new RegExp(`^${WATCH_FRAME.credit}\\n(\\d{1,9})$`);

export class MultiplexedWatches {
  readonly #socket: Socket;
  readonly #onSizeChanged: () => void;
  readonly #responses = new Map<number, WatchResponse>();
  /** The watches that have credit, and wait for the socket. */
  readonly #congested = new Set<WatchResponse>();
  #frames: Frame[] = [];
  #frameBytes = 0;
  #isFlushDue = false;
  #opening = 0;

  /** `onSizeChanged` is called when `opening` or the socket's unsent output may have changed. */
  constructor(socket: Socket, onSizeChanged: () => void) {
    this.#socket = socket;
    this.#onSizeChanged = onSizeChanged;
    socket.on('drain', () => this.#onDrain());
  }

  /** The number of requests that have no response yet. */
  get opening(): number {
    return this.#opening;
  }

  get isCongested(): boolean {
    return this.#socket.writableLength >= CONGESTED_BYTES;
  }

  /** Creates the response to the request with this id. */
  add(id: number, request: BufferedRequest): WatchResponse {
    const response: WatchResponse = new WatchResponse(id, request, this, (refusal) => this.#finish(response, refusal));
    this.#responses.set(id, response);
    this.#opening++;
    return response;
  }

  /** Handles a frame that is no request. Returns false if the frame is malformed. */
  control({ head, id }: Frame): boolean {
    if (id === GOAWAY_ID) {
      // The output of a congested socket is answer enough.
      if (head === WATCH_FRAME.ping && !this.isCongested) this.send(id, head, NO_BODY);
      return head === WATCH_FRAME.ping;
    }
    const response = this.#responses.get(id); // The watch may have ended while the frame was under way.
    if (head === WATCH_FRAME.end) {
      if (response !== undefined) this.#release(response);
      return true;
    }
    const bytes = CREDIT.exec(head)?.[1];
    if (bytes !== undefined) response?.grant(Number(bytes));
    return bytes !== undefined;
  }

  /** Sends the head of a watch that has begun. */
  begin(id: number, head: string): void {
    this.#opening--;
    this.send(id, head, NO_BODY);
  }

  /** Queues a frame. One write takes the frames of a turn, or of all the timers that are due together. */
  send(id: number, head: string, body: Buffer): void {
    this.#frames.push({ id, head, body });
    this.#frameBytes += head.length + body.length;
    if (this.#frameBytes >= BATCH_BYTES) return this.#flush();
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    setImmediate(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  awaitSocket(response: WatchResponse): void {
    this.#congested.add(response);
  }

  /** Sends what is queued, and drops all watches. */
  close(): void {
    this.#flush();
    for (const response of this.#responses.values()) this.#release(response);
  }

  #flush(): void {
    const frames = this.#frames;
    this.#frames = [];
    this.#frameBytes = 0;
    if (frames.length === 0 || !this.#socket.writable) return;
    this.#socket.write(encodeFrames(frames));
    this.#onSizeChanged();
  }

  /** Resumes the watches in the order in which they stopped, so that each gets its share of a slow link. */
  #onDrain(): void {
    this.#onSizeChanged();
    for (const response of this.#congested) {
      if (this.isCongested) return;
      this.#congested.delete(response);
      response.resume();
    }
  }

  #finish(response: WatchResponse, refusal: Collected | null): void {
    if (response.hasBegun || refusal === null) this.send(response.id, WATCH_FRAME.end, NO_BODY);
    else this.send(response.id, responseHead(refusal), refusal.body);
    // The route may still be running, and add its listeners for `close`.
    nextTick(() => this.#release(response));
  }

  #release(response: WatchResponse): void {
    if (!this.#responses.delete(response.id)) return;
    if (!response.hasBegun) this.#opening--;
    this.#congested.delete(response);
    response.release();
  }
}

export function responseHead({ headers, status }: Omit<Collected, 'body'>): string {
  return `${status}\n${headers.join('\n')}`;
}

/** The response to a multiplexed watch: a stream if its status is 200, and otherwise collected like any other. */
export class WatchResponse extends CollectedResponse {
  readonly id: number;
  hasBegun = false;
  readonly #watches: MultiplexedWatches;
  #creditBytes: number = MULTIPLEX_LIMITS.creditBytes;
  #isCorked = false;
  #isStopped = false;

  constructor(
    id: number,
    request: BufferedRequest,
    watches: MultiplexedWatches,
    done: (refusal: Collected | null) => void,
  ) {
    super(request, done);
    this.id = id;
    this.#watches = watches;
  }

  override writeHead(status: number, head?: unknown): this {
    if (status !== 200 || this.destroyed) return super.writeHead(status, head);
    this.hasBegun = true;
    this.#watches.begin(this.id, responseHead({ status, headers: Array.isArray(head) ? head.map(String) : [] }));
    return this;
  }

  override write(piece: unknown): boolean {
    if (!this.hasBegun) return super.write(piece);
    const bytes = typeof piece === 'string' ? Buffer.from(piece) : piece;
    if (this.destroyed || !Buffer.isBuffer(bytes)) return false;
    const { bodyBytes } = MULTIPLEX_LIMITS;
    for (let at = 0; at < bytes.length; at += bodyBytes) {
      this.#watches.send(this.id, '', bytes.length <= bodyBytes ? bytes : bytes.subarray(at, at + bodyBytes));
    }
    this.#creditBytes -= bytes.length;
    this.#isStopped ||= !this.#mayWrite();
    return !this.#isStopped;
  }

  /** Stops the writer until `uncork`, as a corked socket does. */
  override cork(): void {
    this.#isCorked = true;
  }

  override uncork(): void {
    this.#isCorked = false;
    this.resume();
  }

  grant(bytes: number): void {
    this.#creditBytes += bytes;
    this.resume();
  }

  /** Lets a stopped writer go on, if nothing holds it back any more. */
  resume(): void {
    if (!this.#isStopped || this.destroyed || !this.#mayWrite()) return;
    this.#isStopped = false;
    this.emit('drain');
  }

  #mayWrite(): boolean {
    if (this.#isCorked || this.#creditBytes <= 0) return false;
    if (!this.#watches.isCongested) return true;
    this.#watches.awaitSocket(this);
    return false;
  }
}
