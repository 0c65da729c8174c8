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
  isMultiplexable,
  MULTIPLEX_LIMITS,
  MULTIPLEX_PATH,
  MULTIPLEX_PROTOCOL,
  NO_BODY,
  WATCHES_PROTOCOL,
  type Frame,
} from '../base/multiplex-format.js';
import { nextTick, performance } from '../base/timers.js';
import {
  ABORTED,
  ANSWER_BYTES_MAX,
  CallError,
  headOfFrame,
  HttpCaller,
  IDLE_MS,
  RESPONSE_HEAD_BYTES_MAX,
  whenOverdue,
  type Answer,
  type Call,
  type StreamAnswer,
  type StreamCall,
  type Upgraded,
} from './http.js';
import { WatchConnection } from './watch-connection.js';

/** Concurrent calls that get a connection each. A program with no more than these never needs the upgrade. */
const OWN_CONNECTIONS_MAX = 4;
/** The time for which each call gets its own connection after a refused upgrade: an older replica, or a proxy. */
const REFUSED_MS = 60_000;
/** The same after an upgrade whose connection broke. */
const BROKEN_MS = 1000;

type TimedCall = Call & { readonly timeoutMs: number };

/** A call that waits for the upgrade. It is resumed with null, or with the failure to report. */
type Waiting = (failure: CallError | null) => void;

/** An HttpCaller that moves its calls to a multiplexed connection once more than a few are concurrent, and carries its watches on another. */
export class MultiplexingCaller extends HttpCaller {
  /** All open multiplexed connections. Only the last one may take new calls. */
  #connections: MultiplexedConnection[] = [];
  readonly #waiting = new Set<Waiting>();
  #ownConnections = 0;
  #upgrading: AbortController | null = null;
  #noUpgradeUntilMs = 0;
  /** The connections of watches. Only the last one may take new ones. */
  #watchConnections: WatchConnection[] = [];
  /** The upgrade for watches that is in progress. It resolves to its refusal or failure, if the watches are to report one. */
  #watchUpgrade: { readonly controller: AbortController; readonly done: Promise<Answer | CallError | null> } | null =
    null;
  #noWatchUpgradeUntilMs = 0;

  override async send(call: Call): Promise<Answer> {
    const head = isMultiplexable(call.path) ? requestHead(call) : null;
    if (head === null) return await super.send(call);
    const { timeoutMs = this.timeoutMs, totalMs = timeoutMs } = call;
    const untilMs = performance.now() + timeoutMs;
    for (let leftMs = timeoutMs; ; leftMs = Math.max(1, Math.ceil(untilMs - performance.now()))) {
      if (call.signal?.aborted === true) throw notSent(ABORTED, true);
      const timed = { ...call, timeoutMs: leftMs, totalMs };
      const connection = this.#connections.at(-1);
      if (connection?.takesCalls === true) {
        const answer = await connection.send(timed, head);
        if (answer !== null) return answer;
      } else if (this.#ownConnections < OWN_CONNECTIONS_MAX || performance.now() < this.#noUpgradeUntilMs) {
        return await this.#sendAlone(timed);
      } else await this.#awaitConnection(timed);
    }
  }

  override async follow(call: StreamCall): Promise<StreamAnswer> {
    const head = requestHead(call);
    const { timeoutMs, totalMs = timeoutMs } = call;
    const untilMs = performance.now() + timeoutMs;
    for (let timed = call; ;) {
      if (call.signal?.aborted === true) throw notSent(ABORTED, true);
      const connection = this.#watchConnections.at(-1);
      if (head !== null && connection?.takesWatches === true) return await connection.open(timed, head);
      if (head === null || performance.now() < this.#noWatchUpgradeUntilMs) return await super.follow(timed);
      const refusal = await this.#awaitWatchConnection(timed);
      if (refusal !== null) return { ...refusal, location: null, stream: null };
      timed = { ...call, totalMs, timeoutMs: Math.max(1, Math.ceil(untilMs - performance.now())) };
    }
  }

  #awaitWatchConnection(call: StreamCall): Promise<Answer | null> {
    if (this.#watchUpgrade === null) {
      const controller = new AbortController();
      this.#watchUpgrade = { controller, done: this.#upgradeForWatches(call, controller.signal) };
    }
    const { done } = this.#watchUpgrade;
    return new Promise((resolve, reject) => {
      const settle = (outcome: Answer | CallError | null): void => {
        cancel();
        if (outcome instanceof CallError) reject(outcome);
        else resolve(outcome);
      };
      const cancel = whenOverdue(call, call.timeoutMs, (reason) =>
        settle(new CallError({ stage: 'sent', reason, timedOut: true })),
      );
      void done.then(settle);
    });
  }

  async #upgradeForWatches(call: StreamCall, signal: AbortSignal): Promise<Answer | CallError | null> {
    const outcome = await this.#askUpgrade(WATCHES_PROTOCOL, call, signal);
    if (signal.aborted) {
      if ('socket' in outcome) outcome.socket.destroy();
      return notSent('the client was closed', false);
    }
    this.#watchUpgrade = null;
    if ('socket' in outcome) {
      const open = this.#watchConnections.filter(({ isOpen }) => isOpen);
      this.#watchConnections = [...open, new WatchConnection(outcome, call.silenceMs)];
      return null;
    }
    if (outcome instanceof CallError) {
      // A proxy may break off every upgrade. A replica that was killed must not get a connection per watch at once.
      if (outcome.stage === 'sent' && !outcome.timedOut) this.#noWatchUpgradeUntilMs = performance.now() + BROKEN_MS;
      return outcome;
    }
    // A replica that is busy or drains would refuse a connection per watch too.
    if (outcome.body.length > 0 && (outcome.status === 429 || outcome.status === 503)) return outcome;
    this.#noWatchUpgradeUntilMs = performance.now() + REFUSED_MS;
    return null;
  }

  #askUpgrade(protocol: string, { connectMs }: Call, signal: AbortSignal): Promise<Upgraded | Answer | CallError> {
    return this.upgrade({
      method: 'GET',
      path: MULTIPLEX_PATH,
      headers: { connection: 'upgrade', upgrade: protocol },
      body: null,
      signal,
      background: true,
      ...(connectMs !== undefined && { connectMs }),
    }).catch((error: unknown) => error as CallError);
  }

  override close(): void {
    this.#watchUpgrade?.controller.abort();
    this.#watchUpgrade = null;
    for (const connection of this.#watchConnections.splice(0)) connection.destroy('the client was closed');
    this.#upgrading?.abort();
    this.#upgrading = null;
    this.#resumeAll(notSent('the client was closed', false));
    for (const connection of this.#connections.splice(0)) connection.destroy(new Error('the client was closed'));
    super.close();
  }

  async #sendAlone(call: Call): Promise<Answer> {
    this.#ownConnections++;
    try {
      return await super.send(call);
    } finally {
      this.#ownConnections--;
      const [next] = this.#waiting;
      next?.(null);
    }
  }

  /** Waits until the upgrade has ended, or a connection for a single call is free. */
  #awaitConnection(call: TimedCall): Promise<void> {
    if (this.#upgrading === null) void this.#upgrade(call);
    return new Promise((resolve, reject) => {
      const waiting: Waiting = (failure) => {
        cancel();
        this.#waiting.delete(waiting);
        if (failure === null) resolve();
        else reject(failure);
      };
      const cancel = whenOverdue(call, call.timeoutMs, (reason) => waiting(notSent(reason, true)));
      this.#waiting.add(waiting);
    });
  }

  async #upgrade(call: Call): Promise<void> {
    const upgrading = new AbortController();
    this.#upgrading = upgrading;
    const outcome = await this.#askUpgrade(MULTIPLEX_PROTOCOL, call, upgrading.signal);
    const isUpgraded = 'socket' in outcome;
    if (upgrading.signal.aborted) {
      if (isUpgraded) outcome.socket.destroy();
      return;
    }
    this.#upgrading = null;
    if (isUpgraded) {
      this.#connections = [...this.#connections.filter(({ isOpen }) => isOpen), new MultiplexedConnection(outcome)];
    } else if (outcome instanceof CallError && outcome.stage === 'not-sent') {
      return this.#resumeAll(outcome); // The replica is unreachable, as each call would find by itself.
    } else this.#noUpgradeUntilMs = performance.now() + (outcome instanceof CallError ? BROKEN_MS : REFUSED_MS);
    this.#resumeAll(null);
  }

  #resumeAll(failure: CallError | null): void {
    for (const waiting of this.#waiting) waiting(failure);
  }
}

function notSent(reason: string, timedOut: boolean): CallError {
  return new CallError({ stage: 'not-sent', reason, timedOut });
}

const NOT_IN_HEADER = /[^\t\x20-\x7e\x80-\xff]/;
/** Room for the headers and separators that HTTP adds, so that an oversized head gets the server's usual refusal. */
const HTTP_HEAD_BYTES = 1024;

/** Encodes the head of a call's frame; null if the call needs a connection of its own. */
function requestHead({ body, headers, method, path }: Call): string | null {
  if ((body?.length ?? 0) > MULTIPLEX_LIMITS.bodyBytes) return null;
  let head = `${method}\n${path}`;
  for (const [name, value] of Object.entries(headers)) {
    if (NOT_IN_HEADER.test(value)) return null;
    head += `\n${name}\n${value}`;
  }
  return head.length + HTTP_HEAD_BYTES > MULTIPLEX_LIMITS.headBytes ? null : head;
}

/** A call on a multiplexed connection. */
interface Pending extends Frame {
  /** The number of chunks that the connection had received when the request was written; null before that. */
  sentAfter: number | null;
  /** The pieces of a large response that have arrived. */
  readonly pieces: Buffer[];
  /** Ends the call. Null means that the replica has not read the request, so it may be sent again. */
  settle(outcome: Answer | CallError | null): void;
}

class MultiplexedConnection {
  readonly #socket: Socket;
  readonly #reader = new FrameReader(RESPONSE_HEAD_BYTES_MAX);
  readonly #pending = new Map<number, Pending>();
  readonly #unsent = new Set<Pending>();
  #lastId = 0;
  #receivedChunks = 0;
  /** The written requests without a response, abandoned ones included, which the replica counts against its limit. */
  #unanswered = 0;
  #isFlushDue = false;
  /** Set once the connection takes no new calls. It closes when its last call has ended. */
  #isRetired = false;

  constructor({ first, socket }: Upgraded) {
    this.#socket = socket;
    socket.unref(); // The timer of each call keeps the process alive.
    socket.setNoDelay(true);
    socket.setTimeout(IDLE_MS);
    socket.on('timeout', () => this.#retire());
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('drain', () => this.#flush());
    socket.on('error', (error) => this.destroy(error));
    for (const event of ['end', 'close']) socket.on(event, () => this.destroy(new Error('socket hang up')));
    this.#onData(first);
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  get takesCalls(): boolean {
    return !this.#isRetired;
  }

  /** Sends a call. Resolves to null if the connection ended without the replica having read the request. */
  send(call: TimedCall, head: string): Promise<Answer | null> {
    return new Promise((resolve, reject) => {
      const pending: Pending = {
        id: ++this.#lastId,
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
      this.#unsent.add(pending);
      const isFull = this.#unanswered + this.#unsent.size >= MULTIPLEX_LIMITS.requests;
      if (isFull || pending.id === MULTIPLEX_LIMITS.id) this.#retire();
      if (this.#isFlushDue) return;
      this.#isFlushDue = true;
      nextTick(() => this.#flush());
    });
  }

  /** Closes the connection, and fails its calls. */
  destroy(cause: Error): void {
    this.#isRetired = true;
    this.#socket.destroy();
    for (const pending of this.#pending.values()) {
      pending.settle(new CallError({ stage: stageOf(pending), reason: cause.message, timedOut: false }, cause));
    }
  }

  /** Writes the calls of one tick together. While the socket is congested they wait here, where they can be withdrawn. */
  #flush(): void {
    this.#isFlushDue = false;
    if (this.#unsent.size === 0 || this.#socket.writableNeedDrain) return;
    const calls = [...this.#unsent];
    this.#unsent.clear();
    this.#unanswered += calls.length;
    for (const pending of calls) pending.sentAfter = this.#receivedChunks;
    this.#socket.write(encodeFrames(calls));
  }

  /** Gives up a call. If nothing has arrived since it was sent, the connection may be dead, and later calls avoid it. */
  #abandon(pending: Pending, reason: string): void {
    if (pending.sentAfter === this.#receivedChunks) this.#isRetired = true;
    pending.settle(new CallError({ stage: stageOf(pending), reason, timedOut: true }));
  }

  #retire(): void {
    this.#isRetired = true;
    if (this.#pending.size === 0) this.#socket.destroy();
  }

  #forget(pending: Pending): void {
    this.#pending.delete(pending.id);
    this.#unsent.delete(pending);
    if (this.#isRetired) this.#retire();
  }

  #onData(chunk: Buffer): void {
    this.#receivedChunks++;
    this.#reader.push(chunk);
    for (let frame = this.#reader.next(); frame !== null; frame = this.#reader.next()) {
      if (frame === 'oversized') return this.destroy(new Error('the answer is malformed'));
      if (frame.id === GOAWAY_ID) this.#onGoaway(Number(frame.head));
      else this.#onResponse(frame);
    }
  }

  #onGoaway(lastReadId: number): void {
    this.#retire();
    for (const pending of this.#pending.values()) if (pending.id > lastReadId) pending.settle(null);
  }

  #onResponse({ body, head, id }: Frame): void {
    if (head !== '') this.#unanswered--;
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
