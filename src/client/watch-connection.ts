/**
 * A multiplexed connection that also carries watches (base/multiplex-format.ts). The socket is always read, and each watch
 * grants the replica credit as its own consumer reads, so a slow consumer holds up no other watch.
 */
import type { Buffer } from 'node:buffer';
import { StringDecoder } from 'node:string_decoder';
import { GOAWAY_ID, MULTIPLEX_LIMITS, NO_BODY, WATCH_FRAME, type Frame } from '../base/multiplex-format.js';
import { clearInterval, setInterval } from '../base/timers.js';
import {
  ABORTED,
  CallError,
  headOfFrame,
  whenOverdue,
  type StreamAnswer,
  type StreamCall,
  type TextStream,
} from './http.js';
import { MultiplexedConnection } from './multiplexed-connection.js';

/** The checks within a call's `silenceMs`. Counting checks, a stall of this process is not mistaken for silence. */
const CHECKS = 4;
/** The most unread bytes of a watch. Its window grows to this size, which fills a distant link, only while it is read. */
const WINDOW_BYTES_MAX = 4 * 1024 * 1024;

interface Opening {
  settle(outcome: StreamAnswer | CallError): void;
}

export class WatchConnection extends MultiplexedConnection {
  readonly #opening = new Map<number, Opening>();
  readonly #streams = new Map<number, CarriedStream>();
  #checks: NodeJS.Timeout | undefined;
  #silenceMs = Infinity;
  #highestAnsweredId = 0;
  #checkedChunks = 0;
  #silentChecks = 0;

  /**
   * Requests a watch. Its timeout restarts as long as the replica works through a backlog of earlier requests. The
   * connection closes if the replica sends nothing for the call's `silenceMs`, although it is pinged.
   */
  open(call: StreamCall, head: string): Promise<StreamAnswer> {
    const id = this.nextId();
    this.#checkWithin(call.silenceMs);
    return new Promise((resolve, reject) => {
      let cancel: () => void;
      const settle: Opening['settle'] = (outcome) => {
        cancel();
        this.#opening.delete(id);
        if (outcome instanceof CallError) reject(outcome);
        else resolve(outcome);
        if (!this.takesCalls) this.retire();
      };
      const wait = (answeredId: number): void => {
        cancel = whenOverdue(call, call.timeoutMs, (reason) => {
          cancel();
          const isAdvancing = answeredId < id - 1 && this.#highestAnsweredId > answeredId;
          if (reason !== ABORTED && isAdvancing) return wait(this.#highestAnsweredId);
          this.signal(id, WATCH_FRAME.end);
          settle(new CallError({ stage: 'sent', reason, timedOut: true }));
        });
      };
      wait(this.#highestAnsweredId);
      this.#opening.set(id, { settle });
      this.signal(id, head);
    });
  }

  /** Closes the connection. Its watches end after the text that they have received. */
  override destroy(cause: Error, timedOut = false): void {
    super.destroy(cause, timedOut);
    this.#endWatches(cause.message, timedOut);
  }

  #endWatches(reason: string, timedOut: boolean): void {
    clearInterval(this.#checks);
    for (const opening of this.#opening.values()) opening.settle(new CallError({ stage: 'sent', reason, timedOut }));
    for (const stream of this.#streams.values()) stream.end();
    this.#streams.clear();
  }

  /** Queues a frame without a body. */
  signal(id: number, head: string): void {
    this.queue({ id, head, body: NO_BODY });
  }

  /** Forgets a watch. Returns false if the watch had ended before. */
  forget(id: number): boolean {
    if (!this.#streams.delete(id)) return false;
    if (this.#streams.size === 0) this.socket.unref();
    if (!this.takesCalls) this.retire();
    return true;
  }

  get #hasWatches(): boolean {
    return this.#streams.size + this.#opening.size > 0;
  }

  protected override get isUnused(): boolean {
    return super.isUnused && !this.#hasWatches;
  }

  /** The pings decide about a connection with watches. */
  protected override onSilent(): void {
    if (!this.#hasWatches) super.onSilent();
  }

  /** Adopts a shorter limit, as when the client has discovered other replicas. */
  #checkWithin(silenceMs: number): void {
    if (silenceMs >= this.#silenceMs) return;
    this.#silenceMs = silenceMs;
    clearInterval(this.#checks);
    this.#checks = setInterval(() => this.#check(), silenceMs / CHECKS).unref();
  }

  #check(): void {
    if (this.receivedChunks !== this.#checkedChunks || !this.#hasWatches) this.#silentChecks = 0;
    this.#checkedChunks = this.receivedChunks;
    if (++this.#silentChecks === 2) this.signal(GOAWAY_ID, WATCH_FRAME.ping);
    if (this.#silentChecks > CHECKS) this.destroy(new Error(`no answer within ${this.#silenceMs} ms`), true);
  }

  protected override onFrame(frame: Frame): void {
    const { body, head, id } = frame;
    const stream = head === '' ? this.#streams.get(id) : undefined;
    if (head !== '' && head !== WATCH_FRAME.end) this.#highestAnsweredId = Math.max(this.#highestAnsweredId, id);
    if (stream !== undefined) stream.push(body);
    else if (head === WATCH_FRAME.end) this.#onEnd(id);
    else if (this.#opening.has(id)) this.#onAnswer(frame);
    else if (head !== WATCH_FRAME.ping) {
      if (id === GOAWAY_ID) this.#endWatches('the replica has closed the connection', false);
      super.onFrame(frame);
    }
  }

  #onEnd(id: number): void {
    this.#opening.get(id)?.settle(new CallError({ stage: 'sent', reason: 'the watch was cut off', timedOut: false }));
    this.#streams.get(id)?.end();
    this.forget(id);
  }

  #onAnswer({ body, head, id }: Frame): void {
    const opening = this.#opening.get(id);
    const { location, ...answer } = headOfFrame(head);
    if (answer.status !== 200) return opening?.settle({ ...answer, location, body, stream: null });
    const stream = new CarriedStream(this, id);
    this.#streams.set(id, stream);
    this.socket.ref(); // A watch keeps the process alive.
    opening?.settle({ ...answer, location, body, stream });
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
    if (this.#connection.forget(this.#id)) this.#connection.signal(this.#id, WATCH_FRAME.end);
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
    this.#connection.signal(this.#id, `${WATCH_FRAME.credit}\n${this.#receivedBytes + growth}`);
    this.#windowBytes += growth;
    this.#receivedBytes = 0;
  }
}
