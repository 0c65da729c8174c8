import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import type { KvReader } from '../../../kv/types.js';
import type { ReadWaiter } from '../../router.js';

/** Reads that are answered together: `tokens[i]` belongs to `waiters[i]`. */
export interface ReadRequests {
  readonly waiters: readonly ReadWaiter[];
  readonly tokens: readonly number[];
}

/**
 * The base of the read paths: bounds and counts the client reads that wait for other members, and answers them in
 * batches.
 */
export abstract class Reads {
  readonly #stats: { readsServed: number; readsRefused: number };
  #count = 0;
  /** The error for every read once the member has stopped. */
  protected stopped: KvorumError | null = null;

  protected constructor(stats: { readsServed: number; readsRefused: number }) {
    this.#stats = stats;
  }

  /** The number of admitted reads without an answer. */
  get pending(): number {
    return this.#count;
  }

  /**
   * Counts a read as pending. Returns false, after answering its waiter, if the member has stopped or too many reads
   * wait.
   */
  protected admit(waiter: ReadWaiter, token: number): boolean {
    if (this.stopped !== null) waiter.onError(token, this.stopped);
    else if (this.#count >= LIMITS.pendingReads) this.refuse(waiter, token, tooManyReads());
    else {
      this.#count++;
      return true;
    }
    return false;
  }

  /** Answers with an error a read that was never admitted. */
  protected refuse(waiter: ReadWaiter, token: number, error: KvorumError): void {
    this.#stats.readsRefused++;
    waiter.onError(token, error);
  }

  /** Serves a read that does not wait, and so was never admitted. */
  protected serveNow(waiter: ReadWaiter, token: number, reader: KvReader): void {
    if (reader.closed === 2) return this.refuse(waiter, token, closedGroup());
    this.#stats.readsServed++;
    answerRead(waiter, token, reader);
  }

  protected serve(batch: ReadRequests, reader: KvReader): void {
    if (reader.closed === 2) return this.fail(batch, closedGroup());
    const { tokens, waiters } = batch;
    this.#count -= waiters.length;
    this.#stats.readsServed += waiters.length;
    for (let at = 0; at < waiters.length; at++) answerRead(waiters[at] as ReadWaiter, tokens[at] ?? 0, reader);
  }

  /** Serves the first reads of a batch, until `isOver` holds after one of them. Returns how many it has answered. */
  protected serveUntil(batch: ReadRequests, reader: KvReader, isOver: (served: number) => boolean): number {
    const { tokens, waiters } = batch;
    if (reader.closed === 2) {
      this.fail(batch, closedGroup());
      return waiters.length;
    }
    let at = 0;
    while (at < waiters.length && (at === 0 || !isOver(at))) {
      this.#count--;
      this.#stats.readsServed++;
      answerRead(waiters[at] as ReadWaiter, tokens[at] ?? 0, reader);
      at++;
    }
    return at;
  }

  protected fail({ tokens, waiters }: ReadRequests, error: KvorumError): void {
    this.#count -= waiters.length;
    this.#stats.readsRefused += waiters.length;
    for (let at = 0; at < waiters.length; at++) waiters[at]?.onError(tokens[at] ?? 0, error);
  }
}

/** Serves a read, unless a rewind has closed the group. */
export function answerRead(waiter: ReadWaiter, token: number, reader: KvReader): void {
  if (reader.isRewinding === true && waiter.passesRewind !== true) waiter.onError(token, new KvorumError('rewinding'));
  else waiter.onReadable(token, reader);
}

/** The error for a request to a group that a split has closed. The request had no effect. */
export function closedGroup(): KvorumError {
  return new KvorumError('not_member', 'The partition was split: its keys are in other partitions now');
}

export function tooManyReads(): KvorumError {
  return new KvorumError('busy', 'Too many reads are waiting');
}

export function tooStale(stalenessMs: number, maxMs: number): KvorumError {
  const known = Number.isFinite(stalenessMs);
  const age = known ? `up to ${Math.ceil(stalenessMs)} ms old` : 'of an unknown age';
  return new KvorumError('too_stale', `The state of this replica is ${age}, and the read allows ${maxMs} ms`, {
    extra: { staleness_ms: known ? Math.ceil(stalenessMs) : null },
  });
}
