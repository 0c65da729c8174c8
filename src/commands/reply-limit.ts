import { LIMITS } from '../base/limits.js';
import { isList, type Reply, type TypedReply } from '../lua/reply.js';
import type { Budget } from './budget.js';
import { limitError, type ErrorReply } from './replies.js';

const MIB = 1024 * 1024;

/** Approximate heap bytes of a string or list in a reply, besides its contents, and of a number or null. */
const OBJECT_BYTES = 256;
const SCALAR_BYTES = 16;
/** The most bytes that RESP adds to a string of up to 10 MB, or to a list. */
const FRAMING_BYTES = 12;
/** The size up to which a reply is always kept: the error in their place would not be much shorter. */
const SMALL_BYTES = 1024;

const LIMIT = `the replies of one request have at most ${LIMITS.replyBytes} bytes`;
const FORWARDED_LIMIT = `the replies of a request that another replica runs have at most ${LIMITS.commandBytes} bytes`;
export const REPLY_TOO_LARGE: ErrorReply = limitError(`ERR Reply too large: ${LIMIT}. Ask for less at once`, LIMIT);
export const REPLY_DROPPED: ErrorReply = { error: `ERR The command has run, but its reply was dropped: ${LIMIT}` };

/** Called while a large reply is measured, so that the replica keeps sending heartbeats. */
type OnProgress = (() => void) | undefined;

/** Bounds the replies of one request. It never changes what a command does, so replicas may use different bounds. */
export class ReplyLimit {
  bytes: number;
  readonly #onProgress: OnProgress;

  /** Creates the limit. Without `isWanted`, no client of this replica waits, so no large reply is kept. */
  constructor(isWanted: boolean, onProgress?: OnProgress) {
    this.#onProgress = onProgress;
    this.bytes = isWanted ? LIMITS.replyBytes : 0;
  }

  /** Returns `reply` if it fits, otherwise an error that says whether the command may have changed something. */
  take(reply: Reply, writes: boolean): Reply {
    const size = sizeOfReply(reply, this.#onProgress);
    if (size > Math.max(this.bytes, SMALL_BYTES)) return writes ? REPLY_DROPPED : REPLY_TOO_LARGE;
    this.bytes -= size;
    return reply;
  }
}

/**
 * Bounds the replies of a request in the leader's run, where a reply that does not fit refuses the request instead of
 * being dropped. The proposer's heap must hold them, and one connection's output buffer their encoding, or one frame
 * if the request was forwarded.
 */
export class AdmittedReplies implements Pick<ReplyLimit, 'bytes' | 'take'> {
  bytes: number;
  #encodedBytes: number;
  readonly #isForwarded: boolean;
  readonly #budget: Budget;
  readonly #onProgress: OnProgress;

  constructor(budget: Budget, isForwarded: boolean, onProgress?: OnProgress) {
    this.#isForwarded = isForwarded;
    this.#encodedBytes = isForwarded ? LIMITS.commandBytes : LIMITS.replyBytes;
    this.#onProgress = onProgress;
    this.#budget = budget;
    this.bytes = replyHeapBytes(budget.heapLimitBytes);
  }

  take(reply: Reply, writes: boolean): Reply {
    this.bytes -= sizeOfReply(reply, this.#onProgress);
    this.#encodedBytes -= encodedSizeOf(reply, this.#onProgress);
    if (this.bytes >= 0 && this.#encodedBytes >= 0) return reply;
    if (this.#isForwarded) this.#budget.refuse(FORWARDED_LIMIT);
    return writes ? this.#budget.refuse(LIMIT) : REPLY_TOO_LARGE;
  }
}

function partsOf(reply: readonly Reply[] | TypedReply): readonly Reply[] {
  if (isList(reply)) return reply;
  if ('map' in reply) return reply.map;
  if ('set' in reply) return reply.set;
  if ('pairs' in reply) return reply.pairs;
  return 'keyed' in reply ? reply.keyed : [];
}

/** The parts of replies that are measured between two progress reports: about a millisecond. */
const PROGRESS_PARTS = 8192;
let unreportedParts = 0;

/** Counts parts from zero, so that the moments of progress depend on this reply alone, as a simulation requires. */
function measure(reply: Reply, objectBytes: number, onProgress: OnProgress): number {
  unreportedParts = 0;
  return measurePart(reply, objectBytes, onProgress);
}

function measurePart(reply: Reply, objectBytes: number, onProgress: OnProgress): number {
  if (onProgress !== undefined && ++unreportedParts === PROGRESS_PARTS) {
    unreportedParts = 0;
    onProgress();
  }
  if (reply === null || typeof reply !== 'object') return SCALAR_BYTES;
  if (reply instanceof Uint8Array) return objectBytes + reply.length;
  if ('status' in reply) return objectBytes + reply.status.length;
  if ('error' in reply) return objectBytes + reply.error.length;
  if ('double' in reply && reply.text !== undefined) return objectBytes / 2 + reply.text.length;
  if ('double' in reply || 'nullArray' in reply) return 2 * SCALAR_BYTES;
  // A pair has no elements beyond its two, and no buffer.
  let sum = isList(reply) && reply.length === 2 ? objectBytes / 4 : objectBytes;
  for (const part of partsOf(reply)) sum += measurePart(part, objectBytes, onProgress);
  return sum;
}

/** The approximate heap bytes of a reply. Pops are bounded by it, so a change needs a new feature level. */
export function sizeOfReply(reply: Reply, onProgress?: OnProgress): number {
  return measure(reply, OBJECT_BYTES, onProgress);
}

/** An upper bound for the bytes of a reply in RESP and between replicas. Pops are bounded by it, too. */
export function encodedSizeOf(reply: Reply, onProgress?: OnProgress): number {
  return measure(reply, FRAMING_BYTES, onProgress);
}

/** The heap that the reply of one read outside the log may take, as `sizeOfReply` counts it. */
let readHeapBytes: number = LIMITS.replyBytes;

/** Lets one read use half of the heap, so that a large heap can return a collection of millions of short elements. */
export function sizeReadsFor(heapLimitBytes: number): void {
  readHeapBytes = replyHeapBytes(heapLimitBytes);
}

function replyHeapBytes(heapLimitBytes: number): number {
  return Math.max(LIMITS.replyBytes, heapLimitBytes / 2);
}

/**
 * The room for the reply of a command, which stops reading as soon as the room is used up. The room of a transaction
 * differs between a script's run and the replay of its write calls, so a write uses `deliveryRoom` instead.
 */
export class ReplyRoom {
  #heapBytes: number;
  #encodedBytes: number;

  constructor(
    { replyBytes = Infinity }: { readonly replyBytes?: number } = {},
    encodedBytes: number = LIMITS.replyBytes,
  ) {
    this.#heapBytes = Math.min(replyBytes, readHeapBytes);
    this.#encodedBytes = encodedBytes;
  }

  /** Tells whether `count` parts fit that are no smaller than `smallest`, and counts none of them. */
  mayTake(count: number, smallest: Reply): boolean {
    return count * sizeOfReply(smallest) <= this.#heapBytes && count * encodedSizeOf(smallest) <= this.#encodedBytes;
  }

  /** Counts a part of the reply. Returns false once the reply is too large. */
  take(part: Reply, onProgress?: OnProgress): boolean {
    return this.#take(sizeOfReply(part, onProgress), encodedSizeOf(part, onProgress));
  }

  /** Like `take`, for a string of this length, or with 0 for a list without its elements. */
  takeObject(length: number): boolean {
    return this.#take(OBJECT_BYTES + length, FRAMING_BYTES + length);
  }

  /** Like `take`, for a pair without its elements. */
  takePair(): boolean {
    return this.#take(OBJECT_BYTES / 4, FRAMING_BYTES / 4);
  }

  takeDouble(): boolean {
    return this.#take(2 * SCALAR_BYTES, 2 * SCALAR_BYTES);
  }

  #take(heapBytes: number, encodedBytes: number): boolean {
    this.#heapBytes -= heapBytes;
    this.#encodedBytes -= encodedBytes;
    return this.#heapBytes >= 0 && this.#encodedBytes >= 0;
  }
}

/**
 * The bounds for the elements that one pop or delivery returns. Each admits the largest stream entry, and leaves 4 MiB
 * for the rest of the reply: below LIMITS.replyBytes in the heap, and below LIMITS.frameBytes when it is forwarded.
 * They decide how logged calls end, so a change needs a new feature level.
 */
const DELIVERY_BYTES_MAX = { heap: 60 * MIB, encoded: 28 * MIB } as const;

/** The room for the reply of a write that removes or delivers elements, which would be lost with a dropped reply. */
export function deliveryRoom(): ReplyRoom {
  return new ReplyRoom({ replyBytes: DELIVERY_BYTES_MAX.heap }, DELIVERY_BYTES_MAX.encoded);
}
