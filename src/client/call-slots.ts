import { randomBytes } from 'node:crypto';
import { KvorumError } from '../base/errors/error.js';
import { clearTimeout, performance, setImmediate, setTimeout } from '../base/timers.js';

/** The identity of a write, which the server applies at most once however often it is sent (WriteOptions.session). */
export interface Session {
  readonly clientId: string;
  /** The sequence number, which increases with every write of this client id. */
  readonly seq: number;
}

/**
 * A client id and its sequence numbers, for one write at a time. The server keeps only the last result per client id,
 * so concurrent writes need one each; later writes reuse them.
 */
export class WriterId {
  /** Drawn at the first write, so that a command line that only reads does not load node:crypto. */
  #clientId: string | null = null;
  #seq = 0;

  /** Starts a new client id, for example after `session_evicted`. */
  renew(): void {
    this.#clientId = null;
    this.#seq = 0;
  }

  next(): Session {
    this.#clientId ??= randomBytes(12).toString('base64url');
    return { clientId: this.#clientId, seq: ++this.#seq };
  }
}

interface Waiting {
  readonly start: (writer: WriterId) => void;
  readonly fail: (error: unknown) => void;
}

/**
 * Limits concurrent calls; each slot has a client id. A call's timeout starts when it gets a slot, so
 * thousands of calls started at once all complete as long as the cluster makes progress.
 */
export class CallSlots {
  readonly #max: number;
  readonly #free: WriterId[] = [];
  readonly #waiting = new Set<Waiting>();
  #busy = 0;
  #lastDoneMs = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /** Waits for a slot. Rejects with `busy` if no call completes for `stallMs`, or with the signal's reason. */
  async take(stallMs: number, signal: AbortSignal | undefined): Promise<WriterId> {
    signal?.throwIfAborted();
    if (this.#busy < this.#max) return this.#begin();
    return await new Promise((resolve, reject) => {
      const since = performance.now();
      const leftMs = (): number => Math.max(since, this.#lastDoneMs) + stallMs - performance.now();
      const check = (): void => {
        if (!this.#waiting.has(waiting)) return;
        if (leftMs() > 0) timer = setTimeout(wake, leftMs());
        else
          waiting.fail(
            new KvorumError('busy', `${this.#max} calls are under way, and none has ended for ${stallMs} ms`),
          );
      };
      // After an event loop stall, responses may already be waiting. Deferring to an immediate lets them be read first.
      const wake = (): void => setImmediate(check);
      const abort = (): void => waiting.fail(signal?.reason);
      const leave = (): void => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', abort);
        this.#waiting.delete(waiting);
      };
      const waiting: Waiting = {
        start: (writer) => {
          leave();
          resolve(writer);
        },
        fail: (error) => {
          leave();
          reject(error);
        },
      };
      let timer = setTimeout(wake, stallMs);
      signal?.addEventListener('abort', abort, { once: true });
      this.#waiting.add(waiting);
    });
  }

  /** Takes a slot. Client ids are reused last in, first out, so that a quiet client needs only one. */
  #begin(): WriterId {
    this.#busy++;
    return this.#free.pop() ?? new WriterId();
  }

  done(writer: WriterId): void {
    this.#lastDoneMs = performance.now();
    const [next] = this.#waiting;
    if (next !== undefined) {
      next.start(writer);
      return;
    }
    this.#busy--;
    this.#free.push(writer);
  }
}
