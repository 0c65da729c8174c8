/**
 * All watches at one replica over one connection (base/multiplex-format.ts). The socket is always read, and each watch
 * grants the replica credit as its own consumer reads, so a slow consumer holds up no other watch.
 */
import type { Buffer } from 'node:buffer';
import type { Socket } from 'node:net';
import { StringDecoder } from 'node:string_decoder';
import {
  encodeFrames,
  FrameReader,
  GOAWAY_ID,
  MULTIPLEX_LIMITS,
  NO_BODY,
  WATCH_FRAME,
  type Frame,
} from '../base/multiplex-format.js';
import { clearInterval, nextTick, setInterval } from '../base/timers.js';
import {
  ABORTED,
  CallError,
  headOfFrame,
  IDLE_MS,
  RESPONSE_HEAD_BYTES_MAX,
  whenOverdue,
  type StreamAnswer,
  type StreamCall,
  type TextStream,
  type Upgraded,
} from './http.js';

/** The checks within a call's `silenceMs`. Counting checks, a stall of this process is not mistaken for silence. */
const CHECKS = 4;
/** The most unread bytes of a watch. Its window grows to this size, which fills a distant link, only while it is read. */
const WINDOW_BYTES_MAX = 4 * 1024 * 1024;

interface Opening {
  settle(outcome: StreamAnswer | CallError): void;
}

export class WatchConnection {
  readonly #socket: Socket;
  readonly #reader = new FrameReader(RESPONSE_HEAD_BYTES_MAX);
  readonly #opening = new Map<number, Opening>();
  readonly #streams = new Map<number, CarriedStream>();
  #checks: NodeJS.Timeout | undefined;
  #silenceMs = Infinity;
  #unsent: Frame[] = [];
  #lastId = 0;
  #highestAnsweredId = 0;
  #silentChecks = 0;
  #idleChecks = 0;

  /** The connection closes if the replica sends nothing for `silenceMs`, although it is pinged. */
  constructor({ first, socket }: Upgraded, silenceMs: number) {
    this.#socket = socket;
    socket.unref().setNoDelay(true).setTimeout(0);
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('error', (error) => this.destroy(error.message));
    for (const event of ['end', 'close']) socket.on(event, () => this.destroy('socket hang up'));
    this.#checkWithin(silenceMs);
    this.#onData(first);
  }

  get takesWatches(): boolean {
    return !this.#socket.destroyed && this.#lastId < MULTIPLEX_LIMITS.id;
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  /** Requests a watch. Its timeout restarts as long as the replica works through a backlog of earlier requests. */
  open(call: StreamCall, head: string): Promise<StreamAnswer> {
    const id = ++this.#lastId;
    this.#checkWithin(call.silenceMs);
    return new Promise((resolve, reject) => {
      let cancel: () => void;
      const settle: Opening['settle'] = (outcome) => {
        cancel();
        this.#opening.delete(id);
        if (outcome instanceof CallError) reject(outcome);
        else resolve(outcome);
      };
      const wait = (answeredId: number): void => {
        cancel = whenOverdue(call, call.timeoutMs, (reason) => {
          cancel();
          const isAdvancing = answeredId < id - 1 && this.#highestAnsweredId > answeredId;
          if (reason !== ABORTED && isAdvancing) return wait(this.#highestAnsweredId);
          this.send(id, WATCH_FRAME.end);
          settle(new CallError({ stage: 'sent', reason, timedOut: true }));
        });
      };
      wait(this.#highestAnsweredId);
      this.#opening.set(id, { settle });
      this.send(id, head);
    });
  }

  /** Closes the connection. Its watches end after the text that they have received. */
  destroy(reason: string, timedOut = false): void {
    clearInterval(this.#checks);
    this.#socket.destroy();
    for (const opening of this.#opening.values()) opening.settle(new CallError({ stage: 'sent', reason, timedOut }));
    for (const stream of this.#streams.values()) stream.end();
    this.#streams.clear();
  }

  /** Queues a frame. The frames of one tick are written together. */
  send(id: number, head: string): void {
    if (this.#unsent.push({ id, head, body: NO_BODY }) > 1) return;
    nextTick(() => {
      if (this.#socket.writable) this.#socket.write(encodeFrames(this.#unsent));
      this.#unsent = [];
    });
  }

  /** Forgets a watch. Returns false if the watch had ended before. */
  forget(id: number): boolean {
    if (!this.#streams.delete(id)) return false;
    if (this.#streams.size === 0) this.#socket.unref();
    return true;
  }

  /** Adopts a shorter limit, as when the client has discovered other replicas. */
  #checkWithin(silenceMs: number): void {
    if (silenceMs >= this.#silenceMs) return;
    this.#silenceMs = silenceMs;
    clearInterval(this.#checks);
    this.#checks = setInterval(() => this.#check(), silenceMs / CHECKS).unref();
  }

  #check(): void {
    this.#idleChecks = this.#streams.size + this.#opening.size === 0 ? this.#idleChecks + 1 : 0;
    if ((this.#idleChecks * this.#silenceMs) / CHECKS >= IDLE_MS) return this.destroy('the connection is idle');
    if (this.#idleChecks > 0) return;
    if (++this.#silentChecks === 2) this.send(GOAWAY_ID, WATCH_FRAME.ping);
    if (this.#silentChecks > CHECKS) this.destroy(`no answer within ${this.#silenceMs} ms`, true);
  }

  #onData(chunk: Buffer): void {
    this.#silentChecks = 0;
    this.#idleChecks = 0;
    this.#reader.push(chunk);
    for (let frame = this.#reader.next(); frame !== null; frame = this.#reader.next()) {
      if (frame === 'oversized') return this.destroy('the answer is malformed');
      const { body, head, id } = frame;
      if (head === '') this.#streams.get(id)?.push(body);
      else if (head === WATCH_FRAME.end) this.#onEnd(id);
      else if (id !== GOAWAY_ID) this.#onAnswer(frame);
      else if (head !== WATCH_FRAME.ping) return this.destroy('the replica has closed the connection');
    }
  }

  #onEnd(id: number): void {
    this.#opening.get(id)?.settle(new CallError({ stage: 'sent', reason: 'the watch was cut off', timedOut: false }));
    this.#streams.get(id)?.end();
    this.forget(id);
  }

  #onAnswer({ body, head, id }: Frame): void {
    this.#highestAnsweredId = Math.max(this.#highestAnsweredId, id);
    const opening = this.#opening.get(id);
    if (opening === undefined) return; // The request was abandoned.
    const { location, ...answer } = headOfFrame(head);
    if (answer.status !== 200) return opening.settle({ ...answer, location, body, stream: null });
    const stream = new CarriedStream(this, id);
    this.#streams.set(id, stream);
    this.#socket.ref(); // A watch keeps the process alive.
    opening.settle({ ...answer, location, body, stream });
  }
}

class CarriedStream implements TextStream {
  readonly #connection: WatchConnection;
  readonly #id: number;
  /** Decodes on arrival, since a frame's body would retain the whole chunk that it came in. */
  readonly #decoder = new StringDecoder();
  #text = '';
  #reading: ((text: string | null) => void) | null = null;
  #windowBytes: number = MULTIPLEX_LIMITS.creditBytes;
  /** The received bytes for which the replica has got no new credit. */
  #receivedBytes = 0;
  #hasEnded = false;

  constructor(connection: WatchConnection, id: number) {
    this.#connection = connection;
    this.#id = id;
  }

  push(bytes: Buffer): void {
    this.#text += this.#decoder.write(bytes);
    this.#receivedBytes += bytes.length;
    this.#deliver();
  }

  end(): void {
    this.#hasEnded = true;
    this.#deliver();
  }

  read(then: (text: string | null) => void): void {
    this.#reading = then;
    this.#deliver();
  }

  close(): void {
    if (this.#connection.forget(this.#id)) this.#connection.send(this.#id, WATCH_FRAME.end);
    this.#text = '';
    this.end();
  }

  #deliver(): void {
    const reading = this.#reading;
    const text = this.#text;
    if (reading === null || (text === '' && !this.#hasEnded)) return;
    this.#reading = null;
    this.#text = '';
    if (!this.#hasEnded && this.#receivedBytes >= this.#windowBytes / 2) this.#grant();
    reading(text === '' ? null : text);
  }

  #grant(): void {
    // The window grows only if it was used up, and so has held the replica back.
    const isTight = this.#receivedBytes >= this.#windowBytes;
    const growth = isTight ? Math.min(this.#windowBytes, WINDOW_BYTES_MAX - this.#windowBytes) : 0;
    this.#connection.send(this.#id, `${WATCH_FRAME.credit}\n${this.#receivedBytes + growth}`);
    this.#windowBytes += growth;
    this.#receivedBytes = 0;
  }
}
