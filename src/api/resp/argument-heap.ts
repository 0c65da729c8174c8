import type { CommandMetadata } from './metadata.js';
import { tooLarge, type Refusal } from './replies.js';
import type { Request } from './request.js';

const MIB = 1024 * 1024;

/** The heap of one argument as an object, with its slots in lists and the header of its string if it is a key. */
const ARGUMENT_BYTES = 160;
/** A longer string lies outside the heap. */
const HEAP_STRING_BYTES_MAX = MIB;
/** The heap up to which a command needs no admission, so that ordinary commands never wait behind a large one. */
export const UNCOUNTED_BYTES = 256 * ARGUMENT_BYTES;

/** Estimates the heap that the arguments of a request take while it runs, with its keys as strings. */
export function heapOfRequest(command: CommandMetadata, request: Request): number {
  return ARGUMENT_BYTES * request.count + keyBytesOf(command, request);
}

/** The heap of a request's keys as strings. If they are movable, every argument counts. */
export function keyBytesOf({ keys, movableKeys }: CommandMetadata, request: Request): number {
  const { count } = request;
  const [first, last, step] = movableKeys === undefined ? keys : [1, -1, 1];
  let bytes = 0;
  if (first === 0) return bytes;
  for (let at = first, end = last < 0 ? count + last : Math.min(last, count - 1); at <= end; at += step) {
    const length = request.byteLength(at);
    if (length <= HEAP_STRING_BYTES_MAX) bytes += length;
  }
  return bytes;
}

export function tooMuchHeap(limitBytes: number): Refusal {
  const limit = `${Math.round(limitBytes / MIB)} MiB of heap, the limit for this replica's heap (--max-old-space-size)`;
  return tooLarge(`its arguments need more than ${limit}`);
}

/** A connection whose next command waits for admission. */
export interface HeapWaiter {
  /** Makes the connection dispatch that command again. */
  scheduleFlush(): void;
}

/**
 * Admits commands and transactions with many arguments before these become objects, which take up to 25 times their
 * bytes. A command that does not fit beside the unanswered ones waits in its connection's buffer, first come first served.
 */
export class ArgumentHeap {
  readonly limitBytes: number;
  readonly #waiters = new Set<HeapWaiter>();
  #usedBytes = 0;

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  /** True if `bytes`, which are within the limit, may be taken now. Otherwise the waiter is woken later. */
  admits(waiter: HeapWaiter, bytes: number): boolean {
    const [first = waiter] = this.#waiters;
    const isAdmitted = first === waiter && this.#usedBytes + bytes <= this.limitBytes;
    if (isAdmitted) this.leave(waiter);
    else this.#waiters.add(waiter);
    return isAdmitted;
  }

  isWaiting(waiter: HeapWaiter): boolean {
    return this.#waiters.has(waiter);
  }

  /** Gives up the waiter's place in the queue, if it has one. */
  leave(waiter: HeapWaiter): void {
    if (this.#waiters.delete(waiter)) this.#wakeFirst();
  }

  take(bytes: number): void {
    this.#usedBytes += bytes;
  }

  release(bytes: number): void {
    this.#usedBytes -= bytes;
    this.#wakeFirst();
  }

  #wakeFirst(): void {
    const [first] = this.#waiters;
    first?.scheduleFlush();
  }
}
