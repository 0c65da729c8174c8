/**
 * Concurrent calls to one replica over one connection (base/multiplex-format.ts). Responses come in any order, so a
 * slow call delays no other, and a call that is aborted or times out leaves the others untouched.
 *
 * Invariant: a failure has the stage `not-sent` only if no byte of the request was handed to the socket.
 */
import { Buffer } from 'node:buffer';
import type { Socket } from 'node:net';
import {
  encodeFrames,
  FrameReader,
  GOAWAY_ID,
  MULTIPLEX_LIMITS,
  NO_BODY,
  type Frame,
} from '../base/multiplex-format.js';
import { nextTick } from '../base/timers.js';
import {
  ABORTED,
  ANSWER_BYTES_MAX,
  CallError,
  headOfFrame,
  IDLE_MS,
  RESPONSE_HEAD_BYTES_MAX,
  whenOverdue,
  type Answer,
  type Call,
  type Upgraded,
} from './http.js';

export type TimedCall = Call & { readonly timeoutMs: number };

/** A call on a multiplexed connection. */
interface Pending extends Frame {
  /** The number of chunks that the connection had received when the request was written; null before that. */
  sentAfter: number | null;
  /** The pieces of a large response that have arrived. */
  readonly pieces: Buffer[];
  /** Ends the call. Null means that the replica has not read the request, so it may be sent again. */
  settle(outcome: Answer | CallError | null): void;
}

export class MultiplexedConnection {
  /** True if the calls in flight are those of leases. */
  #isOfLeases = false;
  protected readonly socket: Socket;
  readonly #reader = new FrameReader(RESPONSE_HEAD_BYTES_MAX);
  readonly #pending = new Map<number, Pending>();
  /** The frames that wait for the socket, in the order of their ids, which the replica requires. */
  readonly #unsent = new Set<Frame | Pending>();
  #lastId = 0;
  protected receivedChunks = 0;
  /** The written requests without a response, abandoned ones included, which the replica counts against its limit. */
  #unanswered = 0;
  #unsentCalls = 0;
  #isFlushDue = false;
  /** Set once the connection takes no new calls. It closes when its last call has ended. */
  #isRetired = false;

  constructor({ first, socket }: Upgraded) {
    this.socket = socket;
    socket.unref(); // The timer of each call keeps the process alive.
    socket.setNoDelay(true);
    socket.setTimeout(IDLE_MS);
    if (first.length > 0) socket.unshift(first);
    socket.on('timeout', () => this.onSilent());
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('drain', () => this.#flush());
    socket.on('error', (error) => this.destroy(error));
    for (const event of ['end', 'close']) socket.on(event, () => this.destroy(new Error('socket hang up')));
  }

  get isOpen(): boolean {
    return !this.socket.destroyed;
  }

  get takesCalls(): boolean {
    return !this.#isRetired;
  }

  /** True if no call is in flight. */
  get isFree(): boolean {
    return this.#pending.size === 0;
  }

  /** True if calls other than those of leases are in flight. */
  get hasOtherCalls(): boolean {
    return !this.isFree && !this.#isOfLeases;
  }

  /** Sends a call. Resolves to null if the connection ended without the replica having read the request. */
  send(call: TimedCall, head: string): Promise<Answer | null> {
    this.#isOfLeases = call.isOfLease === true;
    return new Promise((resolve, reject) => {
      const pending: Pending = {
        id: this.nextId(),
        head,
        body: call.body ?? NO_BODY,
        sentAfter: null,
        pieces: [],
        settle: (outcome) => {
          cancel();
          this.#forget(pending);
          if (outcome instanceof CallError) reject(outcome);
          else resolve(outcome);
        },
      };
      const cancel = whenOverdue(call, call.timeoutMs, (reason) => this.#abandon(pending, reason));
      this.#pending.set(pending.id, pending);
      this.queue(pending);
      if (this.#unanswered + ++this.#unsentCalls >= MULTIPLEX_LIMITS.requests) this.retire();
    });
  }

  protected nextId(): number {
    if (++this.#lastId === MULTIPLEX_LIMITS.id) this.#isRetired = true;
    return this.#lastId;
  }

  protected queue(frame: Frame): void {
    this.#unsent.add(frame);
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    nextTick(() => this.#flush());
  }

  /** Closes the connection, and fails its calls. */
  destroy(cause: Error, timedOut = false): void {
    this.#isRetired = true;
    this.socket.destroy();
    for (const pending of this.#pending.values()) {
      pending.settle(new CallError({ stage: stageOf(pending), reason: cause.message, timedOut }, cause));
    }
  }

  /** Writes the calls of one tick together. While the socket is congested they wait here, where they can be withdrawn. */
  #flush(): void {
    this.#isFlushDue = false;
    if (this.#unsent.size === 0 || this.socket.writableNeedDrain || !this.socket.writable) return;
    const frames = [...this.#unsent];
    this.#unsent.clear();
    this.#unanswered += this.#unsentCalls;
    this.#unsentCalls = 0;
    for (const frame of frames) if ('sentAfter' in frame) frame.sentAfter = this.receivedChunks;
    this.socket.write(encodeFrames(frames));
  }

  /** Gives up a call. If it is overdue and nothing has arrived since it was sent, the connection may be dead, and later calls avoid it. */
  #abandon(pending: Pending, reason: string): void {
    if (reason !== ABORTED && pending.sentAfter === this.receivedChunks) this.#isRetired = true;
    pending.settle(new CallError({ stage: stageOf(pending), reason, timedOut: true }));
  }

  /** Called after IDLE_MS without traffic. */
  protected onSilent(): void {
    this.retire();
  }

  protected get isUnused(): boolean {
    return this.isFree;
  }

  /** Takes no new calls, and closes once nothing uses the connection. */
  retire(): void {
    this.#isRetired = true;
    if (this.isUnused) this.socket.destroy();
  }

  #forget(pending: Pending): void {
    this.#pending.delete(pending.id);
    if (this.#unsent.delete(pending)) this.#unsentCalls--;
    if (this.#isRetired) this.retire();
  }

  #onData(chunk: Buffer): void {
    this.receivedChunks++;
    this.#reader.push(chunk);
    for (let frame = this.#reader.next(); frame !== null; frame = this.#reader.next()) {
      if (frame === 'oversized') return this.destroy(new Error('the answer is malformed'));
      this.onFrame(frame);
    }
  }

  protected onFrame(frame: Frame): void {
    if (frame.id === GOAWAY_ID) this.#onGoaway(Number(frame.head));
    else this.#onResponse(frame);
  }

  #onGoaway(lastReadId: number): void {
    this.retire();
    for (const pending of this.#pending.values()) if (pending.id > lastReadId) pending.settle(null);
  }

  #onResponse({ body, head, id }: Frame): void {
    if (head !== '' && this.#unanswered > 0) this.#unanswered--;
    const pending = this.#pending.get(id);
    if (pending === undefined) return; // The call was abandoned.
    const { pieces } = pending;
    if (head !== '') {
      pending.settle({ ...headOfFrame(head), body: pieces.length === 0 ? body : Buffer.concat([...pieces, body]) });
    } else if (pieces.push(body) * MULTIPLEX_LIMITS.bodyBytes > ANSWER_BYTES_MAX) {
      const reason = `the answer is larger than ${ANSWER_BYTES_MAX} bytes`;
      pending.settle(new CallError({ stage: 'sent', reason, timedOut: false }));
    }
  }
}

function stageOf({ sentAfter }: Pending): CallError['stage'] {
  return sentAfter === null ? 'not-sent' : 'sent';
}
